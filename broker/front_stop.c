/* front_stop.c - see front_stop.h. */
#include "broker/front_stop.h"

#include "broker/client/conn.h"
#include "broker/front/front.h"
#include "broker/leaf/leaf_link.h"

#define WITHHOLD_NS (250 * NS_PER_MS) /* At least; also the time for the clients' last acks. */
#define NOTICE_NS (500 * NS_PER_MS)   /* For a client to notice the end of its input, and close. */
#define STEP_NS_MAX (1500 * NS_PER_MS)
#define STOP_NS_MAX (18 * NS_PER_S) /* While the hub goes on completing requests. */
#define POLL_NS (2 * NS_PER_MS)

static bool is_client(const struct conn *c)
{
    return c->link == NULL || !c->link->to_hub;
}

static bool has_clients(const struct front_stop *s)
{
    LIST_FOREACH (const struct conn, c, &s->listener->conns, in_listener) {
        if (is_client(c)) return true;
    }
    return false;
}

static bool hub_is_working(const struct front_stop *s)
{
    struct front_figures figures = front_figures(s->front);
    return figures.waiting_bytes != 0 && figures.links != 0;
}

static uint64_t step_ns(const struct front_stop *s)
{
    return env_mono(s->listener->o.env).ns - s->began.ns;
}

/* Returns true if the step goes on, and then arranges its next call. */
static bool waits(struct front_stop *s, bool condition)
{
    if (!condition || step_ns(s) >= STEP_NS_MAX) return false;
    env_timer_start(&s->timer, POLL_NS);
    return true;
}

static void next_step(struct front_stop *s, void (*step)(struct env_timer *t))
{
    s->began = env_mono(s->listener->o.env);
    s->timer.cb = step;
    env_timer_start(&s->timer, 0);
}

static void finish(struct env_timer *t)
{
    struct front_stop *s = CONTAINER_OF(t, struct front_stop, timer);
    struct mono now = env_mono(s->listener->o.env);
    uint64_t waiting = front_figures(s->front).waiting;
    if (waiting != s->waiting && now.ns - s->started.ns < STOP_NS_MAX) s->began = now;
    s->waiting = waiting;
    if (waits(s, hub_is_working(s))) return;
    s->done(s->ctx);
}

static void park(void *ctx, const struct message *answer)
{
    front_park(ctx, answer);
}

void front_stop_hand_over(struct front *front, const struct answers *answers)
{
    if (answers->router != NULL) answers_each(answers, park, front);
}

/* The hub must have heard that the subscriptions have ended, or it would send the answers back. */
static void leave_answers(struct env_timer *t)
{
    struct front_stop *s = CONTAINER_OF(t, struct front_stop, timer);
    if (waits(s, has_clients(s))) return;
    front_stop_hand_over(s->front, &s->withheld);
    answers_close(&s->withheld);
    next_step(s, finish);
}

static void close_clients(struct env_timer *t)
{
    struct front_stop *s = CONTAINER_OF(t, struct front_stop, timer);
    if (waits(s, has_clients(s) && step_ns(s) < NOTICE_NS)) return;
    LIST_FOREACH_SAFE (struct conn, c, &s->listener->conns, in_listener) {
        if (is_client(c)) conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
    }
    next_step(s, leave_answers);
}

/* The front reads on, so it gets the acks and requests that a client writes before it notices. */
static void end_output(struct env_timer *t)
{
    struct front_stop *s = CONTAINER_OF(t, struct front_stop, timer);
    bool busy = hub_is_working(s) || shares_is_draining(s->listener);
    if (waits(s, has_clients(s) && (step_ns(s) < WITHHOLD_NS || busy))) return;
    LIST_FOREACH_SAFE (struct conn, c, &s->listener->conns, in_listener) {
        if (!is_client(c) || c->state >= CONN_ENDING) continue;
        bool plain = c->state == CONN_OPEN && c->kind == NULL;
        if (plain) conn_flush(c);
        if (plain && c->out.bytes == 0 && sock_end_output(c->sock)) {
            conn_subs_clear(c);
        } else {
            conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
        }
    }
    next_step(s, close_clients);
}

void front_stop_start(struct front_stop *s)
{
    struct listener *l = s->listener;
    l->lame_duck = true;
    s->started = env_mono(l->o.env);
    front_goodbye(s->front);
    answers_init(&s->withheld, l->o.router, 0);
    s->withheld.only_keeps = true;
    answers_keep_unheard(&s->withheld);
    LIST_FOREACH (struct conn, c, &l->conns, in_listener) {
        if (!is_client(c) || c->state >= CONN_ENDING) continue;
        (void)conn_subs_leave(c);
        (void)shares_lift(c);
        c->moving = true;
        if (c->state != CONN_TLS) conn_timer_start(c, 2 * STEP_NS_MAX); /* In place of a ping. */
    }
    env_timer_init(l->o.env, &s->timer, end_output);
    next_step(s, end_output);
}
