/* buffers.h - one budget for the memory of all connections' input and output.
 *
 * Each account is measured against the part of the budget that is still free. So one account can
 * take three quarters of it at most, and space is always left for the next account.
 *
 *   the account holds more than   then
 *   what is free                  its connections are read in small pieces, and JetStream sends
 *                                 only to those whose socket takes more
 *   twice that                    JetStream sends to none of them, and its publishers are slowed
 *   three times that              its connections that hold the most are closed as slow consumers
 *
 * A payload that many queues share counts once. Connections without a login count as one account.
 * Thread: loop. */
#pragma once

#include "store/base/env.h"
#include "store/base/list.h"
#include "store/base/map.h"
#include "store/base/wheel.h"

struct conn;
struct listener;

/* The node's. */
struct buffers {
    uint64_t bytes;
    struct map pools;      /* By the address of the account. */
    struct list full;      /* conn_buffers.in_full */
    struct list waiting;   /* conn_buffers.in_waiting */
    struct env_defer look; /* Looks at both lists, since memory was freed. */
    struct wheel_entry timer;
};

/* A connection's. */
struct conn_buffers {
    struct buffer_pool *pool; /* Its account's; NULL before its first input or output. */
    struct list_node in_pool;
    struct list_node in_full;    /* JetStream has found it without room, and waits. */
    struct list_node in_waiting; /* It waits for the memory for a large message. */
    size_t other_bytes;          /* See buffers_count_other. */
    size_t input_bytes;          /* Of conn.rest. */
    bool large;                  /* conn.rest is memory for a large message that is arriving. */
};

void buffers_init(struct listener *l);
void buffers_free(struct listener *l);
/* Counts the connection's memory for its present account from now on. */
void buffers_join(struct conn *c);
/* Frees the output of a connection that is closed, and stops counting its input. */
void buffers_leave(struct conn *c);
/* Lets waiting work continue, at the end of this event-loop iteration. */
void buffers_released(struct listener *l);

/* Returns whether JetStream may send to the connection. After false, the answer stays false until
 * receivers_drained is called, so that no later message overtakes one that had to wait. */
bool buffers_has_room(struct conn *c);
/* Returns true if publishers that add to the connection's output must be slowed. */
bool buffers_crowded(const struct conn *c);
/* Closes connections if the account is over its share. This one may be among them. */
void buffers_enforce(struct conn *c);

/* Returns how many bytes one read of the connection may take. */
size_t buffers_read_bytes(struct conn *c);
/* Returns whether the connection may read ahead of its rate limit. */
bool buffers_may_read_ahead(struct conn *c);
/* Returns false if the subscriptions of the connection's account take as much as the budget. */
bool buffers_may_subscribe(const struct conn *c);
/* Returns the size of the budget. */
uint64_t buffers_budget(const struct listener *l);
/* Returns true if the connection may allocate that much for a message. Otherwise it pauses the
 * connection, and calls conn_continue_large when the memory is free. */
bool buffers_admit_large(struct conn *c, size_t bytes);
/* Counts the messages that wait for a link, or from it, outside of its queues. */
void buffers_count_other(struct conn *c, size_t bytes);
/* Counts conn.rest after it has changed. */
void buffers_count_input(struct conn *c, bool large);
