/* rows.c - see rows.h. Keys: one letter, then ids big-endian, so that rows of one stream lie
 * together. Values: u8 format (1), then little-endian fields. Configs are the canonical JSON that
 * commands carry: one format to read. */
/* clang-format off */
/*
 *   g                            u32 next account, next stream, next consumer; i64 now; age_clock.c; u64 digest;
 *                                level 7: backup_note.h
 *   v                            u32 feature level; none: 1
 *   m                            level 4: i64 max_memory_store, i64 max_file_store
 *   y                            level 6: policies.h
 *   n                            level 6: suspension.c
 *   a u32 account                text16 name, 7 x i64 and u8 limits
 *   z u32 account                level 5: text16 name, i64 time of issue, text32 JWT, empty if deleted
 *   s u32 stream                 u32 account, i64 created, u64 age_from, u64 dedup head, text32 last msg id
 *                                (level 5: CR, LF and its XXH3 in hex once it is erased),
 *                                text32 config, per source u32 origin, u64 seq, i64 active, u8 restoring
 *                                (level 5: with enum restore_flag in the bits above),
 *                                u64 sweep_from; level 4: u64 held_from, sources.h; level 7: text32 undo_mark.h, if any
 *   c u32 stream u32 consumer    i64 created; delivered and floor as u64 cseq, u64 sseq, i64 last;
 *                                u64 num pending, u64 resume, u64 list entries passed, u8 has list, pending,
 *                                text32 config, u16 changes of filters, while it is counted (level 2) u64 from,
 *                                u64 to of what isn't yet, and (level 4) i64 expired, u64 revive from;
 *                                pending, without the paged ones: u32 count, each varint distance
 *                                of sseq, cseq, first_cseq, deliveries (0: level 3; level 6: plus 2^32 if a
 *                                u64 holder follows), i64 time, i64 delay
 *   l u32 stream u32 consumer    u32 count, varint distances: last_per_subject, written when it changes
 *   u u32 stream u32 consumer    level 4: given_up.h, without the paged ones, written when it changes
 *   h u32 stream u32 consumer    level 5: u64 order token, then held.h without the paged ones
 *   p, q u32 stream u32 consumer level 4: pending_page.c
 *   b u32 stream                 level 4: bulk.h
 *   w u32 stream                 level 5: u64 from, u64 to of the messages whose TTLs aren't read yet;
 *                                for each of rewinds.h: u64 last, i64 to
 *   k u32 stream                 level 6: u64 from, i64 oldest of the scan for delete markers
 *   d u32 stream u64 chunk       dedup.c
 *   i, j u32 stream ...          level 4: dedup_index.c
 *   x u32 stream i64 due u64 seq nothing: a message with a TTL, due on the age clock
 *   t u32 stream i64 due u64 seq nothing: a message that is a schedule, due as entries' time
 *   f u64 session                level 5: session.c
 *   r u64 id                     level 7: parked_answers.c
 *   o u64 node                   u64 incarnation, u64 number
 */
/* clang-format on */
#include "store/state/rows.h"

#include "store/messages/store_time.h"
#include "store/state/common/row_access.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/paged/pending.h"

struct save {
    struct state *state;
    struct writer w; /* one value after the other */
};

static struct writer *begin(struct save *v)
{
    v->w.bytes = 0;
    writer_u8(&v->w, ROW_FORMAT);
    return &v->w;
}

static void put(struct save *v, struct key k)
{
    store_put(v->state->store, key_text(&k), writer_all(&v->w));
}

static void del(struct save *v, struct key k)
{
    store_del(v->state->store, key_text(&k));
}

static void save_gone(struct save *v)
{
    struct state *s = v->state;
    struct reader r = reader_of(s->gone_rows.base, s->gone_rows.bytes);
    while (reader_left(&r) > 0) {
        struct text from = reader_text16(&r);
        struct text until = reader_text16(&r);
        if (until.bytes == 0) {
            store_del(s->store, from);
        } else {
            store_del_range(s->store, from, until);
        }
    }
    CHECK(!r.bad);
    s->gone_rows.bytes = 0;
}

static void save_globals(struct save *v)
{
    const struct state *s = v->state;
    struct writer *w = begin(v);
    writer_u32(w, s->next_account);
    writer_u32(w, s->next_stream);
    writer_u32(w, s->next_consumer);
    writer_i64(w, s->now_ns);
    age_clock_save(&s->age, w);
    writer_u64(w, s->digest);
    backup_note_save(&s->backups, w);
    put(v, row_key_of('g'));
}

static void save_level(struct save *v)
{
    if (v->state->level == 1) return;
    writer_u32(begin(v), v->state->level);
    put(v, row_key_of('v'));
}

static void save_limits(struct save *v)
{
    if (v->state->level < LEVEL_STORAGE_LIMITS) return;
    wire_put(begin(v), entry_fields(COMMAND_SERVER_LIMITS), &v->state->limits);
    put(v, row_key_of('m'));
}

static void save_policies(struct save *v)
{
    if (!v->state->policies.changed) return;
    v->state->policies.changed = false;
    policies_save(&v->state->policies, begin(v));
    put(v, row_key_of('y'));
}

static void save_account(struct save *v, struct account *a)
{
    struct command_account_limits row = {a->name, a->limits};
    wire_put(begin(v), entry_fields(COMMAND_ACCOUNT_LIMITS), &row);
    put(v, row_key_id('a', a->id, 4));
    if (!a->jwt_changed) return;
    a->jwt_changed = false;
    struct writer *w = begin(v);
    writer_text16(w, a->name);
    writer_i64(w, a->jwt_issued_s);
    writer_text32(w, a->jwt);
    put(v, row_key_id('z', a->id, 4));
}

static void save_origin(struct save *v, const struct origin *o)
{
    struct writer *w = begin(v);
    writer_u64(w, o->incarnation);
    writer_u64(w, o->number);
    put(v, row_key_id('o', o->node, 8));
}

static void save_expiry(struct save *v, char letter, struct stream *s, struct expiry *e)
{
    for (size_t i = 0; i < e->added_count; i++) {
        begin(v);
        put(v, rows_deadline_key(letter, s->id, e->added[i]));
    }
    for (size_t i = 0; i < e->gone_count; i++) {
        del(v, rows_deadline_key(letter, s->id, e->gone[i]));
    }
    expiry_saved(e);
}

static void save_bulk(struct save *v, struct stream *s)
{
    struct bulk *b = &s->apply->bulk;
    struct key k = row_key_stream('b', s->id);
    bool was_saved = b->saved;
    b->saved = bulk_save(b, begin(v));
    if (b->saved) put(v, k);
    if (was_saved && !b->saved) del(v, k);
}

static void save_times(struct save *v, struct stream *s)
{
    struct stream_apply *apply = s->apply;
    const struct rewinds *rewinds = store_time_rewinds(s->store);
    apply->times_saved |= apply->ttls_unread.to != 0 || rewinds->count != 0;
    if (!apply->times_saved) return;
    struct writer *w = begin(v);
    writer_u64(w, apply->ttls_unread.from);
    writer_u64(w, apply->ttls_unread.to);
    for (size_t i = 0; i < rewinds->count; i++) {
        writer_u64(w, rewinds->at[i].last);
        writer_i64(w, rewinds->at[i].to_ns);
    }
    put(v, row_key_stream('w', s->id));
}

static void save_markers(struct save *v, const struct stream *s)
{
    if (s->apply->markers.from == 0) return;
    writer_u64(begin(v), s->apply->markers.from);
    writer_i64(&v->w, s->apply->markers.oldest_ns);
    put(v, row_key_stream('k', s->id));
}

static void save_stream(struct save *v, struct stream *s)
{
    struct stream_apply *apply = s->apply;
    dedup_save(&apply->dedup);
    save_expiry(v, 'x', s, &apply->ttl.resident);
    if (apply->ttl.resident.count != 0) list_push_back(&v->state->saved_ttls, &apply->ttl.saved);
    save_expiry(v, 't', s, &apply->schedules);
    save_bulk(v, s);
    save_times(v, s);
    save_markers(v, s);
    rows_charge_stream(s);
    struct writer *w = begin(v);
    writer_u32(w, s->account_id);
    writer_i64(w, s->created_ns);
    writer_u64(w, apply->age_from);
    writer_u64(w, apply->dedup.head);
    writer_text32(w, writer_all(&apply->last_msg_id));
    size_t at = writer_open32(w);
    stream_config_encode(&s->config, &(struct json_out){.w = w}, NULL);
    writer_close32(w, at);
    for (size_t i = 0; i < apply->source_count; i++) {
        writer_u32(w, apply->sources[i].origin);
        writer_u64(w, apply->sources[i].seq);
        writer_i64(w, apply->sources[i].active_ns);
    }
    writer_u8(w, (uint8_t)(apply->restoring | apply->restore_flags << 1));
    writer_u64(w, apply->sweep_from);
    if (state_level(s->state) >= LEVEL_SOURCES) {
        writer_u64(w, apply->held_from);
        sources_save(s, w);
    }
    if (apply->undone.bytes != 0) writer_text32(w, writer_all(&apply->undone));
    put(v, row_key_stream('s', s->id));
}

/* Only a reset changes the list, so it is written once; how far it is worked off lies in the
 * consumer's row. */
static void save_list(struct save *v, struct consumer *c)
{
    if ((c->list_saved && !c->list_changed) || c->latest == NULL) return;
    struct writer *w = begin(v);
    writer_u32(w, (uint32_t)c->latest->seqs.count);
    seq_set_put_distances(&c->latest->seqs, w);
    put(v, rows_consumer_key('l', c));
    c->list_saved = true;
    c->list_changed = false;
}

static void save_given_up(struct save *v, struct consumer *c)
{
    struct key k = rows_consumer_key('u', c);
    if (!c->given_up.changed) return;
    c->given_up.changed = false;
    if (pending_inline_items(&c->given_up) == 0) {
        del(v, k);
        return;
    }
    given_up_save(&c->given_up, pending_paged_last(&c->given_up), begin(v));
    put(v, k);
}

static void save_held(struct save *v, const struct consumer *c)
{
    if (c->order_token == 0) return;
    writer_u64(begin(v), c->order_token);
    held_save(&c->held, pending_paged_last(&c->held), &v->w);
    put(v, rows_consumer_key('h', c));
}

static void save_consumer(struct save *v, struct consumer *c)
{
    audience_narrow(c);
    save_given_up(v, c);
    save_held(v, c);
    rows_charge_consumer(c);
    save_list(v, c);
    if (c->list_saved && c->latest == NULL) {
        del(v, rows_consumer_key('l', c));
        c->list_saved = false;
    }
    struct writer *w = begin(v);
    rows_put_consumer(w, c, false);
    bool level_4 = c->pending.expired_ns != 0 || c->revive_from != 0;
    if (consumer_counting(c) || level_4) { /* no older version gets to see it */
        writer_u64(w, c->uncounted.from);
        writer_u64(w, c->uncounted.to);
    }
    if (level_4) {
        writer_i64(w, c->pending.expired_ns);
        writer_u64(w, c->revive_from);
    }
    put(v, rows_consumer_key('c', c));
}

void rows_save(struct state *s)
{
    struct save v = {.state = s};
    writer_init(&v.w, 4096);
    save_gone(&v);
    save_level(&v);
    save_globals(&v);
    save_limits(&v);
    save_policies(&v);
    if (suspension_save(s, begin(&v))) put(&v, row_key_of('n'));
    session_save(s);
    parked_answers_save(s);
    dedup_index_save_all(&s->ids);
    LIST_DRAIN (struct account, account, &s->dirty_accounts, dirty)
        save_account(&v, account);
    LIST_DRAIN (struct origin, origin, &s->dirty_origins, dirty)
        save_origin(&v, origin);
    LIST_DRAIN (struct stream_apply, apply, &s->dirty_streams, dirty)
        save_stream(&v, apply->stream);
    LIST_DRAIN (struct consumer, consumer, &s->dirty_consumers, dirty_node)
        save_consumer(&v, consumer);
    writer_free(&v.w);
}
