/* cluster.h - nodes that know each other: links, handshakes, frames. The face of cluster/.
 * Every pair of nodes has two connections, control and data (design 3.3). Thread: loop. */
#pragma once

#include "cluster/net/sock.h"
#include "raft/transport.h"
#include "store/base/env.h"
#include "store/base/limits.h"
#include "store/base/list.h"
#include "store/base/reader.h"
#include "store/base/slice.h"
#include "store/base/units.h"

struct cluster;
struct group_member;
struct tls_conf;
struct route_gate;

/* What travels between nodes; the body's format belongs to who registered the type. */
enum frame_type {
    FRAME_HELLO, /* cluster/handshake.c */
    FRAME_PING,
    FRAME_BOOTSTRAP, /* cluster/bootstrap.c */
    FRAME_RAFT,      /* raft/peers/rpc.h */
    FRAME_INTEREST,  /* cluster/interest.c */
    FRAME_RELAY,     /* cluster/relay.c: a message with a list of targets */
    FRAME_ENGINE,    /* broker/js: waiting pull requests and their ends */
    FRAME_INFO,      /* client URLs, lame duck */
    FRAME_MEMBERS,   /* cluster/gossip.c: other nodes and where they listen */
    FRAME_REPAIR,    /* cluster/recovery/repair.c: messages of a damaged block */
    FRAME_CATCHUP,   /* cluster/recovery/catchup_frame.h: a checkpoint in chunks */
    FRAME_DISK,      /* cluster/recovery/disk_watch.c: a node's disk is full */
    FRAME_DIGEST,    /* cmd/node/digest_watch.c: a node's state at an entry */
    FRAME_REPORT,    /* broker/monitor/reports.c: a node's figures for monitoring */
    FRAME_INVITE,    /* cluster/known_nodes.h: a removed node may rejoin */
    FRAME_HISTORY,   /* cmd/node/node_history.h: forks and refusals */
    FRAME_TYPES
};
enum cluster_lane { CLUSTER_CONTROL, CLUSTER_STREAM, CLUSTER_DATA }; /* as transport_lane */

struct cluster_peer {
    node_id id; /* 0 until the handshake */
    char name[256];
    char client_urls[1024]; /* comma list host:port */
    bool up;
    bool bystander; /* takes no part in the Raft group: its JetStream is off */
    uint8_t held_level; /* Its max_feature_level; 0: none. */
    bool remote;    /* It is at a second site: it has the log, but no vote and no clients. */
    bool judged;    /* it has said whose data it has: until then nothing is taken that is for members */
    bool apart;     /* that of another cluster (bootstrap.c) */
    uint32_t level; /* the highest feature level that it speaks */
    log_index log_last; /* The end of its log, as of a second ago; 0: it is empty, or does not say. */
    log_term log_term;
};
struct cluster_route {
    char host[256];
    int port;
};
struct hello;
struct cluster_options {
    struct env *env;
    struct net *net;
    const char *cluster_name, *node_name;
    node_id id;
    uint64_t incarnation, boots;
    uint32_t level;   /* the highest feature level that this node speaks (store/state/command/level.h) */
    bool bystander;   /* this node takes no part in the Raft group */
    uint8_t held_level; /* This node's max_feature_level; 0: none. */
    bool remote;      /* This node is at a second site. */
    const char *host; /* listen; port 0: any */
    int port;
    const char *advertise; /* host:port that others are told to dial; NULL: where we listen */
    const struct cluster_route *routes;
    size_t route_count;
    size_t expected_nodes; /* The number of nodes with JetStream (founders.h); 0 if not given. */
    const char
        *known_nodes_dir; /* The folder of the file of known nodes (known_nodes.h); NULL: none. */
    const char *user, *password; /* NULL: none */
    struct tls_conf *tls;        /* of all links; it dials, too. NULL: plain */
    struct route_gate *gate; /* Checks peers' credentials in place of user and password; or NULL. */
    const char *client_urls;     /* told to peers */
    void (*on_peer_up)(void *ctx, struct cluster_peer *p);
    /* dead: the peer's kernel closed or refused: its process is gone. */
    void (*on_peer_down)(void *ctx, struct cluster_peer *p, bool dead);
    void (*on_peer_info)(void *ctx, struct cluster_peer *p); /* client_urls changed */
    /* Another process, started later, runs under our name: this one isn't let in any more. May be NULL. */
    void (*on_fenced)(void *ctx);
    /* Grows each time that a cluster is recovered without most of its members (raft/salvage.h); 0: this node
     * has no data. Nodes of two epochs aren't linked. NULL: always 0. */
    uint32_t (*epoch)(void *ctx);
    /* A salvage or failover separates this node from the peer; of its greeting's texts only the name is
     * valid. No peer: our data is an older copy of what we had, and peers know. May be NULL. */
    void (*on_other_history)(void *ctx, const struct hello *peer);
    /* Sets members, member_count, failover and history in this node's greeting. May be NULL. */
    void (*describe_history)(void *ctx, struct hello *h);
    void *ctx;
};
NODISCARD int cluster_open(const struct cluster_options *o, struct cluster **out);
/* Closes all links, then frees; done on the loop. Nobody else is called from now on. */
void cluster_close(struct cluster *c, void (*done)(void *ctx), void *ctx);
int cluster_port(const struct cluster *c); /* the real one */
/* Returns true if the cluster port asks for neither a password nor a certificate, and is not bound
 * to a loopback address. */
bool cluster_port_exposed(const struct cluster *c);
/* Replaces the configured routes, after a reload. The array is copied. */
void cluster_set_routes(struct cluster *c, const struct cluster_route *routes, size_t count);
void cluster_set_expected_nodes(struct cluster *c, size_t count);
/* Tells all peers, now and to come. */
void cluster_set_client_urls(struct cluster *c, const char *client_urls);

/* From now on nodes that don't speak this feature level are refused. */
void cluster_require(struct cluster *c, uint32_t level);
/* Closes the links to a peer of another history, at the end of the event-loop iteration. */
void cluster_drop(struct cluster *c, struct cluster_peer *peer);

/* Hears of peers, after options.on_peer_*. A peer that went down without a sign of death is reported down
 * once more, with dead, when its kernel refuses a dial. Embedded in its owner. */
struct cluster_watcher {
    struct list_node node;
    void (*up)(struct cluster_watcher *w, struct cluster_peer *p);
    void (*down)(struct cluster_watcher *w, struct cluster_peer *p, bool dead);
};
void cluster_watch(struct cluster *c, struct cluster_watcher *w);
void cluster_unwatch(struct cluster_watcher *w); /* harmless when it doesn't watch */

/* Registers who takes a frame type; NULL: nobody. The body is borrowed: valid for the call, unless it is referenced. */
void cluster_on(struct cluster *c, enum frame_type type,
                void (*frame)(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body), void *ctx);
/* Takes over one reference of each part. Dropped when the peer isn't up, or c is NULL. */
void cluster_send(struct cluster *c, node_id peer, enum cluster_lane lane, enum frame_type type, struct slice *parts,
                  size_t count);
size_t cluster_queued(struct cluster *c, node_id peer, enum cluster_lane lane);
/* Since anything came from it; 0: it isn't up. Of itself a node heard just now. */
uint64_t cluster_silent_ns(struct cluster *c, node_id peer);
/* Both links of a peer that is up, for operators; texts are its own. */
struct cluster_links {
    const char *address, *remote; /* host:port: where it listens ("": not known), where it is */
    bool dialed;                  /* by us */
    uint64_t open_ns;             /* for so long */
    uint64_t in_frames, out_frames, in_bytes, out_bytes;
};
struct cluster_links cluster_links(struct cluster_peer *peer);
struct cluster_peer *cluster_peer(struct cluster *c, node_id id);
/* Is what is replicated here its business, too? */
bool cluster_is_partner(const struct cluster_peer *p);
/* *at = NULL first; NULL ends. */
struct cluster_peer *cluster_peer_next(struct cluster *c, struct cluster_peer *at);
/* The same, partners only: whom to tell and ask about what is replicated. */
struct cluster_peer *cluster_partner_next(struct cluster *c, struct cluster_peer *at);
/* Routes that lead to somebody else (itself in the list doesn't count). */
size_t cluster_expected(const struct cluster *c);
/* Returns true, with a sentence, if a route leads to no running node or expected nodes are missing. */
bool cluster_absent(const struct cluster *c, char *out, size_t bytes);
/* Returns true if the config has no routes and expects no other node. */
bool cluster_stands_alone(const struct cluster *c);

/* ---- forming a cluster (bootstrap.c) ----
 * When enough nodes are connected (founders.h), and all but bystanders are empty and see the same nodes, the lowest name
 * fixes the list of the first five. `agreed` is called on each of those with that list, in name order, and makes it durable
 * before it returns; further nodes join. Every member calls this at its start, also one that isn't empty: that is how the
 * others learn of it. `agreed` comes later, never from inside the call. */
struct cluster_bootstrap_options {
    struct cluster *cluster;
    bool empty; /* our own Raft log is empty */
    /* It wasn't always: this node has forgotten what it held, so it may join, but never form, a cluster. */
    bool emptied;
    bool joined; /* empty, but a cluster had begun to add it: it never forms one alone */
    /* Not empty: what was agreed once, for those who missed it; count 0: not known. Copied. */
    node_id first_ids[LIMIT_VOTERS];
    const char *first_names[LIMIT_VOTERS];
    size_t first_count;
    void (*agreed)(void *ctx, const node_id *ids, const char *const *names, size_t count);
    /* A peer isn't empty: a cluster exists, and this node, which is empty, must be added to it. Called once,
     * and agreed isn't called after it. May be NULL. */
    void (*joining)(void *ctx, const struct cluster_peer *member);
    /* The members of the configuration that this node has by now; 0: it has none, so no data either. NULL: they
     * aren't known. */
    size_t (*members)(void *ctx, struct group_member *out, size_t max);
    /* After joining: all who had data are here, and are empty. This process is to start again, and forms a cluster
     * with them then. Called once; NULL: it waits on. */
    void (*again)(void *ctx);
    /* Returns true while this node may still delete its store. It sends no view meanwhile. May be NULL. */
    bool (*undecided)(void *ctx);
    void *ctx;
};
void cluster_bootstrap(const struct cluster_bootstrap_options *o);
/* What this node waits for, and what whoever runs it can do. False: there is a leader, or will be after an
 * election, as far as can be known here. leader: as the group has it, where a standby never forgets the last one. */
#define CLUSTER_HINDRANCE_BYTES 600
bool cluster_hindrance(struct cluster *c, node_id leader, char *out, size_t bytes);
void cluster_log_hindrance(struct cluster *c, node_id leader);

/* Returns true if the peer is up and has data of this node's cluster, or has not said so far. */
bool bootstrap_peer_may_have_data(struct cluster *c, const struct cluster_peer *p);
/* Somebody who is up and apart; NULL: nobody is. */
const char *cluster_apart(struct cluster *c);

/* ---- raft/transport.h over these links (peer_transport.c) ---- */
struct group;
/* The group opens before the links do, because its log says who this node is. Until *c is set,
 * no peer is connected and messages are dropped. */
struct transport peer_transport(struct cluster **c);
void peer_transport_bind(struct cluster *c, struct group *g); /* FRAME_RAFT and peer up/down go there */
