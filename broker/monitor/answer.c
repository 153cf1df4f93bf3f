/* answer.c - see answer.h. */
#include "broker/monitor/answer.h"

/* The pause between two parts lets the loop serve all other sockets and timers. */
#define ANSWER_PAUSE_NS NS_PER_MS

static void start_timer(struct answer_queue *q)
{
    if (q->timer_started) return;
    q->timer_started = true;
    env_timer_start(&q->timer, ANSWER_PAUSE_NS);
}

static void next_iteration(struct env_timer *t)
{
    struct answer_queue *q = CONTAINER_OF(t, struct answer_queue, timer);
    q->timer_started = false;
    q->work = 0;
    while (q->work < ANSWER_ITERATION_WORK && !list_empty(&q->waiting)) {
        struct answer *a = CONTAINER_OF(list_pop_front(&q->waiting), struct answer, node);
        q->work += ANSWER_STEP_WORK;
        a->resume(a);
    }
    if (q->work != 0) start_timer(q);
}

void answer_queue_init(struct answer_queue *q, struct env *env)
{
    *q = (struct answer_queue){0};
    list_init(&q->waiting);
    env_timer_init(env, &q->timer, next_iteration);
}

void answer_queue_close(struct answer_queue *q)
{
    CHECK(list_empty(&q->waiting));
    env_timer_stop(&q->timer);
}

void answer_init(struct answer *a, struct answer_queue *q, bool indent)
{
    *a = (struct answer){.queue = q};
    writer_init(&a->body, KIB(4));
    json_out_init(&a->json, &a->body, indent);
}

bool answer_write(struct answer *a)
{
    struct answer_queue *q = a->queue;
    while (a->rest != NULL && q->work < ANSWER_ITERATION_WORK) {
        size_t before = a->body.bytes;
        a->rest->work = ANSWER_STEP_WORK;
        bool more = a->rest->step(a->rest, &a->json);
        q->work += a->rest->work + (a->body.bytes - before);
        start_timer(q);
        if (!more) answer_cancel(a);
    }
    return a->rest == NULL;
}

void answer_wait(struct answer *a)
{
    if (!list_linked(&a->node)) list_push_back(&a->queue->waiting, &a->node);
    start_timer(a->queue);
}

void answer_cancel(struct answer *a)
{
    list_remove(&a->node);
    if (a->rest != NULL) a->rest->free(a->rest);
    a->rest = NULL;
}

void answer_close(struct answer *a)
{
    answer_cancel(a);
    writer_free(&a->body);
}
