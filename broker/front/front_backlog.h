/* front_backlog.h - writes a hub node's messages to a front, by the credit of its clients.
 *
 * JetStream's deliveries and answers are written at once, since their sources pause for a client
 * without credit. A core message cannot wait in a store. It waits here if one of its clients has no
 * credit, or has earlier messages here; those for other clients pass it. When max_pending is
 * exceeded, the client with the most is closed as a slow consumer. Thread: loop. */
#pragma once

#include "broker/front/front_channels.h"

struct front_backlog {
    struct front_channels *channels;
    struct list messages;
};

void front_backlog_init(struct front_backlog *b, struct front_channels *channels);
void front_backlog_free(struct front_backlog *b);
void front_backlog_send(struct front_backlog *b, const struct leaf_message *lm);
/* Writes the oldest messages while the window is open. Returns whether it wrote any. */
bool front_backlog_drain(struct front_backlog *b);
