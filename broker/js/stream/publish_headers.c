#include "broker/js/stream/publish_headers.h"

#include "broker/js/common/js.h"
#include "store/base/codec/header.h"
#include "store/base/json_out.h"

enum header_id {
    HEADER_TEXT, /* kept as it is */
    HEADER_NUMBER,
    HEADER_ROLLUP,
    HEADER_TTL,
    HEADER_API_LEVEL,
    HEADER_SOURCE,
};
#define AT(member) offsetof(struct publish_headers, member)
static const struct header_row {
    struct text key; /* behind Nats- */
    enum header_id id;
    uint32_t flag; /* Set by the header. Then it counts only with a value. */
    size_t at;     /* Of a text or a number. */
} header_rows[] = {
    {{"Msg-Id", 6}, HEADER_TEXT, PUBLISH_MSG_ID, AT(msg_id)},
    {{"Expected-Stream", 15}, HEADER_TEXT, 0, AT(expect_stream)},
    {{"Expected-Last-Sequence", 22}, HEADER_NUMBER, PUBLISH_EXPECT_SEQ, AT(expect_seq)},
    {{"Expected-Last-Subject-Sequence", 30},
     HEADER_NUMBER,
     PUBLISH_EXPECT_SUBJECT_SEQ,
     AT(expect_subject_seq)},
    {{"Expected-Last-Subject-Sequence-Subject", 38}, HEADER_TEXT, 0, AT(expect_subject)},
    {{"Expected-Last-Msg-Id", 20}, HEADER_TEXT, PUBLISH_EXPECT_MSG_ID, AT(expect_msg_id)},
    {{"Rollup", 6}, HEADER_ROLLUP, 0, 0},
    {{"TTL", 3}, HEADER_TTL, 0, 0},
    {{"Required-Api-Level", 18}, HEADER_API_LEVEL, 0, 0},
    {{"Incr", 4}, HEADER_TEXT, PUBLISH_INCR, AT(incr)},
    {{"Batch-Id", 8}, HEADER_TEXT, 0, AT(batch_id)},
    {{"Batch-Sequence", 14}, HEADER_TEXT, 0, AT(batch_seq)},
    {{"Batch-Commit", 12}, HEADER_TEXT, 0, AT(batch_commit)},
    {{"Schedule", 8}, HEADER_TEXT, 0, AT(schedule.pattern)},
    {{"Schedule-Target", 15}, HEADER_TEXT, 0, AT(schedule.target)},
    {{"Schedule-Source", 15}, HEADER_TEXT, 0, AT(schedule.source)},
    {{"Schedule-TTL", 12}, HEADER_TEXT, 0, AT(schedule.ttl)},
    {{"Schedule-Rollup", 15}, HEADER_TEXT, 0, AT(schedule.rollup)},
    {{"Schedule-Time-Zone", 18}, HEADER_TEXT, 0, AT(schedule.zone)},
    {{"Schedule-Next", 13}, HEADER_TEXT, 0, AT(schedule.next)},
    {{"Scheduler", 9}, HEADER_TEXT, 0, AT(schedule.scheduler)},
    {{"Stream-Source", 13}, HEADER_SOURCE, 0, 0},
};
static_assert(ARRAY_COUNT(header_rows) <= 32, "those seen are bits");

static void header_rollup(struct publish_headers *h, struct text value)
{
    if (text_equal_any_case(value, TEXT("sub"))) {
        h->flags |= PUBLISH_ROLLUP_SUBJECT;
    } else if (text_equal_any_case(value, TEXT("all"))) {
        h->flags |= PUBLISH_ROLLUP_ALL;
    } else {
        h->bad_rollup = value;
    }
}

/* 0 seconds: as if it weren't there. */
static void take_ttl(struct publish_headers *h, struct text value)
{
    h->bad_ttl = !header_ttl_parse(value, &h->ttl_ns);
    if (h->bad_ttl || h->ttl_ns != 0) h->flags |= PUBLISH_TTL;
}

/* What isn't a number can't be the stream's sequence: it is refused as the wrong one. */
static uint64_t header_number(struct text value)
{
    uint64_t v;
    return text_to_u64(value, &v) ? v : UINT64_MAX;
}

static void header_take(struct publish_headers *h, const struct header_row *row, struct text value)
{
    h->flags |= row->flag;
    switch (row->id) {
    case HEADER_TEXT:
        *(struct text *)((char *)h + row->at) = value;
        return;
    case HEADER_NUMBER:
        *(uint64_t *)(void *)((char *)h + row->at) = header_number(value);
        return;
    case HEADER_ROLLUP:
        header_rollup(h, value);
        return;
    case HEADER_TTL:
        take_ttl(h, value);
        return;
    case HEADER_API_LEVEL:
        h->too_new = header_number(value) > JS_API_LEVEL;
        return;
    case HEADER_SOURCE:
        h->source = true;
        return;
    }
}

void publish_headers_parse(struct text header, struct publish_headers *out)
{
    *out = (struct publish_headers){0};
    struct text rest = header_fields(header);
    uint32_t seen = 0;
    out->line_bytes = header.bytes - rest.bytes;
    for (struct header_field f; header_next(&rest, &f);) {
        if (!text_starts(f.name, TEXT("Nats-"))) continue;
        struct text key = {f.name.at + 5, f.name.bytes - 5}, value = f.value;
        for (const struct header_row *r = header_rows; r < ARRAY_END(header_rows); r++) {
            if (!text_equal(key, r->key)) continue;
            uint32_t bit = UINT32_C(1) << (r - header_rows);
            bool counts = value.bytes != 0 || (r->id == HEADER_TEXT && r->flag == 0);
            if ((seen & bit) == 0 && counts) header_take(out, r, value);
            seen |= bit;
            break;
        }
    }
}

bool publish_headers_too_new(struct text header)
{
    struct publish_headers h;
    if (header.bytes == 0) return false;
    publish_headers_parse(header, &h);
    return h.too_new;
}

void publish_headers_put_origin(struct writer *w, struct text stream, const struct store_msg *m)
{
    char room[64];
    struct writer quoted = writer_over(room, sizeof room);
    struct json_out j;
    json_out_init(&j, &quoted, false);
    json_out_time(&j, NULL, m->time_ns);
    header_put_line(w, "Nats-Stream", stream);
    header_put_line(w, "Nats-Subject", m->subject);
    header_put_number(w, "Nats-Sequence", m->seq);
    header_put_line(w, "Nats-Time-Stamp", text_trim(writer_all(&quoted), "\""));
}
