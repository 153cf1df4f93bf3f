#include "store/state/stream/needs.h"

#include "store/base/err.h"
#include "store/base/subject_match.h"

#define PIECE_MESSAGES 8192 /* The most that a piece of bulk work removes. */

void needs_pending_page(struct needs *n, const struct consumer *c, stream_seq seq)
{
    bool ready = pending_ready(&c->pending, seq);
    if (!pending_ready(&c->held, seq)) ready = false;
    if (!pending_ready(&c->given_up, seq) || !ready) needs_ready(n, false);
}

void needs_pending_pages(struct needs *n, const struct consumer *c, struct reader seqs)
{
    if (c == NULL || c->pending.evicted + c->given_up.evicted + c->held.evicted == 0) return;
    stream_seq last = 0;
    n->state->ready.warm_commands = 0;
    while (entry_next_seq(&seqs, &last) != 0)
        needs_pending_page(n, c, last);
}

bool needs_begin(struct needs *n)
{
    return !needs_ahead(n) && !n->waiting && n->listed++ >= n->state->entry.needs_met;
}

void needs_end(struct needs *n, int rc)
{
    n->waiting = rc != 0;
    if (n->waiting) return;
    n->state->entry.needs_met = n->listed;
    *n->position = (struct store_prepare){.for_apply = true};
}

void needs_visit(struct needs *n, struct stream *s, struct store_visit visit)
{
    if (needs_begin(n)) needs_end(n, store_prepare_visit(s->store, &visit, n->position));
}

void needs_consumer(struct needs *n, struct stream *s, struct consumer_needs needs)
{
    if (needs_begin(n)) needs_end(n, consumer_needs_prepare(&needs, s->store, n->position));
}

void needs_unsurveyed(struct needs *n, const struct consumer *c)
{
    struct filter_set filters = consumer_config_filters(&c->config);
    if (needs_begin(n)) needs_end(n, store_prepare_wide(c->stream->store, filters, n->position));
}

/* The consumers' pages for the first messages of a span. */
static void need_pending(struct needs *n, struct stream *s, struct store_span span)
{
    if (!needs_begin(n)) return;
    stream_seq after = span.from == 0 ? 0 : span.from - 1;
    bool ready = true;
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (!pending_ready_span(&c->pending, after, span.to, PIECE_MESSAGES)) ready = false;
        if (!pending_ready_span(&c->given_up, after, span.to, PIECE_MESSAGES)) ready = false;
        if (!pending_ready_span(&c->held, after, span.to, PIECE_MESSAGES)) ready = false;
    }
    needs_end(n, store_prepare_wait(n->position, ready ? 0 : E_BUSY));
}

void needs_revival(struct needs *n, const struct consumer *c, stream_seq from)
{
    if (needs_begin(n))
        needs_end(n, store_prepare_wait(n->position, consumer_revive_ready(c, from) ? 0 : E_BUSY));
}

void needs_removal_of(struct needs *n, struct stream *s, struct store_visit visit)
{
    visit.need = STORE_NEED_ROWS;
    needs_visit(n, s, visit);
    need_pending(n, s, visit.span);
}

void needs_removal(struct needs *n, struct stream *s, struct store_span span)
{
    needs_removal_of(n, s, (struct store_visit){span, .bytes_max = bulk_bytes_left(s)});
}

void needs_rollup(struct needs *n, struct stream *s, struct text filter, struct store_span span)
{
    struct filter_set filters = filter_set_of(&filter, 1);
    if (filter.bytes == 0) {
        needs_removal(n, s, (struct store_span){0, span.to});
    } else if (!subject_is_literal(filter)) {
        span = bulk_scan_span(s, span);
        needs_removal_of(n, s, (struct store_visit){span, filters, .bytes_max = BULK_SCAN_BYTES});
    } else if (!bulk_history_listed(s)) {
        needs_visit(
            n, s,
            (struct store_visit){span, filters, STORE_NEED_HEADS, bulk_seek_bytes_left(s), NULL});
    }
}
