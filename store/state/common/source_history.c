/* source_history.c - see source_history.h. */
#include "store/state/common/source_history.h"

#include "store/base/codec/wire.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"

#define SPANS_BYTES_MAX KIB(8) /* Each copied message is compared with every span. */

/* clang-format off */
static const struct wire_field *const span_fields = WIRE_LIST(
    WIRE(U64, source_span, from), WIRE(U64, source_span, upto), WIRE(U64, source_span, until_ns),
    WIRE(TEXT16, source_span, filter));
/* clang-format on */

static struct reader spans_of(const struct source_history *h)
{
    return reader_of(h->spans.base, h->spans.bytes);
}

static bool next_span(struct reader *r, struct source_span *out)
{
    if (r->bad || reader_left(r) == 0) return false;
    wire_get(r, span_fields, out);
    return !r->bad;
}

bool source_history_within(const struct store_msg *m, stream_seq seq, int64_t until_ns)
{
    return m->seq <= seq && (until_ns == 0 || m->time_ns <= until_ns);
}

void source_history_add(struct source_history *h, const struct source_span *span)
{
    size_t before = h->spans.bytes;
    CHECK(span->filter.bytes != 0);
    wire_put(&h->spans, span_fields, span);
    if (h->spans.bytes > SPANS_BYTES_MAX) h->spans.bytes = before;
}

void source_history_add_one(struct source_history *h, stream_seq seq)
{
    struct source_span one = {seq, seq, 0, TEXT(">")};
    struct source_span span;
    size_t start = 0;
    for (struct reader r = spans_of(h); next_span(&r, &span);) {
        if (reader_left(&r) == 0 && span.upto + 1 == seq && span.until_ns == 0 &&
            text_equal(span.filter, one.filter)) {
            one.from = span.from;
            h->spans.bytes = start;
        }
        start = h->spans.bytes - reader_left(&r);
    }
    source_history_add(h, &one);
}

void source_history_inherit(struct source_history *h, const struct source_history *other)
{
    struct source_span span;
    for (struct reader r = spans_of(other); next_span(&r, &span);) {
        source_history_add(h, &span);
    }
}

bool source_history_has(const struct source_history *h, const struct store_msg *m)
{
    struct source_span span;
    for (struct reader r = spans_of(h); next_span(&r, &span);) {
        if (m->seq >= span.from && source_history_within(m, span.upto, span.until_ns) &&
            subject_match(span.filter, m->subject))
            return true;
    }
    return false;
}

bool source_history_awaits(const struct source_history *h, stream_seq seq, struct text subject)
{
    struct source_span span;
    for (struct reader r = spans_of(h); next_span(&r, &span);) {
        if (seq > span.upto && subject_match(span.filter, subject)) return true;
    }
    return false;
}

void source_history_advance(struct source_history *h, stream_seq position)
{
    struct source_span span;
    for (struct reader r = spans_of(h); next_span(&r, &span);) {
        if (span.upto > position) return;
    }
    writer_free(&h->spans);
    h->spans = (struct writer){0};
}

bool source_history_is_empty(const struct source_history *h)
{
    return h->created_ns == 0 && h->until_ns == 0 && h->spans.bytes == 0;
}

void source_history_free(struct source_history *h)
{
    writer_free(&h->spans);
    *h = (struct source_history){0};
}

void source_history_put(struct writer *w, const struct source_history *h)
{
    writer_i64(w, h->created_ns);
    writer_i64(w, h->until_ns);
    writer_text32(w, writer_all(&h->spans));
}

void source_history_get(struct reader *r, struct source_history *h)
{
    struct source_span span;
    source_history_free(h);
    h->created_ns = reader_i64(r);
    h->until_ns = reader_i64(r);
    struct reader spans = reader_sub(r, reader_u32(r));
    while (!r->bad && next_span(&spans, &span)) {
        r->bad = span.filter.bytes == 0 || !fields_subject_valid(span.filter);
        if (!r->bad) source_history_add(h, &span);
    }
    if (spans.bad || h->until_ns < 0 || h->until_ns == INT64_MAX) r->bad = true;
}
