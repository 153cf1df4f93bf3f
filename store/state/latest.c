#include "store/state/latest.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/state/seq_set.h"

struct latest {
    struct store_stream *ss;
    struct store_walk *walk;
    stream_seq upto;
    struct seq_set found, gone;
};

struct latest *latest_new(struct store_stream *ss, const struct text *filters, size_t count)
{
    struct latest *l = check_alloc(sizeof *l);
    l->ss = ss;
    l->upto = store_stream_totals(ss).last;
    l->walk = store_walk_new(filters, count);
    return l;
}

void latest_free(struct latest *l)
{
    if (l == NULL) return;
    store_walk_free(l->walk);
    seq_set_free(&l->found);
    seq_set_free(&l->gone);
    free(l);
}

static void found(void *ctx, stream_seq seq)
{
    struct latest *l = ctx;
    (void)seq_set_add(&l->found, seq);
}

bool latest_on(struct latest *l, uint32_t pages)
{
    return store_subjects_upto(l->ss, l->walk, l->upto, pages, found, l) != 0;
}

void latest_removed(struct latest *l, stream_seq seq)
{
    if (seq <= l->upto) (void)seq_set_add(&l->gone, seq);
}

uint64_t latest_take(struct latest *l, stream_seq **list, size_t *count)
{
    stream_seq first = store_stream_totals(l->ss).first;
    uint64_t live = l->found.count - seq_set_rank(&l->found, first);
    for (stream_seq seq = seq_set_next(&l->gone, first); seq != 0;
         seq = seq_set_next(&l->gone, seq + 1))
        live -= seq_set_has(&l->found, seq);
    *count = live == 0 ? 0 : l->found.count;
    *list = live == 0 ? NULL : check_alloc(*count * sizeof **list);
    for (size_t i = 0; i < *count; i++)
        (*list)[i] = seq_set_next(&l->found, i == 0 ? 1 : (*list)[i - 1] + 1);
    latest_free(l);
    return live;
}
