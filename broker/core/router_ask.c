/* router_ask.c - finds the subscribers of a subject without sending them a message. */
#include <stdlib.h>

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
    for (size_t i = 0; i < count; i++) {
        if (!ask->no_onlookers || !peers[i].looks_on)
            router_ask_add(ask, peers[i].node, peers[i].count);
    }
}

/* Adds this node's subscribers. `passers` of them only pass messages on. */
static void ask_add_own(struct router *r,
                        struct router_ask *ask,
                        struct sub **subs,
                        size_t count,
                        size_t passers)
{
    if (!ask->needs_room && !ask->no_onlookers) {
        router_ask_add(ask, r->o.self, count - passers);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct sub *s = subs[i];
        if (s == NULL || s->interest != NULL || (ask->no_onlookers && s->looks_on)) continue;
        if (ask->needs_room && s->has_room != NULL && !s->has_room(s)) continue;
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

bool router_heard_by_worker(struct router *r,
                            struct account *a,
                            struct text subject,
                            bool *had_worker)
{
    struct router_node first;
    struct router_ask ask = {.any_queue = true, .no_onlookers = true, .out = &first, .max = 1};
    router_ask(r, a, subject, &ask);
    *had_worker |= ask.count != 0;
    return ask.count != 0 || (!*had_worker && router_heard(r, a, subject));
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
#define LINK_POLL_NS NS_PER_MS
/* An account may still send this many messages over a link that has become full. Otherwise one
 * account that fills the link again and again would keep all others waiting. */
#define OVERDRAFT_MAX 4

struct places {
    bool here; /* This node has a subscriber. */
    node_id peers[NODES_MAX];
    size_t peer_count;
};

static struct places places_of(struct router *r, struct receivers who, bool needs_room)
{
    struct router_node nodes[NODES_MAX];
    struct router_ask ask = {.any_queue = !who.bound,
                             .exact = who.bound,
                             .needs_room = needs_room,
                             .queue = who.queue,
                             .out = nodes,
                             .max = NODES_MAX};
    struct places found = {0};
    router_ask(r, who.account, who.subject, &ask);
    for (size_t i = 0; i < ask.count; i++) {
        if (nodes[i].node == r->o.self) {
            found.here = true;
        } else {
            found.peers[found.peer_count++] = nodes[i].node;
        }
    }
    return found;
}

static bool link_is_full(struct router *r, struct account_router *ar, node_id peer)
{
    if (r->o.full == NULL || !r->o.full(r->o.ctx, peer)) {
        free(map_take_u64(&ar->overdrafts, peer));
        return false;
    }
    unsigned *overdraft = map_get_u64(&ar->overdrafts, peer);
    if (overdraft == NULL) {
        overdraft = check_alloc(sizeof *overdraft);
        map_put_u64(&ar->overdrafts, peer, overdraft);
    }
    if (*overdraft < OVERDRAFT_MAX) {
        ++*overdraft;
        return false;
    }
    if (!r->polls) env_timer_start(&r->waits_timer, LINK_POLL_NS);
    r->polls = true;
    return true;
}

bool receivers_full(struct router *r, struct receivers who)
{
    if (places_of(r, who, true).here) return false;
    struct places all = places_of(r, who, false);
    if (all.here) return all.peer_count == 0 || who.queue.bytes == 0;
    for (size_t i = 0; i < all.peer_count; i++) {
        if (link_is_full(r, who.account->router, all.peers[i])) return true;
    }
    return false;
}

static void check_waits(struct env_defer *d)
{
    struct router *r = CONTAINER_OF(d, struct router, waits_defer);
    struct list rest;
    list_init(&rest);
    list_splice(&rest, &r->waits);
    /* The first to continue may take all the room, so the waits take turns at being first. */
    if (!list_empty(&rest)) list_push_back(&rest, list_pop_front(&rest));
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
    if (!list_empty(&r->waits)) env_defer(r->o.env, &r->waits_defer);
}

static void poll_links(struct env_timer *t)
{
    struct router *r = CONTAINER_OF(t, struct router, waits_timer);
    r->polls = false;
    receivers_drained(r);
}

void receivers_init(struct router *r)
{
    list_init(&r->waits);
    r->waits_defer.cb = check_waits;
    env_timer_init(r->o.env, &r->waits_timer, poll_links);
}

void receivers_free(struct router *r)
{
    list_remove(&r->waits_defer.node);
    if (r->o.full != NULL) env_timer_stop(&r->waits_timer);
    LIST_FOREACH (struct account_router, ar, &r->accounts, in_router) {
        void *overdraft = NULL;
        for (size_t at = 0; (overdraft = map_next(&ar->overdrafts, &at)) != NULL;)
            free(overdraft);
        map_free(&ar->overdrafts);
    }
}
