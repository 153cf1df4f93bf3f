/* tls_pem.h - reads certificates and keys from PEM files as leniently as Go does.
 *
 * Text between blocks, blocks of other types, line lengths and line ends don't matter, and a key's
 * format is taken from its bytes, not from its label. OpenSSL's own PEM reader is stricter, and it
 * asks for a passphrase on the terminal, which would block the event loop. Thread: any; blocks. */
#pragma once

#include <openssl/x509.h>
#include <stdbool.h>

/* Returns the file's certificates, at least one; the caller frees them. NULL: *why has the cause.
 * skip_malformed: a block that doesn't decode is skipped, as suits a bundle of authorities. */
STACK_OF(X509) * tls_pem_certificates(const char *path, bool skip_malformed, const char **why);
/* Returns the file's first private key; the caller frees it. NULL: *why has the cause. */
EVP_PKEY *tls_pem_key(const char *path, const char **why);
