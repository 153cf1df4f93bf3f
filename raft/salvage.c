#include "raft/salvage.h"

#include <stdio.h>

#include "raft/core.h"
#include "store/base/err.h"

/* Set in every term of an epoch that a failover began. Elections never count this far. */
#define FAILOVER_BIT ((log_term)1 << (SALVAGE_EPOCH_BITS - 1))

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

/* Appends the configuration that has only this node, in the first term of a later epoch. */
static int append_alone(struct log *log, node_id self, log_term term)
{
    struct conf c;
    int rc = members_in_log(log, log_last(log), &c);
    const struct members_member *member = rc == 0 ? members_find(&c, self) : NULL;
    if (member == NULL) return E_NOTFOUND;
    struct conf next = alone(log_last(log) + 1, self, member->name);
    if (term > log_vote(log).term) (void)log_vote_store(log, (struct log_vote){.term = term});
    log_append(log, term, LOG_CHANGE, members_encode(&next));
    return 0;
}

int salvage_majority(const struct salvage_options *o, log_index *last)
{
    struct salvage s = {.env = o->env};
    struct log_options lo = {.env = o->env, .dir = o->dir, .identity = o->identity};
    int rc = log_open(&lo, &s.log);
    if (rc != 0) return rc;
    *last = log_last(s.log);
    log_term term = log_vote(s.log).term, newest = log_term_at(s.log, *last);
    if (newest > term) term = newest;
    rc = append_alone(s.log, o->self, ((term >> SALVAGE_EPOCH_BITS) + 1) << SALVAGE_EPOCH_BITS);
    if (rc == 0) run_until_idle(&s);
    log_close(s.log);
    return rc;
}

int salvage_once(struct log *log, node_id self, uint32_t epoch)
{
    log_term first = (log_term)(epoch - 1) << SALVAGE_EPOCH_BITS;
    if (log_term_at(log, log_last(log)) >= first) return 0;
    return append_alone(log, self, first | FAILOVER_BIT);
}

bool group_epoch_is_failover(const struct group *g)
{
    return (log_term_at(g->log, log_last(g->log)) & FAILOVER_BIT) != 0;
}

bool group_log_in_epoch(const struct group *g)
{
    return 1 + (log_term_at(g->log, log_last(g->log)) >> SALVAGE_EPOCH_BITS) == group_epoch(g);
}
