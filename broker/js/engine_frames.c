/* engine_frames.c - receives FRAME_ENGINE messages. common/peer_messages.h lists them. */
#include "broker/js/api/api.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/local_consumer.h"
#include "broker/js/consumer/ordered.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/consumer/push.h"
#include "broker/js/engine_frames.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/new_subjects.h"

static void take_ask(struct engine *e, node_id from, struct reader *r)
{
    uint64_t id = reader_u64(r);
    struct text account = reader_text16(r), subject = reader_text16(r), body = reader_text32(r);
    if (r->bad) return;
    struct account *a = accounts_get(e->o.accounts, account);
    if (a == NULL || a->engine == NULL) {
        engine_frames_answer(e, from, id, (struct text){0});
    } else if (text_equal(subject, NEW_SUBJECTS)) {
        new_subjects_take(a->engine, from, id, body);
    } else {
        api_of_peer(a->engine, (struct api_asker){from, id}, subject, body);
    }
}

static void take_answer(struct engine *e, struct reader *r)
{
    uint64_t id = reader_u64(r);
    struct text answer = reader_text32(r);
    if (!r->bad) engine_frames_answered(e, id, answer);
}

/* ---- in ---- */

static void take_boots(struct engine *e, node_id from, struct reader *r)
{
    uint64_t boots = reader_u64(r);
    if (r->bad || !engine_frames_boots_note(e, from, boots)) return;
    /* Consumers may have waited for it. */
    LIST_FOREACH (struct js_consumer, consumer, &e->consumers, in_engine) {
        engine_consumer_dirty(consumer);
    }
}

static struct js_consumer *consumer_of(struct engine *e, uint32_t id)
{
    const struct consumer *c = state_consumer_by_id(e->o.state, id);
    return c == NULL ? NULL : c->engine;
}

static void take_pull(struct engine *e, node_id from, struct reader *r)
{
    struct pull_registration p = {.consumer = reader_u32(r),
                                  .id = reader_u64(r),
                                  .batch = reader_i64(r),
                                  .bytes = reader_i64(r),
                                  .sent = reader_u64(r)};
    uint8_t flags = reader_u8(r);
    p.no_wait = (flags & PULL_FLAG_NO_WAIT) != 0;
    p.has_expires = (flags & PULL_FLAG_EXPIRES) != 0;
    p.has_heartbeat = (flags & PULL_FLAG_HEARTBEAT) != 0;
    p.min_pending = reader_i64(r);
    p.min_ack_pending = reader_i64(r);
    p.priority = reader_u8(r);
    p.pin = reader_text16(r);
    if (reader_left(r) != 0) p.holder = reader_u64(r);
    struct js_consumer *jc = consumer_of(e, p.consumer);
    if (!r->bad && e->leads && p.batch > 0 && jc != NULL) pull_queue_add(jc, from, &p);
}

static void take_pull_end(struct engine *e, node_id from, struct reader *r)
{
    (void)reader_u32(r);
    uint64_t id = reader_u64(r);
    if (r->bad) return;
    if (reader_left(r) != 0 && reader_u8(r) != 0) /* earlier versions don't say */
        (void)pull_queue_expire(e, from, id);
    else
        pull_queue_remove(e, from, id);
}

static void take_pull_pause(struct engine *e, node_id from, struct reader *r)
{
    uint64_t id = reader_u64(r);
    bool paused = reader_u8(r) != 0;
    if (!r->bad) pull_queue_pause(e, from, id, paused);
}

static void take_pin(struct engine *e, node_id from, struct reader *r)
{
    struct js_consumer *jc = consumer_of(e, reader_u32(r));
    int64_t since_ns = reader_i64(r);
    struct text id = reader_text16(r);
    if (!r->bad && from == e->leader && jc != NULL) pin_told(jc, id, since_ns);
}

/* Unpin and flow. */
static void take_about_consumer(struct engine *e, uint8_t kind, struct reader *r)
{
    struct js_consumer *jc = consumer_of(e, reader_u32(r));
    bool behind = kind == ENGINE_FLOW && reader_u8(r) != 0;
    if (r->bad || !e->leads || jc == NULL) return;
    if (kind == ENGINE_FLOW) push_told(jc, behind);
    if (kind == ENGINE_UNPIN) pin_drop(jc, "admin");
}

/* Stepdown and remove. */
static void take_about_node(struct engine *e, uint8_t kind, struct reader *r)
{
    node_id node = reader_u64(r);
    if (r->bad || !e->leads) return;
    (kind == ENGINE_STEPDOWN ? engine_frames_stepdown : engine_frames_remove)(e, node);
}

static void take_status(struct engine *e, struct reader *r)
{
    uint64_t id = reader_u64(r);
    uint8_t code = reader_u8(r);
    uint64_t sent = reader_u64(r);
    if (!r->bad) pull_status(e, id, code, sent);
}

static void take_leads(struct engine *e, node_id from)
{
    if (from != e->leader) return; /* we hear of it later, and tell it then */
    engine_frames_boots_tell(e);
    LIST_FOREACH (struct js_consumer, jc, &e->consumers, in_engine) {
        if (!jc->consumer->local) pull_leader_changed(jc);
    }
}

static void
frame_take(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct engine *e = ctx;
    struct reader r = reader_of(body.at, body.bytes);
    (void)lane;
    uint8_t kind = reader_u8(&r);
    switch (kind) {
    case ENGINE_BOOTS:
        take_boots(e, from->id, &r);
        return;
    case ENGINE_PULL:
        take_pull(e, from->id, &r);
        return;
    case ENGINE_PULL_END:
        take_pull_end(e, from->id, &r);
        return;
    case ENGINE_PULL_PAUSE:
        take_pull_pause(e, from->id, &r);
        return;
    case ENGINE_STATUS:
        take_status(e, &r);
        return;
    case ENGINE_STEPDOWN:
    case ENGINE_REMOVE:
        take_about_node(e, kind, &r);
        return;
    case ENGINE_LEADS:
        take_leads(e, from->id);
        return;
    case ENGINE_PIN:
        take_pin(e, from->id, &r);
        return;
    case ENGINE_UNPIN:
    case ENGINE_FLOW:
        take_about_consumer(e, kind, &r);
        return;
    case ENGINE_ASK:
        take_ask(e, from->id, &r);
        return;
    case ENGINE_ANSWER:
        take_answer(e, &r);
        return;
    case ENGINE_LOCALS:
        local_consumer_take(e, from->id, &r);
        return;
    case ENGINE_ORDERED:
        ordered_take(e, from->id, &r);
        return;
    case ENGINE_FLOW_ANSWER:
        push_fc_forwarded(e, &r);
        return;
    case ENGINE_COPIES:
        copy_take_report(e, &r);
        return;
    default: /* Any other kind is of a newer version. */
        if (kind == ENGINE_FRONTS && e->fronts_reported != NULL)
            e->fronts_reported(e->fronts_ctx, from->id, &r);
        return;
    }
}

/* ---- life ---- */

void engine_frames_start(struct engine *e)
{
    if (e->o.cluster != NULL) cluster_on(e->o.cluster, FRAME_ENGINE, frame_take, e);
}

void engine_frames_free(struct engine *e)
{
    if (e->o.cluster != NULL) cluster_on(e->o.cluster, FRAME_ENGINE, NULL, NULL);
    peer_messages_free(e);
}
