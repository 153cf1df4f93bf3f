/* bootstrap.c - the first configuration: formed once, by all, or not at all (design 3.5,
 * raft.md 7.6).
 *
 * Each empty node tells its peers its view: itself and whoever is up and no bystander, by name, and
 * whether those are enough by its own config (founders.h). When all views are one, complete and
 * empty, the lowest name proposes the first five nodes; each confirms what equals its own view;
 * with all confirmations the proposer commits. Every one writes the same first entry: an empty node
 * can neither vote nor be elected. Further nodes join afterwards.
 *
 * A node that crashes in between confirms nothing. One that missed the commit is told again by
 * whoever has it, also after a restart: its id is the digest of its disk's incarnation, so the
 * same id on the same list means that it never held anything else. A node that isn't empty never
 * takes part; an empty one that meets it doesn't either: it has lost its disk, or is new, and is to
 * be added (joining).
 *
 * Disks may be emptied one after the other, until nobody is left who could add anybody. To tell
 * that from a cluster that is away one must know its members: so those with data name them, and the
 * empty ones remember the names and pass them on. Nothing is formed before each of them is here and
 * as empty as the rest. Who has begun to join starts again then: a Raft group that runs can't be
 * given a first configuration. When one of them is away, or has data that is no majority's, only
 * whoever runs them knows whether the rest comes back: cluster_hindrance says what is to be done.
 *
 * Apart: nodes that each ran alone once have data of several clusters. Nothing that is replicated
 * passes between those: one leader more that takes a node for its own would mix what both have
 * stored. Two belong together when the configurations of both have a member in common. Who judges
 * doesn't count himself, since both clusters may have added him, unless he is alone in his. But he
 * may have been away while all other disks were replaced: who names him and another of his names is
 * of his cluster. An empty node judges by the configuration of whom it joined: the first with data
 * that it met, or the next one, once all disks of that cluster were replaced. Each view is judged
 * anew. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_codes.h"
#include "cluster/cluster_impl.h"
#include "cluster/founders.h"
#include "cluster/peer.h"
#include "cluster/routes.h"
#include "cluster/view.h"
#include "raft/group.h"
#include "store/base/bug.h"
#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

#define BOOTSTRAP_TICK_NS (100 * NS_PER_MS)
/* Views are repeated: by now a route may be complete, or somebody a member. */
#define BOOTSTRAP_TICKS_TELL 10
/* Without routes: a cluster that this node was in has dialled it by then (ROUTES_WAIT_NS_MAX, and a
 * second that a dial without an answer takes). */
#define BOOTSTRAP_TICKS_ALONE 30
#define MEMBERS_MAX (2 * LIMIT_VOTERS)

/* MEMBER: it has data. EMPTIED: it had, and set it aside as damaged. WAITS: empty, and joining. */
enum view_how { VIEW_MEMBER, VIEW_EMPTY, VIEW_EMPTIED, VIEW_WAITS };
enum bootstrap_kind { BOOTSTRAP_VIEW = 1, BOOTSTRAP_PROPOSE, BOOTSTRAP_CONFIRM, BOOTSTRAP_COMMIT };

struct heard { /* the last view of one peer */
    node_id id;
    uint8_t how;
    bool complete, confirmed;
    uint64_t digest;
    uint64_t routes; /* Its routes_digest; 0 from an older version. */
};
struct bootstrap {
    struct cluster_bootstrap_options o;
    struct cluster *cluster;
    struct cluster_watcher watcher;
    struct env_timer timer;
    unsigned ticks;
    bool empty;        /* and nothing agreed */
    bool joining;      /* told */
    bool again;        /* told to start again */
    uint64_t proposed; /* digest that confirmations are gathered for; 0: none */
    uint64_t told;     /* digest and completeness last told to all */
    struct view agreed;
    struct view known; /* while empty: members of a cluster that had data; names only */
    struct view home;  /* those of the cluster that this node waits for, or did */
    struct heard heard[PEER_COUNT_MAX];
    size_t heard_count;
};

/* ---- views ---- */

/* Also those whose view is on its way. */
static struct cluster_peer *here_next(const struct bootstrap *b, struct cluster_peer *at)
{
    do {
        at = cluster_peer_next(b->cluster, at);
    } while (at != NULL && (!at->up || at->id == 0 || at->bystander));
    return at;
}

static void view_now(const struct bootstrap *b, struct view *v)
{
    *v = (struct view){0};
    view_add(v, b->cluster->o.id, b->cluster->o.node_name);
    if (cluster_stands_alone(b->cluster) && b->known.count == 0) return;
    struct cluster_peer *p = NULL;
    while ((p = here_next(b, p)) != NULL) {
        if (!p->apart && !p->remote) view_add(v, p->id, p->name);
    }
}

static struct heard *heard_of(struct bootstrap *b, node_id id)
{
    for (size_t i = 0; i < b->heard_count; i++) {
        if (b->heard[i].id == id) return &b->heard[i];
    }
    return NULL;
}

static struct founders founders_now(struct bootstrap *b, const struct view *v)
{
    struct founders f = {
        .count = v->count, .same_routes = true, .settled = b->ticks >= BOOTSTRAP_TICKS_ALONE};
    for (struct cluster_peer *p = NULL; (p = here_next(b, p)) != NULL;) {
        const struct heard *h = heard_of(b, p->id);
        if (h == NULL) f.settled = false; /* It may have data. */
        if (h == NULL || p->apart || p->remote) continue;
        if (h->routes != routes_digest(b->cluster)) f.same_routes = false;
    }
    return f;
}

static bool is_complete(struct bootstrap *b, const struct view *v)
{
    struct founders f = founders_now(b, v);
    return founders_enough(b->cluster, &f, NULL, 0);
}

/* ---- who has data, or had ---- */

/* Returns the name of a node that had data and is not connected; NULL if there is none. */
static const char *known_but_absent(const struct bootstrap *b)
{
    if (b->known.count > LIMIT_VOTERS) return "a node whose name isn't known here";
    for (size_t i = 0; i < b->known.count; i++) {
        const char *name = b->known.members[i].name;
        const struct peer *p = peer_by_name(b->cluster, text_of(name));
        bool here = p != NULL && p->pub.up && !p->pub.bystander && !p->pub.apart;
        if (!here && strcmp(name, b->cluster->o.node_name) != 0) return name;
    }
    return NULL;
}

static size_t members_now(const struct bootstrap *b, struct group_member out[MEMBERS_MAX])
{
    return b->o.members == NULL ? 0 : b->o.members(b->o.ctx, out, MEMBERS_MAX);
}

static void encode_known(const struct bootstrap *b, struct writer *w)
{
    struct group_member members[MEMBERS_MAX];
    struct view names = b->known;
    size_t count = members_now(b, members);
    if (count != 0) names.count = 0;
    for (size_t i = 0; i < count; i++)
        view_add(&names, members[i].id, members[i].name);
    view_encode_known(w, &names);
}

/* Never forgotten. */
static void remember(struct bootstrap *b, const struct view *names)
{
    if (!b->empty || b->known.count > LIMIT_VOTERS) return;
    for (size_t i = 0; i < names->count && i < LIMIT_VOTERS; i++)
        view_add_name(&b->known, names->members[i].name);
    if (names->count > LIMIT_VOTERS) b->known.count = names->count;
}

/* ---- clusters that each have data ---- */

static bool has_member(const struct cluster_peer *p, const struct view *its, node_id id)
{
    return id == p->id || view_has(its, id);
}

/* By ids: a name may stand for a disk of each. Who isn't sure takes it for one of ours. */
static bool
is_apart(const struct bootstrap *b, const struct cluster_peer *from, const struct view *theirs)
{
    struct group_member ours[MEMBERS_MAX];
    node_id self = b->cluster->o.id;
    size_t count = members_now(b, ours);
    bool sure = theirs->count <= LIMIT_VOTERS && theirs->members[0].id != 0;
    bool has_us = view_has(theirs, self);
    if (!sure || count + b->home.count == 0) return false;
    for (size_t i = 0; i < count; i++) {
        bool other = ours[i].id != self;
        if ((other || count == 1) && has_member(from, theirs, ours[i].id)) return false;
        if (other && has_us && view_names(theirs, ours[i].name)) return false;
    }
    for (size_t i = 0; i < b->home.count && i < LIMIT_VOTERS; i++) {
        node_id id = b->home.members[i].id;
        if (id != self && has_member(from, theirs, id)) return false;
    }
    return true;
}

static bool is_among(const struct group_member *members, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == id) return true;
    }
    return false;
}

/* Reads the ids of the peer's members. A view names at most five, so is_apart cannot judge a larger
 * cluster. Returns true if this node is a member of a cluster that has none of them. */
static bool
shares_no_member(const struct bootstrap *b, const struct cluster_peer *from, struct reader *r)
{
    struct group_member ours[MEMBERS_MAX];
    size_t count = members_now(b, ours);
    size_t theirs = reader_u8(r);
    for (size_t i = 0; i < theirs; i++) {
        if (is_among(ours, count, reader_u64(r))) return false;
    }
    return theirs > LIMIT_VOTERS && !r->bad && is_among(ours, count, b->cluster->o.id) &&
           !is_among(ours, count, from->id);
}

/* The Raft group hears of it, or loses it. */
static void judge(struct bootstrap *b, struct cluster_peer *p, bool apart)
{
    struct cluster_watcher *raft = &b->cluster->raft_watcher;
    if (p->judged && p->apart == apart) return;
    p->judged = true;
    p->apart = apart;
    CONTAINER_OF(p, struct peer, pub)->resume = true; /* its data link */
    cluster_turn(b->cluster);
    if (apart)
        LOG_CODE(ERR, LOG_MEMBER,
                 "Node %s is connected, but no member here: it has data of another cluster, or "
                 "from running alone. To add it, stop it and empty its store folder",
                 p->name);
    if (apart && raft->down != NULL) raft->down(raft, p, false);
    if (!apart && raft->up != NULL) raft->up(raft, p);
}

const char *cluster_apart(struct cluster *c)
{
    struct cluster_peer *p = NULL;
    while ((p = cluster_peer_next(c, p)) != NULL) {
        if (p->up && p->apart) return p->name;
    }
    return NULL;
}

/* ---- sending ---- */

static void tell(struct bootstrap *b, node_id peer, struct writer *w)
{
    struct slice body = writer_take(w);
    cluster_send(b->cluster, peer, CLUSTER_CONTROL, FRAME_BOOTSTRAP, &body, 1);
}

static void
tell_list(struct bootstrap *b, node_id peer, enum bootstrap_kind kind, const struct view *v)
{
    struct writer w = {0};
    writer_u8(&w, (uint8_t)kind);
    view_encode(&w, v);
    tell(b, peer, &w);
}

/* Who hears 'emptied' or 'waits' neither joins nor forms a cluster. */
static enum view_how view_how(const struct bootstrap *b)
{
    struct group_member members[MEMBERS_MAX];
    if (!b->empty || (b->joining && members_now(b, members) != 0)) return VIEW_MEMBER;
    if (b->o.emptied && !BUG(EMPTIED_FORMS)) return VIEW_EMPTIED;
    return b->joining ? VIEW_WAITS : VIEW_EMPTY;
}

static void tell_view(struct bootstrap *b, node_id peer, uint64_t digest, bool complete)
{
    if (b->o.undecided != NULL && b->o.undecided(b->o.ctx)) {
        b->told = 0; /* The next tick tries again. */
        return;
    }
    /* Before it can take us for a cluster that it isn't in: it may have missed the commit. */
    if (!b->empty && view_has(&b->agreed, peer)) tell_list(b, peer, BOOTSTRAP_COMMIT, &b->agreed);
    struct writer w = {0};
    writer_u8(&w, BOOTSTRAP_VIEW);
    writer_u8(&w, (uint8_t)view_how(b));
    writer_u8(&w, complete);
    writer_u64(&w, digest);
    encode_known(b, &w);
    const struct cluster_peer *to = cluster_peer(b->cluster, peer);
    if (to->level >= LEVEL_FOUNDERS) {
        struct group_member members[MEMBERS_MAX];
        size_t count = members_now(b, members);
        writer_u64(&w, routes_digest(b->cluster));
        writer_u8(&w, (uint8_t)count);
        for (size_t i = 0; i < count; i++) {
            writer_u64(&w, members[i].id);
        }
    }
    tell(b, peer, &w);
}

static void tell_members(struct bootstrap *b, enum bootstrap_kind kind, const struct view *v)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->members[i].id != b->cluster->o.id) tell_list(b, v->members[i].id, kind, v);
    }
}

static void tell_all(struct bootstrap *b, uint64_t digest, bool complete)
{
    struct cluster_peer *p = NULL;
    while ((p = here_next(b, p)) != NULL)
        tell_view(b, p->id, digest, complete);
}

/* ---- deciding ---- */

bool bootstrap_peer_may_have_data(struct cluster *c, const struct cluster_peer *p)
{
    if (!p->up || p->bystander) return false;
    const struct heard *h = p->judged ? heard_of(c->bootstrap, p->id) : NULL;
    return h == NULL || (h->how == VIEW_MEMBER && !p->apart);
}

static void agree(struct bootstrap *b, const struct view *v)
{
    node_id ids[LIMIT_VOTERS];
    const char *names[LIMIT_VOTERS];
    b->agreed = *v;
    b->empty = false;
    for (size_t i = 0; i < v->count; i++) {
        ids[i] = b->agreed.members[i].id;
        names[i] = b->agreed.members[i].name;
    }
    LOG(INF, "Cluster formed with %zu nodes; %s proposed it", v->count, names[0]);
    b->o.agreed(b->o.ctx, ids, names, v->count);
}

/* The peer that keeps our view from being everybody's; NULL: none. A cluster is formed by those who
 * don't wait for one any more; who does, itself, isn't kept by others who do. */
static const char *view_hindrance(struct bootstrap *b, const struct view *v, uint64_t digest)
{
    for (struct cluster_peer *p = NULL; v->count > 1 && (p = here_next(b, p)) != NULL;) {
        const struct heard *h = heard_of(b, p->id);
        if (p->apart || (p->remote && h != NULL && h->how != VIEW_MEMBER)) continue;
        bool empty = h != NULL && (h->how == VIEW_EMPTY || (h->how == VIEW_WAITS && b->joining));
        if (!empty || !h->complete || h->digest != digest) return p->name;
    }
    return NULL;
}

static void propose(struct bootstrap *b, const struct view *v, uint64_t digest)
{
    if (b->proposed == digest) return;
    b->proposed = digest;
    for (size_t i = 0; i < b->heard_count; i++)
        b->heard[i].confirmed = false;
    tell_members(b, BOOTSTRAP_PROPOSE, v);
}

static bool confirmed_by_all(struct bootstrap *b, const struct view *v)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->members[i].id == b->cluster->o.id) continue;
        const struct heard *h = heard_of(b, v->members[i].id);
        if (h == NULL || !h->confirmed) return false;
    }
    return true;
}

static void start_again(struct bootstrap *b)
{
    if (b->again || b->o.again == NULL) return;
    b->again = true;
    LOG_CODE(ERR, LOG_DATA_LOST,
             "Every member of the cluster has come back with an empty store, so its data is lost. "
             "This node restarts to form a new cluster with them; restore a backup");
    b->o.again(b->o.ctx);
}

static void decide(struct bootstrap *b)
{
    struct view v;
    view_now(b, &v);
    uint64_t digest = view_digest(&v);
    bool complete = is_complete(b, &v);
    if (b->told != digest + complete) {
        b->told = digest + complete;
        tell_all(b, digest, complete);
    }
    enum view_how how = view_how(b);
    if ((how != VIEW_EMPTY && how != VIEW_WAITS) || b->cluster->o.remote) return;
    bool left = b->o.joined && v.count == 1;
    bool ready =
        !left && complete && known_but_absent(b) == NULL && view_hindrance(b, &v, digest) == NULL;
    if (!ready) {
        b->proposed = 0;
    } else if (how == VIEW_WAITS) {
        start_again(b);
    } else if (v.members[0].id == b->cluster->o.id) {
        view_keep_voters(&v);
        propose(b, &v, view_digest(&v));
        if (!confirmed_by_all(b, &v)) return;
        tell_members(b, BOOTSTRAP_COMMIT, &v);
        agree(b, &v);
    }
}

/* ---- hearing ---- */

/* All of them are here with other disks: nobody is left who could add this node. */
static bool home_is_gone(const struct bootstrap *b)
{
    for (size_t i = 0; i < b->home.count && i < LIMIT_VOTERS; i++) {
        const struct cluster_member *m = &b->home.members[i];
        const struct peer *p = peer_by_name(b->cluster, text_of(m->name));
        bool replaced = p != NULL && p->pub.up && p->pub.id != m->id && m->id != 0;
        if (!replaced && strcmp(m->name, b->cluster->o.node_name) != 0) return false;
    }
    return true;
}

static void join(struct bootstrap *b, const struct cluster_peer *from, const struct view *theirs)
{
    if (b->joining && (view_how(b) == VIEW_MEMBER || !home_is_gone(b))) return;
    bool first = !b->joining;
    b->joining = true;
    b->home = (struct view){0};
    if (theirs->count <= LIMIT_VOTERS) b->home = *theirs;
    if (!view_has(&b->home, from->id)) view_add(&b->home, from->id, from->name);
    LOG(INF,
        "This node has no usable store, and node %s has data: waiting to be added to its cluster",
        from->name);
    if (first && b->o.joining != NULL) b->o.joining(b->o.ctx, from);
}

static void on_view(struct bootstrap *b, struct cluster_peer *from, struct reader *r)
{
    uint8_t how = reader_u8(r);
    bool complete = reader_u8(r) != 0;
    uint64_t digest = reader_u64(r);
    if (r->bad) return;
    struct view names;
    view_decode_known(r, how == VIEW_MEMBER, &names);
    remember(b, &names);
    struct heard *h = heard_of(b, from->id);
    if (h == NULL && b->heard_count == PEER_COUNT_MAX) return;
    if (h == NULL) h = &b->heard[b->heard_count++];
    bool confirmed = h->confirmed && h->digest == digest;
    *h = (struct heard){
        .id = from->id, .how = how, .complete = complete, .digest = digest, .confirmed = confirmed};
    h->routes = reader_u64(r);
    if (how == VIEW_MEMBER && b->empty) join(b, from, &names);
    judge(b, from, how == VIEW_MEMBER && (shares_no_member(b, from, r) || is_apart(b, from, &names)));
    decide(b);
}

static void on_propose(struct bootstrap *b, struct cluster_peer *from, struct reader *r)
{
    struct view theirs, ours;
    if (!view_decode(r, &theirs) || view_how(b) != VIEW_EMPTY) return;
    view_now(b, &ours);
    if (known_but_absent(b) != NULL || !is_complete(b, &ours)) return;
    view_keep_voters(&ours);
    if (view_digest(&ours) != view_digest(&theirs) || theirs.members[0].id != from->id) return;
    /* The proposer may commit and be cut off. This node founds no other cluster without it. */
    view_add_name(&b->known, from->name);
    struct writer w = {0};
    writer_u8(&w, BOOTSTRAP_CONFIRM);
    writer_u64(&w, view_digest(&theirs));
    tell(b, from->id, &w);
}

static void on_confirm(struct bootstrap *b, struct cluster_peer *from, struct reader *r)
{
    uint64_t digest = reader_u64(r);
    struct heard *h = heard_of(b, from->id);
    if (r->bad || h == NULL || digest != b->proposed) return;
    h->confirmed = true;
    decide(b);
}

static void on_commit(struct bootstrap *b, struct cluster_peer *from, struct reader *r)
{
    struct view v;
    if (!view_decode(r, &v) || view_how(b) != VIEW_EMPTY) return;
    if (view_has(&v, b->cluster->o.id) && view_has(&v, from->id)) agree(b, &v);
}

static void
bootstrap_frame(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    static void (*const rows[])(struct bootstrap *, struct cluster_peer *, struct reader *) = {
        [BOOTSTRAP_VIEW] = on_view,
        [BOOTSTRAP_PROPOSE] = on_propose,
        [BOOTSTRAP_CONFIRM] = on_confirm,
        [BOOTSTRAP_COMMIT] = on_commit,
    };
    (void)lane;
    struct reader r = reader_of(body.at, body.bytes);
    uint8_t kind = reader_u8(&r);
    if (kind < ARRAY_COUNT(rows) && rows[kind] != NULL) rows[kind](ctx, from, &r);
}

static void bootstrap_up(struct cluster_watcher *w, struct cluster_peer *p)
{
    struct bootstrap *b = CONTAINER_OF(w, struct bootstrap, watcher);
    struct view v;
    view_now(b, &v);
    tell_view(b, p->id, view_digest(&v), is_complete(b, &v));
    decide(b);
}

static void bootstrap_down(struct cluster_watcher *w, struct cluster_peer *p, bool dead)
{
    struct bootstrap *b = CONTAINER_OF(w, struct bootstrap, watcher);
    struct heard *h = heard_of(b, p->id);
    (void)dead;
    if (h != NULL) *h = b->heard[--b->heard_count];
    decide(b);
}

/* ---- for who runs it ---- */

static const struct heard *heard_name(const struct bootstrap *b, const char *name)
{
    for (size_t i = 0; i < b->heard_count; i++) {
        const struct cluster_peer *p = cluster_peer(b->cluster, b->heard[i].id);
        if (p != NULL && strcmp(p->name, name) == 0) return &b->heard[i];
    }
    return NULL;
}

static bool is_here(const struct bootstrap *b, node_id id)
{
    const struct cluster_peer *p = cluster_peer(b->cluster, id);
    return id == b->cluster->o.id || (p != NULL && p->up);
}

/* It is here as somebody new, who has nothing. */
static bool came_back_empty(const struct bootstrap *b, const struct group_member *m)
{
    if (is_here(b, m->id)) return false;
    if (strcmp(m->name, b->cluster->o.node_name) == 0) return true;
    const struct heard *h = heard_name(b, m->name);
    return h != NULL && h->how != VIEW_MEMBER;
}

static void say_alone(size_t lost, size_t voters, bool member, char *out, size_t bytes)
{
    if (member)
        snprintf(out, bytes,
                 "%zu of %zu voters came back without their data, so there is no majority. Bring "
                 "their disks back. If those are lost: stop this node, run `gannet salvage --store "
                 "DIR --yes-i-lost-a-majority` and start it; the others then join it. If several "
                 "nodes log this, choose the one that `gannet doctor` names",
                 lost, voters);
    else
        snprintf(out, bytes,
                 "the other nodes lost their data before this node had received all of it. Bring "
                 "their disks back. If those are lost, empty this node's store folder too, and "
                 "restore a backup");
}

/* This node has data, but what most voters promised is forgotten: there can't be a leader. It may
 * lack what only they had, and their disks may turn up again: it never goes on alone by itself. */
static void say_lost(struct bootstrap *b, char *out, size_t bytes)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = members_now(b, members), voters = 0, here = 0, lost = 0;
    const char *away = NULL;
    bool member = false;
    for (size_t i = 0; i < count; i++) {
        member = member || members[i].id == b->cluster->o.id;
        if (!members[i].voter) continue;
        voters++;
        if (is_here(b, members[i].id))
            here++;
        else if (came_back_empty(b, &members[i]))
            lost++;
        else
            away = members[i].name;
    }
    if (lost == 0 || here > voters / 2) return;
    if (away == NULL)
        say_alone(lost, voters, member, out, bytes);
    else
        snprintf(out, bytes,
                 "%zu of %zu voters came back without their data, and %.200s isn't here: bring it "
                 "back",
                 lost, voters, away);
}

static const char *who_is(const struct bootstrap *b, const struct view *v, enum view_how how)
{
    for (size_t i = 0; i < v->count && i < LIMIT_VOTERS; i++) {
        const struct heard *h = heard_name(b, v->members[i].name);
        if (h != NULL && h->how == how) return v->members[i].name;
    }
    return NULL;
}

static void say_waits(struct bootstrap *b, char *out, size_t bytes)
{
    struct view v;
    view_now(b, &v);
    struct founders founders = founders_now(b, &v);
    const char *has = who_is(b, &v, VIEW_MEMBER), *away = known_but_absent(b);
    const char *aside = b->o.emptied ? b->cluster->o.node_name : who_is(b, &v, VIEW_EMPTIED);
    const char *other = view_hindrance(b, &v, view_digest(&v));
    if (has != NULL)
        snprintf(out, bytes,
                 "this node has no data and waits for a leader to add it. If there is no leader, "
                 "start the other members, and see the log of %.200s",
                 has);
    else if (b->cluster->o.remote)
        snprintf(out, bytes, "this remote node has no data, and waits for the main site");
    else if (away != NULL)
        snprintf(out, bytes,
                 "this node is empty, and %.200s, which had data, isn't here: bring it back. If "
                 "its data is lost, start it with an empty disk, or stop all nodes, then start "
                 "them",
                 away);
    else if (!founders_enough(b->cluster, &founders, out, bytes) && out[0] != '\0')
        return;
    else if (b->o.joined && v.count == 1)
        snprintf(out, bytes,
                 "this node was being added to a cluster, and none of it is here: bring the others "
                 "back, or empty this node's store folder to begin again");
    else if (aside != NULL)
        snprintf(out, bytes,
                 "no connected node has a usable store, and that of %.200s is corrupt. Start the "
                 "missing nodes, or run `gannet salvage` on the best store. To start afresh, save "
                 "its store folder and empty it",
                 aside);
    else if (other != NULL)
        snprintf(out, bytes,
                 "node %.200s sees another set of empty nodes, or waits for more; see its log, and "
                 "check that all nodes have the same routes and cluster.expected_nodes",
                 other);
}

bool cluster_hindrance(struct cluster *c, node_id leader, char *out, size_t bytes)
{
    struct bootstrap *b = c->bootstrap;
    out[0] = '\0';
    if (b != NULL && (leader == 0 || !is_here(b, leader)))
        (view_how(b) == VIEW_MEMBER ? say_lost : say_waits)(b, out, bytes);
    return out[0] != '\0';
}

/* Until then nothing is stored: whoever runs this node must hear of it, however little it logs. */
void cluster_log_hindrance(struct cluster *c, node_id leader)
{
    char why[CLUSTER_HINDRANCE_BYTES];
    if (cluster_hindrance(c, leader, why, sizeof why))
        LOG_CODE(ERR, LOG_NO_QUORUM, "JetStream waits: %s", why);
}

static void bootstrap_tick(struct env_timer *t)
{
    struct bootstrap *b = CONTAINER_OF(t, struct bootstrap, timer);
    if (b->cluster->closing) return;
    /* A member only repeats its view, and sleeps in between. */
    bool rests = view_how(b) == VIEW_MEMBER && b->ticks >= BOOTSTRAP_TICKS_ALONE && b->told != 0;
    b->ticks++;
    if (rests || b->ticks % BOOTSTRAP_TICKS_TELL == 0) b->told = 0;
    env_timer_start(t, rests ? BOOTSTRAP_TICKS_TELL * BOOTSTRAP_TICK_NS : BOOTSTRAP_TICK_NS);
    decide(b);
}

void cluster_bootstrap(const struct cluster_bootstrap_options *o)
{
    struct cluster *c = o->cluster;
    CHECK(c->bootstrap == NULL);
    struct bootstrap *b = check_alloc(sizeof *b);
    b->o = *o;
    b->cluster = c;
    b->empty = o->empty;
    for (size_t i = 0; i < o->first_count; i++)
        view_add(&b->agreed, o->first_ids[i], o->first_names[i]);
    b->watcher = (struct cluster_watcher){.up = bootstrap_up, .down = bootstrap_down};
    c->bootstrap = b;
    cluster_on(c, FRAME_BOOTSTRAP, bootstrap_frame, b);
    cluster_watch(c, &b->watcher);
    env_timer_init(c->o.env, &b->timer, bootstrap_tick);
    env_timer_start(&b->timer, 0);
}

void bootstrap_free(struct bootstrap *b)
{
    if (b == NULL) return;
    env_timer_stop(&b->timer);
    free(b);
}
