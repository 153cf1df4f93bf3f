/* snapshot.h - a snapshot of our own is a permission to trim (raft.md 4.1): the core forgets the
 * head of its log, ours is recorded as trimmed. State never travels this way. Thread: loop. */
#pragma once

#include "raft/catchup/archive_pin.h"
#include "raft/group.h"

struct conf;
struct peer;
struct raft_buffer;
struct raft_io_snapshot_get;
struct raft_io_snapshot_put;
struct raft_snapshot;

struct snapshot {
    bool armed;     /* the core may take one */
    log_index keep; /* last entry to drop */
    uint64_t backlog_bytes; /* The log's least size since a checkpoint last pinned it. */
    struct archive_pin archive;
};

/* Arms when the log is over its limits and the store no longer needs its head. */
void snapshot_check(struct group *g);
/* Would the next entry that is applied shorten the log? Nothing else does. */
bool snapshot_would_trim(const struct group *g);
/* It is connected, maybe again. */
void snapshot_peer_up(struct group *g, struct peer *p);
/* fsm->snapshot: libraft's codes. */
int snapshot_take(struct group *g, struct raft_buffer **bufs, unsigned *count);
/* The core's requests, in a later turn. */
void snapshot_finish_put(struct group *g, struct raft_io_snapshot_put *req);
void snapshot_finish_get(struct group *g, struct raft_io_snapshot_get *req);
/* Returns a snapshot without data: its one buffer is only there because libraft wants one. */
struct raft_snapshot *snapshot_describe(log_index index, log_term term, const struct conf *conf);
