/* jsz.c - /jsz: this node's JetStream figures, and all streams and consumers. The objects are
 * written by broker/js/api/js_info.c, so they agree with the API. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/api/js_info.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/policy_report.h"
#include "broker/monitor/status/survey.h"

/* ---- pieces for /varz and /jsz ---- */

static void write_config(struct monitor *m, struct json_out *j)
{
    const struct broker_options *o = m->o;
    char dir[1200];
    json_out_object(j, "config");
    (void)snprintf(dir, sizeof dir, "%s/jetstream", o->store_dir != NULL ? o->store_dir : "");
    json_out_i64(j, "max_memory", o->js_max_memory);
    json_out_i64(j, "max_storage", o->js_max_file);
    json_out_string(j, "store_dir", dir);
    json_out_u64(j, "sync_interval", 0); /* each write is synced before it is acknowledged */
    json_out_bool(j, "sync_always", true);
    if (o->domain != NULL) json_out_string(j, "domain", o->domain);
    if (!o->engine.lenient) json_out_bool(j, "strict", true);
    json_out_object_end(j);
    json_out_object(j, "limits"); /* An absent limit means unlimited. */
    if (o->engine.limits.request_batch != 0)
        json_out_i64(j, "max_request_batch", o->engine.limits.request_batch);
    if (o->engine.limits.ack_pending != 0)
        json_out_i64(j, "max_ack_pending", o->engine.limits.ack_pending);
    if (o->engine.limits.duplicates_ns != 0)
        json_out_i64(j, "max_duplicate_window", o->engine.limits.duplicates_ns);
    json_out_object_end(j);
}

/* The usage of a server, or of one account. */
struct usage {
    struct state_account_counts counts;
    uint64_t accounts, ha_assets, api_total, api_errors;
};

static void write_usage(const struct usage *u, struct json_out *j)
{
    json_out_u64(j, "memory", u->counts.memory_bytes);
    json_out_u64(j, "storage", u->counts.storage_bytes);
    json_out_u64(j, "reserved_memory", u->counts.reserved_memory);
    json_out_u64(j, "reserved_storage", u->counts.reserved_storage);
    json_out_u64(j, "accounts", u->accounts);
    json_out_u64(j, "ha_assets", u->ha_assets);
    json_out_object(j, "api");
    json_out_u64(j, "level", JS_API_LEVEL);
    json_out_u64(j, "total", u->api_total);
    json_out_u64(j, "errors", u->api_errors);
    json_out_object_end(j);
}

static void write_stats(struct monitor *m, struct json_out *j)
{
    struct usage sum = {0};
    struct account *a = NULL;
    while ((a = monitor_js_account_next(m->o->accounts, a)) != NULL) {
        struct state_account_counts n = state_account_counts(m->parts->state, text_of(a->name));
        sum.accounts++;
        sum.counts.memory_bytes += n.memory_bytes;
        sum.counts.storage_bytes += n.storage_bytes;
        sum.counts.reserved_memory += n.reserved_memory;
        sum.counts.reserved_storage += n.reserved_storage;
        if (m->parts->cluster != NULL) sum.ha_assets += n.streams + n.consumers;
        sum.api_total += a->api_total;
        sum.api_errors += a->api_errors;
    }
    write_usage(&sum, j);
}

void monitor_js_replicas(struct monitor *m, struct json_out *j)
{
    struct roster roster;
    roster_read(m, &roster);
    roster_write_replicas(&roster, j);
}

static void write_meta(struct monitor *m, struct json_out *j, const char *key, bool peers)
{
    struct roster roster;
    if (m->parts->cluster == NULL || m->parts->group == NULL) return;
    roster_read(m, &roster);
    json_out_object(j, key);
    json_out_string(j, "name", m->o->cluster_name);
    if (roster.leader != NULL) {
        char id[9];
        js_info_peer_id(roster.leader->name, id);
        json_out_string(j, "leader", roster.leader->name);
        json_out_string(j, "peer", id);
    }
    if (peers) roster_write_replicas(&roster, j);
    json_out_u64(j, "cluster_size", roster.members);
    json_out_u64(j, "quorum_needed", roster.voters / 2 + 1);
    json_out_u64(j, "pending", 0);
    json_out_u64(j, "pending_requests", 0);
    json_out_u64(j, "pending_infos", 0);
    json_out_object_end(j);
}

void monitor_js(struct monitor *m, struct json_out *j, bool peers)
{
    json_out_object(j, "jetstream");
    if (m->parts->state != NULL) {
        write_config(m, j);
        json_out_object(j, "stats");
        write_stats(m, j);
        json_out_object_end(j);
        write_meta(m, j, "meta", peers);
    }
    json_out_object_end(j);
}

/* ---- /jsz, in parts ---- */

enum jsz_depth { JSZ_SUMS, JSZ_ACCOUNTS, JSZ_STREAMS, JSZ_CONSUMERS };
struct jsz_options {
    enum jsz_depth depth;
    const char *account; /* "": all accounts. */
    bool leader_only, stream_leader_only, raft;
    uint64_t offset, limit; /* Of accounts. */
};

/* What the next step writes. */
enum jsz_phase { JSZ_TOTALS, JSZ_ACCOUNT, JSZ_STREAM, JSZ_CONSUMER, JSZ_RAFT_GROUP, JSZ_DONE };
struct jsz {
    struct answer_rest rest;
    struct monitor *m;
    struct jsz_options o;
    bool one_account; /* The answer is the members of one account, not a list of accounts. */
    enum jsz_phase phase;
    struct survey survey;
    uint64_t account_count, accounts_seen;
    struct account *account;
    struct asset_walk walk;
};

static void write_totals(const struct jsz *z, struct json_out *j)
{
    const struct survey_totals *t = &z->survey.totals;
    write_config(z->m, j);
    write_stats(z->m, j);
    json_out_u64(j, "streams", t->streams);
    json_out_u64(j, "consumers", t->consumers);
    json_out_u64(j, "messages", t->msgs);
    json_out_u64(j, "bytes", t->bytes);
    json_out_u64(j, "total", z->account_count);
    /* Duplicates and redeliveries since this node started. nats-server has no such member. */
    json_out_object(j, "gannet");
    json_out_u64(j, "duplicates_suppressed", t->duplicates);
    json_out_u64(j, "redelivered", t->redelivered);
    json_out_u64(j, "acks_after_redelivery", t->acked_again);
    json_out_u64(j, "acks_late", t->acks_late);
    struct roster roster;
    roster_read(z->m, &roster);
    policy_report_rules(z->m, &roster, j);
    json_out_object_end(j);
    if (group_leads(z->m->parts->group)) {
        json_out_u64(j, "streams_leader", t->streams);
        json_out_u64(j, "consumers_leader", t->consumers);
    }
    write_meta(z->m, j, "meta_cluster", true);
}

static enum jsz_phase step_totals(struct jsz *z, struct json_out *j)
{
    struct survey_item item;
    if (survey_next(&z->survey, &item)) {
        z->account_count += item.account != NULL;
        return JSZ_TOTALS;
    }
    write_totals(z, j);
    if (z->o.depth == JSZ_SUMS) return JSZ_DONE;
    json_out_array(j, "account_details");
    return JSZ_ACCOUNT;
}

static enum jsz_phase end_account(const struct jsz *z, struct json_out *j)
{
    if (z->one_account) return JSZ_DONE;
    json_out_object_end(j);
    return JSZ_ACCOUNT;
}

static enum jsz_phase begin_account(struct jsz *z, struct json_out *j)
{
    const struct account *a = z->account;
    struct state_account_counts n = state_account_counts(z->m->parts->state, text_of(a->name));
    json_out_text(j, "name", claims_account_name(a));
    json_out_string(j, "id", a->name);
    /* As nats-server writes them: without a limit it is the largest number. */
    n.reserved_memory = (uint64_t)a->max_memory;
    n.reserved_storage = (uint64_t)a->max_storage;
    write_usage(&(struct usage){n, .api_total = a->api_total, .api_errors = a->api_errors}, j);
    if (z->o.depth < JSZ_STREAMS) return end_account(z, j);
    json_out_array(j, "stream_detail");
    asset_walk_init(&z->walk, z->m->parts->state, a->name);
    return JSZ_STREAM;
}

static enum jsz_phase step_account(struct jsz *z, struct json_out *j)
{
    z->account = monitor_js_account_next(z->m->o->accounts, z->account);
    if (z->account == NULL) {
        json_out_array_end(j);
        return JSZ_DONE;
    }
    if (z->o.account[0] != '\0' && strcmp(z->account->name, z->o.account) != 0) return JSZ_ACCOUNT;
    uint64_t index = z->accounts_seen++;
    if (index < z->o.offset || index - z->o.offset >= z->o.limit) return JSZ_ACCOUNT;
    json_out_object(j, NULL);
    return begin_account(z, j);
}

/* One Raft group replicates everything, but `nats server stream-check` tells streams and consumers
 * apart by the names of their groups. So each gets a name of its own. */
static enum jsz_phase after_consumers(struct jsz *z, struct json_out *j)
{
    if (!z->o.raft) {
        json_out_object_end(j);
        return JSZ_STREAM;
    }
    json_out_string(j, "stream_raft_group", z->walk.name);
    json_out_array(j, "consumer_raft_groups");
    asset_walk_rewind(&z->walk);
    return JSZ_RAFT_GROUP;
}

static enum jsz_phase step_stream(struct jsz *z, struct json_out *j)
{
    struct stream *s = asset_walk_stream(&z->walk);
    if (s == NULL || (z->o.stream_leader_only && !group_leads(z->m->parts->group))) {
        json_out_array_end(j);
        return end_account(z, j);
    }
    json_out_object(j, NULL);
    json_out_text(j, "name", s->config.name);
    js_info_stream_members(z->m->engine, s, j, NULL);
    js_info_alone(z->m->engine, j);
    policy_report_asset(s, NULL, j);
    if (z->o.depth < JSZ_CONSUMERS) return after_consumers(z, j);
    json_out_array(j, "consumer_detail");
    return JSZ_CONSUMER;
}

static enum jsz_phase step_consumer(struct jsz *z, struct json_out *j)
{
    struct consumer *c = asset_walk_consumer(&z->walk);
    if (c == NULL) {
        json_out_array_end(j);
        return after_consumers(z, j);
    }
    json_out_object(j, NULL);
    js_info_consumer_members(z->m->engine, c, j);
    policy_report_asset(c->stream, c, j);
    json_out_object_end(j);
    return JSZ_CONSUMER;
}

static enum jsz_phase step_raft_group(struct jsz *z, struct json_out *j)
{
    const struct consumer *c = asset_walk_consumer(&z->walk);
    char group[2 * LIMIT_NAME_BYTES + 2];
    if (c == NULL) {
        json_out_array_end(j);
        json_out_object_end(j);
        return JSZ_STREAM;
    }
    (void)snprintf(group, sizeof group, "%s.%.*s", z->walk.name, (int)c->name.bytes, c->name.at);
    json_out_object(j, NULL);
    json_out_text(j, "name", c->name);
    json_out_string(j, "raft_group", group);
    json_out_object_end(j);
    return JSZ_RAFT_GROUP;
}

static bool jsz_step(struct answer_rest *rest, struct json_out *j)
{
    static enum jsz_phase (*const steps[JSZ_DONE])(struct jsz * z, struct json_out * j) = {
        [JSZ_TOTALS] = step_totals,         [JSZ_ACCOUNT] = step_account,
        [JSZ_STREAM] = step_stream,         [JSZ_CONSUMER] = step_consumer,
        [JSZ_RAFT_GROUP] = step_raft_group,
    };
    struct jsz *z = CONTAINER_OF(rest, struct jsz, rest);
    if (z->phase != JSZ_DONE) z->phase = steps[z->phase](z, j);
    return z->phase != JSZ_DONE;
}

static void jsz_free(struct answer_rest *rest)
{
    struct jsz *z = CONTAINER_OF(rest, struct jsz, rest);
    findings_close(&z->survey.findings);
    free(z);
}

static struct jsz *jsz_new(struct monitor *m, const struct jsz_options *o, struct monitor_query *q)
{
    struct jsz *z = check_alloc(sizeof *z);
    z->rest = (struct answer_rest){.step = jsz_step, .free = jsz_free};
    z->m = m;
    z->o = *o;
    survey_init(&z->survey, m);
    q->rest = &z->rest;
    return z;
}

/* Returns false if a parameter is malformed. */
static bool read_options(struct monitor_query *q, struct jsz_options *o)
{
    *o = (struct jsz_options){.account = monitor_query_text(q, "acc")};
    o->leader_only = monitor_query_flag(q, "leader-only");
    o->stream_leader_only = monitor_query_flag(q, "stream-leader-only");
    o->raft = monitor_query_flag(q, "raft");
    o->offset = monitor_query_number(q, "offset", 0);
    o->limit = monitor_query_limit(q);
    if (monitor_query_flag(q, "accounts") || o->account[0] != '\0') o->depth = JSZ_ACCOUNTS;
    if (monitor_query_flag(q, "streams")) o->depth = JSZ_STREAMS;
    if (monitor_query_flag(q, "consumers")) o->depth = JSZ_CONSUMERS;
    (void)monitor_query_flag(q, "config");
    return !q->bad;
}

int jsz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct jsz_options o;
    monitor_head(m, j);
    if (m->parts->state == NULL || m->engine == NULL) {
        json_out_bool(j, "disabled", true);
        if (m->parts->state != NULL) {
            write_config(m, j);
        } else {
            json_out_raw(j, "config", TEXT("{}"));
        }
        return 200;
    }
    if (!read_options(q, &o)) return 400;
    if (o.leader_only && !group_leads(m->parts->group))
        return monitor_query_refuse(q, 400, "filtered response: not leader");
    (void)jsz_new(m, &o, q);
    return 200;
}

int jsz_account(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct jsz_options o;
    if (m->parts->state == NULL) return monitor_query_refuse(q, 500, "JetStream not enabled");
    if (!read_options(q, &o)) return 400;
    struct account *a = accounts_get(m->o->accounts, text_of(o.account));
    if (a == NULL || !a->jetstream)
        return monitor_query_refuse(q, 400, "account \"%.100s\" not jetstream enabled", o.account);
    struct jsz *z = jsz_new(m, &o, q);
    z->one_account = true;
    z->account = a;
    z->phase = begin_account(z, j);
    return 200;
}
