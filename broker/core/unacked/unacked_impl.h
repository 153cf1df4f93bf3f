/* unacked_impl.h - what the files of this folder share. */
#pragma once

#include "broker/core/sender.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/core/unacked/unacked.h"
#include "store/base/env.h"

#define UNACKED_STRAY_KEY UINT64_MAX
#define UNACKED_NOTHING_WAITS UINT64_MAX
#define UNACKED_RUN_BITS 64 /* Of listed_run.acked. */

struct listed_worker {
    struct list_node in_list, in_sender;
    struct unacked *list;
    struct sender *sender;
    uint64_t id; /* Its key in unacked.by_id. */
    bool shared; /* It stands for several workers, which have no common order. */
    bool disputed;
    bool stray;     /* It has no runs, and stands for the strays of its sender. */
    bool current;   /* Its last stray was the ack of a pending delivery, not of a duplicate. */
    bool gone;      /* Its sender is freed, so its runs count for nothing. */
    bool slowed;    /* A rate limit has paused it before the last look. */
    uint64_t left;  /* The sum of its runs' `left`. */
    uint64_t sent;  /* Its last delivery. For a stray, the consumer's at its last ack. */
    uint64_t acked; /* Its highest ack; for a stray, its last one. */
    uint64_t turn;  /* The delivery whose turn it was at the last look. */
    uint64_t from;  /* The lowest ack of the ack_wait before the last look. */
    uint64_t after; /* The last look's decision: its deliveries after this one wait. */
    /* The lowest ack before each of the last looks, newest first; 0 for none. */
    uint64_t lowest[UNACKED_LOOKS_PER_WAIT + 1];
    struct mono used, reported;
};

struct listed_run {
    uint64_t first;
    uint32_t count;
    uint32_t left;  /* Its deliveries that are not acknowledged. */
    uint64_t acked; /* Bit i stands for delivery first + i. Later ones are not acknowledged. */
    stream_seq low, high; /* The range of their stream sequences. */
    struct listed_worker *worker;
    struct mono since;
};

struct reported_run {
    struct slow_report_run run;
    struct mono until;
};

struct unacked_account {
    struct list_node node;
    struct account *account;
    uint64_t bytes;
    struct map by_subject; /* Its foreign lists. */
    struct list foreign;   /* The same; the least recently used comes first. */
};

struct unacked {
    struct unacked_lists *all;
    struct unacked_account *owner;
    struct list_node in_foreign;
    uint64_t consumer;
    uint64_t bytes;          /* Its part of unacked_account.bytes. */
    struct listed_run *runs; /* By consumer sequence. Some are settled. */
    size_t run_count, run_max;
    struct list workers;
    struct map by_id; /* Those that are not gone. */
    size_t worker_count, worker_max;
    struct reported_run *reported; /* The first `reported_sorted` are sorted and disjoint. */
    size_t reported_count, reported_sorted, reported_max;
    uint64_t stray_after, stray_last; /* The unlisted deliveries that wait because of strays. */
    uint64_t floor_cseq, looked_floor_cseq; /* At the last look, and at the one before it. */
    struct mono looked;
    struct text head; /* Of a foreign list: the ack subject without its numbers. */
};

struct unacked_lists {
    struct env *env;
    struct router *router;
    unacked_publish *publish;
    uint64_t budget_bytes, bytes;
    struct map by_account;
    struct list accounts;
    size_t foreign_count;
    struct env_timer timer; /* For the reports. */
    bool reporting;
    struct mono checked; /* The timer's last expiry. */
};

static inline uint64_t unacked_run_last(const struct listed_run *run)
{
    return run->first + run->count - 1;
}

static inline bool unacked_run_has_ack(const struct listed_run *run, uint64_t cseq)
{
    return cseq - run->first < UNACKED_RUN_BITS && (run->acked >> (cseq - run->first) & 1) != 0;
}

static inline bool unacked_run_is_live(const struct listed_run *run)
{
    return run->left != 0 && !run->worker->gone;
}

static inline bool unacked_run_may_extend(const struct listed_run *run, struct mono now)
{
    return now.ns - run->since.ns <= RATE_LIMIT_EXTENDS_NS;
}

/* Returns the client or the link by which a sender reaches this node; NULL for a peer. */
static inline struct sender *unacked_connection_of(const struct sender *s)
{
    return sender_is_local(s) ? s->login : NULL;
}

struct unacked_account *unacked_account_of(struct unacked_lists *all, struct account *account);
/* `head` is empty for an own list. */
struct unacked *
unacked_list_new(struct unacked_lists *all, struct account *a, uint64_t consumer, struct text head);
/* Charges the account for the list's present size. */
void unacked_count_memory(struct unacked *u);
/* Returns whether the list may grow by so much. It frees other foreign lists for that. */
bool unacked_may_grow(const struct unacked *u, uint64_t bytes);
uint64_t unacked_worker_id(const struct sender *sender, uint64_t key);
/* Returns the worker's lowest ack of the last ack_wait, or UNACKED_NOTHING_WAITS. */
uint64_t unacked_worker_lowest(const struct listed_worker *w);
/* Returns the live run that has the delivery, or NULL. */
struct listed_run *unacked_run_of(const struct unacked *u, uint64_t cseq);
/* Returns the delivery's worker, or NULL if the delivery is not listed. */
struct listed_worker *unacked_settle(struct unacked *u, uint64_t cseq, bool in_progress);
/* Drops the settled runs and the idle workers, and joins runs whose age no longer matters. */
void unacked_tidy(struct unacked *u);
