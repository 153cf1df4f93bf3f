/* leaf_route.c - chooses the links that a message goes to, after the router has served this
 * cluster.
 *
 * The node that routes a message first decides for the links of all nodes, and names each link in
 * what it relays to a peer. So a peer decides nothing again, and no link gets two copies. */
#include <stdio.h>

#include "broker/core/trace.h"
#include "broker/js/stream/schedule.h"
#include "broker/leaf/leaf_impl.h"
#include "store/base/array.h"

/* One message's choice. No callback runs while it is made. */
struct choice {
    struct leaf_account *account;
    const struct message *m;
    struct text route;
    const struct router_outcome *outcome;
    const struct leaf_path *origin; /* The link that it came by; NULL: none. */
    bool stays;                     /* Only links that pass JetStream may carry it. */
    bool engine;                    /* A node of this cluster runs JetStream, and gets it. */
};

/* The result is valid until the next call, or the next change of interest. */
static const struct matches *match(struct leaf_account *la, struct text subject)
{
    uint64_t hash = map_hash(la->cache.seed, subject);
    struct matches *m = subject_cache_get(&la->cache, hash, subject);
    if (m != NULL) return m;
    bool keep = subject_cache_wants(&la->leaf->sightings, hash);
    m = keep ? matches_new() : la->matches;
    matches_clear(m);
    subject_trie_match(&la->trie, subject, m);
    if (keep) subject_cache_put(&la->cache, hash, subject, m);
    return m;
}

/* An import makes a message new to the cluster that it came from, but only a hub sends it back. If
 * both sides did, imports in opposite directions would pass it around for ever. */
static bool turns_back(const struct choice *c, const struct leaf_path *p)
{
    if (c->origin == NULL) return false;
    bool same = p->cluster == c->origin->cluster;
    if (c->m->imported) return same && (p->to_hub || c->origin->to_hub);
    return same || (p->to_hub && c->origin->to_hub);
}

/* Returns whether an import takes the message from one hub to another. One node does that for the
 * whole cluster, and for all queue groups (leaf_announce.c, `beyond`). */
static bool joins_hubs(const struct choice *c, const struct leaf_path *p)
{
    return c->outcome->inbound != NULL && c->origin != NULL && c->origin->to_hub && p->to_hub;
}

static bool may_take(const struct choice *c, const struct leaf_path *p, struct text queue)
{
    const struct router_inbound *in = c->outcome->inbound;
    if (p->gone || p->shadowed || turns_back(c, p)) return false;
    if (joins_hubs(c, p)) {
        if (!in->shared) return false;
    } else if (in != NULL) {
        if (in->local && p->link == NULL) return false;
        if (queue.bytes != 0 && !router_inbound_serves(in, queue)) return false;
    }
    if (c->stays && (!p->passes_js || (p->to_hub && c->engine))) return false;
    return p->link == NULL || leaf_may_send(p->link, c->route, queue);
}

static struct leaf_target *target_of(struct leaf *l, struct leaf_path *p)
{
    if (p->round == l->round) return &l->targets[p->target];
    size_t before = l->target_max;
    ARRAY_ROOM(l->targets, l->target_max, l->target_count + 1, 4);
    for (size_t i = before; i < l->target_max; i++)
        writer_init(&l->targets[i].groups, 64);
    p->round = l->round;
    p->target = l->target_count++;
    struct leaf_target *t = &l->targets[p->target];
    t->path = p;
    t->groups.bytes = 0;
    t->listens = false;
    return t;
}

static bool is_served(const struct router_outcome *outcome, struct text queue)
{
    for (size_t i = 0; i < outcome->served_count; i++) {
        if (text_equal(outcome->served[i], queue)) return true;
    }
    return false;
}

/* Draws a link in proportion to its members. `here`: only among this node's links. */
static struct leaf_path *
draw(const struct choice *c, const struct matches *m, const struct match_group *g, bool here)
{
    struct leaf_path *drawn = NULL;
    uint64_t total = 0;
    for (uint32_t i = 0; i < g->member_count; i++) {
        const struct leaf_sub *s =
            CONTAINER_OF(m->members[g->member_first + i], struct leaf_sub, sub);
        struct leaf_path *p = s->sub.owner;
        if (router_is_held(c->m, g->queue) && (p->holder != c->m->holder || p->link == NULL))
            continue;
        if ((here && p->link == NULL) || !may_take(c, p, g->queue)) continue;
        total += s->members;
        if (drawn == NULL || env_random(c->account->leaf->env) % total < s->members) drawn = p;
    }
    return drawn;
}

static void choose_groups(const struct choice *c, const struct matches *m)
{
    for (const struct match_group *g = m->groups; g != NULL && g < m->groups + m->group_count;
         g++) {
        if (is_served(c->outcome, g->queue)) continue;
        struct leaf_path *p = c->m->placed ? draw(c, m, g, true) : NULL;
        if (p == NULL) p = draw(c, m, g, false);
        if (p == NULL) continue;
        struct leaf_target *t = target_of(c->account->leaf, p);
        for (uint32_t i = 0; i < g->member_count; i++) {
            const struct sub *member = m->members[g->member_first + i];
            t->listens |= member->owner == p && !member->looks_on;
        }
        struct writer *groups = &t->groups;
        if (groups->bytes + g->queue.bytes >= LEAF_GROUPS_BYTES_MAX) continue;
        if (groups->bytes != 0) writer_u8(groups, ' ');
        writer_put(groups, g->queue.at, g->queue.bytes);
    }
}

/* Returns the path to the Gannet whose JetStream this account uses; NULL: there is none. */
static struct leaf_path *jetstream_hub(const struct leaf_account *la)
{
    if (la->hub_paths == 0) return NULL;
    LIST_FOREACH (struct leaf_path, p, &la->paths, in_account) {
        if (p->to_hub && p->passes_js && !p->gone && !p->shadowed) return p;
    }
    return NULL;
}

/* Returns whether the sender waits for a 503 unless a link finds a subscriber. */
static bool is_alone(const struct choice *c)
{
    const struct sender *from = c->m->from;
    if (c->outcome->taken || c->m->reply.bytes == 0 || from == NULL) return false;
    if (c->outcome->inbound != NULL) return c->outcome->inbound->alone;
    return from->kind == SENDER_CLIENT && from->no_responders;
}

static void choose(const struct choice *c)
{
    struct leaf *l = c->account->leaf;
    size_t first = l->target_count;
    l->round++;
    const struct matches *m = match(c->account, c->route);
    for (size_t i = 0; i < m->sub_count; i++) {
        struct leaf_path *p = m->subs[i]->owner;
        if (p->round == l->round || may_take(c, p, (struct text){0}))
            target_of(l, p)->listens |= !m->subs[i]->looks_on;
    }
    choose_groups(c, m);
    /* The hub's node may not have applied a new stream yet, so only the hub can say "nobody". */
    struct leaf_path *hub =
        l->target_count == first && is_alone(c) ? jetstream_hub(c->account) : NULL;
    if (hub != NULL && hub->link != NULL && hub->link->hello != NULL &&
        may_take(c, hub, (struct text){0}))
        (void)target_of(l, hub);
}

/* The sender of a request that the hub's link forbids learns only that nobody responds. */
static void report_denied(const struct choice *c)
{
    if (c->outcome->taken || c->m->reply.bytes == 0 || c->m->deliver.bytes != 0) return;
    const struct leaf_path *hub = jetstream_hub(c->account);
    if (hub == NULL || hub->link == NULL || turns_back(c, hub) || trace_only(c->m->trace)) return;
    if (!leaf_may_send(hub->link, c->route, (struct text){0}))
        leaf_messages_drop(hub->link, c->route, "the link's permissions deny this request");
}

/* Applies default_js_domain, unless the link to that domain takes $JS.API as it is. */
static struct text
into_default_domain(const struct leaf_account *la, struct text subject, char *room)
{
    const struct text api = TEXT("$JS.API.");
    if (la->default_domain[0] == '\0' || jetstream_hub(la) != NULL) return subject;
    bool bucket = text_starts(subject, TEXT("$KV.")) || text_starts(subject, TEXT("$OBJ."));
    if (!bucket && !text_starts(subject, api)) return subject;
    size_t skip = bucket ? 0 : api.bytes;
    int bytes = snprintf(room, LIMIT_SUBJECT_BYTES, "$JS.%s.API.%.*s", la->default_domain,
                         (int)(subject.bytes - skip), subject.at + skip);
    if (bytes < 0 || (size_t)bytes >= LIMIT_SUBJECT_BYTES) return subject;
    return (struct text){.at = room, .bytes = (size_t)bytes};
}

static void describe_target(struct leaf_message *lm, const struct leaf_target *t)
{
    lm->groups = writer_all(&t->groups);
    lm->only_watched = !t->listens;
}

/* Returns the number of links that got the message. */
static size_t send_targets(struct leaf *l, struct leaf_message *lm, size_t first, bool *to_hub)
{
    size_t end = l->target_count, sent = 0;
    for (size_t i = first; i < end; i++) {
        const struct leaf_path *p = l->targets[i].path;
        *to_hub |= p->to_hub;
        sent += p->link == NULL;
        if (p->link != NULL || lm->m.search == NULL) continue;
        describe_target(lm, &l->targets[i]);
        worker_offer(lm->m.search, leaf_messages_worker(NULL, lm));
    }
    for (size_t i = first; i < end; i++) {
        const struct leaf_path *p = l->targets[i].path;
        if (p == NULL) continue;
        describe_target(lm, &l->targets[i]);
        if (p->link != NULL) {
            sent += leaf_messages_send(p->link, lm);
        } else if (p->traces || !trace_only(lm->m.trace)) {
            leaf_peers_relay(l, lm, i, end);
        }
    }
    l->target_count = first;
    return sent;
}

size_t leaf_route_publish(struct router_leaf *hooks,
                          const struct message *m,
                          const struct router_outcome *outcome)
{
    struct leaf_account *la = CONTAINER_OF(hooks, struct leaf_account, hooks);
    struct leaf *l = la->leaf;
    const struct conn *origin = sender_conn(m->from);
    const struct leaf_link *from = origin == NULL ? NULL : origin->link;
    char room[LIMIT_SUBJECT_BYTES];
    if (list_empty(&la->paths) && !la->has_remote) return 0;
    /* A link does not carry these flags, so the other side would execute an answer whose reply
     * subject a client has chosen, with the link's rights (engine_accounts.c, is_request). */
    if ((m->answer || m->streamed) && leaf_rules_is_request(message_route(m))) return 0;
    /* The other side would check a schedule's subjects only against the rights of the link. */
    if (m->from != NULL && m->from->kind == SENDER_CLIENT && schedule_exceeds(m)) return 0;
    struct leaf_message lm = {.m = *m};
    if (la->default_domain != NULL && m->deliver.bytes == 0)
        lm.m.subject = into_default_domain(la, m->subject, room);
    bool engine = (l->o->jetstream && m->account->jetstream) || is_served(outcome, ROUTER_ENGINE);
    const struct choice c = {.account = la,
                             .m = m,
                             .route = message_route(&lm.m),
                             .outcome = outcome,
                             .origin = from == NULL ? NULL : from->path,
                             .stays = !leaf_rules_may_leave(la, message_route(&lm.m)),
                             .engine = engine};
    size_t first = l->target_count;
    choose(&c);
    if (l->target_count == first) report_denied(&c);
    lm.alone = l->target_count == first + 1 && is_alone(&c);
    bool to_hub = from != NULL && from->to_hub;
    size_t sent = send_targets(l, &lm, first, &to_hub);
    if (trace_only(m->trace)) return sent;
    if (to_hub || !la->has_remote || l->extension.unsent == NULL) return sent;
    return sent + l->extension.unsent(l->extension.ctx, m, sent == 0 && !outcome->taken);
}

static bool has_path(struct sub *const *subs, size_t count, const struct leaf_path *p)
{
    for (size_t i = 0; i < count; i++) {
        if (subs[i]->owner == p) return true;
    }
    return false;
}

bool leaf_route_has_twin(const struct leaf_link *link)
{
    LIST_FOREACH (const struct leaf_path, p, &link->path->account->paths, in_account) {
        if (p != link->path && p->site == link->path->site && !p->gone) return true;
    }
    return false;
}

bool leaf_route_listens(const struct leaf_link *link, struct text subject, struct text queue)
{
    const struct matches *m = match(link->path->account, subject);
    if (queue.bytes == 0) return has_path(m->subs, m->sub_count, link->path);
    const struct match_group *g = matches_find(m, queue);
    return g != NULL && has_path(m->members + g->member_first, g->member_count, link->path);
}

static bool has_room(struct leaf_link *link, struct text subject, struct text queue)
{
    if (!buffers_has_room(link->conn)) return false;
    return link->extension == NULL || link->hooks->has_room == NULL ||
           link->hooks->has_room(link, subject, queue);
}

/* Every node must give the same answer, so shadowed paths count too. */
static void
ask_subs(struct router_ask *ask, struct text subject, struct sub *const *subs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct leaf_path *p = subs[i]->owner;
        if (ask->no_onlookers && subs[i]->looks_on) continue;
        if (ask->needs_room && !p->gone && p->link != NULL &&
            !has_room(p->link, subject, subs[i]->queue))
            continue;
        uint32_t members = CONTAINER_OF(subs[i], struct leaf_sub, sub)->members;
        if (!p->gone) router_ask_add_held(ask, p->node, members, p->holder);
    }
}

void leaf_route_ask(struct router_leaf *hooks, struct text subject, struct router_ask *ask)
{
    struct leaf_account *la = CONTAINER_OF(hooks, struct leaf_account, hooks);
    if (ask->exact) {
        const struct trie_bag *bag = subject_trie_find(&la->trie, subject, ask->queue);
        if (bag != NULL) ask_subs(ask, subject, bag->subs, bag->sub_count);
        return;
    }
    const struct matches *m = match(la, subject);
    if (ask->queue.bytes == 0) ask_subs(ask, subject, m->subs, m->sub_count);
    for (size_t i = 0; i < m->group_count; i++) {
        const struct match_group *g = &m->groups[i];
        if (ask->any_queue || text_equal(g->queue, ask->queue))
            ask_subs(ask, subject, m->members + g->member_first, g->member_count);
    }
}
