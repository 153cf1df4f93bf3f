#include "broker/auth/issuers/issuer_login.h"

#include <stdio.h>

#include "broker/auth/issuers/issuer_keys.h"

#define EXPIRY_S_MAX 9e9 /* Later times don't fit into 64 bits of nanoseconds. */

/* ---- claims ---- */

static const json_t *claim_find(const json_t *claims, const char *name)
{
    if (name[0] != '/') return json_object_get(claims, name);
    for (struct text rest = text_of(name + 1); rest.at != NULL && claims != NULL;) {
        struct text step = text_cut(&rest, '/');
        claims = json_object_getn(claims, step.at, step.bytes);
    }
    return claims;
}

static bool text_matches(struct text have, struct text wanted, bool prefix)
{
    return have.at != NULL && (prefix ? text_starts(have, wanted) : text_equal(have, wanted));
}

static bool value_matches(const json_t *value, struct text wanted, bool prefix)
{
    char number[32];
    struct text have = text_of(json_string_value(value));
    if (json_is_boolean(value)) have = text_of(json_is_true(value) ? "true" : "false");
    if (json_is_integer(value))
        (void)snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
    if (json_is_real(value)) (void)snprintf(number, sizeof number, "%.15g", json_real_value(value));
    return text_matches(json_is_number(value) ? text_of(number) : have, wanted, prefix);
}

/* A scope is a list of words in one string (RFC 8693, 4.2). Microsoft Entra names it `scp`. */
static bool scope_matches(const char *name, const json_t *claim, struct text wanted, bool prefix)
{
    if (strcmp(name, "scope") != 0 && strcmp(name, "scp") != 0) return false;
    for (struct text rest = text_of(json_string_value(claim)); rest.at != NULL;) {
        struct text word = text_cut(&rest, ' ');
        if (word.bytes != 0 && text_matches(word, wanted, prefix)) return true;
    }
    return false;
}

/* A claim that is a list matches if one of its values does. */
static bool claim_matches(const json_t *claim, struct text wanted, bool prefix)
{
    for (size_t i = 0; i < json_array_size(claim); i++) {
        if (value_matches(json_array_get(claim, i), wanted, prefix)) return true;
    }
    return value_matches(claim, wanted, prefix);
}

static bool condition_holds(const struct issuer_condition *c, const json_t *claims)
{
    const json_t *claim = claim_find(claims, c->claim);
    for (size_t i = 0; i < c->value_count; i++) {
        struct text wanted = text_of(c->values[i]);
        bool prefix = text_ends(wanted, TEXT("*"));
        wanted.bytes -= prefix;
        if (claim_matches(claim, wanted, prefix) || scope_matches(c->claim, claim, wanted, prefix))
            return true;
    }
    return false;
}

static const char *claims_wrong(const struct issuer_options *o, const json_t *claims, double now_s)
{
    const json_t *end = json_object_get(claims, "exp"), *start = json_object_get(claims, "nbf");
    if (!claim_matches(json_object_get(claims, "aud"), text_of(o->audience), false))
        return "the token is for another audience";
    if (!json_is_number(end)) return "the token has no expiry";
    if (json_number_value(end) <= now_s) return "the token has expired";
    if (start != NULL &&
        (!json_is_number(start) || json_number_value(start) > now_s + ISSUER_EARLY_S))
        return "the token is not valid yet";
    return NULL;
}

/* ---- rules ---- */

static uint64_t issuer_digest(const struct auth *a, const struct issuer_options *o)
{
    return map_hash(map_hash(a->seed, text_of(o->issuer)), text_of(o->audience));
}

static uint64_t rule_digest(uint64_t digest, const struct issuer_rule *rule)
{
    for (size_t i = 0; i < rule->condition_count; i++) {
        const struct issuer_condition *c = &rule->conditions[i];
        digest = map_hash(digest + c->value_count, text_of(c->claim));
        for (size_t k = 0; k < c->value_count; k++)
            digest = map_hash(digest, text_of(c->values[k]));
    }
    return map_hash(digest, text_of(rule->user));
}

const char *issuer_login_user(const struct auth *a, uint64_t digest)
{
    for (size_t i = 0; i < a->o->issuer_count; i++) {
        const struct issuer_options *o = &a->o->issuers[i];
        uint64_t so_far = issuer_digest(a, o);
        for (size_t k = 0; k < o->rule_count; k++) {
            so_far = rule_digest(so_far, &o->rules[k]);
            if (so_far == digest) return o->rules[k].user;
        }
    }
    return NULL;
}

static enum auth_verdict apply_rules(struct auth *a,
                                     struct auth_request *r,
                                     const struct issuer_options *o,
                                     const json_t *claims)
{
    uint64_t digest = issuer_digest(a, o);
    for (const struct issuer_rule *rule = o->rules; rule < o->rules + o->rule_count; rule++) {
        size_t held = 0;
        digest = rule_digest(digest, rule);
        while (held < rule->condition_count && condition_holds(&rule->conditions[held], claims))
            held++;
        if (held < rule->condition_count) continue;
        double end_s = json_number_value(json_object_get(claims, "exp"));
        enum auth_verdict verdict = auth_log_in_as(a, r, rule->user, AUTH_ISSUER);
        r->identity.secret = digest;
        r->identity.expires_s = (int64_t)(end_s < EXPIRY_S_MAX ? end_s : EXPIRY_S_MAX);
        return verdict;
    }
    r->why = "no rule of the issuer matches the token";
    return AUTH_DENIED;
}

/* ---- a login ---- */

static enum auth_verdict check_token(struct auth *a,
                                     struct auth_request *r,
                                     enum auth_waited waited,
                                     const struct issuer_options *o,
                                     const struct jws *token)
{
    r->identity.method = AUTH_ISSUER;
    r->why = claims_wrong(o, token->claims, (double)auth_now_s(a));
    if (r->why != NULL) return AUTH_DENIED;
    enum jws_result result = jws_verify(token, issuer_keys_get(a, o));
    if (result == JWS_UNKNOWN_KEY && waited != AUTH_WAITED_FRESH) {
        if (waited == AUTH_NOT_WAITED && issuer_keys_await(a, o, r)) return AUTH_PENDING;
        return auth_unavailable(
            r, waited == AUTH_NOT_WAITED
                   ? "the token's key is unknown; the issuer's keys are read at most once a minute"
                   : "the token's key is unknown, and new keys cannot be read now");
    }
    if (result != JWS_GOOD) {
        r->why = "the token has a wrong signature, key or algorithm";
        return AUTH_DENIED;
    }
    struct text subject = jws_string(token->claims, "sub");
    (void)snprintf(a->subject, sizeof a->subject, "%s", subject.at == NULL ? "" : subject.at);
    r->subject = a->subject;
    return apply_rules(a, r, o, token->claims);
}

bool issuer_login_check(struct auth *a,
                        struct auth_request *r,
                        enum auth_waited waited,
                        enum auth_verdict *verdict)
{
    const struct issuer_options *o = NULL;
    struct jws token;
    if (a->o->issuer_count == 0) return false;
    if (jws_open(
            text_trim(r->given.token.bytes != 0 ? r->given.token : r->given.password, " \t\r\n"),
            &token)) {
        r->why = "the token's issuer is not configured";
        for (size_t i = 0; i < a->o->issuer_count; i++) {
            if (text_equal(jws_string(token.claims, "iss"), text_of(a->o->issuers[i].issuer)))
                o = &a->o->issuers[i];
        }
    }
    if (o != NULL) *verdict = check_token(a, r, waited, o, &token);
    jws_close(&token);
    return o != NULL;
}
