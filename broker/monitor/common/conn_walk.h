/* conn_walk.h - visits client connections and their subscriptions one at a time, while clients
 * connect, subscribe and leave. A walk remembers ids only. Thread: loop. */
#pragma once

#include "broker/client/conn.h"

struct conn_walk {
    const struct listener *listener;
    uint64_t next_cid, last_cid; /* Connections still to visit, oldest first. */
    uint64_t cid;                /* The connection whose subscriptions are visited. */
    struct writer next_sid;      /* Its next subscription. */
    size_t subs_seen, subs_left;
    uint64_t *work; /* Counter for the search that is needed when the next item was deleted. */
};

void conn_walk_init(struct conn_walk *w, const struct listener *l, uint64_t *work);
void conn_walk_close(struct conn_walk *w);
/* Returns the next open connection or leaf link, or NULL after the last one. */
const struct conn *conn_walk_next(struct conn_walk *w);
/* Starts at the first subscription of c. */
void conn_walk_subs(struct conn_walk *w, const struct conn *c);
/* Returns that connection's next subscription, or NULL after the last one. If the client
 * unsubscribes meanwhile, a few of its other subscriptions may be skipped. */
const struct conn_sub *conn_walk_sub(struct conn_walk *w);
