/* new_subjects.c - see new_subjects.h. */
#include "broker/js/stream/new_subjects.h"

#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/hold.h"

struct new_subjects {
    size_t stand_ins; /* The subscriptions of all accounts. */
};

/* The stand-ins for one stream. */
struct stand_ins {
    struct js_read read;
    struct engine *engine;
    /* The reply waits until links and other nodes have been sent the new subscriptions. */
    struct env_defer reply;
    node_id from;
    uint64_t id;
    size_t count;
    struct sub subs[]; /* Their subjects follow. */
};

void new_subjects_init(struct engine *e)
{
    e->new_subjects = arena_alloc(&e->parts, sizeof *e->new_subjects);
}

void new_subjects_send(const struct stream *s, struct engine_ask *ask)
{
    const struct js_stream *js = s->engine;
    struct writer w = {0};
    writer_u32(&w, s->id);
    for (size_t i = 0; i < s->config.subject_count; i++) {
        if (s->config.subjects[i].bytes <= LIMIT_SUBJECT_BYTES)
            writer_text16(&w, s->config.subjects[i]);
    }
    engine_frames_ask(js->engine, ask, js->account, NEW_SUBJECTS, writer_all(&w));
    writer_free(&w);
}

struct waiting_answer {
    struct engine_ask ask;
    struct account *account;
    struct text to, body; /* Stored after the struct. */
};

static void answer_send(struct engine_ask *ask, struct text unused)
{
    struct waiting_answer *w = CONTAINER_OF(ask, struct waiting_answer, ask);
    (void)unused;
    if (ask->engine->started) engine_reply(ask->engine, w->account, w->to, w->body);
    free(w);
}

void new_subjects_answer(const struct stream *s,
                         struct account *a,
                         struct text to,
                         struct text body)
{
    struct waiting_answer *w = check_alloc(sizeof *w + to.bytes + body.bytes);
    char *at = (char *)(w + 1);
    w->ask.done = answer_send;
    w->account = a;
    w->to = text_copy_to(&at, to);
    w->body = text_copy_to(&at, body);
    new_subjects_send(s, &w->ask);
}

/* ---- holding messages ---- */

static bool stand_in_deliver(struct sub *s, const struct message *m);

/* Returns the one stand-in that holds the message, or NULL. Several may match it. */
static struct sub *stand_in_for(struct engine *e, const struct message *m)
{
    if (e->new_subjects->stand_ins == 0 || hold_is_releasing(e)) return NULL;
    /* A held message goes to all of the engine's subscriptions, so a request would run twice. */
    if (text_starts(message_route(m), TEXT("$JS."))) return NULL;
    return router_sub_with(e->o.router, stand_in_deliver, m->account, message_route(m));
}

static bool stand_in_deliver(struct sub *s, const struct message *m)
{
    struct js_account *ja = s->owner;
    if (stand_in_for(ja->engine, m) != s) return false;
    hold_early(ja, m);
    return true;
}

bool new_subjects_hold(struct engine *e, const struct message *m)
{
    return stand_in_for(e, m) != NULL;
}

/* ---- subscribing ---- */

static void stand_ins_reply(struct env_defer *d)
{
    struct stand_ins *all = CONTAINER_OF(d, struct stand_ins, reply);
    list_remove(&d->node);
    if (all->engine->started)
        engine_frames_answer(all->engine, all->from, all->id, (struct text){0});
}

static void stand_ins_end(struct js_read *r)
{
    struct stand_ins *all = CONTAINER_OF(r, struct stand_ins, read);
    struct engine *e = all->engine;
    engine_read_end(r);
    if (list_linked(&all->reply.node)) stand_ins_reply(&all->reply);
    for (size_t i = 0; i < all->count; i++)
        router_unsubscribe(e->o.router, &all->subs[i]);
    e->new_subjects->stand_ins -= all->count;
    free(all);
}

/* Reads up to the next subject that the stream lacks here. Returns an empty text at the end.
 * `s` may be NULL. `known` counts the stream's subjects that have been passed: an update usually
 * keeps their order, and a needless stand-in is harmless. */
static struct text next_lacking(struct reader *r, const struct stream *s, size_t *known)
{
    while (reader_left(r) != 0 && !r->bad) {
        struct text subject = reader_text16(r);
        bool has = s != NULL && *known < s->config.subject_count &&
                   text_equal(s->config.subjects[*known], subject);
        *known += has;
        if (!has && subject.bytes <= LIMIT_SUBJECT_BYTES && subject_valid(subject)) return subject;
    }
    return (struct text){0};
}

void new_subjects_take(struct js_account *ja, node_id from, uint64_t id, struct text body)
{
    struct engine *e = ja->engine;
    struct reader r = reader_of(body.at, body.bytes);
    const struct stream *s = state_stream_by_id(e->o.state, reader_u32(&r));
    size_t count = 0, known = 0;
    for (struct reader all = r; next_lacking(&all, s, &known).bytes != 0;)
        count++;
    if (count == 0 || engine_read_full(ja)) {
        engine_frames_answer(e, from, id, (struct text){0});
        return;
    }
    size_t bytes = sizeof(struct stand_ins) + count * sizeof(struct sub) + body.bytes;
    struct stand_ins *all = check_alloc(bytes);
    char *at = (char *)(all->subs + count);
    *all = (struct stand_ins){.read = {.done = stand_ins_end, .bytes = bytes},
                              .engine = e,
                              .reply.cb = stand_ins_reply,
                              .from = from,
                              .id = id,
                              .count = count};
    known = 0;
    for (struct sub *sub = all->subs; sub < all->subs + count; sub++) {
        *sub = (struct sub){.account = ja->account,
                            .subject = text_copy_to(&at, next_lacking(&r, s, &known)),
                            .kind = SUB_ENGINE,
                            .deliver = stand_in_deliver,
                            .owner = ja};
        router_subscribe(e->o.router, sub);
    }
    e->new_subjects->stand_ins += count;
    env_defer(e->o.env, &all->reply);
    engine_read(ja, &all->read);
}
