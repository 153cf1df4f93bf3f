/* pump.c - see pump.h.
 *
 * In the steady state payloads are in the log's cache and everything committed is applied in the
 * same turn. Where one must be read, others are read ahead; where the state machine can't go on
 * (E_AGAIN), the payload is kept and group_sm_ready goes on. An entry is applied only when our own
 * disk has it. */
#include "raft/pump.h"

#include "raft/core.h"
#include "store/base/bug.h"
#include "store/base/err.h"

static void fetched(struct fetch *f)
{
    group_wake(CONTAINER_OF(f, struct group, pump.fetch));
}

static void resume(struct scheduler_task *task, struct list_node *item)
{
    struct group *g = CONTAINER_OF(task, struct group, pump.task);
    (void)item;
    group_sm_ready(g);
    if (group_running(g)) pump_run(g);
}

void pump_stamp(struct group *g, struct slice payload, bool appended)
{
    struct pump *p = &g->pump;
    struct reader r = reader_of(payload.at, payload.bytes);
    struct entry_header stamp = entry_header_get(&r);
    if (r.bad) return;
    /* The time can fall; the part of it that counts for deadlines can't. */
    int64_t age = entry_header_age(stamp), known = entry_header_age(p->stamp);
    bool later = age > known || (age == known && stamp.time_ns > p->stamp.time_ns);
    if (!appended && !later) return;
    p->stamp = stamp;
    uptime_restart(g);
}

void pump_init(struct group *g)
{
    struct pump *p = &g->pump;
    p->index = g->durable_index;
    p->term = g->durable_term;
    if (g->o.sm.time != NULL) p->stamp.time_ns = g->o.sm.time(g->o.sm.ctx, &p->stamp.skipped_ns);
    fetch_init(&p->fetch, g->log, fetched);
    scheduler_task_init(g->env, &p->task, resume);
}

void pump_free(struct group *g)
{
    slice_release(&g->pump.pending);
    fetch_forget(&g->pump.fetch);
    scheduler_task_close(&g->pump.task);
}

static log_index limit_of(struct group *g)
{
    log_index durable = log_durable(g->log);
    if (BUG(APPLY_AT_APPEND) && core_peek_leads(g->raft)) return durable;
    log_index applied = lease_limit(g, core_peek_applied(g->raft));
    return applied < durable ? applied : durable;
}

static void pass_change(struct group *g, log_index i, struct slice bytes)
{
    struct conf before = g->pump.conf;
    int rc = members_decode(bytes.at, bytes.bytes, i, &g->pump.conf);
    if (rc != 0)
        FATAL(EXIT_CORRUPT, "Cannot decode the membership entry %llu of the Raft log",
              (unsigned long long)i);
    membership_applied(g, &before, &g->pump.conf);
}

static int apply_command(struct group *g, log_index i, log_term term, struct slice payload)
{
    int rc = g->o.sm.apply(g->o.sm.ctx, i, term, payload);
    if (rc == E_AGAIN || rc == E_BUSY) return rc;
    if (rc != 0)
        FATAL(EXIT_BUG, "Cannot apply entry %llu: %s", (unsigned long long)i, err_text(rc));
    pump_stamp(g, payload, false);
    propose_entry_applied(g);
    return 0;
}

/* Shows the state machine the committed entries after `i` that are in memory. */
static void read_ahead(struct group *g, log_index i, log_index limit)
{
    bool more = g->o.sm.read_ahead != NULL;
    while (more && i++ < limit) {
        struct slice payload = {0};
        if (log_type_at(g->log, i) != LOG_COMMAND) return;
        if (log_get(g->log, i, log_term_at(g->log, i), &payload) != 0) return;
        more = g->o.sm.read_ahead(g->o.sm.ctx, payload);
        slice_release(&payload);
    }
}

static int pump_one(struct group *g, log_index limit)
{
    struct pump *p = &g->pump;
    log_index i = p->index + 1;
    log_term term = log_term_at(g->log, i);
    CHECK(term != 0);
    struct slice payload = p->pending;
    bool again = payload.at != NULL;
    p->pending = (struct slice){0};
    int rc = again ? 0 : fetch_get(&p->fetch, i, term, limit, &payload);
    if (rc == E_AGAIN) return rc;
    if (rc != 0)
        FATAL(EXIT_BUG, "Committed entry %llu is missing from the Raft log", (unsigned long long)i);
    if (log_type_at(g->log, i) == LOG_COMMAND) {
        rc = apply_command(g, i, term, payload);
        if (rc != 0) {
            p->pending = payload;
            p->refused = true;
            if (!again || rc == E_BUSY) p->waits_ns = pace_awake_ns(g);
            if (rc == E_BUSY) read_ahead(g, i, limit);
            return rc;
        }
    } else {
        if (log_type_at(g->log, i) == LOG_CHANGE) pass_change(g, i, payload);
        g->o.sm.pass(g->o.sm.ctx, i, term);
    }
    scheduler_count(g->env, payload.bytes / SCHEDULER_BYTES_PER_WORK);
    g->propose.ahead_bytes -= payload.bytes;
    slice_release(&payload);
    p->index = i;
    p->term = term;
    return 0;
}

void pump_uncache(struct group *g)
{
    log_index last = g->pump.index;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        bool sending = core_peek_leads(g->raft) && p->up && p->acked != 0;
        if (sending && p->acked < last) last = p->acked;
    }
    if (archive_pin_is_read(g) && archive_pin_index(g) < last) last = archive_pin_index(g);
    log_uncache(g->log, last);
}

void pump_run(struct group *g)
{
    struct pump *p = &g->pump;
    log_index limit = limit_of(g);
    if (p->index >= limit || p->refused || group_awaits_checkpoint(g)) return;
    CHECK(!p->running);
    p->running = true;
    int rc = 0;
    struct mono start = env_mono_exact(g->env);
    do {
        rc = pump_one(g, limit);
    } while (rc == 0 && p->index < limit && scheduler_spend(g->env, 1));
    stats_add(&g->apply_times, env_mono_exact(g->env).ns - start.ns);
    p->running = false;
    if (p->index < limit && rc != E_AGAIN) {
        p->refused = true;
        scheduler_push_later(&p->task, &p->item);
    }
    read_index_applied(g);
}
