#include "broker/auth/issuers/jws.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <stdlib.h>

#include "store/base/base64.h"
#include "store/base/check.h"

#define RSA_BITS_MIN 2048
#define NUMBER_BYTES_MAX 1024 /* Of a modulus or a signature: RSA with 8,192 bits. */
#define COORDINATE_BYTES_MAX 66

struct algorithm {
    const char *name, *key_type, *curve, *digest;
    size_t coordinate_bytes;
    bool pss;
    EVP_PKEY *(*decode)(const struct algorithm *a, const json_t *jwk);
};
struct jws_key {
    unsigned algorithms; /* One bit for each row of the table that this key verifies. */
    char *id;            /* "": the key has none. */
    EVP_PKEY *key;
};
struct jws_keys {
    struct jws_key at[JWS_KEYS_MAX];
    size_t count;
};

/* ---- tokens ---- */

static json_t *decode_part(struct text part)
{
    uint8_t *json = check_alloc(part.bytes + 1);
    size_t bytes;
    json_t *value = NULL;
    if (base64_decode(part, json, part.bytes, &bytes))
        value = json_loadb((const char *)json, bytes, JSON_REJECT_DUPLICATES, NULL);
    free(json);
    return value;
}

bool jws_open(struct text token, struct jws *out)
{
    *out = (struct jws){.signature = token};
    if (token.bytes > JWS_BYTES_MAX || !text_starts(token, TEXT("ey"))) return false;
    struct text header = text_cut(&out->signature, '.');
    if (out->signature.at == NULL) return false;
    struct text claims = text_cut(&out->signature, '.');
    if (out->signature.at == NULL) return false;
    out->covered = (struct text){.at = token.at, .bytes = header.bytes + 1 + claims.bytes};
    out->header = decode_part(header);
    out->claims = decode_part(claims);
    return json_is_object(out->header) && json_is_object(out->claims);
}

void jws_close(struct jws *t)
{
    json_decref(t->header);
    json_decref(t->claims);
    *t = (struct jws){0};
}

struct text jws_string(const json_t *object, const char *name)
{
    return text_of(json_string_value(json_object_get(object, name)));
}

/* ---- keys ---- */

static EVP_PKEY *key_from(const char *type, OSSL_PARAM *params)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (ctx != NULL && params != NULL && EVP_PKEY_fromdata_init(ctx) == 1)
        (void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static BIGNUM *number_of(const json_t *jwk, const char *name)
{
    uint8_t raw[NUMBER_BYTES_MAX];
    size_t bytes;
    if (!base64_decode(jws_string(jwk, name), raw, sizeof raw, &bytes)) return NULL;
    return BN_bin2bn(raw, (int)bytes, NULL);
}

static EVP_PKEY *rsa_key(const struct algorithm *a, const json_t *jwk)
{
    (void)a;
    BIGNUM *n = number_of(jwk, "n"), *e = number_of(jwk, "e");
    OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
    bool good = n != NULL && e != NULL && build != NULL && BN_num_bits(n) >= RSA_BITS_MIN &&
                BN_num_bits(e) > 1 && BN_num_bits(e) <= 32 &&
                OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
                OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_E, e) == 1;
    OSSL_PARAM *params = good ? OSSL_PARAM_BLD_to_param(build) : NULL;
    EVP_PKEY *key = key_from("RSA", params);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(build);
    BN_free(n);
    BN_free(e);
    return key;
}

static bool coordinate_of(const json_t *jwk, const char *name, uint8_t *out, size_t wanted)
{
    size_t bytes;
    return base64_decode(jws_string(jwk, name), out, wanted, &bytes) && bytes == wanted;
}

static EVP_PKEY *ec_key(const struct algorithm *a, const json_t *jwk)
{
    size_t bytes = a->coordinate_bytes;
    uint8_t point[1 + 2 * COORDINATE_BYTES_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    OSSL_PARAM params[] = {OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME,
                                                  (char *)(uintptr_t)a->curve, strlen(a->curve)),
                           OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * bytes),
                           OSSL_PARAM_END};
    if (!coordinate_of(jwk, "x", point + 1, bytes) ||
        !coordinate_of(jwk, "y", point + 1 + bytes, bytes))
        return NULL;
    return key_from("EC", params);
}

static EVP_PKEY *ed25519_key(const struct algorithm *a, const json_t *jwk)
{
    uint8_t x[COORDINATE_BYTES_MAX];
    if (!coordinate_of(jwk, "x", x, a->coordinate_bytes)) return NULL;
    return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x, a->coordinate_bytes);
}

/* clang-format off */
static const struct algorithm algorithms[] = {
    {"RS256", "RSA", "",        "SHA256", 0,  false, rsa_key},
    {"RS384", "RSA", "",        "SHA384", 0,  false, rsa_key},
    {"RS512", "RSA", "",        "SHA512", 0,  false, rsa_key},
    {"PS256", "RSA", "",        "SHA256", 0,  true,  rsa_key},
    {"PS384", "RSA", "",        "SHA384", 0,  true,  rsa_key},
    {"PS512", "RSA", "",        "SHA512", 0,  true,  rsa_key},
    {"ES256", "EC",  "P-256",   "SHA256", 32, false, ec_key},
    {"ES384", "EC",  "P-384",   "SHA384", 48, false, ec_key},
    {"ES512", "EC",  "P-521",   "SHA512", 66, false, ec_key},
    {"EdDSA", "OKP", "Ed25519", NULL,     32, false, ed25519_key},
    {"Ed25519", "OKP", "Ed25519", NULL,   32, false, ed25519_key}, /* Its fully specified name. */
};
/* clang-format on */

static unsigned bit_of(const struct algorithm *a)
{
    return 1U << (a - algorithms);
}

static bool absent_or(const json_t *jwk, const char *name, const char *value)
{
    return json_object_get(jwk, name) == NULL || text_equal(jws_string(jwk, name), text_of(value));
}

static bool may_verify(const json_t *jwk)
{
    const json_t *operations = json_object_get(jwk, "key_ops");
    bool listed = json_array_size(operations) == 0;
    for (size_t i = 0; i < json_array_size(operations); i++) {
        struct text operation = text_of(json_string_value(json_array_get(operations, i)));
        listed |= text_has_word(TEXT("verify sign"), operation);
    }
    return listed && absent_or(jwk, "use", "sig");
}

static void add_key(struct jws_keys *keys, const json_t *jwk)
{
    struct jws_key key = {0};
    for (const struct algorithm *a = algorithms; a < ARRAY_END(algorithms); a++) {
        if (!text_equal(jws_string(jwk, "kty"), text_of(a->key_type)) ||
            !text_equal(jws_string(jwk, "crv"), text_of(a->curve)) ||
            !absent_or(jwk, "alg", a->name) || !may_verify(jwk))
            continue;
        if (key.algorithms == 0) key.key = a->decode(a, jwk);
        key.algorithms |= bit_of(a);
    }
    if (key.key == NULL) return;
    key.id = text_dup(jws_string(jwk, "kid"));
    keys->at[keys->count++] = key;
}

struct jws_keys *jws_keys_new(struct text json)
{
    json_t *root = json_loadb(json.at, json.bytes, 0, NULL);
    const json_t *list = json_object_get(root, "keys");
    /* Go's encoder writes an empty list as null. */
    struct jws_keys *keys =
        json_is_array(list) || json_is_null(list) ? check_alloc(sizeof *keys) : NULL;
    for (size_t i = 0; keys != NULL && i < json_array_size(list) && keys->count < JWS_KEYS_MAX; i++)
        add_key(keys, json_array_get(list, i));
    json_decref(root);
    ERR_clear_error();
    return keys;
}

size_t jws_keys_count(const struct jws_keys *keys)
{
    return keys->count;
}

void jws_keys_free(struct jws_keys *keys)
{
    for (size_t i = 0; keys != NULL && i < keys->count; i++) {
        free(keys->at[i].id);
        EVP_PKEY_free(keys->at[i].key);
    }
    free(keys);
}

/* ---- signatures ---- */

/* A token has the two numbers of an ECDSA signature side by side, and OpenSSL wants DER. Converts
 * in place, and returns the new size, or 0. */
static size_t ecdsa_to_der(uint8_t *signature, size_t bytes, size_t half)
{
    if (bytes != 2 * half) return 0;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature, (int)half, NULL);
    BIGNUM *s = BN_bin2bn(signature + half, (int)half, NULL);
    if (pair == NULL || ECDSA_SIG_set0(pair, r, s) != 1) FATAL(EXIT_MEMORY, "out of memory");
    int der_bytes = i2d_ECDSA_SIG(pair, &signature);
    ECDSA_SIG_free(pair);
    return der_bytes < 0 ? 0 : (size_t)der_bytes;
}

static bool use_pss(EVP_PKEY_CTX *ctx)
{
    return EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, RSA_PSS_SALTLEN_AUTO) == 1;
}

static bool signature_good(const struct jws *t, const struct algorithm *a, EVP_PKEY *key)
{
    uint8_t signature[NUMBER_BYTES_MAX];
    size_t bytes;
    if (!base64_decode(t->signature, signature, sizeof signature, &bytes)) return false;
    if (a->decode == ec_key) bytes = ecdsa_to_der(signature, bytes, a->coordinate_bytes);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *key_ctx = NULL;
    bool good = ctx != NULL &&
                EVP_DigestVerifyInit_ex(ctx, &key_ctx, a->digest, NULL, NULL, key, NULL) == 1 &&
                (!a->pss || use_pss(key_ctx)) &&
                EVP_DigestVerify(ctx, signature, bytes, (const uint8_t *)t->covered.at,
                                 t->covered.bytes) == 1;
    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    return good;
}

enum jws_result jws_verify(const struct jws *t, const struct jws_keys *keys)
{
    struct text id = jws_string(t->header, "kid"), name = jws_string(t->header, "alg");
    const struct algorithm *a = algorithms;
    while (a < ARRAY_END(algorithms) && !text_equal(name, text_of(a->name)))
        a++;
    /* `crit` names extensions that a verifier must understand. */
    if (a == ARRAY_END(algorithms) || json_object_get(t->header, "crit") != NULL) return JWS_BAD;
    bool known = false;
    for (size_t i = 0; keys != NULL && i < keys->count; i++) {
        const struct jws_key *k = &keys->at[i];
        if (id.bytes != 0 && k->id[0] != '\0' && !text_equal(id, text_of(k->id))) continue;
        if ((k->algorithms & bit_of(a)) != 0 && signature_good(t, a, k->key)) return JWS_GOOD;
        known = known || (id.bytes != 0 && k->id[0] != '\0');
    }
    return known ? JWS_BAD : JWS_UNKNOWN_KEY;
}
