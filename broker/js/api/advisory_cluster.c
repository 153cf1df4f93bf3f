#include "broker/js/api/advisory_cluster.h"

#include <stdio.h>

#include "broker/js/api/js_info.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/runtime.h"

#define QUORUM_REPEAT_NS (10 * NS_PER_S) /* between reports of a lost quorum, as in nats-server */

struct advisory_cluster {
    struct mono quorum_lost; /* When that was last reported; 0 while there is a quorum. */
    bool disk_full;
    uint64_t dropped; /* API requests since the last advisory about them. */
};

struct group_event {
    const char *event, *type; /* after "STREAM." or "CONSUMER."; after "stream_" or "consumer_" */
    bool has_leader;
};
static const struct group_event elected = {"LEADER_ELECTED", "leader_elected", true};
static const struct group_event quorum_lost = {"QUORUM_LOST", "quorum_lost", false};

/* Sends the event to the stream's account, and with the account's name to the system account. */
static void
send_group_event(const struct group_event *g, struct js_stream *js, struct text consumer)
{
    struct engine *e = js->engine;
    struct advisory a;
    char type[32];
    bool of_consumer = consumer.bytes != 0;
    (void)snprintf(type, sizeof type, "%s_%s", of_consumer ? "consumer" : "stream", g->type);
    struct account *accounts[] = {js->account, accounts_system(e->o.accounts)};
    for (size_t i = 0; i < ARRAY_COUNT(accounts); i++) {
        if (!advisory_open(&a, e, accounts[i], type, "ADVISORY.%s.%s.%s%s%.*s",
                           of_consumer ? "CONSUMER" : "STREAM", g->event, js->name,
                           of_consumer ? "." : "", (int)consumer.bytes,
                           of_consumer ? consumer.at : ""))
            continue;
        if (accounts[i] != js->account) json_out_string(&a.j, "account", js->account->name);
        json_out_string(&a.j, "stream", js->name);
        if (of_consumer) json_out_text(&a.j, "consumer", consumer);
        if (g->has_leader) json_out_string(&a.j, "leader", e->o.server_name);
        if (e->o.write_replicas != NULL) e->o.write_replicas(e->o.ctx, &a.j);
        advisory_close(&a);
    }
}

void advisory_cluster_stream(struct js_stream *js)
{
    if (js->engine->leads && engine_clustered(js->engine))
        send_group_event(&elected, js, (struct text){0});
}

void advisory_cluster_consumer(struct js_consumer *jc)
{
    if (jc->engine->leads && engine_clustered(jc->engine))
        send_group_event(&elected, jc->stream, jc->consumer->name);
}

static bool open_system(struct advisory *a, struct engine *e, const char *event, const char *type)
{
    return advisory_open(a, e, accounts_system(e->o.accounts), type, "ADVISORY.%s", event);
}

static void put_cluster(struct advisory *a)
{
    const char *name = a->engine->o.cluster_name;
    json_out_string(&a->j, "cluster", name != NULL ? name : "");
}

void advisory_cluster_elected(struct engine *e)
{
    struct advisory a;
    if (!engine_clustered(e)) return;
    if (open_system(&a, e, "DOMAIN.LEADER_ELECTED", "domain_leader_elected")) {
        char id[9];
        js_info_peer_id(e->o.server_name, id);
        json_out_string(&a.j, "leader", id); /* nats-server gives the peer id here, not the name */
        if (e->o.write_replicas != NULL) e->o.write_replicas(e->o.ctx, &a.j);
        put_cluster(&a);
        advisory_close(&a);
    }
    LIST_FOREACH (struct js_stream, stream, &e->streams, node) {
        advisory_cluster_stream(stream);
    }
}

static bool majority_up(struct engine *e)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(e->o.group, members, ARRAY_COUNT(members));
    size_t voters = 0;
    size_t up = 0;
    for (size_t i = 0; i < count; i++) {
        const struct cluster_peer *peer = cluster_peer(e->o.cluster, members[i].id);
        voters += members[i].voter;
        up += members[i].voter && (members[i].id == e->o.self || (peer != NULL && peer->up));
    }
    return 2 * up > voters;
}

/* Reports at once, because a node without a majority soon disconnects its clients (cut_off.h). */
static void check_quorum(struct engine *e)
{
    struct mono now = env_mono(e->o.env);
    if (!engine_clustered(e) || e->led_since_ns == 0 || majority_up(e)) {
        e->reported->quorum_lost.ns = 0;
        return;
    }
    if (e->reported->quorum_lost.ns != 0 && now.ns - e->reported->quorum_lost.ns < QUORUM_REPEAT_NS)
        return;
    e->reported->quorum_lost = now;
    LIST_FOREACH (struct js_stream, js, &e->streams, node) {
        send_group_event(&quorum_lost, js, (struct text){0});
        LIST_FOREACH (struct consumer, consumer, &js->stream->consumer_list, in_stream) {
            send_group_event(&quorum_lost, js, consumer->name);
        }
    }
}

static void check_storage(struct engine *e)
{
    struct advisory a;
    bool filled = e->disk_full && !e->reported->disk_full;
    e->reported->disk_full = e->disk_full;
    if (!filled || !open_system(&a, e, "SERVER.OUT_OF_STORAGE", "server_out_of_space")) return;
    json_out_string(&a.j, "server", e->o.server_name);
    json_out_string(&a.j, "server_id", e->o.server_id);
    put_cluster(&a);
    advisory_close(&a);
}

void advisory_cluster_tick(struct engine *e)
{
    struct advisory a;
    uint64_t dropped = e->reported->dropped;
    e->reported->dropped = 0;
    check_quorum(e);
    check_storage(e);
    if (dropped == 0 || !open_system(&a, e, "API.LIMIT_REACHED", "api_limit_reached")) return;
    json_out_string(&a.j, "server", e->o.server_name);
    json_out_u64(&a.j, "dropped", dropped);
    advisory_close(&a);
}

void advisory_cluster_removed(struct engine *e, const char *server_name)
{
    struct advisory a;
    char id[9];
    if (!open_system(&a, e, "SERVER.REMOVED", "server_removed")) return;
    js_info_peer_id(server_name, id); /* nodes don't know each other's server ids */
    json_out_string(&a.j, "server", server_name);
    json_out_string(&a.j, "server_id", id);
    put_cluster(&a);
    advisory_close(&a);
}

void advisory_cluster_dropped(struct engine *e)
{
    e->reported->dropped++;
}

void advisory_cluster_init(struct engine *e)
{
    e->reported = arena_alloc(&e->parts, sizeof *e->reported);
}
