/* conn_ahead.h - reads ahead of a client that a rate limit has paused.
 *
 * When a client closes, its kernel discards what it has not sent yet as soon as any byte is unread
 * or arrives later, such as a PubAck. So the node takes a slowed client's input into memory, and
 * parses it at the pace of the limit. If the socket closes first, the connection lives on with a
 * socket that discards its output, until all its input is parsed.
 *
 * The same goes for the link of a leaf node, whose limits end with its socket: the leaf will be
 * back with a new link, which replaces this one. Thread: loop. */
#pragma once

#include "broker/client/outq.h"
#include "store/base/env.h"

struct conn;

struct conn_ahead {
    struct outq queue; /* Input that follows conn.rest. */
    bool reading;      /* The socket's next bytes go to the queue. */
    bool for_link;     /* The connection is a leaf link that is read ahead like a client. */
    struct sock stand_in;
    struct env_defer closed; /* Reports the end of `stand_in`. */
    bool reported;           /* Like a real socket, it reports its end once. */
    int rc;                  /* As the real socket has ended. */
};

/* Returns true if the socket's next bytes must go to the queue. */
bool conn_ahead_wanted(const struct conn *c);
/* As sock_events.room and sock_events.data, while that is so. */
void *conn_ahead_room(struct conn *c, size_t *bytes);
void conn_ahead_add(struct conn *c, size_t bytes);
/* Returns true if the connection outlives its socket, which has just closed. */
bool conn_ahead_outlives(struct conn *c, int rc);
/* Ends such a connection, once it has parsed all its input. */
void conn_ahead_finish(struct conn *c);
