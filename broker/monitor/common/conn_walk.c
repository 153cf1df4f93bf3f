/* conn_walk.c - see conn_walk.h. */
#include "broker/monitor/common/conn_walk.h"

#define SEARCH_WORK 8 /* Work of following one list link. */

void conn_walk_init(struct conn_walk *w, const struct listener *l, uint64_t *work)
{
    *w = (struct conn_walk){.listener = l, .next_cid = 1, .last_cid = l->cid_last};
    w->work = work;
    writer_init(&w->next_sid, 64);
}

void conn_walk_close(struct conn_walk *w)
{
    writer_free(&w->next_sid);
}

/* Returns the first connection whose id is at least next_cid. Ids ascend in the list. */
static const struct conn *find_conn(struct conn_walk *w)
{
    const struct conn *c = map_get_u64(&w->listener->by_cid, w->next_cid);
    if (c != NULL) return c;
    LIST_FOREACH (struct conn, conn, &w->listener->conns, in_listener) {
        *w->work += SEARCH_WORK;
        if (conn->cid >= w->next_cid) return conn;
    }
    return NULL;
}

static const struct conn *conn_after(const struct conn *c)
{
    struct list_node *at = c->in_listener.next;
    return at == &c->listener->conns.head ? NULL : CONTAINER_OF(at, struct conn, in_listener);
}

const struct conn *conn_walk_next(struct conn_walk *w)
{
    const struct conn *c = w->next_cid > w->last_cid ? NULL : find_conn(w);
    while (c != NULL && c->state >= CONN_ENDING) {
        c = conn_after(c);
    }
    const struct conn *next = c == NULL ? NULL : conn_after(c);
    w->next_cid = next == NULL ? UINT64_MAX : next->cid;
    return c != NULL && c->cid <= w->last_cid ? c : NULL;
}

static void remember_sub(struct conn_walk *w, const struct conn *c, struct list_node *at)
{
    if (at == &c->subs.head) {
        w->subs_left = 0;
        return;
    }
    struct text sid = CONTAINER_OF(at, struct conn_sub, sub.in_conn)->sid;
    w->next_sid.bytes = 0;
    writer_put(&w->next_sid, sid.at, sid.bytes);
}

void conn_walk_subs(struct conn_walk *w, const struct conn *c)
{
    w->cid = c->cid;
    w->subs_seen = 0;
    w->subs_left = c->sub_count;
    remember_sub(w, c, c->subs.head.next);
}

static const struct conn_sub *find_sub(struct conn_walk *w, const struct conn *c)
{
    const struct conn_sub *s = map_get(&c->by_sid, writer_all(&w->next_sid));
    if (s != NULL) return s;
    size_t index = 0;
    LIST_FOREACH (struct conn_sub, conn_sub, &c->subs, sub.in_conn) {
        *w->work += SEARCH_WORK;
        if (index++ == w->subs_seen) return conn_sub;
    }
    return NULL;
}

const struct conn_sub *conn_walk_sub(struct conn_walk *w)
{
    if (w->subs_left == 0) return NULL;
    const struct conn *c = map_get_u64(&w->listener->by_cid, w->cid);
    if (c == NULL) c = map_get_u64(&w->listener->channels, w->cid);
    const struct conn_sub *s = c == NULL || c->state >= CONN_ENDING ? NULL : find_sub(w, c);
    if (s == NULL) {
        w->subs_left = 0;
        return NULL;
    }
    w->subs_seen++;
    w->subs_left--;
    remember_sub(w, c, s->sub.in_conn.next);
    return s;
}
