/* subject_cache.h - what literal subjects reach, kept while it stays true. Bounded: sets of four
 * entries, and a budget for what they point at. Each account has one, so it starts small.
 *
 * A subscription to a literal subject drops that one entry. One with wildcards moves a generation:
 * of all, or, where its first one or two tokens are literal (`_INBOX.x.*`), of the subjects that
 * share them; so clients that come and go don't empty the cache. A subject gets in at its second
 * sight: acks and inboxes, each published once, would only push out what is used. Thread: loop. */
#pragma once

#include "broker/core/subject_trie.h"

#define SUBJECT_CACHE_SETS_MIN 64
#define SUBJECT_CACHE_SETS_MAX 1024
#define SUBJECT_CACHE_WAYS 4
#define SUBJECT_CACHE_SEEN 16384
#define SUBJECT_CACHE_POINTERS_MAX (1u << 20) /* 8 MiB an account */

struct cache_entry {
    uint64_t hash, generation;
    struct matches *matches;
    uint32_t bucket_one, bucket_two;
    size_t subject_bytes;
    char subject[];
};
struct cache_set {
    struct cache_entry *ways[SUBJECT_CACHE_WAYS];
    uint32_t one, two; /* The generations of the prefixes of one and two tokens that hash here. */
};
/* The subjects that were seen lately. The caches of all accounts share it. It starts zeroed. */
struct subject_sightings {
    uint32_t marks[SUBJECT_CACHE_SEEN];
};
/* It starts zeroed, with a random seed. */
struct subject_cache {
    uint64_t seed;
    struct cache_set *sets; /* NULL until the first store. */
    uint32_t set_count;     /* A power of two. */
    uint32_t generation, turn;
    size_t count, pointers;
    uint64_t hits;
};

void subject_cache_free(struct subject_cache *c);
/* NULL: not there, or not true any more. `hash` is map_hash of the seed and the subject. */
struct matches *subject_cache_get(struct subject_cache *c, uint64_t hash, struct text subject);
/* True at the second sight: the caller then makes a result to keep. */
bool subject_cache_wants(struct subject_sightings *seen, uint64_t hash);
/* Takes over the result. It is freed once it is replaced and refs is 0: see subject_cache_release.
 */
void subject_cache_put(struct subject_cache *c,
                       uint64_t hash,
                       struct text subject,
                       struct matches *m);
/* A subscription to this subject came or went. */
void subject_cache_changed(struct subject_cache *c, struct text subject);
/* All of it is in doubt. */
void subject_cache_drop_all(struct subject_cache *c);
/* Gives a reference back; the last one of a result that left the cache frees it. */
void subject_cache_release(struct matches *m);
