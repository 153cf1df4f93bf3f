/* snapshot.c - see snapshot.h.
 *
 * The log is over its limit, a small one while all members are here -> armed: libraft asks for a
 * snapshot after the next apply -> how much goes is chosen there, in bytes, and told to the core as
 * "trailing" entries -> next turn: a floor record in our log, then the core drops its head. Nothing
 * above the store's durable index goes, and that entry itself stays: a leader probes with it as prev.
 */
#include "raft/catchup/snapshot.h"

#include <raft.h>

#include "raft/catchup/discard.h"
#include "raft/core.h"
#include "raft/log/log_page.h"
#include "store/base/limits.h"

#define STEP_ENTRIES 1000u /* trimming costs the core time per entry, at once */
#define LIVE_NS (3 * NS_PER_S)
#define FILLS_BYTES GIB(10) /* more is room enough on any disk */
#define ENTRIES_MIN 2048u /* whatever log_bytes_max: 8 MiB at most */
#define CATCH_UP_NS (600 * NS_PER_S) /* the longest log is read in less */
/* While all members are here; and what the store has not written yet, which no limit cuts. An entry
 * takes 150 bytes of memory, here and in the core. */
#define CALM_BYTES MIB(4)
#define CALM_ENTRIES 512u
/* A follower may lag this much even when the disk fills: it would have no room for a checkpoint. */
#define LAG_BYTES MIB(32)
#define LAG_ENTRIES 32768u
#define REMOTE_BYTES_PER_S MIB(1) /* The growth of the log that an absent remote node may cause. */

static log_index entries_of(const struct group *g)
{
    return log_last(g->log) + 1 - log_first(g->log);
}

/* How far it has got only its leader knows. But if that dies now, one of the others leads it, and
 * needs the log that it lacks: else nothing commits until it has fetched a whole checkpoint. It
 * takes less time to catch up than it was away. */
void snapshot_peer_up(struct group *g, struct peer *p)
{
    uint64_t now = env_mono(g->env).ns, away = now - p->left.ns;
    uint64_t until = now + (away < CATCH_UP_NS ? away : CATCH_UP_NS);
    if (p->up) return;
    if (until > p->caught_up.ns) p->caught_up.ns = until; /* its link may end again at once */
}

/* A log that grows costs twice the writes, because each new segment is zeroed first. A busy main
 * site does not pay that for a remote node that is away; the node takes a checkpoint instead. */
static bool remote_is_given_up(const struct group *g, const struct peer *p)
{
    if (!p->remote || p->up) return false;
    uint64_t away_s = (env_mono(g->env).ns - p->left.ns) / NS_PER_S;
    log_index has = p->acked > p->applied ? p->acked : p->applied;
    return (has != 0 && has < log_first(g->log)) ||
           log_total_bytes(g->log) > LAG_BYTES + away_s * REMOTE_BYTES_PER_S;
}

/* Nobody is away who would need the log later, nor fetches a copy that goes on in it: a short one is
 * written in place of itself again and again, and new segments must be zeroed first. Who leads keeps
 * what a slow follower lacks all the same (pinned). */
static bool all_here(const struct group *g)
{
    if (g->catchup.source.index != 0 || catchup_pin(g) != 0) return false;
    for (size_t i = 0; i < core_peek_servers(g->raft); i++) {
        node_id id = core_peek_server(g->raft, i).id;
        const struct peer *p = group_peer(g, id);
        if (id == g->self || (p != NULL && remote_is_given_up(g, p))) continue;
        if (p == NULL || !p->up || env_mono(g->env).ns < p->caught_up.ns) return false;
    }
    return true;
}

/* Who is away takes a checkpoint rather than that nothing can be written. */
static bool kept_short(const struct group *g)
{
    return all_here(g) || log_full(g->log);
}

static uint64_t bytes_max(const struct group *g)
{
    return g->o.log_bytes_max > CALM_BYTES && kept_short(g) ? CALM_BYTES : g->o.log_bytes_max;
}

/* An entry that is written alone takes a page, however small it is: many of them would fill a small
 * disk long before their bytes do. */
static log_index entries_max(const struct group *g)
{
    log_index pages = g->o.log_bytes_max / LOG_PAGE_BYTES;
    log_index most = kept_short(g) ? CALM_ENTRIES : LIMIT_LOG_ENTRIES;
    if (pages < ENTRIES_MIN) return ENTRIES_MIN;
    return pages < most ? pages : most;
}

static bool over_limit(const struct group *g)
{
    if (discard_due(g)) return true;
    return log_total_bytes(g->log) > bytes_max(g) || entries_of(g) > entries_max(g) / 8 * 7;
}

/* Before publishes are refused for it (cluster/recovery/disk_watch.h). */
static bool disk_fills(const struct group *g)
{
    uint64_t total = 0, left = 0;
    if (g->env->ops->disk_space(g->env, g->o.dir, &total, &left) != 0) return false;
    return left < total / 4 && left < FILLS_BYTES;
}

/* At least as long as all_here counts it: a dead machine is silent a moment before its link ends. */
static bool lives(const struct group *g, const struct peer *p)
{
    bool heard = env_mono(g->env).ns - p->heard.ns < LIVE_NS;
    return heard || (p->up && core_peek_member(g->raft, p->id));
}

/* A follower that has adopted a checkpoint starts with the whole backlog of its fetch. The log may
 * stay that much longer while the follower gains on it; otherwise a small log would outrun every
 * checkpoint. */
static void update_backlog(struct group *g)
{
    uint64_t bytes = log_total_bytes(g->log);
    if (catchup_pin(g) != 0 || bytes < g->snapshot.backlog_bytes) g->snapshot.backlog_bytes = bytes;
    if (bytes <= g->o.log_bytes_max) g->snapshot.backlog_bytes = 0;
}

static bool too_long_for_followers(const struct group *g)
{
    uint64_t bytes = log_total_bytes(g->log);
    uint64_t backlog = g->snapshot.backlog_bytes;
    return bytes > backlog && (bytes - backlog) / 3 > g->o.log_bytes_max;
}

static bool too_long_for_the_disk(const struct group *g)
{
    uint64_t bytes = log_total_bytes(g->log);
    log_index entries = entries_of(g);
    bool is_short = bytes <= LAG_BYTES && bytes <= g->o.log_bytes_max && entries <= LAG_ENTRIES &&
                    entries <= g->o.log_bytes_max / LOG_PAGE_BYTES;
    return !is_short && disk_fills(g);
}

/* A follower that lives and is behind keeps what it needs, and so does one that fetches a
 * checkpoint, from that on; as long as that is not out of proportion. One slow follower must not
 * fill the disks of those who lead it, one after the other. Who is behind the log's begin is helped
 * by none of it. Who doesn't lead keeps it, too: it may have to, and of three nodes the slow one may
 * be all that is left to acknowledge anything. */
static log_index pinned(const struct group *g, log_index keep)
{
    if (too_long_for_the_disk(g)) return keep;
    if (catchup_pin(g) == 0 && too_long_for_followers(g)) return keep;
    if (entries_of(g) > LIMIT_LOG_ENTRIES) return keep;
    log_index pin = catchup_pin(g); /* that entry itself stays: a leader probes with it as prev */
    if (pin != 0 && pin - 1 < keep) keep = pin - 1;
    /* An erase waits for a backup that is following the log, but not for one that is away. */
    bool archive_yields = discard_due(g) && !archive_pin_is_live(g);
    pin = log_total_bytes(g->log) > g->o.log_bytes_max || archive_yields ? 0 : archive_pin_index(g);
    if (pin != 0 && pin < keep) keep = pin;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        log_index has = core_peek_leads(g->raft) && p->acked != 0 ? p->acked : p->applied;
        bool needs = has >= log_first(g->log) && has - 1 < keep;
        if (needs && lives(g, p)) keep = has - 1;
    }
    return keep;
}

/* The last entry that may go now; below log_first: none. */
static log_index choose(const struct group *g, log_index highest)
{
    log_index first = log_first(g->log);
    uint64_t bytes = log_total_bytes(g->log), bytes_goal = bytes_max(g) / 8 * 7;
    log_index count = entries_of(g), count_goal = entries_max(g) / 4 * 3;
    log_index keep = first - 1;
    bool discard = discard_due(g);
    while (keep < highest && keep + 1 < first + STEP_ENTRIES &&
           (bytes > bytes_goal || count > count_goal || (discard && log_discarded(g->log, keep + 1)))) {
        uint64_t entry = log_bytes_at(g->log, ++keep);
        bytes -= entry < bytes ? entry : bytes;
        count--;
    }
    return pinned(g, keep);
}

bool snapshot_would_trim(const struct group *g)
{
    log_index first = log_first(g->log);
    return g->durable_index > first && over_limit(g) && choose(g, g->durable_index - 1) >= first;
}

void snapshot_check(struct group *g)
{
    update_backlog(g);
    if (g->raft == NULL || g->snapshot.armed || !over_limit(g)) return;
    if (g->durable_index <= log_first(g->log)) return;
    if (core_peek_snapshot_pending(g->raft)) return;
    g->snapshot.armed = true;
    core_peek_snapshot_arm(g->raft, true);
}

static void disarm(struct group *g)
{
    g->snapshot.armed = false;
    core_peek_snapshot_arm(g->raft, false);
}

int snapshot_take(struct group *g, struct raft_buffer **bufs, unsigned *count)
{
    log_index applied = core_peek_applied(g->raft);
    /* CONF, the other half: libraft puts its present configuration into a snapshot, committed or
     * not. */
    if (!g->snapshot.armed || core_peek_change_pending(g->raft) || applied == 0) return RAFT_BUSY;
    log_index highest = g->durable_index < applied ? g->durable_index : applied;
    log_index keep = highest == 0 ? 0 : choose(g, highest - 1);
    if (keep < log_first(g->log)) {
        disarm(g);
        return RAFT_BUSY;
    }
    g->snapshot.keep = keep;
    core_peek_snapshot_trailing(g->raft, applied - keep);
    *count = 1;
    *bufs = raft_calloc(1, sizeof **bufs);
    (*bufs)[0].len = 8;
    (*bufs)[0].base = raft_calloc(1, 8);
    return 0;
}

void snapshot_finish_put(struct group *g, struct raft_io_snapshot_put *req)
{
    log_trim(g->log, g->snapshot.keep + 1);
    req->cb(req, 0);
    CHECK_EQ(core_peek_offset(g->raft), g->snapshot.keep);
    CHECK_EQ(log_first(g->log), g->snapshot.keep + 1);
    disarm(g);
    snapshot_check(g); /* the next step; more than one a second may have come */
}

struct raft_snapshot *snapshot_describe(log_index index, log_term term, const struct conf *conf)
{
    struct raft_snapshot *s = raft_calloc(1, sizeof *s);
    s->index = index;
    s->term = term;
    members_fill(conf, &s->configuration);
    s->configuration_index = conf->index;
    s->n_bufs = 1;
    s->bufs = raft_calloc(1, sizeof *s->bufs);
    s->bufs[0].len = 8;
    s->bufs[0].base = raft_calloc(1, 8);
    return s;
}

/* A descriptor, so that the core's state stays sane; whom it is for, and what becomes of it, is
 * decided when it is sent. */
void snapshot_finish_get(struct group *g, struct raft_io_snapshot_get *req)
{
    log_term term;
    log_index index = core_peek_snapshot(g->raft, &term);
    if (g->durable_index > index) {
        index = g->durable_index;
        term = g->durable_term;
    }
    req->cb(req, snapshot_describe(index, term, &g->pump.conf), 0);
}
