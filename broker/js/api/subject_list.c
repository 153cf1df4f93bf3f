/* subject_list.c - the rows of all subjects are visited in no order. What one turn finds is sorted
 * at once, as a run; in the end the runs are merged, which can stop anywhere, and those that were
 * met twice lie side by side. */
#include "broker/js/api/subject_list.h"

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/engine_read.h"
#include "store/base/subject_match.h"

#define PART_PAGES 256 /* in one turn: 8,000 subjects, copied and sorted in 2 to 3 ms */
#define PART_SUBJECTS (32 * PART_PAGES)
#define FILTERS_FEW 256 /* tokens of filters that may take as long as the rest of the work */

struct subject_run {
    size_t at, end;
};
struct part {
    struct subject_list *list;
    struct matches *hits;
};

static void filters_free(struct subject_list *l)
{
    if (l->filters.root != NULL) subject_trie_free(&l->filters);
}

void subject_list_free(struct subject_list *l)
{
    filters_free(l);
    arena_free(&l->names);
    free(l->all);
    free(l->runs);
    *l = (struct subject_list){.most = l->most};
}

/* ---- finding ---- */

static bool full(const struct subject_list *l)
{
    return l->most != 0 && l->count > l->most;
}

static void found(struct subject_list *l, struct text subject, uint64_t count)
{
    if (l->count == l->max) {
        l->max = l->max == 0 ? 64 : l->max * 2;
        l->all = check_realloc(l->all, l->max * sizeof *l->all);
    }
    l->all[l->count++] =
        (struct subject_listed){.name = arena_string(&l->names, subject), .count = count};
}

static void look(void *ctx, struct text subject, const struct store_subject *row)
{
    const struct part *p = ctx;
    if (full(p->list)) return;
    matches_clear(p->hits);
    subject_trie_match(&p->list->filters, subject, p->hits);
    if (p->hits->peer_count != 0) found(p->list, subject, row->count);
}

static bool all_literal(const struct text *filters, size_t count)
{
    size_t literal = 0;
    while (literal < count && subject_is_literal(filters[literal]))
        literal++;
    return literal == count;
}

static void begin(struct subject_list *l,
                  struct env *env,
                  struct stream *s,
                  const struct text *filters,
                  size_t count)
{
    const struct text none = {0};
    struct store_subject row;
    subject_list_free(l);
    l->stream = s->id;
    if (all_literal(filters, count)) { /* the rows are known */
        l->bucket = UINT32_MAX;
        for (size_t i = 0; i < count; i++)
            if (store_subject_get(s->store, filters[i], &row) == 0) found(l, filters[i], row.count);
        return;
    }
    struct subject_trie *t = &l->filters;
    subject_trie_init(t, env_random(env));
    for (size_t i = 0; i < count; i++)
        (void)subject_trie_peer(t, subject_trie_bag(t, filters[i], none), 1, 1);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct subject_listed *)a)->name,
                  ((const struct subject_listed *)b)->name);
}

static void sort_found(struct subject_list *l)
{
    if (l->sorted == l->count) return;
    if (l->run_count == l->run_max) {
        l->run_max = l->run_max == 0 ? 8 : l->run_max * 2;
        l->runs = check_realloc(l->runs, l->run_max * sizeof *l->runs);
    }
    qsort(l->all + l->sorted, l->count - l->sorted, sizeof *l->all, by_name);
    l->runs[l->run_count++] = (struct subject_run){.at = l->sorted, .end = l->count};
    l->sorted = l->count;
}

/* ---- merging ---- */

static bool before(const struct subject_list *l, size_t a, size_t b)
{
    return by_name(&l->all[l->runs[a].at], &l->all[l->runs[b].at]) < 0;
}

/* A run goes down to its place in the heap. */
static void sink(struct subject_list *l, size_t at)
{
    for (;;) {
        size_t first = at, left = 2 * at + 1;
        if (left < l->run_count && before(l, left, first)) first = left;
        if (left + 1 < l->run_count && before(l, left + 1, first)) first = left + 1;
        if (first == at) return;
        struct subject_run run = l->runs[at];
        l->runs[at] = l->runs[first];
        l->runs[first] = run;
        at = first;
    }
}

/* Looks at some more. False: that was all. */
static bool find_part(struct subject_list *l, struct engine *e, struct stream *s)
{
    struct part p = {.list = l, .hits = matches_new()};
    uint32_t from = l->bucket;
    uint32_t pages =
        (uint32_t)(PART_PAGES * FILTERS_FEW / (FILTERS_FEW + l->filters.node_count)) + 1;
    bool more = store_subjects(s->store, &l->bucket, pages, look, &p) && !full(l);
    e->worked += JS_TURN_BYTES / pages * (l->bucket - from);
    matches_free(p.hits);
    sort_found(l);
    return more;
}

bool subject_list_find(struct subject_list *l,
                       struct js_read *r,
                       struct stream *s,
                       const struct text *filters,
                       size_t count)
{
    struct engine *e = r->account->engine;
    bool begun = l->stream == s->id;
    if (begun && l->bucket == UINT32_MAX) return true;
    bool large = store_subject_count(s->store) > PART_SUBJECTS;
    if (large && !all_literal(filters, count) && !engine_read_alone(r, JS_ALONE_LIST)) return false;
    if (!begun) begin(l, e->o.env, s, filters, count);
    if (find_part(l, e, s)) {
        engine_read_later(e, r);
        return false;
    }
    filters_free(l);
    l->bucket = UINT32_MAX;
    for (size_t i = l->run_count; i-- > 0;)
        sink(l, i);
    return true;
}

const struct subject_listed *subject_list_next(struct subject_list *l)
{
    while (l->run_count != 0) {
        struct subject_run *run = &l->runs[0];
        const struct subject_listed *next = &l->all[run->at++];
        if (run->at == run->end) *run = l->runs[--l->run_count];
        sink(l, 0);
        if (l->last != NULL && strcmp(l->last, next->name) == 0) continue;
        l->last = next->name;
        return next;
    }
    return NULL;
}
