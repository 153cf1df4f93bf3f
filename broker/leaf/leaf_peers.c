/* leaf_peers.c - tells the other nodes of this cluster about links, and relays messages for them.
 *
 * This uses the frames for interest and relayed messages, with names that begin with a blank. No
 * client can use such a name, and a release without leaf links ignores it.
 *
 *   subject of a row   its queue                    its count
 *   " link ID"         "FLAGS CLUSTER SITE"         1: the link is active; 0: it has ended
 *   " sub ID"          "subject" or "subject group" the members behind the link
 *   " leaf urls"       "host:port,..."              1
 *
 * A relayed message names each link as a queue group " link ID ALONE group...". */
#include <stdio.h>
#include <stdlib.h>

#include "broker/client/advertise.h"
#include "broker/leaf/leaf_impl.h"
#include "cluster/relay.h"

#define LINK TEXT(" link ")
#define SUB TEXT(" sub ")
#define URLS TEXT(" leaf urls")

enum { FLAG_TO_HUB = 1, FLAG_PASSES_JS = 2, FLAG_ACCEPTED = 4, FLAG_TRACES = 64, FLAG_HOLDS = 8 };

struct leaf_peer_urls {
    struct list_node node;
    node_id peer;
    char *urls;
};

static bool take_number(struct text *words, uint64_t *out)
{
    return text_to_u64(text_cut(words, ' '), out);
}

/* Removes the prefix and the id after it. False: the text has another form. */
static bool take_id(struct text *t, struct text prefix, uint64_t *id)
{
    if (!text_starts(*t, prefix)) return false;
    *t = (struct text){.at = t->at + prefix.bytes, .bytes = t->bytes - prefix.bytes};
    return take_number(t, id);
}

/* ---- rows out ---- */

static void tell(const struct leaf_path *p, struct text prefix, struct text queue, uint32_t count)
{
    const struct leaf *l = p->account->leaf;
    char subject[32];
    (void)snprintf(subject, sizeof subject, "%s%llu", prefix.at, (unsigned long long)p->id);
    const struct interest_row row = {.account = text_of(p->account->account->name),
                                     .subject = text_of(subject),
                                     .queue = queue,
                                     .count = count};
    l->parts.tell(l->parts.ctx, &row);
}

void leaf_peers_tell_path(const struct leaf_path *p, bool up)
{
    char words[64];
    int flags = (p->to_hub ? FLAG_TO_HUB : 0) | (p->passes_js ? FLAG_PASSES_JS : 0) |
                (p->accepted ? FLAG_ACCEPTED : 0) | FLAG_TRACES | (p->holds ? FLAG_HOLDS : 0);
    (void)snprintf(words, sizeof words, "%d %llu %llu", flags, (unsigned long long)p->cluster,
                   (unsigned long long)p->site);
    tell(p, LINK, text_of(words), up);
}

void leaf_peers_tell_sub(const struct leaf_path *p, const struct leaf_sub *s)
{
    if (permissions_publish(p->account->leaf->o->route_permissions, s->sub.subject))
        tell(p, SUB, s->key, s->members);
}

static void own_urls(const struct leaf *l, struct writer *list)
{
    const struct leaf_options *o = &l->o->leaf;
    writer_init(list, 128);
    if (l->sock != NULL && !o->no_advertise)
        advertise_own(list, "", o->advertise, o->host, l->port);
}

void leaf_peers_tell_urls(struct leaf *l)
{
    struct writer list;
    if (l->port == 0) return;
    own_urls(l, &list);
    const struct interest_row row = {
        .account = TEXT("$G"), .subject = URLS, .queue = writer_all(&list), .count = 1};
    l->parts.tell(l->parts.ctx, &row);
    writer_free(&list);
}

void leaf_peers_tell_all(struct leaf *l)
{
    leaf_peers_tell_urls(l);
    LIST_FOREACH (const struct leaf_link, link, &l->links, in_leaf) {
        if (link->state != LEAF_ACTIVE) continue;
        leaf_peers_tell_path(link->path, true);
        LIST_FOREACH (struct leaf_sub, leaf_sub, &link->path->subs, sub.in_conn)
            leaf_peers_tell_sub(link->path, leaf_sub);
    }
}

/* ---- addresses ---- */

uint64_t leaf_peers_listening(const struct leaf *l)
{
    uint64_t count = 1;
    LIST_FOREACH (const struct leaf_peer_urls, urls, &l->peers, node)
        count++;
    return count;
}

void leaf_peers_write_urls(const struct leaf *l, struct json_out *j)
{
    struct writer own, all;
    if (l->o->leaf.no_advertise) return;
    own_urls(l, &own);
    writer_init(&all, 128);
    advertise_add(&all, writer_all(&own), false);
    LIST_FOREACH (struct leaf_peer_urls, urls, &l->peers, node)
        advertise_add(&all, text_of(urls->urls), false);
    if (all.bytes != 0) json_out_raw(j, "leafnode_urls", writer_all(&all));
    writer_free(&own);
    writer_free(&all);
}

void leaf_peers_forget_urls(struct leaf *l, node_id peer)
{
    LIST_FOREACH_SAFE (struct leaf_peer_urls, u, &l->peers, node) {
        if (peer != 0 && u->peer != peer) continue;
        list_remove(&u->node);
        free(u->urls);
        free(u);
    }
}

static void urls_take(struct leaf *l, node_id peer, struct text urls)
{
    leaf_peers_forget_urls(l, peer);
    struct leaf_peer_urls *u = check_alloc(sizeof *u);
    *u = (struct leaf_peer_urls){.peer = peer, .urls = text_dup(urls)};
    list_push_back(&l->peers, &u->node);
    LIST_FOREACH (const struct leaf_link, link, &l->links, in_leaf) {
        if (link->was_up && !link->dialled) conn_send_info(link->conn);
    }
}

/* ---- rows in ---- */

static void
take_link(struct leaf_account *la, node_id peer, uint64_t id, const struct interest_row *row)
{
    struct leaf_path *known = leaf_path_find(la, peer, id), p = {.node = peer, .id = id};
    struct text words = row->queue;
    uint64_t flags;
    if (known != NULL && row->count == 0) leaf_path_remove(known);
    if (known != NULL || row->count == 0) return;
    if (!take_number(&words, &flags) || !take_number(&words, &p.cluster) ||
        !take_number(&words, &p.site))
        return;
    p.to_hub = (flags & FLAG_TO_HUB) != 0;
    p.passes_js = (flags & FLAG_PASSES_JS) != 0;
    p.traces = (flags & FLAG_TRACES) != 0;
    p.accepted = (flags & FLAG_ACCEPTED) != 0;
    p.holds = (flags & FLAG_HOLDS) != 0;
    (void)leaf_path_add(la, &p);
}

static void
take_sub(struct leaf_account *la, node_id peer, uint64_t id, const struct interest_row *row)
{
    struct leaf_path *p = leaf_path_find(la, peer, id);
    struct text queue = row->queue, subject = text_cut(&queue, ' ');
    if (p == NULL || !subject_valid(subject)) return;
    if (subject.bytes > LIMIT_SUBJECT_BYTES || queue.bytes > LIMIT_SUBJECT_BYTES) return;
    if (permissions_subscribe(la->leaf->o->route_permissions, subject, (struct text){0}, NULL))
        leaf_path_interest(p, subject, queue, row->count);
}

/* A cluster with JetStream must not share $JS.API and acks with a hub, so such links are renewed.
 */
static void take_engine(struct leaf *l)
{
    if (l->peer_engine || l->o->jetstream) return;
    l->peer_engine = true;
    LIST_FOREACH (struct leaf_link, link, &l->links, in_leaf) {
        if (link->dialled && link->passes_js)
            leaf_link_end(link, CLOSE_LINK_REFUSED, "the leaf's cluster has its own JetStream");
    }
}

void leaf_peers_row(struct leaf *l, node_id peer, struct account *a, const struct interest_row *row)
{
    struct text subject = row->subject;
    uint64_t id;
    if (text_equal(row->queue, ROUTER_ENGINE)) take_engine(l);
    if (text_equal(subject, URLS)) {
        urls_take(l, peer, row->queue);
    } else if (take_id(&subject, LINK, &id)) {
        take_link(leaf_account_of(l, a), peer, id, row);
    } else if (take_id(&subject, SUB, &id)) {
        take_sub(leaf_account_of(l, a), peer, id, row);
    }
}

void leaf_peers_forget(struct leaf *l, node_id peer)
{
    leaf_peers_forget_urls(l, peer);
    LIST_FOREACH (struct leaf_account, la, &l->accounts, in_leaf) {
        leaf_announce_router(la, peer);
        LIST_FOREACH (struct leaf_path, p, &la->paths, in_account) {
            if (p->node == peer) leaf_path_remove(p);
        }
    }
}

/* ---- messages ---- */

/* Puts the link's name before the target's groups, and returns the whole. */
static struct text target_name(struct leaf_target *t, bool alone)
{
    char head[48], *to = head;
    (void)text_copy_to(&to, LINK);
    to += text_put_u64(to, t->path->id);
    (void)text_copy_to(&to, alone ? TEXT(" 1 ") : TEXT(" 0 "));
    size_t head_bytes = (size_t)(to - head), bytes = t->groups.bytes;
    (void)writer_room(&t->groups, head_bytes);
    memmove(t->groups.base + head_bytes, t->groups.base, bytes);
    memcpy(t->groups.base, head, head_bytes);
    return writer_all(&t->groups);
}

void leaf_peers_relay(struct leaf *l, const struct leaf_message *lm, size_t first, size_t end)
{
    struct text names[RELAY_QUEUES_MAX];
    size_t count = 0;
    node_id peer = l->targets[first].path->node;
    for (size_t i = first; i < end && count < ARRAY_COUNT(names); i++) {
        struct leaf_target *t = &l->targets[i];
        if (t->path == NULL || t->path->node != peer) continue;
        names[count++] = target_name(t, lm->alone);
        t->path = NULL;
    }
    l->parts.relay(l->parts.ctx, peer, &lm->m, false, names, count);
}

void leaf_peers_relayed(struct leaf *l,
                        const struct message *m,
                        const struct text *queues,
                        size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct leaf_message lm = {.m = *m, .groups = queues[i]};
        uint64_t id, alone;
        if (!take_id(&lm.groups, LINK, &id) || !take_number(&lm.groups, &alone)) continue;
        const struct leaf_path *p =
            leaf_path_find(leaf_account_of(l, m->account), l->parts.self, id);
        struct text groups = lm.groups;
        lm.alone = alone != 0;
        if (p != NULL && leaf_may_send(p->link, message_route(m), text_cut(&groups, ' ')))
            (void)leaf_messages_send(p->link, &lm);
    }
}
