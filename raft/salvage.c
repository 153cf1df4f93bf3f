#include "raft/salvage.h"

#include <stdio.h>

#include "raft/core.h"
#include "store/base/err.h"

/* Set in every term of an epoch that a failover began. Elections never count this far. */
#define FAILOVER_BIT ((log_term)1 << (HISTORY_EPOCH_BITS - 1))

struct salvage {
    struct env *env;
    struct log *log;
    struct env_timer poll;
};

static struct conf alone(log_index index, node_id self, const char *name)
{
    struct conf c = {.index = index, .count = 1, .members = {{.id = self, .role = CORE_VOTER}}};
    snprintf(c.members[0].name, sizeof c.members[0].name, "%s", name);
    return c;
}

static void poll(struct env_timer *t)
{
    struct salvage *s = CONTAINER_OF(t, struct salvage, poll);
    if (log_idle(s->log))
        env_uv_stop(s->env);
    else
        env_timer_start(t, NS_PER_MS);
}

/* Until all that was asked for is durable. */
static void run_until_idle(struct salvage *s)
{
    env_timer_init(s->env, &s->poll, poll);
    env_timer_start(&s->poll, NS_PER_MS);
    env_uv_run(s->env);
    env_timer_stop(&s->poll);
}

/* The old configurations name a node that is gone, so each becomes the new one. */
static void append_rescued(struct log *log, const struct salvage_options *o)
{
    const struct log_rescue *r = o->rescued;
    CHECK(r->after == log_last(log));
    for (const struct log_rescued_entry *e = r->entries; e < r->entries + r->count; e++) {
        struct conf c = alone(log_last(log) + 1, o->self, o->name);
        if (e->term > log_vote(log).term)
            (void)log_vote_store(log, (struct log_vote){.term = e->term});
        log_append(log, e->term, e->type,
                   e->type == LOG_CHANGE ? members_encode(&c) : slice_ref(e->payload));
    }
}

int salvage_log(const struct salvage_options *o)
{
    struct salvage s = {.env = o->env};
    struct log_options lo = {.env = o->env, .dir = o->dir, .identity = o->identity};
    struct log_facts facts = {.incarnation = o->incarnation};
    struct conf c = alone(o->index == 0 ? 1 : o->index, o->self, o->name);
    int rc = members_to_facts(&c, &facts);
    if (rc == 0) rc = log_open(&lo, &s.log);
    if (rc != 0) return rc;
    if (o->index != 0) {
        (void)log_vote_store(s.log, (struct log_vote){.term = o->term});
        log_reset(s.log, o->index, o->term, &facts);
    }
    if (o->rescued != NULL && o->rescued->count != 0) append_rescued(s.log, o);
    run_until_idle(&s);
    rc = log_facts_store(s.log, &facts);
    log_close(s.log);
    return rc;
}

/* Stores the fork, then appends the configuration that has only this node, in the first term of the
 * fork's epoch. The caller has set node, epoch and failover, and the entry that the log once had. */
static int fork_log(struct env *env,
                    const char *dir,
                    struct log *log,
                    struct history_file *file,
                    struct history_fork fork)
{
    struct conf c;
    int rc = members_in_log(log, log_last(log), &c);
    const struct members_member *member = rc == 0 ? members_find(&c, fork.node) : NULL;
    if (member == NULL) return E_NOTFOUND;
    fork.id = env_random(env) | 1;
    fork.kept = log_last(log);
    if (fork.index <= fork.kept || fork.term < log_term_at(log, fork.kept)) {
        fork.index = fork.kept;
        fork.term = log_term_at(log, fork.kept);
    }
    history_add_fork(&file->record, fork);
    file->rival = (struct history_rival){0};
    rc = history_file_store(env, dir, file);
    if (rc != 0) return rc;
    struct conf next = alone(fork.kept + 1, fork.node, member->name);
    log_term term = (log_term)(fork.epoch - 1) << HISTORY_EPOCH_BITS;
    if (fork.failover) term |= FAILOVER_BIT;
    if (term > log_vote(log).term) (void)log_vote_store(log, (struct log_vote){.term = term});
    log_append(log, term, LOG_CHANGE, members_encode(&next));
    return 0;
}

int salvage_fork(const struct salvage_options *o, struct log *log)
{
    struct history_file file;
    struct history_fork fork = {.node = o->self};
    int rc = history_file_load(o->env, o->dir, &file);
    if (rc != 0) return rc;
    if (o->rescued != NULL) {
        fork.index = o->rescued->seen;
        fork.term = o->rescued->seen_term;
    }
    log_term term = log_vote(log).term, newest = log_term_at(log, log_last(log));
    if (newest > term) term = newest;
    if (fork.term > term) term = fork.term;
    fork.epoch = history_file_next_epoch(&file, history_epoch_of(term));
    return fork_log(o->env, o->dir, log, &file, fork);
}

int salvage_majority(const struct salvage_options *o, log_index *last)
{
    struct salvage s = {.env = o->env};
    struct log_options lo = {.env = o->env, .dir = o->dir, .identity = o->identity};
    int rc = log_open(&lo, &s.log);
    if (rc != 0) return rc;
    *last = log_last(s.log);
    rc = salvage_fork(o, s.log);
    if (rc == 0) run_until_idle(&s);
    log_close(s.log);
    return rc;
}

int salvage_once(struct group *g, uint32_t epoch)
{
    if (history_epoch_of(log_term_at(g->log, log_last(g->log))) >= epoch) return 0;
    return fork_log(g->env, g->o.dir, g->log, &g->history,
                    (struct history_fork){.node = g->self, .epoch = epoch, .failover = true});
}

bool group_epoch_is_failover(const struct group *g)
{
    return (log_term_at(g->log, log_last(g->log)) & FAILOVER_BIT) != 0;
}

bool group_log_in_epoch(const struct group *g)
{
    return history_epoch_of(log_term_at(g->log, log_last(g->log))) == group_epoch(g);
}
