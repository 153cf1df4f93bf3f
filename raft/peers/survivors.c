/* survivors.c - see survivors.h.
 *
 *   1. The node asks each connected peer where its log ends.
 *   2. It asks the one with the newest log for the entries after one that both may have.
 *   3. That peer sends some as AppendEntries, and then says how far it got. If the two logs differ
 *      at that entry, it names an earlier one instead.
 *
 * The node repeats these steps until no peer has a newer log. */
#include "raft/peers/survivors.h"

#include "raft/core.h"
#include "store/base/err.h"
#include "store/base/levels.h"

#define CREDIT_BYTES MIB(8)
#define ENTRY_COST_BYTES 256
#define HEARD_NS (1500 * NS_PER_MS) /* A peer that runs sends its status twice a second. */
#define FRESH_NS NS_PER_S
#define ANSWER_NS (30 * NS_PER_S)

/* ---- at the survivor ---- */

/* It takes the lane of the entries, so that it arrives after them. */
static void answer(struct peer *p, log_index agreed)
{
    struct group *g = p->group;
    const struct rpc m = {.type = RPC_SURVIVOR_LOG,
                          .number = log_first(g->log),
                          .index = log_last(g->log),
                          .index_term = log_term_at(g->log, log_last(g->log)),
                          .commit = agreed};
    struct slice bytes = rpc_encode(&m);
    p->survivors.credit_bytes = 0;
    g->o.transport.send(g->o.transport.ctx, p->id, LANE_STREAM, &bytes, 1);
}

bool survivors_send(struct peer *p)
{
    struct survivors_peer *s = &p->survivors;
    struct log *log = p->group->log;
    if (s->credit_bytes == 0) return false;
    /* A leader that has appeared since may have changed the log. */
    bool leaderless = log_term_at(log, log_last(log)) <= p->stream.term && !group_leads(p->group);
    int64_t count = 0;
    while (leaderless && p->up && s->credit_bytes != 0 && s->sent < log_last(log)) {
        count = peer_stream_lend(p, s->sent);
        if (count <= 0) break;
        for (; count != 0; count--) {
            uint64_t cost = log_bytes_at(log, ++s->sent) + ENTRY_COST_BYTES;
            s->credit_bytes -= cost < s->credit_bytes ? cost : s->credit_bytes;
        }
    }
    if (count != E_AGAIN) answer(p, s->sent);
    return true;
}

static void take_question(struct group *g, struct peer *p, const struct rpc *m)
{
    log_index last = log_last(g->log);
    log_term last_term = log_term_at(g->log, last);
    if ((m->flags & RPC_YES) == 0 || group_leads(g) || last_term == 0) {
        answer(p, 0);
    } else if (m->index != 0 && log_term_at(g->log, m->index) != m->index_term) {
        log_index earlier = m->index - 1 < last ? m->index - 1 : last;
        while (log_term_at(g->log, earlier) > m->index_term) {
            earlier--;
        }
        answer(p, earlier);
    } else {
        peer_stream_reset(p);
        p->stream.term = m->term > last_term ? m->term : last_term;
        p->survivors.sent = m->index;
        p->survivors.credit_bytes = CREDIT_BYTES;
        group_wake(g);
    }
}

void survivors_receive(struct group *g, struct peer *p, const struct rpc *m)
{
    struct survivors_peer *s = &p->survivors;
    if (m->type == RPC_SURVIVOR_ASK) {
        take_question(g, p, m);
        return;
    }
    s->asked.ns = 0;
    s->answered = env_mono(g->env);
    s->first = m->number;
    s->last = m->index;
    s->last_term = m->index_term;
    s->agreed = m->commit;
}

/* ---- at the node that fetches ---- */

static log_index agreed_entry(const struct group *g, const struct peer *p)
{
    log_index agreed = p->survivors.agreed;
    return agreed == 0 || agreed > log_last(g->log) ? log_last(g->log) : agreed;
}

static void ask(struct group *g, struct peer *p, bool entries)
{
    log_index index = agreed_entry(g, p);
    log_term term = log_vote(g->log).term;
    const struct rpc m = {.type = RPC_SURVIVOR_ASK,
                          .term = term == 0 ? 1 : term,
                          .index = index,
                          .index_term = log_term_at(g->log, index),
                          .flags = entries ? RPC_YES : 0};
    p->survivors.asked = env_mono(g->env);
    io_send(g, p, &m, false);
}

static bool newer(const struct survivors_peer *s, log_term term, log_index last)
{
    return s->last_term != term ? s->last_term > term : s->last > last;
}

/* Returns SURVIVORS_DONE once this node knows where the peer's log ends. */
static enum survivors_state survey(struct group *g, struct peer *p)
{
    struct survivors_peer *s = &p->survivors;
    uint64_t now_ns = env_mono(g->env).ns;
    if (p->level < LEVEL_SURVIVORS)
        return p->pace.committed > log_last(g->log) ? SURVIVORS_STUCK : SURVIVORS_DONE;
    if (s->asked.ns != 0 && s->asked.ns < p->left.ns) s->asked.ns = 0; /* Its link has broken. */
    if (s->asked.ns != 0 && now_ns - s->asked.ns > ANSWER_NS) {
        s->asked.ns = 0;
        return SURVIVORS_STUCK;
    }
    if (s->asked.ns != 0) return SURVIVORS_FETCHING;
    bool behind = !newer(s, log_term_at(g->log, log_last(g->log)), log_last(g->log));
    if (s->answered.ns != 0 && (now_ns - s->answered.ns < FRESH_NS || !behind))
        return SURVIVORS_DONE;
    ask(g, p, false);
    return SURVIVORS_FETCHING;
}

enum survivors_state survivors_fetch(struct group *g, const char **name)
{
    struct survivors_peer best = {.last = log_last(g->log)};
    struct peer *from = NULL;
    enum survivors_state state = SURVIVORS_DONE;
    best.last_term = log_term_at(g->log, best.last);
    *name = "";
    if (!group_running(g) || log_durable(g->log) < best.last) return SURVIVORS_FETCHING;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (!p->up || p->heard.ns == 0 || env_mono(g->env).ns - p->heard.ns > HEARD_NS) continue;
        enum survivors_state surveyed = survey(g, p);
        if (surveyed > state) *name = p->member.name;
        if (surveyed > state) state = surveyed;
        if (!newer(&p->survivors, best.last_term, best.last)) continue;
        best = p->survivors;
        from = p;
    }
    if (state != SURVIVORS_DONE || from == NULL) return state;
    *name = from->member.name;
    log_index agreed = agreed_entry(g, from);
    /* An entry that this node knows as committed is never replaced. */
    if (agreed + 1 < best.first || agreed + 1 < log_first(g->log) ||
        (agreed < log_last(g->log) && agreed < g->committed && best.last < g->committed))
        return SURVIVORS_STUCK;
    ask(g, from, true);
    return SURVIVORS_FETCHING;
}
