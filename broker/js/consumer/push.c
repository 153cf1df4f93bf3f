/* push.c - push consumers: who listens, heartbeats, flow control, rate (9.4).
 *
 * The node that sends is the one that measures: it knows what went out, in which order. Without a
 * group that is the lowest node with interest (the router relays to subscribers elsewhere), which
 * sends heartbeats too, so that a heartbeat can't overtake a message. With a group, nodes take
 * turns by the members they have. Flow control stalls a consumer where deliveries are decided: when
 * that is another node, the one that sends tells it that the client is behind, with each command
 * that comes all the same and every second, and when it isn't any more. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/js/common/front_interest.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/clockwork.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/recall.h"
#include "store/base/codec/header.h"

#define PUSH_WINDOW_MAX ((int64_t)MIB(32))
#define PUSH_WINDOW_MIN (PUSH_WINDOW_MAX / 16)
#define PUSH_ANSWER_BYTES 1024 /* The header of an answer to flow control has two numbers. */
#define PUSH_BEHIND_NS (3 * NS_PER_S) /* a node that is stalled says so every second */
#define PUSH_RETRY_NS (100 * NS_PER_MS)

/* ---- interest ---- */

/* Lists the nodes that have somebody on the deliver subject. A node without JetStream, or with
 * another cluster's, can't send: the leader does it for its clients, unless another node sends to
 * all anyway. */
static size_t push_nodes(const struct js_consumer *jc, struct router_node *nodes, size_t max)
{
    const struct engine *e = jc->engine;
    const struct consumer_config *c = &jc->consumer->config;
    size_t count = router_bound(e->o.router, jc->stream->account, c->deliver_subject,
                                c->deliver_group, nodes, max);
    struct router_node leader = {.node = e->leader};
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct cluster_peer *p =
            e->o.cluster == NULL ? NULL : cluster_peer(e->o.cluster, nodes[i].node);
        if (p != NULL && (p->bystander || p->apart))
            leader.members += nodes[i].members;
        else
            nodes[kept++] = nodes[i];
    }
    if (leader.members != 0 && (kept == 0 || c->deliver_group.bytes != 0)) nodes[kept++] = leader;
    return kept;
}

bool push_bound(const struct js_consumer *jc)
{
    struct router_node nodes[1];
    return jc->push && push_nodes(jc, nodes, 1) != 0;
}

static size_t reachable_nodes(const struct js_consumer *jc, struct router_node nodes[JS_NODES_MAX])
{
    size_t all = push_nodes(jc, nodes, JS_NODES_MAX), count = 0;
    for (size_t i = 0; i < all; i++) {
        if (engine_frames_boots(jc->engine, nodes[i].node) != 0) nodes[count++] = nodes[i];
    }
    return count;
}

/* No event tells the leader that a silent node is heard again, so the consumer must look again. */
static void retry_unreachable_nodes(struct js_consumer *jc)
{
    struct router_node nodes[JS_NODES_MAX];
    if (reachable_nodes(jc, nodes) != push_nodes(jc, nodes, JS_NODES_MAX))
        wheel_start_in(jc->engine->wheel, &jc->leader.pace, PUSH_RETRY_NS);
}

/* The sender of what goes to all: the lowest node with interest that can be reached. */
static node_id push_sender(const struct js_consumer *jc)
{
    struct router_node nodes[JS_NODES_MAX];
    node_id least = 0;
    if (jc->consumer->local) return push_bound(jc) ? jc->engine->o.self : 0;
    for (size_t i = reachable_nodes(jc, nodes); i-- > 0;) {
        if (least == 0 || nodes[i].node < least) least = nodes[i].node;
    }
    return least;
}

/* Finds the front of a node's member with this index, if the delivery is to name it. */
static struct router_member push_member(const struct js_consumer *jc, node_id node, uint64_t index)
{
    const struct consumer_config *c = &jc->consumer->config;
    struct router_member member = {.node = node, .index = index};
    if (session_all(jc->engine->o.state)->by_id.count != 0 && recall_holder(jc, 1) != 0)
        router_find_member(jc->engine->o.router, jc->stream->account, c->deliver_subject,
                           c->deliver_group, &member);
    return member;
}

/* Members take turns, wherever they are; a node, or a front, gets in one go what is for all of its
 * members. */
static node_id push_turn(struct js_consumer *jc, uint64_t count, uint64_t *share, uint64_t *holder)
{
    struct router_node nodes[JS_NODES_MAX];
    uint64_t members = 0;
    for (size_t i = reachable_nodes(jc, nodes); i-- > 0;)
        members += nodes[i].members;
    if (members == 0) return 0;
    const struct router_node *n;
    struct router_member member;
    uint64_t turns;
    for (uint64_t passed = 0;; passed += turns) {
        if (passed >= members) return 0;
        uint64_t at = jc->leader.spread % members;
        for (n = nodes; at >= n->members; n++)
            at -= n->members;
        member = push_member(jc, n->node, at);
        turns = member.alike != 0 ? member.alike : n->members - at;
        if (!recall_is_silent(jc, member.holder)) break;
        jc->leader.spread += (uint32_t)turns;
    }
    uint64_t fair = (count * turns + members - 1) / members;
    *holder = member.holder;
    if (fair < *share) *share = fair;
    jc->leader.spread += (uint32_t)(*share < turns ? *share : turns);
    return n->node;
}

node_id push_target(struct js_consumer *jc, uint64_t count, uint64_t *share, struct deliver_slot *slot)
{
    bool turns = !jc->consumer->local && jc->consumer->config.deliver_group.bytes != 0;
    node_id node = turns ? push_turn(jc, count, share, &slot->holder) : push_sender(jc);
    if (node != 0 && !turns) slot->holder = push_member(jc, node, 0).holder;
    if (node == 0 || recall_is_silent(jc, slot->holder)) {
        retry_unreachable_nodes(jc);
        return 0;
    }
    slot->request = engine_frames_boots(jc->engine, node);
    return node;
}

static void push_changed(struct router_watch *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, client.watch);
    bool bound = push_bound(jc);
    /* Also when another node sends from now on: what this one still waits for, nobody answers. */
    if (bound && (!jc->bound || push_sender(jc) != jc->engine->o.self))
        jc->flow = (struct js_flow){.window = PUSH_WINDOW_MIN};
    jc->bound = bound;
    front_interest_look(jc, true);
    if (jc->client.paused) receivers_drained(jc->engine->o.router);
    jc->active = env_mono(jc->engine->o.env);
    clockwork_idle_arm(jc);
    jc->leader.skip_due = bound;
    if (bound) engine_consumer_dirty(jc);
}

/* ---- heartbeats ---- */

static struct text push_fc_subject(const struct js_consumer *jc, char *room)
{
    size_t prefix = sizeof "$JS.ACK." - 1; /* the names after it are the same */
    int n = snprintf(room, JS_REPLY_BYTES, "$JS.FC.%.*s%llx", (int)(jc->ack_head.bytes - prefix),
                     jc->ack_head.at + prefix, (unsigned long long)jc->flow.token);
    return (struct text){.at = room, .bytes = (size_t)n};
}

static void push_heartbeat_send(struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    char fc[JS_REPLY_BYTES] = "";
    const char *stalled = "";
    stream_seq passed = c->delivered.sseq, last = stream_counts(c->stream).last;
    if (c->num_pending == 0 && !consumer_counting(c) && last > passed) passed = last;
    if (jc->flow.token != 0) {
        (void)push_fc_subject(jc, fc);
        stalled = "\r\nNats-Consumer-Stalled: ";
    }
    engine_status(jc->engine, jc->stream->account, c->config.deliver_subject,
                  "100 Idle Heartbeat\r\nNats-Last-Consumer: %llu\r\nNats-Last-Stream: %llu%s%s",
                  (unsigned long long)c->delivered.cseq, (unsigned long long)passed, stalled, fc);
}

static void push_fc_ask(struct js_consumer *jc);

/* An answer to flow control may have lacked its sequence, or have gone to a node that then died. */
static bool push_ack_is_missing(const struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    return c->config.ack_policy == ACK_POLICY_FLOW && c->pending.count != 0 && jc->flow.token == 0;
}

static void push_heartbeat(struct wheel_entry *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, client.heartbeat);
    struct engine *e = jc->engine;
    uint64_t now = env_mono(e->o.env).ns;
    uint64_t interval = (uint64_t)jc->consumer->config.idle_heartbeat_ns;
    bool silent = now - jc->client.sent_at.ns >= interval;
    if (silent) {
        jc->client.sent_at.ns = now;
        /* A heartbeat before held messages would make the client believe that it has lost them. */
        bool sends = push_sender(jc) == e->o.self && jc->client.held == NULL;
        if (sends) push_heartbeat_send(jc);
        if (sends && jc->consumer != NULL && push_ack_is_missing(jc)) push_fc_ask(jc);
        if (jc->consumer == NULL) return;
    }
    wheel_start(e->wheel, w, (struct mono){jc->client.sent_at.ns + interval});
}

/* ---- flow control ---- */

/* Of what this node sent, too much is unanswered or still in the subscribers' queues. */
static bool push_full(const struct js_consumer *jc)
{
    return jc->client.paused ||
           (jc->consumer->config.flow_control && jc->flow.sent >= jc->flow.window);
}

void push_resume(struct js_consumer *jc)
{
    if (!jc->client.paused || jc->client.held != NULL || list_linked(&jc->client.room.node)) return;
    jc->client.paused = false;
    engine_frames_flow(jc, push_full(jc));
}

static void push_has_room(struct receivers_wait *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, client.room);
    engine_consumer_dirty(jc);
    push_resume(jc);
}

bool push_waits_for_room(struct js_consumer *jc)
{
    return push_waits_for_holder(jc, 0);
}

bool push_waits_for_holder(struct js_consumer *jc, uint64_t holder)
{
    struct front_epoch *front = holder == 0 ? NULL : map_get_u64(&jc->engine->holders, holder);
    const struct consumer_config *c = &jc->consumer->config;
    struct router *router = jc->engine->o.router;
    const struct receivers subscribers = {.account = jc->stream->account,
                                          .subject = c->deliver_subject,
                                          .bound = true,
                                          .queue = c->deliver_group};
    bool credit = front == NULL || front->ops->has_credit(front, c->deliver_subject, c->deliver_group);
    if (credit && !receivers_full(router, subscribers)) return false;
    jc->client.room.ready = push_has_room;
    receivers_wait(router, &jc->client.room, subscribers);
    jc->client.paused = true;
    return true;
}

bool push_stalled(const struct js_consumer *jc)
{
    return push_full(jc) || jc->flow.behind.ns != 0;
}

int64_t push_room(const struct js_consumer *jc, int64_t most)
{
    if (!jc->consumer->config.flow_control) return most;
    int64_t room = jc->flow.window - jc->flow.sent;
    LIST_FOREACH (struct js_flight, flight, &jc->leader.flights, node) {
        room -= flight->bytes;
    }
    return room < most ? room : most;
}

void push_sent_all(struct js_consumer *jc)
{
    if (push_full(jc)) engine_frames_flow(jc, true);
}

void push_told(struct js_consumer *jc, bool behind)
{
    jc->flow.behind = behind ? env_mono(jc->engine->o.env) : (struct mono){0};
    if (!behind) engine_consumer_dirty(jc);
}

/* Whoever said it may be gone, or its last word lost. */
void push_tick(struct js_consumer *jc)
{
    if (!jc->push) return;
    front_interest_look(jc, false);
    push_sent_all(jc);
    uint64_t since_ns = jc->flow.behind.ns;
    if (since_ns != 0 && env_mono(jc->engine->o.env).ns - since_ns > PUSH_BEHIND_NS)
        push_told(jc, false);
}

static void push_fc_ask(struct js_consumer *jc)
{
    static const char header[] = "NATS/1.0 100 FlowControl Request\r\n\r\n";
    char room[JS_REPLY_BYTES];
    jc->flow.token = env_random(jc->engine->o.env) | 1;
    jc->flow.asked = jc->flow.sent;
    (void)engine_send(jc->engine, jc->stream->account, jc->consumer->config.deliver_subject,
                      push_fc_subject(jc, room), TEXT(header), (struct text){0});
}

/* Answers to flow control are this consumer's acks: then one is always on its way. */
static bool push_fc_due(const struct js_consumer *jc)
{
    if (jc->consumer->config.ack_policy == ACK_POLICY_FLOW) return jc->flow.sent > 0;
    return jc->flow.sent > jc->flow.window / 2;
}

static void push_fc_ack(struct js_consumer *jc, struct text header)
{
    stream_seq seq = 0;
    struct text upto = header_find(header, "Nats-Last-Stream");
    if (text_to_u64(upto, &seq) && seq != 0) ack_gather(jc, seq, NULL);
}

void push_sent(struct js_consumer *jc, int64_t bytes)
{
    if (jc->consumer == NULL || !jc->consumer->config.flow_control) return;
    jc->flow.sent += bytes;
    if (jc->flow.token == 0 && push_fc_due(jc)) push_fc_ask(jc);
}

enum flow_answer { FLOW_NO_CONSUMER, FLOW_NOT_ASKED, FLOW_TAKEN };

/* $JS.FC.[<domain>.<account hash>.]<stream>.<consumer>.<token> */
static enum flow_answer push_fc_take(struct js_account *ja, const struct message *m)
{
    struct text rest = {.at = m->subject.at + 7, .bytes = m->subject.bytes - 7}, stream, name,
                token;
    if (ja->engine->o.long_acks && !(subject_token(&rest, &token) && subject_token(&rest, &token)))
        return FLOW_NO_CONSUMER;
    if (!subject_token(&rest, &stream) || !subject_token(&rest, &name) ||
        !subject_token(&rest, &token))
        return FLOW_NO_CONSUMER;
    struct consumer *c = api_find_consumer(ja->engine, ja, stream, name);
    if (c == NULL || c->engine == NULL) return FLOW_NO_CONSUMER;
    struct js_consumer *jc = c->engine;
    char room[JS_REPLY_BYTES];
    if (jc->flow.token == 0 || !text_equal(push_fc_subject(jc, room), m->subject))
        return FLOW_NOT_ASKED;
    bool full = push_full(jc);
    jc->flow.sent -= jc->flow.asked;
    if (jc->flow.sent < 0) jc->flow.sent = 0;
    jc->flow.token = 0;
    jc->flow.window *= 2;
    if (jc->flow.window > PUSH_WINDOW_MAX) jc->flow.window = PUSH_WINDOW_MAX;
    if (full) engine_frames_flow(jc, push_full(jc));
    if (push_fc_due(jc)) push_fc_ask(jc);
    if (jc->consumer->config.ack_policy == ACK_POLICY_FLOW) push_fc_ack(jc, m->header);
    engine_consumer_dirty(jc);
    return FLOW_TAKEN;
}

/* The cluster behind a leaf link may answer over another link than the request took. */
bool push_fc_deliver(struct js_account *ja, const struct message *m)
{
    enum flow_answer outcome = push_fc_take(ja, m);
    if (outcome == FLOW_TAKEN || ja->engine->o.cluster == NULL) return outcome != FLOW_NO_CONSUMER;
    struct writer frame = engine_frames_begin(ENGINE_FLOW_ANSWER);
    writer_text16(&frame, text_of(ja->account->name));
    writer_text16(&frame, m->subject);
    writer_text32(&frame, m->header.bytes <= PUSH_ANSWER_BYTES ? m->header : (struct text){0});
    engine_frames_to_peers(ja->engine, 0, LEVEL_REMOTE_COPY, &frame);
    return outcome != FLOW_NO_CONSUMER;
}

void push_fc_forwarded(struct engine *e, struct reader *r)
{
    struct account *a = accounts_get(e->o.accounts, reader_text16(r));
    struct message m = {.subject = reader_text16(r)};
    m.header = reader_text32(r);
    if (r->bad || a == NULL || a->engine == NULL || !text_starts(m.subject, TEXT("$JS.FC."))) return;
    (void)push_fc_take(a->engine, &m);
}

/* ---- rate ---- */

/* A second's worth may be saved up, no more. */
int64_t push_rate(struct js_consumer *jc)
{
    int64_t bits = jc->consumer->config.rate_limit_bps;
    if (bits <= 0) return INT64_MAX;
    struct engine *e = jc->engine;
    uint64_t now = env_mono(e->o.env).ns;
    int64_t per_second = bits / 8 > 0 ? bits / 8 : 1, burst = per_second / 10 + 1;
    uint64_t passed = now - jc->leader.rate_at.ns;
    if (passed > NS_PER_S) passed = NS_PER_S;
    jc->leader.rate_budget += (int64_t)((double)per_second * (double)passed / (double)NS_PER_S);
    if (jc->leader.rate_budget > burst) jc->leader.rate_budget = burst;
    jc->leader.rate_at.ns = now;
    if (jc->leader.rate_budget > 0) return jc->leader.rate_budget;
    double wait = (double)(1 - jc->leader.rate_budget) / (double)per_second * (double)NS_PER_S;
    wheel_start(e->wheel, &jc->leader.pace, (struct mono){now + (uint64_t)wait + NS_PER_MS});
    return 0;
}

/* ---- life ---- */

void push_open(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    const struct consumer_config *c = &jc->consumer->config;
    uint64_t now = env_mono(e->o.env).ns;
    jc->client.watch_subject = text_dup(c->deliver_subject);
    jc->client.watch = (struct router_watch){
        .account = jc->stream->account,
        .subject = {.at = jc->client.watch_subject, .bytes = c->deliver_subject.bytes},
        .changed = push_changed};
    router_watch(e->o.router, &jc->client.watch);
    jc->flow = (struct js_flow){.window = PUSH_WINDOW_MIN};
    jc->leader.rate_at.ns = jc->client.sent_at.ns = now;
    jc->leader.rate_budget = 0;
    jc->bound = push_bound(jc);
    front_interest_look(jc, false);
    jc->leader.skip_due = jc->bound;
    jc->client.heartbeat.cb = push_heartbeat;
    if (c->idle_heartbeat_ns > 0)
        wheel_start(e->wheel, &jc->client.heartbeat,
                    (struct mono){now + (uint64_t)c->idle_heartbeat_ns});
}

void push_close(struct js_consumer *jc)
{
    router_unwatch(jc->engine->o.router, &jc->client.watch);
    receivers_cancel(&jc->client.room);
    wheel_stop(&jc->client.heartbeat);
    free(jc->client.watch_subject);
    jc->client.watch_subject = NULL;
    jc->bound = false;
}

void push_reopen(struct js_consumer *jc)
{
    struct js_flow flow = jc->flow;
    bool stays = text_equal(jc->client.watch.subject, jc->consumer->config.deliver_subject);
    push_close(jc);
    push_open(jc);
    if (stays) jc->flow = flow;
    push_resume(jc);
}
