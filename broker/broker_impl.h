/* broker_impl.h - what broker.c and broker_stop.c share. */
#pragma once

#include "broker/broker.h"
#include "broker/client/strangers.h"
#include "broker/core/trace.h"
#include "broker/cut_off.h"
#include "broker/front_stop.h"
#include "broker/lame_duck.h"
#include "broker/monitor/monitor.h"
#include "broker/peers/peers.h"
#include "broker/urls.h"

struct broker {
    struct broker_options *o;
    struct broker_parts parts;
    struct router *router;
    struct tracer tracer;
    struct ingress ingress;
    struct imports *imports;
    struct listener *listener;
    struct leaf *leaf;
    struct front *front;
    struct loss *loss;
    struct engine *engine;
    struct resolver *resolver; /* NULL: accounts come only from the config. */
    struct peers peers;
    struct monitor monitor;
    struct http *http, *https;
    struct ws *ws; /* NULL: off */
    struct strangers strangers;
    struct sys *sys;
    struct urls urls;
    struct lame_duck lame_duck;
    struct front_stop front_stop;
    /* stop */
    struct env_defer closed;
    struct cut_off cut_off;
    struct env_timer quiet_timer;
    struct mono quiet_end, quiet_seen; /* the deadline; the step before */
    void (*close_done)(void *ctx);
    void *close_ctx;
};
