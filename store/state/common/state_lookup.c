#include "store/state/common/state_lookup.h"

#include <string.h>

#include "store/base/array.h"
#include "store/base/levels.h"
#include "store/base/subject_match.h"
#include "store/upkeep/rewrite.h"

static const struct account_limits unlimited = {-1, -1, -1, -1, -1, -1, -1, false};

void state_level_reached(struct state *s)
{
    if (s->level >= LEVEL_INDEXED) store_upgrade(s->store);
    if (s->level >= LEVEL_ERASE) rewrite_allow(s->store);
    s->ids.may_page = s->level >= LEVEL_PAGED;
}

/* ---- figures ---- */

struct store *state_store(const struct state *s)
{
    return s->store;
}

struct store_at state_at(const struct state *s)
{
    return s->at;
}
uint64_t state_digest(const struct state *s)
{
    return s->digest;
}
uint32_t state_level(const struct state *s)
{
    return s->level;
}
struct entry_time state_now(const struct state *s)
{
    return (struct entry_time){.ns = s->now_ns};
}
int64_t state_skipped(const struct state *s)
{
    return s->age.skipped_ns;
}
int64_t state_moved_on(const struct state *s, int64_t entry_ns)
{
    /* A time in the future is from before the clock was set back, which ended a gap. */
    if (entry_ns > s->now_ns && s->age.count != 0) entry_ns = s->age.gaps[s->age.count - 1].end_ns;
    return age_clock_of(&s->age, entry_ns) + s->age.skipped_ns;
}

uint64_t state_origin_number(const struct state *s, node_id node, uint64_t incarnation)
{
    const struct origin *o = map_get_u64(&s->origins, node);
    return o != NULL && o->incarnation == incarnation ? o->number : 0;
}

node_id state_origin_each(const struct state *s, size_t *at)
{
    const struct origin *o = map_next(&s->origins, at);
    return o == NULL ? 0 : o->node;
}

uint64_t state_origin_incarnation(const struct state *s, node_id node)
{
    const struct origin *o = map_get_u64(&s->origins, node);
    return o == NULL ? 0 : o->incarnation;
}

/* ---- accounts ---- */

struct account *state_account(const struct state *s, struct text name)
{
    return map_get(&s->accounts, name);
}

struct account *state_account_new(struct state *s, uint32_t id, struct text name)
{
    struct account *a = check_alloc(sizeof *a);
    a->id = id;
    a->name = (struct text){.at = text_dup(name), .bytes = name.bytes};
    a->limits = unlimited;
    a->counted = s->limits.memory_bytes >= 0 || s->limits.file_bytes >= 0;
    map_put(&s->accounts, a);
    return a;
}

struct account_limits state_account_limits(const struct state *s, struct text account)
{
    const struct account *a = state_account(s, account);
    return a == NULL ? unlimited : a->limits;
}

struct state_account_counts state_account_counts(struct state *s, struct text account)
{
    const struct account *a = state_account(s, account);
    struct state_account_counts counts = {0};
    if (a == NULL) return counts;
    counts.streams = a->stream_count;
    counts.consumers = a->consumers;
    for (size_t i = 0; i < a->stream_count; i++) {
        const struct stream *stream = a->streams[i];
        bool memory = stream->config.storage == STORAGE_MEMORY;
        int64_t max_bytes = stream_config_own(&stream->config).max_bytes;
        uint64_t reserved = max_bytes > 0 ? (uint64_t)max_bytes : 0;
        *(memory ? &counts.memory_bytes : &counts.storage_bytes) +=
            store_stream_bytes(stream->store);
        *(memory ? &counts.reserved_memory : &counts.reserved_storage) += reserved;
    }
    return counts;
}

/* ---- streams ---- */

/* The place of that name, or where it belongs. */
static size_t name_place(const struct account *a, struct text name)
{
    size_t low = 0, high = a->stream_count;
    ARRAY_SEARCH(low, high, middle, text_compare(a->streams[middle]->config.name, name) < 0);
    return low;
}

void state_link_stream(struct state *s, struct stream *stream)
{
    struct account *a = stream->apply->account;
    size_t at = name_place(a, stream->config.name);
    ARRAY_ROOM(a->streams, a->stream_max, a->stream_count + 1, 8);
    memmove(a->streams + at + 1, a->streams + at, (a->stream_count - at) * sizeof(struct stream *));
    a->streams[at] = stream;
    a->stream_count++;
    map_put_u64(&s->streams, stream->id, stream);
}

void state_unlink_stream(struct state *s, struct stream *stream)
{
    struct account *a = stream->apply->account;
    size_t at = name_place(a, stream->config.name);
    CHECK(at < a->stream_count);
    CHECK(a->streams[at] == stream);
    a->stream_count--;
    memmove(a->streams + at, a->streams + at + 1, (a->stream_count - at) * sizeof(struct stream *));
    map_take_u64(&s->streams, stream->id);
    expiry_queue_set(&s->due, stream, INT64_MAX);
}

struct stream *state_stream(struct state *s, struct text account, struct text name)
{
    const struct account *a = state_account(s, account);
    if (a == NULL) return NULL;
    size_t at = name_place(a, name);
    if (at == a->stream_count || !text_equal(a->streams[at]->config.name, name)) return NULL;
    return a->streams[at];
}

struct stream *state_stream_by_id(struct state *s, uint32_t id)
{
    return map_get_u64(&s->streams, id);
}

size_t state_stream_count(const struct state *s, struct text account)
{
    const struct account *a = state_account(s, account);
    return a == NULL ? 0 : a->stream_count;
}

struct stream *state_stream_nth(struct state *s, struct text account, size_t n)
{
    const struct account *a = state_account(s, account);
    return a != NULL && n < a->stream_count ? a->streams[n] : NULL;
}

struct stream *state_stream_after(struct state *s, struct text account, struct text name)
{
    const struct account *a = state_account(s, account);
    if (a == NULL) return NULL;
    size_t at = name_place(a, name);
    at += at < a->stream_count && text_equal(a->streams[at]->config.name, name);
    return at < a->stream_count ? a->streams[at] : NULL;
}

struct stream *state_stream_each(struct state *s, size_t *at)
{
    return map_next(&s->streams, at);
}

/* ---- consumers ---- */

struct consumer *state_consumer_by_id(struct state *s, uint32_t id)
{
    return map_get_u64(&s->consumers, id);
}

struct consumer *stream_consumer(const struct stream *s, struct text name)
{
    return map_get(&s->consumers, name);
}

/* ---- one stream ---- */

struct store_counts stream_counts(const struct stream *s)
{
    return store_stream_totals(s->store);
}

bool stream_restoring(const struct stream *s)
{
    return s->apply->restoring;
}

bool stream_captures(const struct stream *s, struct text subject)
{
    for (size_t i = 0; i < s->config.subject_count; i++) {
        if (subject_match(s->config.subjects[i], subject)) return true;
    }
    return false;
}

bool apply_publish_stored(void *stream, stream_seq seq)
{
    const struct stream *s = stream;
    return store_has(s->store, seq);
}

void apply_counted(struct stream *s, uint64_t bytes_before, uint64_t bytes_after)
{
    struct account *account = s->apply->account;
    if (!account->counted) return;
    uint64_t change = bytes_after - bytes_before; /* Modulo 2^64, so also downwards. */
    bool memory = s->config.storage == STORAGE_MEMORY;
    *(memory ? &account->memory_bytes : &account->storage_bytes) += change;
    s->state->stored_bytes[memory] += change;
}

/* ---- what a flush must write ---- */

void apply_dirty_stream(struct stream *s)
{
    if (!list_linked(&s->apply->dirty)) list_push_back(&s->state->dirty_streams, &s->apply->dirty);
}

void apply_dirty_account(struct state *s, struct account *account)
{
    if (!list_linked(&account->dirty)) list_push_back(&s->dirty_accounts, &account->dirty);
}
