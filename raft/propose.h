/* propose.h - commands of one turn into a batch, batches into entries (group.h tells the users'
 * side).
 * Their headers: store/base/entry_header.h. Thread: loop. */
#pragma once

#include "raft/group.h"
#include "raft/origins.h"
#include "raft/window.h"
#include "store/base/entry_header.h"

struct batch;
struct peer;

struct propose {
    struct writer writer; /* the open batch, its heads' room in front */
    struct list open;     /* its proposals */
    uint32_t commands;    /* in it */
    size_t command_at;    /* Where the command begins that is being written. */
    bool told;            /* its commands were shown to `gathered` */
    struct mono opened;   /* when its first one came */
    uint64_t number_next;
    struct list kept; /* sealed and not applied, in order of their numbers */
    size_t kept_count;
    uint64_t kept_bytes;
    struct list_node
        *unsent; /* the first of kept that the present leader hasn't been given; or the head */
    node_id sent_to;
    log_term sent_term;
    struct mono sent_at;    /* progress of the oldest: applied, or sent */
    struct list pack;       /* as leader: batches that wait for an entry */
    size_t pack_bytes;
    bool paused;
    bool held; /* See propose_hold. */
    struct origins origins;
    struct window window;
    struct batch *applying;
    uint32_t command;     /* of applying: whose result is next */
    uint64_t ahead_bytes; /* payloads in the log that aren't applied yet */
};

void propose_init(struct group *g);
/* Before group_close: gives `result` to each proposal that still waits, so that its owner can free
 * it. Other nodes may yet apply these commands, so no client may hear the result. */
void propose_abandon(struct group *g, const void *result);
void propose_free(struct group *g);
/* A batch forwarded by another node, for the leader of a term; E_MALFORMED. */
NODISCARD int
propose_forwarded(struct group *g, node_id from, log_term term, uint64_t first, struct slice batch);
/* Returns the writer of the command that is open; the command begins at offset *at. */
struct writer *propose_command(struct group *g, size_t *at);
/* The number of the newest batch with commands, and whether it and all before it are applied. */
uint64_t propose_newest(const struct group *g);
bool propose_passed(const struct group *g, uint64_t number);
/* Notes that an account has stored a message (window.h). */
void propose_account(struct group *g, uint32_t account);
/* At the end of the turn: seals the open batch, gives batches to the leader, or makes entries of
 * them. */
void propose_turn(struct group *g);
/* The link to a peer went down or came up: what it was given may be lost. */
void propose_link(struct group *g, node_id peer);
/* A peer has connected again, so its reads wait for its first batch (read_ask.first_batch). If that
 * is in no entry yet, the leader drops the peer's batches instead, because a pause could keep them
 * waiting. A peer that has not restarted sends them again. */
void propose_relinked(struct group *g, struct peer *peer);
/* We lead, in a new term; or no longer. */
void propose_leadership(struct group *g);
/* The state machine has applied one entry. */
void propose_entry_applied(struct group *g);
/* Now and then: was the oldest batch lost on the way? */
void propose_check(struct group *g);
