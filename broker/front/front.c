/* front.c - see front.h: agrees on sessions in the handshake, and hands each event of a link to the
 * front's side (a link that this node dialled) or to the hub's. */
#include "broker/front/front.h"

#include <stdlib.h>

#include "broker/front/front_hub.h"
#include "broker/front/front_session.h"
#include "broker/leaf/leaf_progress.h"
#include "store/base/json_in.h"

struct front {
    struct listener_watcher watcher; /* First. */
    struct front_parts parts;
    struct front_hub *hub; /* NULL without JetStream. */
    struct list sessions;  /* struct front_session */
};

struct hello {
    uint64_t sessions;
};
static const struct json_in_field hello_fields[] = {JSON_IN(hello, sessions, U64)};
static const struct json_in_table hello_table = JSON_IN_TABLE(hello, hello_fields);

/* Returns the version of front_wire.h that both sides have; 0: the other has no sessions. */
static uint64_t common_version(const struct leaf_link *link)
{
    struct hello hello = {0};
    struct arena arena = {0};
    if (link->hello == NULL) return 0;
    int rc = json_in_decode(&arena, text_of(link->hello), &hello_table, &hello, NULL);
    arena_free(&arena);
    if (rc != 0) return 0;
    return hello.sessions < FRONT_VERSION ? hello.sessions : FRONT_VERSION;
}

/* Returns whether this node is a front for the account: its only remote leads to a hub. */
static bool is_front(const struct front *f, const struct account *account)
{
    const struct leaf_options *o = &f->parts.listener->o.broker->leaf;
    size_t remotes = 0;
    size_t hubs = 0;
    if (f->hub != NULL || f->parts.clustered) return false;
    for (size_t i = 0; i < o->remote_count; i++) {
        const char *name = o->remotes[i].account == NULL ? "$G" : o->remotes[i].account;
        bool ours = accounts_add(f->parts.listener->o.broker->accounts, text_of(name)) == account;
        remotes += ours;
        hubs += ours && !o->remotes[i].hub;
    }
    return remotes == 1 && hubs == 1;
}

static struct front_session *session_find(const struct front *f, const struct account *account)
{
    LIST_FOREACH (struct front_session, s, &f->sessions, node) {
        if (s->account == account) return s;
    }
    return NULL;
}

/* Returns the account's session, a new one if need be; NULL if this node is no front for it. */
static struct front_session *session_of(struct front *f, struct account *account)
{
    if (!is_front(f, account)) return NULL;
    struct front_session *s = session_find(f, account);
    if (s != NULL) return s;
    s = front_session_new(f->parts.listener, account);
    list_push_back(&f->sessions, &s->node);
    f->parts.listener->watcher = &f->watcher;
    return s;
}

void front_reload(struct front *f)
{
    LIST_FOREACH_SAFE (struct front_session, s, &f->sessions, node) {
        if (is_front(f, s->account)) continue;
        list_remove(&s->node);
        front_session_free(s);
    }
}

/* ---- hooks of broker/leaf ---- */

static bool on_wants_all(void *ctx, struct account *account)
{
    return session_of(ctx, account) != NULL;
}

static void on_hello(void *ctx, struct leaf_link *link, struct json_out *j)
{
    const struct front *f = ctx;
    if (link->dialled ? is_front(f, link->conn->account) : f->hub != NULL)
        json_out_u64(j, "sessions", FRONT_VERSION);
}

/* Keeps one link active to a hub that has no sessions, such as a Gannet without JetStream. */
static void use_plain(const struct front *f, struct front_session *s)
{
    struct leaf_link *standby = NULL;
    LIST_FOREACH (struct leaf_link, link, leaf_links(f->parts.leaf), in_leaf) {
        if (!link->dialled || link->extension != NULL || link->conn->account != s->account)
            continue;
        if (link->state == LEAF_STANDBY && link->standby) standby = link;
        if (link->state != LEAF_ACTIVE) continue;
        s->plain = true;
        front_queue_flush(&s->queue, link);
        return;
    }
    if (standby != NULL && list_empty(&s->links) && s->known == 0) leaf_link_activate(standby);
}

/* Takes a new state of a link that has no session yet. */
static void link_moved(struct front *f, struct leaf_link *link)
{
    uint64_t version = link->state == LEAF_STANDBY && link->standby ? common_version(link) : 0;
    if (!link->dialled) {
        if (f->hub != NULL && version != 0) front_hub_add(f->hub, link, version);
        return;
    }
    struct front_session *s = session_of(f, link->conn->account);
    if (s == NULL) return;
    if (version != 0) {
        front_session_add(s, link, version);
    } else {
        use_plain(f, s);
    }
}

static void on_moved(void *ctx, struct leaf_link *link)
{
    struct front *f = ctx;
    if (link->extension == NULL) {
        link_moved(f, link);
    } else if (link->state == LEAF_DOWN) {
        (link->dialled ? front_session_remove : front_hub_remove)(link);
    } else if (link->state == LEAF_ACTIVE && !link->dialled) {
        front_hub_activated(link);
    }
}

static bool on_unsent(void *ctx, const struct message *m, bool alone)
{
    struct front_session *s = session_find(ctx, m->account);
    return s != NULL && front_session_unsent(s, m, alone);
}

static void on_subscribed(void *ctx, const struct sub *sub, int change)
{
    struct front_session *s = session_find(ctx, sub->account);
    if (s != NULL) front_clients_subscribed(&s->queue.clients, sub, change);
}

static bool on_reports(void *ctx, const struct account *account)
{
    const struct front_session *s = session_find(ctx, account);
    return s != NULL && !s->plain;
}

/* ---- hooks of the listener ---- */

static void on_sent(const struct listener_watcher *w, struct conn *c, const struct message *m)
{
    struct front_session *s = session_find((const struct front *)w, m->account);
    if (s != NULL) front_clients_sent(&s->queue.clients, c);
}

/* Through imports, a client may have requests in the sessions of other accounts. */
static void on_left(const struct listener_watcher *w, struct conn *c)
{
    const struct front *f = (const struct front *)w;
    LIST_FOREACH (struct front_session, s, &f->sessions, node)
        front_queue_left(&s->queue, c);
}

/* ---- life ---- */

struct front *front_new(const struct front_parts *parts)
{
    struct front *f = check_alloc(sizeof *f);
    f->parts = *parts;
    f->watcher = (struct listener_watcher){.sent = on_sent, .left = on_left};
    list_init(&f->sessions);
    if (parts->engine != NULL) f->hub = front_hub_new(parts);
    const struct leaf_extension extension = {.hello = on_hello,
                                             .wants_all = on_wants_all,
                                             .moved = on_moved,
                                             .unsent = on_unsent,
                                             .subscribed = on_subscribed,
                                             .reports = on_reports,
                                             .ctx = f};
    leaf_extend(parts->leaf, &extension);
    return f;
}

void front_free(struct front *f)
{
    leaf_extend(f->parts.leaf, &(struct leaf_extension){0});
    f->parts.listener->watcher = NULL;
    LIST_FOREACH_SAFE (struct front_session, session, &f->sessions, node)
        front_session_free(session);
    if (f->hub != NULL) front_hub_free(f->hub);
    free(f);
}

void front_park(struct front *f, const struct message *answer)
{
    struct front_session *s = session_find(f, answer->account);
    if (s != NULL && !s->plain)
        front_queue_add(&s->queue, &(struct leaf_message){.m = *answer}, FRONT_PARK);
}

void front_goodbye(struct front *f)
{
    LIST_FOREACH (struct front_session, s, &f->sessions, node)
        front_session_goodbye(s);
}

struct front_figures front_figures(const struct front *f)
{
    struct front_figures figures = {0};
    LIST_FOREACH (struct front_session, session, &f->sessions, node)
        front_session_figures(session, &figures);
    if (f->hub != NULL) front_hub_figures(f->hub, &figures);
    return figures;
}

void front_report_progress(const struct front *f, struct progress_sink *sink)
{
    LIST_FOREACH (const struct front_session, s, &f->sessions, node)
        front_session_report(s, leaf_progress_error(f->parts.leaf, s->account), sink);
    if (f->hub != NULL) front_hub_report(f->hub, sink);
}

void front_describe(const struct front *f, const char *account, struct json_out *j)
{
    if (f->hub != NULL) front_hub_describe(f->hub, account, j);
    if (list_empty(&f->sessions)) return;
    json_out_array(j, "front");
    LIST_FOREACH (const struct front_session, s, &f->sessions, node) {
        if (account[0] == '\0' || strcmp(account, s->account->name) == 0)
            front_session_describe(s, j);
    }
    json_out_array_end(j);
}
