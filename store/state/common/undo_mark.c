/* undo_mark.c - see undo_mark.h. */
#include "store/state/common/undo_mark.h"

#include "store/state/common/state_types.h"

#define MARK_BYTES ((size_t)32)

/* clang-format off */
static const struct wire_field *const mark_fields = WIRE_LIST(
    WIRE(U64, undo_mark, id), WIRE(U64, undo_mark, done), WIRE(U64, undo_mark, added), WIRE(U64, undo_mark, last_put));
/* clang-format on */

/* Returns the offset of the mark, or the size of all marks. It searches the newest first. */
static size_t find(const struct writer *marks, uint64_t id)
{
    for (size_t at = marks->bytes; at != 0; at -= MARK_BYTES) {
        struct reader r = reader_of(marks->base + at - MARK_BYTES, MARK_BYTES);
        if (reader_u64(&r) == id) return at - MARK_BYTES;
    }
    return marks->bytes;
}

struct undo_mark undo_mark_get(const struct stream *s, uint64_t id)
{
    const struct writer *marks = &s->apply->undone;
    struct undo_mark mark = {.id = id};
    size_t at = find(marks, id);
    if (at == marks->bytes) return mark;
    struct reader r = reader_of(marks->base + at, MARK_BYTES);
    wire_get(&r, mark_fields, &mark);
    return mark;
}

void undo_mark_put(struct writer *w, const struct undo_mark *mark)
{
    wire_put(w, mark_fields, mark);
}

void undo_mark_set(struct stream *s, const struct undo_mark *mark)
{
    struct writer *marks = &s->apply->undone;
    size_t at = find(marks, mark->id);
    if (at == UNDO_MARK_MAX * MARK_BYTES) at = 0;
    if (at != marks->bytes) {
        marks->bytes -= MARK_BYTES;
        memmove(marks->base + at, marks->base + at + MARK_BYTES, marks->bytes - at);
    }
    undo_mark_put(marks, mark);
    CHECK(marks->bytes <= UNDO_MARK_MAX * MARK_BYTES);
}

struct text undo_mark_all(const struct stream *s)
{
    return writer_all(&s->apply->undone);
}

bool undo_mark_add_all(struct stream *s, struct text marks)
{
    if (marks.bytes % MARK_BYTES != 0 || marks.bytes > UNDO_MARK_MAX * MARK_BYTES) return false;
    for (struct reader r = reader_of(marks.at, marks.bytes); reader_left(&r) != 0;) {
        struct undo_mark mark;
        wire_get(&r, mark_fields, &mark);
        undo_mark_set(s, &mark);
    }
    return true;
}
