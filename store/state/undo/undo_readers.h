/* undo_readers.h - keeps a message that an undo appends from the readers that have had it.
 *
 * A consumer has only one position. To pass the new message, it first turns its backlog into held
 * messages (held.h), which it still gets in order. A consumer without acks cannot hold messages, so
 * it passes the message only if it has no backlog. Thread: loop, in apply. */
#pragma once

#include "store/state/stream/backup.h"

/* What one command has done. It starts zeroed. */
struct undo_work {
    uint64_t cost;
    bool moved; /* A consumer has passed a message. */
};

/* Moves those readers past the stream's next sequence. Returns false, and passes nothing, if a
 * backlog is too long for one command; the next command continues with it. */
bool undo_readers_pass(struct stream *s, const struct backup_lost *lost, struct undo_work *work);
/* Tells the watcher of the consumers' new positions, at the end of a command. */
void undo_readers_report(struct stream *s, const struct undo_work *work);
