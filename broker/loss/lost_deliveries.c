#include "broker/loss/lost_deliveries.h"

#include <stdlib.h>

#include "broker/account/ack_subject.h"
#include "broker/core/unacked/unacked.h"
#include "broker/js/consumer/ack_extend.h"
#include "store/base/array.h"

/* Consecutive deliveries of one consumer to one client. */
struct lost_run {
    uint64_t key; /* See run_key. */
    uint64_t first, count;
    enum ack_verdict verdict;
};

struct lost_batch {
    struct recall recall;
    struct map fronts;    /* A set of holders. */
    struct map consumers; /* The set of those that the runs name. */
    struct lost_run *runs;
    size_t run_count, run_max;
    bool has_unsent;
    struct front_request **requests;
    size_t request_count, request_max;
};

/* A front names a consumer by its key. A direct client's list has holder 0 and the consumer's id.
 */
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

static uint64_t key_of(const struct consumer *c)
{
    return ack_subject_consumer_key(c->stream->config.name, c->name);
}

static bool wants(struct recall *r, const struct consumer *c)
{
    const struct lost_batch *b = CONTAINER_OF(r, struct lost_batch, recall);
    bool named = map_get_u64(&b->consumers, key_of(c)) != NULL;
    if (!consumer_redelivers_on_loss(c)) return named && b->has_unsent;
    return named || b->fronts.count != 0 || map_get_u64(&b->consumers, c->id) != NULL;
}

static enum ack_verdict verdict_of_run(const struct lost_batch *b, uint64_t key, uint64_t cseq)
{
    const struct lost_run delivery = {.key = key, .first = cseq};
    const struct lost_run *run = b->run_count == 0 ? NULL
                                                   : bsearch(&delivery, b->runs, b->run_count,
                                                             sizeof *b->runs, compare_delivery);
    return run == NULL ? VERDICT_NONE : run->verdict;
}

/* A front does not know whether a subscriber on another server has the message too. */
static enum ack_verdict
verdict_of(struct recall *r, const struct consumer *c, const struct consumer_pending *p)
{
    const struct lost_batch *b = CONTAINER_OF(r, struct lost_batch, recall);
    enum ack_verdict verdict = verdict_of_run(b, run_key(0, c->id), p->cseq);
    if (verdict != VERDICT_NONE || p->holder == 0) return verdict;
    verdict = verdict_of_run(b, run_key(p->holder, key_of(c)), p->cseq);
    if (verdict == VERDICT_NONE && map_get_u64(&b->fronts, p->holder) != NULL)
        verdict = VERDICT_LOST;
    return ack_extend_is_disputed(c->engine, p->cseq) ? VERDICT_NONE : verdict;
}

static void batch_free(struct lost_batch *b)
{
    if (b == NULL) return;
    for (size_t i = 0; i < b->request_count; i++)
        front_request_release(b->requests[i]);
    recall_free(&b->recall);
    map_free(&b->fronts);
    map_free(&b->consumers);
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
    if (result == RECALL_WAITS) scheduler_rest(task, NS_PER_MS);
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
        map_init(&l->next->consumers, env_random(l->engine->o.env), NULL);
        l->next->recall =
            (struct recall){.engine = l->engine, .wants = wants, .verdict = verdict_of};
    }
    scheduler_push(&l->task, &l->in_task);
    return l->next;
}

static void
add_runs(struct lost_batch *b, uint64_t holder, struct reader r, enum ack_verdict verdict)
{
    while (reader_left(&r) != 0 && !r.bad) {
        uint64_t consumer = reader_varint(&r);
        struct lost_run run = {.key = run_key(holder, consumer), .verdict = verdict};
        if (map_get_u64(&b->consumers, consumer) == NULL) map_put_u64(&b->consumers, consumer, b);
        b->has_unsent |= verdict == VERDICT_UNSENT;
        run.first = reader_varint(&r);
        run.count = reader_varint(&r);
        ARRAY_ROOM(b->runs, b->run_max, b->run_count + 1, 16);
        b->runs[b->run_count++] = run;
    }
}

void lost_deliveries_unheard(struct lost_deliveries *l, uint64_t holder, struct reader runs)
{
    add_runs(next_batch(l), holder, runs, VERDICT_UNSENT);
}

void lost_deliveries_of_direct(struct lost_deliveries *l, const struct sender *client)
{
    struct writer w = {0};
    unacked_write_runs(client, &w, SIZE_MAX);
    if (w.bytes != 0) add_runs(next_batch(l), 0, reader_of(w.base, w.bytes), VERDICT_LOST);
    writer_free(&w);
}

void lost_deliveries_of_client(struct lost_deliveries *l, const struct front_departure *d)
{
    if (reader_left(&d->deliveries) == 0) return;
    struct lost_batch *b = next_batch(l);
    add_runs(b, d->request->epoch->holder, d->deliveries, VERDICT_LOST);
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
