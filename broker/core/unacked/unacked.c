/* unacked.c - the lists, their runs and workers, and their memory. */
#include <stdlib.h>

#include "broker/core/unacked/unacked_impl.h"
#include "store/base/array.h"

#define SHARE 3 /* An account may hold so many times the free part of the budget. */
#define RUNS_MIN 4
#define IDLE_WORKERS 16              /* So many workers without deliveries cause no clean-up. */
#define RUN_GROWS_NS (60 * NS_PER_S) /* With a rate limit, a run's deliveries are of one age. */

/* ---- memory ---- */

#define WORKER_BYTES (sizeof(struct listed_worker) + 4 * sizeof(struct map_slot))

static void charge(struct unacked *u, uint64_t bytes)
{
    CHECK(u->owner->bytes >= u->bytes && u->all->bytes >= u->owner->bytes);
    u->owner->bytes += bytes - u->bytes;
    u->all->bytes += bytes - u->bytes;
    u->bytes = bytes;
}

void unacked_count_memory(struct unacked *u)
{
    charge(u, sizeof *u + u->head.bytes + u->run_max * sizeof *u->runs +
                  u->reported_max * sizeof *u->reported + u->worker_count * WORKER_BYTES);
}

static struct unacked *oldest_foreign(const struct unacked_account *a)
{
    struct list_node *node = list_first(&a->foreign);
    return node == NULL ? NULL : CONTAINER_OF(node, struct unacked, in_foreign);
}

bool unacked_may_grow(const struct unacked *u, uint64_t bytes)
{
    const struct unacked_lists *all = u->all;
    while (all->bytes + bytes > all->budget_bytes ||
           u->owner->bytes + bytes > SHARE * (all->budget_bytes - all->bytes - bytes)) {
        struct unacked *oldest = oldest_foreign(u->owner);
        if (oldest == NULL || oldest == u) return false;
        unacked_free(oldest);
    }
    return true;
}

/* ---- workers ---- */

uint64_t unacked_worker_id(const struct sender *sender, uint64_t key)
{
    return map_hash(key, (struct text){(const char *)&sender, sizeof(uintptr_t)});
}

/* Returns NULL if the account has no memory for another worker. */
static struct listed_worker *worker_of(struct unacked *u, struct sender *sender, uint64_t key)
{
    uint64_t id = unacked_worker_id(sender, key);
    struct listed_worker *w = map_get_u64(&u->by_id, id);
    if (w != NULL || !unacked_may_grow(u, WORKER_BYTES)) return w;
    w = check_alloc(sizeof *w);
    *w = (struct listed_worker){
        .list = u, .sender = sender, .id = id, .after = UNACKED_NOTHING_WAITS};
    map_put_u64(&u->by_id, id, w);
    list_push_back(&u->workers, &w->in_list);
    if (sender != NULL) list_push_back(&sender->workers, &w->in_sender);
    u->worker_count++;
    unacked_count_memory(u);
    return w;
}

static void worker_leave(struct listed_worker *w)
{
    if (!w->gone) (void)map_take_u64(&w->list->by_id, w->id);
    list_remove(&w->in_sender);
    w->gone = true;
    w->sender = NULL;
}

static void worker_free(struct listed_worker *w)
{
    worker_leave(w);
    list_remove(&w->in_list);
    w->list->worker_count--;
    free(w);
}

static void worker_heard(struct listed_worker *w, uint64_t cseq)
{
    if (w->lowest[0] == 0 || cseq < w->lowest[0]) w->lowest[0] = cseq;
}

uint64_t unacked_worker_lowest(const struct listed_worker *w)
{
    uint64_t lowest = UNACKED_NOTHING_WAITS;
    for (size_t i = 0; i < ARRAY_COUNT(w->lowest); i++) {
        if (w->lowest[i] != 0 && w->lowest[i] < lowest) lowest = w->lowest[i];
    }
    return lowest;
}

static bool worker_is_idle(const struct listed_worker *w)
{
    if (w->gone || !w->stray) return w->gone || w->left == 0;
    return !w->slowed && unacked_worker_lowest(w) == UNACKED_NOTHING_WAITS;
}

/* ---- runs ---- */

/* Returns the number of runs that begin at or before the delivery. */
static size_t place_of(const struct unacked *u, uint64_t cseq)
{
    size_t low = 0;
    size_t high = u->run_count;
    if (high == 0 || u->runs[high - 1].first <= cseq) return high;
    ARRAY_SEARCH(low, high, middle, u->runs[middle].first <= cseq);
    return low;
}

struct listed_run *unacked_run_of(const struct unacked *u, uint64_t cseq)
{
    size_t at = place_of(u, cseq);
    struct listed_run *run = at == 0 ? NULL : &u->runs[at - 1];
    return run != NULL && cseq - run->first < run->count && unacked_run_is_live(run) ? run : NULL;
}

static bool run_continues(const struct listed_run *run, const struct listed_run *next)
{
    return run->worker == next->worker && run->left != 0 && next->acked == 0 &&
           unacked_run_last(run) + 1 == next->first && next->count <= UINT32_MAX - run->count;
}

static void run_join(struct listed_run *run, const struct listed_run *next)
{
    run->count += next->count;
    run->left += next->left;
    if (next->low < run->low) run->low = next->low;
    if (next->high > run->high) run->high = next->high;
}

void unacked_tidy(struct unacked *u)
{
    struct mono now = env_mono(u->all->env);
    size_t kept = 0;
    for (size_t i = 0; i < u->run_count; i++) {
        const struct listed_run *run = &u->runs[i];
        if (run->left == 0) continue;
        CHECK(run->left <= run->count && run->left <= run->worker->left);
        CHECK(kept == 0 || unacked_run_last(&u->runs[kept - 1]) < run->first || run->worker->gone);
        if (run->worker->gone || unacked_run_last(run) <= u->floor_cseq) {
            run->worker->left -= run->left;
        } else if (kept != 0 && !unacked_run_may_extend(run, now) &&
                   run_continues(&u->runs[kept - 1], run)) {
            run_join(&u->runs[kept - 1], run);
        } else {
            u->runs[kept++] = *run;
        }
    }
    u->run_count = kept;
    LIST_FOREACH_SAFE (struct listed_worker, w, &u->workers, in_list) {
        CHECK(!w->gone || w->left == 0);
        if (worker_is_idle(w)) worker_free(w);
    }
    u->worker_max = 2 * u->worker_count + IDLE_WORKERS + kept;
    unacked_count_memory(u);
}

static void forget_runs(struct unacked *u)
{
    LIST_FOREACH_SAFE (struct listed_worker, w, &u->workers, in_list) {
        if (!w->stray) worker_free(w);
    }
    free(u->runs);
    u->runs = NULL;
    u->run_count = u->run_max = 0;
    unacked_count_memory(u);
}

/* Makes space for one more run and one more worker. Returns false if the account has none. */
static bool make_space(struct unacked *u)
{
    if (u->run_count < u->run_max && u->worker_count < u->worker_max) return true;
    unacked_tidy(u);
    size_t max = 2 * u->run_count < RUNS_MIN ? RUNS_MIN : 2 * u->run_count;
    if (max <= u->run_max && max > u->run_max / 4) return true;
    if (max > u->run_max && !unacked_may_grow(u, (max - u->run_max) * sizeof *u->runs)) {
        forget_runs(u);
        return false;
    }
    u->runs = check_realloc(u->runs, max * sizeof *u->runs);
    u->run_max = max;
    unacked_count_memory(u);
    return true;
}

static void insert_run(struct unacked *u, size_t at, struct listed_run run)
{
    CHECK(u->runs != NULL && u->run_count < u->run_max);
    memmove(u->runs + at + 1, u->runs + at, (u->run_count++ - at) * sizeof run);
    u->runs[at] = run;
}

void unacked_add(struct unacked *u, const struct worker *to, stream_seq sseq, uint64_t cseq)
{
    CHECK(to->rank != WORKER_NONE && sseq != 0 && cseq != 0);
    if (unacked_run_of(u, cseq) != NULL) forget_runs(u); /* The consumer counts from 1 again. */
    struct listed_worker *w =
        make_space(u) ? worker_of(u, to->sender, to->key + to->disputed) : NULL;
    if (w == NULL) return;
    w->disputed = to->disputed;
    w->shared = to->disputed || to->key == 0;
    w->used = env_mono(u->all->env);
    if (w->sent <= w->acked) worker_heard(w, cseq); /* An idle worker begins with it now. */
    if (cseq > w->sent) w->sent = cseq;
    w->left++;
    const struct listed_run one = {cseq, 1, 1, 0, sseq, sseq, w, w->used};
    size_t at = place_of(u, cseq);
    struct listed_run *before = at == 0 ? NULL : &u->runs[at - 1];
    if (before != NULL && run_continues(before, &one) &&
        (!to->limited || w->used.ns - before->since.ns < RUN_GROWS_NS)) {
        run_join(before, &one);
        if (!to->limited) before->since = w->used;
        return;
    }
    insert_run(u, at, one);
}

/* Returns the delivery's run, after a split that gives the delivery a bit in it; or NULL. */
static struct listed_run *run_with_bit(struct unacked *u, uint64_t cseq)
{
    struct listed_run *run = unacked_run_of(u, cseq);
    if (run == NULL || cseq - run->first < UNACKED_RUN_BITS) return run;
    run = make_space(u) ? unacked_run_of(u, cseq) : NULL;
    if (run == NULL) return NULL;
    uint32_t kept = (uint32_t)(cseq - run->first) / UNACKED_RUN_BITS * UNACKED_RUN_BITS;
    struct listed_run rest = *run;
    rest.first += kept;
    rest.left = rest.count = run->count - kept;
    rest.acked = 0;
    run->count = kept;
    run->left -= rest.left;
    insert_run(u, (size_t)(run - u->runs) + 1, rest);
    return run + 1;
}

struct listed_worker *unacked_settle(struct unacked *u, uint64_t cseq, bool in_progress)
{
    struct listed_run *run = in_progress ? unacked_run_of(u, cseq) : run_with_bit(u, cseq);
    if (run == NULL) return NULL;
    struct listed_worker *w = run->worker;
    w->used = env_mono(u->all->env);
    /* A worker that has acknowledged later messages keeps no queue behind this one. */
    worker_heard(w, in_progress && !w->shared && w->acked > cseq ? w->acked : cseq);
    if (in_progress || unacked_run_has_ack(run, cseq)) return w;
    if (cseq > w->acked) w->acked = cseq;
    CHECK(w->left >= run->left);
    w->left--;
    run->left--;
    run->acked |= UINT64_C(1) << (cseq - run->first);
    for (; run->left != 0 && (run->acked & 1) != 0; run->acked >>= 1) {
        run->first++;
        run->count--;
    }
    return w;
}

bool unacked_is_disputed(const struct unacked *u, uint64_t cseq)
{
    const struct listed_run *run = unacked_run_of(u, cseq);
    return run != NULL && run->worker->disputed;
}

void unacked_stray(struct unacked *u, const struct unacked_stray *stray)
{
    struct listed_worker *w = worker_of(u, unacked_connection_of(stray->from), UNACKED_STRAY_KEY);
    if (w == NULL) return;
    w->stray = w->shared = true;
    w->used = env_mono(u->all->env);
    worker_heard(w, stray->cseq);
    w->current = stray->current;
    if (!stray->current) return;
    w->acked = stray->cseq;
    if (!stray->in_progress || w->sent == 0) w->sent = stray->delivered_cseq;
}

/* A worker that has reconnected may get new deliveries while its old connection still looks open.
 */
bool unacked_acked(struct unacked *u, struct sender *from, uint64_t cseq, bool in_progress)
{
    const struct listed_worker *w = unacked_settle(u, cseq, in_progress);
    if (w != NULL && !w->shared && unacked_connection_of(w->sender) != unacked_connection_of(from))
        unacked_stray(u, &(struct unacked_stray){.from = from, .cseq = cseq});
    return w != NULL;
}

void unacked_write_runs(const struct sender *s, struct writer *w, size_t runs_max)
{
    struct map written = {0};
    LIST_FOREACH (const struct listed_worker, worker, &s->workers, in_sender) {
        struct unacked *u = worker->list;
        if (worker->left == 0 || map_get_u64(&written, (uintptr_t)u) != NULL) continue;
        map_put_u64(&written, (uintptr_t)u, u);
        for (size_t i = 0; i < u->run_count && runs_max != 0; i++) {
            const struct listed_run *run = &u->runs[i];
            if (!unacked_run_is_live(run) || run->worker->sender != s || run->worker->disputed)
                continue;
            writer_varint(w, u->consumer);
            writer_varint(w, run->first);
            writer_varint(w, run->count);
            runs_max--;
        }
    }
    map_free(&written);
}

void unacked_forget_sender(struct sender *s)
{
    LIST_DRAIN (struct listed_worker, w, &s->workers, in_sender) {
        struct unacked *u = w->list;
        worker_leave(w);
        if (u->by_id.count == 0 && list_linked(&u->in_foreign)) unacked_free(u);
    }
}

/* ---- lists ---- */

static struct text list_head(const void *value)
{
    return ((const struct unacked *)value)->head;
}

struct unacked_account *unacked_account_of(struct unacked_lists *all, struct account *account)
{
    struct unacked_account *a = map_get_u64(&all->by_account, (uintptr_t)account);
    if (a != NULL) return a;
    a = check_alloc(sizeof *a);
    a->account = account;
    map_init(&a->by_subject, env_random(all->env), list_head);
    list_init(&a->foreign);
    list_push_back(&all->accounts, &a->node);
    map_put_u64(&all->by_account, (uintptr_t)account, a);
    return a;
}

struct unacked *
unacked_list_new(struct unacked_lists *all, struct account *a, uint64_t consumer, struct text head)
{
    struct unacked *u = check_alloc(sizeof *u + head.bytes);
    char *to = (char *)(u + 1);
    u->all = all;
    u->owner = unacked_account_of(all, a);
    u->consumer = consumer;
    u->looked = env_mono(all->env);
    u->head = text_copy_to(&to, head);
    list_init(&u->workers);
    unacked_count_memory(u);
    return u;
}

struct unacked *unacked_new(struct unacked_lists *all, struct account *a, uint64_t consumer)
{
    return unacked_list_new(all, a, consumer, TEXT(""));
}

void unacked_free(struct unacked *u)
{
    LIST_FOREACH_SAFE (struct listed_worker, w, &u->workers, in_list)
        worker_free(w);
    if (list_linked(&u->in_foreign)) {
        (void)map_take(&u->owner->by_subject, u->head);
        list_remove(&u->in_foreign);
        u->all->foreign_count--;
    }
    charge(u, 0);
    map_free(&u->by_id);
    free(u->runs);
    free(u->reported);
    free(u);
}

struct unacked_lists *unacked_lists_new(struct env *env,
                                        struct router *r,
                                        unacked_publish *publish,
                                        uint64_t budget_bytes)
{
    struct unacked_lists *all = check_alloc(sizeof *all);
    all->env = env;
    all->router = r;
    all->publish = publish;
    all->budget_bytes =
        budget_bytes < UNACKED_BUDGET_BYTES_MIN ? UNACKED_BUDGET_BYTES_MIN : budget_bytes;
    list_init(&all->accounts);
    return all;
}

void unacked_lists_free(struct unacked_lists *all)
{
    if (all->reporting) env_timer_stop(&all->timer);
    LIST_DRAIN (struct unacked_account, a, &all->accounts, node) {
        while (!list_empty(&a->foreign))
            unacked_free(oldest_foreign(a));
        CHECK_EQ(a->bytes, 0);
        map_free(&a->by_subject);
        free(a);
    }
    map_free(&all->by_account);
    free(all);
}

uint64_t unacked_lists_bytes(const struct unacked_lists *all)
{
    return all->bytes;
}
