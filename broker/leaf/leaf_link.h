/* leaf_link.h - one leaf link, and the hooks by which an extension takes part in it (README.md).
 *
 *   GREETING -> STANDBY -> ACTIVE      the handshake is done; interest and messages flow
 *   any -> DOWN                        its connection ends; the link is freed with it, later
 *
 * An ordinary link passes STANDBY at once. Thread: loop. */
#pragma once

#include "broker/client/conn.h"
#include "broker/core/work_progress.h"
#include "broker/core/worker.h"
#include "broker/leaf/leaf.h"
#include "store/base/json_out.h"
#include "store/base/reader.h"

#define LEAF_SITE_BYTES 288 /* "<domain>.<hash>.", as it is inserted into ack subjects. */

#define LEAF_INBOX TEXT("_INBOX.")

enum leaf_state { LEAF_GREETING, LEAF_STANDBY, LEAF_ACTIVE, LEAF_DOWN };

/* What routing knows of an active link, whether this node or a peer holds it. */
struct leaf_path {
    struct list_node in_account;
    struct leaf_account *account;
    struct leaf_link *link; /* NULL: a peer holds the link. */
    node_id node;           /* The node that holds it. */
    uint64_t id;            /* The connection's id on that node. */
    uint64_t cluster;       /* A hash of the other side's cluster name. */
    uint64_t site;          /* A hash that is equal for links with the same interest behind them. */
    uint64_t holder;        /* The number by which deliveries name a front; 0: they do not. */
    bool holds;             /* As in struct leaf_link. */
    struct mono opened;     /* When this node learned of the link. */
    bool to_hub;            /* The other side is the hub. */
    bool passes_js;         /* $JS.API, $KV and acks cross unchanged. */
    bool accepted;          /* The other side dialled. */
    bool traces;            /* The node that holds it passes traces on. */
    bool shadowed;          /* Another path carries this node's messages to the same site. */
    bool gone;              /* The link has ended, and its subscriptions are being dropped. */
    struct map by_key;      /* The other side's interest: struct leaf_sub. */
    struct list subs;       /* The same, by sub.in_conn. */
    struct list_node in_shedding;
    uint64_t round; /* The last message that chose this path, and its place among the targets. */
    size_t target;
};

/* One subject, or one queue group of it, that the other side of a link listens to. */
struct leaf_sub {
    struct sub sub; /* owner: the path; in_conn: path.subs. */
    uint32_t members;
    struct text key; /* "subject" or "subject group". */
    char bytes[];
};

struct leaf_link {
    struct leaf *leaf;
    struct conn *conn; /* Its account, permissions, counters and output queue. */
    enum leaf_state state;
    struct list_node in_leaf;
    struct leaf_dialer *dialer; /* NULL: the other side dialled, or the link is down. */
    struct leaf_remote *remote; /* The same for all links of one remote; NULL like `dialer`. */
    struct leaf_path *path;     /* Set while the link is active. */
    void *extension;            /* Not NULL while the extension has taken the link on. */
    const struct leaf_link_hooks *hooks; /* Set with `extension`. */
    bool dialled, to_hub, passes_js, isolated;
    bool standby;     /* The dialler waits for leaf_link_activate. */
    bool no_inboxes;  /* It hears of no plain subscription under LEAF_INBOX. Set it in standby. */
    bool holds;       /* Deliveries name the other side as their holder. Set it in standby. */
    uint64_t clients; /* Clients of a front. Each may have as many subscriptions as the login. */
    uint64_t extension_bytes; /* See leaf_link_count_memory. */

    /* The other side, as its INFO or CONNECT describes it. Texts are "" if it left them out. */
    char *id, *name, *cluster, *domain, *account;
    char *hello; /* Its "gannet" object as JSON; NULL: it is no Gannet. */
    bool lame_duck, jetstream;
    bool traces;                 /* It reports on traced messages. */
    uint64_t nodes;              /* Nodes of its cluster that take links; 0: not known. */
    uint64_t payload_bytes_max;  /* 0: not known. */
    struct permissions *granted; /* A dialled link's permissions at the listener; NULL: all. */
    struct permissions *deny;    /* Publish: not sent. Subscribe: not received. NULL: none. */
    uint64_t rights;             /* A digest of the permissions that an accepted link was sent. */
    char site[LEAF_SITE_BYTES];

    bool pulses;                 /* The listener sends pulses (leaf_pulse.c). */
    bool informed;               /* The listener's first INFO has arrived. */
    char *upgrade;               /* The Sec-WebSocket-Accept that it waits for; NULL: none. */
    struct list_node in_account; /* In leaf_account.links, while the link is active. */
    struct list_node in_announcing, in_ending;
    bool was_up;                   /* It has reached STANDBY, and `moved` still has to hear DOWN. */
    bool explained;                /* The log has the reason for its end. */
    struct list_node *unannounced; /* The next entry of the first announcement; NULL: all sent. */
    struct wheel_entry
        loop_grace;           /* Runs while this node's own $LDS subject has come back on it. */
    struct wheel_entry probe; /* Runs while it has to answer the PING that was sent at `probed`. */
    struct mono probed;
    struct progress_clock progress;
    uint64_t dropped; /* Messages that were too large or not permitted. */
};

/* A message as a link carries it. */
struct leaf_message {
    struct message m;
    struct text groups; /* The queue groups that the other side serves, separated by blanks. */
    bool alone;         /* A request that nobody else got: the other side answers 503 if need be. */
    bool only_watched;  /* Each subscriber there is an onlooker (core/worker.h). */
};

/* What an extension does for a link that it has taken on. */
struct leaf_link_hooks {
    /* Sees a permitted message before it is written. True: the extension has taken it. */
    bool (*outgoing)(struct leaf_link *link, const struct leaf_message *lm);
    /* Takes a message before it is checked and routed. */
    void (*incoming)(struct leaf_link *link, const struct leaf_message *lm);
    /* Reads what leaf_send_extension sent, in STANDBY too. False: it is invalid. */
    bool (*received)(struct leaf_link *link, struct text words, struct reader *payload);
    /* Returns whether the subscribers behind the link take more from JetStream. May be NULL. */
    bool (*has_room)(struct leaf_link *link, struct text subject, struct text queue);
};

/* Every hook may be NULL. A hook may send on any link and end any link. */
struct leaf_extension {
    /* Adds members to the "gannet" object of this side's INFO or CONNECT. The listener writes one
     * INFO before the login and one after it, when link->hello and link->conn->account are set. */
    void (*hello)(void *ctx, struct leaf_link *link, struct json_out *j);
    /* Returns true if a remote of the account is to hold a link to each address. Links to Gannets
     * then wait in STANDBY. With any other hub, the remote falls back to one ordinary link. */
    bool (*wants_all)(void *ctx, struct account *account);
    /* Reports each new state after GREETING, and that the hub has become a lame duck. DOWN is
     * reported only after STANDBY was, and never inside a delivery. */
    void (*moved)(void *ctx, struct leaf_link *link);
    /* Sees a message that went to no hub, in an account that has a remote. `alone`: no subscriber
     * got it. True: the extension has taken it, which counts as a delivery. */
    bool (*unsent)(void *ctx, const struct message *m, bool alone);
    /* Reports a client's subscription that came (1) or went (-1), before the links hear of it. */
    void (*subscribed)(void *ctx, const struct sub *s, int change);
    /* Returns true if the extension reports the progress of the account's remote. */
    bool (*reports)(void *ctx, const struct account *account);
    void *ctx;
};

/* Makes a dialled link in STANDBY the one that carries its remote's traffic, and ends the link that
 * did. All of this node's interest is queued before the call returns. */
void leaf_link_activate(struct leaf_link *link);
/* Clears `no_inboxes`, and announces what the link has not heard. */
void leaf_announce_inboxes(struct leaf_link *link);
/* Ends an accepted link that has more subscriptions than its login or account allows. */
void leaf_link_check_subs(struct leaf_link *link);
/* Sets the memory that the extension holds for the clients and subscriptions behind an accepted
 * link. Ends the link if that grows, and the account's links then take too much. */
void leaf_link_count_memory(struct leaf_link *link, uint64_t bytes);
/* Ends the link. `why` is logged and sent as -ERR. A dialled link is dialled again. */
void leaf_link_end(struct leaf_link *link, enum close_reason reason, const char *why);

/* Returns the `holder` that the link's path has, or will have. */
uint64_t leaf_link_holder(const struct leaf_link *link);
/* Returns whether a peer still claims a link to the other side of this active link. */
bool leaf_route_has_twin(const struct leaf_link *link);
/* Returns whether the other side of an active link has a plain subscription, or a member of
 * `queue`. */
bool leaf_route_listens(const struct leaf_link *link, struct text subject, struct text queue);
/* Checks whether the permissions of both sides let this node send the subject. */
bool leaf_may_send(const struct leaf_link *link, struct text subject, struct text queue);
/* Writes a message, without the checks and the `outgoing` hook. False: it was dropped. */
bool leaf_send_message(struct leaf_link *link, const struct leaf_message *lm);
/* Returns the link as the worker of a delivery. NULL stands for the link of a peer. */
struct worker leaf_messages_worker(const struct leaf_link *link, const struct leaf_message *lm);
/* Counts a message that the link does not carry, and logs the 1st, 2nd, 4th ... of them. */
void leaf_messages_drop(struct leaf_link *link, struct text subject, const char *why);
/* Writes `EXT <words> <size>` and a payload. Only for a Gannet; `words` is not empty. */
void leaf_send_extension(struct leaf_link *link, struct text words, struct text payload);
/* Checks and routes a message as if it had just arrived, without the `incoming` hook. */
void leaf_receive_message(struct leaf_link *link, const struct leaf_message *lm);
/* Tells a Gannet that has dialled when much of its input waits here unparsed, and when that ends.
 * It pauses its publishers meanwhile, so that all that it has accepted still fits here if it stops.
 */
void leaf_messages_tell_behind(struct conn *c);
