/* pending.c - see pending.h. */
#include "store/state/pending.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS_MIN 16
#define SLOTS_KEPT 4096 /* An empty consumer gives a larger allocation back. */

struct consumer_pending *consumer_find(struct consumer *c, stream_seq sseq)
{
    size_t low = 0;
    size_t high = c->pending_count + c->pending_holes;
    if (high == 0 || sseq < c->pending[0].sseq) return NULL;
    /* Without gaps in the sequences the slot is known; with gaps it can only be an earlier one. */
    stream_seq guess = sseq - c->pending[0].sseq;
    if (guess < high) high = (size_t)guess + 1;
    if (c->pending[high - 1].sseq <= sseq) low = high - 1;
    while (low + 1 < high) {
        size_t middle = low + (high - low) / 2;
        if (c->pending[middle].sseq <= sseq)
            low = middle;
        else
            high = middle;
    }
    struct consumer_pending *p = &c->pending[low];
    return p->sseq == sseq && !p->hole ? p : NULL;
}

void pending_compact(struct consumer *c)
{
    if (c->pending_holes == 0) return;
    size_t count = 0;
    for (size_t i = 0; i < c->pending_count + c->pending_holes; i++) {
        if (!c->pending[i].hole) c->pending[count++] = c->pending[i];
    }
    c->pending_holes = 0;
}

/* Makes space after the last slot, by moving to the front or by growing. */
static void make_space(struct consumer *c)
{
    pending_compact(c);
    if (c->pending_count != 0)
        memmove(c->pending_base, c->pending, c->pending_count * sizeof *c->pending);
    if (c->pending_count >= c->pending_max / 2) {
        c->pending_max = c->pending_max < SLOTS_MIN ? SLOTS_MIN : 2 * c->pending_max;
        c->pending_base = check_realloc(c->pending_base, c->pending_max * sizeof *c->pending);
    }
    c->pending = c->pending_base;
}

void pending_push(struct consumer *c, struct consumer_pending p)
{
    size_t before = c->pending_base == NULL ? 0 : (size_t)(c->pending - c->pending_base);
    if (before + c->pending_count + c->pending_holes == c->pending_max) make_space(c);
    c->pending[c->pending_count + c->pending_holes] = p;
    c->pending_count++;
    if (p.deliveries > 1) c->redelivered++;
}

void pending_remove(struct consumer *c, struct consumer_pending *p)
{
    CHECK(!p->hole);
    if (p->deliveries > 1) c->redelivered--;
    p->hole = true;
    c->pending_count--;
    c->pending_holes++;
    while (c->pending_holes > 0 && c->pending[0].hole) {
        c->pending++;
        c->pending_holes--;
    }
    if (c->pending_holes > c->pending_count) pending_compact(c);
    if (c->pending_count != 0) return;
    c->pending = c->pending_base;
    if (c->pending_max > SLOTS_KEPT) pending_clear(c);
}

void pending_clear(struct consumer *c)
{
    free(c->pending_base);
    c->pending = c->pending_base = NULL;
    c->pending_count = c->pending_holes = c->pending_max = 0;
    c->redelivered = 0;
}
