/* conf_operator.c - see conf_operator.h. */
#include "cmd/conf/conf_operator.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "broker/auth/claims.h"
#include "broker/core/subject.h"
#include "cmd/conf/conf_mappings.h"

bool conf_operator_mode(const struct conf *c)
{
    return c->operators.count != 0 || c->trusted_keys.count != 0;
}

const char *conf_operator_name(const struct conf *c, size_t n)
{
    return c->account_claims[n]->jwt.subject_text.at;
}

/* ---- operators ---- */

/* A JWT as it stands, or a file with one. at == NULL: it can't be read. */
static struct text operator_text(struct arena *a, const char *value)
{
    if (strncmp(value, "ey", 2) == 0) return jwt_bare(text_of(value));
    FILE *f = fopen(value, "re");
    if (f == NULL) return (struct text){0};
    char *bytes = arena_alloc(a, JWT_BYTES_MAX + 1);
    size_t got = fread(bytes, 1, JWT_BYTES_MAX, f);
    fclose(f);
    return jwt_bare((struct text){.at = bytes, .bytes = got});
}

static void open_operator(struct conf_loader *l, const char *value)
{
    struct conf *c = l->conf;
    struct arena a = {0};
    const char *why = "it can't be read";
    struct claims_operator *claims = NULL;
    struct text token = operator_text(&a, value);
    if (token.bytes == 0 || claims_operator_open(token, &claims, &why) != 0) {
        conf_value_error(l, NULL, "operator \"%.60s\": %s", value, why);
    } else {
        size_t bytes = (c->operator_claims_count + 1) * sizeof *c->operator_claims;
        c->operator_claims = check_realloc(c->operator_claims, bytes);
        c->operator_claims[c->operator_claims_count++] = claims;
    }
    arena_free(&a);
}

static void check_trusted(struct conf_loader *l)
{
    const struct conf_texts *keys = &l->conf->trusted_keys;
    struct nkey key;
    for (size_t i = 0; i < keys->count; i++) {
        if (!nkey_decode(text_of(keys->at[i]), &key) || key.kind != 'O')
            conf_value_error(l, NULL, "trusted_keys: \"%.60s\" is not an operator's public key",
                             keys->at[i]);
    }
}

/* *strict: its operator wants signing keys to be used. */
static bool is_trusted(const struct conf *c, const struct jwt *jwt, bool *strict)
{
    *strict = false;
    for (size_t i = 0; i < c->trusted_keys.count; i++) {
        if (text_equal(text_of(c->trusted_keys.at[i]), jwt->issuer_text)) return true;
    }
    for (size_t i = 0; i < c->operator_claims_count; i++) {
        const struct claims_operator *o = c->operator_claims[i];
        *strict = o->strict;
        if (!o->strict && text_equal(o->jwt.subject_text, jwt->issuer_text)) return true;
        if (claims_key_find(o->keys, o->key_count, &jwt->issuer) != NULL) return true;
    }
    return false;
}

/* ---- accounts ---- */

static void open_account(struct conf_loader *l, const struct conf_node *n)
{
    struct conf *c = l->conf;
    struct claims_account *claims;
    const char *token, *why = NULL;
    if (!conf_value_text(l, n, &token)) return;
    if (claims_account_open(jwt_bare(text_of(token)), &claims, &why) != 0) {
        conf_value_error(l, n, "resolver_preload: account %s: %s", n->key, why);
        return;
    }
    size_t bytes = (c->account_claims_count + 1) * sizeof *c->account_claims;
    c->account_claims = check_realloc(c->account_claims, bytes);
    c->account_claims[c->account_claims_count++] = claims;
    conf_mappings_check(l, n->key, claims->mappings, claims->mapping_count);
    if (!text_equal(claims->jwt.subject_text, text_of(n->key)))
        conf_value_error(l, n, "resolver_preload: account %s: the JWT is that of %s", n->key,
                         claims->jwt.subject_text.at);
    else if (!is_trusted(c, &claims->jwt, &claims->strict))
        conf_value_error(l, n, "resolver_preload: account %s: no trusted operator signed it",
                         n->key);
}

static void open_accounts(struct conf_loader *l)
{
    const struct conf_node *preload = l->conf->resolver_preload;
    if (preload == NULL) return;
    if (preload->kind != CONF_MAP) {
        conf_value_error(l, preload, "resolver_preload: expected a map");
        return;
    }
    for (const struct conf_node *n = preload->first; n != NULL; n = n->next) {
        bool later = false; /* of keys that repeat the last one counts */
        for (const struct conf_node *m = n->next; m != NULL && !later; m = m->next)
            later = strcmp(m->key, n->key) == 0;
        if (!later) open_account(l, n);
    }
}

/* ---- what must agree ---- */

static void check_resolver(struct conf_loader *l)
{
    const struct conf_node *r = l->conf->resolver;
    if (r == NULL) {
        if (conf_operator_mode(l->conf))
            conf_value_error(l, NULL, "operators require an account resolver to be configured");
        return;
    }
    bool memory = r->kind == CONF_STRING &&
                  (strcasecmp(r->text, "MEMORY") == 0 || strcasecmp(r->text, "MEM") == 0);
    if (!memory)
        conf_value_error(l, r, "resolver: only MEMORY with resolver_preload is supported");
    else if (!conf_operator_mode(l->conf))
        conf_value_warn(l, r, "resolver has no effect: there is no operator");
}

static void check_alone(struct conf_loader *l)
{
    const struct conf *c = l->conf;
    const struct {
        const char *name;
        bool given;
    } others[] = {
        {"authorization with users", c->authorization.users.count != 0},
        {"authorization with a user", c->authorization.user != NULL},
        {"authorization with a token", c->authorization.token != NULL},
        {"accounts", c->account_count != 0},
        {"no_auth_user", c->no_auth_user != NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        if (others[i].given)
            conf_value_error(l, NULL, "%s can't be used with an operator", others[i].name);
    }
}

/* The operator's own JWT may name the system account. */
static void take_system_account(struct conf *c)
{
    for (size_t i = 0; i < c->operator_claims_count && c->system_account == NULL; i++) {
        const char *name = c->operator_claims[i]->system_account;
        if (name != NULL) c->system_account = arena_string(&c->arena, text_of(name));
    }
}

void conf_operator_check(struct conf_loader *l)
{
    struct conf *c = l->conf;
    check_resolver(l);
    if (!conf_operator_mode(c) || c->errors != 0) return;
    check_alone(l);
    check_trusted(l);
    for (size_t i = 0; i < c->operators.count; i++)
        open_operator(l, c->operators.at[i]);
    take_system_account(c);
    if (c->errors == 0) open_accounts(l);
}

void conf_operator_free(struct conf *c)
{
    for (size_t i = 0; i < c->operator_claims_count; i++)
        claims_operator_free(c->operator_claims[i]);
    for (size_t i = 0; i < c->account_claims_count; i++)
        claims_account_free(c->account_claims[i]);
    free(c->operator_claims);
    free(c->account_claims);
}

/* ---- to accounts ---- */

static void set_limits(struct account *to, const struct claims_account *from, bool jetstream)
{
    to->claims = from;
    to->jetstream = jetstream && from->jetstream;
    to->max_conns = from->max_conns;
    to->max_subs = from->max_subs;
    to->max_payload = from->max_payload;
    to->max_memory = from->max_memory;
    to->max_storage = from->max_storage;
    to->max_streams = from->max_streams;
    to->max_consumers = from->max_consumers;
    to->max_ack_pending = from->max_ack_pending;
    to->memory_stream_bytes = from->memory_stream_bytes;
    to->storage_stream_bytes = from->storage_stream_bytes;
    to->max_bytes_required = from->max_bytes_required;
    to->js_tiers = from->tiers;
}

void conf_operator_accounts(const struct conf *c, struct accounts *accounts)
{
    for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;)
        a->claims = NULL;
    for (size_t i = 0; i < c->account_claims_count; i++) {
        struct account *a = accounts_add(accounts, text_of(conf_operator_name(c, i)));
        set_limits(a, c->account_claims[i], c->jetstream.enabled);
    }
}

/* The configuration is read before there is an environment to ask. */
static int64_t now_s(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec;
}

/* Does the exporter's word permit this import? Asked at start and at each reload. */
static bool activated(const struct claims_import *i,
                      const struct account *importer,
                      const struct claims_account *exporter,
                      const char *subject)
{
    struct claims_activation *token;
    const char *why;
    if (i->token == NULL || exporter == NULL) return false;
    if (claims_activation_open(text_of(i->token), &token, &why) != 0) return false;
    const struct jwt *j = &token->jwt;
    bool by = text_equal(j->issuer_text, exporter->jwt.subject_text) ||
              claims_key_find(exporter->keys, exporter->key_count, &j->issuer) != NULL;
    bool good = by && claims_valid_at(j, now_s()) && token->service == i->service &&
                text_equal(j->subject_text, text_of(importer->name)) &&
                subject_subset(text_of(subject), text_of(token->subject));
    claims_activation_free(token);
    return good;
}

/* Both names of a subject, as the older and the newer form have them (see jwt.Import). */
static void import_subjects(const struct claims_import *i,
                            struct arena *arena,
                            const char **subject,
                            const char **local)
{
    *subject = i->subject;
    *local = i->local;
    if (i->local != NULL || i->to == NULL) return;
    if (i->service) {
        *local = i->subject;
        *subject = i->to;
    } else {
        *local = arena_print(arena, "%s.%s", i->to, i->subject);
    }
}

void conf_operator_links(const struct conf *c, struct arena *arena, struct accounts *accounts)
{
    for (size_t i = 0; i < c->account_claims_count; i++) {
        struct claims_account *from = c->account_claims[i];
        struct account *to = accounts_get(accounts, text_of(conf_operator_name(c, i)));
        to->links.exports = from->exports;
        to->links.export_count = from->export_count;
        to->links.mappings = from->mappings;
        to->links.mapping_count = from->mapping_count;
        to->links.imports =
            arena_alloc(arena, (from->import_count + 1) * sizeof *to->links.imports);
        for (size_t k = 0; k < from->import_count; k++) {
            const struct claims_import *import = &from->imports[k];
            struct account *exporter = accounts_get(accounts, text_of(import->account));
            const char *subject, *local;
            if (exporter == NULL) continue;
            import_subjects(import, arena, &subject, &local);
            to->links.imports[to->links.import_count++] = (struct account_import){
                .service = import->service,
                .from = exporter,
                .subject = subject,
                .local = local,
                .share = import->share,
                .permitted = activated(import, to, exporter->claims, subject),
            };
        }
    }
}
