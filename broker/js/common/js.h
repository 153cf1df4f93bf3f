/* js.h - what the files of this folder share: the engine, and what it keeps beside each account,
 * stream and consumer of the state. Nobody outside includes it. Thread: loop.
 *
 * Lives: a js_stream and a js_consumer hang on `engine` of the state's objects from created to
 * deleted; what is still in flight then (publishes, deliveries, acks) keeps them by a reference,
 * with stream or consumer NULL. */
#pragma once

#include "broker/auth/account.h"
#include "broker/core/router.h"
#include "broker/core/trace.h"
#include "broker/js/engine.h"
#include "store/base/env.h"
#include "store/base/limits.h"
#include "store/base/list.h"
#include "store/base/wheel.h"
#include "store/state/state.h"

#define JS_DELIVER_WINDOW 256 /* messages of one deliver command */
#define JS_DELIVER_FLIGHTS 8  /* deliver commands of one consumer that aren't applied yet */
#define JS_TURN_MESSAGES                                                                           \
    2048 /* local deliveries of one consumer and turn: a turn stays below 5 ms */
#define JS_TURN_BYTES MIB(1)
#define JS_LOOK_BYTES 64 /* of a stream or subject that an answer looks at, as if it were sent */
#define JS_PRESSURE_BYTES MIB(64) /* proposals outstanding before publishers are held */
#define JS_READ_BYTES MIB(64)     /* requests of an account that wait; more get no answer */
#define JS_TRANSFERS_MAX 16 /* snapshots of an account on this node, and restores: each buffers */
#define JS_TICK_NS NS_PER_S /* watchdog, re-registration */
#define JS_INACTIVE_NS (5 * (int64_t)NS_PER_S) /* ephemerals without a threshold of their own */
#define JS_NODES_MAX 16 /* nodes with interest that a push consumer looks at */
#define JS_API_LEVEL 4  /* 2.14, as cmd/version.h says */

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
    unsigned snapshots, restores; /* under way */
    struct list later_reads;      /* struct js_read whose round is over */
    struct list_node reading;     /* in engine.readers: there are some */
    uint64_t read_bytes;          /* of requests that aren't done with */
    struct js_turns alone[JS_ALONE_KINDS];
    struct js_atomics atomics;
};

struct js_subject {
    struct sub sub;
    struct js_stream *stream;
};
/* As leader: where the stream will stand when all that is proposed is applied (deliver_ahead.c). */
struct js_ahead {
    struct list_node node;        /* in engine.ahead_streams: publishes came since the last entry */
    struct list takers;           /* struct js_ahead_seqs of its consumers */
    uint64_t epoch;               /* what the counts below belong to */
    uint64_t proposed, published; /* publishes proposed; stream.published when that was 0 */
    stream_seq last;              /* of what is proposed, if all of it is stored */
    uint64_t seen;    /* publishes so far; `last` goes back when they weren't stored */
    uint64_t settled; /* of these, when all that was proposed was applied */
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
};
struct js_stream {
    struct engine *engine;
    struct stream *stream; /* NULL: deleted */
    struct account *account;
    uint32_t refs;
    struct list_node node, dirty;
    struct js_subject *subjects;
    size_t subject_count;
    char *subject_bytes; /* the subscriptions' own copy */
    char *name;
    struct text ack_head;  /* {"stream":"S","seq": of its PubAcks */
    struct list consumers; /* js_consumer.in_stream */
    struct map locals;     /* struct consumer of this node's clients, by name */
    bool awaits_room; /* one of them may get no more: too much that it got is unacked */
    struct list atomics;   /* struct atomic: batches that wait for their commit */
    size_t atomic_count;
    struct list fasts; /* struct fast: batches that are stored as they come */
    size_t fast_count;
    struct js_ahead ahead;
    struct wheel_entry schedule; /* as leader: the next of its message schedules */
    bool firing;                 /* those due are proposed */
    struct list_node copies; /* in engine.copying: it has a mirror or sources */
    bool copied;             /* another one mirrors it, or has it as a source */
    bool copying;      /* a copy into it is in flight */
    bool copy_blocked; /* the last one was refused */
    size_t copy_at;    /* whose turn among its sources */
    struct copy_from *origins; /* one per mirror or source, as of copy_refresh */
    struct list_node way;      /* while copy_refresh follows sources */
};

/* A deliver command that isn't applied yet. */
struct js_flight {
    struct proposal proposal;
    struct list_node node;
    struct js_consumer *consumer;
    uint64_t epoch;
    node_id target;
    uint64_t request, waiting; /* its id and serial there; waiting 0: a push */
    uint32_t fresh, again;
    bool ahead; /* its sequences are guessed */
    int64_t bytes;
    stream_seq last; /* where delivered stands when it is applied */
};

/* Sequences acked in this turn, and who wants an answer. */
struct js_acks {
    stream_seq *seqs;
    size_t count, max;
    struct list replies; /* struct ack_reply */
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

struct js_consumer {
    struct engine *engine;
    struct consumer *consumer; /* NULL: deleted */
    struct js_stream *stream;
    uint32_t refs;
    struct list_node in_stream, dirty, in_acks;
    struct text ack_head; /* $JS.ACK.<stream>.<consumer>. */
    struct store_cursor cursor;
    bool push;

    /* who decides: the leader, or this node for a local consumer */
    struct list waiting; /* struct pull_waiting, first to be served first */
    size_t waiting_count;
    unsigned turn; /* all who wait are served once before anybody is again */
    struct list flights;
    unsigned flight_count;
    uint64_t fresh_in_flight;
    bool refused;        /* a command was refused: no picks until the others are back */
    bool late;           /* all that a command named was gone when it was applied */
    stream_seq position; /* everything up to here is picked or passed over; 0: as delivered */
    stream_seq *again;   /* due for redelivery, ascending */
    size_t again_count, again_at, again_max;
    unsigned again_flights; /* commands with redeliveries that aren't applied yet */
    bool scan;
    struct wheel_entry redeliver, pause, idle, pace;
    struct js_pin pin;
    struct mono active;           /* last time somebody was there (inactive_threshold) */
    struct mono idle_since;       /* watchdog: 0: fine */
    struct unreadable_held *held; /* committed deliveries that wait, see unreadable.c */
    struct list_node round;       /* in engine.rounds: for a linearizable read */
    unsigned rounds;              /* that were read since something is held */
    struct mono unreadable_at;    /* when the log said so */
    struct list_node cold;        /* in engine.cold_consumers */
    bool unreadable;              /* its turn ended at a message that can't be read */
    int64_t rate_budget;          /* bytes that rate_limit_bps allows now */
    struct mono rate_at;
    int64_t replay_ns;           /* replay original: time of the last message picked, 0: none */
    struct mono replayed;        /* and when that was */
    uint32_t spread;             /* turns that members of its group had */
    struct js_ahead_seqs *ahead; /* NULL: not in this entry */
    uint64_t ahead_taken;  /* of js_ahead.seen: all since it settled, up to here, is picked */
    uint64_t ahead_missed; /* some of what was proposed up to here, or since, wasn't picked */
    struct mono ahead_pause; /* a guess was wrong: not before this time */

    /* this node's clients */
    struct list pulls, pulls_over; /* struct pull_request: those that wait; those that don't */
    size_t pull_count, over_count;
    bool untold; /* a new leader hasn't heard of them */
    uint64_t naks, naks_applied; /* for redelivery at once; in this order */
    struct js_acks acks;
    struct router_watch watch; /* push: deliver subject */
    char *watch_subject;
    bool bound; /* somebody listens, anywhere */
    struct wheel_entry heartbeat;
    struct mono sent_at;
    struct js_flow flow;
};

struct engine {
    struct engine_options o;
    struct state_watcher *watcher;
    struct list accounts, streams;
    struct wheel *wheel;
    struct env_defer turn;
    struct env_timer more, tick, expiry;
    struct list dirty_streams, dirty_consumers, dirty_acks;
    struct list ahead_streams, ahead_pool; /* js_ahead, js_ahead_seqs */
    uint64_t ahead_epoch;
    bool ahead_known;  /* how many publishes are proposed and not applied */
    struct list again; /* consumers that ran out of their budget: next turn */
    bool started, leads, pressed, more_armed, expiry_dirty;
    struct {
        uint64_t count; /* messages, since: */
        struct mono logged;
    } refused; /* bystander.c */
    bool copy_due;
    bool copy_stale; /* streams came, changed or went: who copies from whom, and copiers, are old */
    bool disk_full; /* nothing that adds messages is proposed */
    struct list copying;
    size_t copiers; /* of these */
    bool retrying;  /* a held message is being published again */
    node_id leader;
    size_t away;            /* peers that can't be reached */
    struct mono away_since; /* when the newest of them went */
    struct mono back_since; /* when one came back last */
    uint64_t epoch; /* counts leaderships: flights of another one don't count any more */
    struct mono leads_since;
    int64_t led_since_ns; /* wall time since when the leader is known as such */
    int64_t clock_offset_ns; /* entry time minus our monotonic clock, as of the last entry */
    int64_t clock_seen_ns;
    uint64_t pull_last, boots;
    struct map pulls;    /* this node's pull requests by id */
    struct map waitings; /* leader: by node and id */
    uint64_t waiting_last; /* serial */
    struct list nodes;   /* struct engine_node: boots of peers */
    struct list ordered; /* struct ordered: ordered consumers of peers */
    bool ordered_changed; /* ours; or a peer came up: it hasn't heard of them */
    struct list publish_pool;
    size_t publish_pool_count;
    struct js_atomics atomics;
    uint64_t fast_bytes;   /* of messages that fast batches haven't stored yet */
    struct list reads; /* struct js_read gathered this turn */
    struct list rounds;   /* struct js_consumer whose deliveries wait for the next round */
    struct mono read_at;  /* what was acknowledged before is in this node's state */
    struct list readers;  /* struct js_account with reads whose round is over */
    bool more_reads;      /* their turn has come */
    bool counted;         /* a part of what some local consumer waits for, in this turn */
    uint64_t worked;      /* bytes sent by engine_send, or as much work: a turn has its share */
    struct list calls; /* struct api_call in flight */
    struct list asks;  /* questions to peers in flight */
    uint64_t ask_last;
    struct list read_batches;
    struct list cold_reads, cold_consumers; /* whose block is being read */
    struct list unreadable;                 /* struct js_read whose message is damaged */
    struct env_timer unreadable_timer;
    struct list snapshots, restores;
    uint64_t expiry_at_ns; /* what the timer stands for; 0: not started */
    bool expiring;
    uint64_t stuck;
    uint64_t refs; /* ours, and one per proposal in flight: those may come back after engine_free */
};

/* ---- engine.c ---- */
/* Whoever has a proposal in flight holds the engine; engine_free only stops it then. */
void engine_hold(struct engine *e);
void engine_drop(struct engine *e);
/* Runs engine_turn at the end of this turn. */
void engine_wake(struct engine *e);
void engine_stream_dirty(struct js_stream *js);
void engine_consumer_dirty(struct js_consumer *jc);
/* As dirty, but in the next turn: what was cut by its budget lets I/O happen first. */
void engine_consumer_later(struct js_consumer *jc);
/* Its config is another one: subscriptions and picks begin anew. */
void engine_consumer_changed(struct js_consumer *jc);
struct js_stream *engine_stream_ref(struct js_stream *js);
void engine_stream_release(struct js_stream *js);
struct js_consumer *engine_consumer_ref(struct js_consumer *jc);
void engine_consumer_release(struct js_consumer *jc);
/* Makes the engine's side of a consumer, replicated or local. */
struct js_consumer *engine_consumer_new(struct engine *e, struct consumer *c);
/* Ends it: statuses to waiting requests, timers off, the reference of the consumer given back. */
void engine_consumer_end(struct js_consumer *jc);
/* True when this node decides what the consumer gets. */
bool engine_decides(const struct js_consumer *jc);
/* JetStream's clock now, guessed from the last entry; and a moment of it on our own clock. */
int64_t engine_now(const struct engine *e);
struct mono engine_mono_of(const struct engine *e, int64_t entry_ns);
bool engine_clustered(const struct engine *e);
/* A message without a sender of ours: status and control messages, answers. Returns the deliveries.
 */
size_t engine_send(struct engine *e,
                   struct account *a,
                   struct text subject,
                   struct text reply,
                   struct text header,
                   struct text body);

/* ---- engine_nobody.c ---- */
/* As a node says it to its own client: nobody took what it sent to this subject. */
void engine_nobody_say(struct engine *e, struct account *a, struct text to, struct text subject);

/* ---- engine_read.c ---- */
/* A linearizable read: done runs when this node's state holds all that was acknowledged before. One
 * round serves all reads of a turn. */
struct js_read {
    struct list_node node;
    struct js_account *account; /* set by engine_read */
    void (*done)(struct js_read *r);
    size_t bytes;   /* held by it: it may wait for more than its round */
    bool behind;    /* it sees what this node's clients sent before it without waiting for an answer */
    unsigned tries; /* times it met a damaged message */
    uint64_t block; /* that must be read first; 0: any */
    uint8_t block_tries;
    stream_seq resume; /* where its scan goes on; 0: it begins */
};
void engine_read(struct js_account *ja, struct js_read *r);
/* While nobody leads, all who ask wait: is that enough? Then who comes is not answered. */
bool engine_read_full(const struct js_account *ja);
/* r goes, with all that it holds. Harmless for one that never began. */
void engine_read_end(struct js_read *r);
/* done again in the next turn: it has looked at much. */
void engine_read_later(struct engine *e, struct js_read *r);
/* The consumer's turn comes when this node's state holds all that was acknowledged until now. */
void engine_read_consumer(struct js_consumer *jc);
/* For one that will hold much memory while it goes on, or a command that takes every node long.
 * False: another one of the account does; r is done again when its turn comes. */
bool engine_read_alone(struct js_read *r, enum js_alone kind);
/* That is given back before r goes; harmless for any other. */
void engine_read_alone_end(struct js_read *r);
void engine_read_turn(struct engine *e); /* starts a round for those of this turn */
void engine_read_more(struct engine *e); /* those whose round is over, as far as a turn allows */
void engine_read_free(struct engine *e);

/* ---- unreadable.c: messages whose block is damaged ---- */
void unreadable_init(struct engine *e);
/* A block was read. */
void unreadable_loaded(void *ctx, uint64_t block);
/* E_BUSY by this cursor: the read is done again when its block is in memory. */
void unreadable_read(struct engine *e, struct js_read *r, const struct store_cursor *c);
void unreadable_free(struct engine *e); /* those who wait are reads again */
/* From a read's done: it met a damaged message. True: it is done again soon; false: it has waited
 * long enough, or nobody could mend it. */
NODISCARD bool unreadable_wait(struct engine *e, struct js_read *r);
/* The same for what isn't damaged, but not ready. */
NODISCARD bool unreadable_again(struct engine *e, struct js_read *r);
/* The consumer's next message can't be read: its turn comes again. */
void unreadable_consumer(struct js_consumer *jc);
/* Items of a committed delivery from this one on wait. False: too many do. */
NODISCARD bool unreadable_hold(struct js_consumer *jc, const struct state_delivery *d, size_t from);
void unreadable_release(struct js_consumer *jc); /* tries them again */
void unreadable_end(struct js_consumer *jc);

/* ---- engine_accounts.c ---- */
/* All accounts that aren't yet: at the start, and when a reload brought new ones. */
void engine_accounts_open(struct engine *e);
void engine_accounts_open_one(struct engine *e, struct account *a);
void engine_accounts_close(struct js_account *ja);
/* The leader proposes what the configuration grants. */
void engine_accounts_limits(struct engine *e);

/* ---- publish.c ---- */
bool publish_deliver(struct sub *s, const struct message *m);
void publish_pool_free(struct engine *e);
void publish_pressure(struct engine *e);
struct publish_headers;
struct command_publish;
#define PUBLISH_DETAIL_BYTES 80
/* What can be refused without the state; 0: fine. detail: room for what the error's text takes. */
int publish_refused(struct js_stream *js,
                    const struct message *m,
                    struct publish_headers *h,
                    char detail[PUBLISH_DETAIL_BYTES]);
/* An answer with an error, where one is wanted. */
void publish_error(struct js_stream *js,
                   struct account *a,
                   struct text to,
                   int code,
                   const char *detail);
/* The message as a command; scratch: to be freed when its base isn't NULL. */
struct command_publish publish_command(const struct js_stream *js,
                                       const struct message *m,
                                       const struct publish_headers *h,
                                       struct writer *scratch);
/* Sends the message's PubAck when the proposal is applied; tail: what it says behind the sequence.
 * NULL: nobody waits for it. */
struct proposal *publish_await(struct js_stream *js, const struct message *m, struct text tail);

/* ---- fast.c: messages stored as they come, acknowledged now and then ---- */
bool fast_reply(struct text reply); /* does it belong to such a batch? */
void fast_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h);
void fast_end_all(struct js_stream *js);

/* ---- schedule.c ---- */
/* What the message's headers about schedules ask for; 0: fine. */
int schedule_refused(struct js_stream *js, const struct message *m, struct publish_headers *h);
void schedule_arm(struct js_stream *js);
void schedule_timer(struct wheel_entry *w);
void schedule_lead(struct js_stream *js); /* who leads has changed */

/* ---- atomic.c: messages that are stored together ---- */
void atomic_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h);
/* The stream goes, or takes no batches any more. */
void atomic_end_all(struct js_stream *js);

/* ---- republish.c ---- */
void republish_send(struct js_stream *js, const struct state_republish *r);

/* ---- copy.c: mirrors and sources ---- */
void copy_turn(struct engine *e);
void copy_wake(struct engine *e);
void copy_tick(struct engine *e);
/* Streams came, changed or went, or what accounts may have of each other. */
void copy_refresh(struct engine *e);
void copy_changed(struct engine *e, const struct stream *s); /* one stream did */
/* How far it copied from its mirror or nth source; why it doesn't, or NULL. */
struct stream_source_info copy_info(const struct js_stream *js, size_t nth);
const char *copy_refused(const struct js_stream *js, size_t nth);

/* ---- snapshot_send.c, restore.c: the engine stops ---- */
void snapshot_send_free(struct engine *e);
void restore_free(struct engine *e);

/* ---- direct.c ---- */
/* A message to $JS.API.DIRECT.GET. False: no such stream, or it doesn't allow it: no responders. */
bool direct_deliver(struct js_account *ja, const struct message *m, struct text rest);

/* ---- pull.c: this node's clients ---- */
bool pull_deliver(struct js_account *ja, const struct message *m, struct text rest);
/* A request that came to a peer, for a consumer of this node alone. False: there is none. */
bool pull_of_peer(struct js_account *ja, struct text subject, struct text request);
/* +NXT: a request like any other. */
void pull_request(struct js_consumer *jc, struct account *a, struct text inbox, struct text body);
void pull_end_all(struct js_consumer *jc, struct text status);
void pull_stopping(struct js_consumer *jc); /* engine_stopping */
void pull_naked(struct js_consumer *jc); /* a NAK was applied */
void pull_leader_changed(struct js_consumer *jc);
void pull_read_done(struct js_consumer *jc); /* engine_read_consumer */
void pull_tick(struct js_consumer *jc);
struct pull_request *pull_find(struct engine *e, uint64_t id);
/* A picked message for this request is on its way to the client; inbox empty: nobody is there any
 * more. */
struct text pull_inbox(struct pull_request *p, struct account **account);
int64_t pull_room(const struct pull_request *p); /* bytes that it may still get; INT64_MAX: any */
void pull_too_big(struct pull_request *p);       /* the next message is: the request ends */
bool pull_over(const struct pull_request *p); /* it expired, and its client knows */
/* The id that a message for this request carries when its consumer pins clients; room of
 * JS_PIN_BYTES + 1. */
struct text pull_pin(const struct pull_request *p, char *room);
void pull_sent(struct pull_request *p, int64_t bytes, const struct state_item *item);
/* The leader ended the request, after `sent` messages in all. */
void pull_status(struct engine *e, uint64_t id, int code, uint64_t sent);

/* ---- pin.c: priority groups that pin one client ---- */
bool pin_used(const struct js_consumer *jc); /* does this consumer pin? */
/* The id that the client behind this request gets when it is pinned; room of JS_PIN_BYTES + 1. */
struct text pin_of(node_id node, uint64_t request, char *room);
void pin_set(struct js_consumer *jc, struct text id);
void pin_drop(struct js_consumer *jc, const char *reason);
void pin_touch(struct js_consumer *jc);
void pin_tick(struct js_consumer *jc);
void pin_lead(struct js_consumer *jc);
/* The leader's word. */
void pin_told(struct js_consumer *jc, struct text id, int64_t since_ns);
void pin_timer(struct wheel_entry *w);

/* ---- push.c ---- */
void push_open(struct js_consumer *jc);
void push_close(struct js_consumer *jc);
/* The nodes that have somebody on the deliver subject. */
size_t push_nodes(const struct js_consumer *jc, struct router_node *out, size_t max);
bool push_bound(const struct js_consumer *jc);
bool push_reachable(const struct js_consumer *jc); /* and on a node that can be sent to */
/* Which node gets the next messages, and at most how many of `count`. 0: nobody. */
node_id push_target(struct js_consumer *jc, uint64_t count, uint64_t *share, uint64_t *request);
void push_sent(struct js_consumer *jc, int64_t bytes, const struct state_item *item);
bool push_stalled(const struct js_consumer *jc);
/* How many bytes may be picked now, of `most`: what is in flight counts as if it were sent. */
int64_t push_room(const struct js_consumer *jc, int64_t most);
/* This node sent all of a command. */
void push_sent_all(struct js_consumer *jc);
/* The node that sends says whether its client keeps up. */
void push_told(struct js_consumer *jc, bool behind);
void push_tick(struct js_consumer *jc);
bool push_fc_deliver(struct js_account *ja, const struct message *m);
/* How many bytes rate_limit_bps allows now; INT64_MAX: no limit. When it is 0, jc is woken later.
 */
int64_t push_rate(struct js_consumer *jc);

/* ---- local_consumer.c ---- */
struct consumer_config;
/* True when a consumer like this lives on its client's node only. */
bool local_consumer_wanted(const struct stream *s, const struct consumer_config *config);
/* Takes over config. E_CORRUPT: where it begins can't be read now. */
NODISCARD int
local_consumer_new(struct js_stream *js, struct consumer_config *config, struct js_consumer **out);
void local_consumer_delete(struct js_consumer *jc);
struct consumer *local_consumer_find(const struct stream *s, struct text name);
struct text local_consumer_name(const void *consumer); /* of js_stream.locals */
void local_consumer_end_all(struct js_stream *js);

/* ---- ordered.c: ordered consumers of nodes that are gone ---- */
/* What client libraries ask for when they check the sequence themselves. */
bool ordered_is(const struct consumer_config *c);
void ordered_tick(struct engine *e);
void ordered_take(struct engine *e, node_id from, struct reader *r); /* all that a peer has */
void ordered_free(struct engine *e);

/* ---- ack.c ---- */
bool ack_deliver(struct js_account *ja, const struct message *m);
void ack_flush(struct js_consumer *jc);
void ack_free(struct js_consumer *jc);
/* Messages that couldn't be handed to anybody come back soon, as if they hadn't been sent. */
void ack_undeliverable(struct js_consumer *jc, const struct state_item *items, size_t count);

/* ---- redeliver.c ---- */
void redeliver_timer(struct wheel_entry *w);
/* Looks through pending for what is due; arms the timer for the next. */
void redeliver_scan(struct js_consumer *jc);
void redeliver_reset(struct js_consumer *jc);
/* One message has another deadline than it had. */
void redeliver_changed(struct js_consumer *jc, stream_seq seq);
void redeliver_delivered(struct js_consumer *jc, const struct state_item *items, size_t count);

/* ---- clockwork.c: the leader's clockwork ---- */
void clockwork_arm(struct engine *e);
void clockwork_timer(struct env_timer *t);
void clockwork_idle(struct wheel_entry *w);
/* Starts or moves the deadline after which a consumer that nobody uses is deleted. */
void clockwork_idle_arm(struct js_consumer *jc);

/* ---- advisory.c ---- */
void advisory_stream(struct engine *e,
                     const struct stream *s,
                     const char *subject,
                     const char *action);
void advisory_consumer(struct engine *e,
                       const struct consumer *c,
                       const char *subject,
                       const char *action);
/* An atomic batch won't come to its end. */
void advisory_abandoned(struct js_stream *js, struct text batch, const char *reason);
void advisory_max_deliver(struct js_consumer *jc, stream_seq seq, uint32_t deliveries);
void advisory_nak(struct js_consumer *jc, const struct consumer_pending *p);
void advisory_terminated(struct js_consumer *jc,
                         stream_seq seq,
                         uint64_t cseq,
                         uint32_t deliveries,
                         struct text reason);
/* reason NULL: somebody was pinned. */
void advisory_pin(struct js_consumer *jc, const char *reason);
void advisory_pause(struct js_consumer *jc);
/* A sampled ack's figures (9.5). */
void advisory_ack(struct js_consumer *jc, const struct consumer_pending *p);
void advisory_api(struct engine *e,
                  struct account *a,
                  struct text subject,
                  struct text request,
                  struct text response);

/* ---- watchdog.c ---- */
void watchdog_check(struct engine *e);

/* ---- engine_frames.c: FRAME_ENGINE between nodes ---- */
struct pull_registration {
    uint32_t consumer;
    uint64_t id;
    int64_t batch, bytes; /* still to come; bytes 0: no limit */
    uint64_t sent;        /* so far */
    struct mono due;      /* when it expires, by this node's clock; isn't told to others */
    bool no_wait, has_expires, has_heartbeat;
    int64_t min_pending, min_ack_pending;
    uint8_t priority;
    struct text pin; /* the client's; empty: none */
};
void engine_frames_start(struct engine *e);
void engine_frames_free(struct engine *e);
void engine_frames_tick(struct engine *e);
/* We don't lead: nobody tells us who restarts, and what is for an earlier life isn't sent. */
void engine_frames_forget(struct engine *e);
void engine_frames_pull(struct engine *e, const struct pull_registration *r);
void engine_frames_pull_end(struct engine *e, uint32_t consumer, uint64_t id, bool expired);
void engine_frames_status(struct engine *e, node_id node, uint64_t id, int code, uint64_t sent);
/* To the leader: hand over, to that node or, 0, to anyone; remove that node. */
void engine_frames_stepdown(struct engine *e, node_id to);
void engine_frames_remove(struct engine *e, node_id node);
void engine_frames_leads(struct engine *e);
void engine_frames_pin(struct js_consumer *jc);   /* to all peers: who is pinned now */
void engine_frames_unpin(struct js_consumer *jc); /* to the leader */
void engine_frames_flow(struct js_consumer *jc, bool behind);
void engine_frames_ordered(struct engine *e, struct text inboxes); /* to all peers */
/* An API request that concerns a local consumer somewhere else: all peers are asked, done once.
 * answer empty: nobody has it. */
struct engine_ask {
    struct list_node node;
    uint64_t id;
    unsigned missing;
    struct wheel_entry timeout;
    struct engine *engine;
    void (*done)(struct engine_ask *a, struct text answer);
};
void engine_frames_ask(struct engine *e,
                       struct engine_ask *a,
                       struct account *account,
                       struct text subject,
                       struct text body);
/* A peer went lately: whether its clients still listen isn't known. */
bool engine_frames_away(const struct engine *e);
/* 0: not known, don't send there. */
uint64_t engine_frames_boots(const struct engine *e, node_id node);
