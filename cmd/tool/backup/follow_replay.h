/* follow_replay.h - finds a restore point, and rebuilds its state: it applies the archived entries
 * to a scratch copy of a backup, with the server's own code. Every call that fails has printed the
 * reason. */
#pragma once

#include "cmd/tool/backup/backup_view.h"

#define FOLLOW_REPLAY_LATEST "latest"

struct follow_replay {
    struct backup_folder *folder;
    struct backup_view *view; /* It must be closed even after a failure. */
    struct backup_list
        *list; /* The backup that the user has named, or zeroed; then the one used. */
    /* Results. */
    bool damaged;                      /* The latest state ends at damage. */
    const struct backup_list *earlier; /* The latest state is not that of this older cluster. */
    int64_t later_ns;                  /* The archive has more entries, up to this time; or 0. */
};

/* Without a later removal, only `last` is used. */
struct follow_watchers {
    struct state_watcher first; /* Sees the operation's entry, */
    struct state_watcher later; /* and this one the entries up to the later removal. */
    struct state_watcher last;  /* Sees the operation's entry in a second replay, */
    const int *rc;              /* unless the others have set this. */
};

/* Reads the number of an entry, with or without a # before it. */
bool follow_replay_number(const char *text, log_index *out);
/* Opens the state just before a time (typed_time.h) or an entry. FOLLOW_REPLAY_LATEST is the last
 * state of the newest cluster that has had messages, or else streams; it needs no archive. */
NODISCARD int follow_replay_until(struct follow_replay *r, const char *until);
/* Replays up to a listed delete or purge. */
NODISCARD int follow_replay_operation(struct follow_replay *r,
                                      log_index index,
                                      const struct follow_watchers *watchers);
/* Sets r->later_ns for a restore of r->list alone. */
void follow_replay_find_later(struct follow_replay *r);
