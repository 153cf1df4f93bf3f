/* archive_pin.h - keeps the log for `gannet backup --follow`.
 *
 * The tool tells one node how far its archive reaches, and that node tells its peers, so that the
 * tool can continue at any of them. A node keeps the later entries within the limits that apply to
 * an absent member. After a restart, the node recalls the position from the state
 * (store/state/common/backup_note.h). Thread: loop. */
#pragma once

#include "raft/peers/rpc.h"

struct group;
struct log;
struct peer;

struct archive_pin {
    log_index index;      /* The archive's last durable entry. */
    int64_t time_ns;      /* It has every change up to this wall time; 0: no archive is known. */
    struct mono heard;    /* The time of that report. */
    struct mono recalled; /* The time of the first archive_pin_recall with a recent position. */
    struct mono told;     /* The time at which this node last told its peers. */
};

/* Takes the tool's report. */
void archive_pin_report(struct group *g, log_index index, int64_t time_ns);
/* Takes the position that the state has, unless a report has come since this node started. */
void archive_pin_recall(struct group *g, log_index index, int64_t time_ns);
/* Returns the time_ns of the last report that any node got, or 0. */
int64_t archive_pin_time(const struct group *g);
/* Returns the log, for reading the entries that are applied. */
struct log *archive_pin_log(const struct group *g);

/* Takes RPC_ARCHIVED. */
void archive_pin_receive(struct group *g, struct peer *p, const struct rpc *m);
/* Returns the entry that the log must keep, with all later ones; 0: none. */
log_index archive_pin_index(const struct group *g);
/* Returns true if the tool is reading from any node. */
bool archive_pin_is_live(const struct group *g);
/* Returns true if the tool is reading from this node. */
bool archive_pin_is_read(const struct group *g);
