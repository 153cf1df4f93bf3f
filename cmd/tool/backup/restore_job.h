/* restore_job.h - one run of `gannet restore`: what it asks the target, and how it sends a stream.
 * Every call that fails has printed the reason. */
#pragma once

#include "cmd/tool/backup/follow_replay.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/restore_client.h"

struct restore_job {
    struct tool_login login;
    const char *dir, *name, *key_file;
    const char *until, *as;
    log_index undo;
    struct command_line_list accounts, streams;
    bool resume, no_jwts, replace, trim, dry_run;
    size_t replaced; /* Streams of the target that the restore deletes. */
    struct backup_folder folder;
    struct backup_list list;
    struct backup_view view;
    struct follow_replay replay;
    struct tool_client client;
    struct restore_client restore;
    struct progress progress;
    size_t kept;    /* Streams that an earlier run completed. */
    size_t changed; /* Streams that the target has, but without all that the backup has. */
    uint64_t level; /* The target's feature level. */
};

/* The answer to ACCOUNT.RESTORABLE. */
struct restore_target {
    uint64_t level, streams, messages, consumers;
    uint64_t all_messages, all_consumers;
    int64_t created; /* 0 if the stream is absent or unfinished. */
    bool jetstream;
    bool counted; /* `messages` and `consumers` are those of the backup that the stream has. */
    bool policies_differ; /* The node's config has other policies than those in effect. */
    struct text policies, error;
    struct json_in_list nodes; /* Texts: the cluster ids that a backup of the target may have. */
    /* For an undo. */
    bool undo_whole, closed;
    uint64_t undo_done, undo_added;
    struct json_in_list consumer_configs; /* Texts. */
};

NODISCARD int restore_job_connect(struct restore_job *j);
/* Returns the stream's name at the target. */
struct text restore_job_name(const struct restore_job *j, const struct stream *s);
/* Asks about a stream, or about the cluster if that is NULL. `undo` is the id of a mark, or 0. */
NODISCARD int restore_job_ask(struct restore_job *j,
                              const struct stream *s,
                              uint64_t undo,
                              struct restore_target *out);
/* Fails if the target's policies would delete messages of these streams, unless --trim allows it.
 */
NODISCARD int
restore_job_check_limits(struct restore_job *j, struct stream **streams, size_t count);
/* Returns true if the streams wait for restore_job_swap. */
bool restore_job_stages(const struct restore_job *j);
/* Sends a whole stream. `undo` is the id of the undo that does so, or 0. */
NODISCARD int restore_job_send(struct restore_job *j, struct stream *s, uint64_t undo);
/* Begins to send records of COMMAND_UNDO, for the stream that was created then. j->restore must be
 * freed even if this fails; the client then has the reason. */
NODISCARD int
restore_job_begin_undo(struct restore_job *j, const struct stream *s, int64_t created_ns);
/* Puts all staged streams of the view in place. */
NODISCARD int restore_job_swap(struct restore_job *j);
