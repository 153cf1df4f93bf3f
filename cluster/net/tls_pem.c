/* tls_pem.c - see tls_pem.h. Source: RFC 7468. */
#include "cluster/net/tls_pem.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/check.h"
#include "store/base/file.h"
#include "store/base/units.h"

#define FILE_BYTES_MAX MIB(4) /* A bundle of all public authorities has about 200 kB. */

struct pem_file {
    char *bytes;
    size_t size;
    struct text rest; /* The part that has not been scanned yet. */
};
struct pem_block {
    struct text label, body;
};

static const char *pem_read(const char *path, struct pem_file *f)
{
    *f = (struct pem_file){.bytes = check_alloc(FILE_BYTES_MAX)};
    ptrdiff_t got = file_read_external(path, f->bytes, FILE_BYTES_MAX);
    if (got < 0) return strerror(errno);
    f->size = (size_t)got;
    f->rest = (struct text){.at = f->bytes, .bytes = f->size};
    return f->size == FILE_BYTES_MAX ? "the file is larger than 4 MB" : NULL;
}

static void file_close(struct pem_file *f)
{
    if (f->bytes != NULL) explicit_bzero(f->bytes, f->size);
    free(f->bytes);
}

static const char *find(struct text in, struct text mark)
{
    return in.bytes == 0 ? NULL : memmem(in.at, in.bytes, mark.at, mark.bytes);
}

/* Moves *rest past the next `mark` and sets *before to the text that was skipped. */
static bool take_until(struct text *rest, struct text mark, struct text *before)
{
    const char *at = find(*rest, mark);
    if (at == NULL) return false;
    *before = (struct text){.at = rest->at, .bytes = (size_t)(at - rest->at)};
    rest->at = at + mark.bytes;
    rest->bytes -= before->bytes + mark.bytes;
    return true;
}

/* A block that is commented out ("# -----BEGIN ...") is not a block. */
static bool starts_line(const struct pem_file *f, const char *at)
{
    if (at == f->bytes || at[-1] == '\n' || at[-1] == '\r') return true;
    return at - f->bytes >= 3 && text_skip_byte_order_mark((struct text){at - 3, 3}).bytes == 0;
}

/* A block without an end line has an empty body, and the scan continues inside it. */
static bool block_next(struct pem_file *f, struct pem_block *out)
{
    struct text skipped;
    do {
        if (!take_until(&f->rest, TEXT("-----BEGIN "), &skipped)) return false;
    } while (!starts_line(f, skipped.at + skipped.bytes));
    if (!take_until(&f->rest, TEXT("-----"), &out->label)) return false;
    struct text rest = f->rest;
    if (!take_until(&rest, TEXT("-----END "), &out->body) ||
        find(out->body, TEXT("-----BEGIN ")) != NULL) {
        out->body.bytes = 0;
    }
    return true;
}

/* Decodes the base64 into der, which holds body.bytes. Returns its size; 0 if it is malformed. */
static long block_decode(const struct pem_block *b, unsigned char *der)
{
    int bytes = 0;
    int last_bytes = 0;
    EVP_ENCODE_CTX *ctx = EVP_ENCODE_CTX_new();
    CHECK(ctx != NULL);
    EVP_DecodeInit(ctx);
    const unsigned char *body = (const unsigned char *)b->body.at;
    bool ok = b->body.bytes != 0 &&
              EVP_DecodeUpdate(ctx, der, &bytes, body, (int)b->body.bytes) >= 0 &&
              EVP_DecodeFinal(ctx, der + bytes, &last_bytes) == 1;
    EVP_ENCODE_CTX_free(ctx);
    return ok ? bytes + last_bytes : 0;
}

static X509 *block_certificate(const struct pem_block *b)
{
    unsigned char *der = check_alloc(b->body.bytes + 1);
    const unsigned char *at = der;
    X509 *cert = d2i_X509_AUX(NULL, &at, block_decode(b, der));
    free(der);
    return cert;
}

STACK_OF(X509) * tls_pem_certificates(const char *path, bool skip_malformed, const char **why)
{
    struct pem_file f;
    struct pem_block b = {0};
    STACK_OF(X509) *certs = sk_X509_new_null();
    *why = pem_read(path, &f);
    while (*why == NULL && block_next(&f, &b)) {
        if (!text_ends(b.label, TEXT("CERTIFICATE"))) continue;
        X509 *cert = block_certificate(&b);
        if (cert != NULL) {
            int count = sk_X509_push(certs, cert);
            CHECK(count > 0);
        } else if (!skip_malformed) {
            *why = "a certificate in it is malformed";
        }
    }
    file_close(&f);
    if (*why == NULL && sk_X509_num(certs) <= 0) *why = "it has no certificate in PEM format";
    if (*why == NULL) return certs;
    sk_X509_pop_free(certs, X509_free);
    return NULL;
}

static EVP_PKEY *block_key(const struct pem_block *b, const char **why)
{
    if (find(b->label, TEXT("ENCRYPTED")) != NULL || find(b->body, TEXT(",ENCRYPTED")) != NULL) {
        *why = "the key has a passphrase; remove it with `openssl pkey`";
        return NULL;
    }
    unsigned char *der = check_alloc(b->body.bytes + 1);
    const unsigned char *at = der;
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &at, block_decode(b, der));
    explicit_bzero(der, b->body.bytes);
    free(der);
    if (key == NULL) *why = "the key in it is malformed";
    return key;
}

EVP_PKEY *tls_pem_key(const char *path, const char **why)
{
    struct pem_file f;
    struct pem_block b = {0};
    EVP_PKEY *key = NULL;
    *why = pem_read(path, &f);
    while (*why == NULL && key == NULL && block_next(&f, &b)) {
        if (text_ends(b.label, TEXT("PRIVATE KEY"))) key = block_key(&b, why);
    }
    file_close(&f);
    if (*why == NULL && key == NULL) *why = "it has no private key in PEM format";
    return key;
}
