/* apply_counter.c - a counter's next message (protocol reference 7.8).
 *
 * The last message of each subject of a counter stream holds its total, {"val":"12"}. An increment
 * becomes a message with the new total. A copy from another counter stream holds that one's total:
 * what it grew by since the last copy is added, so that a total that is copied again, or of which
 * a copy was missed, counts once. What came from where stands in a header line. */
#include "store/state/stream/apply_counter.h"

#include <jansson.h>
#include <stdlib.h>

#include "store/base/codec/header.h"
#include "store/state/common/apply_result.h"
#include "store/state/config/counter.h"

#define COUNTER_SOURCES "Nats-Counter-Sources:"
#define COUNTER_INCR "Nats-Incr:"

/* {"val":"12"}; false: it is none. Owner: the caller. */
static bool counter_total(struct text body, struct writer *out)
{
    json_t *v = json_loadb(body.at == NULL ? "" : body.at, body.bytes, 0, NULL);
    const char *total = json_string_value(json_object_get(v, "val"));
    bool good = total != NULL && counter_valid(text_of(total));
    if (good) writer_put(out, total, strlen(total));
    json_decref(v);
    return good;
}

/* The subject's total so far, and who contributed what. */
static bool counter_read(struct stream *s, struct text subject, struct writer *total, json_t **from)
{
    struct store_subject row;
    struct store_msg m;
    *from = NULL;
    int rc = store_subject_get(s->store, subject, &row);
    if (rc == 0) rc = store_get(s->store, row.last, &s->state->cursor, &m);
    if (!apply_read(rc)) {
        writer_u8(total, '0');
        return true;
    }
    struct text sources = header_find(m.header, "Nats-Counter-Sources");
    if (sources.bytes != 0) *from = json_loadb(sources.at, sources.bytes, 0, NULL);
    if (sources.bytes != 0 && !json_is_object(*from)) return false;
    return counter_total(m.body, total);
}

static json_t *counter_member(json_t *object, struct text name)
{
    json_t *member = json_object_getn(object, name.at, name.bytes);
    if (!json_is_object(member)) {
        member = json_object();
        (void)json_object_setn_new(object, name.at, name.bytes, member);
    }
    return member;
}

/* What the source's total grew by. */
static bool counter_grown(const struct counter_step *t, json_t **from, struct writer *incr)
{
    struct writer now = {0};
    bool good = counter_total(t->body, &now);
    if (good) {
        if (*from == NULL) *from = json_object();
        json_t *source = counter_member(*from, t->source);
        json_t *was = json_object_getn(source, t->source_subject.at, t->source_subject.bytes);
        struct text before = text_of(json_string_value(was));
        if (!counter_valid(before)) before = TEXT("0");
        counter_put_sum(incr, writer_all(&now), before, true);
        /* A subject that is no text can't be remembered: it would count anew each time. */
        good = json_object_setn_new(source, t->source_subject.at, t->source_subject.bytes,
                                    json_stringn((const char *)now.base, now.bytes)) == 0;
    }
    writer_free(&now);
    return good;
}

static void
counter_header(struct writer *w, const struct counter_step *t, struct text incr, const json_t *from)
{
    static const char *const drops[] = {COUNTER_SOURCES, COUNTER_INCR, NULL};
    static const char *const drops_sources[] = {COUNTER_SOURCES, NULL};
    header_put_without(w, t->header, t->source.bytes != 0 ? drops : drops_sources);
    if (from == NULL) return;
    if (w->bytes > 2) w->bytes -= 2; /* the blank line */
    if (t->source.bytes != 0) {
        writer_put(w, COUNTER_INCR " ", sizeof COUNTER_INCR);
        writer_put(w, incr.at, incr.bytes);
        writer_put(w, "\r\n", 2);
    }
    char *text = json_dumps(from, JSON_COMPACT | JSON_SORT_KEYS);
    CHECK(text != NULL);
    writer_put(w, COUNTER_SOURCES " ", sizeof COUNTER_SOURCES);
    writer_put(w, text, strlen(text));
    writer_put(w, "\r\n\r\n", 4);
    free(text);
}

static void
counter_build(struct state *s, struct counter_step *t, struct text total, struct writer *w)
{
    size_t header_bytes = w->bytes, bytes = sizeof "{\"val\":\"\"}" - 1 + total.bytes;
    writer_put(w, "{\"val\":\"", 8);
    writer_put(w, total.at, total.bytes);
    writer_put(w, "\"}", 2);
    slice_release(&s->counter);
    s->counter = writer_take(w);
    const char *at = (const char *)s->counter.at;
    t->header = (struct text){.at = at, .bytes = header_bytes};
    t->body = (struct text){.at = at + header_bytes, .bytes = bytes};
    t->total = (struct text){.at = at + header_bytes + 8, .bytes = total.bytes};
}

int apply_counter(struct apply *a, struct stream *s, struct counter_step *t)
{
    struct writer before = {0}, grown = {0}, total = {0}, out;
    json_t *from;
    bool good = counter_read(s, t->subject, &before, &from);
    if (good && t->source.bytes != 0) good = counter_grown(t, &from, &grown);
    if (good) {
        struct text incr = t->source.bytes == 0 ? t->incr : writer_all(&grown);
        counter_put_sum(&total, writer_all(&before), incr, false);
        writer_init(&out, t->header.bytes + total.bytes + 64);
        counter_header(&out, t, incr, from);
        counter_build(a->state, t, writer_all(&total), &out);
    }
    writer_free(&before);
    writer_free(&grown);
    writer_free(&total);
    json_decref(from);
    return good ? 0 : apply_refuse(a, JS_MESSAGE_COUNTER_BROKEN);
}
