/* cluster_impl.h - what the files of this folder share; nobody else includes it. Thread: loop. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/conflicts.h"
#include "cluster/handshake.h"
#include "cluster/link.h"
#include "store/base/list.h"
#include "store/base/scheduler.h"

#define CLUSTER_GREETING_MAX 256 /* accepted links that haven't said who they are */
struct bootstrap;
struct known_nodes;
struct relay_message;
struct interest;
struct cluster {
    struct cluster_options o; /* texts are this struct's own */
    struct list links, peers, dials, watchers;
    struct list routes;    /* Configured, learned and retired ones (routes.h). */
    unsigned probes;       /* Probes of routes since nodes went missing. */
    struct mono probe_due; /* The earliest time of the next one. */
    struct known_nodes *known_nodes; /* NULL on a node without a store. */
    char listen[300]; /* told in greetings */
    struct sock_listener *listener;
    int port;
    bool loopback; /* The port is bound to a loopback address. */
    struct {
        void (*frame)(void *ctx,
                      struct cluster_peer *from,
                      enum cluster_lane lane,
                      struct slice body);
        void *ctx;
    } handlers[FRAME_TYPES];
    struct cluster_watcher raft_watcher; /* peer_transport.c */
    struct group *group;
    struct bootstrap *bootstrap;
    uint32_t required; /* feature level of whoever is let in */
    void (*relay)(void *ctx, node_id from, const struct relay_message *m);
    void *relay_ctx;
    struct scheduler_task relay_backlog; /* Messages that arrived after the deadline. */
    uint64_t relay_backlog_bytes;
    struct interest *interest; /* its changes go before a relayed message */
    struct env_defer turn;     /* flushes, drops, resumes; the last one frees */
    struct env_timer sweep;
    struct mono swept;
    struct mono stall_ended; /* End of the last stall of this process that could break links. */
    struct mono refused[HELLO_REASONS]; /* a line was logged */
    unsigned swallowed[HELLO_REASONS];  /* since then */
    uint64_t process; /* See struct history_facts. */
    struct conflicts conflicts;
    bool routes_name_twin; /* A configured route has led to another process of this node's store. */
    bool refused_as_twin;  /* Without a link to any peer, it has been refused for such a process. */
    bool closing;
    bool urls_changed; /* A greeting in flight may carry outdated client URLs. */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* Takes a frame of a link; its body is borrowed. The link may be closed inside. */
void cluster_frame(struct link *l, const struct frame *f);
/* Something waits for the end of the turn. */
void cluster_turn(struct cluster *c);
/* A greeting of ours; the caller adds link, session and target. */
struct hello cluster_hello(const struct cluster *c);
/* Logs why somebody was turned away, or turned us away, at most once in ten seconds for each
 * reason. */
void cluster_log_refusal(struct cluster *c,
                         const char *who,
                         enum hello_reason reason,
                         const char *what);
/* Returns true if this process has just stalled for so long that its peers may have given it up. */
bool cluster_just_stalled(const struct cluster *c);
void cluster_send_client_urls(struct peer *p);
void cluster_notify(struct peer *p, bool up, bool dead);
void bootstrap_free(struct bootstrap *b);
