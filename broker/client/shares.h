/* shares.h - what each account and user gets of this node: a fair share of the log, and the rate
 * limits of the config. Both only stop reading from a connection, so nothing is dropped.
 *
 * The node counts the bytes that each account has put into the log. While the queue for the log is
 * long (broker/js/stream/pressure.h), it holds the busy connections of the accounts that have put
 * in the most, and it resumes those of the account with the least first. The number of an account's
 * connections doesn't matter. Thread: loop. */
#pragma once

#include "store/base/list.h"
#include "store/base/map.h"
#include "store/base/wheel.h"

struct conn;
struct listener;

/* One connection's part in the shares. */
struct conn_share {
    struct list_node in_held;
    uint64_t crowd_round; /* The round in which it has added `crowd_bytes` to the queue. */
    uint64_t crowd_bytes;
    size_t logged_bytes;     /* The size of its last message for the log. */
    struct wheel_entry rate; /* The end of CONN_PAUSE_RATE. */
    struct mono slowed;      /* The time until which the hub reads this leaf link slowly. */
    uint64_t slowed_link;    /* The cid of the link in shares_wait_for, or 0. */
    bool lifted;             /* See shares_lift. */
    bool behind;             /* The hub has read far ahead on this leaf link (conn_ahead.h). */
    struct mono free_until;  /* See shares_lift_link. */
};

struct shares {
    struct map accounts; /* By address. */
    struct map users;    /* By name; only those with a rate limit. */
    struct list waiting; /* Accounts that may have held connections. */
    uint64_t most;       /* The highest count of any account. */
    uint64_t round;      /* Times that the queue became short. */
    bool crowded;        /* The queue is long. */
    struct wheel_entry timer;
};

void shares_init(struct listener *l);
void shares_free(struct listener *l);
/* Counts bytes that the connection has put into the log, and holds it if that is due. `window` is
 * the length at which the queue counts as long. */
void shares_logged(struct conn *c, size_t bytes, uint64_t window, bool crowded);
/* Stops reading from the connection until the queue is short and it has its turn. */
void shares_hold(struct conn *c);
/* Returns true if a connection of this one's account is held. */
bool shares_holds_account(const struct conn *c);
/* Resumes held connections, now and over the next milliseconds, until the queue is long again. */
void shares_release(struct listener *l);

/* Returns true if the connection's account or user has a rate limit. */
bool shares_is_limited(const struct conn *c);
/* Counts a published message against the rate limits, and pauses the connection if it is over. */
void shares_limit(struct conn *c, size_t bytes);
/* Ends the rate limits of a connection that a stopping node will close, so that its delayed input
 * is not lost. Returns true if it was paused by them. */
bool shares_lift(struct conn *c);
/* Suspends the rate limits of an accepted link, and of the clients behind it, for the time in which
 * the server at its other end stops. */
void shares_lift_link(struct conn *link);
/* Returns true while a connection of shares_lift has input left. */
bool shares_is_draining(const struct listener *l);
/* Returns true if this node has dialled the leaf link, and the hub says that it slows the link. */
bool shares_is_slowed(const struct conn *link);
/* Returns true if the link is slowed and has a long queue, here or at the hub. */
bool shares_is_congested(const struct conn *link);
/* Pauses a publisher for as long as the link is congested. */
void shares_wait_for(struct conn *c, const struct conn *link);
/* The callback of conn_share.rate. */
void shares_limit_due(struct wheel_entry *e);
