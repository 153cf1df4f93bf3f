#include "broker/js/stream/publish_survey.h"

#include <stdlib.h>

#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/hold.h"
#include "broker/js/stream/publish.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"

#define LEADER_CHECK_NS NS_PER_S

struct held_publish {
    struct js_read read;
    struct proposal part;
    struct engine *engine;
    struct env_timer leader_check;
    struct sender *from; /* It is paused; NULL once it continues. */
    uint32_t stream;
    bool surveyed, proposed;
    struct slice filter;
    struct writer command;
    struct proposal *answer;
};

/* Proposes the publish and lets its client continue. If the engine has stopped, the publish is
 * dropped without an answer. */
static void propose(struct held_publish *h)
{
    struct engine *e = h->engine;
    h->proposed = true;
    env_timer_stop(&h->leader_check);
    if (e->started) {
        writer_put(propose_open(e->o.group, h->command.bytes), h->command.base, h->command.bytes);
        publish_close(e, h->answer);
    } else if (h->answer != NULL) {
        h->answer->done(h->answer,
                        &(struct apply_result){.error = JS_CLUSTER_NOT_AVAILABLE, .detail = ""});
    }
    sender_resume(h->from);
    h->from = NULL;
}

/* No survey ends without a leader, and the client's pings and core messages must not wait for one.
 */
static void check_leader(struct env_timer *t)
{
    struct held_publish *h = CONTAINER_OF(t, struct held_publish, leader_check);
    if (h->engine->started && h->engine->leader != 0) {
        env_timer_start(t, LEADER_CHECK_NS);
    } else {
        propose(h);
    }
}

static void release(struct held_publish *h)
{
    struct engine *e = h->engine;
    if (e->started) engine_read_end(&h->read);
    if (!h->proposed) propose(h);
    slice_release(&h->filter);
    writer_free(&h->command);
    free(h);
    engine_drop(e);
}

static void part_applied(struct proposal *p, const void *result)
{
    struct held_publish *h = CONTAINER_OF(p, struct held_publish, part);
    const struct apply_result *r = result;
    h->surveyed = r->rest.from == 0;
    if (h->engine->started) {
        engine_read_later(h->engine, &h->read);
    } else {
        release(h);
    }
}

static void next_step(struct js_read *r)
{
    struct held_publish *h = CONTAINER_OF(r, struct held_publish, read);
    struct engine *e = h->engine;
    if (!e->started || h->surveyed || h->proposed) {
        release(h);
        return;
    }
    if (!engine_read_alone(r, JS_ALONE_COMMAND)) return;
    struct text filter = {(const char *)h->filter.at, h->filter.bytes};
    struct command_survey command = {h->stream, &filter, 1};
    entry_put_survey(propose_open(e->o.group, entry_survey_bytes(&command)), &command);
    h->part = (struct proposal){.done = part_applied};
    propose_close_piece(e->o.group, &h->part);
}

/* Returns true for a.*.z, whose walk may pass many subjects that don't match. */
static bool ends_in_literal(struct text filter)
{
    return filter.at[filter.bytes - 1] != '*' && filter.at[filter.bytes - 1] != '>';
}

/* While the rows are still on disk, the filter's form must tell. */
static bool search_is_long(struct stream *s, struct text filter)
{
    if (state_level(s->state) < LEVEL_SURVEY || subject_is_literal(filter)) return false;
    int rc = store_prepare_last(s->store, filter, &(struct store_prepare){0});
    return rc == E_AGAIN || (rc == E_BUSY && ends_in_literal(filter));
}

bool publish_survey_begin(struct js_stream *js,
                          const struct message *m,
                          const struct command_publish *c,
                          struct proposal *answer)
{
    struct engine *e = js->engine;
    struct js_account *ja = js->account->engine;
    /* A pause would not stop the messages that are held behind this one. */
    if (ja == NULL || e->leader == 0 || hold_is_releasing(e)) return false;
    if (!search_is_long(js->stream, c->expect_subject) || !sender_pause(m->from)) return false;
    struct held_publish *h = check_alloc(sizeof *h);
    *h = (struct held_publish){.read.done = next_step,
                               .engine = e,
                               .from = m->from,
                               .stream = c->stream,
                               .answer = answer};
    h->filter = slice_copy(c->expect_subject.at, c->expect_subject.bytes);
    writer_init(&h->command, entry_publish_bytes(c));
    entry_put_publish(&h->command, c);
    env_timer_init(e->o.env, &h->leader_check, check_leader);
    env_timer_start(&h->leader_check, LEADER_CHECK_NS);
    engine_hold(e);
    engine_read(ja, &h->read);
    return true;
}
