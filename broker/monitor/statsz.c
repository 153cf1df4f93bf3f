/* statsz.c - the member "statsz" of $SYS.REQ.SERVER.PING answers and of the periodic event. */
#include "broker/leaf/leaf.h"
#include "broker/monitor/monitor.h"

static void write_statsz_routes(struct monitor *m, struct json_out *j)
{
    struct cluster *c = m->parts->cluster;
    struct cluster_peer *p = NULL;
    uint64_t rid = 0, up = 1;
    json_out_array(j, "routes");
    while (c != NULL && (p = cluster_peer_next(c, p)) != NULL) {
        if (!p->up) continue;
        up++;
        json_out_object(j, NULL);
        json_out_u64(j, "rid", ++rid);
        json_out_string(j, "name", p->name);
        struct cluster_links links = cluster_links(p);
        monitor_traffic(j, "sent", links.out_frames, links.out_bytes);
        monitor_traffic(j, "received", links.in_frames, links.in_bytes);
        json_out_u64(j, "pending", cluster_queued(c, p->id, CLUSTER_DATA));
        json_out_object_end(j);
    }
    json_out_array_end(j);
    json_out_u64(j, "active_servers", up);
}

void statsz_write(struct monitor *m, struct json_out *j)
{
    const struct listener_stats *l = &m->listener->stats;
    const struct leaf_stats *links = leaf_stats(m->leaf);
    struct router_stats r;
    struct account *a = NULL;
    uint64_t active = 0;
    router_stats(m->router, &r);
    while ((a = accounts_next(m->o->accounts, a)) != NULL)
        active += a->conns != 0;
    json_out_object(j, "statsz");
    json_out_time(j, "start", m->start_ns);
    process_write(m, j);
    json_out_u64(j, "connections", listener_clients(m->listener));
    json_out_u64(j, "total_connections", l->total_conns);
    json_out_u64(j, "active_accounts", active);
    json_out_u64(j, "subscriptions", r.subs);
    monitor_traffic(j, "sent", l->out_msgs, l->out_bytes);
    monitor_traffic(j, "received", l->in_msgs, l->in_bytes);
    monitor_traffic(j, "sent_to_clients", l->out_msgs - links->out_msgs,
                    l->out_bytes - links->out_bytes);
    monitor_traffic(j, "received_from_clients", l->in_msgs - links->in_msgs,
                    l->in_bytes - links->in_bytes);
    json_out_u64(j, "slow_consumers", l->slow_consumers);
    json_out_u64(j, "stale_connections", l->stale_conns);
    json_out_u64(j, "stalled_clients", l->stalls);
    write_statsz_routes(m, j);
    /* Only the leader lists the members, so a tool that sums all nodes counts each one once. */
    if (m->engine != NULL) monitor_js(m, j, group_leads(m->parts->group));
    json_out_object_end(j);
}
