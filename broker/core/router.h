/* router.h - subscriptions of one node, and messages to them. Each account has a trie of its own.
 *
 * Clients, the JetStream engine and other nodes subscribe alike: a subscription has a deliver function.
 * Peers' interest (per subject, queue, count) is here too, so one look-up finds all. Thread: loop. */
#pragma once

#include "broker/account/account.h"
#include "store/base/list.h"
#include "store/base/slice.h"
#include "store/base/units.h"

struct router;
struct conn; /* broker/client/conn.h */
struct env;
struct front_request;
struct sender;        /* sender.h */
struct unacked_lists; /* unacked/unacked.h */
struct worker_search; /* worker.h */

/* A fast batch's reply subject carries the batch's state, so a stream needs the original one. */
struct fast_origin {
    struct account *account; /* The publisher's, and the only one in which `reply` may be used. */
    struct text reply;
    bool taken; /* A stream answers on `reply`, so the mapped reply subject is not needed. */
};

/* A message on its way. Texts are borrowed for the call; owner, when set, is what header and body lie in: whoever
 * keeps them takes a reference. header: the whole block with NATS/1.0 and its blank line; empty: none. */
struct message {
    struct account *account;
    struct text subject, reply;
    struct text header, body;
    struct slice owner;
    struct sender *from;   /* Its origin, also after an import; NULL: this node itself. */
    struct trace *trace;   /* core/trace.h; NULL: nobody follows it */
    struct fast_origin *fast; /* Set if an import has mapped the reply subject of a fast batch. */
    struct front_request *request; /* Set if a front sent it (js/common/front_request.h). */
    bool again;            /* A front sent it before: only the engine and imports get it. */
    bool imported;         /* it comes from another account */
    bool streamed;         /* by a stream's import: it goes no further */
    bool answer;           /* JetStream's or the system's: nobody is asked by it */
    bool placed;           /* A push consumer has chosen this node: queue groups use a member here. */
    struct worker_search *search; /* If not NULL, the router finds the delivery's worker. */
    uint64_t member;       /* If not 0, the sub.key of the worker that the hub has chosen. */
    struct text deliver;   /* JetStream: route by this subject, show `subject`; empty: same */
    uint64_t holder;       /* If not 0, the queue group `group` uses a member behind this front. */
    struct text group;
};
/* Returns the subject by which the message is routed. */
static inline struct text message_route(const struct message *m)
{
    return m->deliver.bytes != 0 ? m->deliver : m->subject;
}

/* Internal ones aren't told to peers and see nothing that a peer relays: every node has its own. A system
 * one is a service that each node runs and that all must hear ($SYS.REQ): told to peers like a client's. */
/* The JetStream engine's are internal, too: every node that has one has its own. To nodes without (bystanders) they
 * are told as members of a queue group, so that one engine gets what their clients send. */
enum sub_kind { SUB_CLIENT, SUB_INTERNAL, SUB_SYSTEM, SUB_ENGINE };
/* That group; no client can name one so. The second name says that nobody else got the message: who has no use for it
 * answers. */
#define ROUTER_ENGINE TEXT(" JetStream")
#define ROUTER_ENGINE_ALONE TEXT(" JetStream alone")
static inline bool router_for_engine(struct text queue)
{
    return text_equal(queue, ROUTER_ENGINE) || text_equal(queue, ROUTER_ENGINE_ALONE);
}
struct router_ask;
struct router_inbound;
struct sub {
    struct account *account;
    struct text subject, queue; /* owned by the subscriber; queue empty: none */
    enum sub_kind kind;
    bool looks_on;              /* Its subject makes it an onlooker (worker.h). The trie sets it. */
    uint64_t key;               /* Of a client's: router_sub_key. */
    struct conn *conn;          /* SUB_CLIENT */
    /* True: delivered. False: couldn't (closed, over its limit): a queue tries another member. It may
     * subscribe, unsubscribe (itself, others), publish and close connections. */
    bool (*deliver)(struct sub *s, const struct message *m);
    /* Returns false if JetStream must wait before it sends more (receivers_wait). NULL: never. */
    bool (*has_room)(struct sub *s);
    /* Takes the place of `deliver` for a message from a link, whatever `in` says. May be NULL. */
    bool (*deliver_inbound)(struct sub *s, const struct message *m, const struct router_inbound *in);
    /* Passes messages on: who listens behind it is asked (router_ask), itself counts not. NULL: it listens itself. */
    void (*interest)(struct sub *s, struct text subject, struct router_ask *ask);
    void *owner;
    struct list_node in_conn;
    uint64_t sid_msgs, max_msgs; /* delivered; UNSUB max, 0: none */
    void *trie; /* router's own */
    uint32_t trie_index;
    uint32_t bytes; /* The subscriber's memory for it, for router_account_bytes. May be 0. */
};

/* Returns the number by which a front and its hub both know a client's subscription. */
static inline uint64_t router_sub_key(uint64_t cid, struct text sid)
{
    return map_hash(cid, sid) | 2;
}

struct router_options {
    struct env *env;
    node_id self;
    uint64_t unacked_bytes; /* The budget of unacked/unacked.h. */
    /* Interest of this node changed: (account, subject, queue) now has count members (0: gone). Without a queue
     * only coming (1) and going (0) are told. Called at once, before the change can cause a relayed message. */
    void (*interest)(void *ctx, struct account *a, struct text subject, struct text queue, uint32_t count);
    /* A message for a peer: once per peer. queues: the queue groups it must serve there (one member each); plain:
     * its plain subscriptions too. */
    void (*relay)(void *ctx, node_id peer, const struct message *m, bool plain, const struct text *queues, size_t count);
    /* Returns true if the message may not reach peers, so queue groups use a member here. May be NULL. */
    bool (*stays)(void *ctx, const struct message *m);
    /* Returns true if so much is queued for the peer that JetStream must wait. May be NULL. */
    bool (*full)(void *ctx, node_id peer);
    void *ctx;
};
struct router *router_new(const struct router_options *o);
void router_free(struct router *r);

/* Subject rules are the caller's to check (subject_valid). */
void router_subscribe(struct router *r, struct sub *s);
void router_unsubscribe(struct router *r, struct sub *s); /* harmless when not subscribed */
/* Returns about how much memory the account's subscriptions take, with those of other nodes. */
uint64_t router_account_bytes(const struct account *a);

/* Delivers to all plain subscriptions and to one member of each queue group. Every member has the same chance,
 * on whatever node it is.
 * Returns the number of deliveries (peers included). 0 with a reply: the caller answers 503 (no responders). */
size_t router_publish(struct router *r, const struct message *m);
struct unacked_lists *router_unacked(const struct router *r);
/* Returns whether the message is this node's own answer to a client's request. */
bool router_for_inbox(const struct message *m);
/* Registers a callback for each such answer that router_publish could not deliver. NULL: none. */
void router_on_unheard(struct router *r, void (*unheard)(void *ctx, const struct message *m), void *ctx);
/* Delivers a peer's message to local subscriptions. If a queue group's last member here has left meanwhile, the
 * message goes on to a node that still has one. */
void router_publish_local(struct router *r, const struct message *m, bool plain, const struct text *queues, size_t count);
/* From a bystander: to this node's engine. False: it has no use for it. */
bool router_publish_engine(struct router *r, const struct message *m);
/* On a bystander: nobody took the message. The node whose engine stands in for ours looks again, and answers. False:
 * there is none. */
bool router_ask_engine(struct router *r, const struct message *m);

/* A peer's interest as it tells it. */
void router_peer_interest(struct router *r, node_id peer, struct account *a, struct text subject, struct text queue,
                          uint32_t count);
void router_peer_gone(struct router *r, node_id peer);

/* Only the router decides whether a literal subject has a subscriber. There are two questions, and both look
 * through imports. They fill `out` with the nodes that have subscribers, and return how many nodes that are. */
struct router_node {
    node_id node;
    uint32_t members;
};
/* Finds all that a message would reach: wildcards and the members of any queue group too. */
size_t router_interest(struct router *r, struct account *a, struct text subject, struct router_node *out, size_t max);
static inline bool router_heard(struct router *r, struct account *a, struct text subject)
{
    struct router_node first;
    return router_interest(r, a, subject, &first, 1) != 0;
}
/* The same for the inbox of a pull. Onlookers (worker.h) count only until the inbox has had another
 * subscriber, which sets *had_worker: the pulling client itself may look like an onlooker. */
bool router_heard_by_worker(struct router *r, struct account *a, struct text subject, bool *had_worker);
/* Finds the clients of a push consumer: subscriptions to exactly this subject, in this queue group (empty: in none).
 * A wildcard only looks on, and must not use up deliveries. Source: nats-server, sublist.go. */
size_t router_bound(struct router *r, struct account *a, struct text subject, struct text queue,
                    struct router_node *out, size_t max);
/* One of the subscribers that router_bound counts for a node. */
struct router_member {
    node_id node;
    uint64_t index;  /* Below the node's number of members. */
    uint64_t holder; /* Result: the front that it is behind (leaf_path.holder), or 0. */
    uint64_t alike;  /* Result: the members from this one on that are in the same place; 0: none. */
};
void router_find_member(struct router *r, struct account *a, struct text subject, struct text queue,
                        struct router_member *member);
/* Either question, as a subscription that passes messages on asks it again. The answer is added to `out`. */
struct router_ask {
    bool any_queue;    /* Plain subscriptions and all groups count. If false, only `queue` does. */
    bool exact;        /* Wildcards do not count. */
    bool no_onlookers; /* Onlookers (worker.h) do not count. */
    bool needs_room;   /* This node counts only if one of its subscribers has room. */
    struct text queue; /* Empty: plain subscriptions. */
    struct router_node *out;
    size_t count, max;
    struct router_member *member; /* The one that router_find_member looks for; NULL: none. */
};
void router_ask(struct router *r, struct account *a, struct text subject, struct router_ask *ask);
/* One of this connection's plain subscriptions that match; NULL: it has none. However many others it has, they cost
 * nothing. */
struct sub *router_sub_of(struct router *r, const struct conn *c, struct account *a, struct text subject);
/* Returns the first plain subscription that matches and has this deliver function, or NULL. */
struct sub *router_sub_with(struct router *r, bool (*deliver)(struct sub *s, const struct message *m),
                            struct account *a, struct text subject);
/* Called with each change of interest in an account that has `imports`; NULL: nobody asks. */
void router_on_changed(struct router *r, void (*changed)(void *ctx, struct account *a, struct text subject), void *ctx);
/* Interest in what matches this subject may have changed, as seen from this account. */
void router_touch(struct router *r, struct account *a, struct text subject);
/* Calls changed (later, at the end of the turn) whenever interest in this literal subject may have come or gone, on any node. */
#define ROUTER_WATCH_PREFIXES 3
struct router_watch {
    struct list_node node;
    struct list_node prefixed[ROUTER_WATCH_PREFIXES]; /* By its first one, two and three tokens. */
    struct account *account;
    struct text subject;
    void (*changed)(struct router_watch *w);
    struct list_node due; /* router's own */
};
void router_watch(struct router *r, struct router_watch *w);
void router_unwatch(struct router *r, struct router_watch *w);
/* Does somebody: is it where a consumer sends to? */
bool router_watched(const struct account *a, struct text subject);
/* All client interest of this node, for a peer that just came up. */
void router_interest_each(struct router *r, void (*each)(void *ctx, struct account *a, struct text subject,
                                                         struct text queue, uint32_t count), void *ctx);

/* ---- leaf links (broker/leaf/README.md) ---- */

/* Limits on a message that arrived on a link. */
struct router_inbound {
    struct text groups; /* The only queue groups that get it, separated by blanks. */
    bool local;         /* Peers don't get it: each has a link of its own. */
    bool shared;        /* The subscriptions that every node has get it: the engine's and service imports. */
    bool alone;         /* Nobody got it on the other side. */
};
/* In place of the groups' names: all of them. No link can name a group so. */
#define ROUTER_ANY_GROUP TEXT(" ")
static inline bool router_inbound_serves(const struct router_inbound *in, struct text queue)
{
    return text_equal(in->groups, ROUTER_ANY_GROUP) || text_has_word(in->groups, queue);
}
/* What this cluster did with a message. */
struct router_outcome {
    const struct router_inbound *inbound; /* NULL: it did not arrive on a link. */
    const struct text *served;            /* The queue groups that have their copy. */
    size_t served_count;
    bool taken; /* A subscriber or a peer gets it. */
};
/* The links of one account. They keep their interest to themselves. */
struct router_leaf {
    /* Sends a message on, and returns the number of links that get it. */
    size_t (*publish)(struct router_leaf *l, const struct message *m, const struct router_outcome *o);
    /* Adds the subscribers behind links with router_ask_add. */
    void (*ask)(struct router_leaf *l, struct text subject, struct router_ask *ask);
    /* Reports a subscription of this node that came (1) or went (-1). */
    void (*subscribed)(struct router_leaf *l, const struct sub *s, int change);
    bool limits_subs;  /* This node is a front, and its hub limits the subscriptions of each client. */
    uint64_t subs_max;
};
/* Sets account.leaf, and returns the account's subscriptions. */
struct subject_trie *router_attach_leaf(struct router *r, struct account *a, struct router_leaf *l);
/* As router_publish, within the limits of `in`. NULL: no limits. */
size_t router_publish_inbound(struct router *r, const struct message *m, const struct router_inbound *in);
void router_ask_add(struct router_ask *ask, node_id node, size_t members);
/* The same for members behind a front. */
void router_ask_add_held(struct router_ask *ask, node_id node, size_t members, uint64_t holder);
/* Returns true if the message's holder alone may serve the queue group. */
static inline bool router_is_held(const struct message *m, struct text queue)
{
    return m->holder != 0 && text_equal(queue, m->group);
}

struct router_stats {
    uint64_t subs, cached, inserts, removes, matches, cache_hits, max_fanout;
    uint64_t watches_compared; /* With the subjects of subscriptions that came or went. */
    double avg_fanout;
};
/* Of all accounts. `subs` counts only the subscriptions of clients. */
void router_stats(const struct router *r, struct router_stats *out);

/* ---- JetStream waits while the subscribers of a subject have no room for more output ----
 * Its messages are in the store, so they need not wait in memory. */

/* The subscribers that a sender is about to send to. */
struct receivers {
    struct account *account;
    struct text subject;
    bool bound;        /* Only those that router_bound finds, which are a push consumer's. */
    struct text queue; /* Their queue group. */
};

struct receivers_wait {
    struct list_node node;
    struct receivers receivers; /* The texts must live as long as the wait. */
    void (*ready)(struct receivers_wait *w);
};

/* Returns true if this node has such subscribers and none of them has room. A queue group that also
 * has a member on another node is never full. If only other nodes have subscribers, it returns true
 * while the link to one of those nodes is full. */
bool receivers_full(struct router *r, struct receivers who);
/* Calls w->ready once, later, when they are no longer full. It does nothing if w already waits. */
void receivers_wait(struct router *r, struct receivers_wait *w, struct receivers who);
static inline void receivers_cancel(struct receivers_wait *w)
{
    list_remove(&w->node);
}
/* Checks all waits at the end of this event-loop iteration, since a subscriber has room again. */
void receivers_drained(struct router *r);
