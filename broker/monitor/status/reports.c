/* reports.c - see reports.h. The body of FRAME_REPORT, on the control lane:
 *
 *   u64 sender's monotonic clock
 *   u64 the same value from the receiver's last report (0: none), u64 ns since that one arrived
 *   i64 sender's wall clock
 *   text16 server id, text16 version
 *   u8 count, then that many u64 figures (enum vital); a receiver ignores those it doesn't know
 *   u8 count, then for each follower: u64 node id, u64 entries behind, u8 current
 *   from 0.4.0 on: for each of PROGRESS_NODE_KINDS, text16 description of its longest standstill
 *
 * The echo gives the round-trip time, and with it the offset between the wall clocks, as in NTP. */
#include "broker/monitor/status/reports.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/monitor/monitor.h"
#include "store/base/array.h"
#include "store/base/levels.h"

#define PEERS_MAX 64
#define TICKS_PER_S (NS_PER_S / VITALS_SAMPLE_NS)
#define FRESH_NS (5 * NS_PER_S)
/* A slower round trip means that a loop stalled, and tells nothing about the clocks. */
#define RTT_NS_MAX NS_PER_S
/* A follower is current if it lacks fewer entries than this, and none that was committed
 * COMMITS_KEPT samples ago. */
#define LAG_ENTRIES_MAX 1024
#define COMMITS_KEPT 5

/* An entry that the leader had applied, and the time at which that was its last one. */
struct remote_lag_mark {
    log_index index;
    struct mono at;
};

struct remote_lag {
    node_id id;
    struct mono complete; /* The time of the last mark that the remote node has reached. */
    struct remote_lag_mark awaited; /* The mark that it has to reach next; index 0: none. */
};

struct reports {
    struct monitor *m;
    struct env_timer timer;
    uint64_t ticks;
    log_index commits[COMMITS_KEPT]; /* The commit index at the last ticks; a ring. */
    struct report peers[PEERS_MAX];
    size_t peer_count;
    struct remote_lag remotes[2 * LIMIT_VOTERS]; /* In the order of the group's members. */
    size_t lagging_sent; /* As leader: followers that the last report showed as not current. */
    struct report_sample history[REPORTS_HISTORY]; /* A ring. */
    size_t history_count;
    struct report_sample second; /* Sums of the ticks of the current second. */
};

static const struct report *find(const struct reports *r, node_id id)
{
    for (size_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == id) return &r->peers[i];
    }
    return NULL;
}

const struct report *reports_of(const struct reports *r, node_id peer)
{
    const struct report *p = find(r, peer);
    return p != NULL && env_mono(r->m->env).ns < p->received.ns + FRESH_NS ? p : NULL;
}

/* ---- lag ---- */

/* A follower lags if it has not stored the entries, or if it stores them and doesn't apply them. */
static struct report_lag measure_lag(const struct reports *r, const struct group_peer_status *peer)
{
    const struct report *report = find(r, peer->id);
    log_index committed = group_committed(r->m->parts->group);
    log_index overdue = r->commits[r->ticks % COMMITS_KEPT];
    log_index position = peer->match;
    if (report != NULL) {
        log_index applied = report->figures[VITAL_APPLIED];
        bool recent = env_mono(r->m->env).ns < report->received.ns + 2 * VITALS_SAMPLE_NS;
        /* A new leader has no acknowledgement yet from a follower that is down. */
        if (applied > position || (recent && applied < overdue)) position = applied;
    }
    uint64_t entries = position < committed ? committed - position : 0;
    return (struct report_lag){.id = peer->id,
                               .entries = entries,
                               .current = entries < LAG_ENTRIES_MAX && position >= overdue};
}

static size_t measure_lags(const struct reports *r, struct report_lag *out)
{
    const struct group *g = r->m->parts->group;
    struct group_peer_status peers[2 * LIMIT_VOTERS];
    size_t count = g != NULL && group_leads(g) ? group_peers(g, peers, ARRAY_COUNT(peers)) : 0;
    for (size_t i = 0; i < count; i++) {
        out[i] = measure_lag(r, &peers[i]);
    }
    return count;
}

static size_t count_lagging(const struct reports *r)
{
    struct report_lag lags[2 * LIMIT_VOTERS];
    size_t count = measure_lags(r, lags);
    size_t lagging = 0;
    for (size_t i = 0; i < count; i++) {
        lagging += !lags[i].current;
    }
    return lagging;
}

struct report_lag reports_lag(const struct reports *r, node_id member)
{
    struct report_lag measured[2 * LIMIT_VOTERS];
    const struct report *leader = reports_of(r, group_leader(r->m->parts->group));
    const struct report_lag *lags = leader != NULL ? leader->lags : measured;
    size_t count = leader != NULL ? leader->lag_count : measure_lags(r, measured);
    for (size_t i = 0; i < count; i++) {
        if (lags[i].id == member) return lags[i];
    }
    return (struct report_lag){.id = member, .current = true};
}

/* Returns the last entry that a majority of the voters has applied, not counting this node. */
static log_index applied_by_majority(const struct reports *r)
{
    struct group_member members[2 * LIMIT_VOTERS];
    log_index applied[ARRAY_COUNT(members)] = {0};
    size_t count = group_members(r->m->parts->group, members, ARRAY_COUNT(members));
    size_t voters = 0;
    for (const struct group_member *m = members; m < members + count; m++) {
        if (!m->voter) continue;
        const struct report *report = m->away ? NULL : reports_of(r, m->id);
        applied[voters++] = report == NULL ? 0 : report->figures[VITAL_APPLIED];
    }
    qsort(applied, voters, sizeof applied[0], array_compare_u64);
    return voters == 0 ? 0 : applied[(voters - 1) / 2];
}

/* A starting node opens its port when it has caught up. A leader's clients would gain nothing
 * elsewhere, since all deliveries depend on it. */
static void measure_own_lag(const struct reports *r)
{
    struct monitor *m = r->m;
    const struct group *g = m->parts->group;
    if (g == NULL) return;
    bool matters = m->listener->sock != NULL && !group_leads(g);
    lag_update(&m->lag, &(struct lag_sample){.now = env_mono(m->env),
                                             .applied = group_applied(g),
                                             .majority = matters ? applied_by_majority(r) : 0,
                                             .grace_ns = group_times(g).usual_sync,
                                             .leads = group_leads(g)});
}

/* Returns what the node is known to have applied, and when it had; index 0 if nothing is known. */
static struct remote_lag_mark applied_by(const struct reports *r, node_id id)
{
    const struct monitor *m = r->m;
    const struct report *report = find(r, id);
    if (id == m->parts->self)
        return (struct remote_lag_mark){group_applied(m->parts->group), env_mono(m->env)};
    if (report == NULL) return (struct remote_lag_mark){0};
    return (struct remote_lag_mark){report->figures[VITAL_APPLIED], report->received};
}

static void reach(struct remote_lag *l, struct remote_lag_mark mark, log_index remote)
{
    if (mark.index == 0 || remote < mark.index) return;
    if (mark.at.ns > l->complete.ns) l->complete = mark.at;
    l->awaited.index = 0;
}

static void measure_remote_lags(struct reports *r)
{
    const struct group *g = r->m->parts->group;
    struct group_member members[ARRAY_COUNT(r->remotes)];
    size_t count = g == NULL ? 0 : group_members(g, members, ARRAY_COUNT(members));
    for (size_t i = 0; i < count; i++) {
        struct remote_lag *lag = &r->remotes[i];
        /* Until the first mark is reached, the lag counts from now. */
        if (lag->id != members[i].id)
            *lag = (struct remote_lag){.id = members[i].id, .complete = env_mono(r->m->env)};
        if (!members[i].remote) continue;
        struct remote_lag_mark leader = applied_by(r, group_leader(g));
        log_index remote = applied_by(r, lag->id).index;
        reach(lag, lag->awaited, remote);
        reach(lag, leader, remote);
        if (lag->awaited.index == 0 && remote < leader.index) lag->awaited = leader;
    }
}

uint64_t reports_remote_lag_ns(const struct reports *r, node_id member)
{
    uint64_t now_ns = env_mono(r->m->env).ns;
    for (const struct remote_lag *lag = r->remotes; lag < ARRAY_END(r->remotes); lag++) {
        if (lag->id == member) return now_ns > lag->complete.ns ? now_ns - lag->complete.ns : 0;
    }
    return 0;
}

/* ---- sending ---- */

static void send_report(const struct reports *r, node_id to)
{
    struct monitor *m = r->m;
    const struct report *last = reports_of(r, to);
    uint64_t figures[VITALS];
    struct report_lag lags[2 * LIMIT_VOTERS];
    size_t lag_count = measure_lags(r, lags);
    uint64_t now_ns = env_mono_exact(m->env).ns;
    struct writer w = {0};
    memcpy(figures, vitals_figures(m->vitals), sizeof figures);
    if (m->parts->group != NULL) figures[VITAL_APPLIED] = group_applied(m->parts->group);
    writer_u64(&w, now_ns);
    writer_u64(&w, last == NULL ? 0 : last->peer_sent_ns);
    writer_u64(&w, last == NULL ? 0 : now_ns - last->received.ns);
    writer_i64(&w, env_wall_ns(m->env));
    writer_text16(&w, text_of(m->o->server_id));
    writer_text16(&w, text_of(m->o->gannet_version));
    writer_u8(&w, VITALS);
    for (size_t i = 0; i < VITALS; i++) {
        writer_u64(&w, figures[i]);
    }
    writer_u8(&w, (uint8_t)lag_count);
    for (size_t i = 0; i < lag_count; i++) {
        writer_u64(&w, lags[i].id);
        writer_u64(&w, lags[i].entries);
        writer_u8(&w, lags[i].current);
    }
    for (size_t kind = 0; kind < PROGRESS_NODE_KINDS; kind++) {
        writer_text16(&w, text_of(vitals_standstills(m->vitals)->of[kind]));
    }
    struct slice body = writer_take(&w);
    cluster_send(m->parts->cluster, to, CLUSTER_CONTROL, FRAME_REPORT, &body, 1);
}

void reports_send(struct reports *r)
{
    struct cluster *cluster = r->m->parts->cluster;
    struct cluster_peer *p = NULL;
    r->lagging_sent = count_lagging(r);
    while (cluster != NULL && (p = cluster_peer_next(cluster, p)) != NULL) {
        if (p->up && p->level >= LEVEL_REPORTS) send_report(r, p->id);
    }
}

static void add_to_sample(struct report_sample *s, const uint64_t *figures)
{
    s->in_rate += figures[VITAL_IN_RATE];
    s->out_rate += figures[VITAL_OUT_RATE];
    if (figures[VITAL_SYNC_NS] > s->sync_ns) s->sync_ns = figures[VITAL_SYNC_NS];
}

static void tick(struct env_timer *t)
{
    struct reports *r = CONTAINER_OF(t, struct reports, timer);
    const struct broker_parts *parts = r->m->parts;
    struct cluster_peer *p = NULL;
    measure_own_lag(r);
    measure_remote_lags(r);
    vitals_sample(r->m->vitals);
    withdrawn_sample(&r->m->withdrawn, r->m->engine);
    stream_work_sample(&r->m->stream_work, r->m);
    add_to_sample(&r->second, vitals_figures(r->m->vitals));
    if (parts->group != NULL) r->commits[r->ticks % COMMITS_KEPT] = group_committed(parts->group);
    r->ticks++;
    while (parts->cluster != NULL && (p = cluster_peer_next(parts->cluster, p)) != NULL) {
        const struct report *report = p->up ? reports_of(r, p->id) : NULL;
        if (report != NULL) add_to_sample(&r->second, report->figures);
    }
    reports_send(r);
    if (r->ticks % TICKS_PER_S == 0) {
        r->second.in_rate /= TICKS_PER_S;
        r->second.out_rate /= TICKS_PER_S;
        r->history[r->history_count++ % REPORTS_HISTORY] = r->second;
        r->second = (struct report_sample){0};
    }
    env_timer_start(t, VITALS_SAMPLE_NS);
}

/* ---- receiving ---- */

static void read_name(struct reader *in, char *out, size_t bytes)
{
    struct text t = reader_text16(in);
    (void)snprintf(out, bytes, "%.*s", (int)t.bytes, t.bytes == 0 ? "" : t.at);
}

static void read_clocks(struct reader *in, struct env *env, struct report *out)
{
    out->received = env_mono_exact(env);
    out->peer_sent_ns = reader_u64(in);
    uint64_t echo_ns = reader_u64(in);
    uint64_t held_ns = reader_u64(in);
    int64_t wall_ns = reader_i64(in);
    uint64_t rtt_ns = out->received.ns - echo_ns - held_ns;
    if (echo_ns == 0 || rtt_ns > RTT_NS_MAX || wall_ns < 0 || wall_ns > INT64_MAX / 2) return;
    out->rtt_ns = rtt_ns == 0 ? 1 : rtt_ns;
    out->clock_offset_ns = wall_ns + (int64_t)(rtt_ns / 2) - env_wall_ns(env);
}

static bool read_report(struct slice body, struct env *env, struct report *out)
{
    struct reader in = reader_of(body.at, body.bytes);
    read_clocks(&in, env, out);
    read_name(&in, out->server_id, sizeof out->server_id);
    read_name(&in, out->version, sizeof out->version);
    size_t count = reader_u8(&in);
    for (size_t i = 0; i < count || i < VITALS; i++) {
        uint64_t figure = i < count ? reader_u64(&in) : 0; /* An earlier version sends fewer. */
        if (i < VITALS) out->figures[i] = figure;
    }
    out->lag_count = reader_u8(&in);
    if (out->lag_count > ARRAY_COUNT(out->lags)) return false;
    for (size_t i = 0; i < out->lag_count; i++) {
        out->lags[i].id = reader_u64(&in);
        out->lags[i].entries = reader_u64(&in);
        out->lags[i].current = reader_u8(&in) != 0;
    }
    for (size_t kind = 0; kind < PROGRESS_NODE_KINDS; kind++) {
        out->standstills.of[kind][0] = '\0';
        if (reader_left(&in) != 0) read_name(&in, out->standstills.of[kind], STANDSTILL_TEXT_BYTES);
    }
    return !in.bad;
}

/* Returns the peer's slot; else a new one, or the one that was silent for the longest time. */
static struct report *slot_for(struct reports *r, node_id id)
{
    struct report *oldest = &r->peers[0];
    for (size_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == id) return &r->peers[i];
        if (r->peers[i].received.ns < oldest->received.ns) oldest = &r->peers[i];
    }
    return r->peer_count < PEERS_MAX ? &r->peers[r->peer_count++] : oldest;
}

static void
take_report(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct reports *r = ctx;
    const struct report *last = reports_of(r, from->id);
    struct report report = last != NULL ? *last : (struct report){.id = from->id};
    (void)lane;
    if (!read_report(body, r->m->env, &report)) return;
    *slot_for(r, from->id) = report;
    if (!from->apart) vitals_note_backup(r->m->vitals, report.figures[VITAL_BACKUP_S]);
    if (count_lagging(r) < r->lagging_sent) reports_send(r); /* A follower has caught up. */
}

struct reports *reports_new(struct monitor *m)
{
    struct reports *r = check_alloc(sizeof *r);
    r->m = m;
    env_timer_init(m->env, &r->timer, tick);
    env_timer_start(&r->timer, VITALS_SAMPLE_NS);
    if (m->parts->cluster != NULL) cluster_on(m->parts->cluster, FRAME_REPORT, take_report, r);
    return r;
}

void reports_free(struct reports *r)
{
    if (r->m->parts->cluster != NULL) cluster_on(r->m->parts->cluster, FRAME_REPORT, NULL, NULL);
    env_timer_stop(&r->timer);
    free(r);
}

size_t reports_history(const struct reports *r, struct report_sample *out)
{
    size_t count = r->history_count < REPORTS_HISTORY ? r->history_count : REPORTS_HISTORY;
    for (size_t i = 0; i < count; i++) {
        out[i] = r->history[(r->history_count - count + i) % REPORTS_HISTORY];
    }
    return count;
}
