#include "store/state/given_up.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"

#define RUNS_MIN 4

static stream_seq run_end(const struct given_up_run *run)
{
    return run->sseq + run->count;
}

/* Returns the index of the first run that ends after sseq. */
static size_t run_index(const struct given_up *g, stream_seq sseq)
{
    size_t low = 0;
    size_t high = g->run_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (run_end(&g->runs[middle]) <= sseq) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct given_up_run *allocation(const struct given_up *g)
{
    return g->erased == 0 ? g->runs : g->runs - g->erased;
}

/* Moves the runs to the start of the allocation, and leaves as much room again behind them. */
static void runs_grow(struct given_up *g)
{
    struct given_up_run *start = allocation(g);
    if (g->erased != 0) memmove(start, g->runs, g->run_count * sizeof *g->runs);
    g->erased = 0;
    g->run_max = g->run_count < RUNS_MIN ? RUNS_MIN : g->run_count * 2;
    g->runs = check_realloc(start, g->run_max * sizeof *g->runs);
}

static void run_insert(struct given_up *g, size_t index, struct given_up_run run)
{
    if (g->run_count == g->run_max) runs_grow(g);
    memmove(g->runs + index + 1, g->runs + index, (g->run_count - index) * sizeof *g->runs);
    g->runs[index] = run;
    g->run_count++;
}

static void runs_erase(struct given_up *g, size_t index, size_t count)
{
    g->run_count -= count;
    if (index == 0) { /* Limits remove the oldest message again and again. */
        g->runs += count;
        g->run_max -= count;
        g->erased += count;
        return;
    }
    memmove(g->runs + index, g->runs + index + count, (g->run_count - index) * sizeof *g->runs);
}

/* Returns the run without its first `count` messages. */
static struct given_up_run run_after(struct given_up_run run, uint64_t count)
{
    run.sseq += count;
    run.cseq += count;
    run.count -= count;
    return run;
}

static bool run_continues(const struct given_up_run *run, const struct given_up_run *next)
{
    return run_end(run) == next->sseq && run->cseq + run->count == next->cseq &&
           run->deliveries == next->deliveries;
}

void given_up_clear(struct given_up *g)
{
    free(allocation(g));
    *g = (struct given_up){.changed = g->changed || g->count != 0};
}

void given_up_add(struct given_up *g, struct given_up_run run)
{
    size_t index = run_index(g, run.sseq);
    if (index > 0 && run_continues(&g->runs[index - 1], &run)) {
        g->runs[index - 1].count += run.count;
    } else {
        run_insert(g, index, run);
    }
    g->count += run.count;
    g->changed = true;
}

const struct given_up_run *given_up_find(const struct given_up *g, stream_seq sseq)
{
    size_t index = run_index(g, sseq);
    return index < g->run_count && g->runs[index].sseq <= sseq ? &g->runs[index] : NULL;
}

bool given_up_remove(struct given_up *g, stream_seq sseq)
{
    size_t index = run_index(g, sseq);
    if (index == g->run_count || g->runs[index].sseq > sseq) return false;
    struct given_up_run *run = &g->runs[index];
    struct given_up_run rest = run_after(*run, sseq + 1 - run->sseq);
    run->count = sseq - run->sseq;
    if (run->count == 0 && rest.count == 0) {
        runs_erase(g, index, 1);
    } else if (run->count == 0) {
        *run = rest;
    } else if (rest.count != 0) {
        run_insert(g, index + 1, rest);
    }
    g->count--;
    g->changed = true;
    return true;
}

bool given_up_remove_upto(struct given_up *g, stream_seq sseq)
{
    if (g->run_count == 0 || g->runs[0].sseq > sseq) return false;
    size_t whole = run_index(g, sseq + 1);
    for (size_t i = 0; i < whole; i++) {
        g->count -= g->runs[i].count;
    }
    runs_erase(g, 0, whole);
    if (g->run_count != 0 && g->runs[0].sseq <= sseq) {
        uint64_t count = sseq + 1 - g->runs[0].sseq;
        g->runs[0] = run_after(g->runs[0], count);
        g->count -= count;
    }
    g->changed = true;
    return true;
}

void given_up_split(struct given_up *g, uint64_t deliveries, struct given_up *out)
{
    size_t kept = 0;
    for (size_t i = 0; i < g->run_count; i++) {
        if (g->runs[i].deliveries < deliveries) {
            given_up_add(out, g->runs[i]);
        } else {
            g->runs[kept++] = g->runs[i];
        }
    }
    g->run_count = kept;
    g->count -= out->count;
    g->changed |= out->count != 0;
}

void given_up_save(const struct given_up *g, struct writer *w)
{
    stream_seq end = 1;
    writer_u32(w, (uint32_t)g->run_count);
    for (size_t i = 0; i < g->run_count; i++) {
        const struct given_up_run *run = &g->runs[i];
        writer_varint(w, run->sseq - end);
        writer_varint(w, run->cseq);
        writer_varint(w, run->count);
        writer_varint(w, run->deliveries);
        end = run_end(run);
    }
}

int given_up_load(struct given_up *g, struct reader *r, stream_seq last)
{
    stream_seq before = 0; /* the last sequence of the previous run */
    for (uint32_t left = reader_u32(r); left > 0; left--) {
        uint64_t gap = reader_varint(r);
        uint64_t cseq = reader_varint(r);
        uint64_t count = reader_varint(r);
        uint64_t deliveries = reader_varint(r);
        if (r->bad || cseq == 0 || count == 0 || deliveries > UINT32_MAX) return E_CORRUPT;
        if (gap > last - before || count > last - before - gap) return E_CORRUPT;
        given_up_add(g, (struct given_up_run){before + gap + 1, cseq, count, (uint32_t)deliveries});
        before += gap + count;
    }
    return r->bad ? E_CORRUPT : 0;
}
