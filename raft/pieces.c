#include "raft/pieces.h"

#include <stdlib.h>
#include <string.h>

#include "raft/core.h"

#define WAIT_FACTOR 4 /* A peer with a fifth of this node's speed is still waited for. */
#define CREDIT_NS_MAX (500 * NS_PER_MS)

struct piece {
    struct list_node node;
    struct list proposal; /* The caller's, or empty. */
    size_t bytes;
    uint8_t command[];
};

void pieces_init(struct group *g)
{
    list_init(&g->pieces.queue);
    g->pieces.credit_ns = CREDIT_NS_MAX;
}

static struct proposal *take_proposal(struct piece *piece)
{
    struct list_node *n = list_pop_front(&piece->proposal);
    return n == NULL ? NULL : CONTAINER_OF(n, struct proposal, node);
}

void pieces_free(struct group *g)
{
    LIST_FOREACH_SAFE (struct piece, piece, &g->pieces.queue, node) {
        (void)take_proposal(piece);
        free(piece);
    }
}

void pieces_take_proposals(struct group *g, struct list *to)
{
    LIST_FOREACH (struct piece, piece, &g->pieces.queue, node)
        list_splice(to, &piece->proposal);
}

void pieces_add(struct group *g, struct text command, struct proposal *proposal)
{
    struct piece *piece = check_alloc(sizeof *piece + command.bytes);
    list_init(&piece->proposal);
    if (proposal != NULL) list_push_back(&piece->proposal, &proposal->node);
    piece->bytes = command.bytes;
    memcpy(piece->command, command.at, command.bytes);
    list_push_back(&g->pieces.queue, &piece->node);
    group_wake(g);
}

static bool takes_part(const struct group *g, const struct peer *p)
{
    return p->up && !p->remote && p->level >= PACE_LEVEL && core_peek_member(g->raft, p->id);
}

/* ---- as a peer ---- */

static void report(struct group *g, struct peer *p)
{
    if (!p->up || p->pieces.reported >= p->pieces.wanted) return;
    if (p->pieces.reported == g->pump.index) return;
    p->pieces.reported = g->pump.index;
    io_send(g, p, &(struct rpc){.type = RPC_APPLIED, .index = g->pump.index}, false);
}

void pieces_receive(struct group *g, struct peer *p, const struct rpc *m)
{
    if (m->type == RPC_APPLIED) {
        group_peer_applied(g, p->id, m->index);
    } else {
        p->pieces.wanted = m->index;
        p->pieces.reported = 0;
    }
    group_wake(g);
}

/* ---- as the proposer ---- */

static void piece_applied(struct group *g)
{
    struct pieces *all = &g->pieces;
    all->batch = 0;
    all->before = all->last;
    all->last = g->pump.index;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (takes_part(g, p))
            io_send(g, p, &(struct rpc){.type = RPC_APPLIED_ASK, .index = all->last}, false);
    }
}

static void update_credit(struct group *g)
{
    struct pieces *all = &g->pieces;
    struct mono now = env_mono(g->env);
    uint64_t passed = now.ns - all->counted.ns;
    all->counted = now;
    if (all->waits) {
        all->credit_ns -= passed < all->credit_ns ? passed : all->credit_ns;
        return;
    }
    all->credit_ns += WAIT_FACTOR * passed;
    if (all->credit_ns > CREDIT_NS_MAX) all->credit_ns = CREDIT_NS_MAX;
}

/* Returns true if the next piece has to wait for a peer. */
static bool peer_is_awaited(struct group *g)
{
    bool awaited = false;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        bool behind = takes_part(g, p) && p->applied < g->pieces.before;
        p->pieces.left_out = behind && (p->pieces.left_out || g->pieces.credit_ns == 0);
        if (behind && !p->pieces.left_out) awaited = true;
    }
    return awaited;
}

static void propose_next(struct group *g)
{
    struct piece *piece = CONTAINER_OF(list_pop_front(&g->pieces.queue), struct piece, node);
    writer_put(propose_open(g, piece->bytes), piece->command, piece->bytes);
    propose_close(g, take_proposal(piece));
    g->pieces.batch = propose_newest(g);
    free(piece);
}

void pieces_turn(struct group *g)
{
    struct pieces *all = &g->pieces;
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        report(g, peer);
    }
    if (all->batch != 0 && propose_passed(g, all->batch)) piece_applied(g);
    if (all->batch != 0 || list_empty(&all->queue)) return;
    update_credit(g);
    all->waits = peer_is_awaited(g);
    if (!all->waits) propose_next(g);
}
