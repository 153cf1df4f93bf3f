/* front_channels.h - a hub node's side of the clients of one front.
 *
 * Each client is a sender with a connection of its own (broker/client/conn_channel.h). When this
 * node pauses one, for a rate limit or a busy log, it holds that client's requests and goes on
 * reading the link. In the other direction, the client's subscriptions tell whose credit a message
 * uses (front_window.h). Thread: loop. */
#pragma once

#include "broker/core/subject_trie.h"
#include "broker/front/front_window.h"

struct front_channel {
    struct sock sock; /* Its `resume` admits the held requests. */
    struct list_node node, in_ready;
    struct front_channels *all;
    uint64_t id;       /* At the front; 0 for the front itself. */
    struct conn *conn; /* NULL for the front itself, which uses the link's. */
    struct list held;
    uint64_t held_bytes;
    bool stopped; /* The front was told FULL. */
    bool full;    /* The front has said FULL. */
    struct front_flow flow;
    uint64_t round;         /* The last search that found it. */
    uint64_t backlog_bytes; /* See front_backlog.h, like `dropped`. */
    bool dropped;
};

struct front_channels {
    struct leaf_link *link;
    struct front_window window;
    struct front_channel own; /* Also stands for subscribers that are not known. */
    struct list list;         /* Without `own`. */
    struct map by_id;
    struct subject_trie subs;
    struct matches *matches;
    struct front_channel **found; /* The result of front_channels_find. */
    size_t found_count, found_max;
    uint64_t round;
    size_t full_count;
    uint64_t held_bytes, backlog_bytes;
    bool link_paused;
    bool names_workers;               /* The front has FRONT_VERSION_WORKERS. */
    struct scheduler_task *admitting; /* Its step is front_channels_admit_step. */
    /* Routes a request. Its `from` is set, and its `request` is borrowed. */
    void (*admit)(struct leaf_link *link, const struct leaf_message *lm);
};

/* The caller has set `link`, `admitting` and `admit`. Without `credit` the front has version 1. */
void front_channels_init(struct front_channels *all, bool credit);
void front_channels_free(struct front_channels *all);
/* Returns the channel with this id, or NULL. */
struct front_channel *front_channels_get(struct front_channels *all, uint64_t id);
/* These take the payloads of CLIENT, RIGHTS, SUB, UNSUB and FULL. False: it is invalid. */
NODISCARD bool front_channels_open(struct front_channels *all, struct reader *r);
NODISCARD bool front_channels_rights(struct front_channels *all, struct reader *r);
NODISCARD bool front_channels_sub(struct front_channels *all, struct reader *r);
NODISCARD bool front_channels_unsub(struct front_channels *all, struct reader *r);
NODISCARD bool front_channels_full(struct front_channels *all, struct reader *r);
/* Frees a channel that holds no request. */
void front_channels_close(struct front_channel *c);

/* Counts the held requests and the backlog for the node's memory budget. */
void front_channels_count(const struct front_channels *all);
/* Admits a request of the channel now, or holds a copy and a reference while that is paused. */
void front_channels_receive(struct front_channel *c, const struct leaf_message *lm);
void front_channels_admit_step(struct scheduler_task *task, struct list_node *item);

/* Sets `found` to the channels that a message may reach: subscribers, and members of `groups`. */
void front_channels_find(struct front_channels *all, struct text subject, struct text groups);
/* After front_channels_find for a delivery: offers its receivers behind the front as workers
 * (core/worker.h). Returns the key of the subscription that TO must name, or 0. */
uint64_t front_channels_offer(struct front_channels *all, const struct leaf_message *lm);
/* Returns whether one of the channels that would get a message has credit, and room at the front.
 * With `credit_only` it is as front_epoch_ops.has_credit. */
bool front_channels_have_room(struct front_channels *all,
                              struct text subject,
                              struct text queue,
                              bool credit_only);
