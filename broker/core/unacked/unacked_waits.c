/* unacked_waits.c - decides which deliveries of an own list are waiting (unacked_look). */
#include <stdlib.h>

#include "broker/core/unacked/unacked_impl.h"
#include "store/base/array.h"

#define REPORTED_MIN 4

/* ---- reports of other servers ---- */

static int compare_reported(const void *a, const void *b)
{
    return array_compare_u64(&((const struct reported_run *)a)->run.first.cseq,
                             &((const struct reported_run *)b)->run.first.cseq);
}

/* Drops the reports that had ended before the last look, and joins those that overlap. */
static void sort_reported(struct unacked *u)
{
    size_t kept = 0;
    if (u->reported_count == 0) return;
    qsort(u->reported, u->reported_count, sizeof *u->reported, compare_reported);
    for (size_t i = 0; i < u->reported_count; i++) {
        const struct reported_run next = u->reported[i];
        struct reported_run *last = kept == 0 ? NULL : &u->reported[kept - 1];
        if (next.until.ns < u->looked.ns) continue;
        if (last == NULL || last->run.last.cseq < next.run.first.cseq) {
            u->reported[kept++] = next;
            continue;
        }
        if (next.run.last.cseq > last->run.last.cseq) last->run.last.cseq = next.run.last.cseq;
        if (next.run.first.sseq < last->run.first.sseq) last->run.first.sseq = next.run.first.sseq;
        if (next.run.last.sseq > last->run.last.sseq) last->run.last.sseq = next.run.last.sseq;
        if (next.until.ns > last->until.ns) last->until = next.until;
    }
    u->reported_count = u->reported_sorted = kept;
}

static bool has_space_for_report(struct unacked *u)
{
    if (u->reported_count < u->reported_max) return true;
    sort_reported(u);
    if (!unacked_may_grow(u, 2 * (u->reported_count + REPORTED_MIN) * sizeof *u->reported))
        return false;
    ARRAY_ROOM(u->reported, u->reported_max, 2 * u->reported_count + 1, REPORTED_MIN);
    unacked_count_memory(u);
    return true;
}

void unacked_reported(struct unacked *u, struct text payload)
{
    struct reported_run next;
    uint64_t holds_ns;
    struct reader r = slow_report_open(payload, &holds_ns);
    next.until.ns = env_mono(u->all->env).ns + holds_ns;
    while (slow_report_next(&r, &next.run) && has_space_for_report(u))
        u->reported[u->reported_count++] = next;
}

static bool is_reported(const struct unacked *u, uint64_t cseq)
{
    size_t low = 0;
    size_t high = u->reported_sorted;
    ARRAY_SEARCH(low, high, middle, u->reported[middle].run.last.cseq < cseq);
    return low < u->reported_sorted && u->reported[low].run.first.cseq <= cseq;
}

/* ---- looks ---- */

static void include(struct unacked_look *look, stream_seq low, stream_seq high)
{
    if (look->last == 0 || low < look->first) look->first = low;
    if (high > look->last) look->last = high;
}

/* Sets `after` and `slowed`, and begins the next period of the worker's acks. */
static void look_at_worker(struct listed_worker *w, struct unacked_look *look, struct mono now)
{
    struct unacked *u = w->list;
    w->from = look->extends ? unacked_worker_lowest(w) : UNACKED_NOTHING_WAITS;
    w->after = w->stray || w->from == UNACKED_NOTHING_WAITS ? w->from : w->turn;
    /* A worker may have settled duplicates in its queue, so its own acks show its position better
     * than the ack floor. But they may stand for several deliveries, or go to another node. */
    if ((look->acks_all || w->acked == 0) && w->from <= look->floor_cseq)
        w->from = look->floor_cseq + 1;
    if (w->current && w->after <= u->looked_floor_cseq) w->after = u->looked_floor_cseq + 1;
    w->slowed = sender_was_slowed(w->sender, u->looked);
    memmove(w->lowest + 1, w->lowest, sizeof w->lowest - sizeof w->lowest[0]);
    w->lowest[0] = 0;
    if (!w->stray) {
        if (w->from != UNACKED_NOTHING_WAITS) w->turn = 0; /* look_at_runs finds the present one. */
        return;
    }
    w->slowed = w->slowed && now.ns - w->used.ns <= RATE_LIMIT_EXTENDS_NS;
    uint64_t after = w->slowed && w->acked < w->after ? w->acked : w->after;
    if (after >= w->sent) return;
    if (after < u->stray_after) u->stray_after = after;
    if (w->sent > u->stray_last) u->stray_last = w->sent;
    include(look, 1, UINT64_MAX);
}

/* Returns the run's first unacknowledged delivery that is not before `from`, or 0. */
static uint64_t first_open(const struct listed_run *run, uint64_t from)
{
    uint64_t cseq = from > run->first ? from : run->first;
    while (unacked_run_has_ack(run, cseq))
        cseq++;
    return cseq <= unacked_run_last(run) ? cseq : 0;
}

static void look_at_runs(struct unacked *u, struct unacked_look *look)
{
    for (size_t i = 0; i < u->run_count; i++) {
        const struct listed_run *run = &u->runs[i];
        struct listed_worker *w = run->worker;
        if (unacked_run_last(run) > w->after ||
            (w->slowed && unacked_run_may_extend(run, u->looked)))
            include(look, run->low, run->high);
        if (w->turn == 0) w->turn = first_open(run, w->from);
    }
}

bool unacked_look(struct unacked *u, struct unacked_look *look)
{
    struct mono now = env_mono(u->all->env);
    look->first = look->last = 0;
    u->looked_floor_cseq = u->floor_cseq;
    u->floor_cseq = look->floor_cseq;
    u->stray_after = UNACKED_NOTHING_WAITS;
    u->stray_last = 0;
    unacked_tidy(u);
    sort_reported(u);
    for (size_t i = 0; i < u->reported_count; i++)
        include(look, u->reported[i].run.first.sseq, u->reported[i].run.last.sseq);
    LIST_FOREACH (struct listed_worker, each, &u->workers, in_list)
        look_at_worker(each, look, now);
    u->looked = now;
    LIST_FOREACH (struct listed_worker, moved, &u->workers, in_list) {
        const struct listed_worker *stray = map_get_u64(
            &u->by_id, unacked_worker_id(unacked_connection_of(moved->sender), UNACKED_STRAY_KEY));
        if (stray != NULL && stray->after < moved->after) moved->after = stray->after;
    }
    look_at_runs(u, look);
    LIST_FOREACH (struct listed_worker, w, &u->workers, in_list) {
        if (w->turn == 0) w->turn = w->sent;
    }
    unacked_count_memory(u);
    return u->worker_count != 0 || u->reported_count != 0;
}

bool unacked_waits(const struct unacked *u, uint64_t cseq)
{
    const struct listed_run *run = unacked_run_of(u, cseq);
    if (is_reported(u, cseq)) return true;
    if (run != NULL)
        return cseq > run->worker->after ||
               (run->worker->slowed && unacked_run_may_extend(run, u->looked));
    return cseq > u->stray_after && cseq <= u->stray_last;
}
