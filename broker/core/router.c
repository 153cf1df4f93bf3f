/* A publish: the cached result of its subject, or a match in the trie, is a set of flat arrays. It
 * is walked while deliver() may do anything, unsubscribing included: results in use are on a list,
 * and router_unsubscribe makes the place of the subscription NULL in each. New subscriptions see
 * only later messages. Peers are told last, each once, with the groups for which they were drawn.
 */
#include "broker/core/router.h"

#include <stdlib.h>

#include "broker/core/router_impl.h"
#include "broker/core/unacked/unacked.h"
#include "store/base/array.h"

/* A queue group that goes to a peer. */
struct router_choice {
    node_id peer;
    uint32_t group;
    bool alone; /* the engine's group, and nobody else gets the message */
};

/* ---- accounts ---- */

static void router_due(struct env_defer *d);

struct router *router_new(const struct router_options *o)
{
    struct router *r = check_alloc(sizeof *r);
    r->o = *o;
    r->random = env_random(o->env) | 1;
    list_init(&r->accounts);
    list_init(&r->in_use);
    list_init(&r->due);
    receivers_init(r);
    r->unacked = unacked_lists_new(o->env, r, router_publish, o->unacked_bytes);
    r->due_defer.cb = router_due;
    return r;
}

static struct account_router *router_of(struct router *r, struct account *a)
{
    if (a->router != NULL) return a->router;
    struct account_router *ar = check_alloc(sizeof *ar);
    ar->account = a;
    subject_trie_init(&ar->trie, env_random(r->o.env));
    ar->cache.seed = ar->watches.seed = env_random(r->o.env);
    list_push_back(&r->accounts, &ar->in_router);
    a->router = ar;
    return ar;
}

void router_free(struct router *r)
{
    if (r == NULL) return;
    CHECK(list_empty(&r->in_use));
    list_remove(&r->due_defer.node);
    receivers_free(r);
    unacked_lists_free(r->unacked);
    LIST_DRAIN (struct account_router, ar, &r->accounts, in_router) {
        subject_cache_free(&ar->cache);
        subject_trie_free(&ar->trie);
        watch_index_free(&ar->watches);
        ar->account->router = NULL;
        free(ar);
    }
    while (r->pool_count != 0)
        matches_free(r->pool[--r->pool_count]);
    free(r->choices);
    free(r->queues);
    free(r->served);
    free(r);
}

/* xorshift64: which member of a group gets a message has to be spread, not secret. */
static uint32_t router_random(struct router *r, uint32_t below)
{
    r->random ^= r->random << 13;
    r->random ^= r->random >> 7;
    r->random ^= r->random << 17;
    return (uint32_t)((r->random >> 32) * below >> 32);
}

/* ---- subscriptions ---- */

static void router_due(struct env_defer *d)
{
    struct router *r = CONTAINER_OF(d, struct router, due_defer);
    struct list now;
    list_init(&now);
    list_splice(&now, &r->due);
    LIST_DRAIN (struct router_watch, w, &now, due)
        w->changed(w);
}

static void watches_due(struct router *r, struct account_router *ar, struct text filter)
{
    watch_index_collect(&ar->watches, filter, &r->due);
    if (!list_empty(&r->due)) env_defer(r->o.env, &r->due_defer);
}

void router_on_changed(struct router *r,
                       void (*changed)(void *ctx, struct account *a, struct text subject),
                       void *ctx)
{
    r->changed = changed;
    r->changed_ctx = ctx;
}

void router_touch(struct router *r, struct account *a, struct text subject)
{
    if (a->router == NULL) return;
    if (r->changed != NULL && a->imports != NULL) r->changed(r->changed_ctx, a, subject);
    watches_due(r, a->router, subject);
}

static void router_changed(struct router *r, struct account_router *ar, struct text subject)
{
    subject_cache_changed(&ar->cache, subject);
    router_touch(r, ar->account, subject);
}

static void router_tell(struct router *r, struct sub *s, uint32_t before, uint32_t after)
{
    if (r->o.interest == NULL || before == after) return;
    if (s->queue.bytes == 0 && before != 0 && after != 0) return;
    struct text queue = s->kind == SUB_ENGINE ? ROUTER_ENGINE : s->queue;
    r->o.interest(r->o.ctx, s->account, s->subject, queue, after);
}

static uint32_t router_told(const struct trie_bag *bag, const struct sub *s)
{
    return s->kind == SUB_ENGINE ? bag->engine : bag->clients;
}

void router_subscribe(struct router *r, struct sub *s)
{
    struct account_router *ar = router_of(r, s->account);
    struct trie_bag *bag = subject_trie_bag(&ar->trie, s->subject, s->queue);
    uint32_t before = router_told(bag, s);
    subject_trie_add(&ar->trie, bag, s);
    s->account->subs += s->kind == SUB_CLIENT;
    ar->passers += s->interest != NULL;
    router_changed(r, ar, s->subject);
    router_tell(r, s, before, router_told(bag, s));
    if (s->account->leaf != NULL) s->account->leaf->subscribed(s->account->leaf, s, 1);
}

uint64_t router_account_bytes(const struct account *a)
{
    const struct account_router *ar = a->router;
    return ar == NULL ? 0 : ar->trie.bytes;
}

static void matches_forget(struct matches *m, const struct sub *s)
{
    for (size_t i = 0; i < m->sub_count; i++) {
        if (m->subs[i] == s) m->subs[i] = NULL;
    }
    for (size_t i = 0; i < m->member_count; i++) {
        if (m->members[i] == s) m->members[i] = NULL;
    }
}

void router_unsubscribe(struct router *r, struct sub *s)
{
    if (s->trie == NULL) return;
    struct account_router *ar = router_of(r, s->account);
    struct trie_bag *bag = s->trie;
    uint32_t before = router_told(bag, s), after = before - (s->kind != SUB_INTERNAL);
    subject_trie_remove(&ar->trie, s);
    s->account->subs -= s->kind == SUB_CLIENT;
    ar->passers -= s->interest != NULL;
    LIST_FOREACH (struct matches, matches, &r->in_use, in_use) {
        matches_forget(matches, s);
    }
    router_changed(r, ar, s->subject);
    router_tell(r, s, before, after);
    if (s->account->leaf != NULL) s->account->leaf->subscribed(s->account->leaf, s, -1);
}

/* ---- publishing ---- */

/* Enters a result into the list of those in use; router_leave is its other half. A result that is
 * being walked already, by a delivery further up, isn't shared: its place on the list is taken. */
struct matches *router_enter(struct router *r, struct account_router *ar, struct text subject)
{
    uint64_t hash = map_hash(ar->cache.seed, subject);
    struct matches *m = subject_cache_get(&ar->cache, hash, subject);
    ar->match_count++;
    if (m == NULL || list_linked(&m->in_use)) {
        bool keep = m == NULL && subject_cache_wants(&r->sightings, hash);
        m = keep || r->pool_count == 0 ? matches_new() : r->pool[--r->pool_count];
        subject_trie_match(&ar->trie, subject, m);
        if (keep) subject_cache_put(&ar->cache, hash, subject, m);
    }
    m->refs++;
    list_push_front(&r->in_use, &m->in_use);
    return m;
}

void router_leave(struct router *r, struct matches *m)
{
    list_remove(&m->in_use);
    if (m->refs == 1 && r->pool_count < ROUTER_POOL_MAX) {
        m->refs = 0;
        matches_clear(m);
        r->pool[r->pool_count++] = m;
        return;
    }
    subject_cache_release(m);
}

/* Each node has its own: what peers relay isn't for it. */
static bool sub_hidden(const struct sub *s)
{
    return s->kind == SUB_INTERNAL || s->kind == SUB_ENGINE;
}

struct unacked_lists *router_unacked(const struct router *r)
{
    return r->unacked;
}

/* A connection offers itself as the worker, and an import passes the search on. */
static bool offer(struct sub *s, const struct message *msg)
{
    if (msg->search == NULL || s->conn != NULL || s->interest != NULL) return s->deliver(s, msg);
    bool delivered = s->deliver(s, msg);
    msg->search->taken |= delivered;
    return delivered;
}

static size_t router_plain(struct matches *m, const struct message *msg, bool routed)
{
    size_t delivered = 0;
    for (size_t i = 0; i < m->sub_count; i++) {
        struct sub *s = m->subs[i];
        if (s == NULL || (routed && sub_hidden(s))) continue;
        if (offer(s, msg)) delivered++;
    }
    return delivered;
}

static size_t
router_plain_inbound(struct matches *m, const struct message *msg, const struct router_inbound *in)
{
    size_t delivered = 0;
    for (size_t i = 0; i < m->sub_count; i++) {
        struct sub *s = m->subs[i];
        if (s != NULL && s->deliver_inbound != NULL) {
            delivered += s->deliver_inbound(s, msg, in);
        } else if (s != NULL && (in->shared || !sub_hidden(s))) {
            delivered += offer(s, msg);
        }
    }
    return delivered;
}

/* One member of the group that takes it, beginning anywhere. */
static bool router_member(struct router *r,
                          struct matches *m,
                          const struct match_group *g,
                          const struct message *msg,
                          bool routed)
{
    if (g->member_count == 0) return false;
    uint32_t at = router_random(r, g->member_count), first = g->member_first;
    for (uint32_t i = 0; msg->member != 0 && i < g->member_count; i++) {
        struct sub *s = m->members[first + i];
        if (s != NULL && s->key == msg->member && offer(s, msg)) return true;
    }
    /* A consumer's delivery first tries the members that have room, and then all. */
    uint32_t choosy = msg->deliver.bytes != 0 ? g->member_count : 0;
    for (uint32_t i = 0; i < choosy + g->member_count; i++) {
        struct sub *s = m->members[first + at];
        if (++at == g->member_count) at = 0;
        if (s == NULL || (routed && sub_hidden(s))) continue;
        if (choosy != 0 && (i < choosy) != (s->has_room == NULL || s->has_room(s))) continue;
        if (offer(s, msg)) return true;
    }
    return false;
}

/* The same engine as long as it is there: what a client sends stays in order, and finds what it made
 * there. */
static node_id router_deputy(struct router *r, const struct trie_peer *peers, uint32_t count)
{
    if (r->deputy == 0) r->deputy = peers[router_random(r, count)].node;
    for (uint32_t i = 0; i < count; i++) {
        if (peers[i].node == r->deputy) return r->deputy;
    }
    return peers[0].node;
}

static uint32_t peer_members(const struct matches *m, const struct match_group *g)
{
    uint32_t total = 0;
    for (uint32_t i = 0; i < g->peer_count; i++)
        total += m->group_peers[g->peer_first + i].count;
    return total;
}

/* Draws whether one of this node's members is next, by their share of all members. */
static bool router_draws_local(struct router *r,
                               const struct matches *m,
                               const struct match_group *g,
                               const struct message *msg)
{
    if (g->peer_count == 0 || msg->placed) return true;
    if (r->o.stays != NULL && r->o.stays(r->o.ctx, msg)) return true;
    return router_random(r, g->member_count + peer_members(m, g)) < g->member_count;
}

/* A peer, by the number of members that it has. */
static node_id
router_pick_peer(struct router *r, const struct matches *m, const struct match_group *g)
{
    const struct trie_peer *peers = m->group_peers + g->peer_first;
    if (text_equal(g->queue, ROUTER_ENGINE)) return router_deputy(r, peers, g->peer_count);
    uint32_t at = router_random(r, peer_members(m, g));
    for (uint32_t i = 0; i < g->peer_count; i++) {
        if (at < peers[i].count) return peers[i].node;
        at -= peers[i].count;
    }
    return peers[0].node;
}

/* Raises the rank of a peer to that of its members in the group. */
static enum worker_rank rank_in_group(const struct matches *m,
                                      const struct match_group *g,
                                      const struct message *msg,
                                      node_id peer,
                                      enum worker_rank rank)
{
    for (uint32_t i = 0; i < g->peer_count; i++) {
        const struct trie_peer *members = &m->group_peers[g->peer_first + i];
        enum worker_rank theirs = worker_rank_of(msg, members->looks_on, g->queue);
        if (members->node == peer && theirs > rank) rank = theirs;
    }
    return rank;
}

/* All that one peer gets of this message, in one call; its choices are done then. */
static void router_relay(struct router *r,
                         const struct matches *m,
                         const struct message *msg,
                         node_id peer,
                         const struct trie_peer *plain,
                         size_t base)
{
    size_t count = 0;
    enum worker_rank rank = worker_rank_of(msg, plain == NULL || plain->looks_on, (struct text){0});
    ARRAY_ROOM(r->queues, r->queue_max, m->group_count, 4);
    for (size_t i = base; i < r->choice_count; i++) {
        if (r->choices[i].peer != peer) continue;
        const struct match_group *g = &m->groups[r->choices[i].group];
        r->queues[count++] = r->choices[i].alone ? ROUTER_ENGINE_ALONE : g->queue;
        if (msg->search != NULL) rank = rank_in_group(m, g, msg, peer, rank);
        r->choices[i].peer = 0;
    }
    if (msg->search != NULL) worker_offer(msg->search, (struct worker){.rank = rank});
    r->o.relay(r->o.ctx, peer, msg, plain != NULL, r->queues, count);
}

static size_t router_peers(struct router *r,
                           const struct matches *m,
                           const struct message *msg,
                           size_t base,
                           size_t plain)
{
    if (r->o.relay == NULL) return 0;
    size_t delivered = plain;
    for (size_t i = 0; i < plain; i++)
        router_relay(r, m, msg, m->peers[i].node, &m->peers[i], base);
    for (size_t i = base; i < r->choice_count; i++) {
        if (r->choices[i].peer == 0) continue;
        router_relay(r, m, msg, r->choices[i].peer, NULL, base);
        delivered++;
    }
    return delivered;
}

/* What another account asks its own JetStream: an engine here knows, one elsewhere wouldn't. */
static bool overheard(const struct message *msg, struct text queue)
{
    return msg->streamed && text_equal(queue, ROUTER_ENGINE) &&
           text_starts(msg->subject, TEXT("$JS.")) &&
           !text_starts(msg->subject, TEXT("$JS.EVENT."));
}

/* Delivers to a member of the group on this node, and returns true; or chooses a peer. */
static bool router_group(struct router *r,
                         struct matches *m,
                         uint32_t index,
                         const struct message *msg,
                         const struct router_inbound *in)
{
    const struct match_group *g = &m->groups[index];
    bool engine = in != NULL && text_equal(g->queue, ROUTER_ENGINE);
    if (router_is_held(msg, g->queue)) return false;
    if (in != NULL && !(engine ? in->shared : router_inbound_serves(in, g->queue))) return false;
    bool local = in != NULL && in->local && !engine;
    bool here = (local || router_draws_local(r, m, g, msg)) && router_member(r, m, g, msg, false);
    bool there = !here && !local && g->peer_count != 0 && !overheard(msg, g->queue);
    if (there) {
        ARRAY_ROOM(r->choices, r->choice_max, r->choice_count + 1, 16);
        r->choices[r->choice_count++] =
            (struct router_choice){.peer = router_pick_peer(r, m, g), .group = index};
    }
    if ((here || there) && msg->account->leaf != NULL) {
        ARRAY_ROOM(r->served, r->served_max, r->served_count + 1, 16);
        r->served[r->served_count++] = g->queue;
    }
    return here;
}

/* A subscriber may have got the message before, so it only counts. The engine knows what it got. */
static size_t router_again(struct router *r, struct matches *m, const struct message *msg)
{
    size_t delivered = 0;
    for (size_t i = 0; i < m->sub_count; i++) {
        struct sub *s = m->subs[i];
        if (s != NULL) delivered += !sub_hidden(s) || s->deliver(s, msg);
    }
    delivered += m->peer_count + m->group_count;
    router_leave(r, m);
    struct router_node node;
    struct router_ask ask = {.any_queue = true, .out = &node, .max = 1};
    if (delivered == 0 && msg->account->leaf != NULL)
        msg->account->leaf->ask(msg->account->leaf, message_route(msg), &ask);
    return delivered + ask.count;
}

size_t router_publish(struct router *r, const struct message *msg)
{
    return router_publish_inbound(r, msg, NULL);
}

size_t
router_publish_inbound(struct router *r, const struct message *msg, const struct router_inbound *in)
{
    struct account_router *ar = msg->account->router;
    if (ar == NULL) return 0;
    struct matches *m = router_enter(r, ar, message_route(msg));
    if (msg->again) return router_again(r, m, msg);
    size_t base = r->choice_count, served = r->served_count;
    size_t peers = in != NULL && in->local ? 0 : m->peer_count;
    size_t delivered = in != NULL ? router_plain_inbound(m, msg, in) : router_plain(m, msg, false);
    for (uint32_t i = 0; i < m->group_count; i++)
        delivered += router_group(r, m, i, msg, in);
    if (msg->account->leaf != NULL) {
        const struct router_outcome outcome = {
            .inbound = in,
            .served = r->served_count == served ? NULL : r->served + served,
            .served_count = r->served_count - served,
            .taken = delivered + peers != 0 || r->choice_count != base};
        delivered += msg->account->leaf->publish(msg->account->leaf, msg, &outcome);
        r->served_count = served;
    }
    if (delivered + peers == 0 && r->choice_count == base + 1 && (in == NULL || in->alone)) {
        struct router_choice *only = &r->choices[base];
        only->alone = text_equal(m->groups[only->group].queue, ROUTER_ENGINE);
    }
    if (peers != 0 || r->choice_count != base) delivered += router_peers(r, m, msg, base, peers);
    r->choice_count = base;
    router_leave(r, m);
    ar->fanout_sum += delivered;
    if (delivered > ar->fanout_max) ar->fanout_max = delivered;
    if (delivered == 0 && r->unheard != NULL && router_for_inbox(msg))
        r->unheard(r->unheard_ctx, msg);
    return delivered;
}

bool router_for_inbox(const struct message *m)
{
    return m->answer && m->reply.bytes == 0 && text_starts(m->subject, TEXT("_INBOX"));
}

void router_on_unheard(struct router *r,
                       void (*unheard)(void *ctx, const struct message *m),
                       void *ctx)
{
    r->unheard = unheard;
    r->unheard_ctx = ctx;
}

void router_publish_local(struct router *r,
                          const struct message *msg,
                          bool plain,
                          const struct text *queues,
                          size_t count)
{
    struct account_router *ar = msg->account->router;
    if (ar == NULL) return;
    struct matches *m = router_enter(r, ar, message_route(msg));
    if (plain) (void)router_plain(m, msg, true);
    for (size_t i = 0; i < count; i++) {
        const struct match_group *g = matches_find(m, queues[i]);
        if (g == NULL || router_member(r, m, g, msg, true)) continue;
        /* This cannot circle: the next node learns that there is no member here before it gets the
         * message (cluster/relay.c). A member that merely refuses would still be announced. */
        if (g->member_count == 0 && g->peer_count != 0 && !router_for_engine(g->queue))
            r->o.relay(r->o.ctx, router_pick_peer(r, m, g), msg, false, &g->queue, 1);
    }
    router_leave(r, m);
}

/* ---- clients of nodes without JetStream ---- */

bool router_publish_engine(struct router *r, const struct message *msg)
{
    struct account_router *ar = msg->account->router;
    if (ar == NULL) return false;
    struct matches *m = router_enter(r, ar, message_route(msg));
    bool taken = false;
    for (size_t i = 0; i < m->sub_count; i++) {
        struct sub *s = m->subs[i];
        if (s != NULL && s->kind == SUB_ENGINE) taken |= s->deliver(s, msg);
    }
    router_leave(r, m);
    return taken;
}

bool router_ask_engine(struct router *r, const struct message *msg)
{
    struct account_router *ar = msg->account->router;
    if (ar == NULL) return false;
    /* Every engine has this one in each account. */
    const struct trie_bag *api = subject_trie_find(&ar->trie, TEXT("$JS.API.>"), ROUTER_ENGINE);
    if (api == NULL || api->peer_count == 0) return false;
    const struct text queue = ROUTER_ENGINE_ALONE;
    r->o.relay(r->o.ctx, router_deputy(r, api->peers, api->peer_count), msg, false, &queue, 1);
    return true;
}

/* ---- peers ---- */

void router_peer_interest(struct router *r,
                          node_id peer,
                          struct account *a,
                          struct text subject,
                          struct text queue,
                          uint32_t count)
{
    struct account_router *ar = router_of(r, a);
    struct trie_bag *bag = count != 0 ? subject_trie_bag(&ar->trie, subject, queue)
                                      : subject_trie_find(&ar->trie, subject, queue);
    if (bag == NULL) return;
    if (subject_trie_peer(&ar->trie, bag, peer, count)) router_changed(r, ar, subject);
}

void router_peer_gone(struct router *r, node_id peer)
{
    if (r->deputy == peer) r->deputy = 0;
    LIST_FOREACH (struct account_router, ar, &r->accounts, in_router) {
        subject_trie_peer_gone(&ar->trie, peer);
        subject_cache_drop_all(&ar->cache);
        watches_due(r, ar, TEXT(">"));
    }
}

void router_interest_each(struct router *r,
                          void (*each)(void *ctx,
                                       struct account *a,
                                       struct text subject,
                                       struct text queue,
                                       uint32_t count),
                          void *ctx)
{
    LIST_FOREACH (struct account_router, ar, &r->accounts, in_router) {
        LIST_FOREACH (struct trie_node, n, &ar->trie.nodes, in_trie) {
            if (n->plain.clients != 0) {
                each(ctx, ar->account, n->plain.subs[0]->subject, (struct text){0}, 1);
            }
            if (n->plain.engine != 0)
                each(ctx, ar->account, n->plain.subs[0]->subject, ROUTER_ENGINE, 1);
            LIST_FOREACH (struct trie_bag, bag, &n->groups, in_node) {
                if (bag->clients == 0) continue;
                each(ctx, ar->account, bag->subs[0]->subject, bag->queue, bag->clients);
            }
        }
    }
}

/* ---- watches ---- */

void router_watch(struct router *r, struct router_watch *w)
{
    struct account_router *ar = router_of(r, w->account);
    w->due = (struct list_node){0};
    watch_index_add(&ar->watches, w);
}

void router_unwatch(struct router *r, struct router_watch *w)
{
    if (list_linked(&w->node)) watch_index_remove(&router_of(r, w->account)->watches, w);
    list_remove(&w->due);
}

bool router_watched(const struct account *a, struct text subject)
{
    struct account_router *ar = a->router;
    return ar != NULL && watch_index_has(&ar->watches, subject);
}

struct subject_trie *router_attach_leaf(struct router *r, struct account *a, struct router_leaf *l)
{
    a->leaf = l;
    return &router_of(r, a)->trie;
}

/* ---- for operators ---- */

void router_stats(const struct router *r, struct router_stats *out)
{
    *out = (struct router_stats){0};
    uint64_t fanout = 0;
    LIST_FOREACH (const struct account_router, ar, &r->accounts, in_router) {
        out->subs += ar->account->subs;
        out->cached += ar->cache.count;
        out->inserts += ar->trie.insert_count;
        out->removes += ar->trie.remove_count;
        out->matches += ar->match_count;
        out->cache_hits += ar->cache.hits;
        out->watches_compared += ar->watches.compared;
        if (ar->fanout_max > out->max_fanout) out->max_fanout = ar->fanout_max;
        fanout += ar->fanout_sum;
    }
    if (out->matches != 0) out->avg_fanout = (double)fanout / (double)out->matches;
}
