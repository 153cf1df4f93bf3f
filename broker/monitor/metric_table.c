/* metric_table.c - see metric_table.h. After a change, run tests/docs/monitoring_docs.py.
 *
 * Released names never change. Prometheus wants the suffix _total on counters only, and _count on
 * histograms only, so older names that break this rule are gauges, as in the exporter, or untyped.
 */
#include "broker/monitor/metric_table.h"
#include "broker/leaf/leaf.h"
#include "raft/catchup/archive_pin.h"

#include <math.h>

#include "broker/front/front.h"
#include "broker/js/api/js_info.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/monitor/monitor.h"
#include "store/base/output/line_queue.h"
#include "store/state/command/level.h"

#define GNATSD "gnatsd_"
#define JETSTREAM "jetstream_"

#define ROW(out, name, type, alias, value, help)                                                   \
    add(out, (struct metric){name, type, (double)(value), help, alias, NULL})
#define GAUGE(out, name, value, help) ROW(out, name, "gauge", NULL, value, help)
#define GAUGE_ALSO(out, alias, name, value, help) ROW(out, name, "gauge", alias, value, help)
#define COUNTER(out, name, value, help) ROW(out, name, "counter", NULL, value, help)
#define UNTYPED(out, name, value, help) ROW(out, name, "untyped", NULL, value, help)
#define HISTOGRAM(out, name, histogram, help)                                                      \
    add(out, (struct metric){name, "histogram", NAN, help, NULL, histogram})

static void add(struct metric_list *out, struct metric metric)
{
    CHECK(out->count < METRIC_ROWS_MAX);
    out->at[out->count++] = metric;
}

static double seconds_since(const struct metric_input *in, int64_t then_ns)
{
    int64_t ns = env_wall_ns(in->m->env) - then_ns;
    if (then_ns == 0) return NAN;
    return ns > 0 ? (double)ns / 1e9 : 0;
}

/* clang-format off */

static void varz_rows(const struct metric_input *in, struct metric_list *out)
{
    struct monitor *m = in->m;
    const struct listener_stats *s = &m->listener->stats;
    struct router_stats r;
    router_stats(m->router, &r);
    GAUGE_ALSO(out, GNATSD, "varz_connections", listener_clients(m->listener), "Open client connections.");
    GAUGE(out, "varz_total_connections", s->total_conns, "Client connections since the start.");
    GAUGE(out, "varz_max_connections", m->o->max_connections, "Limit of client connections.");
    GAUGE(out, "varz_routes", monitor_routes_up(m), "Connected peers.");
    GAUGE(out, "varz_remotes", monitor_routes_up(m), "Connected peers.");
    GAUGE_ALSO(out, GNATSD, "varz_cpu", process_cpu(m), "CPU use in percent of one core.");
    GAUGE(out, "varz_cores", process_cores(), "CPU cores of the machine.");
    GAUGE_ALSO(out, GNATSD, "varz_mem", process_rss_bytes(), "Resident memory in bytes.");
    GAUGE_ALSO(out, GNATSD, "varz_in_msgs", s->in_msgs, "Messages received from clients since the start.");
    GAUGE_ALSO(out, GNATSD, "varz_out_msgs", s->out_msgs, "Messages sent to clients since the start.");
    GAUGE_ALSO(out, GNATSD, "varz_in_bytes", s->in_bytes, "Bytes received from clients since the start.");
    GAUGE_ALSO(out, GNATSD, "varz_out_bytes", s->out_bytes, "Bytes sent to clients since the start.");
    GAUGE_ALSO(out, GNATSD, "varz_slow_consumers", s->slow_consumers, "Clients disconnected for reading too slowly, since the start.");
    GAUGE(out, "varz_stale_connections", s->stale_conns, "Clients disconnected for not answering pings, since the start.");
    GAUGE(out, "varz_stalled_clients", s->stalls, "Times that a fast publisher was paused, since the start.");
    GAUGE_ALSO(out, GNATSD, "varz_subscriptions", r.subs, "Subscriptions.");
    GAUGE(out, "varz_max_payload", m->o->max_payload, "Largest message in bytes.");
    GAUGE(out, "varz_max_pending", m->o->max_pending, "Bytes that may wait for one client.");
    GAUGE_ALSO(out, GNATSD, "varz_jetstream_config_max_memory", m->o->js_max_memory, "Limit of memory streams in bytes.");
    GAUGE_ALSO(out, GNATSD, "varz_jetstream_config_max_storage", m->o->js_max_file, "Limit of file streams in bytes.");
}

static void subsz_rows(const struct metric_input *in, struct metric_list *out)
{
    struct monitor *m = in->m;
    struct router_stats r;
    router_stats(m->router, &r);
    double hit_rate = r.matches == 0 ? 0 : (double)r.cache_hits / (double)r.matches;
    GAUGE(out, "connz_num_connections", listener_clients(m->listener), "Open client connections.");
    UNTYPED(out, "connz_total", listener_clients(m->listener), "Open client connections.");
    GAUGE(out, "routez_num_routes", monitor_routes_up(m), "Connected peers.");
    GAUGE(out, "subsz_num_subscriptions", r.subs, "Subscriptions.");
    GAUGE(out, "subsz_num_cache", r.cached, "Subjects in the match cache.");
    GAUGE(out, "subsz_num_inserts", r.inserts, "Subscriptions added since the start.");
    GAUGE(out, "subsz_num_removes", r.removes, "Subscriptions removed since the start.");
    GAUGE(out, "subsz_num_matches", r.matches, "Subject look-ups since the start.");
    GAUGE(out, "subsz_cache_hit_rate", hit_rate, "Share of look-ups that the cache answered.");
    GAUGE(out, "subsz_max_fanout", r.max_fanout, "Most subscriptions that one subject matched.");
    GAUGE(out, "subsz_avg_fanout", r.avg_fanout, "Mean number of subscriptions that a subject matched.");
    GAUGE(out, "server_jetstream_disabled", m->parts->state == NULL, "1 if this node runs without JetStream.");
}

static void leaf_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct leaf_stats *s = leaf_stats(in->m->leaf);
    GAUGE(out, "varz_leafnodes", s->links, "Open leaf links.");
    GAUGE(out, "gannet_leaf_remotes_down", leaf_remotes_down(in->m->leaf), "Configured leaf remotes without an active link.");
    COUNTER(out, "gannet_leaf_links_opened_total", s->opened, "Leaf links that came up.");
    COUNTER(out, "gannet_leaf_links_failed_total", s->failed, "Dials and handshakes that led to no leaf link.");
    COUNTER(out, "gannet_leaf_received_messages_total", s->in_msgs, "Messages received over leaf links.");
    COUNTER(out, "gannet_leaf_sent_messages_total", s->out_msgs, "Messages sent over leaf links.");
    COUNTER(out, "gannet_leaf_received_bytes_total", s->in_bytes, "Bytes of messages received over leaf links.");
    COUNTER(out, "gannet_leaf_sent_bytes_total", s->out_bytes, "Bytes of messages sent over leaf links.");
    COUNTER(out, "gannet_leaf_dropped_messages_total", s->dropped, "Messages that a leaf link dropped as too large or not permitted.");
}

static void front_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct front_figures f = front_figures(in->m->front);
    GAUGE(out, "gannet_front_unserved", f.remotes - f.served, "On a front: its accounts that no hub node serves now.");
    GAUGE(out, "gannet_front_links", f.links, "On a front: hub nodes that it has a link to.");
    GAUGE(out, "gannet_front_waiting_requests", f.waiting, "On a front: requests that are not complete, waiting pulls included.");
    GAUGE(out, "gannet_front_waiting_bytes", f.waiting_bytes, "On a front: bytes of the requests that count toward its backpressure.");
    COUNTER(out, "gannet_front_switches_total", f.switches, "On a front: moves of a session to another link.");
    COUNTER(out, "gannet_front_resent_requests_total", f.resent, "On a front: requests that it sent again after a switch.");
    COUNTER(out, "gannet_front_lost_requests_total", f.lost, "On a front: requests that it dropped because its session had expired.");
    GAUGE(out, "gannet_hub_fronts", f.fronts, "Fronts that this node serves.");
    GAUGE(out, "gannet_hub_sessions", f.sessions, "Sessions of fronts in the cluster, those of departed fronts included until they expire.");
    GAUGE(out, "gannet_hub_result_bytes", f.result_bytes, "Bytes of results that the cluster keeps until fronts confirm them.");
}

static void jetstream_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct survey_totals *t = &in->survey->totals;
    GAUGE_ALSO(out, GNATSD, "varz_jetstream_stats_memory", in->memory_bytes, "Bytes in memory streams.");
    GAUGE_ALSO(out, GNATSD, "varz_jetstream_stats_storage", in->storage_bytes, "Bytes in file streams.");
    GAUGE_ALSO(out, JETSTREAM, "server_total_streams", t->streams, "Streams.");
    GAUGE_ALSO(out, JETSTREAM, "server_total_consumers", t->consumers, "Consumers in the cluster.");
    GAUGE(out, "server_total_messages", t->msgs, "Messages in all streams.");
    GAUGE(out, "server_total_message_bytes", t->bytes, "Bytes in all streams.");
    GAUGE(out, "server_max_memory", in->m->o->js_max_memory, "Limit of memory streams in bytes.");
    GAUGE(out, "server_max_storage", in->m->o->js_max_file, "Limit of file streams in bytes.");
    GAUGE(out, "gannet_metrics_streams_left_out", in->streams_left_out, "Streams that have no metrics of their own: those beyond the first 2,000, or all with by=account.");
    GAUGE(out, "gannet_metrics_consumers_left_out", in->consumers_left_out, "Consumers that have no metrics of their own: those beyond the first 2,000, or all with by=account.");
    out->absent = in->m->engine == NULL;
}

static void raft_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct group *g = in->m->parts->group;
    bool on = in->m->engine != NULL;
    struct read_counts reads = on ? read_index_counts(g) : (struct read_counts){0};
    GAUGE(out, "gannet_raft_leader", on && group_leads(g), "1 if this node is the leader.");
    GAUGE(out, "gannet_raft_leader_known", on && group_leader(g) != 0, "1 if this node knows a leader.");
    GAUGE(out, "gannet_raft_term", on ? group_term(g) : 0, "Current Raft term.");
    GAUGE(out, "gannet_raft_committed", on ? group_committed(g) : 0, "Index of the last committed entry.");
    GAUGE(out, "gannet_raft_applied", on ? group_applied(g) : 0, "Index of the last applied entry.");
    GAUGE(out, "gannet_lag_seconds", (double)in->m->lag.ns / 1e9, "Time since a majority applied the oldest entry that this follower has not applied, up to about a minute.");
    GAUGE(out, "gannet_raft_outstanding_bytes", on ? propose_outstanding(g) : 0, "Bytes that this node has proposed and not yet applied.");
    COUNTER(out, "gannet_raft_reads_leased_total", reads.by_lease, "Batches of reads that this node answered under a read lease, without a round trip.");
    COUNTER(out, "gannet_raft_reads_confirmed_total", reads.by_round, "Batches of reads that waited for a round trip to a majority.");
    COUNTER(out, "gannet_keys_withdrawn_total", on ? in->m->engine->withdrawn_keys : 0, "Delete markers that this node has stored for keys whose owner was lost.");
    GAUGE(out, "gannet_consumers_stuck", on ? in->m->engine->stuck : 0, "Times that the watchdog restarted a consumer's deliveries. Any value but 0 is a bug.");
    out->absent = !on;
}

static void loop_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct stats_histogram *h = in->m->o->turns;
    HISTOGRAM(out, "gannet_loop_turn_seconds", h, "Duration of event-loop iterations. All clients of the node wait for each.");
    GAUGE(out, "gannet_loop_turn_max_seconds", h == NULL ? NAN : (double)h->max / 1e9, "Longest event-loop iteration since the start.");
}

static void traffic_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct listener_stats *s = &in->m->listener->stats;
    COUNTER(out, "gannet_received_messages_total", s->in_msgs, "Messages received from clients.");
    COUNTER(out, "gannet_sent_messages_total", s->out_msgs, "Messages sent to clients.");
    COUNTER(out, "gannet_received_bytes_total", s->in_bytes, "Bytes received from clients.");
    COUNTER(out, "gannet_sent_bytes_total", s->out_bytes, "Bytes sent to clients.");
    COUNTER(out, "gannet_connections_total", s->total_conns, "Client connections accepted.");
    COUNTER(out, "gannet_slow_consumers_total", s->slow_consumers, "Clients disconnected for reading too slowly.");
    COUNTER(out, "gannet_log_lines_dropped_total", line_queue_dropped(), "Log lines dropped because the reader of the log stalled.");
}

static void health_rows(const struct metric_input *in, struct metric_list *out)
{
    const uint64_t *f = vitals_figures(in->m->vitals);
    const struct group *g = in->m->parts->group;
    struct group_times times = g != NULL ? group_times(g) : (struct group_times){0};
    bool disk_known = f[VITAL_DISK_BYTES] != 0;
    HISTOGRAM(out, "gannet_sync_seconds", times.sync, "Time to write and sync one batch of the Raft log on this node's disk.");
    HISTOGRAM(out, "gannet_commit_seconds", times.commit, "Time from proposing a batch of commands on this node until it is committed and applied here.");
    HISTOGRAM(out, "gannet_apply_seconds", times.apply, "Time to apply one run of committed entries to the state.");
    GAUGE(out, "gannet_raft_voters", in->roster->voters, "Voters of the cluster.");
    GAUGE(out, "gannet_raft_voters_up", in->roster->voters_up, "Voters that this node reaches, including itself.");
    COUNTER(out, "gannet_raft_elections_total", vitals_elections(in->m->vitals), "Elections that this node has seen, counted as new Raft terms.");
    GAUGE(out, "gannet_disk_size_bytes", disk_known ? (double)f[VITAL_DISK_BYTES] : NAN, "Size of the file system that holds the store.");
    GAUGE(out, "gannet_disk_free_bytes", disk_known ? (double)f[VITAL_DISK_FREE_BYTES] : NAN, "Free space of the file system that holds the store.");
    GAUGE(out, "gannet_memory_budget_bytes", f[VITAL_BUDGET_BYTES], "Memory budget of the store.");
    GAUGE(out, "gannet_memory_budget_used_bytes", f[VITAL_MEMORY_BYTES], "Part of the memory budget that is in use.");
    GAUGE(out, "gannet_connection_memory_bytes", in->m->listener->buffers.bytes, "Memory that the input and output of all connections take.");
    GAUGE(out, "gannet_feature_level", g == NULL ? 0 : state_level(in->m->parts->state), "Feature level of the cluster's data. Versions that do not know it are refused.");
    GAUGE(out, "gannet_feature_level_known", level_build.speaks, "Highest feature level that this node's version knows.");
    GAUGE(out, "gannet_quarantines", f[VITAL_QUARANTINES], "Directories of quarantined data in this node's store.");
    GAUGE(out, "gannet_quarantined_bytes", f[VITAL_QUARANTINE_BYTES], "Size of the quarantined data.");
    GAUGE(out, "gannet_backup_lag_seconds", seconds_since(in, in->m->parts->group == NULL ? 0 : archive_pin_time(in->m->parts->group)), "Time whose changes `gannet backup --follow` has not stored yet. Absent if it has never run.");
    GAUGE(out, "gannet_backup_age_seconds", seconds_since(in, (int64_t)(f[VITAL_BACKUP_S] * NS_PER_S)), "Time since the last backup of the whole cluster completed. Absent if none is known.");
    out->absent = g == NULL;
}

static void account_rows(const struct metric_input *in, struct metric_list *out)
{
    GAUGE(out, "account_memory_used", in->account_counts.memory_bytes, "Bytes in the account's memory streams.");
    GAUGE(out, "account_storage_used", in->account_counts.storage_bytes, "Bytes in the account's file streams.");
    GAUGE(out, "account_max_memory", in->account->max_memory, "Limit of the account's memory streams in bytes; -1 for none.");
    GAUGE(out, "account_max_storage", in->account->max_storage, "Limit of the account's file streams in bytes; -1 for none.");
}

static void account_sum_rows(const struct metric_input *in, struct metric_list *out)
{
    GAUGE(out, "gannet_account_streams", in->account_sums.streams, "Streams of the account.");
    GAUGE(out, "gannet_account_consumers", in->account_sums.consumers, "Consumers of the account, without the ordered ones of other nodes.");
    GAUGE(out, "gannet_account_messages", in->account_sums.msgs, "Messages in the account's streams.");
    GAUGE(out, "gannet_account_pending", in->account_sums.pending, "Messages not yet delivered, summed over those consumers.");
    GAUGE(out, "gannet_account_ack_pending", in->account_sums.ack_pending, "Messages delivered and not yet acknowledged, summed over those consumers.");
}

static void account_rate_rows(const struct metric_input *in, struct metric_list *out)
{
    GAUGE(out, "gannet_account_max_msgs_per_second", in->account->rate.msgs > 0 ? (double)in->account->rate.msgs : NAN, "The account's limit of messages a second on this node. Absent without one.");
    GAUGE(out, "gannet_account_max_bytes_per_second", in->account->rate.bytes > 0 ? (double)in->account->rate.bytes : NAN, "The account's limit of bytes a second on this node. Absent without one.");
    COUNTER(out, "gannet_account_rate_pauses_total", in->account->rate_pauses, "Times that a rate limit of the account or of one of its users paused a connection.");
    COUNTER(out, "gannet_account_log_holds_total", in->account->log_holds, "Times that a connection of the account waited for its share of the log.");
}

static void stream_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct stream *s = in->stream;
    GAUGE_ALSO(out, JETSTREAM, "stream_total_messages", in->counts.msgs, "Messages in the stream.");
    GAUGE_ALSO(out, JETSTREAM, "stream_total_bytes", in->counts.bytes, "Bytes in the stream.");
    GAUGE(out, "stream_first_seq", in->counts.first, "Sequence of the first message.");
    GAUGE_ALSO(out, JETSTREAM, "stream_last_seq", in->counts.last, "Sequence of the last message.");
    UNTYPED(out, "stream_subject_count", in->counts.subjects, "Distinct subjects in the stream.");
    UNTYPED(out, "stream_consumer_count", peer_consumers_total(s), "Consumers of the stream.");
    GAUGE(out, "stream_limit_messages", s->config.max_msgs, "The stream's max_msgs; -1 for none.");
    GAUGE(out, "stream_limit_bytes", s->config.max_bytes, "The stream's max_bytes; -1 for none.");
    UNTYPED(out, "gannet_stream_duplicates", s->duplicates, "Publishes suppressed as duplicates since this node started.");
}

static void consumer_rows(const struct metric_input *in, struct metric_list *out)
{
    const struct consumer *c = in->consumer;
    GAUGE_ALSO(out, JETSTREAM, "consumer_delivered_consumer_seq", c->delivered.cseq, "Consumer sequence of the last delivery.");
    GAUGE(out, "consumer_delivered_stream_seq", c->delivered.sseq, "Stream sequence of the last delivery.");
    GAUGE(out, "consumer_ack_floor_consumer_seq", c->ack_floor.cseq, "Consumer sequence up to which all is acknowledged.");
    GAUGE(out, "consumer_ack_floor_stream_seq", c->ack_floor.sseq, "Stream sequence up to which all is acknowledged.");
    GAUGE_ALSO(out, JETSTREAM, "consumer_num_ack_pending", c->pending.count, "Messages delivered and not yet acknowledged.");
    GAUGE(out, "consumer_num_redelivered", c->pending.redelivered, "Unacknowledged messages that were delivered more than once.");
    GAUGE_ALSO(out, JETSTREAM, "consumer_num_pending", consumer_backlog(c), "Messages not yet delivered.");
    GAUGE(out, "consumer_num_waiting", js_info_waiting(c), "Waiting pull requests: all on the leader, those of its own clients on a follower.");
    GAUGE(out, "consumer_last_delivery_seconds", seconds_since(in, c->delivered.last_ns), "Time since the last delivery. Absent before the first.");
    GAUGE(out, "consumer_last_ack_seconds", seconds_since(in, c->ack_floor.last_ns), "Time since the last acknowledgement. Absent before the first.");
    UNTYPED(out, "gannet_consumer_held", c->config.max_per_subject == 0 ? NAN : (double)c->held.count, "Messages that wait for an earlier one of their subject. Only with gannet.max_ack_pending_per_subject.");
    UNTYPED(out, "gannet_consumer_dead_letters", c->config.dead_letter.bytes == 0 ? NAN : (double)c->counted.dead_letters, "Dead letters stored since this node started. Only with gannet.dead_letter.");
    UNTYPED(out, "gannet_consumer_redelivered", c->counted.redelivered, "Redeliveries since this node started.");
    UNTYPED(out, "gannet_consumer_acks_after_redelivery", c->counted.acked_again, "Acknowledgements of redelivered messages since this node started.");
    UNTYPED(out, "gannet_consumer_acks_late", c->counted.acks_late, "Acknowledgements of messages that were no longer pending, since this node started.");
}

const struct metric_group metric_table_groups[] = {
    {METRIC_NODE,    SCOPE_CONDITION,   .value = 0, "gannet_condition", "Occurrences in the whole cluster of the condition in the label condition, as this node sees it."},
    {METRIC_NODE,    SCOPE_NODE,        .rows = health_rows},
    {METRIC_NODE,    SCOPE_NODE,        .rows = traffic_rows},
    {METRIC_NODE,    SCOPE_BUILD,       .value = 0, "gannet_build_info", "Always 1. The labels version and commit name the build."},
    {METRIC_NODE,    SCOPE_ROLE,        .value = 0, "gannet_raft_role", "1 for this node's role and 0 for the others. The label role is leader, follower, joining, standby, remote or none."},
    {METRIC_NODE,    SCOPE_FOLLOWER,    .value = 0, "gannet_raft_follower_lag_entries", "Committed entries that the member in the label follower lacks."},
    {METRIC_NODE,    SCOPE_FOLLOWER,    .value = 1, "gannet_raft_follower_current", "1 if the member in the label follower is up and keeps up with the leader."},
    {METRIC_NODE,    SCOPE_REMOTE,      .value = 0, "gannet_remote_lag_seconds", "The most time whose changes a failover to the remote node in the label follower would lose."},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = raft_rows},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = loop_rows},
    {METRIC_PROCESS, SCOPE_CERTIFICATE, .value = 0, "gannet_tls_cert_not_after_seconds", "Unix time at which the certificate of the port in the label listener expires."},
    {METRIC_PROCESS, SCOPE_CERTIFICATE, .value = 1, "gannet_tls_cert_days_left", "Whole days until the certificate of the port in the label listener expires."},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = varz_rows},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = subsz_rows},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = leaf_rows},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = front_rows},
    {METRIC_PROCESS, SCOPE_NODE,        .rows = jetstream_rows},
    {METRIC_NO_NODE, SCOPE_ACCOUNT,     .rows = account_rows},
    {METRIC_NODE,    SCOPE_ACCOUNT,     .rows = account_sum_rows},
    {METRIC_NODE,    SCOPE_RATES,       .rows = account_rate_rows},
    {METRIC_PROCESS, SCOPE_STREAM,      .rows = stream_rows},
    {METRIC_PROCESS, SCOPE_MIRROR,      .value = 0, "stream_mirror_lag", "Messages still to be copied from the stream in the label mirror_name."},
    {METRIC_PROCESS, SCOPE_SOURCE,      .value = 0, "stream_source_lag", "Messages still to be copied from the stream in the label source_name. The label source_index is its place in the configuration."},
    {METRIC_PROCESS, SCOPE_CONSUMER,    .rows = consumer_rows},
};
/* clang-format on */
const size_t metric_table_group_count = ARRAY_COUNT(metric_table_groups);
