/* front_stop.h - stops a front so that the front that is started in its place fails no request.
 *
 * Client libraries do not repeat a request that was in flight when the connection closed. So the
 * front withholds the answers, which brings the callers to a wait, and closes its clients when the
 * hub has completed their requests. It then leaves the answers with the hub, which sends each one
 * when its client has subscribed again. Thread: loop. */
#pragma once

#include "broker/client/listener.h"
#include "broker/core/answers.h"

struct front;

struct front_stop {
    struct listener *listener;
    struct front *front;
    void (*done)(void *ctx);
    void *ctx;
    struct env_timer timer;
    struct mono started; /* The stop. */
    struct mono began;   /* The present step, or its last progress. */
    uint64_t waiting;    /* The requests that were not complete at the last look. */
    struct answers withheld;
};

/* The caller has set the fields above the timer, and accepts no more clients. `done` is called
 * later, within six seconds, or within 20 while the hub goes on completing requests. */
void front_stop_start(struct front_stop *s);
/* Leaves these answers with the hub. It does nothing on a server that is no front. */
void front_stop_hand_over(struct front *front, const struct answers *answers);
