#include "broker/core/subject_trie.h"

#include <stdlib.h>

#include "store/base/array.h"

#define OVERHEAD_BYTES 112 /* Of a node or a group: its slots in maps and arrays, and malloc's. */

/* ---- nodes and bags ---- */

static size_t node_bytes(const struct trie_node *n)
{
    return sizeof *n + n->token.bytes + OVERHEAD_BYTES;
}

static size_t group_bytes(const struct trie_bag *bag)
{
    return sizeof *bag + sizeof(struct map) + bag->queue.bytes + OVERHEAD_BYTES;
}

static struct text node_key(const void *value)
{
    return ((const struct trie_node *)value)->token;
}

static struct trie_node *
node_new(struct subject_trie *t, struct trie_node *parent, struct text token)
{
    struct trie_node *n = check_alloc(sizeof *n + token.bytes);
    n->parent = parent;
    if (token.bytes != 0) memcpy(n->token_bytes, token.at, token.bytes);
    n->token = (struct text){.at = n->token_bytes, .bytes = token.bytes};
    map_init(&n->children, t->seed, node_key);
    n->plain.node = n;
    list_init(&n->groups);
    list_push_back(&t->nodes, &n->in_trie);
    t->bytes += node_bytes(n);
    return n;
}

static bool bag_is_empty(const struct trie_bag *bag)
{
    return bag->sub_count == 0 && bag->peer_count == 0;
}

static bool node_is_empty(const struct trie_node *n)
{
    return bag_is_empty(&n->plain) && list_empty(&n->groups) && n->children.count == 0 &&
           n->star == NULL && n->rest == NULL;
}

static struct text bag_key(const void *value)
{
    return ((const struct trie_bag *)value)->queue;
}

/* Frees a node that has no queue groups, without a look at its parent. */
static void node_release(struct subject_trie *t, struct trie_node *n)
{
    t->bytes -= node_bytes(n);
    list_remove(&n->in_trie);
    if (n->by_queue != NULL) map_free(n->by_queue);
    free(n->by_queue);
    map_free(&n->children);
    free(n->plain.subs);
    free(n->plain.peers);
    free(n);
}

/* Frees n alone; its parent may be empty then. */
static void node_free(struct subject_trie *t, struct trie_node *n)
{
    struct trie_node *parent = n->parent;
    if (parent->star == n) {
        parent->star = NULL;
    } else if (parent->rest == n) {
        parent->rest = NULL;
    } else {
        map_take(&parent->children, n->token);
    }
    node_release(t, n);
}

static void bag_free(struct subject_trie *t, struct trie_bag *bag)
{
    t->bytes -= group_bytes(bag);
    (void)map_take(bag->node->by_queue, bag->queue);
    list_remove(&bag->in_node);
    free(bag->subs);
    free(bag->peers);
    free(bag);
}

/* A queue's bag goes when it is empty; a plain one is part of its node. */
static void bag_shrink(struct subject_trie *t, struct trie_bag *bag)
{
    if (bag->queue.bytes != 0 && bag_is_empty(bag)) bag_free(t, bag);
}

/* Frees the bag and the nodes above it, as far as they are empty. */
static void bag_prune(struct subject_trie *t, struct trie_bag *bag)
{
    struct trie_node *n = bag->node;
    bag_shrink(t, bag);
    while (n != t->root && node_is_empty(n)) {
        struct trie_node *parent = n->parent;
        node_free(t, n);
        n = parent;
    }
}

static struct trie_bag *node_group(struct trie_node *n, struct text queue)
{
    return n->by_queue == NULL ? NULL : map_get(n->by_queue, queue);
}

static struct trie_bag *
node_group_new(struct subject_trie *t, struct trie_node *n, struct text queue)
{
    if (n->by_queue == NULL) {
        n->by_queue = check_alloc(sizeof *n->by_queue);
        map_init(n->by_queue, t->seed, bag_key);
    }
    struct trie_bag *bag = check_alloc(sizeof *bag + queue.bytes);
    char *name = (char *)(bag + 1);
    memcpy(name, queue.at, queue.bytes);
    bag->queue = (struct text){.at = name, .bytes = queue.bytes};
    bag->node = n;
    list_push_back(&n->groups, &bag->in_node);
    map_put(n->by_queue, bag);
    t->bytes += group_bytes(bag);
    return bag;
}

/* ---- the trie ---- */

void subject_trie_init(struct subject_trie *t, uint64_t seed)
{
    *t = (struct subject_trie){.seed = seed};
    list_init(&t->nodes);
    t->root = node_new(t, NULL, (struct text){0});
}

void subject_trie_free(struct subject_trie *t)
{
    LIST_FOREACH_SAFE (struct trie_node, n, &t->nodes, in_trie) {
        LIST_FOREACH_SAFE (struct trie_bag, bag, &n->groups, in_node)
            bag_free(t, bag);
        node_release(t, n);
    }
    free(t->frontier);
    free(t->frontier_next);
    free(t->found);
    *t = (struct subject_trie){0};
}

static struct trie_node **node_wild_child(struct trie_node *n, struct text token)
{
    if (subject_is_star(token)) return &n->star;
    return subject_is_rest(token) ? &n->rest : NULL;
}

struct trie_bag *subject_trie_bag(struct subject_trie *t, struct text subject, struct text queue)
{
    struct trie_node *n = t->root;
    struct text rest = subject, token;
    while (subject_token(&rest, &token)) {
        struct trie_node **wild = node_wild_child(n, token);
        struct trie_node *child = wild != NULL ? *wild : map_get(&n->children, token);
        if (child == NULL) {
            child = node_new(t, n, token);
            child->looks_on = n->looks_on || (wild != NULL && (n == t->root || n->parent == t->root));
            if (wild != NULL) {
                *wild = child;
            } else {
                map_put(&n->children, child);
            }
        }
        n = child;
    }
    if (queue.bytes == 0) return &n->plain;
    struct trie_bag *bag = node_group(n, queue);
    return bag != NULL ? bag : node_group_new(t, n, queue);
}

struct trie_bag *subject_trie_find(struct subject_trie *t, struct text subject, struct text queue)
{
    struct trie_node *n = t->root;
    struct text rest = subject, token;
    while (subject_token(&rest, &token)) {
        struct trie_node **wild = node_wild_child(n, token);
        n = wild != NULL ? *wild : map_get(&n->children, token);
        if (n == NULL) return NULL;
    }
    return queue.bytes == 0 ? &n->plain : node_group(n, queue);
}

void subject_trie_add(struct subject_trie *t, struct trie_bag *bag, struct sub *s)
{
    CHECK(s->trie == NULL);
    ARRAY_ROOM(bag->subs, bag->sub_max, bag->sub_count + 1, 4);
    s->trie = bag;
    s->looks_on = bag->node->looks_on;
    s->trie_index = bag->sub_count;
    bag->subs[bag->sub_count++] = s;
    bag->engine += s->kind == SUB_ENGINE;
    bag->clients += s->kind == SUB_CLIENT || s->kind == SUB_SYSTEM;
    t->bytes += s->bytes;
    t->sub_count++;
    t->insert_count++;
}

void subject_trie_remove(struct subject_trie *t, struct sub *s)
{
    struct trie_bag *bag = s->trie;
    CHECK(bag->subs[s->trie_index] == s);
    struct sub *last = bag->subs[--bag->sub_count];
    bag->subs[s->trie_index] = last;
    last->trie_index = s->trie_index;
    s->trie = NULL;
    bag->engine -= s->kind == SUB_ENGINE;
    bag->clients -= s->kind == SUB_CLIENT || s->kind == SUB_SYSTEM;
    t->bytes -= s->bytes;
    t->sub_count--;
    t->remove_count++;
    bag_prune(t, bag);
}

static struct trie_peer *bag_peer(struct trie_bag *bag, node_id peer)
{
    for (uint32_t i = 0; i < bag->peer_count; i++) {
        if (bag->peers[i].node == peer) return &bag->peers[i];
    }
    return NULL;
}

bool subject_trie_peer(struct subject_trie *t, struct trie_bag *bag, node_id peer, uint32_t count)
{
    struct trie_peer *p = bag_peer(bag, peer);
    bool changed = p == NULL ? count != 0 : p->count != count;
    if (p == NULL && count != 0) {
        ARRAY_ROOM(bag->peers, bag->peer_max, bag->peer_count + 1, 4);
        bag->peers[bag->peer_count++] = (struct trie_peer){peer, count, bag->node->looks_on};
    } else if (p != NULL && count != 0) {
        p->count = count;
    } else if (p != NULL) {
        *p = bag->peers[--bag->peer_count];
    }
    bag_prune(t, bag);
    return changed;
}

static void node_forget_peer(struct subject_trie *t, struct trie_node *n, node_id peer)
{
    struct trie_peer *p = bag_peer(&n->plain, peer);
    if (p != NULL) *p = n->plain.peers[--n->plain.peer_count];
    LIST_FOREACH_SAFE (struct trie_bag, bag, &n->groups, in_node) {
        p = bag_peer(bag, peer);
        if (p != NULL) *p = bag->peers[--bag->peer_count];
        bag_shrink(t, bag);
    }
}

void subject_trie_peer_gone(struct subject_trie *t, node_id peer)
{
    /* From the end: children come before their parents, and only the node at hand is ever freed. */
    struct list_node *at = t->nodes.head.prev;
    while (at != &t->nodes.head) {
        struct trie_node *n = CONTAINER_OF(at, struct trie_node, in_trie);
        at = at->prev;
        node_forget_peer(t, n, peer);
        if (n != t->root && node_is_empty(n)) node_free(t, n);
    }
}

/* ---- matching ---- */

struct matches *matches_new(void)
{
    return check_alloc(sizeof(struct matches));
}

void matches_free(struct matches *m)
{
    CHECK(m->refs == 0);
    free(m->subs);
    free(m->members);
    free(m->groups);
    free(m->peers);
    free(m->group_peers);
    free(m->names);
    free(m);
}

void matches_clear(struct matches *m)
{
    m->sub_count = m->member_count = m->group_count = 0;
    m->peer_count = m->group_peer_count = m->name_bytes = 0;
}

static void matches_plain(struct matches *m, const struct trie_bag *bag)
{
    ARRAY_ROOM(m->subs, m->sub_max, m->sub_count + bag->sub_count, 1);
    if (bag->sub_count != 0) {
        memcpy(m->subs + m->sub_count, bag->subs, bag->sub_count * sizeof *bag->subs);
        m->sub_count += bag->sub_count;
    }
    for (uint32_t i = 0; i < bag->peer_count; i++) {
        bool known = false;
        for (size_t k = 0; k < m->peer_count && !known; k++) {
            known = m->peers[k].node == bag->peers[i].node;
            if (known) m->peers[k].count += bag->peers[i].count;
            if (known) m->peers[k].looks_on &= bag->peers[i].looks_on;
        }
        if (known) continue;
        ARRAY_ROOM(m->peers, m->peer_max, m->peer_count + 1, 1);
        m->peers[m->peer_count++] = bag->peers[i];
    }
}

static void matches_member_bag(struct matches *m, struct match_group *g, const struct trie_bag *bag)
{
    if (bag->sub_count != 0) {
        ARRAY_ROOM(m->members, m->member_max, m->member_count + bag->sub_count, 4);
        memcpy(m->members + m->member_count, bag->subs, bag->sub_count * sizeof *bag->subs);
        m->member_count += bag->sub_count;
        g->member_count += bag->sub_count;
    }
    for (uint32_t i = 0; i < bag->peer_count; i++) {
        ARRAY_ROOM(m->group_peers, m->group_peer_max, m->group_peer_count + 1, 4);
        m->group_peers[m->group_peer_count++] = bag->peers[i];
        g->peer_count++;
    }
}

static int queue_order(struct text a, struct text b)
{
    if (a.bytes != b.bytes) return a.bytes < b.bytes ? -1 : 1;
    return memcmp(a.at, b.at, a.bytes);
}

static int bag_order(const void *a, const void *b)
{
    return queue_order((*(struct trie_bag *const *)a)->queue,
                       (*(struct trie_bag *const *)b)->queue);
}

/* One group for all bags of the same queue name, wherever in the trie they lie: they are the first
 * ones here. Returns how many. */
static size_t matches_group(struct matches *m, struct trie_bag *const *found, size_t count)
{
    struct text queue = found[0]->queue;
    size_t taken = 0;
    ARRAY_ROOM(m->groups, m->group_max, m->group_count + 1, 4);
    struct match_group g = {.member_first = (uint32_t)m->member_count,
                            .peer_first = (uint32_t)m->group_peer_count};
    for (; taken < count && text_equal(found[taken]->queue, queue); taken++)
        matches_member_bag(m, &g, found[taken]);
    ARRAY_ROOM(m->names, m->name_max, m->name_bytes + queue.bytes, 4);
    memcpy(m->names + m->name_bytes, queue.at, queue.bytes);
    g.queue.bytes = queue.bytes; /* at is set when names stays where it is */
    m->name_bytes += (uint32_t)queue.bytes;
    m->groups[m->group_count++] = g;
    return taken;
}

const struct match_group *matches_find(const struct matches *m, struct text queue)
{
    size_t low = 0, high = m->group_count;
    ARRAY_SEARCH(low, high, middle, queue_order(m->groups[middle].queue, queue) < 0);
    return low < m->group_count && text_equal(m->groups[low].queue, queue) ? &m->groups[low] : NULL;
}

static void trie_collect(struct subject_trie *t,
                         const struct trie_node *n,
                         struct matches *out,
                         size_t *found_count)
{
    matches_plain(out, &n->plain);
    LIST_FOREACH (struct trie_bag, bag, &n->groups, in_node) {
        ARRAY_ROOM(t->found, t->found_max, *found_count + 1, 4);
        t->found[(*found_count)++] = bag;
    }
}

/* Level by level: all nodes that the tokens so far lead to. */
static size_t trie_step(struct subject_trie *t,
                        size_t count,
                        struct text token,
                        struct matches *out,
                        size_t *found_count)
{
    size_t next_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct trie_node *n = t->frontier[i];
        if (n->rest != NULL) trie_collect(t, n->rest, out, found_count);
        ARRAY_ROOM(t->frontier_next, t->frontier_next_max, next_count + 2, 4);
        struct trie_node *child = n->children.count == 0 ? NULL : map_get(&n->children, token);
        if (child != NULL) t->frontier_next[next_count++] = child;
        if (n->star != NULL) t->frontier_next[next_count++] = n->star;
    }
    struct trie_node **nodes = t->frontier;
    size_t nodes_max = t->frontier_max;
    t->frontier = t->frontier_next;
    t->frontier_max = t->frontier_next_max;
    t->frontier_next = nodes;
    t->frontier_next_max = nodes_max;
    return next_count;
}

void subject_trie_match(struct subject_trie *t, struct text subject, struct matches *out)
{
    /* A subject with an empty token is nobody's, not even the full wildcard's. */
    if (subject_has_empty_token(subject)) return;
    size_t found_count = 0, count = 1;
    ARRAY_ROOM(t->frontier, t->frontier_max, 1, 4);
    t->frontier[0] = t->root;
    struct text rest = subject, token;
    while (count != 0 && subject_token(&rest, &token)) {
        count = trie_step(t, count, token, out, &found_count);
    }
    for (size_t i = 0; i < count; i++)
        trie_collect(t, t->frontier[i], out, &found_count);
    if (found_count > 1) qsort(t->found, found_count, sizeof(struct trie_bag *), bag_order);
    for (size_t i = 0; i < found_count;)
        i += matches_group(out, t->found + i, found_count - i);
    char *name = out->names;
    for (size_t i = 0; i < out->group_count; i++) {
        out->groups[i].queue.at = name;
        name += out->groups[i].queue.bytes;
    }
}
