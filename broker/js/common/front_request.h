/* front_request.h - a front's request on its way through the engine (broker/front/README.md).
 *
 * The request comes with its message. Code that will propose or answer for it later holds a
 * reference, and the front learns that the request is complete when the last one is released. Every
 * function that takes a request accepts NULL, which stands for a client of this node. Thread: loop.
 */
#pragma once

#include "store/base/limits.h"
#include "store/base/list.h"
#include "store/state/session.h"

struct group;
struct front_request;

/* What another node needs to continue a request that stays open, such as a pull. */
struct front_progress {
    uint64_t count;    /* Messages sent to a pull, or stored of a batch. */
    uint64_t position; /* Bytes sent to a pull, or the stream sequence that a batch has reached. */
};

/* Embedded in state that must not outlive the epoch that created it. */
struct front_tie {
    struct list_node node;
    void (*cut)(struct front_tie *tie);
    uint64_t holder; /* That of the epoch. */
};

struct front_epoch;
struct front_epoch_ops {
    void (*completed)(struct front_epoch *epoch, uint64_t number);
    void (*progressed)(struct front_epoch *epoch, uint64_t number, struct front_progress progress);
    /* An ordered consumer that lives only on this node delivers to `inbox`. */
    void (*watching)(struct front_epoch *epoch, struct text inbox);
    /* Returns false if the link carries enough for these subscribers for now. receivers_drained
     * follows soon: a front that has fallen silent has credit. */
    bool (*has_credit)(struct front_epoch *epoch, struct text subject, struct text queue);
    /* Returns whether the epoch is open, and the front has this client. */
    bool (*has_channel)(const struct front_epoch *epoch, uint64_t channel);
};

/* One epoch of a front's session, on the node that serves it. */
struct front_epoch {
    const struct front_epoch_ops *ops; /* NULL once the epoch has ended. */
    void *owner;
    uint64_t refs;
    struct state *state;
    uint64_t session, number;
    uint64_t holder;  /* The front's process (recall.h); 0 for a front of release 0.3.0. */
    const char *name; /* The front's server name, while the epoch lasts. */
    bool exact;       /* Its deliveries name the holder, so none is recalled by guessing. */
    bool said_bye;    /* The front is stopping on purpose. */
    uint64_t floor;   /* As in struct command_tag. */
    /* A front with a leaf port keeps its holder when it restarts, and numbers its channels from 1
     * again. A channel XOR this number names one client of one process. */
    uint64_t salt;
    struct list ties;
    /* The results of earlier epochs, and an index of them by request. */
    struct slice results;
    struct front_kept *kept;
    size_t kept_count;
    /* Deliveries to these nodes in log entries after `lost_after` may not have reached the front.
     */
    node_id former[LIMIT_VOTERS];
    size_t former_count;
    log_index lost_after, recalled_until;
    struct mono began;
    uint64_t returning; /* The newest batch that takes back a delivery to this front, or 0. */
};

struct front_request {
    struct front_epoch *epoch;
    uint64_t number;
    uint64_t channel; /* The client at the front, the same in all epochs; 0: not known. */
    uint32_t refs;
    bool again;      /* Another epoch may have carried it out. */
    bool continued;  /* Another epoch has reported `progress`. */
    bool replayed;   /* The engine has taken its result from another epoch. */
    uint64_t age_ns; /* The time for which the front has held it. */
    struct front_progress progress;
    struct front_request *before; /* A request that completes with this one; it has a reference. */
};

/* ---- for broker/front ---- */

struct front_epoch *front_request_epoch_new(const struct front_epoch_ops *ops, void *owner);
/* Copies the session's results. Call it when the start of the epoch has been applied. */
void front_request_epoch_begin(struct front_epoch *epoch, struct state *state);
/* Cuts the ties and releases the owner's reference. No request of the epoch is answered any more.
 */
void front_request_epoch_end(struct front_epoch *epoch);
struct front_request *front_request_new(struct front_epoch *epoch, uint64_t number);

/* ---- for the engine ---- */

struct front_request *front_request_ref(struct front_request *r);
void front_request_release(struct front_request *r);
/* Returns true if the front has left this node. Then another node answers, and this one must not.
 */
static inline bool front_request_ended(const struct front_request *r)
{
    return r != NULL && r->epoch->ops == NULL;
}
/* Returns true for some seconds after the front has left this node, or with 0 any node. That node
 * may be frozen, and the front's consumers there end anyway. */
bool front_request_left(const struct front_request *r, node_id node, struct mono now);
bool front_request_is_former(const struct front_epoch *epoch, node_id node);
/* Tags the command that is being proposed: as carrying out `span` requests from this one on. */
void front_request_tag(const struct front_request *r, struct group *group, uint64_t span);
/* Finds the result that an earlier epoch got for an API request or an ack; the counts of several
 * commands add up. */
bool front_request_result(const struct front_request *r, struct session_result *out);
/* Finds the result of storing the message. With `stream`, that is its own result, or else that of
 * another stream of its account. */
bool front_request_stored(const struct front_request *r,
                          const struct stream *stream,
                          struct session_result *out);
/* Tells the front to send the request again after a switch, with this progress. */
void front_request_progress(struct front_request *r, struct front_progress progress);
/* Makes the end of the request's epoch call `cut`. Use list_remove to undo it. */
void front_request_tie(struct front_request *r,
                       struct front_tie *tie,
                       void (*cut)(struct front_tie *));
