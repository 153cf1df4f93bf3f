/* conn_sender.h - a connection as the sender of its messages (broker/core/sender.h). A leaf link
 * has ops of its own, and builds them from these functions. Thread: loop. */
#pragma once

#include "broker/core/sender.h"

extern const struct sender_ops conn_sender_client;

/* Counts a message for the connection, the listener and the rate limits. */
void conn_sender_count(struct conn *c, const struct message *m, bool admitted);
/* These act on the connection s->owner, which is not s->conn for a client of a front. */
void conn_sender_pause(struct sender *s, bool paused);
void conn_sender_stall(struct sender *s, node_id peer);
void conn_sender_logged(struct sender *s, size_t bytes, uint64_t window, bool crowded);
