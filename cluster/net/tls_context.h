/* tls_context.h - builds an OpenSSL context from a tls block: versions, suites, curves, authorities
 * and the certificate. For tls_conf.c only. Thread: any; reads files. */
#pragma once

#include <openssl/ssl.h>

#include "cluster/net/tls_conf.h"

struct tls_context_build {
    const struct tls_conf_options *o;
    char *error; /* Why the build failed. */
    size_t error_bytes;
    uint64_t authorities; /* Result: a digest of the certificates in ca_file. */
};

/* Returns a context for accepting or for dialling; the caller frees it. NULL: see b->error. */
SSL_CTX *tls_context_new(struct tls_context_build *b, bool dials, const struct tls_conf_pair *pair);
/* Must a peer that connects show a certificate? */
bool tls_context_mutual(const struct tls_conf_options *o);
