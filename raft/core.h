/* core.h - the inside of a group: what its files share. Nothing outside raft/ includes it. */
#pragma once

#include "raft/catchup/catchup.h"
#include "raft/catchup/delegate.h"
#include "raft/catchup/snapshot.h"
#include "raft/clock.h"
#include "raft/election.h"
#include "raft/group.h"
#include "raft/guard.h"
#include "raft/handover.h"
#include "raft/history_file.h"
#include "raft/io.h"
#include "raft/libraft/core_peek.h"
#include "raft/libraft/handles.h"
#include "raft/libraft/members.h"
#include "raft/log/log.h"
#include "raft/membership.h"
#include "raft/peers/lease.h"
#include "raft/peers/pace.h"
#include "raft/peers/peer_stream.h"
#include "raft/peers/rpc.h"
#include "raft/peers/survivors.h"
#include "raft/pieces.h"
#include "raft/propose.h"
#include "raft/pump.h"
#include "raft/read_index.h"
#include "raft/receive.h"
#include "raft/uptime.h"

/* Settings (raft.md 6, measured there). */
#define CORE_TICK_MS 10
#define CORE_ELECTION_MS 300
#define CORE_HEARTBEAT_MS 75
#define CORE_SNAPSHOT_MS 10000
#define CORE_STALL_NS (60 * NS_PER_MS) /* A tick that is later than this was a stall. */

/* A node that we have a reason to know: it is here, was a moment ago, or is a member. */
struct peer {
    struct list_node node;
    struct group *group;
    node_id id;
    char address[CONF_ADDRESS_BYTES]; /* for the core; members' come from the configuration */
    uint32_t level; /* the highest feature level that it speaks */
    bool up;
    bool remote; /* It is at a second site. */
    struct mono heard;
    struct mono left;      /* when its link ended last; before that, when the group was opened */
    struct mono caught_up; /* until then it may lack what it missed while it was away */
    log_index acked;   /* as leader: highest index acknowledged in this term */
    log_index applied; /* as it said last; 0: nothing yet */
    log_index stashed; /* an acknowledgement kept from the core (FIG8) */
    struct read_ask ask;
    struct lease_peer lease;
    uint64_t offered;    /* the checkpoint it was offered last; 0: none */
    struct mono refills; /* when it said last that its state is damaged; 0: never */
    struct delegation delegation;
    bool malformed_told; /* said once */
    struct stream stream;
    struct membership_peer member;
    struct clock_peer clock;
    struct pace_peer pace;
    struct pieces_peer pieces;
    struct survivors_peer survivors;
    enum election_answer answer;
};

struct group {
    struct group_options o;
    char *dir; /* The memory of o.dir. */
    struct env *env;
    struct log *log;
    node_id self;
    bool started;
    bool quiet;      /* the message in the core's hands wants no acknowledgement */
    bool inside;     /* a call into the core is on the stack: nothing may call into it again */
    bool restarting; /* the core stands still until the log is idle (CONF) */
    bool adopting;   /* it stands still for good: a checkpoint takes the place of log and state */
    bool closing;
    bool superseded;   /* See sole_voter.h. */
    struct raft *raft; /* NULL before group_start, and while restarting */
    struct io io;
    struct handles handles;
    struct pump pump;
    struct propose propose;
    struct reads reads;
    struct lease lease;
    struct guard guard;
    struct snapshot snapshot;
    struct catchup catchup;
    struct handover handover;
    struct membership membership;
    struct clock clock;
    struct uptime uptime;
    struct pace pace;
    struct pieces pieces;
    struct election election;
    struct history_file history;
    struct stats_histogram commit_times, apply_times; /* See group_times. */
    struct list peers;
    log_term durable_term; /* where the store stands */
    log_index durable_index;
    log_index committed; /* never falls, also over a restart of the core */
    node_id told_leader; /* what on_leader was told last */
    log_term told_term;
    bool told_self;
    struct env_timer tick;
    struct env_defer turn;
    struct mono tick_due, keepalive_due, check_due;
    struct mono opened;
};

static inline bool group_running(const struct group *g)
{
    return g->raft != NULL && !g->restarting && !g->closing && !g->adopting;
}

static inline bool group_has_level(const struct group *g, uint32_t level)
{
    return g->o.sm.level != NULL && g->o.sm.level(g->o.sm.ctx) >= level;
}

static inline bool group_awaits_checkpoint(const struct group *g)
{
    return g->o.phase == PHASE_AWAITING_CHECKPOINT;
}

/* All entries into the core end here: what libraft needs done outside of it (raft.md 2.14). */
void group_after(struct group *g);
/* Runs the end of the turn: batches, rounds, streams. */
void group_wake(struct group *g);
struct peer *group_peer(const struct group *g, node_id id); /* NULL: unknown */
struct peer *group_peer_make(struct group *g, node_id id);  /* never for ourselves */
bool group_is_remote(const struct group *g, node_id id);
/* What it calls itself now, or else as it was added. */
const char *group_member_name(const struct group *g, const struct core_server *s);
/* Ends the core and starts it again from the log, once that is idle. */
void group_restart_core(struct group *g);
