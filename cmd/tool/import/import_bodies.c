/* import_bodies.c - see import_bodies.h. It works through a window of sequences at a time: it notes
 * a hash of each message of the source, and then ticks the target's off. */
#include "cmd/tool/import/import_bodies.h"

#include <stdlib.h>
#include <xxhash.h>

#include "cmd/tool/import/import_messages.h"

#define WINDOW_SEQS ((stream_seq)1 << 20)

struct fingerprint {
    uint64_t content; /* 0: there is no such message. */
    uint64_t subject; /* 0: a server's JSON has changed the subject. */
};

struct window {
    struct import_messages source, target;
    struct fingerprint *prints;
    stream_seq first, end; /* The end is not part of it. */
    stream_seq next;       /* The first message of either side behind it. */
    stream_seq differs;
    bool expires;
};

static struct fingerprint fingerprint_of(const struct store_msg *m)
{
    uint64_t header = XXH3_64bits(m->header.at, m->header.bytes);
    bool changed = memmem(m->subject.at, m->subject.bytes, IMPORT_REPLACEMENT_CHARACTER,
                          sizeof IMPORT_REPLACEMENT_CHARACTER - 1) != NULL;
    return (struct fingerprint){XXH3_64bits_withSeed(m->body.at, m->body.bytes, header) | 1,
                                changed ? 0 : XXH3_64bits(m->subject.at, m->subject.bytes) | 1};
}

static struct fingerprint *place_of(struct window *w, stream_seq seq)
{
    if (seq >= w->end && seq < w->next) w->next = seq;
    return seq >= w->first && seq < w->end ? &w->prints[seq - w->first] : NULL;
}

static void note_difference(struct window *w, stream_seq seq)
{
    if (w->differs == 0 || seq < w->differs) w->differs = seq;
}

static void take_source(struct import_messages *m, const struct store_msg *msg)
{
    struct fingerprint *place = place_of(CONTAINER_OF(m, struct window, source), msg->seq);
    if (place != NULL) *place = fingerprint_of(msg);
}

static void take_target(struct import_messages *m, const struct store_msg *msg)
{
    struct window *w = CONTAINER_OF(m, struct window, target);
    struct fingerprint *place = place_of(w, msg->seq);
    if (place == NULL || (place->content == 0 && w->expires)) return;
    struct fingerprint own = fingerprint_of(msg);
    if (own.content != place->content ||
        (own.subject != place->subject && own.subject != 0 && place->subject != 0))
        note_difference(w, msg->seq);
    *place = (struct fingerprint){0};
}

/* Reads the window, and one message behind it. */
static int
read_window(struct window *w, struct import_messages *m, const struct import_info *stream)
{
    struct import_info part = *stream;
    struct js_answer_state state = *stream->state;
    if (state.last_seq > w->end) state.last_seq = w->end;
    part.state = &state;
    m->last = w->first - 1;
    return import_messages_copy(m, &part);
}

int import_bodies_compare(struct import_side from, struct import_side to, stream_seq *differs)
{
    const struct js_answer_state *a = from.stream->state;
    const struct js_answer_state *b = to.stream->state;
    struct progress progress = progress_start("Comparing");
    struct window w = {
        .source = {.from = from.server, .take = take_source, .progress = progress},
        /* A reader could release the messages that the target keeps for a later consumer. */
        .target = {.from = to.server,
                   .take = take_target,
                   .progress = progress,
                   .no_reader = to.stream->interest},
        .next = a->first_seq < b->first_seq ? a->first_seq : b->first_seq,
        .expires = from.stream->message_ttls || from.stream->max_age};
    int rc = 0;
    if (w.next == 0) w.next = 1;
    while (rc == 0 && w.differs == 0 && w.next <= a->last_seq) {
        w.first = w.next;
        w.end = a->last_seq - w.first < WINDOW_SEQS ? a->last_seq + 1 : w.first + WINDOW_SEQS;
        w.next = UINT64_MAX;
        w.prints = check_alloc((w.end - w.first) * sizeof *w.prints);
        rc = read_window(&w, &w.source, from.stream);
        if (rc == 0) rc = read_window(&w, &w.target, to.stream);
        for (stream_seq seq = w.first; rc == 0 && !w.expires && seq < w.end; seq++) {
            if (w.prints[seq - w.first].content != 0) note_difference(&w, seq);
        }
        free(w.prints);
        if (w.next == UINT64_MAX) break;
    }
    *differs = w.differs;
    return rc;
}
