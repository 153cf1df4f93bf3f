#include "cmd/node/node_flush.h"

#include <stdio.h>

#include "cmd/node/node_impl.h"
#include "raft/group_log.h"

#define TRIM_ENTRIES 256 /* They take 1 MiB of the log's reserve. */
#define DEFERRED_SYNCS_PER_FLUSH 10 /* A flush takes about as many syncs. */

/* The flushed state is new enough for the checkpoints that wait. */
static void make_checkpoints(struct node *n)
{
    node_catchup_flushed(n->catchup);
    node_backup_flushed(n->backup);
}

static void flush_done(void *ctx, struct store_at at)
{
    struct node *n = ctx;
    bool wanted = n->flush.wanted;
    n->flush.running = n->flush.wanted = false;
    n->flush.flushed = at.index;
    if (n->group != NULL) { /* It is closed while the node stops. */
        group_sm_durable(n->group, at.index, at.term);
        group_sm_ready(n->group);
    }
    if (wanted) make_checkpoints(n);
}

static bool useful(const struct node *n)
{
    return state_at(n->state).index != n->flush.flushed || store_flush_useful(n->store);
}

static bool possible(const struct node *n)
{
    return !n->flush.running && state_at(n->state).index <= n->flush.log_durable && useful(n);
}

void node_flush_sync_log(void *ctx)
{
    const struct node *n = ctx;
    if (n->flush.log_file[0] != 0) log_sync_file(n->o.env, n->flush.log_file);
}

static bool start(struct node *n, void (*done)(void *ctx, struct store_at at), void *ctx)
{
    if (!possible(n)) return false;
    const char *file = NULL;
    if (n->group != NULL) file = group_log_unsynced_file(n->group, state_at(n->state).index);
    (void)snprintf(n->flush.log_file, sizeof n->flush.log_file, "%s", file == NULL ? "" : file);
    if (state_flush(n->state, done, ctx) != 0) return false;
    n->flush.began = env_mono(n->o.env);
    n->flush.running = true;
    return true;
}

void node_flush_start(struct node *n)
{
    (void)start(n, flush_done, n);
}

void node_flush_upkeep(struct node *n)
{
    bool trims = state_at(n->state).index - n->flush.flushed >= TRIM_ENTRIES;
    if (!n->disk.exhausted || trims || group_log_full(n->group) || store_flush_frees(n->store))
        node_flush_start(n);
}

void node_flush_idle(struct node *n)
{
    if (n->flush.began.ns == 0) n->flush.began = env_mono(n->o.env);
    uint64_t age_ns = env_mono(n->o.env).ns - n->flush.began.ns;
    if (age_ns >= DEFERRED_SYNCS_PER_FLUSH * n->o.deferred_sync_ns || store_flush_frees(n->store))
        node_flush_upkeep(n);
}

void node_flush_checkpoint(struct node *n)
{
    n->flush.wanted = true;
    node_flush_start(n);
    if (n->flush.running || useful(n)) return;
    n->flush.wanted = false;
    make_checkpoints(n);
}

void node_flush_log_durable(struct node *n, log_index index)
{
    n->flush.log_durable = index;
    if (n->state == NULL) return;
    if (n->flush.wanted || store_flush_due(n->store) || store_busy(n->store)) node_flush_start(n);
}

bool node_flush_last(struct node *n, void (*done)(void *ctx, struct store_at at), void *ctx)
{
    return start(n, done, ctx);
}
