/* tls_conf_impl.h - what sock_tls.c needs of tls_conf.c: OpenSSL's own types. Nobody else includes
 * it. Thread: loop. */
#pragma once

#include <openssl/ssl.h>

#include "cluster/net/tls_conf.h"
#include "store/base/list.h"
#include "store/base/units.h"

#define TLS_CONF_IN_BYTES (32u << 10)
#define TLS_CONF_RECORD_BYTES (16u << 10) /* plain bytes of a largest record */

/* Buffers of the loop, shared by all connections of a configuration. */
struct tls_conf_buffers {
    uint8_t in[TLS_CONF_IN_BYTES];         /* one read from the socket */
    uint8_t gather[TLS_CONF_RECORD_BYTES]; /* small parts on their way into one record */
};
struct tls_conf_buffers *tls_conf_buffers(struct tls_conf *c);

/* A signature costs a millisecond or more of the loop: when a thousand clients come back at once,
 * nodes must still hear each other. In one turn handshakes get TLS_CONF_TURN_NS; the rest wait. */
#define TLS_CONF_TURN_NS (4 * NS_PER_MS)
struct tls_conf_queue {
    struct list waiting;
    uint64_t spent_ns;         /* in this turn */
    struct env_defer turn_end; /* forgets that */
    struct env_timer next;     /* the next turn's share */
};
struct tls_conf_queue *tls_conf_queue(struct tls_conf *c);
/* The connections whose handshake is done, for sock_tls_recheck. */
struct tls_conf_open {
    struct list checked, unchecked;
    struct env_timer next; /* Continues the recheck in a later event-loop iteration. */
};
struct tls_conf_open *tls_conf_open(struct tls_conf *c);
/* Returns a digest of the rules by which a peer's certificate is verified now. */
uint64_t tls_conf_trust(const struct tls_conf *c);
/* Would the present rules admit this open connection? trust: tls_conf_trust when it was verified. */
bool tls_conf_still_admits(const struct tls_conf *c, SSL *ssl, uint64_t trust);
struct env *tls_conf_env(struct tls_conf *c);
/* A connection's state; the caller frees it. host: whom it dials, NULL: it was accepted. */
SSL *tls_conf_session(struct tls_conf *c, const char *host);
/* After the handshake: is the other side's key one of the pinned ones, if there are any? */
bool tls_conf_pinned(const struct tls_conf *c, SSL *ssl);
/* Why OpenSSL refused, in words; empties its queue of errors. */
void tls_conf_explain(SSL *ssl, char *out, size_t bytes);
