/* backup.c - see backup.h. */
#include "store/state/stream/backup.h"

#include <xxhash.h>

#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/config/stream_rules.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/paged/pending.h"
#include "store/state/stream/retention.h"

#define PENDING_PER_RECORD 4096

/* clang-format off */
static const struct wire_field *const lost_fields = WIRE_LIST(
    WIRE(U64, backup_lost, undo), WIRE(VARINT, backup_lost, number), WIRE(BOOL, backup_lost, continues),
    WIRE(BOOL, backup_lost, rolls_up), WIRE(BOOL, backup_lost, outdated), WIRE(U64, backup_lost, removed_ns),
    WIRE(VARINT, backup_lost, present), WIRE(TEXT16, backup_lost, guard),
    WIRE(VARINT, backup_lost, newer), WIRE(TEXT16, backup_lost, clears), WIRE(TEXT32, backup_lost, readers));
/* clang-format on */

static size_t begin(struct writer *w, enum backup_kind kind)
{
    writer_u8(w, (uint8_t)kind);
    return writer_open32(w);
}

struct backup_print backup_print_of(const struct store_msg *m)
{
    uint64_t header = XXH3_64bits(m->header.at, m->header.bytes);
    bool changed = memmem(m->subject.at, m->subject.bytes, "\xef\xbf\xbd", 3) != NULL;
    return (struct backup_print){XXH3_64bits_withSeed(m->body.at, m->body.bytes, header) | 1,
                                 changed ? 0 : XXH3_64bits(m->subject.at, m->subject.bytes) | 1};
}

void backup_put_head(struct writer *w)
{
    writer_put(w, BACKUP_HEAD, BACKUP_HEAD_BYTES);
}

void backup_put_consumer(struct writer *w, const struct consumer *c)
{
    size_t at = begin(w, BACKUP_CONSUMER);
    rows_put_consumer(w, c, true);
    if (c->given_up.count + c->held.count != 0) given_up_save(&c->given_up, 0, w);
    held_save(&c->held, 0, w);
    writer_close32(w, at);
}

void backup_put_consumer_start(struct writer *w, const struct consumer *c)
{
    struct consumer without = *c;
    without.pending = (struct pending){0};
    backup_put_consumer(w, &without);
}

bool backup_put_pending(struct writer *w, const struct consumer *c, stream_seq *after)
{
    struct consumer_pending p;
    if (!pending_walk(&c->pending, *after, &p)) return false;
    size_t at = begin(w, BACKUP_PENDING);
    writer_text16(w, c->name);
    for (size_t n = 0; n < PENDING_PER_RECORD && pending_walk(&c->pending, *after, &p); n++) {
        writer_varint(w, p.sseq);
        writer_varint(w, p.cseq);
        writer_varint(w, p.first_cseq);
        writer_varint(w, p.deliveries);
        writer_i64(w, p.time_ns);
        writer_i64(w, p.delay_ns);
        *after = p.sseq;
    }
    writer_close32(w, at);
    return true;
}

void backup_put_message(struct writer *w, const struct store_msg *m)
{
    size_t at = begin(w, BACKUP_MESSAGE);
    wire_put(w, entry_message_fields, m);
    writer_close32(w, at);
}

void backup_put_end(struct writer *w, stream_seq last, uint64_t messages)
{
    size_t at = begin(w, BACKUP_END);
    writer_u64(w, last);
    writer_u64(w, messages);
    writer_close32(w, at);
}

void backup_put_created(struct writer *w, int64_t created_ns)
{
    backup_put_positions(w, created_ns, TEXT(""));
}

void backup_put_positions(struct writer *w, int64_t created_ns, struct text pairs)
{
    size_t at = begin(w, BACKUP_STREAM);
    writer_i64(w, created_ns);
    writer_text32(w, TEXT(""));
    writer_put(w, pairs.at, pairs.bytes);
    writer_close32(w, at);
}

static void put_ids(void *ctx, struct text entries)
{
    struct writer *w = ctx;
    size_t at = begin(w, BACKUP_IDS);
    writer_put(w, entries.at, entries.bytes);
    writer_close32(w, at);
}

void backup_put_stream(struct writer *w, const struct stream *s)
{
    struct stream_apply *apply = s->apply;
    size_t at = begin(w, BACKUP_STREAM);
    writer_i64(w, s->created_ns);
    writer_text32(w, writer_all(&apply->last_msg_id));
    for (size_t i = 0; i < apply->former_count; i++) {
        writer_u64(w, apply->former[i].identity);
        writer_u64(w, apply->former[i].seq);
    }
    for (size_t i = 0; i < apply->source_count; i++) {
        writer_u64(w, stream_rules_identity(apply->sources[i].config));
        writer_u64(w, apply->sources[i].seq);
        if ((apply->sources[i].origin & SOURCE_REMOTE) == 0) continue;
        /* A second pair, with the inverted identity, names the remote origin of that position. */
        writer_u64(w, ~stream_rules_identity(apply->sources[i].config));
        writer_u64(w, apply->sources[i].origin);
    }
    writer_close32(w, at);
    dedup_export(&apply->dedup, put_ids, w);
}

void backup_put_histories(struct writer *w, const struct stream *s)
{
    if (s->apply->source_count + s->apply->former_count == 0) return;
    size_t at = begin(w, BACKUP_HISTORIES);
    sources_put_histories(s, w);
    writer_close32(w, at);
}

void backup_put_lost(struct writer *w, const struct backup_lost *lost)
{
    size_t at = begin(w, BACKUP_LOST);
    wire_put(w, lost_fields, lost);
    wire_put(w, entry_message_fields, &lost->message);
    writer_close32(w, at);
}

bool backup_get_lost(struct reader r, struct backup_lost *out)
{
    *out = (struct backup_lost){0};
    wire_get(&r, lost_fields, out);
    return !r.bad && backup_get_message(r, &out->message);
}

void backup_put_record(struct writer *w, enum backup_kind kind, struct text body)
{
    writer_u8(w, (uint8_t)kind);
    writer_text32(w, body);
}

void backup_put_lapsed(struct writer *w, const struct store_msg *m)
{
    size_t at = begin(w, BACKUP_LAPSED);
    wire_put(w, entry_message_fields, m);
    writer_close32(w, at);
}

void backup_put_gone(struct writer *w, stream_seq first, const int64_t *seqs, size_t count)
{
    size_t done = 0;
    do {
        size_t at = begin(w, BACKUP_GONE);
        writer_u64(w, first);
        for (size_t i = 0; i < BACKUP_GONE_MAX && done < count; i++) {
            writer_i64(w, seqs[done++]);
        }
        writer_close32(w, at);
    } while (done < count);
}

void backup_removals(const struct stream *s, struct writer *w)
{
    (void)bulk_save(&s->apply->bulk, w);
}

bool backup_removed(struct text removals, const struct store_msg *m)
{
    struct reader r = reader_of(removals.at, removals.bytes);
    (void)reader_bytes(&r, 2 * sizeof(uint64_t)); /* The row's counters. */
    while (reader_left(&r) != 0) {
        (void)reader_u64(&r); /* The removal has passed the messages below this one. */
        stream_seq below = reader_u64(&r);
        struct text filter = reader_text16(&r);
        if (m->seq < below && (filter.bytes == 0 || subject_match(filter, m->subject))) return true;
    }
    return false;
}

bool backup_unswept(struct stream *s, const struct store_msg *m)
{
    return s->apply->sweep_from != 0 && retention_obsolete(s, m->seq, m->subject);
}

bool backup_leaves_by_itself(struct stream *s, const struct store_msg *m)
{
    if (s->config.allow_msg_schedules && header_find(m->header, "Nats-Schedule").bytes != 0)
        return true;
    if (s->config.retention == RETENTION_LIMITS) return false;
    LIST_FOREACH (struct consumer, c, &s->consumer_list, in_stream) {
        if (!consumer_needs(c, m->seq, m->subject)) continue;
        if (backup_consumer_lasts(c) && c->config.ack_policy != ACK_POLICY_FLOW) return false;
    }
    return s->config.retention == RETENTION_INTEREST || s->apply->sourcing != 0 ||
           !list_empty(&s->apply->readers);
}

bool backup_consumer_lasts(const struct consumer *c)
{
    return c->config.inactive_threshold_ns == 0 && !c->config.sourcing;
}

struct stream *backup_origin(const struct stream *s, size_t nth)
{
    const struct source_apply *source = &s->apply->sources[nth];
    if (source->config->external_count == 0)
        return state_stream(s->state, s->account, source->config->name);
    return source->origin == 0 ? NULL : state_stream_by_id(s->state, source->origin);
}

int64_t backup_restore_idle_since(const struct stream *s)
{
    const struct stream_apply *apply = s->apply;
    bool watched = apply->restoring && (apply->restore_flags & RESTORE_RESUMABLE) == 0;
    return watched ? apply->restore_active_ns : INT64_MAX;
}

bool backup_restore_staged(const struct stream *s)
{
    return s->apply->restoring && (s->apply->restore_flags & RESTORE_STAGED) != 0;
}

bool backup_restore_resumable(const struct stream *s, const struct stream_config *config)
{
    /* Consumers that have arrived would be outdated. */
    if (!s->apply->restoring || s->consumers.count != 0) return false;
    /* Only the operator's own restore is exempt from the account's limits. */
    if ((s->apply->restore_flags & (RESTORE_SAME_LIMITS | RESTORE_STAGED)) != 0) return false;
    /* The messages so far were counted for this storage, and trimmed to this limit. */
    int64_t per_subject = s->config.max_msgs_per_subject;
    return s->config.storage == config->storage &&
           (per_subject <= 0 || per_subject == config->max_msgs_per_subject);
}

bool backup_get_message(struct reader r, struct store_msg *out)
{
    *out = (struct store_msg){0};
    wire_get(&r, entry_message_fields, out);
    return !r.bad && reader_left(&r) == 0;
}

int backup_record(struct text t, size_t *bytes, uint8_t *kind)
{
    struct reader r = reader_of(t.at, t.bytes);
    *bytes = 0;
    if (t.bytes < BACKUP_RECORD_BYTES) return 0;
    *kind = reader_u8(&r);
    uint32_t length = reader_u32(&r);
    if (*kind < BACKUP_CONSUMER || *kind > BACKUP_SWAP || length > BACKUP_BODY_BYTES_MAX)
        return E_MALFORMED;
    if (reader_left(&r) >= length) *bytes = BACKUP_RECORD_BYTES + length;
    return 0;
}
