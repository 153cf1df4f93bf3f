/* leaf.h - leaf links to other servers: the interface for broker.c and monitoring. Thread: loop. */
#pragma once

#include "broker/client/listener.h"
#include "cluster/interest.h"

struct leaf;
struct leaf_extension;

struct leaf_parts {
    struct listener *listener;
    node_id self;
    /* Sends a row to all peers. */
    void (*tell)(void *ctx, const struct interest_row *row);
    /* As router_options.relay. */
    void (*relay)(void *ctx,
                  node_id peer,
                  const struct message *m,
                  bool plain,
                  const struct text *queues,
                  size_t count);
    void *ctx;
};

struct leaf_traffic {
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
};

struct leaf_stats {
    uint64_t links;   /* Links that are up, in standby too. */
    uint64_t opened;  /* Links that have come up. */
    uint64_t failed;  /* Dials and handshakes that led to no link. */
    uint64_t dropped; /* Messages that were too large or not permitted. */
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
    uint64_t stale, slow; /* Links that were closed for silence, or for reading too slowly. */
};

struct leaf *leaf_links_new(const struct leaf_parts *parts);
/* Registers the extension (leaf_link.h), before leaf_open. The struct is copied. */
void leaf_extend(struct leaf *l, const struct leaf_extension *extension);
/* Opens the listener and starts to dial. E_ADDRINUSE, E_NET, E_DENIED. */
NODISCARD int leaf_open(struct leaf *l);
int leaf_port(const struct leaf *l); /* 0: not open. */
/* Takes over a socket that a leaf node has opened. */
void leaf_accept(struct leaf *l, struct sock *s, bool websocket);
/* Applies the accounts' limits and mappings, which a pushed JWT may have changed. */
void leaf_accounts_changed(struct leaf *l);
/* Applies changed options. Call it before listener_reload. */
void leaf_reload(struct leaf *l);
/* Stops accepting links. */
void leaf_shut(struct leaf *l);
/* Stops accepting and dialling. The listener closes the open links along with its clients. */
void leaf_stop(struct leaf *l);
/* Call it after the listener's last connection has closed. */
void leaf_links_free(struct leaf *l);

const struct leaf_stats *leaf_stats(const struct leaf *l);
/* Returns the number of remotes without an active link. */
uint64_t leaf_remotes_down(const struct leaf *l);
/* Returns the number of links that are up on this node in the account. */
uint64_t leaf_account_links(const struct account *a);
/* Returns what this node's links have carried in the account. */
struct leaf_traffic leaf_account_traffic(const struct account *a);
/* Returns the list of all links, by leaf_link.in_leaf. */
const struct list *leaf_links(const struct leaf *l);

/* ---- other nodes of this cluster (leaf_peers.c) ---- */

/* Sends the rows of this node's links, for a peer that has just connected. */
void leaf_peers_tell_all(struct leaf *l);
/* Takes a peer's row about a link, its addresses for links, or its engine. */
void leaf_peers_row(struct leaf *l,
                    node_id peer,
                    struct account *a,
                    const struct interest_row *row);
/* Forgets a peer's links and interest. Call it before router_peer_gone. */
void leaf_peers_forget(struct leaf *l, node_id peer);
/* Sends a relayed message on each of this node's links that `queues` names. */
void leaf_peers_relayed(struct leaf *l,
                        const struct message *m,
                        const struct text *queues,
                        size_t count);
/* Announces a change of a peer's clients (leaf_announce.c). Call it before router_peer_interest. */
void leaf_announce_peer(node_id peer, struct account *a, const struct interest_row *row);
