/* subject_buckets.h - the subject layout of feature levels 1 to 3: pages by linear hashing.
 *
 * Until the cluster reaches level 4 a node may be downgraded, or send its checkpoint to an older
 * node, so the store keeps writing this layout. After that, upgrade.c moves the buckets into the
 * ordered index in ascending order. Each subject is in exactly one of the two.
 * Thread: loop. Source: store.md 9; Litwin, Linear hashing, 1980. */
#pragma once

#include "store/subjects/subject_index.h"

struct subject_buckets {
    struct subject_page **dir; /* Resident pages by bucket. */
    uint32_t dir_max;
    uint32_t count; /* Buckets; 0 if the stream has only the ordered index. */
    uint32_t moved; /* The buckets below this one are in the ordered index. */
};

/* Drops all pages and forgets all buckets. */
void subject_buckets_close(struct store_stream *ss);
/* Finds the subject's bucket. Returns false if the subject belongs to the ordered index. */
static inline bool
subject_buckets_locate(const struct subject_buckets *b, uint64_t hash, uint32_t *bucket)
{
    if (b->count == 0) return false;
    uint64_t whole = UINT64_C(1) << (31 - __builtin_clz(b->count));
    uint64_t upper = hash & (2 * whole - 1);
    *bucket = (uint32_t)(upper < b->count ? upper : hash & (whole - 1));
    return *bucket >= b->moved;
}
/* Reads the page on the loop if it isn't resident. */
struct subject_page *subject_buckets_page(struct store_stream *ss, uint32_t bucket);
struct subject_edit
subject_buckets_edit(struct store_stream *ss, uint32_t bucket, uint64_t hash, struct text subject);
void subject_buckets_commit(struct store_stream *ss, struct subject_edit e);
/* Moves the lowest remaining bucket into the ordered index. */
void subject_buckets_move(struct store_stream *ss);

/* Returns true if subject_buckets_page would not read, or the bucket is gone. */
bool subject_buckets_resident(const struct store_stream *ss, uint32_t bucket);
/* Reads a bucket's record, which stays empty if there is none. Thread: any.
 * Errors: E_CORRUPT, E_IO. */
NODISCARD int
subject_buckets_read(struct kv *kv, struct key_stream id, uint32_t bucket, struct slice *out);
/* Caches that record unless the page is resident. No flush may have completed since the read. */
void subject_buckets_adopt(struct store_stream *ss, uint32_t bucket, struct slice record);
/* Adds a record's rows to an empty page. Errors: E_CORRUPT, E_VERSION. */
NODISCARD int subject_buckets_decode(struct subject_page *p, struct text record);
