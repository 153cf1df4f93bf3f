/* pull_request.h - a pull request on its client's node. Only pull.c looks inside. */
#pragma once

#include "broker/core/router.h"
#include "broker/js/consumer/pull_queue.h"

enum pull_state {
    PULL_STATE_WAITING,   /* The leader knows the request, or is about to be told. */
    PULL_STATE_EXPIRING,  /* The leader was asked to end it after the messages already picked. */
    PULL_STATE_ABSENT,    /* Its inbox has no subscriber; the client may come back. */
    PULL_STATE_LINGERING, /* The client got its 408; late messages are still passed on. */
};

struct pull_request {
    struct list_node in_consumer;
    struct js_consumer *consumer;
    struct account *account;
    struct pull_registration asked; /* Kept up to date, as the leader is to hear it. */
    struct front_request *request;  /* NULL once the client knows that the pull is over. */
    struct front_tie tie;
    struct router_watch watch;
    struct wheel_entry expiry, heartbeat, absence;
    uint64_t tick_sent, heartbeat_ns;
    uint64_t behind; /* so many NAKs */
    struct mono sent_at;
    bool bytes_limited;
    bool had_worker; /* See router_heard_by_worker. */
    bool paused;     /* It waits for room, or deliveries that did are still held. */
    unsigned held;   /* Its deliveries that are committed and not sent yet. */
    struct receivers_wait room;
    enum pull_state state;
    enum pull_end held_end; /* A status that overtook the last messages; PULL_GONE if none. */
    uint64_t held_sent;
    char pin[JS_PIN_BYTES + 1]; /* given by the client */
    struct text inbox;          /* Stored after the struct. */
};
