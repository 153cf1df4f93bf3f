/* lame_duck.h - disconnects the clients of a node that is about to stop, one at a time, so that
 * they do not all reconnect at once. Thread: loop. */
#pragma once

#include "broker/client/listener.h"
#include "broker/core/answers.h"

struct lame_duck {
    const struct broker_options *o;
    struct listener *listener;
    bool has_peers;          /* another node is up, so clients have somewhere to go */
    void (*done)(void *ctx); /* called when no client is left */
    void *ctx;
    struct env_timer timer;
    uint64_t step_ns;
    uint64_t next;        /* cid of the next client to disconnect */
    struct mono deadline; /* end of the wait for the last clients to reconnect */
    struct answers parked;
};

/* Starts the grace period, after which the first client is disconnected. The caller sets the
 * fields above the timer. */
void lame_duck_start(struct lame_duck *d);
void lame_duck_stop(struct lame_duck *d); /* Harmless if not started. */
