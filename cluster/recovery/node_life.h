/* node_life.h - what became of this node's disk, and how it goes on with it.
 *
 *   whole                 as it is
 *   the state is damaged  the log is there, and with it the vote: the node stays the member that it
 *                         was, and a peer's copy of the state is fetched beside the damaged one. Only
 *                         when that is here does the damaged one go aside. So any number of nodes may
 *                         heal at once, and none of it ever costs the others their majority
 *   the log is damaged    what this node promised is forgotten, and its vote is gone whatever is done
 *                         now: all is moved aside, and it joins as somebody new, who was empty
 *   nobody has a copy     nothing is changed; the log says what can be done
 *
 * A state that differs from the others' is treated as a damaged one. A damaged state that nobody replaces for a minute is tried again: damage is often a small part, and
 * is noticed each time that it is met. Thread: the loop. Source: design.md 3.5, quarantine.h. */
#pragma once

#include "cluster/recovery/boots.h"
#include "cluster/recovery/quarantine.h"

struct node_life {
    struct env *env;
    bool clustered, peers;       /* others are configured: they may have what is here */
    void (*restart)(void *ctx);  /* of the process; NULL: it can't, and fetches no state */
    void *ctx;
    struct quarantine quarantine;
    struct boots boots;
    struct mono opened;
    enum node_phase phase;
    const char *unfit_reason;  /* In PHASE_STATE_UNFIT: the text for the mark. */
    bool refusal_logged;       /* It has logged that it refuses a salvaged member. */
    struct env_worker *worker; /* writes boots */
    struct env_job job;
    struct boots writing;
    bool busy;
};

/* Opens the store by o's calls, as often as it takes. open takes the state from
 * node_life_state_dir, and sets *state_failed if the error came from the state, not the log. */
struct node_life_store {
    int (*open)(void *ctx, bool *state_failed);
    void (*close)(void *ctx); /* whatever open left */
    void *ctx;
};
/* env, clustered, peers, restart and ctx are set. E_CORRUPT: this node can't go on; it was said why. */
NODISCARD int
node_life_open(struct node_life *l, const char *store_dir, const struct node_life_store *o);
const char *node_life_state_dir(const struct node_life *l); /* a name in the quarantine's dir */
/* E_FOREIGN, with a line: something lies in the folder that isn't ours. */
NODISCARD int node_life_look_whose(const struct node_life *l);
/* The cluster removed the node that has this store: until the folder is emptied it does as one without
 * JetStream. */
bool node_life_removed(struct env *env, const char *store_dir);
/* Every ten seconds. flushed: the state is durable so far. A node that was removed starts again. */
void node_life_look(struct node_life *l, struct group *g, node_id self, log_index flushed);
/* An entry was applied that may have given this node its vote: its log counts from then on. */
void node_life_passed(struct node_life *l, const struct group *g, node_id self);
/* Enters PHASE_STATE_UNFIT, unless the node is past using its state anyway. */
void node_life_unfit(struct node_life *l, struct group *g, const char *reason);
/* In PHASE_STATE_UNFIT: hands leadership over, or restarts if another node leads. Call it when
 * leadership changes. */
void node_life_give_up(struct node_life *l, struct group *g);
/* The cluster of that peer was recovered after ours lost most of its members (raft/salvage.h). When it was
 * one of them, this node was given up: its store goes aside, and it joins as somebody new. But a cluster
 * that is at work for a while was given up by mistake, and gives way to nobody.
 * peer 0: our store is an older copy of what it was, so it forgot promises, and goes aside as well. */
void node_life_left(struct node_life *l, struct group *g, node_id peer);
/* A peer's copy of the state needs so many bytes more. Deletes what is set aside, and then the state
 * that the copy replaces; nothing, unless that is enough. The log stays, and with it the vote.
 * True: the state is in use, and must be given up first. */
bool node_life_make_room(struct node_life *l, uint64_t bytes);
/* It is empty, and others have the data that it will get. At its next start it knows that. */
void node_life_joining(struct node_life *l);
/* Enters PHASE_STOPPING. */
void node_life_stop(struct node_life *l);
/* Waits for what is being written. */
void node_life_close(struct node_life *l);
