#include "broker/js/codec/archive.h"

#include <stdio.h>

#include "broker/js/codec/archive_consumer.h"
#include "broker/js/codec/json_members.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/text.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/stream/backup.h"

#define STATE_NAME "state.json"
#define CREATED_NAME "gannet_created" /* The stream's identity. Other servers ignore it. */
#define CONSUMER_PREFIX "consumers/"
#define ENTRY_HEAD_BYTES_MAX 50 /* Five varints. */
#define STATE_BYTES_MAX MIB(16)
#define CONSUMER_BYTES_MAX MIB(192) /* About 2,500,000 unacknowledged messages. */
#define CONSUMERS_BYTES_MAX MIB(256)

/* ---- writing ---- */

void archive_put_message(struct writer *w, const struct store_msg *m)
{
    writer_varint(w, m->subject.bytes);
    writer_varint(w, m->time_ns > 0 ? (uint64_t)m->time_ns << 1 : 0);
    writer_varint(w, m->seq);
    writer_varint(w, m->header.bytes);
    writer_varint(w, m->body.bytes);
    writer_put(w, m->subject.at, m->subject.bytes);
    writer_put(w, m->header.at, m->header.bytes);
    writer_put(w, m->body.at, m->body.bytes);
}

static void put_counts(const struct stream *s, uint64_t consumers, struct json_out *j)
{
    struct store_counts n = stream_counts(s);
    json_out_u64(j, "messages", n.msgs);
    json_out_u64(j, "bytes", n.bytes);
    json_out_u64(j, "first_seq", n.last == 0 ? 0 : n.first);
    json_out_time(j, "first_ts", n.first_ns == 0 ? JSON_OUT_TIME_ZERO : n.first_ns);
    json_out_u64(j, "last_seq", n.last);
    json_out_time(j, "last_ts", n.last_ns == 0 ? JSON_OUT_TIME_ZERO : n.last_ns);
    json_out_u64(j, "num_subjects", n.subjects);
    json_out_u64(j, "num_deleted", n.last + 1 - n.first - n.msgs);
    json_out_u64(j, "consumer_count", consumers);
}

void archive_put_state(const struct stream *s, uint64_t consumers, struct json_out *j)
{
    json_out_object(j, NULL);
    put_counts(s, consumers, j);
    json_out_object_end(j);
}

void archive_put_start(struct writer *w, const struct stream *s, bool consumers, int64_t now_ns)
{
    struct store_msg entry = {.subject = TEXT(STATE_NAME), .time_ns = now_ns};
    struct json_out j;
    writer_put(w, ARCHIVE_HEAD, ARCHIVE_HEAD_BYTES);
    json_out_new(&j);
    json_out_object(&j, NULL);
    json_out_i64(&j, CREATED_NAME, s->created_ns);
    put_counts(s, consumers ? s->consumers.count : 0, &j);
    json_out_object_end(&j);
    entry.body = json_out_all(&j);
    archive_put_message(w, &entry);
    json_out_free(&j);
}

static void put_consumer(struct writer *w, struct reader record, int64_t now_ns)
{
    char name[sizeof CONSUMER_PREFIX + LIMIT_NAME_BYTES];
    struct consumer c;
    struct json_out j;
    int rc = rows_get_detached(&record, &c);
    if (rc == 0 && reader_left(&record) != 0) rc = given_up_load(&c.given_up, &record, UINT64_MAX);
    if (rc == 0) rc = held_load(&c.held, &record, UINT64_MAX);
    CHECK_EQ(rc, 0);
    (void)snprintf(name, sizeof name, CONSUMER_PREFIX "%.*s", (int)c.name.bytes, c.name.at);
    json_out_new(&j);
    archive_consumer_write(&c, &j);
    archive_put_message(
        w,
        &(struct store_msg){.subject = text_of(name), .time_ns = now_ns, .body = json_out_all(&j)});
    json_out_free(&j);
    archive_consumer_close(&c);
}

void archive_put_consumers(struct writer *w, struct text records, int64_t now_ns)
{
    for (struct reader r = reader_of(records.at, records.bytes); reader_left(&r) != 0;) {
        CHECK_EQ(reader_u8(&r), BACKUP_CONSUMER);
        put_consumer(w, reader_sub(&r, reader_u32(&r)), now_ns);
    }
}

void archive_put_end(struct writer *w)
{
    archive_put_message(w, &(struct store_msg){0});
}

/* ---- reading ---- */

static int refuse(struct archive_reader *a, const char *why)
{
    (void)snprintf(a->error, sizeof a->error, "%s", why);
    return E_MALFORMED;
}

/* Errors: E_AGAIN if the entry is incomplete, E_TOOBIG for too much JSON, E_MALFORMED. */
static int take_entry(struct text *in, uint64_t json_bytes_max, struct store_msg *out)
{
    struct reader r = reader_of(in->at, in->bytes);
    uint64_t name_bytes = reader_varint(&r);
    uint64_t zigzag = reader_varint(&r);
    out->time_ns = (zigzag & 1) != 0 ? -1 : (int64_t)(zigzag >> 1);
    out->seq = reader_varint(&r);
    uint64_t header_bytes = reader_varint(&r);
    uint64_t body_bytes = reader_varint(&r);
    if (r.bad) return in->bytes < ENTRY_HEAD_BYTES_MAX ? E_AGAIN : E_MALFORMED;
    if (out->seq == 0 && body_bytes > json_bytes_max) return E_TOOBIG;
    if (name_bytes > LIMIT_STORED_SUBJECT_BYTES || header_bytes > LIMIT_HEADER_BYTES ||
        (out->seq != 0 && body_bytes > LIMIT_PAYLOAD_BYTES))
        return E_MALFORMED;
    out->subject = reader_text(&r, name_bytes);
    out->header = reader_text(&r, header_bytes);
    out->body = reader_text(&r, body_bytes);
    if (r.bad) return E_AGAIN;
    *in = reader_text(&r, reader_left(&r));
    return 0;
}

/* Three numbers are needed. Parsing all of the JSON could take many times its size in memory. */
static int
read_state(struct archive_reader *a, const struct store_msg *entry, struct writer *records)
{
    uint64_t created_ns = 0;
    struct json_members members = json_members_of(entry->body);
    struct json_member m;
    bool sound = true;
    if (!text_equal(entry->subject, TEXT(STATE_NAME)))
        return refuse(a, "the archive does not start with " STATE_NAME);
    while (sound && json_members_next(&members, &m)) {
        if (text_equal(m.name, TEXT("last_seq"))) sound = text_to_u64(m.value, &a->last);
        if (text_equal(m.name, TEXT(CREATED_NAME))) sound = text_to_u64(m.value, &created_ns);
        if (text_equal(m.name, TEXT("consumer_count")))
            sound = text_to_u64(m.value, &a->consumers_left);
    }
    if (!sound || !members.ended) return refuse(a, STATE_NAME " is malformed");
    if (created_ns != 0 && a->level >= LEVEL_SOURCE_HISTORY)
        backup_put_created(records, (int64_t)created_ns);
    a->started = true;
    a->time_ns = 1;
    return 0;
}

static int read_consumer(struct archive_reader *a, const struct store_msg *entry)
{
    size_t prefix = strlen(CONSUMER_PREFIX);
    if (entry->subject.bytes <= prefix || memcmp(entry->subject.at, CONSUMER_PREFIX, prefix) != 0)
        return refuse(a, "the archive has fewer consumers than " STATE_NAME " says");
    if (a->consumers.bytes > CONSUMERS_BYTES_MAX) return refuse(a, "the consumers are too large");
    struct text name = {entry->subject.at + prefix, entry->subject.bytes - prefix};
    a->consumers_left--;
    return archive_consumer_read(a, name, entry);
}

static int read_entry(struct archive_reader *a, struct store_msg *entry, struct writer *records)
{
    if (!a->started) return read_state(a, entry, records);
    if (a->consumers_left != 0) return read_consumer(a, entry);
    if (entry->seq != 0) {
        /* The source's clock may have gone back, but the times of a stream here never do. */
        if (entry->time_ns < a->time_ns) entry->time_ns = a->time_ns;
        a->time_ns = entry->time_ns;
        if (entry->seq > a->last) a->last = entry->seq;
        a->messages++;
        backup_put_message(records, entry);
        return 0;
    }
    if (entry->subject.bytes + entry->header.bytes + entry->body.bytes != 0)
        return refuse(a, "a message has no sequence");
    writer_put(records, a->consumers.base, a->consumers.bytes);
    writer_free(&a->consumers);
    backup_put_end(records, a->last, a->messages);
    a->ended = true;
    return 0;
}

int archive_read(struct archive_reader *a, struct text *in, struct writer *records)
{
    while (in->bytes != 0) {
        struct store_msg entry;
        if (a->ended) return refuse(a, "data follows the end of the archive");
        int rc =
            take_entry(in, a->consumers_left != 0 ? CONSUMER_BYTES_MAX : STATE_BYTES_MAX, &entry);
        if (rc == E_AGAIN) break;
        if (rc == E_TOOBIG) {
            return refuse(a,
                          "the state of a consumer (over 192 MiB) or of the stream (over 16 MiB) "
                          "is too large; make the backup without consumers");
        }
        if (rc != 0) return refuse(a, "an entry of the archive is malformed or too large");
        rc = read_entry(a, &entry, records);
        if (rc != 0) return rc;
    }
    return 0;
}

void archive_reader_close(struct archive_reader *a)
{
    writer_free(&a->consumers);
}

const char *archive_check_consumers(struct text records,
                                    const char *(*check)(void *ctx, const struct consumer *c),
                                    void *ctx)
{
    const char *refusal = NULL;
    struct reader all = reader_of(records.at, records.bytes);
    while (refusal == NULL && reader_left(&all) != 0 && !all.bad) {
        uint8_t kind = reader_u8(&all);
        struct reader record = reader_sub(&all, reader_u32(&all));
        struct consumer c;
        if (kind != BACKUP_CONSUMER) continue;
        if (rows_get_detached(&record, &c) == 0) refusal = check(ctx, &c);
        archive_consumer_close(&c);
    }
    return refusal;
}
