/* state.h - the replicated state: accounts -> streams -> consumers, and the origins' last batch
 * numbers.
 *
 * A pure function of the entries applied: no clock, no random, no local config. What entries decide
 * comes out through the watcher, in order, while state_apply runs; the watcher must not change the
 * state. */
#pragma once

#include "store/base/map.h"
#include "store/base/units.h"
#include "store/state/command/entry.h"
#include "store/state/config/js_errors.h"
#include "store/state/consumer/consumer.h"
#include "store/state/stream/stream.h"
#include "store/store.h"

struct state;

/* What a purge, or an ack of all messages up to `from`, has still to do: whoever proposed it goes
 * on with this. from 0: nothing. After an expiry or a firing it is 1 if another should follow. */
struct apply_rest {
    uint64_t from, below, left, keep;
};
/* What one command came to. Valid for the call. */
struct apply_result {
    enum js_error error;
    const char *detail; /* for error texts with %s; "" otherwise */
    uint64_t seq;       /* publish: sequence (also of the original when duplicate) */
    uint64_t count;     /* purged, removed, acked */
    struct text val;    /* a counter's new total */
    struct text unstored; /* a publish whose stream is gone: its command's fields */
    bool duplicate, created;
    bool deferred; /* The command left removals to the background. */
    struct apply_rest rest;
    uint64_t removal; /* A rollup is complete when stream_removals_completed reaches this. */
    struct stream *stream;     /* create, update */
    struct consumer *consumer; /* create, update */
};

struct state_item {
    stream_seq sseq;
    uint64_t cseq;
    uint32_t deliveries; /* 1: first time */
    uint64_t
        pending; /* consumer's num_pending behind this message: the last token of the ack subject */
};
struct state_delivery {
    node_id target;
    uint64_t request;
    const struct state_item *items;
    size_t count;
    uint64_t holder; /* As in command_deliver. */
};

/* What a stream republishes when a message was stored. */
struct state_republish {
    struct text to;
    const struct store_msg *msg;
    stream_seq before; /* the subject's message before this one; 0: none */
};

/* The result of a request whose reply subject is in the log. */
struct state_reply {
    node_id origin;
    uint64_t incarnation, batch;
    struct command_reply note;
    uint8_t type;          /* The request's enum command_type. */
    struct stream *stream; /* The stream that it touched, or NULL. */
    const struct apply_result *result;
};

/* An operation that is about to remove messages of a stream. */
struct state_removal {
    enum { REMOVAL_PURGE, REMOVAL_DELETE, REMOVAL_REPLACE, REMOVAL_ROLLUP } kind;
    const struct command_purge *purge;
    const struct command_publish *rollup;
    struct stream *replacement;
};

/* All members are called on the loop, inside state_apply. */
struct state_watcher {
    /* A batch of this origin was applied (or refused as a repeat: then never). result per command,
     * in order. */
    void (*batch)(void *ctx, node_id origin, uint64_t incarnation, uint64_t number);
    void (*result)(void *ctx, const struct apply_result *r);
    void (*batch_done)(void *ctx);
    void *origin_ctx; /* the ctx of the three above: the proposer; the rest is the engine's */
    void (*entry)(void *ctx); /* one begins: state_now is its time */
    void (*entry_done)(void *ctx);
    void (*stream_created)(void *ctx, struct stream *s);
    void (*stream_updated)(void *ctx, struct stream *s);
    void (*stream_deleted)(void *ctx,
                           struct stream *s); /* before its memory goes; consumers first */
    void (*appended)(void *ctx, struct stream *s, const struct store_msg *m);
    /* behind appended, for streams that republish */
    void (*republish)(void *ctx, struct stream *s, const struct state_republish *r);
    void (*removed)(void *ctx,
                    struct stream *s); /* some messages went: by limit, ack, delete or purge */
    /* The stream still has the messages. `gannet restore --undo` reads them here. */
    void (*removing)(void *ctx, struct stream *s, const struct state_removal *r);
    void (*consumer_created)(void *ctx, struct consumer *c);
    void (*consumer_updated)(void *ctx, struct consumer *c);
    void (*consumer_deleted)(void *ctx, struct consumer *c);
    /* num_pending is exact now, or given-up messages became pending again. */
    void (*consumer_counted)(void *ctx, struct consumer *c);
    void (*delivered)(void *ctx, struct consumer *c, const struct state_delivery *d);
    void (*acked)(void *ctx, struct consumer *c, enum ack_kind kind, stream_seq seq);
    /* A message of a consumer that delivers by subject is settled or given up, or a delivery
     * has skipped it. The consumer is in the middle of that change. */
    void (*settled)(void *ctx, struct consumer *c, stream_seq seq);
    void (*terminated)(void *ctx,
                       struct consumer *c,
                       stream_seq seq,
                       uint64_t cseq,
                       uint32_t deliveries,
                       struct text reason);
    void (*account_jwt)(void *ctx, struct text account);
    void (*reply)(void *ctx, const struct state_reply *reply);
    /* Apply refuses the session's commands of this epoch and of earlier ones from now on. */
    void (*epoch_ended)(void *ctx, uint64_t session, uint64_t epoch);
    void *ctx;
};

struct state_options {
    struct store *store;
    struct store_at at;
    const struct state_watcher *watcher;
    int64_t allowance; /* For tests: another allowance (bulk.h), the same on all replicas. */
};
/* Loads all streams and consumers from the store's rows. E_CORRUPT with a log line. */
NODISCARD int state_open(const struct state_options *o, struct state **out);
void state_close(struct state *s);

/* Applies one committed entry. The bytes lie in payload, which is kept by reference where messages
 * need it. An entry that can't be decoded is FATAL. */
void state_apply(struct state *s, log_index index, log_term term, struct slice payload);
/* Applies an entry until state_work reaches `until`. Returns false if it paused: the caller keeps the
 * payload and calls again with the same entry. A paused state can be read, but not flushed. */
NODISCARD bool state_apply_some(struct state *s, struct store_at at, struct slice payload, uint64_t until);
bool state_paused(const struct state *s);
/* While on, state_apply_some also pauses for reads, and state_apply must not be used. */
void state_wait_for_disk(struct state *s, bool on);
/* After state_apply_some has paused for a read: starts the reads that a later entry will need.
 * Returns false if the caller needn't pass further entries. Changes no outcome. */
bool state_read_ahead(struct state *s, struct slice payload);
/* Returns a growing count of what this replica has touched: commands, consumers, rows and blocks. */
uint64_t state_work(const struct state *s);
/* An entry without commands (barrier, configuration): only the applied index moves. */
void state_pass(struct state *s, log_index index, log_term term);
struct store_at state_at(const struct state *s);
/* Returns whether a flush should start soon. */
bool state_flush_due(const struct state *s);
/* Starts a flush of all that changed (store_flush). done on the loop. E_BUSY. */
NODISCARD int state_flush(struct state *s, void (*done)(void *ctx, struct store_at at), void *ctx);
/* Where there is no other copy: as store_forgo_damaged, of all streams; consumers don't wait for what is
 * gone. To be flushed. E_IO. */
NODISCARD int state_forgo_damaged(struct state *s, uint64_t *gone);
/* A rolling digest of outcomes, equal on all replicas at the same index. */
uint64_t state_digest(const struct state *s);
/* The feature level that all nodes speak (level.h). */
uint32_t state_level(const struct state *s);
/* The time of the last entry: JetStream's clock. */
struct entry_time state_now(const struct state *s);
/* How much of it doesn't count, see age_clock.h. */
int64_t state_skipped(const struct state *s);
/* An entry's time, moved on by what was skipped since: what is between it and now did pass. */
int64_t state_moved_on(const struct state *s, int64_t entry_ns);
/* The last batch number applied of an origin; 0: none. */
uint64_t state_origin_number(const struct state *s, node_id node, uint64_t incarnation);
/* Returns the newest incarnation of a node whose batch was applied; 0 if none. */
uint64_t state_origin_incarnation(const struct state *s, node_id node);
/* Returns the nodes whose batches were ever applied, in no useful order. *at starts at 0; 0 ends. */
node_id state_origin_each(const struct state *s, size_t *at);

struct store *state_store(const struct state *s);

/* ---- look-ups ---- */
struct stream *state_stream(struct state *s, struct text account, struct text name);
struct stream *state_stream_by_id(struct state *s, uint32_t id);
struct consumer *state_consumer_by_id(struct state *s, uint32_t id);
size_t state_stream_count(const struct state *s, struct text account);
/* Streams of an account in name order, from 0 on, while none comes or goes. NULL: no more. */
struct stream *state_stream_nth(struct state *s, struct text account, size_t n);
/* Returns the account's first stream with a greater name, or NULL. For walks that outlast a call. */
struct stream *state_stream_after(struct state *s, struct text account, struct text name);
/* Streams of all accounts, in no useful order, while none comes or goes. *at starts at 0; NULL ends. */
struct stream *state_stream_each(struct state *s, size_t *at);
struct state_account_counts {
    uint64_t memory_bytes, storage_bytes, streams, consumers;
    uint64_t reserved_memory, reserved_storage; /* Sums of the streams' max_bytes. */
};
struct state_account_counts state_account_counts(struct state *s, struct text account);
/* The logged limits of an account; all -1 when none were. */
struct account_limits state_account_limits(const struct state *s, struct text account);
struct server_limits state_server_limits(const struct state *s);
/* When, as entries' time, the next message of any stream is due to expire by max_age, TTL;
 * INT64_MAX: never. Leader only asks. */
int64_t state_expiry_due(struct state *s, uint32_t *stream);
/* Returns the command that the leader proposes for that stream then. */
struct command_expire state_expiry_command(struct state *s, uint32_t stream, uint64_t max);
/* When, as entries' time, the stream's next schedule is due, perhaps too early; INT64_MAX: none. */
int64_t state_schedule_due(const struct stream *s);
/* Those due by then, at most max, in the order in which a command must name them; next_ns and move
 * are the caller's to fill in. */
size_t
state_schedules(const struct stream *s, int64_t upto_ns, struct schedule_item *out, size_t max);
