/* peer_messages.c - sends FRAME_ENGINE messages to the engines of other nodes. */
#include "broker/js/common/peer_messages.h"

#include <stdlib.h>

#include "store/base/array.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define SILENT_NS (250 * NS_PER_MS) /* Less than a front's patience. */
#define ASK_TIMEOUT_NS (500 * NS_PER_MS)
#define ASK_BODY_BYTES MIB(1)       /* It may be a consumer's config. */
#define AWAY_NS_MAX (60 * NS_PER_S) /* then a peer's clients don't count any more */

struct engine_node {
    node_id id;
    uint64_t boots;
};

struct peer_messages {
    struct engine_node *nodes; /* The boots of peers. Only the leader hears of restarts. */
    size_t node_count, node_max;
    struct list asks;       /* struct engine_ask in flight. */
    size_t down;            /* The peers that cannot be reached. */
    struct mono down_since; /* When the last of them became unreachable. */
    uint64_t last_ask;
};

/* ---- out ---- */

struct writer engine_frames_begin(enum engine_frame kind)
{
    struct writer w = {0};
    writer_u8(&w, (uint8_t)kind);
    return w;
}
static void frame_send(struct engine *e, node_id node, struct writer *w)
{
    struct slice part = writer_take(w);
    cluster_send(e->o.cluster, node, CLUSTER_CONTROL, FRAME_ENGINE, &part, 1);
}
static void frame_to_leader(struct engine *e, struct writer *w)
{
    if (e->o.cluster != NULL && e->leader != 0 && e->leader != e->o.self)
        frame_send(e, e->leader, w);
    writer_free(w);
}

void engine_frames_to_peers(struct engine *e, node_id to, uint32_t level, struct writer *frame)
{
    struct cluster_peer *p = NULL;
    while (e->o.cluster != NULL && (p = cluster_partner_next(e->o.cluster, p)) != NULL) {
        if (p->level < level || (to != 0 && p->id != to)) continue;
        struct slice part = slice_copy(frame->base, frame->bytes);
        cluster_send(e->o.cluster, p->id, CLUSTER_CONTROL, FRAME_ENGINE, &part, 1);
    }
    writer_free(frame);
}

void engine_frames_pull(struct engine *e, const struct pull_registration *r)
{
    struct writer w = engine_frames_begin(ENGINE_PULL);
    writer_u32(&w, r->consumer);
    writer_u64(&w, r->id);
    writer_i64(&w, r->batch);
    writer_i64(&w, r->bytes);
    writer_u64(&w, r->sent);
    writer_u8(&w, (uint8_t)((r->no_wait ? PULL_FLAG_NO_WAIT : 0) |
                            (r->has_expires ? PULL_FLAG_EXPIRES : 0) |
                            (r->has_heartbeat ? PULL_FLAG_HEARTBEAT : 0)));
    writer_i64(&w, r->min_pending);
    writer_i64(&w, r->min_ack_pending);
    writer_u8(&w, r->priority);
    writer_text16(&w, r->pin);
    if (r->holder != 0) writer_u64(&w, r->holder); /* Earlier versions ignore it. */
    frame_to_leader(e, &w);
}

void engine_frames_pull_end(struct engine *e, uint32_t consumer, uint64_t id, bool expired)
{
    struct writer w = engine_frames_begin(ENGINE_PULL_END);
    writer_u32(&w, consumer);
    writer_u64(&w, id);
    writer_u8(&w, expired);
    frame_to_leader(e, &w);
}

/* A leader of an earlier version ignores it, and its deliveries are held meanwhile. */
void engine_frames_pull_pause(struct engine *e, uint64_t id, bool paused)
{
    struct writer w = engine_frames_begin(ENGINE_PULL_PAUSE);
    writer_u64(&w, id);
    writer_u8(&w, paused);
    frame_to_leader(e, &w);
}

void engine_frames_status(struct engine *e, node_id node, uint64_t id, int code, uint64_t sent)
{
    if (e->o.cluster == NULL) return;
    struct writer w = engine_frames_begin(ENGINE_STATUS);
    writer_u64(&w, id);
    writer_u8(&w, (uint8_t)code);
    writer_u64(&w, sent);
    frame_send(e, node, &w);
}

static void number_to_leader(struct engine *e, enum engine_frame kind, uint64_t number)
{
    struct writer w = engine_frames_begin(kind);
    writer_u64(&w, number);
    frame_to_leader(e, &w);
}

void engine_frames_stepdown(struct engine *e, node_id to)
{
    if (e->leads)
        group_handover(e->o.group, to, NULL, NULL);
    else
        number_to_leader(e, ENGINE_STEPDOWN, to);
}

void engine_frames_remove(struct engine *e, node_id node)
{
    if (!e->leads) {
        number_to_leader(e, ENGINE_REMOVE, node);
        return;
    }
    int rc = group_member_remove(e->o.group, node);
    if (rc != 0) LOG(DBG, "JetStream: a member can't be removed here: %s", err_text(rc));
}

/* A node hears of a new leader before that one is ready, and what it says too early is dropped. */
void engine_frames_leads(struct engine *e)
{
    struct writer w = engine_frames_begin(ENGINE_LEADS);
    engine_frames_to_peers(e, 0, 0, &w);
}

void engine_frames_pin(struct js_consumer *jc)
{
    if (jc->consumer->local) return;
    struct writer w = engine_frames_begin(ENGINE_PIN);
    writer_u32(&w, jc->consumer->id);
    writer_i64(&w, jc->pin.since_ns);
    writer_text16(&w, text_of(jc->pin.id));
    engine_frames_to_peers(jc->engine, 0, 0, &w);
}

void engine_frames_unpin(struct js_consumer *jc)
{
    struct writer w = engine_frames_begin(ENGINE_UNPIN);
    writer_u32(&w, jc->consumer->id);
    frame_to_leader(jc->engine, &w);
}

void engine_frames_flow(struct js_consumer *jc, bool behind)
{
    if (jc->consumer->local) return;
    struct writer w = engine_frames_begin(ENGINE_FLOW);
    writer_u32(&w, jc->consumer->id);
    writer_u8(&w, behind);
    frame_to_leader(jc->engine, &w);
}

void engine_frames_boots_tell(struct engine *e)
{
    number_to_leader(e, ENGINE_BOOTS, e->boots);
}

/* ---- questions ---- */

static void ask_end(struct engine_ask *a, struct text answer)
{
    list_remove(&a->node);
    wheel_stop(&a->timeout);
    a->done(a, answer);
}
static void ask_timeout(struct wheel_entry *w)
{
    ask_end(CONTAINER_OF(w, struct engine_ask, timeout), (struct text){0});
}

void engine_frames_ask(struct engine *e,
                       struct engine_ask *a,
                       struct account *account,
                       struct text subject,
                       struct text body)
{
    a->engine = e;
    a->id = ++e->peers->last_ask;
    a->missing = 0;
    a->timeout.cb = ask_timeout;
    if (e->o.cluster != NULL && body.bytes <= ASK_BODY_BYTES && subject.bytes <= UINT16_MAX) {
        struct cluster_peer *p = NULL;
        while ((p = cluster_partner_next(e->o.cluster, p)) != NULL) {
            if (p->remote) continue; /* It has no clients, and its answer would take long. */
            if (a->only != 0 && p->id != a->only) continue;
            struct writer w = engine_frames_begin(ENGINE_ASK);
            writer_u64(&w, a->id);
            writer_text16(&w, text_of(account->name));
            writer_text16(&w, subject);
            writer_text32(&w, body);
            frame_send(e, p->id, &w);
            a->missing++;
        }
    }
    if (a->missing == 0) {
        a->done(a, (struct text){0});
        return;
    }
    list_push_back(&e->peers->asks, &a->node);
    wheel_start_in(e->wheel, &a->timeout, ASK_TIMEOUT_NS);
}

void engine_frames_answered(struct engine *e, uint64_t id, struct text answer)
{
    LIST_FOREACH_SAFE (struct engine_ask, a, &e->peers->asks, node) {
        if (a->id != id) continue;
        if (--a->missing == 0 || answer.bytes != 0) ask_end(a, answer);
        return;
    }
}

void engine_frames_answer(struct engine *e, node_id to, uint64_t id, struct text answer)
{
    struct writer w = engine_frames_begin(ENGINE_ANSWER);
    writer_u64(&w, id);
    writer_text32(&w, answer);
    frame_send(e, to, &w);
}

/* ---- which peers are up ---- */

/* A front leaves a silent node long before its links are down, and deliveries to that node would be
 * lost. Comparing with the other peers keeps a stall of this node from counting as silence. */
static bool fell_silent(const struct engine *e, node_id node)
{
    if (!e->leads || session_all(e->o.state)->by_id.count == 0) return false;
    uint64_t silent_ns = cluster_silent_ns(e->o.cluster, node);
    for (struct cluster_peer *p = NULL;
         silent_ns > SILENT_NS && (p = cluster_partner_next(e->o.cluster, p)) != NULL;) {
        if (p->up && cluster_silent_ns(e->o.cluster, p->id) < silent_ns - SILENT_NS) return true;
    }
    return false;
}

static struct engine_node *node_of(struct engine *e, node_id id)
{
    for (size_t i = 0; i < e->peers->node_count; i++) {
        if (e->peers->nodes[i].id == id) return &e->peers->nodes[i];
    }
    ARRAY_ROOM(e->peers->nodes, e->peers->node_max, e->peers->node_count + 1, LIMIT_VOTERS);
    e->peers->nodes[e->peers->node_count] = (struct engine_node){.id = id};
    return &e->peers->nodes[e->peers->node_count++];
}

bool engine_frames_boots_note(struct engine *e, node_id from, uint64_t boots)
{
    struct engine_node *node = node_of(e, from);
    bool changed = node->boots != boots;
    node->boots = boots;
    return changed;
}

void engine_frames_boots_forget(struct engine *e)
{
    e->peers->node_count = 0;
}

uint64_t engine_frames_boots(const struct engine *e, node_id node)
{
    if (node == e->o.self) return e->boots;
    if (e->o.cluster == NULL) return 0;
    const struct cluster_peer *p = cluster_peer(e->o.cluster, node);
    if (p == NULL || !p->up || fell_silent(e, node)) return 0;
    for (size_t i = 0; i < e->peers->node_count; i++) {
        if (e->peers->nodes[i].id == node) return e->peers->nodes[i].boots;
    }
    return 0;
}

static size_t peers_away(const struct engine *e)
{
    struct cluster_peer *p = NULL;
    size_t count = 0;
    while (e->o.cluster != NULL && (p = cluster_peer_next(e->o.cluster, p)) != NULL)
        count += !p->up && !p->remote;
    return count;
}

bool engine_frames_away(const struct engine *e)
{
    if (peers_away(e) > e->peers->down) return true; /* since the last tick */
    return e->peers->down != 0 && env_mono(e->o.env).ns - e->peers->down_since.ns < AWAY_NS_MAX;
}

/* Some may stay away for good: each that goes, or comes back, counts. */
void engine_frames_tick(struct engine *e)
{
    size_t away = peers_away(e);
    if (away > e->peers->down) e->peers->down_since = env_mono(e->o.env);
    if (away < e->peers->down) e->back_since = env_mono(e->o.env);
    e->peers->down = away;
    for (size_t i = e->peers->node_count; i-- > 0;) {
        const struct cluster_peer *p = cluster_peer(e->o.cluster, e->peers->nodes[i].id);
        if (p == NULL || !p->up) e->peers->nodes[i] = e->peers->nodes[--e->peers->node_count];
    }
    engine_frames_boots_tell(e);
}

void peer_messages_init(struct engine *e)
{
    e->peers = arena_alloc(&e->parts, sizeof *e->peers);
    list_init(&e->peers->asks);
}

void peer_messages_free(struct engine *e)
{
    for (struct list_node *n = NULL; (n = list_first(&e->peers->asks)) != NULL;)
        ask_end(CONTAINER_OF(n, struct engine_ask, node), (struct text){0});
    free(e->peers->nodes);
    e->peers->node_count = 0;
}
