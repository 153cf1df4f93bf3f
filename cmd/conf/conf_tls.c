/* conf_tls.c - see conf_tls.h. A row for each listener that may have TLS. */
#include "cmd/conf/conf_tls.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "store/base/err.h"

struct tls_use {
    const char *name; /* for the log */
    const struct conf_tls *section;
    struct tls_conf **to;
    bool wanted, dials, unverified;
};
enum { TLS_USES = 4 };

static void tls_uses(const struct conf *c, struct conf_tls_set *set, struct tls_use *out)
{
    const struct tls_use uses[TLS_USES] = {
        {.name = "client", .section = &c->tls, .to = &set->client, .wanted = c->tls.given},
        /* Whoever looks at monitoring has no certificate, even where clients need one. */
        {.name = "monitoring",
         .section = &c->tls,
         .to = &set->monitor,
         .wanted = c->tls.given && c->https.port != 0,
         .unverified = true},
        {.name = "cluster",
         .section = &c->cluster.tls,
         .to = &set->cluster,
         .wanted = c->cluster.tls.given && c->cluster.listen.port != 0,
         .dials = true},
        {.name = "websocket",
         .section = &c->websocket.tls,
         .to = &set->websocket,
         .wanted = c->websocket.tls.given && c->websocket.listen.port != 0},
    };
    memcpy(out, uses, sizeof uses);
}

static struct tls_conf_texts texts_of(const struct conf_texts *t)
{
    return (struct tls_conf_texts){.at = t->at, .count = t->count};
}

static const char *member(const struct conf_node *map, const char *name)
{
    for (const struct conf_node *m = map->first; m != NULL; m = m->next) {
        if (m->key != NULL && strcasecmp(m->key, name) == 0) return m->text;
    }
    return NULL;
}

/* certs: [{cert_file, key_file}], or the one pair beside it. */
static void set_pairs(struct conf *c, const struct conf_tls *t, struct tls_conf_options *o)
{
    bool many = t->certs != NULL && t->certs->kind == CONF_ARRAY;
    size_t count = many ? t->certs->count : 1;
    struct tls_conf_pair *pairs = arena_alloc(&c->arena, (count + 1) * sizeof *pairs);
    pairs[0] = (struct tls_conf_pair){.cert_file = t->cert_file, .key_file = t->key_file};
    const struct conf_node *at = many ? t->certs->first : NULL;
    for (size_t i = 0; at != NULL; i++, at = at->next) {
        pairs[i].cert_file = at->kind == CONF_MAP ? member(at, "cert_file") : NULL;
        pairs[i].key_file = at->kind == CONF_MAP ? member(at, "key_file") : NULL;
    }
    o->pairs = pairs;
    o->pair_count = count;
}

static void tls_options(struct conf *c, const struct tls_use *use, struct tls_conf_options *o)
{
    const struct conf_tls *t = use->section;
    *o = (struct tls_conf_options){
        .ca_file = t->ca_file,
        .verify = t->verify && !use->unverified,
        .verify_and_map = t->verify_and_map && !use->unverified,
        .dials = use->dials,
        .insecure = t->insecure,
        .min_version = t->min_version,
        .cipher_suites = texts_of(&t->cipher_suites),
        .curve_preferences = texts_of(&t->curve_preferences),
        .timeout_ns = (uint64_t)t->timeout_ns,
        .rate_max = (uint64_t)t->connection_rate_limit,
        .handshake_first = t->handshake_first,
        .first_wait_ns = (uint64_t)t->first_wait_ns,
    };
    if (!use->unverified) o->pinned_certs = texts_of(&t->pinned_certs);
    set_pairs(c, t, o);
}

static int tls_error(struct conf *c, const struct tls_use *use, const char *error)
{
    bool top = use->section == &c->tls;
    snprintf(c->error, sizeof c->error, "%s%s%s%stls: %s", c->file == NULL ? "" : c->file,
             c->file == NULL ? "" : ": ", top ? "" : use->name, top ? "" : ".", error);
    c->errors++;
    return E_INVAL;
}

int conf_tls_check(struct conf *c)
{
    struct conf_tls_set none = {0};
    struct tls_use uses[TLS_USES];
    tls_uses(c, &none, uses);
    for (const struct tls_use *use = uses; use < ARRAY_END(uses); use++) {
        char error[512];
        struct tls_conf_options o;
        if (!use->wanted) continue;
        tls_options(c, use, &o);
        if (tls_conf_check(&o, error, sizeof error) != 0) return tls_error(c, use, error);
    }
    return 0;
}

int conf_tls_load(struct conf *c, struct env *env, struct conf_tls_set *set)
{
    struct tls_use uses[TLS_USES];
    int rc = conf_tls_check(c); /* all or none */
    if (rc != 0) return rc;
    tls_uses(c, set, uses);
    for (const struct tls_use *use = uses; use < ARRAY_END(uses); use++) {
        char error[512];
        struct tls_conf_options o;
        bool first = *use->to == NULL;
        if (!use->wanted) continue;
        tls_options(c, use, &o);
        rc = first ? tls_conf_new(env, use->name, &o, use->to, error, sizeof error)
                   : tls_conf_reload(*use->to, &o, error, sizeof error);
        if (rc != 0) return tls_error(c, use, error);
        tls_conf_watch(*use->to);
    }
    return 0;
}

void conf_tls_free(struct conf_tls_set *set)
{
    tls_conf_free(set->client);
    tls_conf_free(set->monitor);
    tls_conf_free(set->cluster);
    tls_conf_free(set->websocket);
    *set = (struct conf_tls_set){0};
}
