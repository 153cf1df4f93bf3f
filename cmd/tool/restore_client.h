/* restore_client.h - a stream comes to a Gannet as a restore: records of a backup in, chunks out.
 * It appears there when all is there, or not at all. Thread: the caller's. */
#pragma once

#include "cmd/tool/tool_client.h"
#include "store/base/arena.h"

struct restore_client {
    struct tool_client *to;
    struct writer out;    /* records that aren't sent yet: backup_put_* (store/state/backup.h) */
    struct writer framed; /* the chunk that is sent */
    struct text chunks;   /* where they go */
    bool begun;           /* the stream of frames */
    unsigned unanswered;
    uint64_t sent_ns; /* when the last chunk went */
    struct arena answers;
};

/* Errors of all: as tool_client's, with its words; E_DENIED: the server refuses. config: JSON. To
 * be freed also when it fails. */
NODISCARD int restore_client_begin(struct restore_client *r,
                                   struct tool_client *to,
                                   const char *stream,
                                   struct text config);
/* Sends what has gathered in out, as far as it makes whole chunks, or has waited for a second. */
NODISCARD int restore_client_flush(struct restore_client *r);
/* All is in out. 0: the stream is there. */
NODISCARD int restore_client_end(struct restore_client *r);
void restore_client_free(struct restore_client *r);
