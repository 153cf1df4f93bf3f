/* local_consumer.c - consumers that hold no replicated state: no acks, on a stream with limits
 * retention, and wanted in memory only (ordered consumers, key-value watchers). They live on their
 * client's node only, read its own state, and cost no log entry and no leader. When their node dies
 * the client makes another; that is what such clients are built for (ordered.c). Others would
 * listen for ever. Each node tells its peers the names of its own (peer_consumers.h). */

#include "broker/js/consumer/local_consumer.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/consumer_life.h"
#include "broker/js/consumer/ordered.h"
#include "store/base/json_in.h"
#include "store/state/consumer/audience.h"

/* Ids of local consumers have no meaning outside this node: 0 is none of the state's. */
#define LOCAL_ID 0

struct local_consumers {
    bool untold; /* A peer may not know this node's local consumers. */
};

bool local_consumer_wanted(const struct stream *s, const struct consumer_config *config, bool named)
{
    if (s->config.retention != RETENTION_LIMITS || config->ack_policy != ACK_POLICY_NONE ||
        config->durable_name.bytes != 0 || config->num_replicas > 1)
        return false;
    if (ordered_is(config)) return true;
    /* Without a number of its own, a consumer with a name has as many replicas as its stream. */
    return config->mem_storage && (config->num_replicas == 1 || s->config.num_replicas == 1 || !named);
}

bool local_consumer_is_replaced(const struct consumer_config *config)
{
    return ordered_is(config) || (config->deliver_subject.bytes == 0 && config->num_replicas == 1);
}

/* ---- one name in the cluster ---- */

static void put_entry(struct writer *w, const struct consumer *c)
{
    writer_u32(w, c->stream->id);
    writer_i64(w, c->created_ns);
    writer_u8(w, c->config.sourcing);
    writer_text16(w, c->name);
}

static void tell_one(struct engine *e, const struct consumer *c, enum locals_news news)
{
    if (!e->started) return;
    struct writer w = engine_frames_begin(ENGINE_LOCALS);
    writer_u8(&w, (uint8_t)news);
    put_entry(&w, c);
    engine_frames_to_peers(e, 0, LEVEL_PEER_CONSUMERS, &w);
}

static void tell_all(struct engine *e, node_id to, enum locals_news news)
{
    struct writer w = engine_frames_begin(ENGINE_LOCALS);
    writer_u8(&w, (uint8_t)news);
    LIST_FOREACH (struct js_stream, stream, &e->streams, node) {
        LIST_FOREACH (struct consumer, consumer, &stream->stream->locals, in_stream) {
            put_entry(&w, consumer);
        }
    }
    engine_frames_to_peers(e, to, LEVEL_PEER_CONSUMERS, &w);
}

void local_consumer_init(struct engine *e)
{
    e->locals = arena_alloc(&e->parts, sizeof *e->locals);
    e->locals->untold = true;
}

void local_consumer_peer_up(struct engine *e)
{
    e->locals->untold = true;
    ordered_changed(e);
}

void local_consumer_tick(struct engine *e)
{
    struct cluster_peer *p = NULL;
    bool joining = false; /* A peer gets no message until it is known to be of this cluster. */
    while (e->o.cluster != NULL && (p = cluster_peer_next(e->o.cluster, p)) != NULL) {
        if (!p->up) peer_consumers_forget(e, p->id);
        joining |= p->up && !p->bystander && !p->judged;
    }
    if (e->locals->untold) tell_all(e, 0, LOCALS_ALL_AND_YOURS);
    e->locals->untold = e->locals->untold && joining;
}

/* Two nodes can make a consumer of one name at the same time, or while their link is down. */
static void take_added(struct engine *e, const struct peer_consumer *theirs)
{
    const struct stream *s = state_stream_by_id(e->o.state, theirs->stream);
    const struct consumer *ours = s != NULL ? local_consumer_find(s, theirs->name) : NULL;
    if (ours != NULL) {
        struct peer_consumer own = {.node = e->o.self, .created_ns = ours->created_ns};
        if (peer_consumers_newer(&own, theirs)) return;
        local_consumer_delete(ours->engine);
    }
    peer_consumers_add(e, theirs);
}

void local_consumer_take(struct engine *e, node_id from, struct reader *r)
{
    uint8_t news = reader_u8(r);
    if (r->bad || news > LOCALS_ALL_AND_YOURS) return;
    if (news >= LOCALS_ALL) peer_consumers_forget(e, from);
    while (reader_left(r) != 0) {
        struct peer_consumer c = {.node = from, .stream = reader_u32(r)};
        c.created_ns = reader_i64(r);
        c.sourcing = reader_u8(r) != 0;
        c.name = reader_text16(r);
        if (r->bad || !json_in_is_utf8(c.name)) return;
        if (news == LOCALS_REMOVED) {
            peer_consumers_remove(e, &c);
        } else {
            take_added(e, &c);
        }
    }
    if (news == LOCALS_ALL_AND_YOURS) tell_all(e, from, LOCALS_ALL);
}

/* ---- life ---- */

struct text local_consumer_name(const void *consumer)
{
    return ((const struct consumer *)consumer)->name;
}

struct js_consumer *local_consumer_new(struct js_stream *js, struct consumer_config *config)
{
    struct engine *e = js->engine;
    struct consumer *c = consumer_new(js->stream, config, env_wall_ns(e->o.env));
    c->id = LOCAL_ID;
    c->local = true;
    if (consumer_place(c) != 0) {
        consumer_free(c);
        return NULL;
    }
    list_push_back(&js->stream->locals, &c->in_stream);
    map_put(&js->locals, c);
    audience_add(c);
    ordered_changed(e);
    tell_one(e, c, LOCALS_ADDED);
    struct js_consumer *jc = engine_consumer_new(e, c);
    advisory_consumer(jc, "CREATED", "create");
    return jc;
}

static void local_consumer_cut(struct front_tie *tie)
{
    struct js_consumer *jc = CONTAINER_OF(tie, struct js_consumer, tie);
    if (ordered_is(&jc->consumer->config)) ordered_orphan(jc, tie->holder);
    local_consumer_delete(jc);
}

void local_consumer_tie(struct js_consumer *jc, struct front_request *request)
{
    const struct consumer_config *config = &jc->consumer->config;
    if (request == NULL || front_request_ended(request)) return;
    front_request_tie(request, &jc->tie, local_consumer_cut);
    if (ordered_is(config)) request->epoch->ops->watching(request->epoch, config->deliver_subject);
}

void local_consumer_delete(struct js_consumer *jc)
{
    struct consumer *c = jc->consumer;
    list_remove(&jc->tie.node);
    ordered_changed(jc->engine);
    advisory_consumer(c->engine, "DELETED", "delete");
    tell_one(jc->engine, c, LOCALS_REMOVED);
    (void)map_take(&jc->stream->locals, c->name);
    engine_consumer_end(jc);
    list_remove(&c->in_stream);
    consumer_free(c);
}

void local_consumer_end_all(struct js_stream *js)
{
    LIST_FOREACH_SAFE (struct consumer, consumer, &js->stream->locals, in_stream) {
        local_consumer_delete(consumer->engine);
    }
}
