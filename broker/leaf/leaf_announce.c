/* leaf_announce.c - what this node announces on its links with LS+ and LS-.
 *
 * An account has one table of all interest, counted by its source. What a link hears is a function
 * of those counts (members_for), so a link needs no table of its own.
 *
 * A stream's import is not announced itself. It is a feed: the interest of the importing account
 * also counts in the table of the exporting one, under the subjects there. So a push consumer
 * behind the link finds its subscriber, and each node of a spoke gets the messages for its own
 * clients. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/import_subjects.h"
#include "broker/core/imports.h"
#include "broker/leaf/leaf_impl.h"

#define ANNOUNCE_WORK 2
#define MEMBERS_MAX 999999999 /* The other side reads nine digits. */

/* Subscriptions behind links. */
struct share {
    int64_t all;
    int64_t below;  /* Those behind this node's own links to spokes. */
    int64_t beyond; /* Those behind an import and a hub. Other hubs hear of them as shared. */
};
struct counts {
    int64_t own;    /* This node's clients. */
    int64_t shared; /* What every node has: streams, the API, imports and mappings. */
    int64_t peers;  /* The clients of other nodes. */
    struct share links;
    bool returns; /* In a change of `links`: a spoke hears of it even if it is that spoke's own. */
};
struct leaf_feed {
    struct list_node in_importer, in_exporter;
    struct leaf_account *importer, *exporter;
    const struct sub *import;
};
struct wanted {
    struct list_node node;
    struct counts counts;
    struct counts
        direct; /* The part of `counts` that is neither behind a link nor behind an import. */
    struct text key, subject, queue;
    bool inbox; /* See leaf_link.no_inboxes. */
    char bytes[];
};

static struct text wanted_key(const void *value)
{
    return ((const struct wanted *)value)->key;
}

/* ---- what one link hears ---- */

/* A filter for the long form of acks has tokens for the site already. */
static bool needs_site(const struct leaf_link *link, struct text subject)
{
    return !link->passes_js && text_starts(subject, TEXT("$JS.ACK.")) &&
           !import_subjects_is_long_ack(subject);
}

/* Returns whether shared interest has a line of its own on this link. A clustered spoke announces
 * it as a queue group, so that the hub sends each message to one node. Acks carry this site's name.
 */
static bool shared_apart(const struct leaf_link *link, const struct wanted *w)
{
    return (link->to_hub && link->leaf->o->cluster_name != NULL) || needs_site(link, w->subject);
}

static int64_t shared_for(const struct leaf_link *link, const struct counts *n, struct share origin)
{
    return n->shared + (link->to_hub ? n->links.beyond - origin.beyond : 0);
}

/* `origin`: the part of n->links that lies in the cluster which the link leads to. */
static int64_t members_for(const struct leaf_link *link,
                           const struct wanted *w,
                           const struct counts *n,
                           struct share origin)
{
    int64_t members = n->own;
    if (!link->to_hub) members += n->peers;
    if (!shared_apart(link, w)) members += shared_for(link, n, origin);
    bool loop_probe = text_starts(w->subject, TEXT(LEAF_LOOP_PREFIX));
    if (link->isolated && !loop_probe) return members;
    if (link->to_hub && !loop_probe) return members + n->links.below - origin.below;
    return members + n->links.all - origin.all;
}

static struct share origin_of(const struct leaf_link *link, const struct wanted *w)
{
    const struct leaf_path *p = link->path;
    if (w->counts.links.all == 0 && w->counts.links.beyond == 0) return (struct share){0};
    const struct share *origin = map_get_u64(&p->account->shares, map_hash(p->cluster, w->key));
    return origin == NULL ? (struct share){0} : *origin;
}

/* Returns the part of a change that the cluster which it came from does not hear of. */
static struct share withheld(const struct counts *change)
{
    struct share part = change->links;
    if (change->returns) part.all = 0;
    return part;
}

static int64_t members_now(const struct leaf_link *link, const struct wanted *w)
{
    return members_for(link, w, &w->counts, origin_of(link, w));
}

static int64_t shared_now(const struct leaf_link *link, const struct wanted *w)
{
    return shared_for(link, &w->counts, origin_of(link, w));
}

static void
send_line(struct leaf_link *link, struct text subject, struct text queue, int64_t members)
{
    char line[LEAF_KEY_BYTES + LEAF_SITE_BYTES + 32], *to = line;
    (void)text_copy_to(&to, members != 0 ? TEXT("LS+ ") : TEXT("LS- "));
    (void)text_copy_to(&to, subject);
    if (queue.bytes != 0) {
        *to++ = ' ';
        (void)text_copy_to(&to, queue);
    }
    if (queue.bytes != 0 && members != 0) {
        *to++ = ' ';
        to += text_put_u64(to, members < MEMBERS_MAX ? (uint64_t)members : MEMBERS_MAX);
    }
    (void)text_copy_to(&to, TEXT("\r\n"));
    conn_send(link->conn, (struct text){.at = line, .bytes = (size_t)(to - line)});
    if (link->conn->out.bytes > link->leaf->o->max_pending) conn_overrun(link->conn);
}

static void send_members(struct leaf_link *link, const struct wanted *w, int64_t members)
{
    if (leaf_rules_may_announce(link, w->subject, w->queue))
        send_line(link, w->subject, w->queue, members);
}

static void send_shared(struct leaf_link *link, const struct wanted *w)
{
    const struct text ack = TEXT("$JS.ACK.");
    char room[LEAF_ACK_BYTES];
    struct text subject = w->subject, queue = {0};
    if (link->to_hub && link->leaf->o->cluster_name != NULL)
        queue = text_of(link->path->account->group);
    if (needs_site(link, subject)) {
        (void)snprintf(room, sizeof room, "%s%s%.*s", ack.at, link->path->account->site,
                       (int)(subject.bytes - ack.bytes), subject.at + ack.bytes);
        subject = text_of(room);
    }
    if (leaf_rules_may_announce(link, subject, queue))
        send_line(link, subject, queue, shared_now(link, w) != 0);
}

/* A plain subject is announced for its first subscriber and withdrawn with its last. */
static void tell_link(struct leaf_link *link,
                      const struct wanted *w,
                      const struct counts *change,
                      const struct leaf_path *from)
{
    bool early = link->unannounced != NULL; /* The entry itself may not have been sent yet. */
    bool same = from != NULL && from->cluster == link->path->cluster;
    struct share origin = same ? withheld(change) : (struct share){0};
    int64_t seen = members_for(link, w, change, origin);
    if (seen != 0) {
        int64_t members = members_now(link, w);
        if (w->queue.bytes != 0 || members == 0 || members == seen || early)
            send_members(link, w, members);
    }
    seen = shared_for(link, change, origin);
    if (seen == 0 || !shared_apart(link, w)) return;
    int64_t shared = shared_now(link, w);
    if (shared == 0 || shared == seen || early) send_shared(link, w);
}

/* ---- the table ---- */

static struct wanted *wanted_of(struct leaf_account *la, struct text subject, struct text queue)
{
    char room[LEAF_KEY_BYTES];
    struct text key = leaf_key(subject, queue, room);
    struct wanted *w = map_get(&la->wanted_by_key, key);
    if (w != NULL) return w;
    w = check_alloc(sizeof *w + key.bytes);
    char *to = w->bytes;
    w->key = text_copy_to(&to, key);
    w->subject = (struct text){.at = w->bytes, .bytes = subject.bytes};
    w->queue = (struct text){.at = to - queue.bytes, .bytes = queue.bytes};
    w->inbox = queue.bytes == 0 && text_starts(subject, LEAF_INBOX);
    map_put(&la->wanted_by_key, w);
    list_push_back(&la->wanted, &w->node);
    return w;
}

static void share_add(struct leaf_account *la, uint64_t key, struct share change)
{
    struct share *share = map_get_u64(&la->shares, key);
    if (share == NULL) {
        share = check_alloc(sizeof *share);
        map_put_u64(&la->shares, key, share);
    }
    share->all += change.all;
    share->below += change.below;
    share->beyond += change.beyond;
    if (share->all == 0 && share->below == 0 && share->beyond == 0)
        free(map_take_u64(&la->shares, key));
}

static void counts_add(struct counts *n, const struct counts *change)
{
    n->own += change->own;
    n->shared += change->shared;
    n->peers += change->peers;
    n->links.all += change->links.all;
    n->links.below += change->links.below;
    n->links.beyond += change->links.beyond;
}

/* Changes an entry, and frees it if it is then empty. `from`: the path of a change in `links`. */
static void wanted_change(struct leaf_account *la,
                          struct wanted *w,
                          struct counts change,
                          const struct leaf_path *from)
{
    struct counts *n = &w->counts;
    counts_add(n, &change);
    if (from != NULL) share_add(la, map_hash(from->cluster, w->key), withheld(&change));
    bool empty = n->own + n->shared + n->peers + n->links.all + n->links.beyond == 0;
    LIST_FOREACH (struct leaf_link, link, &la->links, in_account) {
        scheduler_count(la->leaf->env, 1);
        if (link->state == LEAF_ACTIVE && !(w->inbox && link->no_inboxes))
            tell_link(link, w, &change, from);
        if (empty && link->unannounced == &w->node) link->unannounced = w->node.next;
    }
    if (!empty) return;
    (void)map_take(&la->wanted_by_key, w->key);
    list_remove(&w->node);
    free(w);
}

/* ---- feeds ---- */

static struct counts path_counts(const struct leaf_path *p, int64_t members)
{
    bool below = !p->to_hub && p->node == p->account->leaf->parts.self;
    return (struct counts){.links = {.all = members, .below = below ? members : 0}};
}

/* Counts interest of the importer in the exporter's table. It follows leaf_route.c, turns_back. */
static void feed_change(const struct leaf_feed *f,
                        struct text subject,
                        struct text queue,
                        struct counts change,
                        const struct leaf_path *from)
{
    char room[LIMIT_SUBJECT_BYTES];
    if (text_starts(subject, TEXT(LEAF_LOOP_PREFIX))) return;
    struct text source = imports_stream_source(f->import, subject, room);
    if (source.bytes == 0) return;
    change.returns = from != NULL && !from->to_hub;
    wanted_change(f->exporter, wanted_of(f->exporter, source, queue), change, from);
    if (from == NULL || !from->to_hub) return;
    const struct counts beyond = {.links = {.beyond = change.links.all}};
    wanted_change(f->exporter, wanted_of(f->exporter, source, (struct text){0}), beyond, from);
}

/* Adds all interest of the importer, or with -1 subtracts it. */
static void feed_count(const struct leaf_feed *f, int64_t sign)
{
    LIST_FOREACH (const struct wanted, w, &f->importer->wanted, node) {
        const struct counts *n = &w->direct;
        const struct counts change = {
            .own = sign * n->own, .shared = sign * n->shared, .peers = sign * n->peers};
        scheduler_count(f->importer->leaf->env, 1);
        if (n->own + n->shared + n->peers != 0) feed_change(f, w->subject, w->queue, change, NULL);
    }
    LIST_FOREACH (const struct leaf_path, p, &f->importer->paths, in_account) {
        LIST_FOREACH (const struct leaf_sub, s, &p->subs, sub.in_conn)
            feed_change(f, s->sub.subject, s->sub.queue, path_counts(p, sign * s->members), p);
    }
}

static void feed_open(struct leaf_account *exporter, const struct sub *import)
{
    struct leaf_feed *f = check_alloc(sizeof *f);
    f->importer = leaf_account_of(exporter->leaf, imports_stream_target(import));
    f->exporter = exporter;
    f->import = import;
    list_push_back(&f->importer->feeds, &f->in_importer);
    list_push_back(&exporter->exported, &f->in_exporter);
    feed_count(f, 1);
}

static void feed_free(struct leaf_feed *f)
{
    list_remove(&f->in_importer);
    list_remove(&f->in_exporter);
    free(f);
}

static void feed_close(struct leaf_account *exporter, const struct sub *import)
{
    LIST_FOREACH (struct leaf_feed, f, &exporter->exported, in_exporter) {
        if (f->import != import) continue;
        feed_count(f, -1);
        feed_free(f);
        return;
    }
}

static void feeds_open(struct leaf_account *la)
{
    LIST_FOREACH (const struct trie_node, n, &la->local->nodes, in_trie) {
        for (uint32_t i = 0; i < n->plain.sub_count; i++) {
            if (imports_stream_target(n->plain.subs[i]) != NULL) feed_open(la, n->plain.subs[i]);
        }
    }
}

/* ---- sources ---- */

/* Counts a change of the account's own interest, here and for the accounts that export to it. */
static void apply(struct leaf_account *la,
                  struct text subject,
                  struct text queue,
                  struct counts change,
                  const struct leaf_path *from)
{
    if (subject.bytes > LIMIT_SUBJECT_BYTES || queue.bytes > LIMIT_SUBJECT_BYTES) return;
    struct wanted *w = wanted_of(la, subject, queue);
    if (from == NULL) counts_add(&w->direct, &change);
    wanted_change(la, w, change, from);
    LIST_FOREACH (const struct leaf_feed, f, &la->feeds, in_importer)
        feed_change(f, subject, queue, change, from);
}

void leaf_announce_sub(struct router_leaf *hooks, const struct sub *s, int change)
{
    struct leaf_account *la = CONTAINER_OF(hooks, struct leaf_account, hooks);
    const struct leaf_extension *x = &la->leaf->extension;
    bool shared = s->kind == SUB_INTERNAL || s->kind == SUB_ENGINE;
    if (s->conn != NULL && x->subscribed != NULL) x->subscribed(x->ctx, s, change);
    if (imports_stream_target(s) != NULL) {
        if (la->has_had_link) (change > 0 ? feed_open : feed_close)(la, s);
        return;
    }
    /* Each server answers such requests about its own connections and data. */
    if (s->kind == SUB_INTERNAL && text_starts(s->subject, TEXT("$SYS.REQ."))) return;
    apply(la, s->subject, s->queue,
          shared ? (struct counts){.shared = change} : (struct counts){.own = change}, NULL);
}

void leaf_announce_path(const struct leaf_path *p, const struct leaf_sub *s, int64_t change)
{
    apply(p->account, s->sub.subject, s->sub.queue, path_counts(p, change), p);
}

/* A node without JetStream sees the engines of its peers as a queue group. */
static void
apply_peer(struct leaf_account *la, struct text subject, struct text queue, int64_t change)
{
    if (change == 0) return;
    if (text_equal(queue, ROUTER_ENGINE)) {
        apply(la, subject, (struct text){0}, (struct counts){.shared = change}, NULL);
    } else if (queue.bytes == 0 || subject_valid_word(queue)) {
        apply(la, subject, queue, (struct counts){.peers = change}, NULL);
    }
}

/* Returns the members that the router has recorded for a peer; for all peers if it is 0. */
static int64_t peer_members(const struct trie_bag *bag, node_id peer)
{
    int64_t members = 0;
    for (uint32_t i = 0; bag != NULL && i < bag->peer_count; i++) {
        if (peer == 0 || bag->peers[i].node == peer) members += bag->peers[i].count;
    }
    return members;
}

void leaf_announce_peer(node_id peer, struct account *a, const struct interest_row *row)
{
    if (a->leaf == NULL) return;
    struct leaf_account *la = CONTAINER_OF(a->leaf, struct leaf_account, hooks);
    int64_t before = peer_members(subject_trie_find(la->local, row->subject, row->queue), peer);
    apply_peer(la, row->subject, row->queue, row->count - before);
}

/* Joins the tokens from the root to the node at the end of `room`. Empty: they don't fit. */
static struct text node_subject(const struct trie_node *n, char *room)
{
    char *end = room + LIMIT_SUBJECT_BYTES + 1, *at = end;
    for (; n->parent != NULL; n = n->parent) {
        if ((size_t)(at - room) < n->token.bytes + 1) return (struct text){0};
        at -= n->token.bytes;
        memcpy(at, n->token.at, n->token.bytes);
        *--at = '.';
    }
    return at == end ? (struct text){0} : (struct text){at + 1, (size_t)(end - at) - 1};
}

static void count_bag(struct leaf_account *la, const struct trie_bag *bag, node_id gone)
{
    char room[LIMIT_SUBJECT_BYTES + 1];
    for (uint32_t i = 0; i < bag->sub_count && gone == 0; i++)
        leaf_announce_sub(&la->hooks, bag->subs[i], 1);
    int64_t members = peer_members(bag, gone);
    struct text subject = members == 0 ? (struct text){0} : node_subject(bag->node, room);
    if (subject.bytes != 0) apply_peer(la, subject, bag->queue, gone == 0 ? members : -members);
}

void leaf_announce_router(struct leaf_account *la, node_id gone)
{
    LIST_FOREACH (const struct trie_node, n, &la->local->nodes, in_trie) {
        count_bag(la, &n->plain, gone);
        LIST_FOREACH (struct trie_bag, bag, &n->groups, in_node)
            count_bag(la, bag, gone);
    }
}

static void count_mapped(struct leaf_account *la, struct text subjects, int change)
{
    while (subjects.bytes != 0)
        apply(la, text_cut(&subjects, ' '), (struct text){0}, (struct counts){.shared = change},
              NULL);
}

void leaf_announce_mappings(struct leaf_account *la)
{
    const struct account_links *links = &la->account->links;
    struct writer before = la->mapped;
    writer_init(&la->mapped, 64);
    for (size_t i = 0; i < links->mapping_count; i++) {
        writer_put(&la->mapped, links->mappings[i].from, strlen(links->mappings[i].from));
        writer_u8(&la->mapped, ' ');
    }
    count_mapped(la, writer_all(&la->mapped), 1);
    count_mapped(la, writer_all(&before), -1);
    writer_free(&before);
}

void leaf_announce_open(struct leaf_account *la)
{
    list_init(&la->wanted);
    list_init(&la->feeds);
    list_init(&la->exported);
    map_init(&la->wanted_by_key, env_random(la->leaf->env), wanted_key);
    map_init(&la->shares, env_random(la->leaf->env), NULL);
    leaf_announce_router(la, 0);
    leaf_announce_mappings(la);
}

void leaf_announce_close(struct leaf_account *la)
{
    size_t slot = 0;
    for (void *share; (share = map_next(&la->shares, &slot)) != NULL;)
        free(share);
    LIST_DRAIN (struct leaf_feed, f, &la->feeds, in_importer)
        feed_free(f);
    LIST_DRAIN (struct leaf_feed, f, &la->exported, in_exporter)
        feed_free(f);
    LIST_DRAIN (struct wanted, wanted, &la->wanted, node)
        free(wanted);
    map_free(&la->wanted_by_key);
    map_free(&la->shares);
    writer_free(&la->mapped);
}

/* ---- a new link ---- */

void leaf_announce_prepare(struct leaf_account *la)
{
    if (la->has_had_link) return;
    la->has_had_link = true;
    feeds_open(la);
}

/* Returns false when all entries have been sent. */
static bool announce_next(struct leaf_link *link)
{
    if (link->state != LEAF_ACTIVE || link->unannounced == &link->path->account->wanted.head) {
        link->unannounced = NULL;
        return false;
    }
    const struct wanted *w = CONTAINER_OF(link->unannounced, struct wanted, node);
    link->unannounced = w->node.next;
    if (w->inbox && link->no_inboxes) return true;
    int64_t members = members_now(link, w);
    if (members != 0) send_members(link, w, members);
    if (shared_apart(link, w) && shared_now(link, w) != 0) send_shared(link, w);
    return true;
}

void leaf_announce_step(struct scheduler_task *task, struct list_node *item)
{
    struct leaf_link *link = CONTAINER_OF(item, struct leaf_link, in_announcing);
    while (announce_next(link)) {
        if (scheduler_spend(task->env, ANNOUNCE_WORK)) continue;
        scheduler_push(task, item);
        return;
    }
}

void leaf_announce_start(struct leaf_link *link, bool at_once)
{
    struct leaf *l = link->leaf;
    struct leaf_account *la = link->path->account;
    /* A lone server with one remote and no listener cannot be part of a loop. */
    if (l->o->leaf.host != NULL || l->o->cluster_name != NULL || l->o->leaf.remote_count > 1)
        send_line(link, text_of(la->loop_subject), (struct text){0}, 1);
    link->unannounced = la->wanted.head.next;
    while (at_once && announce_next(link))
        scheduler_count(l->env, ANNOUNCE_WORK);
    if (!at_once) leaf_announce_step(&l->announcing, &link->in_announcing);
}

void leaf_announce_inboxes(struct leaf_link *link)
{
    if (!link->no_inboxes) return;
    link->no_inboxes = false;
    if (link->state != LEAF_ACTIVE) return;
    link->unannounced = link->path->account->wanted.head.next;
    scheduler_push(&link->leaf->announcing, &link->in_announcing);
}
