/* /jsz: JetStream of this node, and what every node holds alike: streams and consumers. The objects
 * are the API's own (broker/js/api/js_info.c), so both always say the same. */
#include <stdio.h>
#include <string.h>

#include "broker/js/api/api.h"
#include "broker/js/api/js_info.h"
#include "broker/monitor/monitor.h"

/* ---- pieces for /varz and /jsz ---- */

void monitor_js_config(struct monitor *m, struct json_out *j, const char *key)
{
    const struct broker_options *o = m->o;
    char dir[1200];
    json_out_object(j, key);
    if (m->parts->state != NULL) {
        (void)snprintf(dir, sizeof dir, "%s/jetstream", o->store_dir != NULL ? o->store_dir : "");
        json_out_i64(j, "max_memory", o->js_max_memory);
        json_out_i64(j, "max_storage", o->js_max_file);
        json_out_string(j, "store_dir", dir);
        json_out_u64(j, "sync_interval", 0); /* each write is synced before it is acknowledged */
        json_out_bool(j, "sync_always", true);
        if (o->domain != NULL) json_out_string(j, "domain", o->domain);
        if (!o->js_lenient) json_out_bool(j, "strict", true);
    }
    json_out_object_end(j);
    if (m->parts->state == NULL) return;
    json_out_object(j, "limits"); /* what isn't there is unlimited */
    if (o->js_max_request_batch != 0) json_out_i64(j, "max_request_batch", o->js_max_request_batch);
    if (o->js_max_ack_pending != 0) json_out_i64(j, "max_ack_pending", o->js_max_ack_pending);
    if (o->js_duplicate_window_ns != 0)
        json_out_i64(j, "max_duplicate_window", o->js_duplicate_window_ns);
    json_out_object_end(j);
}

struct js_totals {
    uint64_t memory, storage, accounts, streams, consumers, msgs, bytes, api_total, api_errors;
    uint64_t duplicates, redelivered, acked_again, acks_late;
};

static void add_counted(struct js_totals *t, const struct stream *s)
{
    t->duplicates += s->duplicates;
    LIST_FOREACH (at, &s->consumer_list) {
        const struct consumer *c = CONTAINER_OF(at, struct consumer, in_stream);
        t->redelivered += c->counted.redelivered;
        t->acked_again += c->counted.acked_again;
        t->acks_late += c->counted.acks_late;
    }
}

static struct js_totals totals_of(struct monitor *m)
{
    struct js_totals t = {0};
    struct account *a = NULL;
    if (m->parts->state == NULL) return t;
    while ((a = accounts_next(m->o->accounts, a)) != NULL) {
        if (!a->jetstream) continue;
        struct state_account_counts n = state_account_counts(m->parts->state, text_of(a->name));
        struct stream *s;
        t.accounts++;
        t.memory += n.memory_bytes;
        t.storage += n.storage_bytes;
        t.streams += n.streams;
        t.consumers += n.consumers;
        t.api_total += a->api_total;
        t.api_errors += a->api_errors;
        for (size_t i = 0; (s = state_stream_nth(m->parts->state, text_of(a->name), i)) != NULL;
             i++) {
            struct store_counts counts = stream_counts(s);
            t.msgs += counts.msgs;
            t.bytes += counts.bytes;
            add_counted(&t, s);
        }
    }
    return t;
}

static void write_stats(const struct js_totals *t, bool clustered, struct json_out *j)
{
    json_out_u64(j, "memory", t->memory);
    json_out_u64(j, "storage", t->storage);
    json_out_u64(j, "reserved_memory", 0);
    json_out_u64(j, "reserved_storage", 0);
    json_out_u64(j, "accounts", t->accounts);
    json_out_u64(j, "ha_assets", clustered ? t->streams + t->consumers : 0);
    json_out_object(j, "api");
    json_out_u64(j, "level", JS_API_LEVEL);
    json_out_u64(j, "total", t->api_total);
    json_out_u64(j, "errors", t->api_errors);
    json_out_object_end(j);
}

void monitor_js_stats(struct monitor *m, struct json_out *j)
{
    struct js_totals t = totals_of(m);
    write_stats(&t, m->parts->cluster != NULL, j);
}

static void write_replica(const struct group_member *member,
                          const struct group_peer_status *status,
                          bool up,
                          uint64_t silent_ns,
                          struct json_out *j)
{
    char id[9];
    json_out_object(j, NULL);
    json_out_string(j, "name", member->name);
    json_out_bool(j, "current", (status != NULL ? status->up : up) && !member->waits);
    if (!up) json_out_bool(j, "offline", true);
    json_out_u64(j, "active", status != NULL ? status->silent_ns : silent_ns);
    js_info_peer_id(member->name, id);
    json_out_string(j, "peer", id);
    json_out_object_end(j);
}

static void write_replicas(struct monitor *m,
                           const struct group_member *members,
                           size_t count,
                           struct json_out *j)
{
    struct group *g = m->parts->group;
    struct group_peer_status peers[LIMIT_VOTERS * 2];
    size_t known = group_leads(g) ? group_peers(g, peers, ARRAY_COUNT(peers)) : 0;
    json_out_array(j, "replicas");
    for (size_t i = 0; i < count; i++) {
        const struct group_peer_status *status = NULL;
        if (members[i].id == group_leader(g)) continue;
        for (size_t k = 0; k < known; k++) {
            if (peers[k].id == members[i].id) status = &peers[k];
        }
        const struct cluster_peer *peer =
            m->parts->cluster == NULL ? NULL : cluster_peer(m->parts->cluster, members[i].id);
        bool up = members[i].id == m->parts->self || (peer != NULL && peer->up);
        uint64_t silent =
            m->parts->cluster == NULL ? 0 : cluster_silent_ns(m->parts->cluster, members[i].id);
        write_replica(&members[i], status, up, silent, j);
    }
    json_out_array_end(j);
}

void monitor_js_meta(struct monitor *m, struct json_out *j, const char *key, bool peers)
{
    struct group *g = m->parts->group;
    struct group_member members[LIMIT_VOTERS * 2];
    if (g == NULL) return;
    size_t count = group_members(g, members, ARRAY_COUNT(members));
    json_out_object(j, key);
    json_out_string(j, "name", m->o->cluster_name != NULL ? m->o->cluster_name : "");
    size_t voters = 0;
    char id[9];
    for (size_t i = 0; i < count; i++) {
        voters += members[i].voter;
        if (members[i].id != group_leader(g)) continue;
        json_out_string(j, "leader", members[i].name);
        js_info_peer_id(members[i].name, id);
        json_out_string(j, "peer", id);
    }
    if (peers) write_replicas(m, members, count, j);
    json_out_u64(j, "cluster_size", count);
    json_out_u64(j, "quorum_needed", voters / 2 + 1);
    json_out_u64(j, "pending", 0);
    json_out_u64(j, "pending_requests", 0);
    json_out_u64(j, "pending_infos", 0);
    json_out_object_end(j);
}

/* ---- details ---- */

enum jsz_depth { JSZ_SUMS, JSZ_ACCOUNTS, JSZ_STREAMS, JSZ_CONSUMERS };
struct jsz {
    struct monitor *m;
    enum jsz_depth depth;
    const char *account;
    bool leader_only, raft;
    uint64_t offset, limit;
};

/* One group replicates them all, but tools that compare what nodes have tell streams and consumers
 * apart by their groups' names (`nats server stream-check`): each gets one of its own. */
static void write_raft_groups(const struct stream *s, struct json_out *j)
{
    struct text stream = s->config.name;
    char group[2 * LIMIT_NAME_BYTES + 2];
    json_out_text(j, "stream_raft_group", stream);
    json_out_array(j, "consumer_raft_groups");
    LIST_FOREACH (at, &s->consumer_list) {
        const struct consumer *c = CONTAINER_OF(at, struct consumer, in_stream);
        (void)snprintf(group, sizeof group, "%.*s.%.*s", (int)stream.bytes, stream.at,
                       (int)c->name.bytes, c->name.at);
        json_out_object(j, NULL);
        json_out_text(j, "name", c->name);
        json_out_string(j, "raft_group", group);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static void write_stream(const struct jsz *z, struct stream *s, struct json_out *j)
{
    json_out_object(j, NULL);
    json_out_text(j, "name", s->config.name);
    js_info_stream_members(z->m->engine, s, j, NULL);
    js_info_alone(z->m->engine, j);
    if (z->depth >= JSZ_CONSUMERS) {
        json_out_array(j, "consumer_detail");
        LIST_FOREACH (at, &s->consumer_list) {
            struct consumer *c = CONTAINER_OF(at, struct consumer, in_stream);
            js_info_consumer(z->m->engine, c, j, NULL);
        }
        json_out_array_end(j);
    }
    if (z->raft) write_raft_groups(s, j);
    json_out_object_end(j);
}

static void write_account(const struct jsz *z, struct account *a, struct json_out *j)
{
    struct state_account_counts n = state_account_counts(z->m->parts->state, text_of(a->name));
    json_out_text(j, "name", claims_account_name(a));
    json_out_string(j, "id", a->name);
    json_out_u64(j, "memory", n.memory_bytes);
    json_out_u64(j, "storage", n.storage_bytes);
    /* As nats-server writes them: without a limit it is the largest number. */
    json_out_u64(j, "reserved_memory", (uint64_t)a->max_memory);
    json_out_u64(j, "reserved_storage", (uint64_t)a->max_storage);
    json_out_u64(j, "accounts", 0);
    json_out_u64(j, "ha_assets", 0);
    json_out_object(j, "api");
    json_out_u64(j, "level", JS_API_LEVEL);
    json_out_u64(j, "total", a->api_total);
    json_out_u64(j, "errors", a->api_errors);
    json_out_object_end(j);
    if (z->depth >= JSZ_STREAMS) {
        struct stream *s;
        json_out_array(j, "stream_detail");
        for (size_t i = 0; (s = state_stream_nth(z->m->parts->state, text_of(a->name), i)) != NULL;
             i++) {
            write_stream(z, s, j);
        }
        json_out_array_end(j);
    }
}

static void write_accounts(const struct jsz *z, struct json_out *j)
{
    struct account *a = NULL;
    uint64_t seen = 0;
    json_out_array(j, "account_details");
    while ((a = accounts_next(z->m->o->accounts, a)) != NULL) {
        if (!a->jetstream) continue;
        if (z->account[0] != '\0' && strcmp(a->name, z->account) != 0) continue;
        if (seen++ < z->offset || seen > z->offset + z->limit) continue;
        json_out_object(j, NULL);
        write_account(z, a, j);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static int read_query(struct jsz *z, struct monitor_query *q)
{
    z->account = monitor_query_text(q, "acc");
    z->leader_only = monitor_query_flag(q, "leader-only");
    z->raft = monitor_query_flag(q, "raft");
    z->offset = monitor_query_number(q, "offset", 0);
    z->limit = monitor_query_number(q, "limit", MONITOR_CONNS_MAX);
    if (z->limit == 0) z->limit = MONITOR_CONNS_MAX;
    bool consumers = monitor_query_flag(q, "consumers"), streams = monitor_query_flag(q, "streams");
    bool accounts = monitor_query_flag(q, "accounts");
    (void)monitor_query_flag(q, "config");
    if (q->bad) return 400;
    z->depth = consumers                           ? JSZ_CONSUMERS
               : streams                           ? JSZ_STREAMS
               : accounts || z->account[0] != '\0' ? JSZ_ACCOUNTS
                                                   : JSZ_SUMS;
    return 0;
}

int jsz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct jsz z = {.m = m};
    json_out_string(j, "server_id", m->o->server_id);
    monitor_member_now(m, j, "now");
    if (m->parts->state == NULL || m->engine == NULL) {
        json_out_bool(j, "disabled", true);
        monitor_js_config(m, j, "config");
        return 200;
    }
    int status = read_query(&z, q);
    if (status != 0) return status;
    bool leads = group_leads(m->parts->group);
    if (z.leader_only && !leads) {
        (void)snprintf(q->error, sizeof q->error, "filtered response: not leader");
        return 400;
    }
    struct js_totals t = totals_of(m);
    monitor_js_config(m, j, "config");
    write_stats(&t, m->parts->cluster != NULL, j);
    json_out_u64(j, "streams", t.streams);
    json_out_u64(j, "consumers", t.consumers);
    json_out_u64(j, "messages", t.msgs);
    json_out_u64(j, "bytes", t.bytes);
    json_out_u64(j, "total", t.accounts);
    /* How 'exactly once' fares, since this node started: no member of a nats-server's answer. */
    json_out_object(j, "gannet");
    json_out_u64(j, "duplicates_suppressed", t.duplicates);
    json_out_u64(j, "redelivered", t.redelivered);
    json_out_u64(j, "acks_after_redelivery", t.acked_again);
    json_out_u64(j, "acks_late", t.acks_late);
    json_out_object_end(j);
    if (leads) {
        json_out_u64(j, "streams_leader", t.streams);
        json_out_u64(j, "consumers_leader", t.consumers);
    }
    if (m->parts->cluster != NULL) monitor_js_meta(m, j, "meta_cluster", true);
    if (z.depth != JSZ_SUMS) write_accounts(&z, j);
    return 200;
}

int jsz_account(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct jsz z = {.m = m};
    if (m->parts->state == NULL) {
        (void)snprintf(q->error, sizeof q->error, "JetStream not enabled");
        return 500;
    }
    int status = read_query(&z, q);
    if (status != 0) return status;
    struct account *a = accounts_get(m->o->accounts, text_of(z.account));
    if (a == NULL || !a->jetstream) {
        (void)snprintf(q->error, sizeof q->error, "account \"%.100s\" not jetstream enabled",
                       z.account);
        return 400;
    }
    write_account(&z, a, j);
    return 200;
}
