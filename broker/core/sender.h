/* sender.h - the origin of a message: a client, a leaf link, a client of a front, or another node.
 *
 * A message keeps its sender through imports, and code that holds a message for later keeps a
 * reference. So the sender may outlive its connection. It then still has its last rights, and the
 * calls that would act on the connection do nothing. Thread: loop. */
#pragma once

#include "broker/account/permissions.h"
#include "broker/account/reply_grants.h"
#include "broker/core/router.h"

/* Each kind is a row of the table in ingress.c. */
enum sender_kind {
    SENDER_CLIENT,
    SENDER_LEAF,    /* An accepted link, or one client behind a front's link. */
    SENDER_DIALLED, /* A link that this node has dialled. It has no login here. */
    SENDER_PEER,    /* Another node of this cluster, which has admitted the message already. */
    SENDER_KINDS
};

/* The calls into the owner of a sender. Each may be NULL, and each may come inside a delivery. */
struct sender_ops {
    /* Reports each message once, as it was written and before it is routed. `refusal` says why the
     * message is dropped, or is NULL. */
    void (*arrived)(struct sender *s, const struct message *m, const char *refusal);
    /* Sends this node's own answer to the sender alone, whoever else subscribes to its subject. */
    void (*answer)(struct sender *s, const struct message *m);
    /* Stops reading after the current message, or continues. It may route messages at once. */
    void (*pause)(struct sender *s, bool paused);
    /* Slows the sender, since it has filled the queue to `peer`, or with 0 a subscriber's. */
    void (*stall)(struct sender *s, node_id peer);
    /* Counts bytes that the sender has added to the queue for the log. `window` is the length at
     * which that queue counts as long, and `crowded` says that it is. */
    void (*logged)(struct sender *s, size_t bytes, uint64_t window, bool crowded);
};

struct sender {
    const struct sender_ops *ops; /* NULL once the sender is closed. */
    void *owner;                  /* For `ops`; NULL once the sender is closed. */
    /* The connection that carries the messages; NULL for a peer, and once the sender is closed.
     * Neither broker/core nor broker/js looks into it. */
    struct conn *conn;
    enum sender_kind kind;
    uint32_t refs;
    uint32_t pauses;                  /* Calls of sender_pause that have not been undone. */
    uint64_t id;                      /* Unique on this node; 0 for a peer. */
    struct mono slowed_until;         /* The end of its last pause by a rate limit. */
    struct mono channel_slowed_until; /* Of a link: the latest such end among its channels. */
    bool owns_keys;      /* It has written a key with an owner (js/stream/key_owner.h). */
    struct list workers; /* Its entries in the lists of unacked/unacked.h. */
    bool no_responders;  /* It wants a 503 for a request that has no subscriber. */

    /* The sender whose account, rights and grants apply: this one, or the link of a channel. */
    struct sender *login;
    struct account *account;     /* NULL before the login, and for a peer. */
    struct permissions *rights;  /* A copy of its own; NULL allows everything. */
    struct reply_grants *grants; /* NULL without allow_responses. */
    uint32_t logins;             /* Calls of sender_login. */
    /* Of a channel: what its user may publish at the front, owned; NULL allows everything. The
     * front checks that, except for the subjects to which the hub publishes for the user. */
    struct permissions *front_rights;
};

/* Returns a sender with one reference, which sender_close releases. */
struct sender *sender_new(enum sender_kind kind, const struct sender_ops *ops, void *owner);
/* Returns a sender for one client behind a link. It has the link's kind, connection and login, also
 * after a reload, and its own pauses. Close it before the link's connection is freed. */
struct sender *sender_new_channel(struct sender *link, const struct sender_ops *ops, void *owner);
/* Gives the sender an account and a copy of the rights. Grants stay only if the account stays and
 * the rights still allow responses. */
void sender_login(struct sender *s, struct account *a, const struct permissions *rights);
void sender_close(struct sender *s);

/* All of the following accept NULL, which stands for this node itself. */

static inline struct sender *sender_ref(struct sender *s)
{
    if (s != NULL) s->refs++;
    return s;
}
void sender_release(struct sender *s);

/* Returns true if the sender is connected to this node, or was. */
static inline bool sender_is_local(const struct sender *s)
{
    return s != NULL && s->kind != SENDER_PEER;
}
static inline struct conn *sender_conn(const struct sender *s)
{
    return s == NULL ? NULL : s->conn;
}

/* Returns whether a rate limit has delayed the sender's input since that time. A link stands for
 * all its channels, and a link that a slowed channel has filled delays the other channels too. */
static inline bool sender_was_slowed(const struct sender *s, struct mono since)
{
    if (s == NULL || s->ops == NULL) return false;
    const struct sender *link = s->login;
    bool by_channel = link->channel_slowed_until.ns > since.ns && (s == link || link->pauses != 0);
    return s->slowed_until.ns > since.ns || link->slowed_until.ns > since.ns || by_channel;
}

/* Stops the sender's input after the current message, and takes a reference. Pauses add up. Returns
 * false, and does neither, if this sender cannot be paused. */
NODISCARD bool sender_pause(struct sender *s);
/* Undoes one pause and releases its reference. The sender's next messages may be routed during this
 * call, so make it outside of a delivery. */
void sender_resume(struct sender *s);
/* Sends this node's own answer to the sender alone. It is dropped if the sender is closed. */
void sender_answer(struct sender *s, const struct message *m);
void sender_stall(struct sender *s, node_id peer);
void sender_logged(struct sender *s, size_t bytes, uint64_t window, bool crowded);

/* Returns the rights for subjects that a message names beside its own, such as a schedule's target.
 * A message of this node itself, or of another account, may name none. */
const struct permissions *sender_rights(const struct message *m);
/* Returns a copy of the rights to publish that both sender_rights and the sender's front give. NULL
 * allows everything. An importer is allowed nothing, and keeps its deny lists. */
struct permissions *sender_rights_copy(const struct message *m);
/* Returns new permissions with the publish denies of the sender's login and front. */
struct permissions *sender_denies_copy(const struct sender *s);
