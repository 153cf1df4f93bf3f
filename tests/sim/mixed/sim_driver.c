#include "tests/sim/mixed/sim_driver.h"

#include <stdio.h>
#include <string.h>

#include "cmd/node/node_impl.h"
#include "tests/sim/mixed/sim_request.h"
#include "tests/sim/node/sim_js_actor.h"

#define ANSWER_NS (60 * NS_PER_S)
#define SETTLE_NS (20 * NS_PER_S) /* For the work that no client waits for. */
#define AUDIT_PAUSE_NS (20 * NS_PER_MS)
/* After this time, an update or a consumer's deletion is answered while its removals continue. */
#define API_SETTLE_NS (3 * NS_PER_S)

enum driver_step { STEP_IDLE, STEP_CONNECT, STEP_CREATE, STEP_ROUND, STEP_AUDIT };

/* The connection that sends the operation with the same index. The first one also audits. */
struct driver_client {
    struct nats nats;
    struct driver *driver;
    unsigned index, node;
    struct env_timer timer;
    unsigned requests;
    char reply[40];
    unsigned replies_left;
    uint64_t work_at_send, work_at_answer; /* Of its node. */
};

struct driver {
    struct js_world *world;
    struct driver_counts *counts;
    struct driver_client clients[HISTORY_OPS];
    struct env_timer next, deadline;
    enum driver_step step;
    struct plan plan;
    enum plan_mode mode;
    unsigned rounds_left, ops_left;
    unsigned position; /* Among the requests that create or audit the streams. */
    unsigned creation_order[MODEL_STREAMS];
    uint64_t round_began_ns, audit_began_ns;
    log_index audited; /* No node had applied more when the latest audit ended. */
    struct history history;
    struct model after;
};

static uint64_t now_ns(const struct driver *d)
{
    return d->world->sim->now_ns;
}

/* Returns the highest applied index of all nodes, or of the leader. */
static log_index applied_index(const struct js_world *w, bool of_leader)
{
    log_index highest = 0;
    for (unsigned i = 1; i <= w->nodes; i++) {
        const struct group *g = w->node[i].node->group;
        if ((!of_leader || group_leads(g)) && group_applied(g) > highest)
            highest = group_applied(g);
    }
    return highest;
}

static void print_round(const struct driver *d)
{
    const struct history *h = &d->history;
    for (unsigned i = 0; i < h->count; i++) {
        const struct model_op *op = &h->ops[i];
        char line[2000];
        sim_request_describe(&h->before.streams[op->stream], op, line, sizeof line);
        fprintf(stderr, "  %u: n%u %.6f to %.6f %s\n", i, d->clients[i].node,
                (double)op->sent_ns / NS_PER_S, (double)op->answered_ns / NS_PER_S, line);
    }
}

void sim_driver_fail(const struct driver *d, const char *why)
{
    print_round(d);
    sim_fail(d->world->sim, "%s%s: %s", d->history.before.streams[0].config->name,
             d->history.restored ? " after the restore" : "", why);
}

static void enter(struct driver *d, enum driver_step step)
{
    d->step = step;
    d->position = 0;
    env_timer_stop(&d->deadline);
    if (step != STEP_IDLE) env_timer_start(&d->deadline, ANSWER_NS);
}

static void deadline_passed(struct env_timer *t)
{
    sim_driver_fail(CONTAINER_OF(t, struct driver, deadline), "a request got no answer");
}

static const char *new_reply(struct driver_client *c)
{
    snprintf(c->reply, sizeof c->reply, "R.%u.%u", c->nats.number, ++c->requests);
    c->replies_left = 1;
    return c->reply;
}

/* ---- the audit ---- */

static void begin_audit(struct driver *d)
{
    enter(d, STEP_AUDIT);
    d->audit_began_ns = now_ns(d);
    env_timer_start(&d->next, 0);
}

/* The dead letters come last among the requests of an audit. */
static bool audits_letters(const struct driver *d)
{
    return d->step == STEP_AUDIT && d->position == 2 * d->history.before.count;
}

static void send_audit_request(struct driver *d)
{
    struct driver_client *c = &d->clients[0];
    if (audits_letters(d)) {
        memset(d->history.audits[0].letters, 0, sizeof d->history.audits[0].letters);
        sim_request_letters(&c->nats, new_reply(c), &d->history.before.streams[0]);
        return;
    }
    const struct model_stream *s = &d->history.before.streams[d->position / 2];
    if (d->position % 2 == 0) {
        sim_request_stream_info(&c->nats, new_reply(c), s);
    } else {
        sim_request_consumers(&c->nats, new_reply(c), s);
    }
}

/* A node settles the messages of a pull without acks after it has sent them. Until then an interest
 * stream keeps them, also if the client has its answer. */
static bool removes_after_answer(const struct history *h, const struct model_op *op)
{
    const struct model_stream *s = &h->before.streams[op->stream];
    return op->type == OP_FETCH && s->consumers[op->consumer].ack_policy == MODEL_ACK_NONE &&
           s->config->retention == MODEL_INTEREST;
}

/* The leader gives a message up some time after the NAK of its last delivery. */
static bool gives_up_after_answer(const struct history *h, const struct model_op *op)
{
    return op->type == OP_NAK &&
           h->before.streams[op->stream].consumers[op->consumer].max_deliver != 0;
}

/* Returns true if the state may still change after all operations of the round were answered. */
static bool has_background_work(const struct driver *d)
{
    const struct history *h = &d->history;
    for (const struct model_op *op = h->ops; op < h->ops + h->count; op++) {
        const struct model_consumer *consumer =
            &h->before.streams[op->stream].consumers[op->consumer];
        if (op->type == OP_FETCH && consumer->ack_policy == MODEL_ACK_NONE) return true;
        if (op->answered_ns == h->audit_from_ns && op->answered_ns - op->sent_ns >= API_SETTLE_NS)
            return true;
        if (op->type == OP_EXPIRE || gives_up_after_answer(h, op)) return true;
    }
    return d->history.restored || h->before.count > 1;
}

static void judge(struct driver *d)
{
    enum history_verdict verdict = sim_history_check(&d->history, &d->after);
    if (verdict == HISTORY_REJECTED) {
        uint64_t waited_ns = now_ns(d) - d->audit_began_ns;
        if (!has_background_work(d) || waited_ns > SETTLE_NS)
            sim_driver_fail(d, sim_history_reason());
        d->position = 0;
        env_timer_start(&d->next, AUDIT_PAUSE_NS + waited_ns);
        return;
    }
    if (d->world->sim->trace) print_round(d);
    sim_trace(d->world->sim, "%s: accepted %s", d->after.streams[0].config->name,
              verdict == HISTORY_EXACT ? "in one order" : "between orders");
    d->audited = applied_index(d->world, false);
    d->counts->rounds++;
    d->counts->ops += d->history.count;
    d->counts->between_orders += verdict == HISTORY_BETWEEN_ORDERS;
    d->history.restored = false;
    enter(d, d->rounds_left == 0 ? STEP_IDLE : STEP_ROUND);
    if (d->rounds_left != 0) env_timer_start(&d->next, 0);
}

static void audit_answered(struct driver *d, struct text json)
{
    struct history_audit *audit = &d->history.audits[d->position / 2];
    bool valid = d->position % 2 == 0 ? sim_request_take_stream_info(audit, json)
                                      : sim_request_take_consumers(audit, json);
    if (!valid) {
        fprintf(stderr, "%.*s\n", (int)json.bytes, json.at);
        sim_driver_fail(d, "the audit got this answer");
    }
    const struct model *m = &d->history.before;
    if (++d->position < 2 * m->count + m->streams[0].config->dead_letters) {
        send_audit_request(d);
    } else {
        judge(d);
    }
}

/* ---- a round ---- */

static void end_round(struct driver *d)
{
    struct history *h = &d->history;
    h->audit_from_ns = now_ns(d) + 1;
    h->audit_to_ns = UINT64_MAX;
    for (struct model_op *op = h->ops; op < h->ops + h->count; op++) {
        bool settles = op->type == OP_UPDATE || op->type == OP_DELETE_CONSUMER;
        bool unfinished = settles && op->answered_ns - op->sent_ns >= API_SETTLE_NS;
        if (op->type == OP_EXPIRE || unfinished || removes_after_answer(h, op) ||
            gives_up_after_answer(h, op))
            op->answered_ns = h->audit_from_ns;
    }
    begin_audit(d);
}

static void start_ops_after(struct driver *d, int answered)
{
    for (unsigned i = 0; i < d->history.count; i++) {
        const struct plan_start *start = &d->plan.starts[i];
        if (start->after == answered) env_timer_start(&d->clients[i].timer, start->delay_ns);
    }
}

static void op_answered(struct driver_client *c)
{
    struct driver *d = c->driver;
    d->history.ops[c->index].answered_ns = now_ns(d);
    c->work_at_answer = sim_js_bound_work(&d->world->node[c->node]);
    start_ops_after(d, (int)c->index);
    if (--d->ops_left == 0) end_round(d);
}

static void send_op(struct driver_client *c)
{
    struct history *h = &c->driver->history;
    struct model_op *op = &h->ops[c->index];
    if (op->sent_ns == 0) op->sent_ns = now_ns(c->driver); /* A repetition keeps the time. */
    c->work_at_send = sim_js_bound_work(&c->driver->world->node[c->node]);
    if (op->type == OP_FETCH && c->driver->world->nodes > 1)
        op->sent_ns = c->driver->round_began_ns;
    if (op->type == OP_EXPIRE) {
        op->sent_ns = h->ops[0].sent_ns + PLAN_TTL_NS;
        op_answered(c);
        return;
    }
    const char *reply = new_reply(c);
    c->replies_left = sim_request_send(&c->nats, reply, &h->before.streams[op->stream], op);
}

/* The leader answers a pull request from its own state, which may lack entries that a follower has
 * applied and answered. So a round begins when the leader has applied the previous ones, and in a
 * cluster a fetch counts as sent at that time. */
static void begin_round(struct driver *d)
{
    if (applied_index(d->world, true) < d->audited) {
        env_timer_start(&d->next, NS_PER_MS);
        return;
    }
    d->round_began_ns = now_ns(d);
    d->rounds_left--;
    sim_model_copy(&d->history.before, &d->after);
    sim_plan_round(&d->plan, d->mode, &d->history);
    d->ops_left = d->history.count;
    start_ops_after(d, PLAN_AT_ONCE);
    if (d->ops_left == 0) end_round(d);
}

/* ---- events ---- */

static void send_creation(struct driver *d)
{
    struct driver_client *c = &d->clients[0];
    if (d->position == d->after.count) {
        sim_request_create_dead(&c->nats, new_reply(c), &d->after.streams[0]);
        return;
    }
    sim_request_create_stream(&c->nats, new_reply(c),
                              &d->after.streams[d->creation_order[d->position]]);
}

static void creation_answered(struct driver *d, struct text json)
{
    if (!sim_js_actor_has(json, "\"created\""))
        sim_fail(d->world->sim, "a stream was not created: %.*s", (int)json.bytes, json.at);
    if (++d->position < d->after.count + d->after.streams[0].config->dead_letters) {
        send_creation(d);
    } else {
        enter(d, STEP_IDLE);
    }
}

static void next_fired(struct env_timer *t)
{
    struct driver *d = CONTAINER_OF(t, struct driver, next);
    if (d->step == STEP_CREATE) send_creation(d);
    if (d->step == STEP_AUDIT) send_audit_request(d);
    if (d->step == STEP_ROUND) begin_round(d);
}

static void on_message(struct nats *nats, const struct nats_message *m)
{
    struct driver_client *c = CONTAINER_OF(nats, struct driver_client, nats);
    struct driver *d = c->driver;
    /* A delivery has the message's own subject. A status may follow a complete batch. */
    bool delivery = m->reply.bytes != 0;
    if (!delivery && (c->replies_left == 0 || !text_equal(m->subject, text_of(c->reply)))) return;
    if (delivery && (c->replies_left == 0 || d->step != STEP_ROUND))
        sim_driver_fail(d, "a message was delivered after its pull request had ended");
    if (d->step == STEP_ROUND && !sim_request_take(&d->history.ops[c->index], m)) return;
    if (audits_letters(d) && !sim_request_take_letter(&d->history.audits[0], m)) return;
    if (--c->replies_left != 0) return;
    if (d->step == STEP_ROUND) {
        op_answered(c);
    } else if (audits_letters(d)) {
        judge(d);
    } else if (d->step == STEP_AUDIT) {
        audit_answered(d, m->payload);
    } else {
        creation_answered(d, m->payload);
    }
}

static void client_timer_fired(struct env_timer *t)
{
    struct driver_client *c = CONTAINER_OF(t, struct driver_client, timer);
    struct js_world *w = c->driver->world;
    if (c->driver->step == STEP_ROUND) {
        send_op(c);
    } else if (c->nats.sock != NULL) {
        nats_close(&c->nats);
    } else {
        c->node = (unsigned)sim_between(w->sim, 1, w->nodes);
        nats_dial(&c->nats, w->node[c->node].name, JS_CLIENT_PORT);
    }
}

static void on_up(struct nats *nats)
{
    struct driver_client *c = CONTAINER_OF(nats, struct driver_client, nats);
    struct driver *d = c->driver;
    char subject[32];
    snprintf(subject, sizeof subject, "R.%u.*", nats->number);
    nats_subscribe(nats, subject);
    if (++d->position == HISTORY_OPS) enter(d, STEP_IDLE);
}

static void on_down(struct nats *nats)
{
    struct driver_client *c = CONTAINER_OF(nats, struct driver_client, nats);
    if (c->driver->step == STEP_CONNECT) {
        env_timer_start(&c->timer, 50 * NS_PER_MS);
    } else if (c->driver->step != STEP_IDLE) {
        sim_driver_fail(c->driver, "a node closed a connection");
    }
}

/* ---- calls of the world ---- */

struct driver *sim_driver_new(struct js_world *w, unsigned workload, struct driver_counts *counts)
{
    struct env *env = &w->client_env->env;
    struct driver *d = check_alloc(sizeof *d);
    d->world = w;
    d->counts = counts;
    sim_plan_init(&d->plan, w->sim, workload, &d->after);
    sim_model_copy(&d->history.before, &d->after);
    env_timer_init(env, &d->next, next_fired);
    env_timer_init(env, &d->deadline, deadline_passed);
    for (unsigned i = 0; i < HISTORY_OPS; i++) {
        struct driver_client *c = &d->clients[i];
        c->driver = d;
        c->index = i;
        nats_init(&c->nats, env, w->client_net, workload * HISTORY_OPS + i);
        c->nats.up = on_up;
        c->nats.down = on_down;
        c->nats.message = on_message;
        env_timer_init(env, &c->timer, client_timer_fired);
    }
    return d;
}

bool sim_driver_idle(const struct driver *d)
{
    return d->step == STEP_IDLE;
}

void sim_driver_connect(struct driver *d)
{
    enter(d, STEP_CONNECT);
    for (unsigned i = 0; i < HISTORY_OPS; i++) {
        env_timer_start(&d->clients[i].timer, 0);
    }
}

void sim_driver_create(struct driver *d)
{
    for (unsigned i = 0; i < d->after.count; i++) {
        unsigned other = (unsigned)sim_between(d->world->sim, 0, i);
        d->creation_order[i] = d->creation_order[other];
        d->creation_order[other] = i;
    }
    enter(d, STEP_CREATE);
    env_timer_start(&d->next, 0);
}

void sim_driver_run(struct driver *d, enum plan_mode mode, unsigned rounds)
{
    d->mode = mode;
    d->rounds_left = rounds;
    enter(d, STEP_ROUND);
    env_timer_start(&d->next, 0);
}

void sim_driver_interrupt(struct driver *d)
{
    enter(d, STEP_IDLE);
    env_timer_stop(&d->next);
    for (unsigned i = 0; i < HISTORY_OPS; i++) {
        env_timer_stop(&d->clients[i].timer);
        d->clients[i].replies_left = 0;
    }
}

void sim_driver_resume(struct driver *d)
{
    enter(d, STEP_ROUND);
    if (d->rounds_left != 0) { /* The round had not begun. */
        env_timer_start(&d->next, 0);
        return;
    }
    for (unsigned i = 0; i < d->history.count; i++) {
        if (d->history.ops[i].answered_ns == 0) env_timer_start(&d->clients[i].timer, 0);
    }
    if (d->ops_left == 0) end_round(d);
}

void sim_driver_audit_restored(struct driver *d, uint64_t backup_from_ns, uint64_t backup_to_ns)
{
    d->history.audit_from_ns = backup_from_ns;
    d->history.audit_to_ns = backup_to_ns;
    d->history.restored = true;
    begin_audit(d);
}

uint32_t sim_driver_idle_acks(const struct driver *d, uint64_t *work)
{
    const struct model_op *op = &d->history.ops[0];
    *work = d->clients[0].work_at_answer - d->clients[0].work_at_send;
    return d->history.count != 0 && (op->type == OP_NAK || op->type == OP_PROGRESS) ? op->count : 0;
}

bool sim_driver_copy_is_blocked(struct driver *d)
{
    return sim_model_copy_is_blocked(&d->after);
}
