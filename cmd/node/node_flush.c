#include "cmd/node/node_flush.h"

static void flush_done(void *ctx, struct store_at at)
{
    struct node_flush *f = ctx;
    bool wanted = f->wanted;
    f->running = f->wanted = false;
    f->flushed = at.index;
    f->durable(f->ctx, at);
    if (wanted) f->checkpoint(f->ctx);
}

static bool useful(const struct node_flush *f)
{
    return state_at(f->state).index != f->flushed || store_flush_useful(f->store);
}

static bool possible(const struct node_flush *f)
{
    return !f->running && state_at(f->state).index <= f->log_durable && useful(f);
}

void node_flush_start(struct node_flush *f)
{
    if (!possible(f)) return;
    f->running = state_flush(f->state, flush_done, f) == 0;
}

void node_flush_checkpoint(struct node_flush *f)
{
    f->wanted = true;
    node_flush_start(f);
    if (f->running || useful(f)) return;
    f->wanted = false;
    f->checkpoint(f->ctx);
}

void node_flush_log_durable(struct node_flush *f, log_index index)
{
    f->log_durable = index;
    if (f->state == NULL) return;
    if (f->wanted || store_flush_due(f->store) || store_busy(f->store)) node_flush_start(f);
}

bool node_flush_last(struct node_flush *f, void (*done)(void *ctx, struct store_at at), void *ctx)
{
    return possible(f) && state_flush(f->state, done, ctx) == 0;
}
