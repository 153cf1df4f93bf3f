/* leaf_loops.c - ends a link that a wrong configuration has added, and keeps the links that worked.
 *
 * Each server announces a subject of its own under $LDS, and passes on those of other servers. In a
 * tree, such a subject arrives from one neighbour. If it arrives from two, the newer link has
 * closed a loop. That link ends before the subject is passed on, so the rest of the loop notices
 * nothing.
 *
 * A nats-server notices a loop only when its own subject comes back. Ours can therefore come back
 * on an old link. That link ends only if no other server has opened the loop within GRACE_NS. */
#include <stdio.h>

#include "broker/leaf/leaf_impl.h"

#define RECENT_NS                                                                                  \
    (10 * NS_PER_S) /* An older link cannot be the one that has just closed a loop.                \
                     */
#define TOGETHER_NS                                                                                \
    (500 * NS_PER_MS) /* Two servers may disagree on the order of links this close. */
#define GRACE_NS (2 * NS_PER_S)

static struct wheel *wheel_of(const struct leaf_link *link)
{
    return link->leaf->parts.listener->wheel;
}

/* ---- loops ---- */

static void end_loop(struct leaf_link *link)
{
    char text[400];
    if (link->dialer != NULL) link->dialer->delay_ns = LEAF_LOOP_DELAY_NS;
    (void)snprintf(
        text, sizeof text,
        "Loop detected for leafnode account=\"%s\". Delaying attempt to reconnect for 30s",
        link->conn->account->name);
    leaf_link_end(link, CLOSE_LINK_REFUSED, text);
}

static void loop_due(struct wheel_entry *e)
{
    end_loop(CONTAINER_OF(e, struct leaf_link, loop_grace));
}

static bool is_recent(const struct leaf_path *p)
{
    return env_mono(p->account->leaf->env).ns - p->opened.ns < RECENT_NS;
}

static void own_subject(struct leaf_path *p, bool announced)
{
    struct leaf_link *link = p->link;
    if (link == NULL) return;
    link->loop_grace.cb = loop_due;
    if (!announced) {
        wheel_stop(&link->loop_grace);
    } else if (is_recent(p) && p->opened.ns == p->account->last_opened.ns) {
        end_loop(link);
    } else if (!wheel_pending(&link->loop_grace)) {
        wheel_start_in(wheel_of(link), &link->loop_grace, GRACE_NS);
    }
}

/* Several nodes may have dialled one neighbour, or several of its nodes this cluster. The nodes of
 * a hub whose cluster has no name each look like a cluster. */
static bool form_loop(const struct leaf_path *a, const struct leaf_path *b)
{
    if (a == b || a->gone || b->gone) return false;
    if (a->cluster == b->cluster) return a->accepted != b->accepted;
    return !a->to_hub || !b->to_hub || a->node == b->node;
}

static bool leads_to_gannet(const struct leaf_path *p)
{
    return p->link != NULL && p->link->hello != NULL;
}

/* Two Gannets that dial each other at once must end the same link, so their names decide. */
static struct leaf_path *choose_to_end(struct leaf_path *a, struct leaf_path *b)
{
    struct leaf_path *newer = a->opened.ns >= b->opened.ns ? a : b;
    const struct leaf_path *older = newer == a ? b : a;
    bool mutual = a->cluster == b->cluster && (leads_to_gannet(a) || leads_to_gannet(b));
    if (!mutual || newer->opened.ns - older->opened.ns > TOGETHER_NS) return newer;
    bool keeps_dialled = map_hash(0, text_of(leaf_cluster_name(a->account->leaf))) < a->cluster;
    return a->accepted == keeps_dialled ? a : b;
}

/* Two remotes may name nodes of one hub, which would send each message by both links. */
static bool repeats_a_remote(const struct leaf_link *link)
{
    if (link->remote == NULL || link->account[0] == '\0') return false;
    LIST_FOREACH (const struct leaf_link, older, &link->path->account->links, in_account) {
        if (older == link) break;
        if (older->state == LEAF_ACTIVE && older->remote != NULL && older->remote != link->remote &&
            older->path->site == link->path->site)
            return true;
    }
    return false;
}

bool leaf_loops_admit(struct leaf_path *p, struct text subject, bool announced)
{
    if (!text_starts(subject, TEXT(LEAF_LOOP_PREFIX))) return true;
    if (p->link != NULL && text_equal(subject, text_of(p->account->loop_subject))) {
        own_subject(p, announced);
        return false;
    }
    if (announced && p->link != NULL && repeats_a_remote(p->link)) end_loop(p->link);
    const struct trie_bag *bag = subject_trie_find(&p->account->trie, subject, (struct text){0});
    for (uint32_t i = 0; announced && bag != NULL && i < bag->sub_count; i++) {
        struct leaf_path *other = bag->subs[i]->owner;
        if (!form_loop(p, other)) continue;
        /* The node that holds the link comes to the same result. */
        struct leaf_path *wrong = choose_to_end(p, other);
        if (wrong->link != NULL && is_recent(wrong)) end_loop(wrong->link);
    }
    return !announced || !p->gone;
}

/* ---- two servers with one name ---- */

static void probe_due(struct wheel_entry *e)
{
    struct leaf_link *link = CONTAINER_OF(e, struct leaf_link, probe);
    const struct conn *c = link->conn;
    if (c->last.ns < link->probed.ns && c->paused == 0)
        leaf_link_end(link, CLOSE_DUPLICATE_LINK, close_reason_text(CLOSE_DUPLICATE_LINK));
}

void leaf_loops_same_name(struct leaf_link *newer, struct leaf_link *older)
{
    CHECK(older->state == LEAF_ACTIVE && !newer->dialled);
    leaf_link_end(newer, CLOSE_DUPLICATE_LINK,
                  "Duplicate Remote LeafNode Connection: another server with this name is linked; "
                  "give each server its own server_name");
    if (wheel_pending(&older->probe)) return;
    older->probed = env_mono(older->leaf->env);
    older->probe.cb = probe_due;
    wheel_start_in(wheel_of(older), &older->probe, GRACE_NS);
    conn_send(older->conn, TEXT("PING\r\n"));
}
