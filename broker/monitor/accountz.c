/* /accountz and /accstatz. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/auth/claims.h"
#include "broker/leaf/leaf.h"
#include "broker/monitor/monitor.h"

static void write_exports(const struct account_links *l, struct json_out *j)
{
    static const char *const responses[] = {
        [RESPONSE_SINGLE] = "Singleton",
        [RESPONSE_STREAM] = "Stream",
        [RESPONSE_CHUNKED] = "Chunked",
    };
    if (l->export_count == 0) return;
    json_out_array(j, "exports");
    for (size_t i = 0; i < l->export_count; i++) {
        const struct account_export *e = &l->exports[i];
        json_out_object(j, NULL);
        json_out_string(j, "subject", e->subject);
        json_out_string(j, "type", e->service ? "service" : "stream");
        if (e->token_required) json_out_bool(j, "token_req", true);
        if (e->service) json_out_string(j, "response_type", responses[e->response]);
        if (e->token_position != 0) json_out_u64(j, "account_token_position", e->token_position);
        if (e->account_count != 0) json_out_array(j, "approved_accounts");
        for (size_t k = 0; k < e->account_count; k++)
            json_out_string(j, NULL, e->accounts[k]);
        if (e->account_count != 0) json_out_array_end(j);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static void write_imports(const struct account_links *l, struct json_out *j)
{
    if (l->import_count == 0) return;
    json_out_array(j, "imports");
    for (size_t i = 0; i < l->import_count; i++) {
        const struct account_import *m = &l->imports[i];
        json_out_object(j, NULL);
        json_out_string(j, "subject", m->subject);
        json_out_string(j, "account", m->from->name);
        if (m->local != NULL) json_out_string(j, "local_subject", m->local);
        json_out_string(j, "type", m->service ? "service" : "stream");
        if (m->share) json_out_bool(j, "share", true);
        json_out_bool(j, "invalid", m->by == NULL);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static void write_mappings(const struct account_links *l, struct json_out *j)
{
    if (l->mapping_count == 0) return;
    json_out_object(j, "mappings");
    for (size_t i = 0; i < l->mapping_count; i++) {
        const struct account_mapping *m = &l->mappings[i];
        json_out_array(j, m->from);
        for (size_t k = 0; k < m->count; k++) {
            json_out_object(j, NULL);
            json_out_string(j, "subject", m->dests[k].subject);
            json_out_u64(j, "weight", m->dests[k].weight);
            if (m->dests[k].cluster != NULL) json_out_string(j, "cluster", m->dests[k].cluster);
            json_out_object_end(j);
        }
        json_out_array_end(j);
    }
    json_out_object_end(j);
}

static void write_detail(struct monitor *m, const struct account *a, struct json_out *j)
{
    json_out_string(j, "account_name", a->name);
    json_out_time(j, "update_time", env_wall_ns(m->env));
    json_out_bool(j, "is_system", a->system);
    if (a->claims == NULL) json_out_bool(j, "expired", false);
    json_out_text(j, "name_tag", claims_account_name(a));
    if (a->claims != NULL) {
        int64_t expires_s = a->claims->jwt.expires_s;
        int64_t now_s = env_wall_ns(m->env) / (int64_t)NS_PER_S;
        json_out_text(j, "issuer_key", a->claims->jwt.issuer_text);
        json_out_bool(j, "expired", expires_s != 0 && now_s >= expires_s);
    }
    json_out_bool(j, "complete", true);
    json_out_bool(j, "jetstream_enabled", a->jetstream);
    json_out_u64(j, "leafnode_connections", leaf_account_links(a));
    json_out_u64(j, "client_connections", a->conns);
    json_out_u64(j, "subscriptions", a->subs);
    write_mappings(&a->links, j);
    write_exports(&a->links, j);
    write_imports(&a->links, j);
}

/* Returns the account that the request names, or NULL after setting q->error. */
static struct account *named(struct monitor *m, struct monitor_query *q)
{
    const char *name = monitor_query_text(q, "acc");
    struct account *a = accounts_get(m->o->accounts, text_of(name));
    if (a == NULL) (void)snprintf(q->error, sizeof q->error, "Account %.100s does not exist", name);
    return a;
}

int accountz_info(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    const struct account *a = named(m, q);
    if (a == NULL) return 500;
    write_detail(m, a, j);
    return 200;
}

int accountz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    const char *name = monitor_query_text(q, "acc");
    struct account *system = accounts_system(m->o->accounts), *a = NULL;
    monitor_head(m, j);
    if (system != NULL) json_out_string(j, "system_account", system->name);
    if (name[0] != '\0') {
        a = named(m, q);
        if (a == NULL) return 400;
        json_out_object(j, "account_detail");
        write_detail(m, a, j);
        json_out_object_end(j);
        return 200;
    }
    json_out_array(j, "accounts");
    while ((a = accounts_next(m->o->accounts, a)) != NULL) {
        /* $SYS always exists, but is unused if another account is the system account. */
        if (a == system || strcmp(a->name, "$SYS") != 0) json_out_string(j, NULL, a->name);
    }
    json_out_array_end(j);
    return 200;
}

/* Returns the next account that the request selects. Those without a connection need `unused`. */
static struct account *stats_next(struct monitor *m, struct monitor_query *q, struct account *a)
{
    bool unused = monitor_query_flag(q, "unused");
    while ((a = accounts_next(m->o->accounts, a)) != NULL) {
        if (!unused && a->conns + leaf_account_links(a) == 0) continue;
        if (monitor_query_allows(q, "acc", a->name)) return a;
    }
    return NULL;
}

bool accountz_has_stats(struct monitor *m, struct monitor_query *q)
{
    return stats_next(m, q, NULL) != NULL;
}

static void write_traffic(const struct account *a, bool sent, struct json_out *j)
{
    const struct leaf_traffic links = leaf_account_traffic(a);
    json_out_object(j, sent ? "sent" : "received");
    json_out_u64(j, "msgs", sent ? a->out_msgs : a->in_msgs);
    json_out_u64(j, "bytes", sent ? a->out_bytes : a->in_bytes);
    monitor_traffic(j, "leafs", sent ? links.out_msgs : links.in_msgs,
                    sent ? links.out_bytes : links.in_bytes);
    json_out_object_end(j);
}

void accountz_write_stats(const struct account *a, struct json_out *j)
{
    json_out_string(j, "acc", a->name);
    json_out_text(j, "name", claims_account_name(a));
    json_out_u64(j, "conns", a->conns);
    json_out_u64(j, "leafnodes", leaf_account_links(a));
    json_out_u64(j, "total_conns", a->conns + leaf_account_links(a));
    json_out_u64(j, "num_subscriptions", a->subs);
    write_traffic(a, true, j);
    write_traffic(a, false, j);
    json_out_u64(j, "slow_consumers", a->slow_consumers);
}

int accountz_conns(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    const struct account *a = named(m, q);
    if (a == NULL) return 500;
    accountz_write_stats(a, j);
    return 200;
}

struct accstatz {
    struct answer_rest rest;
    struct monitor *m;
    struct monitor_query *query;
    struct account *last; /* The account written last; NULL: none yet. */
};

static bool accstatz_step(struct answer_rest *rest, struct json_out *j)
{
    struct accstatz *z = CONTAINER_OF(rest, struct accstatz, rest);
    z->last = stats_next(z->m, z->query, z->last);
    if (z->last == NULL) {
        json_out_array_end(j);
        return false;
    }
    json_out_object(j, NULL);
    accountz_write_stats(z->last, j);
    json_out_object_end(j);
    return true;
}

static void accstatz_free(struct answer_rest *rest)
{
    free(CONTAINER_OF(rest, struct accstatz, rest));
}

int accountz_stats(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    (void)monitor_query_flag(q, "unused");
    if (q->bad) return 400;
    monitor_head(m, j);
    json_out_array(j, "account_statz");
    struct accstatz *z = check_alloc(sizeof *z);
    *z = (struct accstatz){
        .rest = {.step = accstatz_step, .free = accstatz_free}, .m = m, .query = q};
    q->rest = &z->rest;
    return 200;
}
