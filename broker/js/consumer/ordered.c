/* ordered.c - clients of ordered consumers hear at once that their consumer is gone.
 *
 * It lives on its client's node alone (local_consumer.c). When that node dies, the client listens
 * to the same inbox through another one, where nobody sends anything, and would notice by missing
 * heartbeats, after 10 to 20 s. So each node tells its peers the inboxes of its ordered consumers.
 * Once it is gone, the node where such a client turns up sends it a message out of sequence: that
 * makes any client of an ordered consumer ask for another one, which begins behind the last message
 * that it got. */
#include <stdlib.h>
#include <string.h>

#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/ordered.h"

#define ORDERED_BYTES KIB(64)           /* told in all; clients of the rest wait for heartbeats */
#define ORDERED_GONE_NS (60 * NS_PER_S) /* by then a client that comes has missed them */
#define ORDERED_BREAK_NS (2 * NS_PER_S) /* a link that broke is up again, and the consumer went on */

struct ordered_inboxes {
    struct list inboxes; /* struct ordered */
    bool changed;        /* A peer may not know this node's ordered consumers. */
};

/* A peer's, or one of this node whose front has left. */
struct ordered {
    struct list_node node;
    node_id from;
    uint64_t boots;   /* the life of that node in which it was told; 0: an earlier one */
    struct mono gone; /* since when; 0: it is there */
    struct account *account;
    struct text inbox; /* Stored after the struct. */
    struct engine *engine; /* Only for one of this node, like the following. */
    uint64_t holder;
    struct router_watch watch;
};

/* ---- ours ---- */

bool ordered_is(const struct consumer_config *c)
{
    return c->deliver_subject.bytes != 0 && c->flow_control && c->idle_heartbeat_ns > 0 &&
           c->max_deliver == 1;
}

static void ordered_tell(struct engine *e)
{
    struct writer inboxes = engine_frames_begin(ENGINE_ORDERED);
    writer_u64(&inboxes, e->boots);
    LIST_FOREACH (const struct js_stream, js, &e->streams, node) {
        LIST_FOREACH (const struct consumer, c, &js->stream->locals, in_stream) {
            if (!ordered_is(&c->config) || inboxes.bytes > ORDERED_BYTES) continue;
            writer_text16(&inboxes, text_of(js->account->name));
            writer_text16(&inboxes, c->config.deliver_subject);
        }
    }
    engine_frames_to_peers(e, 0, 0, &inboxes);
}

/* ---- peers' ---- */

static void ordered_forget(struct ordered *o)
{
    if (o->engine != NULL) router_unwatch(o->engine->o.router, &o->watch);
    list_remove(&o->node);
    free(o);
}

static void orphan_watched(struct router_watch *w)
{
    struct ordered *o = CONTAINER_OF(w, struct ordered, watch);
    struct engine *e = o->engine;
    const struct text none = {0};
    struct router_node first;
    if (router_bound(e->o.router, o->account, o->inbox, none, &first, 1) == 0) return;
    struct router_member client = {.node = first.node};
    router_find_member(e->o.router, o->account, o->inbox, none, &client);
    if (client.holder == 0 || client.holder != o->holder)
        (void)engine_send(e, o->account, o->inbox, ORDERED_GAP, none, none);
    ordered_forget(o);
}

void ordered_orphan(struct js_consumer *jc, uint64_t holder)
{
    struct engine *e = jc->engine;
    struct text inbox = jc->consumer->config.deliver_subject;
    struct ordered *o = check_alloc(sizeof *o + inbox.bytes);
    inbox.at = memcpy(o + 1, inbox.at, inbox.bytes);
    *o = (struct ordered){.from = e->o.self,
                          .gone = env_mono(e->o.env),
                          .account = jc->stream->account,
                          .inbox = inbox,
                          .engine = e,
                          .holder = holder,
                          .watch = {.account = jc->stream->account, .subject = inbox, .changed = orphan_watched}};
    list_push_back(&e->ordered->inboxes, &o->node);
    router_watch(e->o.router, &o->watch);
    router_touch(e->o.router, o->account, inbox);
}

void ordered_take(struct engine *e, node_id from, struct reader *r)
{
    uint64_t boots = reader_u64(r);
    LIST_FOREACH_SAFE (struct ordered, o, &e->ordered->inboxes, node) {
        if (o->from != from) continue;
        if (o->boots == boots)
            ordered_forget(o);
        else
            o->boots = 0;
    }
    while (reader_left(r) != 0) {
        struct account *account = accounts_get(e->o.accounts, reader_text16(r));
        struct text inbox = reader_text16(r);
        if (r->bad || account == NULL) continue;
        struct ordered *o = check_alloc(sizeof *o + inbox.bytes);
        inbox.at = memcpy(o + 1, inbox.at, inbox.bytes);
        *o = (struct ordered){.from = from, .boots = boots, .account = account, .inbox = inbox};
        list_push_back(&e->ordered->inboxes, &o->node);
    }
}

/* Is the client one of this node's? */
static bool ordered_here(struct engine *e, const struct ordered *o)
{
    struct router_node first; /* this node comes before others */
    return router_bound(e->o.router, o->account, o->inbox, (struct text){0}, &first, 1) != 0 &&
           first.node == e->o.self;
}

/* A peer that was only out of reach tells all of them again when it is back. */
static bool ordered_lives(const struct engine *e, const struct ordered *o)
{
    const struct cluster_peer *p = cluster_peer(e->o.cluster, o->from);
    return o->boots != 0 && p != NULL && p->up;
}

void ordered_tick(struct engine *e)
{
    struct mono now = env_mono(e->o.env);
    if (e->ordered->changed) ordered_tell(e);
    e->ordered->changed = false;
    LIST_FOREACH_SAFE (struct ordered, o, &e->ordered->inboxes, node) {
        if (o->engine == NULL && ordered_lives(e, o)) continue;
        if (o->gone.ns == 0) o->gone = now;
        if (o->boots != 0 && now.ns - o->gone.ns < ORDERED_BREAK_NS) continue;
        bool here = o->engine == NULL && ordered_here(e, o);
        if (here)
            (void)engine_send(e, o->account, o->inbox, ORDERED_GAP, (struct text){0},
                              (struct text){0});
        if (here || now.ns - o->gone.ns > ORDERED_GONE_NS) ordered_forget(o);
    }
}

void ordered_changed(struct engine *e)
{
    e->ordered->changed = true;
}

void ordered_init(struct engine *e)
{
    e->ordered = arena_alloc(&e->parts, sizeof *e->ordered);
    list_init(&e->ordered->inboxes);
}

void ordered_free(struct engine *e)
{
    LIST_FOREACH_SAFE (struct ordered, ordered, &e->ordered->inboxes, node) {
        ordered_forget(ordered);
    }
}
