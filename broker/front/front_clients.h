/* front_clients.h - a front's clients in one session, and what the hub is told about them.
 *
 * A client gets a channel with its first subscription or request. The channel outlives the
 * connection until the hub has completed the client's requests and then its CLOSE. Thread: loop. */
#pragma once

#include "broker/front/front_marks.h"
#include "broker/front/front_window.h"

struct front_client {
    struct list_node node, in_full;
    uint64_t id;              /* The cid of its connection; 0 for the front's own messages. */
    struct conn *conn;        /* NULL for the front itself, and once the client has left. */
    struct slice hello;       /* The payload of CLIENT. */
    struct slice rights;      /* That of RIGHTS; empty while its user has had no permissions. */
    uint32_t logins;          /* Its sender's count when `rights` was written. */
    bool known;               /* A hub node was told of it. */
    bool left_by_itself;      /* The client has closed or reset the connection, not this front. */
    struct writer deliveries; /* Once it has left: its unacknowledged runs, as in CLOSE. */

    /* These belong to front_queue.c. */
    struct list_node in_turns, in_paused;
    struct list waiting; /* Its requests that have no number yet. */
    uint64_t waiting_bytes;
    uint64_t open, open_bytes; /* Those that have a number, and hold the floor. */
    struct front_flow flow;
    bool stopped; /* The hub has sent FULL. */
    bool closing; /* Its CLOSE is in the queue. */
};

struct front_clients {
    struct listener *listener;
    struct account *account;
    struct leaf_link *link; /* The link that knows all clients; NULL: none. */
    struct front_client own;
    struct list all; /* Without `own`. */
    struct map by_id;
    struct list full; /* The hub was told FULL for these. */
    struct env_timer timer;
    bool hub_names_workers; /* The hub node in use has FRONT_VERSION_WORKERS. */
};

void front_clients_init(struct front_clients *all, struct listener *l, struct account *account);
void front_clients_free(struct front_clients *all);
/* Returns the client of a connection, a new one if need be. NULL stands for the front itself. */
struct front_client *front_clients_of(struct front_clients *all, struct conn *c);
void front_clients_remove(struct front_clients *all, struct front_client *client);
/* Tells a link of version 2 about all clients, now and from now on. NULL ends that. */
void front_clients_attach(struct front_clients *all, struct leaf_link *link);
void front_clients_subscribed(struct front_clients *all, const struct sub *s, int change);
/* Notes that a message was queued for a connection, and tells the hub if that is full. */
void front_clients_sent(struct front_clients *all, struct conn *c);
/* Routes a consumer's delivery, which the ingress lists for its worker. Returns false if no client
 * got it, or only onlookers did. */
bool front_clients_deliver(struct front_clients *all,
                           struct leaf_link *link,
                           struct leaf_message *lm);
/* Applies the hub's limit of subscriptions to each client. */
void front_clients_limit(struct front_clients *all, uint64_t subs_max);
/* Closes a client for which the hub has dropped messages. */
void front_clients_drop(struct front_clients *all, uint64_t id);
