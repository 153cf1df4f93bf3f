/* router_ask.c - finds the subscribers of a subject without sending them a message. */
#include "broker/core/router_impl.h"

static void look_for_member(struct router_member *member, size_t members, uint64_t holder)
{
    if (member->alike != 0) return;
    if (member->index >= members) {
        member->index -= members;
        return;
    }
    member->holder = holder;
    member->alike = members - member->index;
}

void router_ask_add(struct router_ask *ask, node_id node, size_t members)
{
    router_ask_add_held(ask, node, members, 0);
}

void router_ask_add_held(struct router_ask *ask, node_id node, size_t members, uint64_t holder)
{
    if (members == 0) return;
    if (ask->member != NULL && ask->member->node == node)
        look_for_member(ask->member, members, holder);
    size_t i = 0;
    while (i < ask->count && ask->out[i].node != node)
        i++;
    if (i == ask->max) return;
    if (i == ask->count) ask->out[ask->count++] = (struct router_node){.node = node};
    ask->out[i].members += (uint32_t)members;
}

static void ask_add_peers(struct router_ask *ask, const struct trie_peer *peers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        router_ask_add(ask, peers[i].node, peers[i].count);
}

/* Adds this node's subscribers. `passers` of them only pass messages on. */
static void ask_add_own(struct router *r,
                        struct router_ask *ask,
                        struct sub **subs,
                        size_t count,
                        size_t passers)
{
    if (!ask->needs_room) {
        router_ask_add(ask, r->o.self, count - passers);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct sub *s = subs[i];
        if (s == NULL || s->interest != NULL || (s->has_room != NULL && !s->has_room(s))) continue;
        router_ask_add(ask, r->o.self, 1);
        return;
    }
}

/* Asks each import for the subscribers behind it, and counts the imports in `all`. Returns how many
 * import exactly this subject: behind such an import, a wildcard counts as exact. */
static size_t
ask_passers(struct matches *m, struct text subject, struct router_ask *ask, size_t *all)
{
    bool exact = ask->exact;
    size_t named = 0;
    for (size_t i = 0; i < m->sub_count; i++) {
        struct sub *s = m->subs[i];
        if (s == NULL || s->interest == NULL) continue;
        bool names = text_equal(s->subject, subject);
        (*all)++;
        named += names;
        ask->exact = exact && !names;
        s->interest(s, subject, ask);
    }
    ask->exact = exact;
    return named;
}

void router_ask(struct router *r, struct account *a, struct text subject, struct router_ask *ask)
{
    struct account_router *ar = a->router;
    if (ar == NULL) return;
    struct matches *m = router_enter(r, ar, subject);
    bool plain = ask->queue.bytes == 0;
    size_t passers = 0;
    size_t named_passers = ar->passers == 0 ? 0 : ask_passers(m, subject, ask, &passers);
    const struct trie_bag *bag =
        ask->exact ? subject_trie_find(&ar->trie, subject, ask->queue) : NULL;
    if (bag != NULL) {
        ask_add_own(r, ask, bag->subs, bag->sub_count, plain ? named_passers : 0);
        ask_add_peers(ask, bag->peers, bag->peer_count);
    }
    if (!ask->exact && plain) {
        ask_add_own(r, ask, m->subs, m->sub_count, passers);
        ask_add_peers(ask, m->peers, m->peer_count);
    }
    for (size_t i = 0; i < m->group_count && !ask->exact; i++) {
        const struct match_group *g = &m->groups[i];
        if (!ask->any_queue && !text_equal(g->queue, ask->queue)) continue;
        if (g->member_count != 0)
            ask_add_own(r, ask, m->members + g->member_first, g->member_count, 0);
        if (g->peer_count != 0) ask_add_peers(ask, m->group_peers + g->peer_first, g->peer_count);
    }
    router_leave(r, m);
    if (a->leaf != NULL) a->leaf->ask(a->leaf, subject, ask);
}

size_t router_interest(struct router *r,
                       struct account *a,
                       struct text subject,
                       struct router_node *out,
                       size_t max)
{
    struct router_ask ask = {.any_queue = true, .out = out, .max = max};
    router_ask(r, a, subject, &ask);
    return ask.count;
}

size_t router_bound(struct router *r,
                    struct account *a,
                    struct text subject,
                    struct text queue,
                    struct router_node *out,
                    size_t max)
{
    struct router_ask ask = {.exact = true, .queue = queue, .out = out, .max = max};
    router_ask(r, a, subject, &ask);
    return ask.count;
}

void router_find_member(struct router *r,
                        struct account *a,
                        struct text subject,
                        struct text queue,
                        struct router_member *member)
{
    struct router_ask ask = {.exact = true, .queue = queue, .member = member};
    router_ask(r, a, subject, &ask);
}

struct sub *
router_sub_of(struct router *r, const struct conn *c, struct account *a, struct text subject)
{
    struct sub *found = NULL;
    if (a->router == NULL) return NULL;
    struct matches *m = router_enter(r, a->router, subject);
    for (size_t i = 0; i < m->sub_count && found == NULL; i++) {
        struct sub *s = m->subs[i];
        if (s != NULL && s->kind == SUB_CLIENT && s->conn == c) found = s;
    }
    router_leave(r, m);
    return found;
}

struct sub *router_sub_with(struct router *r,
                            bool (*deliver)(struct sub *s, const struct message *m),
                            struct account *a,
                            struct text subject)
{
    struct sub *found = NULL;
    if (a->router == NULL) return NULL;
    struct matches *m = router_enter(r, a->router, subject);
    for (size_t i = 0; i < m->sub_count && found == NULL; i++) {
        if (m->subs[i] != NULL && m->subs[i]->deliver == deliver) found = m->subs[i];
    }
    router_leave(r, m);
    return found;
}

/* ---- waiting for room ---- */

#define NODES_MAX 16

/* Returns true if this node has a subscriber, and sets *others if another node has one. */
static bool is_here(struct router *r, struct receivers who, bool needs_room, bool *others)
{
    struct router_node nodes[NODES_MAX];
    struct router_ask ask = {.any_queue = !who.bound,
                             .exact = who.bound,
                             .needs_room = needs_room,
                             .queue = who.queue,
                             .out = nodes,
                             .max = NODES_MAX};
    bool here = false;
    router_ask(r, who.account, who.subject, &ask);
    for (size_t i = 0; i < ask.count; i++) {
        *(nodes[i].node == r->o.self ? &here : others) = true;
    }
    return here;
}

bool receivers_full(struct router *r, struct receivers who)
{
    bool others = false;
    if (is_here(r, who, true, &others) || (others && who.queue.bytes != 0)) return false;
    return is_here(r, who, false, &others);
}

static void check_waits(struct env_defer *d)
{
    struct router *r = CONTAINER_OF(d, struct router, waits_defer);
    struct list rest;
    list_init(&rest);
    list_splice(&rest, &r->waits);
    LIST_DRAIN (struct receivers_wait, w, &rest, node) {
        if (receivers_full(r, w->receivers)) {
            list_push_back(&r->waits, &w->node);
        } else {
            w->ready(w);
        }
    }
}

void receivers_wait(struct router *r, struct receivers_wait *w, struct receivers who)
{
    if (list_linked(&w->node)) return;
    w->receivers = who;
    list_push_back(&r->waits, &w->node);
}

void receivers_drained(struct router *r)
{
    r->waits_defer.cb = check_waits;
    if (!list_empty(&r->waits)) env_defer(r->o.env, &r->waits_defer);
}
