/* map.c - see map.h. Linear probing, at most 3/4 full. A removal moves later keys back into its gap,
 * so there are no tombstones. A u64 key is mixed by a bijection, so the hash alone identifies it.
 *
 * A large map is resized in steps: the old table stays, and each put or take moves a few of its
 * slots to the new one. A step ends at a free slot, which keeps the rest of the old table valid. */
#include "store/base/map.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "store/base/check.h"

#define SLOTS_MIN 4        /* most maps of a large trie hold one child */
#define SLOTS_AT_ONCE 1024 /* A table up to this size is moved in one step, and never shrinks. */
#define SLOTS_PER_STEP 16  /* Enough to empty the old table before the new one fills up. */

struct map_old {
    struct map_table table;
    size_t moved; /* The slots below are free. */
};

void map_init(struct map *m, uint64_t seed, struct text (*key)(const void *value))
{
    *m = (struct map){.seed = seed, .key = key};
}

void map_free(struct map *m)
{
    if (m->old != NULL) free(m->old->table.slots);
    free(m->old);
    free(m->table.slots);
    map_init(m, m->seed, m->key);
}

uint64_t map_hash(uint64_t seed, struct text key)
{
    return XXH3_64bits_withSeed(key.at, key.bytes, seed);
}

/* splitmix64's finaliser: invertible. */
static uint64_t mix(uint64_t seed, uint64_t x)
{
    x += seed;
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

/* Returns the slot that holds the key, or NULL. Without a key the hash decides. */
static inline struct map_slot *
table_find(const struct map *m, const struct map_table *t, uint64_t hash, const struct text *key)
{
    for (size_t at = hash & t->mask;; at = (at + 1) & t->mask) {
        struct map_slot *slot = &t->slots[at];
        if (slot->value == NULL) return NULL;
        if (slot->hash != hash) continue;
        if (key == NULL || text_equal(m->key(slot->value), *key)) return slot;
    }
}

static void table_put(struct map_table *t, struct map_slot slot)
{
    size_t at = slot.hash & t->mask;
    while (t->slots[at].value != NULL) {
        at = (at + 1) & t->mask;
    }
    t->slots[at] = slot;
}

static void table_remove(struct map_table *t, const struct map_slot *slot)
{
    size_t gap = (size_t)(slot - t->slots);
    for (size_t at = (gap + 1) & t->mask; t->slots[at].value != NULL; at = (at + 1) & t->mask) {
        size_t home = t->slots[at].hash & t->mask;
        /* Moves back only if its home isn't between the gap and itself. */
        if (((at - home) & t->mask) < ((at - gap) & t->mask)) continue;
        t->slots[gap] = t->slots[at];
        gap = at;
    }
    t->slots[gap] = (struct map_slot){0};
}

static size_t table_slots(const struct map_table *t)
{
    return t->slots == NULL ? 0 : t->mask + 1;
}

/* Moves at least `count` slots of the old table. Returns true when it is empty. */
static bool move_slots(struct map *m, struct map_old *old, size_t count)
{
    size_t end = old->moved + count;
    for (; old->moved < table_slots(&old->table); old->moved++) {
        struct map_slot *slot = &old->table.slots[old->moved];
        if (slot->value == NULL && old->moved >= end) return false;
        if (slot->value != NULL) table_put(&m->table, *slot);
        slot->value = NULL;
    }
    free(old->table.slots);
    return true;
}

static void resize_step(struct map *m)
{
    if (!move_slots(m, m->old, SLOTS_PER_STEP)) return;
    free(m->old);
    m->old = NULL;
}

static void resize(struct map *m, size_t slots)
{
    struct map_old old = {.table = m->table};
    m->table = (struct map_table){check_alloc(slots * sizeof(struct map_slot)), slots - 1};
    if (move_slots(m, &old, SLOTS_AT_ONCE)) return;
    m->old = check_alloc(sizeof *m->old);
    *m->old = old;
}

static inline struct map_slot *find(const struct map *m, uint64_t hash, const struct text *key)
{
    if (m->count == 0) return NULL;
    struct map_slot *slot = table_find(m, &m->table, hash, key);
    return slot != NULL || m->old == NULL ? slot : table_find(m, &m->old->table, hash, key);
}

static void insert(struct map *m, uint64_t hash, void *value)
{
    size_t slots = table_slots(&m->table);
    CHECK(value != NULL);
    if (m->old != NULL) {
        resize_step(m);
    } else if ((m->count + 1) * 4 > slots * 3) {
        resize(m, slots == 0 ? SLOTS_MIN : slots * 2);
    }
    table_put(&m->table, (struct map_slot){.hash = hash, .value = value});
    m->count++;
}

static void *take(struct map *m, uint64_t hash, const struct text *key)
{
    if (m->count == 0) return NULL;
    struct map_table *t = &m->table;
    struct map_slot *slot = table_find(m, t, hash, key);
    if (slot == NULL && m->old != NULL) {
        t = &m->old->table;
        slot = table_find(m, t, hash, key);
    }
    if (slot == NULL) return NULL;
    void *value = slot->value;
    size_t slots = table_slots(&m->table);
    table_remove(t, slot);
    m->count--;
    if (m->old != NULL) {
        resize_step(m);
    } else if (slots > SLOTS_AT_ONCE && m->count < slots / 8) {
        resize(m, slots / 2);
    }
    return value;
}

void *map_get(const struct map *m, struct text key)
{
    struct map_slot *slot = find(m, m->count == 0 ? 0 : map_hash(m->seed, key), &key);
    return slot == NULL ? NULL : slot->value;
}

void map_put(struct map *m, void *value)
{
    CHECK(m->key != NULL);
    struct text key = m->key(value);
    uint64_t hash = map_hash(m->seed, key);
    CHECK(find(m, hash, &key) == NULL);
    insert(m, hash, value);
}

void *map_take(struct map *m, struct text key)
{
    return take(m, m->count == 0 ? 0 : map_hash(m->seed, key), &key);
}

void *map_get_u64(const struct map *m, uint64_t key)
{
    struct map_slot *slot = find(m, mix(m->seed, key), NULL);
    return slot == NULL ? NULL : slot->value;
}

void map_put_u64(struct map *m, uint64_t key, void *value)
{
    CHECK(m->key == NULL);
    uint64_t hash = mix(m->seed, key);
    CHECK(find(m, hash, NULL) == NULL);
    insert(m, hash, value);
}

void *map_take_u64(struct map *m, uint64_t key)
{
    return take(m, mix(m->seed, key), NULL);
}

void *map_next(const struct map *m, size_t *at)
{
    size_t slots = table_slots(&m->table);
    size_t end = slots + (m->old == NULL ? 0 : table_slots(&m->old->table));
    while (*at < end) {
        size_t i = (*at)++;
        void *value = i < slots ? m->table.slots[i].value : m->old->table.slots[i - slots].value;
        if (value != NULL) return value;
    }
    return NULL;
}
