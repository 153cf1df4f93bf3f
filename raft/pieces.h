/* pieces.h - paces the pieces of bulk work, so that no node falls behind with applying them.
 *
 * A node answers its clients from its own state. If the proposer sent each piece as soon as it had
 * applied the last one, the pieces would queue up on a slower node, and that node's clients would
 * wait behind them. So a node proposes one piece at a time, and only when its peers have applied
 * all but the last one.
 *
 * A peer that is far slower must not hold up the work. Waiting is limited to a multiple of the time
 * spent on anything else. A peer that uses that up is left out until it has caught up.
 * Thread: loop. */
#pragma once

#include "raft/group.h"
#include "raft/peers/rpc.h"

struct peer;

struct pieces {
    struct list queue;   /* Pieces that are not proposed yet. */
    uint64_t batch;      /* The batch with the piece that is not applied yet; 0 if there is none. */
    log_index last;      /* The entry of the last piece, */
    log_index before;    /* and of the one before it. */
    uint64_t credit_ns;  /* How long this node may still wait for peers. */
    struct mono counted; /* When the credit was last updated. */
    bool waits;          /* It has been waiting since then. */
};

struct pieces_peer {
    log_index wanted;   /* The peer wants reports until this node has applied that entry. */
    log_index reported; /* The last entry that was reported to it. */
    bool left_out;
};

void pieces_init(struct group *g);
void pieces_free(struct group *g);
/* Moves the proposals of the queued pieces to the end of `to`. */
void pieces_take_proposals(struct group *g, struct list *to);
/* Queues a copy of an encoded command. `proposal` may be NULL. */
void pieces_add(struct group *g, struct text command, struct proposal *proposal);
/* Reports progress to peers and proposes the next piece. Call it before propose_turn. */
void pieces_turn(struct group *g);
/* Takes RPC_APPLIED_ASK and RPC_APPLIED. */
void pieces_receive(struct group *g, struct peer *p, const struct rpc *m);
