/* undo_lost.h - finds the messages that an operation removes, while the stream still has them.
 *
 *   in an object store  each object that loses its description or a chunk, as one group
 *   in a bucket         each key that loses its last message, with its history
 *   elsewhere           each message
 *
 * The same operation always gives the same messages in the same order. */
#pragma once

#include "store/base/arena.h"
#include "store/base/map.h"
#include "store/state/state.h"
#include "store/state/stream/backup.h"

struct undo_object {
    struct text name;
    struct text chunks; /* The subject of its data. */
    uint64_t chunk_count;
    bool deleted;
};

/* Decodes the description of an object. Returns false for any other message. */
bool undo_lost_read_object(struct arena *a,
                           struct text subject,
                           struct text body,
                           struct undo_object *out);

/* The keys and objects that were written after an operation, and that later ones have removed. The
 * live stream no longer shows that they have a newer value. */
struct undo_later {
    int64_t since_ns;    /* The time of the operation. */
    struct map watched;  /* Its streams, by a hash of account and name. */
    struct map changed;  /* For those that have such keys, the last entry that removed one. */
    struct map subjects; /* By a hash of that hash and the subject. */
    struct arena arena;
};

/* Each takes a stream just before a removal: first those of the operation, then the later ones. */
void undo_later_watch(struct undo_later *l, const struct stream *s);
/* Errors: E_CORRUPT. */
NODISCARD int
undo_later_note(struct undo_later *l, struct stream *s, const struct state_removal *removal);
/* Returns the last entry that has removed such a key of the stream, or 0. */
log_index undo_later_changed(const struct undo_later *l, const struct stream *s);
void undo_later_free(struct undo_later *l);

struct undo_lost {
    struct stream *stream;
    const struct state_removal *removal;
    const struct undo_later *later;
    uint64_t id;
    int64_t live_created_ns; /* Identifies the stream that gets the messages. */
    /* Gets each message. An error ends the search. */
    int (*take)(struct undo_lost *u, const struct backup_lost *lost);
    /* Results. */
    uint64_t messages, groups;
    uint64_t outdated;  /* The groups that `later` has. */
    bool marked_before; /* It removes the chunks of an object that has its delete marker already. */
    const char *unit;   /* What the groups are: "objects", "keys" or "messages". */
};

/* Returns false for a rollup that deletes no object: it is an ordinary write. */
bool undo_lost_is_loss(struct stream *s, const struct state_removal *removal);
/* Errors: E_CORRUPT, or that of `take`. */
NODISCARD int undo_lost_each(struct undo_lost *u);
