#include "broker/core/subject_cache.h"

#include <stdlib.h>

static void cache_drop(struct subject_cache *c, struct cache_entry **slot)
{
    struct cache_entry *e = *slot;
    if (e == NULL) return;
    *slot = NULL;
    c->count--;
    c->pointers -= e->matches->sub_count + e->matches->member_count;
    subject_cache_release(e->matches);
    free(e);
}

void subject_cache_drop_all(struct subject_cache *c)
{
    for (size_t i = 0; i < c->set_count; i++) {
        for (size_t way = 0; way < SUBJECT_CACHE_WAYS; way++)
            cache_drop(c, &c->sets[i].ways[way]);
    }
}

void subject_cache_free(struct subject_cache *c)
{
    subject_cache_drop_all(c);
    free(c->sets);
}

/* Doubles a table that is half full. The entries are dropped, and come back when they are used. */
static void cache_grow(struct subject_cache *c)
{
    if (c->set_count == SUBJECT_CACHE_SETS_MAX) return;
    if (c->count < (size_t)c->set_count * SUBJECT_CACHE_WAYS / 2) return;
    subject_cache_free(c);
    c->set_count = c->set_count == 0 ? SUBJECT_CACHE_SETS_MIN : 2 * c->set_count;
    c->sets = check_alloc(c->set_count * sizeof *c->sets);
}

static uint32_t cache_place(const struct subject_cache *c, uint64_t hash)
{
    return (uint32_t)hash & (c->set_count - 1);
}

static struct cache_entry **cache_set(struct subject_cache *c, uint64_t hash)
{
    return c->sets[cache_place(c, hash)].ways;
}

/* Counters only grow, so their sum is the same exactly when none of them moved. */
static uint64_t cache_generation(const struct subject_cache *c, uint32_t one, uint32_t two)
{
    return (uint64_t)c->generation + c->sets[one].one + c->sets[two].two;
}

static bool cache_is(const struct cache_entry *e, uint64_t hash, struct text subject)
{
    return e != NULL && e->hash == hash && e->subject_bytes == subject.bytes &&
           memcmp(e->subject, subject.at, subject.bytes) == 0;
}

struct matches *subject_cache_get(struct subject_cache *c, uint64_t hash, struct text subject)
{
    if (c->sets == NULL) return NULL;
    struct cache_entry **set = cache_set(c, hash);
    for (size_t i = 0; i < SUBJECT_CACHE_WAYS; i++) {
        struct cache_entry *e = set[i];
        if (!cache_is(e, hash, subject)) continue;
        if (e->generation == cache_generation(c, e->bucket_one, e->bucket_two)) {
            c->hits++;
            return e->matches;
        }
        cache_drop(c, &set[i]);
        return NULL;
    }
    return NULL;
}

bool subject_cache_wants(struct subject_sightings *seen, uint64_t hash)
{
    uint32_t mark = (uint32_t)(hash >> 32) | 1;
    uint32_t *slot = &seen->marks[hash % SUBJECT_CACHE_SEEN];
    if (*slot == mark) return true;
    *slot = mark;
    return false;
}

/* The buckets of a subject's first token and of its first two. */
static void
cache_buckets(struct subject_cache *c, struct text subject, uint32_t *one, uint32_t *two)
{
    struct text rest = subject, first = text_cut(&rest, '.'), both = subject;
    (void)text_cut(&rest, '.');
    if (rest.at != NULL) both.bytes = (size_t)(rest.at - subject.at) - 1;
    *one = cache_place(c, map_hash(c->seed, first));
    *two = cache_place(c, map_hash(c->seed + 1, both));
}

void subject_cache_put(struct subject_cache *c,
                       uint64_t hash,
                       struct text subject,
                       struct matches *m)
{
    cache_grow(c);
    size_t pointers = m->sub_count + m->member_count;
    if (c->pointers + pointers > SUBJECT_CACHE_POINTERS_MAX) subject_cache_drop_all(c);
    struct cache_entry *e = check_alloc(sizeof *e + subject.bytes);
    *e = (struct cache_entry){.hash = hash, .matches = m, .subject_bytes = subject.bytes};
    memcpy(e->subject, subject.at, subject.bytes);
    cache_buckets(c, subject, &e->bucket_one, &e->bucket_two);
    e->generation = cache_generation(c, e->bucket_one, e->bucket_two);
    struct cache_entry **set = cache_set(c, hash);
    size_t way = 0;
    while (way < SUBJECT_CACHE_WAYS && set[way] != NULL)
        way++;
    if (way == SUBJECT_CACHE_WAYS) way = c->turn++ % SUBJECT_CACHE_WAYS;
    cache_drop(c, &set[way]);
    set[way] = e;
    m->refs++;
    c->count++;
    c->pointers += pointers;
}

void subject_cache_changed(struct subject_cache *c, struct text subject)
{
    if (c->sets == NULL) return;
    struct text rest = subject, token;
    size_t literal = 0;
    bool wild = false;
    while (!wild && subject_token(&rest, &token)) {
        wild = subject_is_star(token) || subject_is_rest(token);
        if (!wild) literal++;
    }
    if (!wild) {
        uint64_t hash = map_hash(c->seed, subject);
        struct cache_entry **set = cache_set(c, hash);
        for (size_t i = 0; i < SUBJECT_CACHE_WAYS; i++) {
            if (cache_is(set[i], hash, subject)) cache_drop(c, &set[i]);
        }
        return;
    }
    uint32_t one, two;
    cache_buckets(c, subject, &one, &two);
    if (literal >= 2) {
        c->sets[two].two++;
    } else if (literal == 1) {
        c->sets[one].one++;
    } else {
        c->generation++;
    }
}

void subject_cache_release(struct matches *m)
{
    CHECK(m->refs != 0);
    if (--m->refs == 0) matches_free(m);
}
