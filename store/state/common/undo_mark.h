/* undo_mark.h - how far each `gannet restore --undo` has come in a stream. The stream stores the
 * marks with the messages that were put back, so a repeated undo adds no message twice.
 *
 * As bytes, a mark is its four members as u64. Thread: the state's. */
#pragma once

#include "store/base/writer.h"
#include "store/state/stream/stream.h"

#define UNDO_MARK_MAX 4096         /* A stream forgets its oldest mark beyond this number. */
#define UNDO_MARK_WHOLE UINT64_MAX /* As `done`: the undo has restored the whole stream. */

struct undo_mark {
    uint64_t id;         /* The identity of the operation that is undone. */
    uint64_t done;       /* The lost messages that were put back or left out. */
    uint64_t added;      /* Those that were put back. */
    stream_seq last_put; /* The new sequence of the last one; 0 if it was left out. */
};

/* Returns the stream's mark, or an empty one with that id. */
struct undo_mark undo_mark_get(const struct stream *s, uint64_t id);
void undo_mark_set(struct stream *s, const struct undo_mark *mark);
void undo_mark_put(struct writer *w, const struct undo_mark *mark);
/* Returns all marks of the stream as bytes. */
struct text undo_mark_all(const struct stream *s);
/* Sets each mark in the bytes. Returns false if they are malformed. */
bool undo_mark_add_all(struct stream *s, struct text marks);
