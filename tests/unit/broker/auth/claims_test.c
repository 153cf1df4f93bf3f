#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/evp.h>

#include <cmocka.h>

#include "broker/auth/claims.h"
#include "store/base/base64.h"
#include "store/base/err.h"

static EVP_PKEY *pair;

static void public_key(char kind, char *out)
{
    struct nkey k = {.kind = kind};
    size_t bytes = sizeof k.key;
    assert_int_equal(EVP_PKEY_get_raw_public_key(pair, k.key, &bytes), 1);
    nkey_encode(&k, out);
}

static int setup(void **state)
{
    (void)state;
    pair = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    return pair == NULL;
}
static int teardown(void **state)
{
    (void)state;
    EVP_PKEY_free(pair);
    return 0;
}

static char *part(const char *text)
{
    char *out = check_alloc(strlen(text) * 2 + 8);
    base64_encode_url((const uint8_t *)text, strlen(text), out);
    return out;
}

/* head: whole; body: from behind iss and sub. The caller frees. */
static char *token(char issuer, char subject, const char *head, const char *rest)
{
    char keys[2][NKEY_TEXT_BYTES + 1], json[4096], signature[100];
    uint8_t raw[NKEY_SIGNATURE_BYTES];
    size_t bytes = sizeof raw;
    public_key(issuer, keys[0]);
    public_key(subject, keys[1]);
    (void)snprintf(json, sizeof json, "{\"iss\":\"%s\",\"sub\":\"%s\",%s}", keys[0], keys[1], rest);
    char *first = part(head), *second = part(json);
    size_t room = strlen(first) + strlen(second) + 120;
    char *out = check_alloc(room);
    int n = snprintf(out, room, "%s.%s", first, second);
    const char *covered = strstr(head, "\"ed25519\"") != NULL ? second : out;
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    assert_int_equal(EVP_DigestSignInit(ctx, NULL, NULL, NULL, pair), 1);
    assert_int_equal(EVP_DigestSign(ctx, raw, &bytes, (const uint8_t *)covered, strlen(covered)),
                     1);
    EVP_MD_CTX_free(ctx);
    base64_encode_url(raw, bytes, signature);
    (void)snprintf(out + n, room - (size_t)n, ".%s", signature);
    free(first);
    free(second);
    return out;
}

#define V2 "{\"typ\":\"JWT\",\"alg\":\"ed25519-nkey\"}"
#define V1 "{\"typ\":\"jwt\",\"alg\":\"ed25519\"}"
#define NATS(type, members) "\"nats\":{\"type\":\"" type "\",\"version\":2" members "}"

static void tokens_are_judged_by_their_signature_and_form(void **state)
{
    (void)state;
    static const struct {
        const char *head, *rest;
        int rc;
    } cases[] = {
        {V2, NATS("user", ""), 0},
        {V1, "\"type\":\"user\",\"nats\":{}", 0},
        {"{\"typ\":\"JWT\",\"alg\":\"none\"}", NATS("user", ""), E_MALFORMED},
        {"{\"typ\":\"JWT\",\"alg\":\"HS256\"}", NATS("user", ""), E_MALFORMED},
        {"{\"typ\":\"x\",\"alg\":\"ed25519-nkey\"}", NATS("user", ""), E_MALFORMED},
        {"[]", NATS("user", ""), E_MALFORMED},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct jwt j;
        const char *why;
        char *t = token('A', 'U', cases[i].head, cases[i].rest);
        int rc = jwt_open(text_of(t), &j, &why);
        if (rc != cases[i].rc) fail_msg("row %zu gave %d: %s", i, rc, why);
        jwt_close(&j);
        for (size_t k = 0; rc == 0 && k < strlen(t); k += 7) {
            char old = t[k];
            t[k] = old == 'A' ? 'B' : 'A';
            assert_int_not_equal(jwt_open(text_of(t), &j, &why), 0);
            jwt_close(&j);
            t[k] = old;
        }
        free(t);
    }
}

static void a_token_may_stand_in_the_armour_of_a_file(void **state)
{
    (void)state;
    static const struct {
        const char *file, *token;
    } cases[] = {
        {"a.b.c", "a.b.c"},
        {" \na.b.c\n\n", "a.b.c"},
        {"-----BEGIN NATS OPERATOR JWT-----\na.b.c\n------END NATS OPERATOR JWT------\n", "a.b.c"},
        {"-----BEGIN NATS USER JWT-----\r\n  a.b.c\r\n", "a.b.c"},
        {"-----", ""},
        {"", ""},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct text got = jwt_bare(text_of(cases[i].file));
        if (!text_equal(got, text_of(cases[i].token)))
            fail_msg("row %zu gave '%.*s'", i, (int)got.bytes, got.at);
    }
}

static const char *open_any(char kind, const char *t)
{
    const char *why = NULL;
    struct claims_operator *o = NULL;
    struct claims_account *a = NULL;
    struct claims_user *u = NULL;
    int rc = kind == 'O'   ? claims_operator_open(text_of(t), &o, &why)
             : kind == 'A' ? claims_account_open(text_of(t), &a, &why)
                           : claims_user_open(text_of(t), &u, &why);
    claims_operator_free(o);
    claims_account_free(a);
    claims_user_free(u);
    return rc == 0 ? NULL : why;
}

static void what_cannot_be_honoured_is_refused_with_its_reason(void **state)
{
    (void)state;
    static const struct {
        char issuer, kind;
        const char *rest, *why; /* NULL: fine */
    } cases[] = {
        {'O', 'O', NATS("operator", ""), NULL},
        {'A', 'O', NATS("operator", ""), "somebody else"},
        {'O', 'O', NATS("account", ""), "not an operator"},
        {'O', 'O', NATS("operator", ",\"signing_keys\":[\"x\"]"), "malformed signing key"},
        {'O', 'A', NATS("account", ""), NULL},
        {'O', 'A', NATS("account", ",\"limits\":{\"subs\":\"x\"}"), "malformed claims"},
        {'O', 'A', NATS("account", ",\"mappings\":{\"a\":[]}"), "malformed mapping"},
        {'O', 'A', NATS("account", ",\"limits\":{\"tiered_limits\":{\"R1\":{}}}"), NULL},
        {'O', 'A', NATS("account", ",\"limits\":{\"tiered_limits\":{\"R1\":7}}"), "malformed"},
        {'O', 'A', NATS("account", ",\"limits\":{\"tiered_limits\":{\"R7\":{}}}"), "none of R1"},
        {'O', 'A', NATS("account", ",\"revocations\":{\"*\":\"x\"}"), "revocations"},
        {'O', 'A', NATS("account", ",\"exports\":[{\"type\":\"service\"}]"), "malformed export"},
        {'O', 'A', NATS("account", ",\"imports\":[{\"type\":\"x\"}]"), "malformed import"},
        {'O', 'A', NATS("account", ",\"signing_keys\":[{\"kind\":\"other\"}]"), "signing key"},
        {'O', 'A',
         NATS("account", ",\"limits\":{\"exports\":0},"
                         "\"exports\":[{\"type\":\"stream\",\"subject\":\"a\"}]"),
         "more exports"},
        {'O', 'A',
         NATS("account", ",\"limits\":{\"exports\":-1,\"wildcards\":false},"
                         "\"exports\":[{\"type\":\"stream\",\"subject\":\"a.>\"}]"),
         "wildcards"},
        {'A', 'U', NATS("user", ""), NULL},
        {'O', 'U', NATS("user", ""), "no account issued"},
        {'A', 'U', "\"nats\":{\"type\":\"user\",\"version\":3}", "not a user"},
        {'A', 'U', "\"type\":\"user\",\"nats\":{}", "not a user"},
        {'A', 'U', NATS("user", ",\"pub\":{\"allow\":[\"a..b\"]}"), "invalid subject"},
        {'A', 'U', NATS("user", ",\"src\":[\"10.0.0.0/33\"]"), "malformed network"},
        {'A', 'U', NATS("user", ",\"times\":[{\"start\":\"8:00\",\"end\":\"9:00\"}]"), "times"},
        {'A', 'U',
         NATS("user", ",\"times_location\":\"Europe/Nowhere\","
                      "\"times\":[{\"start\":\"08:00:00\",\"end\":\"09:00:00\"}]"),
         "times_location"},
        {'A', 'U', NATS("user", ",\"allowed_connection_types\":[\"FAX\"]"), NULL},
        {'A', 'U', NATS("user", ",\"proxy_required\":true"), "proxy"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *t = token(cases[i].issuer, cases[i].kind, V2, cases[i].rest);
        const char *why = open_any(cases[i].kind, t);
        bool good =
            cases[i].why == NULL ? why == NULL : why != NULL && strstr(why, cases[i].why) != NULL;
        if (!good) fail_msg("row %zu gave %s", i, why == NULL ? "nothing" : why);
        free(t);
    }
}

static struct claims_user *user_of(const char *members)
{
    char rest[512];
    const char *why;
    struct claims_user *u;
    (void)snprintf(rest, sizeof rest, "\"nats\":{\"type\":\"user\",\"version\":2,%s}", members);
    char *t = token('A', 'U', V2, rest);
    assert_int_equal(claims_user_open(text_of(t), &u, &why), 0);
    free(t);
    return u;
}

static void users_come_from_their_networks(void **state)
{
    (void)state;
    struct claims_user *u =
        user_of("\"src\":[\"10.1.0.0/16\",\"192.168.7.9\",\"fe80::/10\",\"0.0.0.0/32\"]");
    static const struct {
        const char *host;
        bool good;
    } cases[] = {
        {"10.1.2.3", true},     {"10.2.2.3", false}, {"192.168.7.9", true}, {"192.168.7.8", false},
        {"fe80::1", true},      {"febf::1", true},   {"fec0::1", false},    {"a01::", false},
        {"example.org", false}, {"", false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        if (claims_user_from(u, cases[i].host) != cases[i].good) fail_msg("'%s'", cases[i].host);
    }
    claims_user_free(u);
    u = user_of("\"src\":[\"0.0.0.0/0\"]");
    assert_true(claims_user_from(u, "1.2.3.4"));
    assert_false(claims_user_from(u, "::1"));
    claims_user_free(u);
}

static void users_come_at_their_times(void **state)
{
    (void)state;
    struct claims_user *u = user_of("\"times\":[{\"start\":\"08:00:00\",\"end\":\"09:30:00\"},"
                                    "{\"start\":\"22:00:00\",\"end\":\"02:00:00\"}]");
    const int64_t day = INT64_C(86400) * 20000, hour = 3600;
    static const struct {
        int64_t at, until; /* 0: not then */
    } cases[] = {
        {7 * 3600, 0},
        {8 * 3600, 9 * 3600 + 1800},
        {9 * 3600, 9 * 3600 + 1800},
        {9 * 3600 + 1800, 0},
        {21 * 3600 + 3599, 0},
        {23 * 3600, 26 * 3600},
        {1 * 3600, 2 * 3600},
        {2 * 3600, 0},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        int64_t until;
        bool good = claims_user_now(u, day + cases[i].at, &until);
        if (good != (cases[i].until != 0)) fail_msg("row %zu gave %d", i, good);
        if (good) assert_int_equal(until, day + cases[i].until);
    }
    int64_t until;
    claims_user_free(u);
    u = user_of("\"times\":[]");
    assert_true(claims_user_now(u, day + hour, &until));
    assert_int_equal(until, INT64_MAX);
    claims_user_free(u);
}

static void answers_are_allowed_for_a_while_unless_said_otherwise(void **state)
{
    (void)state;
    static const struct {
        const char *members;
        uint64_t expires_ns; /* 0: never */
    } cases[] = {{"\"resp\":{\"max\":5}", PERMISSIONS_RESPONSES_NS},
                 {"\"resp\":{\"max\":5,\"ttl\":7}", 7},
                 {"\"resp\":{\"max\":5,\"ttl\":-1}", 0}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct claims_user *u = user_of(cases[i].members);
        assert_true(u->rights.permissions->responses_expires_ns == cases[i].expires_ns);
        claims_user_free(u);
    }
}

static void revocations_concern_what_was_issued_before(void **state)
{
    (void)state;
    struct revocation rows[] = {{TEXT("UA"), 100}, {TEXT("*"), 50}};
    const struct revocations a = {.at = rows, .count = 2};
    assert_true(exports_revoked(&a, TEXT("UA"), 100));
    assert_false(exports_revoked(&a, TEXT("UA"), 101));
    assert_true(exports_revoked(&a, TEXT("UB"), 50));
    assert_false(exports_revoked(&a, TEXT("UB"), 51));
}

static void a_token_has_a_beginning_and_an_end(void **state)
{
    (void)state;
    const struct jwt j = {.not_before_s = 10, .expires_s = 20}, always = {0};
    assert_false(claims_valid_at(&j, 9));
    assert_true(claims_valid_at(&j, 10));
    assert_true(claims_valid_at(&j, 19));
    assert_false(claims_valid_at(&j, 20));
    assert_true(claims_valid_at(&always, 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_are_judged_by_their_signature_and_form),
        cmocka_unit_test(a_token_may_stand_in_the_armour_of_a_file),
        cmocka_unit_test(what_cannot_be_honoured_is_refused_with_its_reason),
        cmocka_unit_test(users_come_from_their_networks),
        cmocka_unit_test(users_come_at_their_times),
        cmocka_unit_test(answers_are_allowed_for_a_while_unless_said_otherwise),
        cmocka_unit_test(revocations_concern_what_was_issued_before),
        cmocka_unit_test(a_token_has_a_beginning_and_an_end),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
