#include "cluster/net/tls_blocking.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/base/err.h"

struct tls_blocking {
    SSL_CTX *context;
    SSL *ssl;
    char error[512];
};

static int fail(struct tls_blocking *t, const char *what, const char *file)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    long verified = t->ssl == NULL ? X509_V_OK : SSL_get_verify_result(t->ssl);
    if (verified != X509_V_OK) reason = X509_verify_cert_error_string(verified);
    (void)snprintf(t->error, sizeof t->error, "%s%s: %s", what, file,
                   reason == NULL ? "the connection was closed or timed out" : reason);
    ERR_clear_error();
    return E_NET;
}

/* Returns true if the last call failed only because the process was stopped and continued. */
static bool interrupted(const struct tls_blocking *t)
{
    return errno == EINTR && (SSL_want_read(t->ssl) || SSL_want_write(t->ssl));
}

static int load_files(struct tls_blocking *t, const struct tls_blocking_options *o)
{
    const char *key = o->key != NULL ? o->key : o->cert;
    if (o->ca == NULL) {
        (void)SSL_CTX_set_default_verify_paths(t->context);
    } else if (SSL_CTX_load_verify_locations(t->context, o->ca, NULL) != 1) {
        return fail(t, "cannot load the authorities in ", o->ca);
    }
    if (o->cert != NULL && SSL_CTX_use_certificate_chain_file(t->context, o->cert) != 1)
        return fail(t, "cannot load the certificate in ", o->cert);
    if (key != NULL && SSL_CTX_use_PrivateKey_file(t->context, key, SSL_FILETYPE_PEM) != 1)
        return fail(t, "cannot load the key in ", key);
    return 0;
}

/* An IP address is matched as such, and is not sent as the server's name. */
static bool expect_host(SSL *ssl, const char *host, const char *alias)
{
    char name[256];
    X509_VERIFY_PARAM *expected = SSL_get0_param(ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(expected, host) == 1) {
        if (alias == NULL) return true;
        /* OpenSSL would require both the address and the name. */
        if (X509_VERIFY_PARAM_set1_ip(expected, NULL, 0) != 1) return false;
        host = alias;
    }
    (void)snprintf(name, sizeof name, "%s", host);
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (SSL_set1_host(ssl, name) != 1) return false;
    if (alias != NULL && X509_VERIFY_PARAM_add1_host(expected, alias, 0) != 1) return false;
    return SSL_set_tlsext_host_name(ssl, name) == 1;
}

int tls_blocking_open(int fd, const struct tls_blocking_options *o, struct tls_blocking **out)
{
    struct tls_blocking *t = check_alloc(sizeof *t);
    *out = t;
    t->context = SSL_CTX_new(TLS_client_method());
    if (t->context == NULL) return fail(t, "cannot start TLS", "");
    SSL_CTX_set_min_proto_version(t->context, TLS1_2_VERSION);
    SSL_CTX_set_verify(t->context, SSL_VERIFY_PEER, NULL);
    /* Otherwise a read that finds only a session ticket would block beyond the caller's deadline.
     */
    SSL_CTX_clear_mode(t->context, SSL_MODE_AUTO_RETRY);
    int rc = load_files(t, o);
    if (rc != 0) return rc;
    t->ssl = SSL_new(t->context);
    if (t->ssl == NULL || SSL_set_fd(t->ssl, fd) != 1 || !expect_host(t->ssl, o->host, o->alias))
        return fail(t, "cannot start TLS", "");
    do {
        errno = 0;
        if (SSL_connect(t->ssl) == 1) return 0;
    } while (interrupted(t));
    return fail(t, "TLS handshake failed", "");
}

int tls_blocking_read(struct tls_blocking *t, void *to, size_t bytes, size_t *got)
{
    ERR_clear_error();
    if (SSL_read_ex(t->ssl, to, bytes, got) == 1) return 0;
    *got = 0;
    return SSL_get_error(t->ssl, 0) == SSL_ERROR_WANT_READ ? 0 : fail(t, "cannot receive", "");
}

int tls_blocking_write(struct tls_blocking *t, const void *from, size_t bytes)
{
    size_t sent = 0;
    ERR_clear_error();
    do {
        errno = 0;
        if (SSL_write_ex(t->ssl, from, bytes, &sent) == 1) return 0;
    } while (interrupted(t));
    return fail(t, "cannot send", "");
}

bool tls_blocking_pending(const struct tls_blocking *t)
{
    return SSL_pending(t->ssl) > 0;
}

const char *tls_blocking_error(const struct tls_blocking *t)
{
    return t->error;
}

void tls_blocking_free(struct tls_blocking *t)
{
    if (t == NULL) return;
    SSL_free(t->ssl);
    SSL_CTX_free(t->context);
    free(t);
}
