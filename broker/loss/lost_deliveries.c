#include "broker/loss/lost_deliveries.h"

#include <stdlib.h>

#include "store/base/array.h"

/* Consecutive deliveries of one consumer to one client. */
struct lost_run {
    uint64_t key; /* See run_key. */
    uint64_t first, count;
    enum recall_fate fate;
};

struct lost_batch {
    struct recall recall;
    struct map fronts; /* A set of holders. */
    struct lost_run *runs;
    size_t run_count, run_max;
    struct front_request **requests;
    size_t request_count, request_max;
};

static uint64_t run_key(uint64_t holder, uint64_t consumer_key)
{
    return holder ^ consumer_key;
}

static int compare_runs(const void *a, const void *b)
{
    const struct lost_run *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    return (x->first > y->first) - (x->first < y->first);
}

/* Compares one delivery with a run, which it equals if it is a part of it. */
static int compare_delivery(const void *delivery, const void *run)
{
    const struct lost_run *d = delivery, *r = run;
    bool within = d->key == r->key && d->first >= r->first && d->first - r->first < r->count;
    return within ? 0 : compare_runs(d, r);
}

static enum recall_fate
fate_of(struct recall *r, const struct consumer *c, const struct consumer_pending *p)
{
    const struct lost_batch *b = CONTAINER_OF(r, struct lost_batch, recall);
    if (map_get_u64(&b->fronts, p->holder) != NULL) return RECALL_LOST;
    if (b->run_count == 0) return RECALL_STAYS;
    const struct lost_run delivery = {
        .key = run_key(p->holder, recall_consumer_key(c->stream->config.name, c->name)),
        .first = p->cseq};
    const struct lost_run *run =
        bsearch(&delivery, b->runs, b->run_count, sizeof *b->runs, compare_delivery);
    return run == NULL ? RECALL_STAYS : run->fate;
}

static void batch_free(struct lost_batch *b)
{
    if (b == NULL) return;
    for (size_t i = 0; i < b->request_count; i++)
        front_request_release(b->requests[i]);
    recall_free(&b->recall);
    map_free(&b->fronts);
    free(b->runs);
    free((void *)b->requests);
    free(b);
}

static void step(struct scheduler_task *task, struct list_node *item)
{
    struct lost_deliveries *l = CONTAINER_OF(task, struct lost_deliveries, task);
    struct lost_batch *b = l->running;
    if (b == NULL) {
        b = l->running = l->next;
        l->next = NULL;
        CHECK(b != NULL);
        if (b->run_count != 0) qsort(b->runs, b->run_count, sizeof *b->runs, compare_runs);
        recall_begin(&b->recall);
    }
    enum recall_result result = recall_step(&b->recall);
    if (result == RECALL_READING) scheduler_rest(task, NS_PER_MS);
    if (result == RECALL_DONE) {
        l->running = NULL;
        batch_free(b);
    }
    if (l->running != NULL || l->next != NULL) scheduler_push(task, item);
}

static struct lost_batch *next_batch(struct lost_deliveries *l)
{
    if (l->next == NULL) {
        l->next = check_alloc(sizeof *l->next);
        l->next->recall = (struct recall){.engine = l->engine, .fate = fate_of};
    }
    scheduler_push(&l->task, &l->in_task);
    return l->next;
}

static void add_runs(struct lost_batch *b, uint64_t holder, struct reader r, enum recall_fate fate)
{
    while (reader_left(&r) != 0 && !r.bad) {
        struct lost_run run = {.key = run_key(holder, reader_varint(&r)), .fate = fate};
        run.first = reader_varint(&r);
        run.count = reader_varint(&r);
        ARRAY_ROOM(b->runs, b->run_max, b->run_count + 1, 16);
        b->runs[b->run_count++] = run;
    }
}

void lost_deliveries_unheard(struct lost_deliveries *l, uint64_t holder, struct reader runs)
{
    add_runs(next_batch(l), holder, runs, RECALL_UNSENT);
}

void lost_deliveries_of_client(struct lost_deliveries *l, const struct front_departure *d)
{
    if (reader_left(&d->deliveries) == 0) return;
    struct lost_batch *b = next_batch(l);
    add_runs(b, d->request->epoch->holder, d->deliveries, RECALL_LOST);
    ARRAY_ROOM(b->requests, b->request_max, b->request_count + 1, 8);
    b->requests[b->request_count++] = front_request_ref(d->request);
}

void lost_deliveries_of_front(struct lost_deliveries *l, uint64_t holder)
{
    struct lost_batch *b = next_batch(l);
    CHECK(holder != 0);
    if (map_get_u64(&b->fronts, holder) == NULL) map_put_u64(&b->fronts, holder, b);
}

void lost_deliveries_start(struct lost_deliveries *l, struct engine *e)
{
    *l = (struct lost_deliveries){.engine = e};
    scheduler_task_init(e->o.env, &l->task, step);
}

void lost_deliveries_stop(struct lost_deliveries *l)
{
    scheduler_task_close(&l->task);
    batch_free(l->running);
    batch_free(l->next);
}
