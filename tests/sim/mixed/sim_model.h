/* sim_model.h - the reference model: streams, consumers and keys as plain arrays, with each
 * operation in one step. It shares no code with the state machine. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define MODEL_STREAMS 4 /* Of one model: an origin and the streams that copy from it. */
#define MODEL_CONSUMERS 4
#define MODEL_SEQS 12288
#define MODEL_KEYS 4096
#define MODEL_KINDS 4 /* Key k has the subject <prefix>.<k / 4>.<k % 4>: an item and a kind. */
#define MODEL_LIST 4096
#define MODEL_ANY (-1)

enum model_retention { MODEL_LIMITS, MODEL_INTEREST, MODEL_WORKQUEUE };
enum model_limit {
    MODEL_MAX_MSGS,
    MODEL_MAX_PER_SUBJECT,
    MODEL_MAX_CONSUMERS,
    MODEL_MAX_MSG_SIZE,
    MODEL_LIMIT_COUNT
};
enum model_deliver {
    MODEL_ALL,
    MODEL_NEW,
    MODEL_LAST,
    MODEL_LAST_PER_SUBJECT,
    MODEL_FROM_SEQ,
    MODEL_FROM_TIME,
    MODEL_DELIVER_COUNT
};
enum model_ack_policy { MODEL_ACK_EXPLICIT, MODEL_ACK_ALL, MODEL_ACK_NONE, MODEL_ACK_POLICY_COUNT };
enum model_death { MODEL_TERMINATED, MODEL_EXHAUSTED, MODEL_DEATHS };

struct model_filter {
    int item, kind; /* Each may be MODEL_ANY. */
};

/* The settings of a stream that no update changes. */
struct model_config {
    const char *name;
    const char *prefix; /* Of its subjects. A copy has the prefix of its origin. */
    const char *origin; /* The stream that it copies from, or NULL. */
    bool mirror;        /* False for a source. */
    bool discard_new;
    bool dead_letters; /* A stream for dead letters exists. Only for a model's first stream. */
    enum model_retention retention;
};

struct model_message {
    uint32_t value; /* The number in its payload, which is also its id if it has one. */
    uint16_t key;
    bool stored, has_id, has_ttl;
    /* One bit for each consumer. A message that is due again is also unacked. */
    uint8_t undelivered, unacked, due;
    uint8_t spent;                 /* The same: the message has had its last delivery. */
    uint8_t letters[MODEL_DEATHS]; /* Its dead letters, by reason. */
};

struct model_consumer {
    bool exists;
    bool unknown; /* The history doesn't tell which messages it has. */
    struct model_filter filter;
    enum model_deliver deliver;
    enum model_ack_policy ack_policy;
    unsigned per_subject; /* Its limit of unacked messages for each key; 0 for none. */
    bool dead_letters;
    unsigned max_deliver; /* 1 or 2, and only with dead letters; 0 for no limit. */
};

struct model_stream {
    const struct model_config *config;
    int64_t limits[MODEL_LIMIT_COUNT]; /* -1 for none. */
    bool limit_waits;                  /* See sim_model_let_limit_wait. */
    uint32_t last;
    uint32_t copied; /* Its position in its origin. */
    struct model_consumer consumers[MODEL_CONSUMERS];
    struct model_message messages[MODEL_SEQS]; /* By sequence, including the removed ones. */
};

struct model {
    unsigned count;
    struct model_stream streams[MODEL_STREAMS];
};

enum model_op_type {
    OP_PUBLISH,
    OP_BATCH, /* An atomic batch. */
    OP_FILL,  /* Many publishes in a row. No other operation publishes meanwhile. */
    OP_EXPIRE,
    OP_PURGE,
    OP_DELETE,
    OP_UPDATE,
    OP_CREATE_CONSUMER,
    OP_DELETE_CONSUMER,
    OP_FETCH,
    OP_ACK,
    OP_TERM,
    OP_NAK,
    OP_PROGRESS,
    OP_GET_BATCH,
    OP_GET_LASTS, /* A direct get with multi_last. */
    OP_TYPES
};
enum model_rollup { MODEL_NO_ROLLUP, MODEL_ROLLUP_SUBJECT, MODEL_ROLLUP_ALL };

/* What a client got. */
struct model_answer {
    bool refused, duplicate;
    bool disordered; /* The sequences of its messages did not ascend, redeliveries apart. */
    uint32_t seq;    /* Of the last message that it published. */
    uint32_t purged; /* The count in a purge's answer. */
    uint32_t count;  /* Of the messages that it read. */
    uint32_t seqs[MODEL_LIST], values[MODEL_LIST];
};

struct model_op {
    enum model_op_type type;
    unsigned stream, consumer;
    struct model_filter filter;
    uint32_t seq;   /* Where a purge ends, or a read or consumer starts; the message to delete. */
    uint32_t count; /* The batch size of a read, a purge's `keep`, or the length of `list`. */
    uint16_t list[MODEL_LIST]; /* The keys to publish, or the sequences to ack. */

    uint32_t value; /* Of the first message to publish; the others count on from it. */
    uint32_t bytes; /* Of each payload. */
    bool has_id, has_ttl;
    bool expects; /* The publish expects `seq` to be the last sequence of its subject. */
    enum model_rollup rollup;

    enum model_limit limit;
    int64_t limit_value;

    enum model_deliver deliver;
    enum model_ack_policy ack_policy;
    unsigned per_subject; /* Of the consumer that is created or fetched from. */
    bool dead_letters;
    unsigned max_deliver;
    int64_t start_time_ns; /* A time between the messages `seq - 1` and `seq`. */

    uint64_t sent_ns, answered_ns;
    struct model_answer answer;
};

/* What the model says that the answer should be. */
struct model_outcome {
    bool refused;
    uint32_t purged;
    bool readable[MODEL_SEQS]; /* The messages that a read would get without a batch size. */
};

void sim_model_copy(struct model *to, const struct model *from);
bool sim_model_matches(struct model_filter filter, unsigned key);
bool sim_model_is_read(const struct model_op *op);
/* Carries out an operation. Its effect follows op->answer: a refused one changes nothing, and a
 * fetch delivers the messages that the client got. Returns false if the sequence in the answer to a
 * publish cannot be assigned in this state. */
bool sim_model_apply(struct model *m, const struct model_op *op, struct model_outcome *out);
/* Does the same, but a rollup leaves the older messages until sim_model_roll_up is called. */
bool sim_model_begin(struct model *m, const struct model_op *op, struct model_outcome *out);
void sim_model_roll_up(struct model *m, const struct model_op *op);
/* While a rollup is unfinished, a stream may hold twice its max_msgs (deploy/docs/limits.md). */
void sim_model_let_limit_wait(struct model *m, bool waits);
/* Completes the work that no client waits for: TTLs expire, and mirrors and sources catch up. */
void sim_model_settle(struct model *m);
uint32_t sim_model_stored(const struct model_stream *s);
uint32_t sim_model_undelivered(const struct model_stream *s, unsigned consumer);
uint32_t sim_model_unacked(const struct model_stream *s, unsigned consumer);
/* Returns the sequence of the newest stored message that matches, or 0. */
uint32_t sim_model_last(const struct model_stream *s, struct model_filter filter);
struct model_filter sim_model_filter_of(unsigned key);
/* Returns true if a settled copy lacks messages of its origin, because it is full. */
bool sim_model_copy_is_blocked(struct model *m);
