/* rows_load.c - the state out of its rows, in the order in which they refer to each other. Bytes
 * from a disk: whatever doesn't fit is damage, told with the key, and the node doesn't start on it.
 */

#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/state/command/level.h"
#include "store/messages/store_time.h"
#include "store/state/common/row_access.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/common/undo_mark.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/rows.h"
#include "store/state/stream/account_jwt.h"
#include "store/state/stream/apply_stream.h"
#include "store/state/stream/storage_limits.h"

struct load {
    struct state *state;
    const struct table *table;
    int rc;
    struct key from; /* Where the scan continues; empty at the end. */
};
struct table {
    char letter;
    const char *what;
    size_t key_bytes;
    int (*row)(struct state *s, struct text key, struct reader *value);
    /* Returns the key at which the scan continues after this row, or an empty one. May be NULL. */
    struct key (*skip)(const struct stream *s, struct text key);
};

static struct stream *stream_of(struct state *s, struct text key)
{
    return state_stream_by_id(s, (uint32_t)key_number(key, 1, 4));
}

/* Before all others, which may have forms that this build doesn't know. */
static int load_level(struct state *s, struct text key, struct reader *r)
{
    (void)key;
    s->level = reader_u32(r);
    state_level_reached(s);
    if (s->level <= level_build.speaks) return 0;
    LOG_CODE(ERR, LOG_LEVEL, LEVEL_REFUSAL, s->level, level_build.speaks);
    return E_VERSION;
}

static int load_globals(struct state *s, struct text key, struct reader *r)
{
    (void)key;
    s->next_account = reader_u32(r);
    s->next_stream = reader_u32(r);
    s->next_consumer = reader_u32(r);
    s->now_ns = reader_i64(r);
    age_clock_load(&s->age, r);
    s->digest = reader_u64(r);
    backup_note_load(&s->backups, r);
    return 0;
}

static int load_limits(struct state *s, struct text key, struct reader *r)
{
    (void)key;
    wire_get(r, entry_fields(COMMAND_SERVER_LIMITS), &s->limits);
    return 0;
}

static int load_account(struct state *s, struct text key, struct reader *r)
{
    struct command_account_limits row;
    wire_get(r, entry_fields(COMMAND_ACCOUNT_LIMITS), &row);
    if (r->bad || state_account(s, row.account) != NULL) return E_CORRUPT;
    state_account_new(s, (uint32_t)key_number(key, 1, 4), row.account)->limits = row.limits;
    return 0;
}

static int load_account_jwt(struct state *s, struct text key, struct reader *r)
{
    struct account_jwt jwt = {.account = reader_text16(r)};
    jwt.issued_s = reader_i64(r);
    jwt.token = reader_text32(r);
    const struct account *account = state_account(s, jwt.account);
    if (r->bad || account == NULL || account->id != key_number(key, 1, 4)) return E_CORRUPT;
    account_jwt_set(s, &jwt);
    return 0;
}

static int load_origin(struct state *s, struct text key, struct reader *r)
{
    struct origin *o = check_alloc(sizeof *o);
    o->node = key_number(key, 1, 8);
    o->incarnation = reader_u64(r);
    o->number = reader_u64(r);
    map_put_u64(&s->origins, o->node, o);
    return 0;
}

/* Accounts are few, and this is start-up. */
static struct account *account_by_id(struct state *s, uint32_t id)
{
    struct account *a;
    for (size_t at = 0; (a = map_next(&s->accounts, &at)) != NULL;) {
        if (a->id == id) return a;
    }
    return NULL;
}

static int load_stream(struct state *s, struct text key, struct reader *r)
{
    struct stream_config config;
    struct store_stream *store;
    uint32_t id = (uint32_t)key_number(key, 1, 4);
    struct account *account = account_by_id(s, reader_u32(r));
    int64_t created_ns = reader_i64(r);
    uint64_t age_from = reader_u64(r), dedup_head = reader_u64(r);
    struct text last_id = reader_text32(r), json = reader_text32(r);
    if (r->bad || account == NULL) return E_CORRUPT;
    if (stream_config_read(json, &config) != 0) return E_CORRUPT;
    int rc = store_stream_open(s->store, account->id, id, &store);
    if (rc != 0) {
        stream_config_free(&config);
        return rc;
    }
    struct stream *stream = stream_new(s, account, id, &config, created_ns);
    stream->store = store;
    store_stream_history(store, apply_stream_history(&stream->config)); /* earlier versions: less */
    stream->apply->age_from = age_from;
    dedup_load_head(&stream->apply->dedup, dedup_head);
    if (last_id.bytes > 0) writer_put(&stream->apply->last_msg_id, last_id.at, last_id.bytes);
    for (size_t i = 0; i < stream->apply->source_count; i++) {
        struct source_apply *source = &stream->apply->sources[i];
        source->origin = reader_u32(r);
        source->seq = reader_u64(r);
        source->active_ns = reader_i64(r);
    }
    uint8_t restoring = reader_left(r) > 0 ? reader_u8(r) : 0;
    stream->apply->restoring = (restoring & 1) != 0;
    stream->apply->restore_flags = restoring >> 1;
    stream->apply->sweep_from = reader_left(r) > 0 ? reader_u64(r) : 0;
    if (reader_left(r) > 0) {
        stream->apply->held_from = reader_u64(r);
        sources_load(stream, r);
    }
    if (reader_left(r) > 0 && !undo_mark_add_all(stream, reader_text32(r))) r->bad = true;
    state_link_stream(s, stream);
    return 0;
}

static int load_bulk(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    if (stream == NULL) return E_CORRUPT;
    bulk_load(&stream->apply->bulk, r);
    return 0;
}

static int load_times(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    if (stream == NULL) return E_CORRUPT;
    stream->apply->times_saved = true;
    stream->apply->ttls_unread.from = reader_u64(r);
    stream->apply->ttls_unread.to = reader_u64(r);
    while (reader_left(r) > 0 && !r->bad) {
        stream_seq last = reader_u64(r);
        store_time_load(stream->store, (struct rewind){last, reader_i64(r)});
    }
    stream->apply->dedup.rewinds = store_time_rewinds(stream->store);
    return 0;
}

static int load_markers(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    if (stream == NULL) return E_CORRUPT;
    stream->apply->markers.from = reader_u64(r);
    stream->apply->markers.oldest_ns = reader_i64(r);
    return 0;
}

static int load_id_index(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    return stream == NULL ? E_CORRUPT : dedup_index_load(&stream->apply->dedup.index, r);
}

/* The chunks that are in the index stay on disk. */
static struct key skip_chunks(const struct stream *s, struct text key)
{
    uint64_t end = dedup_index_end(&s->apply->dedup.index);
    if (key_number(key, 5, 8) >= end) return (struct key){0};
    struct key next = row_key_stream('d', s->id);
    key_add(&next, end, 8);
    return next;
}

static int load_chunk(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    if (stream == NULL) return E_CORRUPT;
    struct text value = reader_text(r, reader_left(r));
    if (skip_chunks(stream, key).bytes != 0) return 0;
    return dedup_load(&stream->apply->dedup, key_number(key, 5, 8), value);
}

static int load_ttl(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    (void)r;
    if (stream == NULL) return E_CORRUPT;
    ttl_load_first(stream, rows_deadline_of(key));
    return 0;
}

static struct key skip_ttls(const struct stream *s, struct text key)
{
    (void)key;
    return row_key_stream('x', s->id + 1);
}

static int load_schedule(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    (void)r;
    if (stream == NULL) return E_CORRUPT;
    expiry_load(&stream->apply->schedules, rows_deadline_of(key));
    return 0;
}

static int load_consumer(struct state *s, struct text key, struct reader *r)
{
    struct stream *stream = stream_of(s, key);
    uint32_t id = (uint32_t)key_number(key, 5, 4);
    int rc = stream == NULL ? E_CORRUPT : rows_get_consumer(stream, r, id);
    if (rc != 0 || reader_left(r) == 0) return rc;
    struct consumer *c = state_consumer_by_id(s, id);
    c->uncounted.from = reader_u64(r);
    c->uncounted.to = reader_u64(r);
    if (reader_left(r) != 0) {
        c->pending.expired_ns = reader_i64(r);
        c->revive_from = reader_u64(r);
    }
    if (consumer_counting(c) || c->revive_from != 0) stream->apply->counting = true;
    return r->bad ? E_CORRUPT : 0;
}

static int load_list(struct state *s, struct text key, struct reader *r)
{
    struct consumer *c = state_consumer_by_id(s, (uint32_t)key_number(key, 5, 4));
    uint32_t count = reader_u32(r);
    stream_seq last = 0;
    if (c == NULL || !c->list_saved || count == 0 || count > reader_left(r)) return E_CORRUPT;
    if (c->last_at >= count || c->latest != NULL) return E_CORRUPT;
    c->latest = latest_new(s->store, c->stream->store);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t distance = reader_varint(r);
        if (r->bad || distance == 0 || distance >= UINT64_MAX - last) return E_CORRUPT;
        latest_add(c->latest, last += distance);
        if (i < c->last_at) (void)latest_pass(c->latest, last);
    }
    return 0;
}

static int load_given_up(struct state *s, struct text key, struct reader *r)
{
    struct consumer *c = state_consumer_by_id(s, (uint32_t)key_number(key, 5, 4));
    if (c == NULL) return E_CORRUPT;
    int rc = given_up_load(&c->given_up, r, c->delivered.sseq);
    c->given_up.changed = false;
    return rc;
}

static int load_held(struct state *s, struct text key, struct reader *r)
{
    struct consumer *c = state_consumer_by_id(s, (uint32_t)key_number(key, 5, 4));
    if (c == NULL) return E_CORRUPT;
    c->order_token = reader_u64(r);
    return held_load(&c->held, r, c->delivered.sseq);
}

static int load_pending_page(struct state *s, struct text key, struct reader *r)
{
    struct consumer *c = state_consumer_by_id(s, (uint32_t)key_number(key, 5, 4));
    uint64_t kind = key_number(key, 9, 1);
    if (c == NULL || c->stream != stream_of(s, key) || kind >= PENDING_KINDS) return E_CORRUPT;
    struct pending_home home = {s, c->stream->id, c->id, (enum pending_kind)kind};
    struct pending *sets[PENDING_KINDS] = {&c->pending, &c->given_up, &c->held};
    return pending_load_slot(sets[kind], home, key_number(key, 10, 8), r);
}

/* Each refers only to rows above it. */
static const struct table tables[] = {
    {'v', "level", 1, load_level, NULL},
    {'m', "storage limits", 1, load_limits, NULL},
    {'y', "policies", 1, policies_load, NULL},
    {'g', "counters", 1, load_globals, NULL},
    {'n', "list of suspended work", 1, suspension_load, NULL},
    {'a', "account", 5, load_account, NULL},
    {'z', "account's JWT", 5, load_account_jwt, NULL},
    {'o', "origin", 9, load_origin, NULL},
    {'f', "front's session", 9, session_load, NULL},
    {'r', "parked answer", 9, parked_answers_load, NULL},
    {'s', "stream", 5, load_stream, NULL},
    {'j', "message id index", 5, load_id_index, NULL},
    {'d', "message ids", 13, load_chunk, skip_chunks},
    {'x', "expiry", 21, load_ttl, skip_ttls},
    {'t', "schedule", 21, load_schedule, NULL},
    {'c', "consumer", 9, load_consumer, NULL},
    {'l', "consumer's list", 9, load_list, NULL},
    {'u', "consumer's given-up messages", 9, load_given_up, NULL},
    {'h', "consumer's held messages", 9, load_held, NULL},
    {'p', "consumer's pending messages", 18, load_pending_page, NULL},
    {'b', "bulk work", 5, load_bulk, NULL},
    {'w', "stream's times", 5, load_times, NULL},
    {'k', "scan for delete markers", 5, load_markers, NULL},
};

static bool visit(void *ctx, struct text key, struct text value)
{
    struct load *load = ctx;
    const struct table *t = load->table;
    struct reader r = reader_of(value.at, value.bytes);
    int rc = E_CORRUPT;
    if (key.bytes == t->key_bytes && reader_u8(&r) == ROW_FORMAT) rc = t->row(load->state, key, &r);
    if (rc == 0 && (r.bad || reader_left(&r) != 0)) rc = E_CORRUPT;
    load->rc = rc;
    if (rc != 0 && rc != E_VERSION)
        LOG_CODE(ERR, LOG_CORRUPT, "the state's row of a %s can't be used: %s", t->what,
                 err_text(rc));
    if (rc == 0 && t->skip != NULL) load->from = t->skip(stream_of(load->state, key), key);
    return rc == 0 && load->from.bytes == 0;
}

static int load_table(struct state *s, const struct table *t)
{
    struct load load = {.state = s, .table = t, .from = row_key_of(t->letter)};
    struct key until = row_key_of((char)(t->letter + 1));
    while (load.from.bytes != 0) {
        struct key from = load.from;
        struct row_query range = {key_text(&from), key_text(&until)};
        load.from.bytes = 0;
        int rc = row_cache_scan(s->store, range, visit, &load);
        if (load.rc != 0 || rc != 0) return load.rc != 0 ? load.rc : rc;
    }
    return 0;
}

static int finish_consumers(struct state *s)
{
    struct consumer *c;
    for (size_t at = 0; (c = map_next(&s->consumers, &at)) != NULL;) {
        if (c->list_saved && c->latest == NULL) return E_CORRUPT;
        rows_charge_consumer(c);
        if (c->refiltered == 0) continue;
        audience_remove(c); /* Its seats depend on its pending messages, which came later. */
        audience_add(c);
    }
    return 0;
}

/* Whoever asks for the deadline works it out. */
static bool may_be_due(const struct stream *s)
{
    const struct stream_apply *apply = s->apply;
    return s->config.max_age_ns > 0 || s->config.max_msgs > 0 || s->config.max_bytes > 0 ||
           ttl_next_due(s) != INT64_MAX || apply->sweep_from != 0 ||
           !list_empty(&apply->bulk.removals) || apply->counting || apply->ttls_unread.to != 0 ||
           apply->dedup.head != apply->dedup.tail || s->config.delete_marker_age_ns > 0;
}

int rows_load(struct state *s)
{
    int rc = 0;
    for (const struct table *t = tables; t < ARRAY_END(tables) && rc == 0; t++) {
        rc = load_table(s, t);
    }
    if (rc == 0) rc = finish_consumers(s);
    if (rc != 0) return rc;
    struct stream *stream;
    storage_limits_recount(s);
    for (size_t at = 0; (stream = map_next(&s->streams, &at)) != NULL;) {
        const struct dedup *ids = &stream->apply->dedup;
        if (dedup_paged(ids) && ids->head == ids->tail) return E_CORRUPT;
        (void)apply_stream_lay_policies(stream);
        for (struct consumer *c = NULL; (c = consumer_after(stream, c)) != NULL;) {
            (void)policies_lay_consumer(stream, &c->config);
        }
        sources_link(stream);
        rows_charge_stream(stream);
        if (may_be_due(stream)) apply_clock_due(stream, INT64_MIN);
    }
    return 0;
}
