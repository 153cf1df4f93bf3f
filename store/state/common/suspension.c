/* suspension.c - see suspension.h. The row has u64 resumes, then for each suspended work u8 kind,
 * u32 stream and u32 consumer. */
#include "store/state/common/suspension.h"

#include <stdio.h>

#include "store/base/array.h"
#include "store/base/err.h"
#include "store/state/common/apply_result.h"

/* Arguments for "%.*s". */
#define SHOWN(text) (int)(text).bytes, (text).at

static bool can_be_suspended(unsigned kind)
{
    return kind == WORK_DELIVERY || kind == WORK_COPY || kind == WORK_SCHEDULE;
}

static bool exists(struct state *s, struct work w)
{
    return state_stream_by_id(s, w.stream) != NULL &&
           (w.consumer == 0 || state_consumer_by_id(s, w.consumer) != NULL);
}

static void add(struct suspensions *list, struct work w)
{
    ARRAY_ROOM(list->all, list->max, list->count + 1, 4);
    list->all[list->count++] = w;
}

uint64_t suspension_resumes(const struct state *s)
{
    return s->suspensions.resumes;
}

bool suspension_has(const struct state *s, struct work w)
{
    for (size_t i = 0; i < s->suspensions.count; i++) {
        const struct work *one = &s->suspensions.all[i];
        if (one->kind == w.kind && one->stream == w.stream && one->consumer == w.consumer)
            return true;
    }
    return false;
}

bool suspension_next(const struct stream *s, size_t *at, struct work *out)
{
    const struct suspensions *list = &s->state->suspensions;
    while (*at < list->count) {
        *out = list->all[(*at)++];
        if (out->stream == s->id && exists(s->state, *out)) return true;
    }
    return false;
}

bool suspension_describe(struct state *s, struct work w, char out[SUSPENSION_TEXT_BYTES])
{
    static const char *const phrases[WORK_KINDS] = {
        [WORK_DELIVERY] = "the deliveries of watchers and ordered consumers",
        [WORK_COPY] = "the copying into the mirror or sources",
        [WORK_SCHEDULE] = "the schedules",
    };
    if (!can_be_suspended(w.kind) || !exists(s, w)) return false;
    const struct stream *stream = state_stream_by_id(s, w.stream);
    struct text name = w.consumer == 0 ? TEXT("") : state_consumer_by_id(s, w.consumer)->name;
    (void)snprintf(out, SUSPENSION_TEXT_BYTES, "%s%.*s of stream %.*s (account %.*s)",
                   w.consumer == 0 ? phrases[w.kind] : "the deliveries of consumer ", SHOWN(name),
                   SHOWN(stream->config.name), SHOWN(stream->account));
    return true;
}

/* Removes the entries of one stream, and those whose stream or consumer was deleted. Returns how
 * many of the stream's there were. */
static size_t remove_entries(struct state *s, uint32_t stream)
{
    struct suspensions *list = &s->suspensions;
    size_t kept = 0;
    size_t removed = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (!exists(s, list->all[i])) continue;
        if (list->all[i].stream == stream) {
            removed++;
        } else {
            list->all[kept++] = list->all[i];
        }
    }
    list->count = kept;
    list->changed = true;
    return removed;
}

void suspension_apply(struct apply *a, struct command_suspend *c)
{
    struct state *s = a->state;
    const struct work w = {(enum work_kind)c->kind, c->stream, c->consumer, 0};
    if (apply_stream(a, c->stream) == NULL) return;
    if (c->kind == WORK_NONE) {
        a->result.count = remove_entries(s, c->stream);
        s->suspensions.resumes += a->result.count != 0;
    } else if (can_be_suspended(c->kind) && c->resumes == s->suspensions.resumes &&
               !suspension_has(s, w)) {
        (void)remove_entries(s, 0);
        add(&s->suspensions, w);
        a->result.count = 1;
    }
}

bool suspension_save(struct state *s, struct writer *w)
{
    struct suspensions *list = &s->suspensions;
    if (!list->changed) return false;
    list->changed = false;
    writer_u64(w, list->resumes);
    for (size_t i = 0; i < list->count; i++) {
        writer_u8(w, (uint8_t)list->all[i].kind);
        writer_u32(w, list->all[i].stream);
        writer_u32(w, list->all[i].consumer);
    }
    return true;
}

int suspension_load(struct state *s, struct text key, struct reader *r)
{
    (void)key;
    s->suspensions.resumes = reader_u64(r);
    while (!r->bad && reader_left(r) != 0) {
        uint8_t kind = reader_u8(r);
        if (!can_be_suspended(kind)) return E_CORRUPT;
        struct work w = {.kind = (enum work_kind)kind, .stream = reader_u32(r)};
        w.consumer = reader_u32(r);
        add(&s->suspensions, w);
    }
    return 0;
}
