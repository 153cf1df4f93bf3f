/* consumer_life.c - creates, updates and closes the engine's side of a consumer. */
#include "broker/js/consumer/consumer_life.h"

#include <stdio.h>

#include "broker/js/common/asset_memory.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/ack_extend.h"
#include "broker/js/consumer/clockwork.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/redeliver.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/cipher/name_hash.h"

static struct text consumer_ack_head(const struct js_stream *js, const struct consumer *c)
{
    const struct engine_options *o = &js->engine->o;
    char place[LIMIT_NAME_BYTES + 16] = "";
    char head[JS_REPLY_BYTES];
    if (o->long_acks) {
        const struct js_account *ja = js->account->engine;
        bool domain = o->domain != NULL && o->domain[0] != '\0';
        (void)snprintf(place, sizeof place, "%.*s.%s.", LIMIT_NAME_BYTES, domain ? o->domain : "_",
                       ja->name_hash);
    }
    (void)snprintf(head, sizeof head, "$JS.ACK.%s%s.%.*s.", place, js->name, (int)c->name.bytes,
                   c->name.at);
    return text_of(check_strdup(head));
}

static void count_memory(struct js_consumer *jc, uint64_t bytes)
{
    asset_memory_count(jc->engine, jc->stream->account->engine, &jc->asset_bytes, bytes);
}

struct js_consumer *engine_consumer_new(struct engine *e, struct consumer *c)
{
    struct js_stream *js = c->stream->engine;
    struct js_consumer *jc = check_alloc(sizeof *jc);
    jc->engine = e;
    jc->consumer = c;
    jc->stream = engine_stream_ref(js);
    jc->refs = 1;
    jc->opened = state_at(e->o.state).index + 1;
    jc->push = c->config.deliver_subject.bytes != 0;
    jc->ack_head = consumer_ack_head(js, c);
    jc->active = env_mono(e->o.env);
    jc->leader.ahead_missed = js->ahead.seen;
    list_init(&jc->leader.waiting);
    list_init(&jc->leader.flights);
    list_init(&jc->client.pulls);
    list_init(&jc->client.pulls_over);
    list_init(&jc->client.acks.replies);
    jc->cursor.patient = true;
    jc->leader.redeliver.cb = redeliver_timer;
    jc->leader.pause.cb = deliver_timer;
    jc->leader.pace.cb = deliver_pace_timer;
    jc->leader.idle.cb = clockwork_idle;
    jc->pin.timer.cb = pin_timer;
    list_push_back(&e->consumers, &jc->in_engine);
    list_push_back(&js->consumers, &jc->in_stream);
    c->engine = jc;
    count_memory(jc, asset_memory_of_consumer(&c->config));
    if (jc->push) push_open(jc);
    clockwork_idle_arm(jc);
    if (engine_decides(jc)) redeliver_reset(jc);
    engine_consumer_dirty(jc);
    return jc;
}

void engine_consumer_changed(struct js_consumer *jc)
{
    count_memory(jc, asset_memory_of_consumer(&jc->consumer->config));
    if (jc->push) push_reopen(jc); /* No update turns a push consumer into a pull one, or back. */
    /* What is picked may not be what it wants now: picks begin anew when those are back. */
    if (jc->leader.flight_count == 0)
        jc->leader.position = 0;
    else
        jc->leader.refused = true;
    ack_extend_changed(jc);
    redeliver_reset(jc);
    jc->active = env_mono(jc->engine->o.env); /* a threshold that is new begins now */
    clockwork_idle_arm(jc);
    engine_consumer_dirty(jc);
}

void engine_consumer_end(struct js_consumer *jc)
{
    pull_end_all(jc);
    if (jc->push) push_close(jc);
    deliver_reset(jc);
    ack_free(jc);
    ack_extend_free(jc);
    unreadable_end(jc);
    struct wheel_entry *timers[] = {&jc->leader.redeliver, &jc->leader.pause, &jc->leader.idle,
                                    &jc->leader.pace, &jc->pin.timer};
    for (size_t i = 0; i < ARRAY_COUNT(timers); i++)
        wheel_stop(timers[i]);
    store_cursor_close(&jc->cursor);
    count_memory(jc, 0);
    list_remove(&jc->dirty);
    list_remove(&jc->in_acks);
    list_remove(&jc->in_stream);
    list_remove(&jc->in_engine);
    jc->consumer->engine = NULL;
    jc->consumer = NULL;
    engine_consumer_release(jc);
}
