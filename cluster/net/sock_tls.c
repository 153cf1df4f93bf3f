/* sock_tls.c - OpenSSL between two socks. A BIO of our own reads from what the sock below has just
 * brought and writes straight to it; only what the kernel doesn't take is kept, and no new record
 * is made while something is.
 *
 *   HANDSHAKE -> OPEN -> ENDING (the last bytes wait for the kernel) -> CLOSED
 *       \___________\______________________________________________/
 *
 * In: below reads into the loop's shared buffer -> SSL_read into the owner's buffer. When the owner
 * pauses, what OpenSSL hasn't taken is kept in memory of the connection's own and below isn't read.
 * Out: parts of the owner become records of up to 16 KiB; small ones are gathered first. */
#include "cluster/net/sock_tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/net/tls_conf_impl.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define GATHER_BYTES 4096 /* a part from here on is a record of its own */
#define ENDING_NS (2 * NS_PER_S)

enum tls_state { TLS_HANDSHAKE, TLS_OPEN, TLS_ENDING, TLS_CLOSED };

struct sock_tls {
    struct sock sock; /* first */
    struct sock *below;
    struct tls_conf *conf;
    SSL *ssl;
    enum tls_state state;
    const uint8_t *in; /* came from below, not yet OpenSSL's */
    size_t in_bytes;
    uint8_t *kept; /* where in points when the owner pauses; else NULL */
    uint8_t *out;  /* records that the kernel didn't take yet */
    size_t out_at, out_bytes;
    bool paused;   /* the owner had no room */
    bool pumping;  /* reading for the owner: not again from inside */
    bool short_of; /* a write took less than all: drained is due */
    bool spoke;    /* something of ours went below */
    bool decided;  /* rc is what closed will tell */
    int rc;
    struct env_defer turn;
    struct list_node waiting; /* for a turn that has time for its handshake */
    struct list_node open;    /* In conf->open, from the end of the handshake. */
    uint64_t trust;           /* The conf's trust when the peer was last verified. */
    struct env_timer timer;
    const char *last_words;
    void (*ready)(struct sock *s);
    char error[160];
};

static struct sock_tls *tls_of(struct sock *s)
{
    return CONTAINER_OF(s, struct sock_tls, sock);
}

/* ---- ends ---- */

static void tls_close_below(struct sock_tls *t)
{
    if (t->state == TLS_CLOSED) return;
    t->state = TLS_CLOSED;
    env_timer_stop(&t->timer);
    list_remove(&t->waiting);
    t->below->ops->close(t->below);
}

static void tls_decide(struct sock_tls *t, int rc)
{
    if (t->decided) return;
    t->decided = true;
    t->rc = rc;
}

static void tls_fail(struct sock_tls *t, int rc)
{
    if (t->state >= TLS_ENDING) return;
    tls_decide(t, rc);
    if (t->error[0] == 0) tls_conf_explain(t->ssl, t->error, sizeof t->error);
    tls_close_below(t);
}

/* close_notify, once what was written before it is on its way. */
static void tls_goodbye(struct sock_tls *t)
{
    if (t->state == TLS_OPEN) {
        ERR_clear_error();
        (void)SSL_shutdown(t->ssl);
        if (t->out_bytes != 0) {
            t->state = TLS_ENDING;
            env_timer_start(&t->timer, ENDING_NS);
            t->below->ops->resume(t->below);
            return;
        }
    }
    tls_close_below(t);
}

/* ---- the BIO: OpenSSL's view of the sock below ---- */

static int bio_read(BIO *bio, char *to, int room)
{
    struct sock_tls *t = BIO_get_data(bio);
    size_t bytes = t->in_bytes < (size_t)room ? t->in_bytes : (size_t)room;
    BIO_clear_retry_flags(bio);
    if (bytes == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(to, t->in, bytes);
    t->in += bytes;
    t->in_bytes -= bytes;
    return (int)bytes;
}

/* Keeps what the kernel didn't take. Bounded: no record is begun while something is kept, and a
 * handshake's flight is what it is. */
static void out_keep(struct sock_tls *t, const char *at, size_t bytes)
{
    t->out = check_realloc(t->out, t->out_at + t->out_bytes + bytes);
    memcpy(t->out + t->out_at + t->out_bytes, at, bytes);
    t->out_bytes += bytes;
}

static int bio_write(BIO *bio, const char *at, int count)
{
    struct sock_tls *t = BIO_get_data(bio);
    size_t bytes = (size_t)count, took = 0;
    BIO_clear_retry_flags(bio);
    t->spoke = true;
    if (t->out_bytes == 0) {
        struct sock_part part = {.at = at, .bytes = bytes};
        ptrdiff_t n = t->below->ops->write(t->below, &part, 1);
        if (n < 0) return -1;
        took = (size_t)n;
    }
    if (took < bytes) out_keep(t, at + took, bytes - took);
    return count;
}

static long bio_ctrl(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

/* One for the process; never freed, as OpenSSL's own aren't. */
static BIO_METHOD *bio_method(void)
{
    static BIO_METHOD *method;
    if (method != NULL) return method;
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "sock");
    CHECK(method != NULL);
    BIO_meth_set_read(method, bio_read);
    BIO_meth_set_write(method, bio_write);
    BIO_meth_set_ctrl(method, bio_ctrl);
    return method;
}

/* ---- in ---- */

/* OpenSSL's state costs tens of KiB while a handshake lasts, so who only connects doesn't get it.
 */
static void tls_session(struct sock_tls *t, const char *host)
{
    BIO *bio = BIO_new(bio_method());
    CHECK(bio != NULL);
    t->ssl = tls_conf_session(t->conf, host);
    t->trust = t->conf->now.trust;
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(t->ssl, bio, bio);
}

/* False: it isn't done yet, or failed. */
static bool tls_handshake(struct sock_tls *t)
{
    if (t->ssl == NULL) tls_session(t, NULL);
    ERR_clear_error();
    int n = SSL_do_handshake(t->ssl);
    scheduler_count(t->conf->env, SCHEDULER_CLOCK_WORK);
    if (n != 1) {
        int why = SSL_get_error(t->ssl, n);
        if (why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE) tls_fail(t, E_DENIED);
        return false;
    }
    if (!tls_conf_still_admits(t->conf, t->ssl, t->trust)) {
        snprintf(t->error, sizeof t->error, "%s",
                 tls_conf_pinned(t->conf, t->ssl) ? "tls: the rules changed during the handshake"
                                                  : "tls: certificate is not one of pinned_certs");
        tls_fail(t, E_DENIED);
        return false;
    }
    t->state = TLS_OPEN;
    list_push_back(&t->conf->open, &t->open);
    env_timer_stop(&t->timer);
    if (t->ready != NULL) t->ready(&t->sock);
    if (t->state == TLS_OPEN && t->short_of && t->out_bytes == 0) {
        t->short_of = false;
        t->sock.events->drained(&t->sock);
    }
    return t->state == TLS_OPEN;
}

static void tls_read_ended(struct sock_tls *t, int n)
{
    switch (SSL_get_error(t->ssl, n)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return;
    case SSL_ERROR_ZERO_RETURN:
        tls_decide(t, 0);
        tls_goodbye(t);
        return;
    default:
        tls_fail(t, E_NET);
    }
}

/* As far as it goes: to the end of what came, or until the owner has no room. */
static void tls_pump(struct sock_tls *t)
{
    if (t->pumping) return;
    t->pumping = true;
    bool open = t->state == TLS_OPEN || (t->state == TLS_HANDSHAKE && tls_handshake(t));
    while (open && t->state == TLS_OPEN && !t->paused) {
        size_t room = 0;
        void *to = t->sock.events->room(&t->sock, &room);
        if (t->state != TLS_OPEN) break;
        if (room == 0) {
            t->paused = true;
            break;
        }
        ERR_clear_error();
        int n = SSL_read(t->ssl, to, room > INT32_MAX ? INT32_MAX : (int)room);
        if (n <= 0) {
            tls_read_ended(t, n);
            break;
        }
        t->sock.events->data(&t->sock, (size_t)n);
    }
    t->pumping = false;
}

/* Goes on with what was kept. */
static void tls_go_on(struct sock_tls *t)
{
    if (t->state > TLS_OPEN) return;
    tls_pump(t);
    if (t->state > TLS_OPEN || t->paused) return;
    CHECK_EQ(t->in_bytes, 0);
    free(t->kept);
    t->kept = NULL;
    t->below->ops->resume(t->below);
}

void sock_tls_handshake_step(struct scheduler_task *task, struct list_node *item)
{
    (void)task;
    tls_go_on(CONTAINER_OF(item, struct sock_tls, waiting));
}

/* True: it has to wait; what came is kept. */
static bool tls_queue(struct sock_tls *t)
{
    if (t->state != TLS_HANDSHAKE) return false;
    struct scheduler_task *handshakes = &t->conf->handshakes;
    if (scheduler_idle(handshakes) && scheduler_spend(t->conf->env, 0)) return false;
    scheduler_push(handshakes, &t->waiting);
    return true;
}

static void *below_room(struct sock *below, size_t *bytes)
{
    struct sock_tls *t = below->owner;
    *bytes = TLS_CONF_IN_BYTES;
    if (t->state <= TLS_OPEN && (t->paused || t->kept != NULL)) *bytes = 0;
    return t->conf->in;
}

static void below_data(struct sock *below, size_t bytes)
{
    struct sock_tls *t = below->owner;
    if (t->state >= TLS_ENDING) return; /* read, so that the end isn't a reset, and dropped */
    t->in = t->conf->in;
    t->in_bytes = bytes;
    if (!tls_queue(t)) tls_pump(t);
    if (t->in_bytes == 0 || t->state >= TLS_ENDING) {
        t->in_bytes = 0;
        return;
    }
    CHECK(t->kept == NULL);
    t->kept = check_alloc(t->in_bytes);
    memcpy(t->kept, t->in, t->in_bytes);
    t->in = t->kept;
}

static void tls_turn(struct env_defer *d)
{
    struct sock_tls *t = CONTAINER_OF(d, struct sock_tls, turn);
    if (t->state == TLS_OPEN) tls_go_on(t);
}

/* Not from here: the owner may be in the middle of a delivery. */
static void tls_resume(struct sock *s)
{
    struct sock_tls *t = tls_of(s);
    t->paused = false;
    if (t->state == TLS_OPEN) env_defer(t->conf->env, &t->turn);
}

/* ---- out ---- */

/* The kernel takes what is kept. True: nothing is any more. */
static bool tls_flush(struct sock_tls *t)
{
    while (t->out_bytes != 0) {
        struct sock_part part = {.at = t->out + t->out_at, .bytes = t->out_bytes};
        ptrdiff_t n = t->below->ops->write(t->below, &part, 1);
        if (n <= 0) return false;
        t->out_at += (size_t)n;
        t->out_bytes -= (size_t)n;
    }
    free(t->out);
    t->out = NULL;
    t->out_at = 0;
    return true;
}

static void below_drained(struct sock *below)
{
    struct sock_tls *t = below->owner;
    if (t->state == TLS_CLOSED || !tls_flush(t)) return;
    if (t->state == TLS_ENDING) {
        tls_close_below(t);
    } else if (t->state == TLS_OPEN && t->short_of) {
        t->short_of = false;
        t->sock.events->drained(&t->sock);
    }
}

/* What one record is made of: part `index` from `skip` on. A large part is taken as it is, small
 * ones are gathered. */
static struct sock_part
record_of(struct sock_tls *t, const struct sock_part *parts, size_t count, size_t skip)
{
    uint8_t *gather = t->conf->gather;
    size_t used = 0;
    const uint8_t *at = parts[0].at;
    if (count == 1 || parts[0].bytes - skip >= GATHER_BYTES) {
        size_t bytes = parts[0].bytes - skip;
        if (bytes > TLS_CONF_RECORD_BYTES) bytes = TLS_CONF_RECORD_BYTES;
        return (struct sock_part){.at = at + skip, .bytes = bytes};
    }
    for (size_t i = 0; i < count && used < TLS_CONF_RECORD_BYTES; i++, skip = 0) {
        size_t bytes = parts[i].bytes - skip;
        if (bytes > TLS_CONF_RECORD_BYTES - used) bytes = TLS_CONF_RECORD_BYTES - used;
        if (bytes != 0) memcpy(gather + used, (const uint8_t *)parts[i].at + skip, bytes);
        used += bytes;
    }
    return (struct sock_part){.at = gather, .bytes = used};
}

static ptrdiff_t tls_write(struct sock *s, const struct sock_part *parts, size_t count)
{
    struct sock_tls *t = tls_of(s);
    size_t total = 0, taken = 0, skip = 0;
    if (t->state >= TLS_ENDING) return E_NET;
    for (size_t i = 0; i < count; i++)
        total += parts[i].bytes;
    while (taken < total && t->state == TLS_OPEN && t->out_bytes == 0) {
        for (; skip == parts->bytes; parts++, count--)
            skip = 0;
        struct sock_part record = record_of(t, parts, count, skip);
        ERR_clear_error();
        int n = SSL_write(t->ssl, record.at, (int)record.bytes);
        if (n <= 0) {
            tls_fail(t, E_NET);
            return E_NET;
        }
        taken += (size_t)n;
        for (skip += (size_t)n; count > 1 && skip >= parts->bytes; parts++, count--)
            skip -= parts->bytes;
    }
    if (taken < total) t->short_of = true;
    return (ptrdiff_t)taken;
}

static void tls_close(struct sock *s)
{
    struct sock_tls *t = tls_of(s);
    if (t->state >= TLS_ENDING) return;
    tls_decide(t, E_CANCELED);
    tls_goodbye(t);
}

/* ---- life ---- */

static void tls_timeout(struct env_timer *timer)
{
    struct sock_tls *t = CONTAINER_OF(timer, struct sock_tls, timer);
    if (t->state == TLS_HANDSHAKE) {
        struct sock_part part = {.at = t->last_words,
                                 .bytes = t->last_words == NULL ? 0 : strlen(t->last_words)};
        snprintf(t->error, sizeof t->error, "timeout");
        if (part.bytes != 0 && !t->spoke) (void)t->below->ops->write(t->below, &part, 1);
        tls_decide(t, E_AGAIN);
    }
    tls_close_below(t);
}

static void below_closed(struct sock *below, int rc, bool reset)
{
    struct sock_tls *t = below->owner;
    if (t->state == TLS_HANDSHAKE && t->error[0] == 0) snprintf(t->error, sizeof t->error, "EOF");
    t->state = TLS_CLOSED;
    env_timer_stop(&t->timer);
    list_remove(&t->turn.node);
    list_remove(&t->open);
    list_remove(&t->waiting);
    if (t->sock.events != NULL) t->sock.events->closed(&t->sock, t->decided ? t->rc : rc, reset);
    SSL_free(t->ssl);
    free(t->kept);
    free(t->out);
    free(t);
}

static bool below_broken(struct sock *below)
{
    struct sock_tls *t = below->owner;
    return t->state == TLS_OPEN && sock_tell_broken(&t->sock);
}

static const struct sock_events below_events = {.data = below_data,
                                                .broken = below_broken,
                                                .room = below_room,
                                                .drained = below_drained,
                                                .closed = below_closed};

static bool tls_end_output(struct sock *s)
{
    struct sock_tls *t = tls_of(s);
    return t->state == TLS_OPEN && t->out_bytes == 0 && sock_end_output(t->below);
}

static const struct sock_ops sock_tls_ops = {
    .end_output = tls_end_output, .write = tls_write,
    .resume = tls_resume,
    .close = tls_close,
};

struct sock *sock_tls_new(struct sock *below, const struct sock_tls_options *o)
{
    struct sock_tls *t = check_alloc(sizeof *t);
    *t = (struct sock_tls){.sock = {.ops = &sock_tls_ops, .peer = below->peer},
                           .below = below,
                           .conf = o->conf,
                           .in = o->first,
                           .in_bytes = o->first_bytes,
                           .last_words = o->last_words,
                           .turn = {.cb = tls_turn}};
    below->owner = t;
    below->events = &below_events;
    env_timer_init(o->conf->env, &t->timer, tls_timeout);
    env_timer_start(&t->timer,
                    o->timeout_ns != 0 ? o->timeout_ns : tls_conf_options(o->conf)->timeout_ns);
    t->ready = o->ready;
    if (o->host == NULL && o->first_bytes == 0) return &t->sock;
    /* A client says hello; a server takes the first bytes, which are too few for an end of any
     * kind. What goes wrong here is told by below's end. */
    tls_session(t, o->host);
    ERR_clear_error();
    CHECK(SSL_do_handshake(t->ssl) != 1);
    ERR_clear_error();
    CHECK_EQ(t->in_bytes, 0);
    return &t->sock;
}

bool sock_tls_info(struct sock *s, struct sock_tls_info *out)
{
    if (s == NULL || s->ops != &sock_tls_ops || tls_of(s)->state == TLS_HANDSHAKE) return false;
    const SSL *ssl = tls_of(s)->ssl;
    const char *cipher = SSL_CIPHER_standard_name(SSL_get_current_cipher(ssl));
    out->version = SSL_version(ssl) == TLS1_3_VERSION ? "1.3" : "1.2";
    out->cipher = cipher == NULL ? "" : cipher;
    const X509 *cert = SSL_get0_peer_certificate(ssl);
    struct tm end;
    bool ends = cert != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) == 1;
    out->peer_expires_s = ends ? timegm(&end) : 0;
    return true;
}

const char *sock_tls_error(struct sock *s)
{
    return s == NULL || s->ops != &sock_tls_ops ? "" : tls_of(s)->error;
}

/* ---- names in a certificate ---- */

static X509 *peer_certificate(struct sock *s)
{
    if (s == NULL || s->ops != &sock_tls_ops || tls_of(s)->ssl == NULL) return NULL;
    return SSL_get0_peer_certificate(tls_of(s)->ssl);
}

void sock_tls_chain(struct sock *s, void (*each)(void *ctx, struct text pem), void *ctx)
{
    if (peer_certificate(s) == NULL) return;
    STACK_OF(X509) *chain = SSL_get0_verified_chain(tls_of(s)->ssl);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        BIO *pem = BIO_new(BIO_s_mem());
        char *at = NULL;
        if (pem != NULL && PEM_write_bio_X509(pem, sk_X509_value(chain, i)) == 1) {
            size_t bytes = (size_t)BIO_get_mem_data(pem, &at);
            each(ctx, (struct text){.at = at, .bytes = bytes});
        }
        BIO_free(pem);
    }
}

bool sock_tls_names(struct sock *s, bool (*named)(void *ctx, const char *name), void *ctx)
{
    X509 *cert = peer_certificate(s);
    return cert != NULL && tls_names_each(cert, named, ctx);
}

bool sock_tls_has_host(struct sock *s, const char *host)
{
    X509 *cert = peer_certificate(s);
    return cert != NULL && tls_names_has_host(cert, host);
}

bool sock_tls_summary(struct sock *s, int index, struct tls_names_summary *out)
{
    X509 *cert = peer_certificate(s);
    if (cert != NULL && index != 0)
        cert = sk_X509_value(SSL_get_peer_cert_chain(tls_of(s)->ssl), index - 1);
    if (cert != NULL) tls_names_summarize(cert, out);
    return cert != NULL;
}

/* ---- after a reload ---- */

void sock_tls_recheck_step(struct scheduler_task *task, struct list_node *item)
{
    struct sock_tls *t = CONTAINER_OF(item, struct sock_tls, open);
    list_push_back(&CONTAINER_OF(task, struct tls_conf, rechecks)->open, item);
    scheduler_count(t->conf->env, SCHEDULER_CLOCK_WORK);
    if (t->state != TLS_OPEN) return;
    if (tls_conf_still_admits(t->conf, t->ssl, t->trust)) {
        t->trust = t->conf->now.trust;
        return;
    }
    LOG(INF, "%s - Closing the %s connection: the reloaded TLS settings do not allow it",
        t->sock.peer, tls_conf_name(t->conf));
    tls_decide(t, E_DENIED);
    tls_goodbye(t);
}

void sock_tls_recheck(struct tls_conf *conf)
{
    while (!list_empty(&conf->open))
        scheduler_push(&conf->rechecks, list_pop_front(&conf->open));
    scheduler_run_now(&conf->rechecks);
}
