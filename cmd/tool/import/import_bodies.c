/* import_bodies.c - see import_bodies.h. It works through a window of sequences at a time: it notes
 * a hash of each message of the source, and then ticks the target's off. */
#include "cmd/tool/import/import_bodies.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cmd/tool/import/import_messages.h"
#include "store/state/stream/backup.h"

#define WINDOW_SEQS ((stream_seq)1 << 20)
#define FEW_SEQS 4 /* Single requests get these sooner than a reader. */

struct window {
    struct import_messages source, target;
    struct backup_print *prints;
    stream_seq first, end; /* The end is not part of it. */
    stream_seq next;       /* The first message of either side behind it. */
    stream_seq differs;
    bool source_drops, target_drops; /* A message may be missing on that side. */
};

static struct backup_print *place_of(struct window *w, stream_seq seq)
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
    struct backup_print *place = place_of(CONTAINER_OF(m, struct window, source), msg->seq);
    if (place != NULL) *place = backup_print_of(msg);
}

static void tick_off(struct window *w, stream_seq seq, struct backup_print own)
{
    struct backup_print *place = place_of(w, seq);
    if (place == NULL || (place->content == 0 && w->source_drops)) return;
    if (own.content != place->content ||
        (own.subject != place->subject && own.subject != 0 && place->subject != 0))
        note_difference(w, seq);
    *place = (struct backup_print){0};
}

static void take_target(struct import_messages *m, const struct store_msg *msg)
{
    tick_off(CONTAINER_OF(m, struct window, target), msg->seq, backup_print_of(msg));
}

struct prints {
    struct js_answer_error *error;
    struct text prints;
    uint64_t next;
};
static const struct json_in_field prints_rows[] = {
    JSON_IN(prints, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(prints, prints, BASE64),
    JSON_IN(prints, next, U64),
};
static const struct json_in_table prints_table = JSON_IN_TABLE(prints, prints_rows);

/* An unfinished stream delivers no messages, so the target hashes them. */
static int read_prints(struct window *w, struct import_server *to, const char *stream)
{
    struct prints answer = {.next = w->first};
    int rc = 0;
    while (rc == 0 && answer.next != 0 && answer.next < w->end) {
        struct arena a = {0};
        const struct import_request request = {
            .subject = arena_print(&a, "$JS.API.STREAM.RESTORE.%s", stream),
            .body = arena_print(&a, "{\"prints_from\":%" PRIu64 "}", answer.next),
            .table = &prints_table};
        rc = restore_client_keep_alive(w->source.from->restore);
        if (rc == 0) rc = import_server_ask(to, &a, &request, &answer);
        struct reader r = reader_of(answer.prints.at, rc == 0 ? answer.prints.bytes : 0);
        while (!r.bad && reader_left(&r) != 0) {
            stream_seq seq = reader_u64(&r);
            uint64_t content = reader_u64(&r);
            tick_off(w, seq, (struct backup_print){content, reader_u64(&r)});
        }
        arena_free(&a);
    }
    if (rc == 0 && answer.next != 0) (void)place_of(w, answer.next);
    return rc;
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

int import_bodies_compare(struct import_side from,
                          struct import_side to,
                          struct import_range range,
                          stream_seq *differs)
{
    const struct js_answer_state *a = from.stream->state;
    stream_seq first = to.stream != NULL ? to.stream->state->first_seq : a->first_seq;
    bool expires = from.stream->message_ttls || (from.stream->max_age && to.stream != NULL);
    struct progress progress = progress_start("Comparing");
    struct window w = {
        .source = {.from = from.server,
                   .take = take_source,
                   .progress = progress,
                   .no_reader = to.stream == NULL && range.last - range.after <= FEW_SEQS},
        /* A reader could release the messages that the target keeps for a later consumer. */
        .target = {.from = to.server,
                   .take = take_target,
                   .progress = progress,
                   .no_reader = to.stream != NULL && to.stream->interest},
        .next = a->first_seq < first ? a->first_seq : first,
        .source_drops = expires || to.stream == NULL,
        .target_drops = expires || range.trimmed};
    int rc = 0;
    if (w.next <= range.after) w.next = range.after + 1;
    while (rc == 0 && w.differs == 0 && w.next <= range.last) {
        w.first = w.next;
        w.end = range.last - w.first < WINDOW_SEQS ? range.last + 1 : w.first + WINDOW_SEQS;
        w.next = UINT64_MAX;
        w.prints = check_alloc((w.end - w.first) * sizeof *w.prints);
        rc = read_window(&w, &w.source, from.stream);
        if (rc == 0)
            rc = to.stream != NULL ? read_window(&w, &w.target, to.stream)
                                   : read_prints(&w, to.server, from.stream->name.at);
        for (stream_seq seq = w.first; rc == 0 && !w.target_drops && seq < w.end; seq++) {
            if (w.prints[seq - w.first].content != 0) note_difference(&w, seq);
        }
        free(w.prints);
        if (w.next == UINT64_MAX) break;
    }
    *differs = w.differs;
    return rc;
}
