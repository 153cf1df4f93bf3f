/* conn_channel.h - a client of a front, as a connection of the hub node that serves the front.
 *
 * Such a *channel* is in no list of connections, and has neither input nor output. It exists so
 * that counters, rate limits, shares of the log and /connz treat the client like a direct one. Its
 * owner looks at `paused` before it routes a message, and its socket's `resume` is called when no
 * pause is left. Its subscriptions are not in the router. Thread: loop. */
#pragma once

#include "broker/client/conn.h"

/* What a front says about a client. */
struct conn_channel_hello {
    struct text address, name, lang, version;
};

/* Returns a channel with the login of the link. It borrows the socket, and uses only `resume`. */
struct conn *
conn_channel_new(struct conn *link, struct sock *s, const struct conn_channel_hello *hello);
/* The owner has removed the subscriptions. */
void conn_channel_free(struct conn *c);
/* Call these around the routing of each message of the channel. */
void conn_channel_begin(struct conn *c);
void conn_channel_end(struct conn *c);
