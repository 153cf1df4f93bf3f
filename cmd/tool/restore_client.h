/* restore_client.h - a stream comes to a Gannet as a restore: records of a backup in, chunks out.
 * It appears there when all is there, or not at all. Thread: the caller's. */
#pragma once

#include "cmd/tool/tool_client.h"
#include "store/base/arena.h"

struct restore_client {
    struct tool_client *to;
    struct writer out;    /* records that aren't sent yet: backup_put_* (store/state/stream/backup.h) */
    struct writer framed; /* the chunk that is sent */
    struct text chunks;   /* where they go */
    struct text refusal;  /* The JSON of the error, if the server has refused to begin. */
    bool begun;           /* the stream of frames */
    uint64_t last_seq;    /* What the server has from an earlier attempt. */
    uint64_t level;       /* The server's feature level; 0 before version 0.4.0. */
    unsigned unanswered;
    int64_t sent_ms; /* when the last chunk went */
    struct arena answers;
};

struct restore_request {
    const char *stream;
    struct text config;  /* JSON. */
    struct text account; /* For the system account; empty for the client's own. */
    int64_t resume;      /* The source stream's time of creation (broker/js/api/restore.c), or 0. */
    struct text limits;  /* The account's limits at the source, for the system account; or empty. */
    int64_t replaces;    /* The system account may have the stream of this time of creation replaced. */
    bool no_subjects;    /* The stream does not get its name as its subject. */
    bool staged, undo;   /* See broker/js/api/restore.c. */
};

/* All calls fail as those of tool_client do, with E_DENIED if the server refuses, and E_EXISTS if
 * it has that stream. The client must be freed even if this call fails. */
NODISCARD int restore_client_begin(struct restore_client *r,
                                   struct tool_client *to,
                                   const struct restore_request *request);
/* Sends what has gathered in out, as far as it makes whole chunks, or has waited for a second. */
NODISCARD int restore_client_flush(struct restore_client *r);
/* Sends all that has gathered, and waits until the server has applied it. */
NODISCARD int restore_client_sync(struct restore_client *r);
/* Does that if nothing was sent for a second, so that the server keeps waiting for more. */
NODISCARD int restore_client_keep_alive(struct restore_client *r);
/* Sends the rest and completes the stream. Without an end record it pauses a resumable restore. */
NODISCARD int restore_client_end(struct restore_client *r);
void restore_client_free(struct restore_client *r);
