/* claims_user.c - users' JWTs and activations; see claims.h. */
#include <stdlib.h>
#include <time.h>

#include "broker/auth/claims.h"
#include "broker/auth/claims_parts.h"
#include "store/base/codec/zone.h"

#define DAY_S 86400

/* ---- a user ---- */

struct span_body {
    struct text start, end;
};
static const struct json_in_field span_fields[] = {
    JSON_IN(span_body, start, TEXT),
    JSON_IN(span_body, end, TEXT),
};
static const struct json_in_table span_table = JSON_IN_TABLE(span_body, span_fields);

struct user_body {
    struct text type, issuer_account, times_location;
    struct claims_texts src, tags;
    struct json_in_list times;
    int64_t version;
};
static const struct json_in_field user_fields[] = {
    JSON_IN(user_body, type, TEXT),
    JSON_IN(user_body, issuer_account, TEXT),
    JSON_IN(user_body, times_location, TEXT),
    JSON_IN(user_body, src, TEXTS),
    JSON_IN(user_body, tags, TEXTS),
    JSON_IN(user_body, version, I64),
    JSON_IN(user_body, times, OBJECTS, .table = &span_table),
};
static const struct json_in_table user_table = JSON_IN_TABLE(user_body, user_fields);

static int two_digits(const char *at)
{
    if (at[0] < '0' || at[0] > '9' || at[1] < '0' || at[1] > '9') return 1000;
    return (at[0] - '0') * 10 + at[1] - '0';
}

/* 08:30:00 */
static bool clock_parse(struct text t, uint32_t *out)
{
    if (t.bytes != 8 || t.at[2] != ':' || t.at[5] != ':') return false;
    int hours = two_digits(t.at), minutes = two_digits(t.at + 3), seconds = two_digits(t.at + 6);
    if (hours > 23 || minutes > 59 || seconds > 59) return false;
    *out = (uint32_t)(hours * 3600 + minutes * 60 + seconds);
    return true;
}

static const char *user_sources(struct claims_user *u, const struct user_body *b)
{
    if (b->src.count > CLAIMS_SOURCES_MAX) return "user JWT with too many networks in src";
    for (size_t i = 0; i < b->src.count; i++) {
        if (!network_parse(b->src.at[i], &u->sources[u->source_count++]))
            return "user JWT with a malformed network in src";
    }
    return NULL;
}

static const char *user_times(struct claims_user *u, const struct user_body *b)
{
    const struct span_body *spans = b->times.at;
    if (b->times.count > CLAIMS_TIMES_MAX) return "user JWT with too many times";
    if (b->times.count != 0 && b->times_location.bytes != 0 &&
        zone_open(b->times_location, &u->zone) != 0)
        return "user JWT with a times_location that this system doesn't know";
    for (size_t i = 0; i < b->times.count; i++) {
        struct claims_span *to = &u->times[u->time_count++];
        if (!clock_parse(spans[i].start, &to->start_s) || !clock_parse(spans[i].end, &to->end_s))
            return "user JWT with malformed times";
    }
    return NULL;
}

static const char *user_fill(struct claims_user *u)
{
    struct user_body b = {0};
    /* In version 2 a limit of 0 is written by leaving it out. */
    struct claims_rights_body rights =
        u->jwt.old ? CLAIMS_RIGHTS_NONE : (struct claims_rights_body){0};
    if (json_in_decode(&u->jwt.arena, u->jwt.nats, &user_table, &b, NULL) != 0 ||
        json_in_decode(&u->jwt.arena, u->jwt.nats, &claims_rights_table, &rights, NULL) != 0)
        return "user JWT with malformed claims";
    if (u->jwt.subject.kind != 'U' || !jwt_is(&u->jwt, "user", b.type, b.version))
        return "not a user's JWT";
    if (u->jwt.issuer.kind != 'A') return "user JWT that no account issued";
    if (u->jwt.old && rights.payload == 0) rights.payload = -1;
    const char *wrong = claims_table_check(&u->jwt, "user");
    if (wrong == NULL) wrong = claims_rights(&rights, &u->rights);
    if (wrong == NULL) wrong = user_sources(u, &b);
    if (wrong == NULL) wrong = user_times(u, &b);
    u->issuer_account = u->jwt.old ? u->jwt.issuer_account : b.issuer_account;
    u->tags = b.tags;
    const struct claims_rights *r = &u->rights;
    u->given = r->permissions != NULL || r->bearer || r->types != 0 || r->max_subs > 0 ||
               r->max_payload > 0 || u->source_count != 0 || u->time_count != 0;
    return wrong;
}

int claims_user_open(struct text token, struct claims_user **out, const char **why)
{
    struct claims_user *c = check_alloc(sizeof *c);
    int rc = jwt_open(token, &c->jwt, why);
    if (rc == 0) rc = claims_verdict(user_fill(c), why);
    *out = rc == 0 ? c : NULL;
    if (rc != 0) claims_user_free(c);
    return rc;
}

void claims_user_free(struct claims_user *u)
{
    if (u == NULL) return;
    permissions_free(u->rights.permissions);
    permissions_free(u->derived);
    zone_free(u->zone);
    jwt_close(&u->jwt);
    free(u);
}

/* ---- where from, and when ---- */

bool claims_user_from(const struct claims_user *u, const char *host)
{
    return u->source_count == 0 || network_contains(u->sources, u->source_count, host);
}

/* Returns how far the user's clock is ahead of UTC. */
static int64_t ahead_s(const struct claims_user *u, int64_t utc_s)
{
    if (u->zone != NULL) return zone_ahead(u->zone, utc_s);
    struct tm local;
    time_t at = (time_t)utc_s;
    return localtime_r(&at, &local) == NULL ? 0 : local.tm_gmtoff;
}

bool claims_user_now(const struct claims_user *u, int64_t now_s, int64_t *until_s)
{
    *until_s = INT64_MAX;
    if (u->time_count == 0) return true;
    int64_t offset_s = ahead_s(u, now_s), left_s = 0;
    uint32_t now = (uint32_t)((now_s + offset_s + DAY_S) % DAY_S);
    for (size_t i = 0; i < u->time_count; i++) {
        uint32_t start = u->times[i].start_s, end = u->times[i].end_s;
        bool inside = start <= end ? now >= start && now < end : now >= start || now < end;
        uint32_t span_s = end > now ? end - now : end + DAY_S - now;
        if (inside && span_s > left_s) left_s = span_s;
    }
    if (left_s == 0) return false;
    /* Daylight saving time may begin or end before the span does. */
    int64_t shift_s = ahead_s(u, now_s + left_s) - offset_s;
    *until_s = now_s + (shift_s < left_s ? left_s - shift_s : left_s);
    return true;
}

/* ---- an activation ---- */

struct activation_body {
    struct text subject, kind, type, issuer_account;
    int64_t version;
};
static const struct json_in_field activation_fields[] = {
    JSON_IN(activation_body, subject, TEXT), JSON_IN(activation_body, kind, TEXT),
    JSON_IN(activation_body, type, TEXT), JSON_IN(activation_body, issuer_account, TEXT),
    JSON_IN(activation_body, version, I64)};
static const struct json_in_table activation_table =
    JSON_IN_TABLE(activation_body, activation_fields);

bool claims_activation_open(struct text token, struct claims_activation *c)
{
    struct activation_body b = {0};
    const char *why;
    if (jwt_open(token, &c->jwt, &why) != 0) return false;
    if (json_in_decode(&c->jwt.arena, c->jwt.nats, &activation_table, &b, NULL) != 0) return false;
    if (c->jwt.issuer.kind != 'A' || !jwt_is(&c->jwt, "activation", b.type, b.version))
        return false;
    c->service = text_equal(c->jwt.old ? b.type : b.kind, TEXT("service"));
    c->subject = b.subject.at == NULL ? "" : b.subject.at;
    c->issuer_account = c->jwt.old ? c->jwt.issuer_account : b.issuer_account;
    return claims_table_check(&c->jwt, "activation") == NULL;
}
