/* js.h - the types that the engine's files share: the engine, and what it keeps beside each
 * account, stream and consumer of the state. Thread: loop.
 *
 * Lives: a js_stream and a js_consumer hang on `engine` of the state's objects from created to
 * deleted; what is still in flight then (publishes, deliveries, acks) keeps them by a reference,
 * with stream or consumer NULL. */
#pragma once

#include "broker/account/account.h"
#include "broker/core/engine_options.h"
#include "broker/core/router.h"
#include "broker/core/trace.h"
#include "broker/js/common/front_request.h"
#include "store/base/arena.h"
#include "store/base/cipher/name_hash.h"
#include "store/base/env.h"
#include "store/base/limits.h"
#include "store/base/list.h"
#include "store/base/scheduler.h"
#include "store/base/wheel.h"
#include "store/state/state.h"

#define JS_DELIVER_WINDOW 256 /* messages of one deliver command */
#define JS_DELIVER_FLIGHTS 8  /* deliver commands of one consumer that aren't applied yet */
#define JS_STEP_MESSAGES 2048 /* Local deliveries of one consumer before others have a turn. */
#define JS_STEP_BYTES MIB(1)  /* The same in bytes; also a part of a direct get's batch. */
#define JS_PRESSURE_BYTES MIB(64) /* proposals outstanding before publishers are held */
#define JS_READ_BYTES MIB(64)     /* requests of an account that wait; more get no answer */
#define JS_TRANSFERS_MAX 16 /* snapshots of an account on this node, and restores: each buffers */
#define JS_TICK_NS NS_PER_S /* watchdog, re-registration */
#define JS_INACTIVE_NS (5 * (int64_t)NS_PER_S) /* ephemerals without a threshold of their own */
#define JS_NODES_MAX 16 /* nodes with interest that a push consumer looks at */
/* Space for an ack or flow-control subject: a domain, a stream and a consumer name, and numbers. */
#define JS_REPLY_BYTES (3 * LIMIT_NAME_BYTES + 160)
#define JS_API_LEVEL 4  /* 2.14, as cmd/common/version.h says */

/* Batches that wait for their commit. */
struct js_atomics {
    size_t count;
    uint64_t bytes; /* of their messages */
};

/* What an account does one at a time. Long lists hold no command up. */
enum js_alone { JS_ALONE_LIST, JS_ALONE_COMMAND, JS_ALONE_KINDS };
struct js_turns {
    struct js_read *read; /* whose turn it is; NULL: nobody's */
    struct list waits;
};

struct js_account {
    struct engine *engine;
    struct account *account;
    struct list_node node;
    struct sub api, domain, ack, fc;
    char domain_subject[300];
    char name_hash[NAME_HASH_BYTES + 1]; /* As long ack subjects name the account. */
    unsigned snapshots, restores; /* under way */
    struct list later_reads;      /* struct js_read whose round is over */
    struct list_node reading;     /* In engine_read.c's task, while there are some. */
    uint64_t read_bytes;          /* of requests that aren't done with */
    uint64_t asset_bytes;         /* The memory of its streams and consumers (asset_memory.h). */
    uint64_t window_messages;     /* The sum of js_consumer.window_messages. */
    struct js_turns alone[JS_ALONE_KINDS];
    struct js_atomics atomics;
};

/* As leader: where the stream will stand when all that is proposed is applied (deliver_ahead.c). */
struct js_ahead {
    struct list_node node;        /* in engine.ahead_streams: publishes came since the last entry */
    struct list takers;           /* struct js_ahead_seqs of its consumers */
    uint64_t epoch;               /* what the counts below belong to */
    uint64_t proposed, published; /* publishes proposed; stream.published when that was 0 */
    stream_seq last;              /* of what is proposed, if all of it is stored */
    uint64_t seen;                /* publishes so far; `last` goes back when they weren't stored */
    uint64_t settled;             /* of these, when all that was proposed was applied */
};
/* The sequences that a consumer may get in the round of their publishes. */
struct js_ahead_seqs {
    struct list_node node;
    struct js_consumer *consumer;
    uint32_t count;
    bool more; /* the window was full */
    stream_seq at[JS_DELIVER_WINDOW];
};
/* Where a mirror or source comes from. */
struct copy_from {
    struct account *account; /* NULL: it may not have it */
    bool round;              /* its messages would come back */
    uint32_t stream;         /* The origin's id; 0 if there is none. */
    struct remote_copy *remote; /* Set if no account of this cluster would get its requests. */
};
struct js_stream {
    struct engine *engine;
    struct stream *stream; /* NULL: deleted */
    struct account *account;
    uint32_t refs;
    uint64_t asset_bytes; /* Its part of js_account.asset_bytes. */
    struct list_node node, dirty;
    struct sub *subjects; /* Followed by their own copy of the subjects. */
    size_t subject_count;
    char *name;
    struct text ack_head;  /* {"stream":"S","seq": of its PubAcks */
    struct list consumers; /* js_consumer.in_stream */
    struct map locals;     /* struct consumer of this node's clients, by name */
    bool awaits_room;      /* one of them may get no more: too much that it got is unacked */
    struct list atomics;   /* struct atomic: batches that wait for their commit */
    size_t atomic_count;
    struct list fasts; /* struct fast: batches that are stored as they come */
    size_t fast_count;
    struct list rollups; /* Results that wait for a rollup (rollup_wait.h). */
    uint64_t circled;    /* The messages that republish.c has stopped in a loop. */
    struct js_ahead ahead;
    struct wheel_entry schedule; /* as leader: the next of its message schedules */
    uint64_t firing_in;          /* The engine's epoch while those that are due are proposed. */
    struct list_node copies;     /* In copy.c's list: it has a mirror or sources */
    struct list_node copy_due;   /* In engine.copy_due: one of its origins may have more. */
    struct js_stream **readers;  /* Its mirrors and the streams that source it, as of copy_refresh. */
    size_t reader_count;
    bool copying;                /* a copy into it is in flight */
    struct proposal copy;        /* That copy, */
    uint64_t copy_reserved;      /* and the disk space that it has reserved. */
    bool copy_blocked;           /* the last one was refused */
    size_t copy_at;              /* whose turn among its sources */
    struct copy_from *origins;   /* one per mirror or source, as of copy_refresh */
    struct list remotes;         /* struct remote_copy */
    struct list_node way;        /* while copy_refresh follows sources */
};

/* A deliver command that isn't applied yet. */
struct js_flight {
    struct proposal proposal;
    struct list_node node;
    struct js_consumer *consumer;
    node_id target;
    uint64_t request, waiting; /* its id and serial there; waiting 0: a push */
    uint32_t fresh, again;
    uint32_t passed; /* New messages that it delivers or holds. */
    bool ahead; /* its sequences are guessed */
    int64_t bytes;
    uint64_t payload; /* As in deliver_picks. `bytes` counts only against a limit of the client's. */
    stream_seq last; /* where delivered stands when it is applied */
};

/* Sequences acked in this turn, and who wants an answer. */
struct js_acks {
    stream_seq *seqs;
    size_t count, max;
    struct list replies; /* struct ack_reply */
    stream_seq last;     /* The sequence of the latest ack. */
    unsigned cold;       /* Acks that apply will have to read for, and that no hold has counted. */
};

/* Flow control of a push consumer, on the node that sends (9.4). */
struct js_flow {
    int64_t window, sent, asked; /* bytes; asked: what the outstanding request will free */
    uint64_t token;              /* 0: none outstanding */
    struct mono behind; /* as leader: when the node that sends said that it is stalled; 0: no */
};

#define JS_PIN_BYTES 22 /* of a pinned client's id */

/* The client that a consumer with pinned_client serves; id empty: none. The leader decides and
 * tells the others, who go on from there when they lead. */
struct js_pin {
    char id[JS_PIN_BYTES + 1];
    bool known;       /* there was one since this node started */
    int64_t since_ns; /* wall clock, to be shown */
    struct mono used; /* its last pull */
    struct wheel_entry timer;
};

/* A pass of redeliver.c over a consumer's pending messages. Times are monotonic. */
struct js_pass {
    bool active;
    bool overflowed;      /* More messages are due than the list of redeliveries holds. */
    unsigned giving_up;   /* Commands that give messages up and aren't applied yet. */
    unsigned waits;       /* For the read of the current page. */
    stream_seq after;     /* The last message that it has checked. */
    uint64_t work;        /* Pages and messages that it has checked. */
    uint64_t earliest_ns; /* The next deadline. */
    uint64_t latest_ns;   /* The latest deadline that any pass or delivery has seen. */
};

/* The leader's role: choosing what a consumer gets next (deliver.c). For a local consumer its own
 * node has this role. */
struct js_leader_role {
    struct list waiting; /* struct pull_waiting, first to be served first */
    size_t waiting_count;
    unsigned turn; /* all who wait are served once before anybody is again */
    struct list flights;
    unsigned flight_count;
    uint64_t fresh_in_flight, passed_in_flight;
    struct key_order *order; /* NULL unless deliveries go by subject (key_order.h). */
    bool dead_retrying;      /* A command of dead_letter_retry.c is in flight. */
    stream_seq dead_after;   /* Its next command continues after this sequence. */
    bool refused;        /* a command was refused: no picks until the others are back */
    bool late;           /* all that a command named was gone when it was applied */
    stream_seq position; /* everything up to here is picked or passed over; 0: as delivered */
    stream_seq *again;   /* due for redelivery, ascending */
    size_t again_count, again_at, again_max;
    unsigned again_flights; /* commands with redeliveries that aren't applied yet */
    bool scan;              /* A new pass over the pending messages is needed. */
    struct js_pass pass;
    int64_t notes_offset_ns; /* Entry time less monotonic time when the passes began their notes. */
    bool skip_due; /* a request came: move delivered to the end if no message matches */
    bool elected;  /* the leader-elected advisory is still to be sent */
    struct wheel_entry redeliver, pause, idle, pace;
    struct mono idle_since; /* watchdog: 0: fine */
    stream_seq idle_position; /* The position when the watchdog last checked. */
    int64_t rate_budget;    /* bytes that rate_limit_bps allows now */
    struct mono rate_at;
    int64_t replay_ns;           /* replay original: time of the last message picked, 0: none */
    struct mono replayed;        /* and when that was */
    uint32_t spread;             /* turns that members of its group had */
    struct js_ahead_seqs *ahead; /* NULL: not in this entry */
    uint64_t ahead_taken;        /* of js_ahead.seen: all since it settled, up to here, is picked */
    uint64_t ahead_missed;       /* some of what was proposed up to here, or since, wasn't picked */
    struct mono ahead_pause;     /* a guess was wrong: not before this time */
};

/* The client of a front that has sent a consumer's latest pull through this node. */
struct js_puller {
    uint64_t session, channel;
};

/* The role of the client's node: holding requests, sending messages (deliver_send.c), taking acks.
 */
struct js_client_role {
    struct list pulls, pulls_over; /* struct pull_request: those that wait; those that don't */
    size_t pull_count, over_count;
    struct js_puller puller;
    bool untold;                 /* a new leader hasn't heard of them */
    uint64_t naks, naks_applied; /* for redelivery at once; in this order */
    struct js_acks acks;
    struct router_watch watch; /* push: deliver subject */
    char *watch_subject;
    struct wheel_entry heartbeat;
    struct mono sent_at;
    struct unreadable_held *held; /* committed deliveries that wait, see unreadable.c */
    bool no_room;                 /* deliver_out has stopped because the receiver has no room. */
    bool paused;                  /* A push consumer waits for room, or still holds what did. */
    struct receivers_wait room;   /* That wait. */
    struct ack_extend *extend;    /* NULL unless a delivery needs it (ack_extend.h). */
    struct list_node round;       /* in engine.rounds: for a linearizable read */
    unsigned rounds;              /* that were read since something is held */
};

struct js_consumer {
    struct engine *engine;
    struct consumer *consumer; /* NULL: deleted */
    struct js_stream *stream;
    uint32_t refs;
    uint64_t asset_bytes; /* Its part of js_account.asset_bytes. */
    uint64_t window_messages; /* The messages for which it keeps an entry in memory (deliver.c). */
    bool narrowed;            /* Its account had too many of those in its last turn. */
    struct list_node in_engine, in_stream, dirty, in_acks;
    log_index opened; /* The entry that created it, or the first one after it was loaded. */
    struct text ack_head; /* $JS.ACK.<stream>.<consumer>. */
    struct store_cursor cursor;
    bool push;
    struct js_pin pin;
    struct mono active;        /* last time somebody was there (inactive_threshold) */
    struct mono unreadable_at; /* when the log said so */
    struct list_node cold;     /* in engine.cold_consumers */
    bool unreadable;           /* its turn ended at a message that can't be read */
    struct js_flow flow;
    bool bound; /* somebody listens, anywhere */
    struct front_tie tie; /* A local consumer ends when the front that created it leaves. */
    struct js_leader_role leader;
    struct js_client_role client;
};

struct engine {
    struct engine_options o;
    struct state_watcher *watcher;
    /* Calls from a lower folder into a higher one; engine_new sets them. */
    void (*consumer_read)(struct js_consumer *jc);    /* Its linearizable read has completed. */
    void (*consumer_counted)(struct js_consumer *jc); /* A local one knows its num_pending now. */
    /* Set by broker/front: apply has ended this epoch of a session, and the earlier ones. */
    void (*epoch_ended)(void *ctx, uint64_t session, uint64_t epoch);
    void *epoch_ctx;
    /* Set by broker/loss: a peer has sent ENGINE_FRONTS. */
    void (*fronts_reported)(void *ctx, node_id from, struct reader *r);
    /* The same: a bucket with owned keys has stored a delete marker. */
    void (*marker_stored)(void *ctx, const struct js_stream *js, struct text header);
    void *fronts_ctx;
    struct map silent;        /* On the leader: the holders of the fronts that have fallen silent. */
    uint64_t withdrawn_keys;  /* Delete markers that this node has stored for lost owners. */
    size_t holding;           /* Committed deliveries that are not sent yet (unreadable.c). */
    uint64_t subject_changes; /* Counts the changes of streams' subjects. */
    struct list accounts, streams, consumers;
    struct wheel *wheel;
    struct env_defer turn;
    struct env_timer tick;
    struct list dirty_streams, dirty_consumers, dirty_acks;
    struct list ahead_pool;           /* struct js_ahead_seqs */
    struct scheduler_task deliveries; /* js_consumer.dirty: consumers with a backlog */
    struct env_worker *archive_worker; /* NULL until a backup or a restore needs it. */
    bool started, leads, expiry_dirty;
    struct list copy_due; /* js_stream.copy_due */
    bool disk_full;  /* nothing that adds messages is proposed */
    node_id leader;
    struct mono back_since; /* when one came back last */
    uint64_t epoch;         /* counts leaderships: flights of another one don't count any more */
    struct mono leads_since;
    struct mono ticked, resumed; /* The last tick, and the last one that came after a stall. */
    int64_t led_since_ns;    /* wall time since when the leader is known as such */
    int64_t clock_offset_ns; /* entry time minus our monotonic clock, as of the last entry */
    int64_t clock_seen_ns;
    uint64_t boots;
    struct map peer_consumers; /* See peer_consumers.h. */
    uint64_t fast_bytes; /* of messages that fast batches haven't stored yet */
    struct list reads;   /* struct js_read gathered this turn */
    struct mono read_at; /* what was acknowledged before is in this node's state */
    struct list calls;   /* struct api_call in flight */
    struct list no_room;    /* struct js_read whose receiver has no room */
    struct list unreadable; /* struct js_read whose message is damaged */
    uint64_t stuck; /* What watchdog.c has found so far; must stay 0. */
    struct map holders; /* The open epoch of each front that this node serves (recall.h). */
    struct map pulls; /* The pull requests of this node's clients, by id. */
    uint64_t last_pull_id;
    uint64_t refs; /* See engine_hold: proposals may come back after engine_free. */

    /* The state of single modules. Each defines its struct, and allocates it from `parts`, which
     * lives until the last reference is dropped. */
    struct arena parts;
    struct asset_memory *assets;
    struct clockwork *expiry;
    struct deliver_ahead *ahead;
    struct engine_read_rounds *reading;
    struct policy_voter *policies;
    struct pressure *pressure;
    struct publish_buffers *publishes;
    struct reply_rescue *rescue;
    struct suspend *suspend;
    struct unreadable_waits *cold;
    struct hold *hold;
    struct early_acks *early_acks;
    struct new_subjects *new_subjects;
    struct peer_messages *peers;
    struct copies *copies;
    struct recall_notes *recalls; /* NULL until a cluster with fronts delivers. */
    struct pull_waitings *waitings;
    struct reply_notes *notes;
    struct disk_room *disk;
    struct advisory_cluster *reported;
    struct atomic_totals *atomics;
    struct local_consumers *locals;
    struct ordered_inboxes *ordered;
    struct remote_copies *remotes;
    struct restores *restores;
    struct snapshot_sends *snapshots;
};
