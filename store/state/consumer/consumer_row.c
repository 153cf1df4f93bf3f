#include "store/state/consumer/consumer_row.h"

#include "store/base/err.h"
#include "store/state/common/row_access.h"
#include "store/state/common/state_time.h"

/* clang-format off */
static const struct wire_field *const number_fields = WIRE_LIST(
    WIRE(U64, consumer, delivered.cseq), WIRE(U64, consumer, delivered.sseq), WIRE(U64, consumer, delivered.last_ns),
    WIRE(U64, consumer, ack_floor.cseq), WIRE(U64, consumer, ack_floor.sseq), WIRE(U64, consumer, ack_floor.last_ns),
    WIRE(U64, consumer, num_pending), WIRE(U64, consumer, resume), WIRE(U64, consumer, last_at));
/* clang-format on */

void state_link_consumer(struct state *s, struct consumer *c)
{
    map_put(&c->stream->consumers, c);
    map_put_u64(&s->consumers, c->id, c);
    list_push_back(&c->stream->consumer_list, &c->in_stream);
    audience_add(c);
    rows_config_changed(c);
    c->stream->apply->account->consumers++;
    c->stream->apply->sourcing += c->config.sourcing;
}

void state_unlink_consumer(struct state *s, struct consumer *c)
{
    struct consumer *named = map_take(&c->stream->consumers, c->name);
    struct consumer *numbered = map_take_u64(&s->consumers, c->id);
    CHECK(named == c);
    CHECK(numbered == c);
    list_remove(&c->in_stream);
    list_remove(&c->dirty_node);
    audience_remove(c);
    c->stream->apply->account->consumers--;
    c->stream->apply->sourcing -= c->config.sourcing;
}

/* Moves a consumer's full pages of pending messages to rows of their own. */
static void rows_page_out(struct consumer *c)
{
    struct pending_home home = {c->stream->state, c->stream->id, c->id, PENDING_UNACKED};
    if (state_level(home.state) < LEVEL_PAGED) return;
    pending_page_out(&c->pending, home);
    home.kind = PENDING_GIVEN_UP;
    pending_page_out(&c->given_up, home);
    home.kind = PENDING_HELD;
    pending_page_out(&c->held, home);
}

void apply_dirty_consumer(struct consumer *c)
{
    if (c->local) return;
    if (c->pending.paged + 1 < c->pending.slot_count ||
        c->given_up.paged + 1 < c->given_up.slot_count || c->held.paged + 1 < c->held.slot_count)
        rows_page_out(c);
    if (consumer_counting(c) || c->revive_from != 0) {
        c->stream->apply->counting = true;
        apply_clock_due(c->stream, apply_clock_age(c->stream->state));
    }
    if (list_linked(&c->dirty_node)) return;
    c->stream->state->rows_changed++;
    list_push_back(&c->stream->state->dirty_consumers, &c->dirty_node);
}

void rows_charge_consumer(struct consumer *c)
{
    rows_charge(c->stream->state, &c->charged,
                pending_bytes(&c->pending) + pending_bytes(&c->given_up) + pending_bytes(&c->held));
}

struct key rows_consumer_key(char letter, const struct consumer *c)
{
    struct key k = row_key_stream(letter, c->stream->id);
    key_add(&k, c->id, 4);
    return k;
}

void rows_drop_consumer(struct consumer *c)
{
    rows_charge(c->stream->state, &c->charged, 0);
    rows_delete(c->stream->state, rows_consumer_key('c', c));
    if (c->list_saved) rows_delete(c->stream->state, rows_consumer_key('l', c));
    pending_clear(&c->pending);
    pending_clear(&c->given_up);
    pending_clear(&c->held);
    if (c->order_token != 0) rows_delete(c->stream->state, rows_consumer_key('h', c));
    if (c->given_up.changed) rows_delete(c->stream->state, rows_consumer_key('u', c));
}

/* ---- writing ---- */

#define HAS_HOLDER (UINT64_C(1) << 32) /* In a row's count of deliveries. */

static void save_pending(struct writer *w, const struct pending *set, bool paged_too)
{
    stream_seq last = 0;
    writer_u32(w, (uint32_t)(paged_too ? set->count : pending_inline_items(set)));
    PENDING_FOREACH_AFTER (p, set, paged_too ? 0 : pending_paged_last(set)) {
        writer_varint(w, p->sseq - last);
        writer_varint(w, p->cseq);
        writer_varint(w, p->first_cseq);
        bool held = p->holder != 0 && !paged_too; /* No front outlasts a restore. */
        writer_varint(w, p->deliveries | (held ? HAS_HOLDER : 0));
        if (held) writer_u64(w, p->holder);
        writer_i64(w, p->time_ns);
        writer_i64(w, p->delay_ns);
        last = p->sseq;
    }
}

void rows_config_changed(struct consumer *c)
{
    struct writer w = {0};
    slice_release(&c->config_json);
    consumer_config_encode(&c->config, &(struct json_out){.w = &w}, NULL);
    c->config_json = slice_copy(w.base, w.bytes);
    writer_free(&w);
}

void rows_put_consumer(struct writer *w, const struct consumer *c, bool paged_too)
{
    writer_i64(w, c->created_ns);
    wire_put(w, number_fields, c);
    writer_u8(w, c->latest != NULL);
    save_pending(w, &c->pending, paged_too);
    size_t at = writer_open32(w);
    writer_put(w, c->config_json.at, c->config_json.bytes);
    if (c->config_json.at == NULL)
        consumer_config_encode(&c->config, &(struct json_out){.w = w}, NULL);
    writer_close32(w, at);
    writer_u16(w, c->refiltered);
}

/* ---- reading ---- */

static void load_pending(struct consumer *c, struct reader *r, uint32_t level)
{
    uint32_t count = reader_u32(r);
    stream_seq last = 0;
    if (count > reader_left(r) / 20) r->bad = true; /* the least that an entry takes */
    for (uint32_t i = 0; i < count && !r->bad; i++) {
        struct consumer_pending p = {.sseq = last + reader_varint(r)};
        p.cseq = reader_varint(r);
        p.first_cseq = reader_varint(r);
        uint64_t deliveries = reader_varint(r);
        p.deliveries = (uint32_t)deliveries;
        if ((deliveries & HAS_HOLDER) != 0) p.holder = reader_u64(r);
        p.time_ns = reader_i64(r);
        p.delay_ns = reader_i64(r);
        if (p.sseq <= last || (p.deliveries == 0 && level < LEVEL_UNSENT)) r->bad = true;
        if (!r->bad) pending_add(&c->pending, p);
        last = p.sseq;
    }
}

static int load_members(struct consumer *c, struct reader *r, uint32_t level)
{
    wire_get(r, number_fields, c);
    c->list_saved = reader_u8(r) == 1;
    load_pending(c, r, level);
    struct text json = reader_text32(r);
    c->refiltered = reader_left(r) > 0 ? reader_u16(r) : 0;
    return r->bad ? E_CORRUPT : consumer_config_read(json, &c->config);
}

int rows_get_detached(struct reader *r, struct consumer *out)
{
    *out = (struct consumer){.created_ns = reader_i64(r)};
    int rc = load_members(out, r, LEVEL_NEWEST);
    out->name = consumer_config_name(&out->config);
    return rc;
}

/* The config stands behind the rest, but the consumer is made of it: the numbers are read into one
 * that isn't linked yet. */
int rows_get_consumer(struct stream *stream, struct reader *r, uint32_t id)
{
    struct consumer_config none = {0};
    int64_t created_ns = reader_i64(r);
    struct consumer *c = consumer_new(stream, &none, created_ns);
    c->id = id;
    int rc = load_members(c, r, state_level(stream->state));
    consumer_config_taken(c);
    if (rc != 0 || stream_consumer(stream, c->name) != NULL) {
        consumer_free(c);
        return E_CORRUPT;
    }
    state_link_consumer(stream->state, c);
    return 0;
}
