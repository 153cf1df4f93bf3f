/* entry.h - the commands in a Raft entry. store/base/entry_header.h has the headers of the entry
 * and of its batches.
 *
 *   command: u32 bytes, u8 type, fields
 *
 * raft/ makes entries and batches (raft/propose.c); here are the commands' bytes. Decoding is
 * bounded; what can't be decoded stops the node: it was committed, so every voter sees the same. */
#pragma once

#include "store/base/codec/wire.h"
#include "store/base/entry_header.h"
#include "store/base/levels.h"
#include "store/base/reader.h"
#include "store/base/units.h"
#include "store/base/writer.h"

enum command_type {
    COMMAND_PUBLISH = 1,
    COMMAND_STREAM_CREATE,
    COMMAND_STREAM_UPDATE,
    COMMAND_STREAM_DELETE,
    COMMAND_STREAM_PURGE,
    COMMAND_MSG_DELETE,
    COMMAND_CONSUMER_CREATE, /* create or update, by action */
    COMMAND_CONSUMER_DELETE,
    COMMAND_CONSUMER_PAUSE,
    COMMAND_DELIVER,
    COMMAND_ACK,
    COMMAND_EXPIRE, /* leader: messages of a stream are past max_age, their TTL or a limit, at most
                       so many */
    COMMAND_ACCOUNT_LIMITS, /* what the configuration grants an account: it decides outcomes, so it
                               is logged */
    COMMAND_COPY,          /* leader: a mirror or source takes its next messages, at most so many */
    COMMAND_RESTORE,       /* a stream begins, fills or is complete */
    COMMAND_DELIVER_AHEAD, /* a delivery whose fresh sequences are guessed: their publishes lie just
                              before it in the log. It counts only if they are exactly what comes
                              next for the consumer */
    COMMAND_PURGE_ON,
    COMMAND_ATOMIC, /* publishes to one stream that are stored all, one behind the other, or none */
    COMMAND_CONSUMER_RESET,
    COMMAND_FIRE,          /* leader: message schedules are due */
    COMMAND_RUN,           /* publishes to one stream until one is refused */
    COMMAND_LEVEL,         /* leader: every node speaks this feature level (level.h) */
    COMMAND_LEVELED,       /* in front of another command's type: u8 level that it needs */
    COMMAND_DELIVER_NEXT,  /* a delivery that is made up to its number with what comes next, where
                              messages that it names are gone */
    COMMAND_SERVER_LIMITS, /* Leader: max_memory_store and max_file_store. */
    COMMAND_REPLY,         /* The reply subject of the command before it. It changes no state. */
    COMMAND_SURVEY, /* Every node surveys a part of some subjects. It changes no state. */
    COMMAND_COPY_REMOTE, /* Leader: messages that a mirror or source got from another domain. */
    COMMAND_SESSION, /* An epoch of a front's session starts (entry_session.h). */
    COMMAND_TAGGED,  /* In front of another command's type: the front's requests that it is for. */
    COMMAND_ACCOUNT_JWT, /* Stores or deletes the JWT of an account. */
    COMMAND_POLICIES, /* The policies in the configuration of one member. */
    COMMAND_SUSPEND,     /* Suspends work that has crashed a node, or resumes it. */
    COMMAND_SESSION_USES, /* A front's clients begin or cease to use a consumer. */
    COMMAND_ANSWER_PARK,  /* A stopping front leaves an answer. */
    COMMAND_ANSWER_TAKE,  /* A node has found the client of such an answer. */
    COMMAND_UNDO,        /* Records that change complete streams (undo/apply_undo.c). */
    COMMAND_BACKUP_NOTE, /* A backup is complete, or the archive has reached an entry. */
    COMMAND_TYPES
};

enum publish_flag {
    PUBLISH_MSG_ID = 1,
    PUBLISH_EXPECT_SEQ = 2, /* stream's last sequence */
    PUBLISH_EXPECT_SUBJECT_SEQ =
        4, /* last sequence of the subject, or of expect_subject when that is set */
    PUBLISH_EXPECT_MSG_ID = 8,
    PUBLISH_ROLLUP_SUBJECT = 16,
    PUBLISH_ROLLUP_ALL = 32,
    PUBLISH_TTL = 64,
    PUBLISH_INCR = 128,
    PUBLISH_SCHEDULE = 256,   /* it is kept, and makes another message at due_ns */
    PUBLISH_UNSCHEDULE = 512, /* the schedule on `scheduler` ends */
    /* Level 7: the server withdraws an owned key or puts it back, whatever the stream's limits. */
    PUBLISH_WITHDRAWAL = 1024,
    PUBLISH_FLAGS = 2047,
};

/* The headers that decide an outcome are parsed once, by the node that proposes. */
struct command_publish {
    uint32_t stream; /* id */
    uint32_t flags;
    struct text subject, header, body; /* header: as stored, status line cleaned; empty: none */
    struct text msg_id, expect_msg_id, expect_subject, incr, scheduler;
    uint64_t expect_seq, expect_subject_seq;
    int64_t ttl_ns; /* -1: never */
    int64_t due_ns; /* entry time */
    int64_t time_ns; /* not encoded: a mirrored message's own timestamp; 0: the entry's */
};
#define ENTRY_ATOMIC_HEAD_BYTES 27 /* of the command, at most */
/* Also a run. */
struct command_atomic {
    uint32_t stream, count;
    struct reader members; /* count whole COMMAND_PUBLISH, each for that stream */
    bool run;              /* to encode */
    uint32_t flags;        /* Decoded only: the publish flags that any member has. */
};
struct command_stream {  /* create, update */
    struct text account; /* name */
    struct text config;  /* JSON, as stream_config_encode writes it, defaults set */
    bool pedantic;
    uint8_t level; /* that its config needs; only for the encoder */
};
struct command_stream_delete {
    uint32_t stream;
};
struct command_purge {
    uint32_t stream;
    struct text filter;   /* empty: all */
    uint64_t below, keep; /* 0: not set */
    /* COMMAND_PURGE_ON: the next part of one that was begun, as its result said (apply_rest); from
     * 0: the first. With `keep`, so many messages below `below` are still to be spared. Before
     * LEVEL_PURGE_BOUND, `left` counts the messages that may still be removed instead. */
    uint64_t from, left;
};
struct command_survey {
    uint32_t stream;
    const struct text *filters;
    size_t count;
};
struct command_msg_delete {
    uint32_t stream;
    uint64_t seq;
    bool erase;
    struct text redrive; /* Level 5: the dead letter goes back to its stream, under this subject. */
};
enum consumer_action { CONSUMER_CREATE_OR_UPDATE, CONSUMER_CREATE, CONSUMER_UPDATE };
struct command_consumer {
    uint32_t stream;
    uint8_t action;
    struct text config;    /* JSON, name set */
    bool deliver_interest; /* the existing deliver subject has interest somewhere (decided by the
                              proposer) */
    uint32_t seen; /* consumer of that name that deliver_interest speaks of; 0: the proposer knew
                      none, and one that is there when this is applied was created a moment ago: it
                      counts as having interest */
    uint8_t level; /* that its config needs; only for the encoder */
};
struct command_consumer_delete {
    uint32_t stream, consumer;
};
struct command_pause {
    uint32_t stream, consumer;
    int64_t until_ns; /* 0: resume */
};
struct command_reset {
    uint32_t stream, consumer;
    uint64_t seq; /* of the next message; 0: behind what is acked */
};
/* What the leader wants sent. Sent by `target` when it applies this. The consumer must stand at
 * `expect_delivered` (consumer_stand), and `fresh` sequences must all lie above it, or the command
 * is refused whole: another leader was faster, or its filters changed. `again` ones must be
 * pending. */
struct command_deliver {
    uint32_t stream, consumer;
    node_id target;
    uint64_t request; /* pull request or push target on that node; opaque */
    uint64_t expect_delivered;
    uint64_t skip_to; /* delivered moves at least here: what lies between didn't match; 0: no */
    struct reader fresh, again; /* n x varint: first sequence, then distances (>= 1); counted by
                                   fresh_count/again_count */
    uint32_t fresh_count, again_count;
    bool ahead, next; /* to encode: COMMAND_DELIVER_AHEAD, _NEXT */
    /* Level 5, if `token` is not 0: a delivery by subject (consumer/held.h). The consumer's token
     * must be `expect_token`. `fresh` may name held messages. A `passed` message becomes held, or,
     * if the consumer had passed it before, is no longer wanted. */
    uint64_t expect_token, token;
    struct reader passed;
    const stream_seq *passed_seqs; /* To encode. */
    uint32_t passed_count;
    uint64_t holder; /* Level 6, if it is not 0: the front that gets the messages. */
};
enum ack_kind {
    ACK_ACK,
    ACK_NAK,
    ACK_TERM,
    ACK_PROGRESS,
    ACK_ALL,
    ACK_EXHAUSTED, /* leader: max_deliver reached */
    ACK_UNSENT,    /* nobody was there to get it: as if it hadn't been delivered, due after delay */
    ACK_DEAD,      /* Leader: the given-up messages become dead letters. */
    ACK_QUEUED,    /* The wait restarts, unless a NAK or a delivery after `cseq` came meanwhile. */
    ACK_LOST       /* The receiver of delivery `cseq` is gone: the message is due at once. */
};
struct command_ack {
    uint32_t stream, consumer;
    uint8_t kind;
    int64_t delay_ns;   /* NAK, UNSENT */
    uint64_t cseq;      /* UNSENT: of the delivery that nobody got; one since then stands */
    struct text reason; /* TERM */
    struct reader seqs; /* stream sequences, as in command_deliver */
    uint32_t seq_count;
};
struct command_expire {
    uint32_t stream;
    uint64_t max; /* at most so many */
    /* Level 4: only TTLs before this deadline and sequence expire (ttl.h). 0 for no such limit. */
    int64_t horizon_ns;
    stream_seq horizon_seq;
};
/* What becomes of one schedule. Times are the leader's: patterns and time zones are no matter of
 * apply. */
struct schedule_item {
    stream_seq seq;  /* the message that is the schedule */
    int64_t due_ns;  /* when it was due; SCHEDULE_UNKNOWN: it comes from a backup */
    int64_t next_ns; /* 0: it is over */
    bool move;       /* nothing is due: it only learns when it is */
};
#define SCHEDULE_UNKNOWN 0
struct command_fire {
    uint32_t stream, count;
    struct reader items;
};
struct command_level {
    uint32_t level;
};
struct command_copy {
    uint32_t stream, source; /* index among the stream's sources; a mirror has one */
    uint64_t max;
    uint32_t origin; /* id of the stream, when that is external; 0: the config's name tells */
};
/* RESTORE_ABORT and the flags need LEVEL_RESTORE_AS_STORED. */
enum restore_step { RESTORE_BEGIN, RESTORE_RECORDS, RESTORE_FINISH, RESTORE_ABORT };
enum restore_flag {
    RESTORE_RESUMABLE = 1,   /* The unfinished stream stays when its client or node is gone. */
    RESTORE_SAME_LIMITS = 2, /* The source held the stream under the same limits of its account. */
    RESTORE_STAGED = 4,      /* LEVEL_UNDO: the filled stream waits for BACKUP_SWAP. */
    RESTORE_FLAGS = 7,
    RESTORE_FILLED = 8, /* In no command: a staged stream has got its end record. */
};
struct command_restore {
    uint8_t step;
    uint32_t stream;     /* 0 to begin */
    struct text account; /* to begin */
    struct text config;  /* to begin and finish */
    struct text records; /* whole ones (backup.h) */
    uint8_t level;       /* as of command_stream */
    uint8_t flags;       /* enum restore_flag, to begin */
};

struct command_backup_note {
    log_index archived; /* The archive's last durable entry; 0 for a complete backup. */
    int64_t time_ns;    /* The wall time up to which the archive or the backup has every change. */
};

/* -1: unlimited. */
struct account_limits {
    int64_t max_memory, max_storage, max_streams, max_consumers;
    int64_t memory_max_stream_bytes, storage_max_stream_bytes;
    int64_t max_ack_pending;
    bool max_bytes_required;
};
struct command_account_limits {
    struct text account; /* name */
    struct account_limits limits;
};

struct command_account_jwt {
    struct text account, token; /* An empty token deletes. */
    int64_t issued_s;           /* Of the JWT, or of the order to delete. An older one is ignored. */
    bool only_newer;            /* One of the same second is ignored too. */
    bool restored;              /* Level 6: a deletion from a backup, with the deleted JWT's time. */
    struct account_limits limits;
};

struct command_suspend {
    uint32_t stream, consumer;
    uint8_t kind;     /* enum work_kind. WORK_NONE resumes all work of the stream. */
    uint64_t resumes; /* The crashes count only while suspension_resumes has this value. */
};

/* The bytes that all streams together may hold; -1 for no limit. */
struct server_limits {
    int64_t memory_bytes, file_bytes;
};
/* See common/policies.h. */
struct command_policies {
    node_id node;
    struct text members; /* As that node knows them: for each, u64 id and u8 1 if it is a voter. */
    struct text rules;   /* config/policy.h */
};
struct command_reply {
    struct text account, to;
    struct text about; /* An API request's subject, or the end of a batch's PubAck; else empty. */
    uint64_t answered; /* The origin has answered all requests of its batches up to this one. */
};

/* Writers append one whole command (length and type included). */
void entry_put_publish(struct writer *w, const struct command_publish *c);
size_t entry_publish_bytes(const struct command_publish *c); /* an upper bound */
/* members: what entry_put_publish wrote */
void entry_put_atomic(struct writer *w, const struct command_atomic *c);
void entry_put_stream(struct writer *w, enum command_type type, const struct command_stream *c);
void entry_put_purge(struct writer *w, const struct command_purge *c);
void entry_put_consumer(struct writer *w, const struct command_consumer *c);
/* seqs ascending */
void entry_put_deliver(struct writer *w,
                       const struct command_deliver *c,
                       const stream_seq *fresh,
                       const stream_seq *again);
void entry_put_ack(struct writer *w, const struct command_ack *c, const stream_seq *seqs);
void entry_put_fire(struct writer *w,
                    uint32_t stream,
                    const struct schedule_item *items,
                    uint32_t count);
void entry_put_restore(struct writer *w, const struct command_restore *c);
void entry_put_survey(struct writer *w, const struct command_survey *c);
size_t entry_survey_bytes(const struct command_survey *c);

/* Writes a command that has only the fields of its row in entry.c, and needs at least this level. */
void entry_put_fields(struct writer *w, enum command_type type, uint8_t level, const void *c);
/* Defines the writer of such a command, so that the compiler checks its struct. */
#define ENTRY_PUT(name, tag, type)                                                                 \
    static inline void name(struct writer *w, const struct tag *c)                                 \
    {                                                                                              \
        entry_put_fields(w, type, LEVEL_FIRST, c);                                                 \
    }
ENTRY_PUT(entry_put_stream_delete, command_stream_delete, COMMAND_STREAM_DELETE)
ENTRY_PUT(entry_put_msg_delete, command_msg_delete, COMMAND_MSG_DELETE)
ENTRY_PUT(entry_put_consumer_delete, command_consumer_delete, COMMAND_CONSUMER_DELETE)
ENTRY_PUT(entry_put_pause, command_pause, COMMAND_CONSUMER_PAUSE)
ENTRY_PUT(entry_put_reset, command_reset, COMMAND_CONSUMER_RESET)
ENTRY_PUT(entry_put_expire, command_expire, COMMAND_EXPIRE)
ENTRY_PUT(entry_put_copy, command_copy, COMMAND_COPY)
ENTRY_PUT(entry_put_level, command_level, COMMAND_LEVEL)
ENTRY_PUT(entry_put_reply, command_reply, COMMAND_REPLY)
ENTRY_PUT(entry_put_account_limits, command_account_limits, COMMAND_ACCOUNT_LIMITS)
ENTRY_PUT(entry_put_account_jwt, command_account_jwt, COMMAND_ACCOUNT_JWT)
ENTRY_PUT(entry_put_suspend, command_suspend, COMMAND_SUSPEND)
ENTRY_PUT(entry_put_undo, command_restore, COMMAND_UNDO)
ENTRY_PUT(entry_put_backup_note, command_backup_note, COMMAND_BACKUP_NOTE)
ENTRY_PUT(entry_put_server_limits, server_limits, COMMAND_SERVER_LIMITS)

/* Writes the limits alone, so that a restore can compare them. */
void entry_put_limits(struct writer *w, const struct account_limits *l);
/* Returns the fields of a command's struct. Two rows have the same bytes as a command (rows.c). */
const struct wire_field *entry_fields(enum command_type type);

/* All publishes among the commands go to stream 0, which never is: they will be refused. In place. */
void entry_void_publishes(uint8_t *commands, size_t bytes);

/* Decoders take the command's fields (behind the type). E_MALFORMED. */
NODISCARD int entry_get_publish(struct reader r, struct command_publish *out);
NODISCARD int entry_get_atomic(struct reader r, struct command_atomic *out);
/* The next of its members. E_MALFORMED. */
NODISCARD int entry_next_member(struct command_atomic *c, struct command_publish *out);
/* The next of the items of a fire command. E_MALFORMED. */
NODISCARD int entry_next_schedule(struct command_fire *c, struct schedule_item *out);
/* Next of an encoded ascending list; *last starts at 0. 0 at the end. */
stream_seq entry_next_seq(struct reader *list, stream_seq *last);
