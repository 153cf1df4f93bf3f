/* tls_blocking.h - TLS over a blocking socket, as a client, for the tools. The server's certificate
 * is always verified, and must name the host or the alias. Thread: the caller's. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "store/base/check.h"

struct tls_blocking;

struct tls_blocking_options {
    const char *host;
    const char *alias;      /* A name that is as good as the host's; NULL for none. */
    const char *ca;         /* A PEM file; NULL for the system's authorities. */
    const char *cert, *key; /* PEM files; NULL for no client certificate. */
};

/* Does the handshake. *out is set even if it fails, and must be freed. All calls fail with E_NET.
 */
NODISCARD int
tls_blocking_open(int fd, const struct tls_blocking_options *o, struct tls_blocking **out);
/* Sets *got to 0 if no data has arrived yet. */
NODISCARD int tls_blocking_read(struct tls_blocking *t, void *to, size_t bytes, size_t *got);
NODISCARD int tls_blocking_write(struct tls_blocking *t, const void *from, size_t bytes);
/* Returns whether bytes can be read without the socket being readable. */
bool tls_blocking_pending(const struct tls_blocking *t);
/* Returns the reason for the last failure. */
const char *tls_blocking_error(const struct tls_blocking *t);
/* Accepts NULL, and leaves the socket open. */
void tls_blocking_free(struct tls_blocking *t);
