/* election.h - when a node may stand for election.
 *
 * Detecting a lost leader needs no disk, so the election timeout grows only with the round-trip
 * time. A round of voting needs a log write on the candidate and another on each voter, so the
 * timer stands still for as long as those may take, and longer after each failed round.
 *
 * A node is *cold* from its start until it follows a leader and has an entry of that leader's term,
 * and so all entries with which that leader was elected. When all nodes are cold, one of them
 * may have been restored from a snapshot, and a plain majority could elect a leader that lacks
 * acknowledged entries. A cold candidate therefore needs the pre-vote of every voter, which only
 * the node with the newest log gets, until group_options.voter_wait_ns has passed.
 *
 * A node that is not cold, as candidate or with its pre-vote, ends the wait for missing voters. It
 * may be stale, though. So for two seconds a cold node's pre-vote counts only if all connected
 * voters grant theirs. Thread: loop. */
#pragma once

#include "raft/peers/rpc.h"

struct group;
struct peer;

struct election {
    unsigned rounds;      /* Votes that this node has cast since it last knew a leader. */
    uint64_t vote_ns;     /* When its last vote became durable, on the awake clock. */
    bool leader_seen;     /* Since this node's start. */
    bool warm;            /* False while this node is cold. */
    uint64_t waited_ns;   /* Time for which a cold majority has been connected. */
    uint64_t objected_ns; /* The awake time since which cold pre-votes are withheld, or 0. */
    struct mono transfer; /* When this node last saw or allowed a leadership transfer. */
};

/* A voter's answer to this node's current pre-vote. */
enum election_answer { ELECTION_NO_GRANT, ELECTION_COLD_GRANT, ELECTION_WARM_GRANT };

/* Adjusts the core's election timer. Call it before each tick of the core. */
void election_tick(struct group *g);
/* Notes that this node voted, for itself or another node. */
void election_voted(struct group *g);
/* Returns how long a round of voting may take once the candidate has stored its own vote. */
uint64_t election_round_ns(const struct group *g);
/* Takes RPC_VOTE_RESULT, and passes it to the core unless the rule for cold nodes withholds it. */
void election_receive(struct group *g, struct peer *p, const struct rpc *m);
