/* claims.c - operators' and accounts' JWTs; see claims.h. */
#include "broker/auth/claims.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/account.h"
#include "broker/account/subject.h"
#include "broker/auth/claims_parts.h"
#include "store/base/subject_match.h"

/* ---- signing keys ---- */

struct scope_body {
    struct text kind, key, role;
    struct text template; /* JSON */
};
static const struct json_in_field scope_fields[] = {
    JSON_IN(scope_body, kind, TEXT), JSON_IN(scope_body, key, TEXT),
    JSON_IN(scope_body, role, TEXT), JSON_IN(scope_body, template, RAW)};
static const struct json_in_table scope_table = JSON_IN_TABLE(scope_body, scope_fields);

static const char *scope_fill(struct arena *a, struct text json, struct claims_key *key)
{
    struct scope_body s = {0};
    struct claims_rights_body t = CLAIMS_RIGHTS_NONE;
    if (json_in_decode(a, json, &scope_table, &s, NULL) != 0 || !nkey_decode(s.key, &key->key))
        return "JWT with a malformed signing key";
    if (!text_equal(s.kind, TEXT("user_scope"))) return "JWT with an unknown kind of signing key";
    key->scoped = true;
    if (s.template.bytes == 0) return NULL;
    if (json_in_decode(a, s.template, &claims_rights_table, &t, NULL) != 0)
        return "JWT with a malformed scope of a signing key";
    if (memmem(s.template.at, s.template.bytes, "{{", 2) != NULL) {
        key->template = memcpy(arena_alloc(a, sizeof t), &t, sizeof t);
        t.pub = t.sub = NULL;
    }
    return claims_rights(&t, &key->rights);
}

/* Keys as they are, or objects with a scope. */
static const char *
keys_fill(struct jwt *j, struct text json, char kind, struct claims_key **out, size_t *count)
{
    const char *wrong = NULL;
    if (json.bytes == 0) return NULL;
    json_t *root = json_loadb(json.at, json.bytes, 0, NULL);
    size_t n = json_array_size(root), i;
    json_t *value;
    *out = arena_alloc(&j->arena, (n + 1) * sizeof **out);
    json_array_foreach(root, i, value)
    {
        struct claims_key *key = &(*out)[(*count)++];
        *key = (struct claims_key){.rights = {.max_subs = -1, .max_payload = -1}};
        struct text plain = {.at = json_string_value(value), .bytes = json_string_length(value)};
        if (json_is_object(value)) {
            char *dump = json_dumps(value, JSON_COMPACT);
            wrong = scope_fill(&j->arena, text_of(dump), key);
            free(dump);
        } else if (plain.at == NULL || !nkey_decode(plain, &key->key)) {
            wrong = "JWT with a malformed signing key";
        }
        if (wrong == NULL && key->key.kind != kind) wrong = "JWT with a foreign signing key";
        if (wrong != NULL) break;
    }
    json_decref(root);
    return wrong;
}

static void keys_free(struct claims_key *keys, size_t count)
{
    for (size_t i = 0; i < count; i++)
        permissions_free(keys[i].rights.permissions);
}

struct text claims_account_name(const struct account *a)
{
    bool named = a->claims != NULL && a->claims->jwt.name.bytes != 0;
    return named ? a->claims->jwt.name : text_of(a->name);
}

const struct claims_key *
claims_key_find(const struct claims_key *keys, size_t count, const struct nkey *wanted)
{
    for (size_t i = 0; i < count; i++) {
        if (keys[i].key.kind == wanted->kind &&
            memcmp(keys[i].key.key, wanted->key, sizeof wanted->key) == 0)
            return &keys[i];
    }
    return NULL;
}

bool claims_valid_at(const struct jwt *j, int64_t now_s)
{
    return (j->expires_s == 0 || now_s < j->expires_s) && now_s >= j->not_before_s;
}

/* ---- an operator ---- */

struct operator_body {
    struct text type, signing_keys, system_account, assert_server_version;
    int64_t version;
    bool strict_signing_key_usage;
};
static const struct json_in_field operator_fields[] = {
    JSON_IN(operator_body, type, TEXT),
    JSON_IN(operator_body, signing_keys, RAW),
    JSON_IN(operator_body, system_account, TEXT),
    JSON_IN(operator_body, assert_server_version, TEXT),
    JSON_IN(operator_body, version, I64),
    JSON_IN(operator_body, strict_signing_key_usage, BOOL),
};
static const struct json_in_table operator_table = JSON_IN_TABLE(operator_body, operator_fields);

static const char *operator_fill(struct claims_operator *c)
{
    struct operator_body b = {0};
    if (json_in_decode(&c->jwt.arena, c->jwt.nats, &operator_table, &b, NULL) != 0)
        return "operator JWT with malformed claims";
    if (c->jwt.subject.kind != 'O' || !jwt_is(&c->jwt, "operator", b.type, b.version))
        return "not an operator's JWT";
    const char *wrong = keys_fill(&c->jwt, b.signing_keys, 'O', &c->keys, &c->key_count);
    if (wrong != NULL) return wrong;
    bool own = memcmp(c->jwt.issuer.key, c->jwt.subject.key, sizeof c->jwt.issuer.key) == 0;
    if (c->jwt.issuer.kind != 'O' ||
        (!own && claims_key_find(c->keys, c->key_count, &c->jwt.issuer) == NULL))
        return "operator JWT that somebody else issued";
    c->strict = b.strict_signing_key_usage;
    c->system_account = b.system_account.bytes == 0 ? NULL : b.system_account.at;
    c->server_version = b.assert_server_version.bytes == 0 ? NULL : b.assert_server_version.at;
    return claims_table_check(&c->jwt, "operator");
}

int claims_operator_open(struct text token, struct claims_operator **out, const char **why)
{
    struct claims_operator *c = check_alloc(sizeof *c);
    int rc = jwt_open(token, &c->jwt, why);
    if (rc == 0) rc = claims_verdict(operator_fill(c), why);
    *out = rc == 0 ? c : NULL;
    if (rc != 0) claims_operator_free(c);
    return rc;
}

void claims_operator_free(struct claims_operator *c)
{
    if (c == NULL) return;
    keys_free(c->keys, c->key_count);
    jwt_close(&c->jwt);
    free(c);
}

/* ---- an account ---- */

struct limits_body {
    int64_t subs, data, payload, imports, exports, conn, leaf;
    int64_t mem_storage, disk_storage, streams, consumer, max_ack_pending;
    int64_t mem_max_stream_bytes, disk_max_stream_bytes;
    bool max_bytes_required, wildcards, disallow_bearer;
    struct text tiered_limits;
};
static const struct json_in_field limits_fields[] = {
    JSON_IN(limits_body, subs, I64),
    JSON_IN(limits_body, data, I64),
    JSON_IN(limits_body, payload, I64),
    JSON_IN(limits_body, imports, I64),
    JSON_IN(limits_body, exports, I64),
    JSON_IN(limits_body, conn, I64),
    JSON_IN(limits_body, leaf, I64),
    JSON_IN(limits_body, mem_storage, I64),
    JSON_IN(limits_body, disk_storage, I64),
    JSON_IN(limits_body, streams, I64),
    JSON_IN(limits_body, consumer, I64),
    JSON_IN(limits_body, max_ack_pending, I64),
    JSON_IN(limits_body, mem_max_stream_bytes, I64),
    JSON_IN(limits_body, disk_max_stream_bytes, I64),
    JSON_IN(limits_body, max_bytes_required, BOOL),
    JSON_IN(limits_body, wildcards, BOOL),
    JSON_IN(limits_body, disallow_bearer, BOOL),
    JSON_IN(limits_body, tiered_limits, RAW),
};
static const struct json_in_table limits_table = JSON_IN_TABLE(limits_body, limits_fields);

struct tiers_body {
    struct limits_body *of[CLAIMS_TIERS_MAX];
};
#define TIER(n) JSON_IN_AS("R" #n, tiers_body, of[(n)-1], JSON_IN_OBJECT, .table = &limits_table)
static const struct json_in_field tiers_fields[] = {TIER(1), TIER(2), TIER(3), TIER(4), TIER(5)};
static const struct json_in_table tiers_table = JSON_IN_TABLE(tiers_body, tiers_fields);

/* An export's service_latency, or an account's trace. */
struct sampled_body {
    struct text subject;
    struct text sampling; /* JSON: a percentage, or "headers". */
};
static const struct json_in_field sampled_fields[] = {
    JSON_IN_AS("results", sampled_body, subject, JSON_IN_TEXT),
    JSON_IN_AS("dest", sampled_body, subject, JSON_IN_TEXT),
    JSON_IN(sampled_body, sampling, RAW),
};
static const struct json_in_table sampled_table = JSON_IN_TABLE(sampled_body, sampled_fields);

struct export_body {
    struct text subject, type, response_type;
    bool token_req, allow_trace;
    int64_t response_threshold, account_token_position;
    struct text revocations;
    struct sampled_body *service_latency;
};
static const struct json_in_field export_fields[] = {
    JSON_IN(export_body, subject, TEXT),
    JSON_IN(export_body, type, TEXT),
    JSON_IN(export_body, response_type, TEXT),
    JSON_IN(export_body, token_req, BOOL),
    JSON_IN(export_body, response_threshold, I64),
    JSON_IN(export_body, account_token_position, I64),
    JSON_IN(export_body, revocations, RAW),
    JSON_IN(export_body, allow_trace, BOOL),
    JSON_IN(export_body, service_latency, OBJECT, .table = &sampled_table),
};
static const struct json_in_table export_table = JSON_IN_TABLE(export_body, export_fields);

static const struct json_in_field import_fields[] = {
    JSON_IN(claims_import, subject, TEXT),     JSON_IN(claims_import, account, TEXT),
    JSON_IN(claims_import, token, TEXT),       JSON_IN(claims_import, to, TEXT),
    JSON_IN(claims_import, type, TEXT),        JSON_IN(claims_import, local_subject, TEXT),
    JSON_IN(claims_import, allow_trace, BOOL), JSON_IN(claims_import, share, BOOL)};
static const struct json_in_table import_table = JSON_IN_TABLE(claims_import, import_fields);

static const struct json_in_field callout_fields[] = {
    JSON_IN(claims_callout, auth_users, TEXTS),
    JSON_IN(claims_callout, allowed_accounts, TEXTS),
    JSON_IN(claims_callout, xkey, TEXT),
};
static const struct json_in_table callout_table = JSON_IN_TABLE(claims_callout, callout_fields);

struct account_body {
    struct claims_callout *authorization;
    struct text type, signing_keys, revocations, mappings;
    struct sampled_body *trace;
    struct json_in_list imports, exports;
    struct claims_texts tags;
    struct limits_body *limits;
    struct claims_rights_body *default_permissions;
    int64_t version;
};
static const struct json_in_field account_fields[] = {
    JSON_IN(account_body, type, TEXT),
    JSON_IN(account_body, signing_keys, RAW),
    JSON_IN(account_body, revocations, RAW),
    JSON_IN(account_body, mappings, RAW),
    JSON_IN(account_body, trace, OBJECT, .table = &sampled_table),
    JSON_IN(account_body, imports, OBJECTS, .table = &import_table),
    JSON_IN(account_body, exports, OBJECTS, .table = &export_table),
    JSON_IN(account_body, limits, OBJECT, .table = &limits_table),
    JSON_IN(account_body, default_permissions, OBJECT, .table = &claims_default_table),
    JSON_IN(account_body, authorization, OBJECT, .table = &callout_table),
    JSON_IN(account_body, tags, TEXTS),
    JSON_IN(account_body, version, I64),
};
static const struct json_in_table account_table = JSON_IN_TABLE(account_body, account_fields);

static const char *revoked_fill(struct arena *a, struct text json, struct revocations *out)
{
    const char *wrong = NULL, *key;
    json_t *root = json.bytes == 0 ? NULL : json_loadb(json.at, json.bytes, 0, NULL), *value;
    if (root == NULL) return NULL;
    if (!json_is_object(root)) wrong = "account JWT with malformed revocations";
    size_t count = json_object_size(root);
    out->at = arena_alloc(a, (count + 1) * sizeof *out->at);
    json_object_foreach(root, key, value)
    {
        if (!json_is_integer(value)) wrong = "account JWT with malformed revocations";
        out->at[out->count++] = (struct revocation){
            .key = arena_text(a, text_of(key)),
            .before_s = json_integer_value(value),
        };
    }
    json_decref(root);
    return wrong;
}

static int64_t sum(int64_t a, int64_t b)
{
    return a < 0 || b < 0 || a > INT64_MAX - b ? -1 : a + b;
}

static int64_t narrower(int64_t a, int64_t b)
{
    if (a <= 0 || b <= 0) return a > 0 ? a : b > 0 ? b : -1;
    return a < b ? a : b;
}

static void jetstream_add(struct claims_account *c, const struct limits_body *l)
{
    c->jetstream = c->jetstream || l->mem_storage != 0 || l->disk_storage != 0;
    c->max_memory = sum(c->max_memory, l->mem_storage);
    c->max_storage = sum(c->max_storage, l->disk_storage);
    c->max_streams = sum(c->max_streams, l->streams == 0 ? -1 : l->streams);
    c->max_consumers = narrower(c->max_consumers, l->consumer);
    c->max_ack_pending = narrower(c->max_ack_pending, l->max_ack_pending);
    c->memory_stream_bytes = narrower(c->memory_stream_bytes, l->mem_max_stream_bytes);
    c->storage_stream_bytes = narrower(c->storage_stream_bytes, l->disk_max_stream_bytes);
    c->max_bytes_required = c->max_bytes_required || l->max_bytes_required;
}

/* Every node holds every message, so a stream costs the same in each tier: the account has what
 * all its tiers grant together, and the narrowest of what bounds a single stream. */
static const char *jetstream_fill(struct claims_account *c, const struct limits_body *l)
{
    struct tiers_body tiers = {0};
    if (l == NULL) return NULL;
    c->max_memory = c->max_storage = c->max_streams = 0;
    if (l->tiered_limits.bytes <= 2) {
        jetstream_add(c, l);
        return NULL;
    }
    if (json_in_decode(&c->jwt.arena, l->tiered_limits, &tiers_table, &tiers, NULL) != 0)
        return "account JWT with malformed tiered limits";
    for (unsigned i = 0; i < CLAIMS_TIERS_MAX; i++) {
        if (tiers.of[i] == NULL) continue;
        jetstream_add(c, tiers.of[i]);
        c->tiers |= 1u << i;
    }
    return c->tiers == 0 ? "account JWT with tiered limits, but none of R1 to R5" : NULL;
}

static void limits_fill(struct claims_account *c, const struct limits_body *l)
{
    c->max_conns = c->max_subs = c->max_payload = c->max_imports = c->max_exports = -1;
    c->max_memory = c->max_storage = c->max_streams = c->max_consumers = c->max_ack_pending = -1;
    c->max_leafs = l == NULL ? -1 : l->leaf;
    if (l == NULL) return;
    c->max_conns = l->conn;
    c->max_subs = l->subs;
    c->max_payload = l->payload;
    c->max_imports = l->imports;
    c->max_exports = l->exports;
    c->no_wildcards = !l->wildcards;
    c->disallow_bearer = l->disallow_bearer;
}

static enum response_kind response_of(struct text t)
{
    if (text_equal_any_case(t, TEXT("stream"))) return RESPONSE_STREAM;
    if (text_equal_any_case(t, TEXT("chunked"))) return RESPONSE_CHUNKED;
    return RESPONSE_SINGLE;
}

/* 1 service, 0 stream, -1 neither. */
static int kind_of(struct text t)
{
    if (text_equal(t, TEXT("service"))) return 1;
    return text_equal(t, TEXT("stream")) ? 0 : -1;
}

/* Returns the percentage, or 0 for "headers" and for a number that is none. */
static uint32_t sampled_percent(const struct sampled_body *b)
{
    unsigned long percent = b->sampling.bytes == 0 ? 0 : strtoul(b->sampling.at, NULL, 10);
    return percent <= 100 ? (uint32_t)percent : 0;
}

static void trace_fill(struct claims_account *c, const struct sampled_body *b)
{
    if (b == NULL || !subject_valid_literal(b->subject)) return;
    c->links.trace_dest = b->subject.at;
    c->links.trace_percent = sampled_percent(b) == 0 ? 100 : sampled_percent(b);
}

static const char *
latency_fill(struct claims_account *c, const struct sampled_body *b, struct account_export *e)
{
    if (b == NULL) return NULL;
    if (!e->service || !subject_valid_literal(b->subject))
        return "account JWT with a malformed service_latency";
    e->latency_subject = b->subject.at;
    e->latency_percent = sampled_percent(b);
    c->latency_by_headers = c->latency_by_headers || e->latency_percent == 0;
    return NULL;
}

static const char *exports_fill(struct claims_account *c, const struct json_in_list *list)
{
    const struct export_body *from = list->at;
    c->links.exports = arena_alloc(&c->jwt.arena, (list->count + 1) * sizeof *c->links.exports);
    for (size_t i = 0; i < list->count; i++) {
        struct account_export *e = &c->links.exports[c->links.export_count++];
        int kind = kind_of(from[i].type);
        if (kind < 0 || from[i].subject.bytes == 0) return "account JWT with a malformed export";
        if (c->no_wildcards && !subject_is_literal(from[i].subject))
            return "account JWT exports wildcards, which its limits forbid";
        if (subject_has_account_function(from[i].subject))
            return "account JWT with {{account-hash()}} in an export: that is not supported";
        *e = (struct account_export){
            .service = kind == 1,
            .subject = from[i].subject.at,
            .response = response_of(from[i].response_type),
            .is_private = from[i].token_req,
            .token_required = from[i].token_req,
            .allow_trace = from[i].allow_trace,
        };
        if (from[i].response_threshold > 0) e->threshold_ns = (uint64_t)from[i].response_threshold;
        if (from[i].account_token_position > 0)
            e->token_position = (uint32_t)from[i].account_token_position;
        const char *wrong = revoked_fill(&c->jwt.arena, from[i].revocations, &e->revoked);
        if (wrong == NULL) wrong = latency_fill(c, from[i].service_latency, e);
        if (wrong != NULL) return wrong;
    }
    return NULL;
}

static const char *imports_fill(struct claims_account *c, const struct json_in_list *list)
{
    c->imports = list->at;
    c->import_count = list->count;
    for (size_t k = 0; k < c->import_count; k++) {
        struct claims_import *i = &c->imports[k];
        if (kind_of(i->type) < 0 || i->subject.bytes == 0 || i->account.bytes == 0)
            return "account JWT with a malformed import";
        if (subject_has_account_function(i->subject) ||
            subject_has_account_function(i->local_subject) || subject_has_account_function(i->to))
            return "account JWT with {{account-hash()}} in an import: that is not supported";
        i->service = kind_of(i->type) == 1;
    }
    return NULL;
}

/* { "from": [ { subject, weight, cluster } ] }; no weight is all of it. */
static const char *
mapping_fill(struct arena *a, const char *from, json_t *dests, struct account_mapping *to)
{
    size_t i;
    json_t *dest;
    to->from = arena_string(a, text_of(from));
    to->dests = arena_alloc(a, (json_array_size(dests) + 1) * sizeof *to->dests);
    json_array_foreach(dests, i, dest)
    {
        const char *subject = json_string_value(json_object_get(dest, "subject"));
        const char *cluster = json_string_value(json_object_get(dest, "cluster"));
        json_int_t weight = json_integer_value(json_object_get(dest, "weight"));
        if (subject == NULL || weight < 0 || weight > 100)
            return "account JWT with a malformed mapping";
        bool anywhere = cluster == NULL || cluster[0] == '\0';
        to->dests[to->count++] = (struct account_mapping_dest){
            .subject = arena_string(a, text_of(subject)),
            .cluster = anywhere ? NULL : arena_string(a, text_of(cluster)),
            .weight = weight == 0 ? 100 : (uint32_t)weight,
        };
    }
    return to->count == 0 ? "account JWT with a malformed mapping" : NULL;
}

static const char *mappings_fill(struct claims_account *c, struct text json)
{
    const char *wrong = NULL, *from;
    json_t *root = json.bytes == 0 ? NULL : json_loadb(json.at, json.bytes, 0, NULL), *dests;
    struct account_links *l = &c->links;
    l->mappings = arena_alloc(&c->jwt.arena, (json_object_size(root) + 1) * sizeof *l->mappings);
    json_object_foreach(root, from, dests)
    {
        struct account_mapping *to = &l->mappings[l->mapping_count++];
        wrong = mapping_fill(&c->jwt.arena, from, dests, to);
        if (wrong != NULL) break;
    }
    json_decref(root);
    return wrong;
}

static const char *callout_fill(struct claims_account *c, const struct claims_callout *b)
{
    struct nkey key;
    if (b == NULL) return NULL;
    c->callout = *b;
    if (b->xkey.bytes == 0 || (nkey_decode(b->xkey, &key) && key.kind == 'X')) return NULL;
    return "account JWT with a malformed xkey";
}

static const char *account_fill(struct claims_account *c)
{
    struct account_body b = {0};
    struct claims_rights defaults = {0};
    if (json_in_decode(&c->jwt.arena, c->jwt.nats, &account_table, &b, NULL) != 0)
        return "account JWT with malformed claims";
    if (c->jwt.subject.kind != 'A' || !jwt_is(&c->jwt, "account", b.type, b.version))
        return "not an account's JWT";
    /* In version 2 a limit that is left out is 0, as nats-server reads it. */
    static const struct limits_body all_zero;
    limits_fill(c, b.limits == NULL && !c->jwt.old ? &all_zero : b.limits);
    trace_fill(c, b.trace);
    c->tags = b.tags;
    const char *wrong = claims_table_check(&c->jwt, "account");
    if (wrong == NULL) wrong = jetstream_fill(c, b.limits);
    if (wrong == NULL)
        wrong = keys_fill(&c->jwt, b.signing_keys, 'A', &c->keys, &c->key_count);
    if (wrong == NULL) wrong = revoked_fill(&c->jwt.arena, b.revocations, &c->revoked);
    if (wrong == NULL) wrong = callout_fill(c, b.authorization);
    if (wrong == NULL) wrong = mappings_fill(c, b.mappings);
    if (wrong == NULL) wrong = exports_fill(c, &b.exports);
    if (wrong == NULL) wrong = imports_fill(c, &b.imports);
    if (wrong == NULL && b.default_permissions != NULL) {
        wrong = claims_rights(b.default_permissions, &defaults);
        c->permissions = defaults.permissions;
    }
    if (wrong != NULL) return wrong;
    if (c->max_exports >= 0 && (int64_t)c->links.export_count > c->max_exports)
        return "account JWT with more exports than its limits allow";
    if (c->max_imports >= 0 && (int64_t)c->import_count > c->max_imports)
        return "account JWT with more imports than its limits allow";
    return NULL;
}

int claims_account_open(struct text token, struct claims_account **out, const char **why)
{
    struct claims_account *c = check_alloc(sizeof *c);
    int rc = jwt_open(token, &c->jwt, why);
    if (rc == 0) rc = claims_verdict(account_fill(c), why);
    *out = rc == 0 ? c : NULL;
    if (rc != 0) claims_account_free(c);
    return rc;
}

void claims_account_free(struct claims_account *c)
{
    if (c == NULL) return;
    keys_free(c->keys, c->key_count);
    permissions_free(c->permissions);
    jwt_close(&c->jwt);
    free(c);
}
