/* front.h - both sides of the links between fronts and a hub (README.md): the interface for
 * broker.c and monitoring. Thread: loop. */
#pragma once

#include "broker/leaf/leaf.h"
#include "store/base/json_out.h"
#include "store/base/reader.h"

struct engine;
struct front;
struct front_epoch;
struct front_observer;
struct progress_sink;

struct front_parts {
    struct leaf *leaf;
    struct listener *listener;
    struct engine *engine; /* NULL: this node has no JetStream, and can be a front. */
    bool clustered;        /* It has routes. Such a node is never a front. */
    const bool *disk_bad;  /* Its disk is full or hangs while the others' are fine. */
    const struct front_observer *observer; /* With an engine. It outlives the front. */
};

/* The sums over all remotes of a front, or over all fronts of a hub node. */
struct front_figures {
    uint64_t remotes;                /* Front: remotes that carry a session, or wait for a hub. */
    uint64_t served;                 /* Front: those that a hub node serves now. */
    uint64_t links;                  /* Front: open links to hub nodes. */
    uint64_t waiting, waiting_bytes; /* Front: requests that are not complete. */
    uint64_t switches;               /* Front: moves to another link. */
    uint64_t resent;                 /* Front: requests that it sent again. */
    uint64_t lost;   /* Front: requests that it gave up because its session had expired. */
    uint64_t fronts; /* Hub: fronts that this node serves. */
    uint64_t sessions, result_bytes; /* Hub: sessions in the cluster, and their kept results. */
};

/* A client of a front that has closed its connection. */
struct front_departure {
    /* It names the session, the holder and the channel. All earlier requests of the client are
     * complete. If the front switches before the last reference is released, its next node reports
     * the departure again. */
    struct front_request *request;
    struct account *account;
    /* The client closed or reset the connection, and the front was not in lame duck mode. */
    bool by_client;
    bool owns_keys; /* It may have written a key with an owner. */
    /* The deliveries that it may not have acknowledged. Each run is three varints: the
     * ack_subject_consumer_key, the first consumer sequence, and a count. */
    struct reader deliveries;
};

/* What a hub node learns of fronts of version 2. Each callback may propose. */
struct front_observer {
    /* An epoch has opened on this node. */
    void (*opened)(void *ctx, struct front_epoch *epoch, struct account *account);
    void (*client_left)(void *ctx, const struct front_departure *departure);
    /* These deliveries, in runs as above, have found no client at the front. */
    void (*unheard)(void *ctx, uint64_t holder, struct reader deliveries);
    /* A link has ended, also one in standby. The reason is CLOSE_CLIENT_CLOSED or CLOSE_READ_ERROR
     * if the front's side has ended it. */
    void (*link_ended)(void *ctx, uint64_t holder, enum close_reason why);
    void *ctx;
};

/* Registers with parts->leaf, before leaf_open. */
struct front *front_new(const struct front_parts *parts);
/* Call it after the last link has closed, and before engine_free. */
void front_free(struct front *f);
/* Ends the sessions of remotes that a reload has removed. Call it after leaf_reload. */
void front_reload(struct front *f);
/* On a front: leaves an answer with the hub, which sends it when its inbox has a subscriber. */
void front_park(struct front *f, const struct message *answer);
/* On a front: tells the hub that this node stops on purpose. */
void front_goodbye(struct front *f);
struct front_figures front_figures(const struct front *f);
/* Reports the accounts that no hub node serves, or the fronts that a hub node misses. */
void front_report_progress(const struct front *f, struct progress_sink *sink);
/* Adds the members "front", "front_sessions" and "missing_fronts" to an open JSON object; each only
 * if it has rows. Unless `account` is "", it describes only that one. */
void front_describe(const struct front *f, const char *account, struct json_out *j);
