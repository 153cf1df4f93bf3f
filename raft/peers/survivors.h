/* survivors.h - before a failover, fetches the entries that the surviving nodes have and this node
 * lacks. There is no leader then, so the survivor with the newest log sends them in its place.
 *
 * That is as safe as a late message from the leader that wrote the survivor's last entry: the
 * survivor's log is a beginning of that leader's. The survivor commits nothing. Thread: loop. */
#pragma once

#include "raft/peers/rpc.h"

struct group;
struct peer;

struct survivors_peer {
    /* At the node that fetches. */
    struct mono asked;    /* The time of the question that awaits its answer; 0: none does. */
    struct mono answered; /* The time of the last answer. */
    log_index first, last;
    log_term last_term;
    log_index agreed; /* The entry after which the survivor is to send; 0: this node's last. */
    /* At the survivor. */
    log_index sent;
    uint64_t credit_bytes; /* What it may still send for the last question. */
};

enum survivors_state {
    SURVIVORS_DONE,     /* No connected node has a newer log. */
    SURVIVORS_FETCHING, /* Call again soon. */
    SURVIVORS_STUCK,    /* One has a newer log, and cannot send it. */
};

/* Takes the next step. Unless it is done, sets *name to the survivor that it waits for. */
enum survivors_state survivors_fetch(struct group *g, const char **name);

/* Takes RPC_SURVIVOR_ASK and RPC_SURVIVOR_LOG. */
void survivors_receive(struct group *g, struct peer *p, const struct rpc *m);
/* Sends the entries that the peer has asked for. Returns false if it has asked for none. */
bool survivors_send(struct peer *p);
