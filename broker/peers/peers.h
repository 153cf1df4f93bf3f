/* peers.h - the other nodes of this cluster: their interest, and the messages that they relay.
 * Thread: loop. */
#pragma once

#include "broker/client/account_conns.h"
#include "broker/core/ingress.h"
#include "broker/peers/bystander.h"
#include "cluster/interest.h"

struct leaf;

/* The calls into broker/leaf, which shares its links with the other nodes (leaf_peers.c). */
struct peers_leaf {
    struct leaf *links;
    void (*tell_all)(struct leaf *l);
    void (*row)(struct leaf *l, node_id peer, struct account *a, const struct interest_row *row);
    /* Reports a row of ordinary interest before the router gets it. */
    void (*interest)(node_id peer, struct account *a, const struct interest_row *row);
    void (*forget)(struct leaf *l, node_id peer);
    void (*relayed)(struct leaf *l,
                    const struct message *m,
                    const struct text *queues,
                    size_t count);
};

/* The owner fills in the first group of fields. The router may call before peers_open. */
struct peers {
    const struct broker_options *o;
    const struct ingress *ingress;
    struct cluster *cluster; /* NULL: a single node. */
    bool remote;             /* This node serves no clients of other nodes. */
    struct engine *engine;   /* NULL: this node has no JetStream. */
    struct peers_leaf leaf;

    struct interest *interest; /* NULL on a single node, and while not open. */
    struct account_conns counts;
    struct bystander bystander;
    /* The origins of relayed messages: those that the peer has checked for the subjects that they
     * name, and requests whose sender's rights are not known. */
    struct sender *checked, *unknown;
};

void peers_open(struct peers *p, struct listener *l, node_id self);
void peers_close(struct peers *p);
/* Sends every limited account's number of connections. */
void peers_report_counts(struct peers *p);
/* Sends a row that another module has made. */
void peers_tell_row(void *peers, const struct interest_row *row);
/* Withdraws this node's engine from the nodes without JetStream, before a stop. */
void peers_withdraw_engine(struct peers *p);

/* The callbacks of struct router_options. */
void peers_tell_interest(void *peers,
                         struct account *a,
                         struct text subject,
                         struct text queue,
                         uint32_t count);
void peers_relay(void *peers,
                 node_id peer,
                 const struct message *m,
                 bool plain,
                 const struct text *queues,
                 size_t count);
bool peers_stays(void *peers, const struct message *m);
/* Returns true if so much waits for the peer that publishers to it must wait too. */
bool peers_full(void *peers, node_id peer);
