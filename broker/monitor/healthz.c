/* healthz.c - the health probes.
 *
 *   /livez, /healthz?js-enabled-only    The event loop runs, and apply does not stand still.
 *                                       Never depends on peers or on the disk.
 *   /startupz                           The store is loaded.
 *   /readyz, every other /healthz       The node accepts clients, knows a leader, is current, and
 *                                       has its vote. The next node may be taken down. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/front/front.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/roster.h"
#include "cluster/conflicts.h"

#define NOT_CURRENT "JetStream is not current with the meta leader"
#define NO_LEADER "JetStream has not established contact with a meta leader"
#define RECOVERING "JetStream is still recovering meta layer"
#define HEALTHZ_LAG_MAX 8192 /* entries committed and not applied: more is not current */

struct health {
    const char *type; /* of details */
    int status;       /* 200: well */
    char error[CONFLICT_TEXT_BYTES + 100];
};

/* Records the failure, and returns false. */
PRINTF_LIKE(4, 5)
static bool unwell(struct health *h, int status, const char *type, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(h->error, sizeof h->error, format, args);
    va_end(args);
    h->status = status;
    h->type = type;
    return false;
}

static bool check_alive(const struct monitor *m, struct health *h)
{
    if (!monitor_apply_stands_still(m)) return true;
    return unwell(h, 503, "JETSTREAM", "JetStream applies no more entries: restart this server");
}

static bool js_here(const struct monitor *m)
{
    return m->o->jetstream && m->parts->group != NULL && m->parts->state != NULL;
}

/* Where waiting alone doesn't help, it says what does. */
static bool has_leader(const struct monitor *m, struct health *h)
{
    struct cluster *cluster = m->parts->cluster;
    node_id leader = group_leader(m->parts->group);
    char why[CONFLICT_TEXT_BYTES];
    size_t at = 0;
    if (cluster != NULL && leader == 0 && conflicts_next(cluster, &at, why))
        return unwell(h, 503, "JETSTREAM", NO_LEADER ": %s", why);
    if (cluster != NULL && cluster_hindrance(cluster, leader, why, sizeof why))
        return unwell(h, 503, "JETSTREAM", NO_LEADER ": %s", why);
    return leader != 0 || unwell(h, 503, "JETSTREAM", cluster != NULL ? NO_LEADER : RECOVERING);
}

/* What clients store here the others' clients don't see. Said by nodes that are alone: a whole
 * cluster goes on, whoever calls. */
static bool check_apart(struct monitor *m, struct health *h)
{
    struct roster roster;
    const char *name = m->parts->cluster == NULL ? NULL : cluster_apart(m->parts->cluster);
    if (name == NULL) return true;
    roster_read(m, &roster);
    if (roster.voters != 1) return true;
    return unwell(h, 503, "JETSTREAM",
                  "this server and %.255s are no cluster: each has data of its own", name);
}

static bool asks(struct monitor_query *q, const char *name)
{
    return monitor_query_text(q, name)[0] != '\0';
}

static bool check_names(struct monitor_query *q, struct health *h)
{
    if (asks(q, "stream") && !asks(q, "account"))
        return unwell(h, 400, "BAD_REQUEST",
                      "\"account\" must not be empty when checking stream health");
    if (asks(q, "consumer") && !asks(q, "stream"))
        return unwell(h, 400, "BAD_REQUEST",
                      "\"stream\" must not be empty when checking consumer health");
    return true;
}

/* All assets are replicated alike: they are current when the log is. */
static bool check_asset(struct monitor *m, struct monitor_query *q, struct health *h)
{
    const char *account = monitor_query_text(q, "account");
    const char *stream = monitor_query_text(q, "stream");
    const char *consumer = monitor_query_text(q, "consumer");
    if (stream[0] != '\0' && front_figures(m->front).remotes != 0)
        return unwell(h, 400, "BAD_REQUEST", "a front has no streams: ask a node of its hub");
    if (!js_here(m) || account[0] == '\0') return true;
    struct account *a = accounts_get(m->o->accounts, text_of(account));
    if (a == NULL || !a->jetstream)
        return unwell(h, 404, "ACCOUNT", "JetStream account \"%.90s\" not found", account);
    if (stream[0] == '\0') return true;
    struct stream *s = state_stream(m->parts->state, text_of(account), text_of(stream));
    if (s == NULL)
        return unwell(h, 404, "STREAM", "JetStream stream \"%.90s\" not found on account \"%.90s\"",
                      stream, account);
    if (consumer[0] == '\0' || stream_consumer(s, text_of(consumer)) != NULL) return true;
    return unwell(
        h, 404, "CONSUMER",
        "JetStream consumer \"%.90s\" not found for stream \"%.90s\" on account \"%.90s\"",
        consumer, stream, account);
}

/* A node whose JetStream is on has no Raft group only if the cluster has removed it. */
static bool check_member(struct monitor *m, struct health *h)
{
    struct group *g = m->parts->group;
    if (!m->o->jetstream) return true;
    if (!js_here(m) || group_removed(g) != 0)
        return unwell(h, 503, "JETSTREAM",
                      "this server was removed from its cluster and holds no data");
    if (!has_leader(m, h)) return false;
    if (group_committed(g) > group_applied(g) + HEALTHZ_LAG_MAX || m->lag.behind)
        return unwell(h, 503, "JETSTREAM", NOT_CURRENT);
    if (!check_apart(m, h)) return false;
    return current_is(&m->current) || unwell(h, 503, "JETSTREAM", NOT_CURRENT);
}

static bool check_all(struct monitor *m, struct monitor_query *q, struct health *h)
{
    bool liveness = monitor_query_flag(q, "js-enabled-only");
    liveness |= monitor_query_flag(q, "js-enabled");
    bool whole_node = monitor_query_flag(q, "js-server-only");
    whole_node |= monitor_query_flag(q, "js-meta-only") && m->parts->cluster != NULL;
    if (!check_names(q, h)) return false;
    if (m->listener->lame_duck)
        return unwell(h, 500, "CONNECTION", "lame duck: this server is leaving");
    if (!check_alive(m, h)) return false;
    if (liveness) return true;
    if (m->listener->sock == NULL && !m->parts->remote)
        return unwell(h, 503, "CONNECTION", "clients are not accepted yet");
    if (!check_member(m, h)) return false;
    return whole_node || check_asset(m, q, h);
}

static void write_details(struct monitor_query *q, const struct health *h, struct json_out *j)
{
    static const char *const names[] = {"account", "stream", "consumer"};
    json_out_string(j, "status", h->status == 200 ? "ok" : "error");
    if (h->status == 200) return;
    json_out_array(j, "errors");
    json_out_object(j, NULL);
    json_out_string(j, "type", h->type);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (asks(q, names[i])) json_out_string(j, names[i], monitor_query_text(q, names[i]));
    }
    json_out_string(j, "error", h->error);
    json_out_object_end(j);
    json_out_array_end(j);
}

static void check_leaf_remotes(struct monitor *m, struct monitor_query *q, struct health *h)
{
    uint64_t down = monitor_query_flag(q, "leaf-remotes-connected") ? leaf_remotes_down(m->leaf) : 0;
    if (h->status == 200 && down != 0)
        unwell(h, 503, "CONNECTION", "%llu leafnode remote%s not connected",
               (unsigned long long)down, down == 1 ? " is" : "s are");
}

/* Adds the checks that any probe can ask for, and writes the answer. */
static int
health_write(struct monitor *m, struct monitor_query *q, struct health *h, struct json_out *j)
{
    check_leaf_remotes(m, q, h);
    if (monitor_query_flag(q, "status-code")) json_out_i64(j, "status_code", h->status);
    if (monitor_query_flag(q, "details")) {
        write_details(q, h, j);
        return h->status;
    }
    const char *failure = h->status == 400 || h->status == 500 ? "error" : "unavailable";
    json_out_string(j, "status", h->status == 200 ? "ok" : failure);
    if (h->status != 200) json_out_string(j, "error", h->error);
    return h->status;
}

int healthz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct health h = {.status = 200};
    check_all(m, q, &h);
    return health_write(m, q, &h, j);
}

int healthz_live(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct health h = {.status = 200};
    (void)check_alive(m, &h);
    return health_write(m, q, &h, j);
}

int healthz_accepts(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct health h = {.status = 200};
    if (m->listener->sock == NULL && !m->parts->remote)
        unwell(&h, 503, "CONNECTION", "clients are not accepted");
    (void)check_alive(m, &h);
    if (check_names(q, &h) && h.status == 200) (void)check_asset(m, q, &h);
    return health_write(m, q, &h, j);
}

static void check_ready(struct monitor *m, struct health *h)
{
    struct front_figures front = front_figures(m->front);
    if (m->parts->remote) {
        unwell(h, 503, "CONNECTION", "this is a remote node, which takes no clients");
    } else if (m->listener->sock == NULL) {
        unwell(h, 503, "CONNECTION",
               m->listener->lame_duck ? "lame duck: this server is leaving"
                                      : "clients are not accepted yet");
    } else if (front.served < front.remotes) {
        unwell(h, 503, "CONNECTION", "no node of the hub serves this front");
    } else if (check_alive(m, h)) {
        check_member(m, h);
    }
}

int healthz_ready(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct health h = {.status = 200};
    check_ready(m, &h);
    if (check_names(q, &h) && h.status == 200) (void)check_asset(m, q, &h);
    return health_write(m, q, &h, j);
}

enum broker_health healthz_line(struct monitor *m, char *line, size_t bytes)
{
    struct health h = {.status = 200};
    if (m->listener->sock == NULL && js_here(m)) (void)has_leader(m, &h);
    if (h.status == 200) check_ready(m, &h);
    (void)snprintf(line, bytes, "%s%s%s", h.status == 200 ? "Ready" : "Not ready: ", h.error,
                   m->o->reload_refused ? ". The last reload was refused; see the log" : "");
    if (monitor_apply_stands_still(m)) return BROKER_STALLED;
    return h.status == 200 ? BROKER_READY : BROKER_NOT_READY;
}

int healthz_startup(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct health h = {.status = 200};
    if (js_here(m) && m->engine == NULL) unwell(&h, 503, "JETSTREAM", RECOVERING);
    return health_write(m, q, &h, j);
}
