/* group.h - one Raft group: consensus by libraft's core, log and guards ours (raft.md).
 * The face of raft/. Thread: loop. */
#pragma once

#include "raft/log/log.h"
#include "raft/phase.h"
#include "raft/sm.h"
#include "raft/transport.h"
#include "store/base/env.h"
#include "store/base/writer.h"

struct group;

struct group_member {
    node_id id;
    char name[256]; /* server name */
    bool voter;
    bool away;  /* ours: there is no link to it */
    bool waits; /* ours: it will be a voter, or its vote is not committed yet (membership.h) */
    bool remote; /* It is at a second site (membership.h). Only group_members sets this. */
};
/* A copy of the replicated state as of one entry. */
struct group_checkpoint {
    uint64_t id; /* one in the world; 0: none */
    log_index index;
    log_term term;
    /* config_*: the configuration as of index. In an adopt record incarnation is that of the log it
     * belongs to, so that it means nothing to another. */
    struct log_facts config;
};
/* SEAM: who makes and moves checkpoints (cluster/recovery/node_catchup.c). Without make none is offered, without
 * fetch none is taken. Nothing of it may call back into the group from inside. */
struct group_catchup {
    void *ctx;
    /* A follower needs a newer checkpoint than we have: group_checkpoint_made says when there is
     * one. Asked again as long as it is needed. */
    void (*make)(void *ctx);
    /* This node's log is too old: source holds a checkpoint at index. Returns the index of what is
     * being fetched now, maybe another one (its source lives), 0: nothing. The same offer comes
     * again and again. group_checkpoint_fetched says when all of it is here and durable. */
    log_index (*fetch)(void *ctx, node_id source, uint64_t id, log_index index);
    /* What is fetched, or was, isn't needed any more. */
    void (*stop)(void *ctx);
    /* The group stands still, for good: make the record durable that this checkpoint is the state
     * from now on, then start this process again, with the record in group_options.adopt. */
    void (*adopt)(void *ctx, const struct group_checkpoint *c);
};
struct group_options {
    struct env *env;
    const char *dir;
    uint64_t identity; /* see log_options */
    const char *name;  /* this server's; NULL: as the configuration has it */
    struct sm sm;
    struct transport transport;
    uint64_t log_bytes_max; /* while a member is away; default min(16 GiB, 20 % of the disk) */
    uint64_t cache_bytes;
    uint64_t deferred_sync_ns; /* See log_options. */
    uint64_t absent_ns;     /* After this a member counts as gone for good; default ten minutes. */
    uint64_t voter_wait_ns; /* The wait for missing voters after all were down (election.h). */
    bool count_outages; /* Time without a leader counts for deadlines too. */
    bool read_leases;   /* This node takes part in read leases (lease.h). */
    bool rejoin; /* This node was removed, and asks to be added again under its old id. */
    bool remote; /* This node is at a second site. */
    /* After a failover: the epoch in which this node became the only member. If the log ends in an
     * earlier one, group_start appends that change (salvage.h). Otherwise 0. */
    uint32_t failover_epoch;
    struct group_catchup catchup;
    /* The record of a checkpoint that was adopted; the state machine holds it already. Must outlive
     * group_start. NULL: none. Harmless when it was heeded before. */
    const struct group_checkpoint *adopt;
    /* The node's recovery phase at its start. Only PHASE_AWAITING_CHECKPOINT changes what the
     * group does (raft/catchup/catchup.h). */
    enum node_phase phase;
    /* In that phase: the entry that the corrupt state had reached. The log must reach it, too. */
    log_index state_index;
    /* We became leader and have applied an entry of our own term; or lost it; or the leader (0:
     * none) changed. */
    void (*on_leader)(void *ctx, node_id leader, log_term term, bool self);
    /* As leader: the commands of a batch that will be in the log, in the log's order; and when an
     * entry is about to be made: what is proposed from within the second goes into the same one, or
     * comes behind it. calm: nothing before this batch is still to be applied. May be NULL. */
    void (*gathered)(void *ctx, struct text commands, bool calm);
    void (*gathered_all)(void *ctx);
    /* Commands that have waited for seconds while there was no leader, or another one than we knew.
     * Their clients have given up, and others have written since: what must not come so late is
     * made void, in place and with the same length. May be NULL. */
    void (*outdated)(uint8_t *commands, size_t bytes);
    void *ctx;
};

/* Loads log and meta, checks libraft's version. Not started: no ticks, no messages. */
NODISCARD int group_open(const struct group_options *o, struct group **out);
bool group_is_empty(const struct group *g); /* no configuration: must be bootstrapped or joined */
const struct log_facts *group_facts(const struct group *g);
/* Durable before it returns; only before group_start. The origin incarnation is facts.boots then.
 */
NODISCARD int group_facts_store(struct group *g, const struct log_facts *facts);
/* Writes the first configuration, the same on every member, durably; blocking. */
NODISCARD int
group_bootstrap(struct group *g, node_id self, const struct group_member *members, size_t count);
/* Reads the log again and again, so many bytes a second (0: doesn't); only once. */
void group_scrub(struct group *g, uint64_t bytes_per_second);
/* Starts ticking as `self`. Empty: it has no vote, and asks its peers to be added (membership.h).
 */
NODISCARD int group_start(struct group *g, node_id self);
/* Hands leadership over (up to 3 s), to `wanted` or, 0, to anyone; then done, which may be NULL. */
void group_handover(struct group *g, node_id wanted, void (*done)(void *ctx), void *ctx);
/* Returns true if a user outside the system account may ask for a handover now: this node has
 * neither seen nor allowed one for a minute. */
bool group_allow_user_transfer(struct group *g);
/* Waits until the log is idle and frees everything; done last. */
void group_close(struct group *g);

bool group_leads(const struct group *g);     /* leader, own-term entry applied */
node_id group_leader(const struct group *g); /* 0: none known */
log_term group_term(const struct group *g);
/* 1, and one more for each time that the cluster was recovered (salvage.h); 0: empty. */
uint32_t group_epoch(const struct group *g);
log_index group_applied(const struct group *g);
log_index group_committed(const struct group *g);
log_index group_log_first(const struct group *g); /* the oldest entry kept */
uint64_t group_log_bytes(const struct group *g);
/* Returns by how much the oldest write to the log has outlasted what the disks of a majority of
 * other voters need. Stalls of this process do not count. */
uint64_t group_log_overdue_ns(const struct group *g);
/* Durations in ns. */
struct group_times {
    const struct stats_histogram *sync;   /* Writing and syncing one batch of the log. */
    const struct stats_histogram *commit; /* From proposing a batch here until it is applied here. */
    const struct stats_histogram *apply;  /* Applying one run of committed entries. */
    uint64_t writing;    /* The age of the oldest write to the log in flight; 0 if there is none. */
    uint64_t usual_sync; /* Twice the time that a majority of the other voters need for a sync. */
    uint64_t deferred_sync; /* See log_options. */
};
struct group_times group_times(const struct group *g);
/* As log_full, and nothing of it can be trimmed. */
bool group_log_full(const struct group *g);
/* How long the state machine has refused the next entry (E_AGAIN); 0: it doesn't. */
uint64_t group_apply_waiting_ns(const struct group *g);
/* By the names that they have now: one that was alone at first may have got another one since. */
size_t group_members(const struct group *g, struct group_member *out, size_t max);
/* The members as they were bootstrapped; 0: empty, or forgotten, since the log was trimmed behind
 * a change. Before group_start, too. */
size_t group_first_members(const struct group *g, struct group_member *out, size_t max);
/* As leader: the member goes as soon as those who stay are enough; after half a minute, or when
 * leadership is lost, that is forgotten: say it again until group_members doesn't have it. The
 * leader itself hands over first. E_NOTLEADER, E_NOTFOUND. */
NODISCARD int group_member_remove(struct group *g, node_id id);
/* Reports a member that is down and that this node's routes no longer name; 0 if there is none.
 * The leader removes a member that a majority of the voters reports. */
void group_absent(struct group *g, node_id id);
/* Also while a configuration without it isn't applied here yet. */
bool group_has_member(const struct group *g, node_id id);
/* The configuration since which this node is no member any more; 0: it is, or may become one. */
log_index group_removed(const struct group *g);
/* Returns true if this node has seen a leader since its start. */
bool group_leader_seen(const struct group *g);
struct group_peer_status {
    node_id id;
    log_index match;
    log_index committed; /* As it reported last. */
    bool up;
    uint64_t silent_ns; /* since it was heard; 0: never, as tools read it */
    uint64_t rtt_ns;    /* Round-trip time; 0 if unknown. */
    uint64_t sync_ns;   /* Duration of its last log write; 0 if unknown. */
};
size_t group_peers(const struct group *g, struct group_peer_status *out, size_t max);

/* ---- proposals ----
 * Commands gather in this node's open batch until the end of the loop's turn; then the batch goes
 * to the leader, wherever it is, and is sent again to the next one until it is applied: once, in
 * order. There is no error: the callback comes with the state machine's result, when this node
 * applied it; or from propose_abandon. propose_open gives a writer with room for `bytes`;
 * write one whole command, then close it. Nothing else may be called between the two. */
struct proposal {
    struct list_node node;
    uint32_t command; /* ours: its place in the batch */
    void (*done)(struct proposal *p,
                 const void *result); /* result: as the state machine gives it */
};
struct writer *propose_open(struct group *g, size_t bytes_max);
void propose_close(
    struct group *g,
    struct proposal *p); /* p == NULL: result not wanted; else the caller's until done */
/* As propose_close, for the next piece of bulk work. It waits until the peers keep up (pieces.h), so
 * commands that are proposed later may be applied before it. */
void propose_close_piece(struct group *g, struct proposal *p);
/* Bytes in batches that aren't applied yet; hold publishers back above a budget. */
uint64_t propose_outstanding(const struct group *g);
/* Returns the outstanding bytes beyond which more only lengthen the queue (window.h). */
uint64_t propose_window(const struct group *g);
/* While paused a leader makes no entries of commands: they wait. Elections go on, and reads,
 * which then don't wait for their `own` batches. */
void propose_pause(struct group *g, bool paused);
/* While held, this node's own batches are not given to a leader. */
void propose_hold(struct group *g, bool held);
/* From the state machine's watcher, while it applies a batch of this node and incarnation. */
void propose_batch(struct group *g, uint64_t number);
void propose_result(struct group *g, const void *result);
uint64_t propose_incarnation(const struct group *g);

/* ---- linearizable reads (ReadIndex) ---- */
struct read_index {
    struct list_node node;
    uint64_t own;    /* It also sees this node's batches up to this one (propose_newest); or 0. */
    log_index index; /* ours: what must be applied first; before a round, by the lease */
    void (*done)(struct read_index *r); /* this node has applied all that was acknowledged before
                                           read_index_start */
};
void read_index_start(struct group *g,
                      struct read_index *r); /* waits as long as it takes for a leader */
void read_index_cancel(struct read_index *r);
/* Reads since the start, by what told this node the index that they had to see. */
struct read_counts {
    uint64_t by_lease, by_round;
};
struct read_counts read_index_counts(const struct group *g);

/* ---- checkpoints (raft.md 4.2) ---- */

/* A checkpoint is being made at index and term, which the store is at, durably: fills in the
 * configuration, and keeps the log from there on. */
void group_checkpoint_fill(struct group *g, struct group_checkpoint *c);
/* It is ready to be fetched from this node; offered to whoever waits. */
void group_checkpoint_made(struct group *g, const struct group_checkpoint *c);
/* It was dropped, or its making failed. */
void group_checkpoint_gone(struct group *g);
/* Notes that the making of this node's checkpoint has advanced. */
void group_checkpoint_progress(struct group *g);
/* As follower: asks the leader for another source, because this one hangs or sent bad files. */
void group_checkpoint_failed(struct group *g, node_id source);
/* Returns true if peers are connected and none of them could make a checkpoint. */
bool group_peers_are_stateless(const struct group *g);
/* As follower: all of what catchup.fetch was called for is here, verified and durable. */
void group_checkpoint_fetched(struct group *g, const struct group_checkpoint *c);

/* Did source offer its checkpoint for the present leader? Then both have a state, and are here. */
bool group_checkpoint_delegated(const struct group *g, node_id source);

/* Returns how long this node has awaited a checkpoint without an offer; 0 if it awaits none. */
uint64_t group_unoffered_ns(const struct group *g);

/* ---- from the transport ---- */
void group_recv(struct group *g, node_id from, enum transport_lane lane, struct slice message);
/* What its handshake proved, and the highest feature level that it speaks: only a peer with a name
 * can become a member. Before group_peer_up. */
void group_peer_named(struct group *g, node_id peer, const char *name, uint32_t level);
/* Records whether the peer is at a second site. */
void group_peer_remote(struct group *g, node_id peer, bool remote);
void group_peer_up(struct group *g, node_id peer);
/* It says how far its state is: followers keep the log of who is slow by that. */
void group_peer_applied(struct group *g, node_id peer, log_index index);
/* dead: its kernel closed the connection (process gone), a hint to elect at once. */
void group_peer_down(struct group *g, node_id peer, bool dead);
/* ---- from the state machine ---- */
void group_sm_ready(struct group *g);
/* The store is durable at index: the log below may be trimmed. */
void group_sm_durable(struct group *g, log_index index, log_term term);
