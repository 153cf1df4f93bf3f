/* leaf_paths.c - the active links of the whole cluster in one account, and the interest behind
 * each. That interest has a trie of its own, apart from the router's. */
#include <stdlib.h>

#include "broker/leaf/leaf_impl.h"
#include "store/base/bug.h"

#define SUB_WORK 4
#define ANNOUNCED_BYTES 320 /* The entries for a subject in leaf_announce.c. */

static struct text sub_key(const void *value)
{
    return ((const struct leaf_sub *)value)->key;
}

static uint64_t path_key(node_id node, uint64_t id)
{
    return map_hash(node, (struct text){.at = (const char *)&id, .bytes = sizeof id});
}

struct leaf_path *leaf_path_find(const struct leaf_account *la, node_id node, uint64_t id)
{
    return map_get_u64(&la->by_id, path_key(node, id));
}

/* All links to one hub carry the same interest, and so do those that a hub's nodes have dialled to
 * one spoke. */
static bool has_twins(const struct leaf_path *p)
{
    return p->to_hub || !p->accepted;
}

/* A message takes one of those links: this node's own, or else the oldest one of a peer. */
static void choose_twin(struct leaf_account *la, uint64_t site)
{
    struct leaf_path *chosen = NULL;
    LIST_FOREACH (struct leaf_path, p, &la->paths, in_account) {
        if (!has_twins(p) || p->site != site || p->gone) continue;
        p->shadowed = !BUG(LEAF_EVERY_PATH);
        if (chosen == NULL || (p->link != NULL && chosen->link == NULL)) chosen = p;
    }
    if (chosen != NULL) chosen->shadowed = false;
}

/* A front uses one link, so a peer's path to it means that it is switching nodes. Until this node's
 * own link is removed, a copy by way of the peer could reach the front as a second answer. */
static void choose_front_path(struct leaf_account *la, uint64_t site)
{
    bool own = false;
    LIST_FOREACH (const struct leaf_path, p, &la->paths, in_account) {
        own |= p->site == site && p->link != NULL && p->link->standby;
    }
    LIST_FOREACH (struct leaf_path, p, &la->paths, in_account) {
        if (p->site == site && !has_twins(p) && p->link == NULL) p->shadowed = own;
    }
}

uint64_t leaf_path_holder(const struct account *a, uint64_t site)
{
    return map_hash(site, text_of(a->name)) | 1;
}

struct leaf_path *leaf_path_add(struct leaf_account *la, const struct leaf_path *description)
{
    struct leaf_path *p = check_alloc(sizeof *p);
    *p = *description;
    p->account = la;
    p->opened = la->last_opened = env_mono(la->leaf->env);
    p->holder = p->holds ? leaf_path_holder(la->account, p->site) : 0;
    map_init(&p->by_key, env_random(la->leaf->env), sub_key);
    list_init(&p->subs);
    list_push_back(&la->paths, &p->in_account);
    map_put_u64(&la->by_id, path_key(p->node, p->id), p);
    la->hub_paths += p->to_hub;
    (has_twins(p) ? choose_twin : choose_front_path)(la, p->site);
    return p;
}

void leaf_path_close(struct leaf_path *p)
{
    if (p->gone) return;
    p->gone = true;
    p->account->hub_paths -= p->to_hub;
    (void)map_take_u64(&p->account->by_id, path_key(p->node, p->id));
    if (has_twins(p)) choose_twin(p->account, p->site);
}

void leaf_path_remove(struct leaf_path *p)
{
    leaf_path_close(p);
    p->link = NULL;
    if (!has_twins(p)) choose_front_path(p->account, p->site);
    scheduler_push(&p->account->leaf->shedding, &p->in_shedding);
}

/* ---- subscriptions ---- */

static void sub_changed(struct leaf_account *la, const struct leaf_sub *s)
{
    subject_cache_changed(&la->cache, s->sub.subject);
    router_touch(la->leaf->parts.listener->o.router, la->account, s->sub.subject);
}

static void sub_free(struct leaf_path *p, struct leaf_sub *s)
{
    subject_trie_remove(&p->account->trie, &s->sub);
    (void)map_take(&p->by_key, s->key);
    list_remove(&s->sub.in_conn);
    free(s);
}

static void sub_set(struct leaf_path *p, struct leaf_sub *s, uint32_t members)
{
    int64_t change = (int64_t)members - s->members;
    if (change == 0) return;
    s->members = members;
    sub_changed(p->account, s);
    if (p->link != NULL) leaf_peers_tell_sub(p, s);
    leaf_announce_path(p, s, change);
    if (members == 0) sub_free(p, s);
}

static struct leaf_sub *sub_new(struct leaf_path *p, struct text key, size_t subject_bytes)
{
    struct leaf_sub *s = check_alloc(sizeof *s + key.bytes);
    char *to = s->bytes;
    s->key = text_copy_to(&to, key);
    s->sub = (struct sub){.account = p->account->account,
                          .subject = {.at = s->bytes, .bytes = subject_bytes},
                          .kind = SUB_INTERNAL,
                          .owner = p,
                          .bytes = (uint32_t)(sizeof *s + 2 * key.bytes + ANNOUNCED_BYTES)};
    if (key.bytes > subject_bytes)
        s->sub.queue = (struct text){s->bytes + subject_bytes + 1, key.bytes - subject_bytes - 1};
    struct subject_trie *trie = &p->account->trie;
    subject_trie_add(trie, subject_trie_bag(trie, s->sub.subject, s->sub.queue), &s->sub);
    map_put(&p->by_key, s);
    list_push_back(&p->subs, &s->sub.in_conn);
    return s;
}

struct text leaf_key(struct text subject, struct text queue, char *room)
{
    char *to = room;
    if (queue.bytes == 0) return subject;
    (void)text_copy_to(&to, subject);
    *to++ = ' ';
    (void)text_copy_to(&to, queue);
    return (struct text){.at = room, .bytes = (size_t)(to - room)};
}

void leaf_path_interest(struct leaf_path *p,
                        struct text subject,
                        struct text queue,
                        uint32_t members)
{
    char room[LEAF_KEY_BYTES];
    if (!leaf_loops_admit(p, subject, members != 0)) return;
    struct text key = leaf_key(subject, queue, room);
    struct leaf_sub *s = map_get(&p->by_key, key);
    if (s == NULL && members != 0) s = sub_new(p, key, subject.bytes);
    if (s != NULL) sub_set(p, s, members);
}

static void path_free(struct leaf_path *p)
{
    list_remove(&p->in_account);
    map_free(&p->by_key);
    free(p);
}

void leaf_path_shed_step(struct scheduler_task *task, struct list_node *item)
{
    struct leaf_path *p = CONTAINER_OF(item, struct leaf_path, in_shedding);
    LIST_DRAIN (struct leaf_sub, s, &p->subs, sub.in_conn) {
        sub_set(p, s, 0);
        if (scheduler_spend(task->env, SUB_WORK)) continue;
        scheduler_push(task, item);
        return;
    }
    path_free(p);
}

void leaf_paths_free(struct leaf_account *la)
{
    LIST_FOREACH_SAFE (struct leaf_path, p, &la->paths, in_account) {
        LIST_DRAIN (struct leaf_sub, s, &p->subs, sub.in_conn)
            sub_free(p, s);
        path_free(p);
    }
}
