/* roster.c - see roster.h. */
#include "broker/monitor/status/roster.h"

#include <stdio.h>

#include "broker/js/api/js_info.h"
#include "broker/monitor/monitor.h"
#include "store/state/command/level.h"

static void describe_peer(struct monitor *m, struct roster_node *n)
{
    const struct cluster_peer *peer = cluster_peer(m->parts->cluster, n->id);
    const struct report *report = reports_of(m->reports, n->id);
    if (peer == NULL || !peer->up) return;
    n->up = true;
    n->level = peer->level;
    if (report == NULL) return;
    n->version = report->version;
    n->figures = report->figures;
    n->standstills = &report->standstills;
    n->clock_known = report->rtt_ns != 0;
    n->clock_offset_ns = report->clock_offset_ns;
}

static struct roster_node *add(struct monitor *m, struct roster *r, node_id id, const char *name)
{
    struct roster_node *n = &r->nodes[r->count++];
    *n = (struct roster_node){.id = id, .role = ROSTER_OUTSIDE, .version = ""};
    (void)snprintf(n->name, sizeof n->name, "%s", name);
    if (id == m->parts->self) {
        n->self = n->up = n->clock_known = true;
        n->level = level_build.speaks;
        n->figures = vitals_figures(m->vitals);
        n->standstills = vitals_standstills(m->vitals);
        if (m->o->gannet_version != NULL) n->version = m->o->gannet_version;
        r->self = n;
    } else if (m->parts->cluster != NULL) {
        describe_peer(m, n);
    }
    if (m->parts->cluster != NULL) n->silent_ns = cluster_silent_ns(m->parts->cluster, id);
    return n;
}

static enum roster_role role_of(const struct group *g, const struct group_member *member)
{
    if (member->id == group_leader(g)) return ROSTER_LEADER;
    if (member->voter) return ROSTER_FOLLOWER;
    if (member->remote) return ROSTER_REMOTE;
    return member->waits ? ROSTER_JOINING : ROSTER_STANDBY;
}

static void add_members(struct monitor *m, struct roster *r)
{
    const struct group *g = m->parts->group;
    struct group_member members[2 * LIMIT_VOTERS];
    struct group_peer_status peers[2 * LIMIT_VOTERS];
    size_t peer_count = group_leads(g) ? group_peers(g, peers, ARRAY_COUNT(peers)) : 0;
    r->members = group_members(g, members, ARRAY_COUNT(members));
    for (size_t i = 0; i < r->members; i++) {
        struct roster_node *n = add(m, r, members[i].id, members[i].name);
        struct report_lag lag = reports_lag(m->reports, n->id);
        n->role = role_of(g, &members[i]);
        n->lag = lag.entries;
        n->current = n->up && lag.current && !members[i].waits;
        if (n->role == ROSTER_REMOTE) {
            n->remote_lag_ns = reports_remote_lag_ns(m->reports, n->id);
            n->current = n->up && n->remote_lag_ns < REMOTE_LAG_NS_MAX;
        }
        /* The leader also remembers when it last heard a member that is down. */
        for (size_t k = 0; k < peer_count; k++) {
            if (peers[k].id == n->id) n->silent_ns = peers[k].silent_ns;
        }
        if (n->role == ROSTER_LEADER) r->leader = n;
        r->voters += members[i].voter;
        r->voters_up += members[i].voter && n->up;
    }
}

static bool is_member(const struct roster *r, node_id id)
{
    for (size_t i = 0; i < r->members; i++) {
        if (r->nodes[i].id == id) return true;
    }
    return false;
}

void roster_read(struct monitor *m, struct roster *out)
{
    struct cluster_peer *p = NULL;
    out->count = out->members = out->voters = out->voters_up = 0;
    out->self = out->leader = NULL;
    if (m->parts->group != NULL) add_members(m, out);
    if (out->self == NULL) (void)add(m, out, m->parts->self, m->o->server_name);
    while (m->parts->cluster != NULL && (p = cluster_peer_next(m->parts->cluster, p)) != NULL) {
        if (out->count == ROSTER_NODES_MAX) break;
        if (p->up && !is_member(out, p->id)) (void)add(m, out, p->id, p->name);
    }
}

const char *roster_role_name(enum roster_role role)
{
    static const char *const names[] = {
        [ROSTER_LEADER] = "leader",   [ROSTER_FOLLOWER] = "follower", [ROSTER_JOINING] = "joining",
        [ROSTER_STANDBY] = "standby", [ROSTER_REMOTE] = "remote",     [ROSTER_OUTSIDE] = "none",
    };
    return names[role];
}

void roster_write_replicas(const struct roster *r, struct json_out *j)
{
    json_out_array(j, "replicas");
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->members; n++) {
        char id[9];
        if (n == r->leader) continue;
        json_out_object(j, NULL);
        json_out_string(j, "name", n->name);
        json_out_bool(j, "current", n->current);
        if (!n->up) json_out_bool(j, "offline", true);
        json_out_u64(j, "active", n->silent_ns);
        if (n->lag != 0) json_out_u64(j, "lag", n->lag);
        js_info_peer_id(n->name, id);
        json_out_string(j, "peer", id);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}
