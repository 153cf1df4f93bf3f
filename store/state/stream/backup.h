/* backup.h - the records that a restore brings into the log.
 *
 *   file      "GNTB", u32 version (1), then records: u8 kind, u32 bytes, that many bytes
 *   consumer  its row (rows.c) without the format byte; then its given-up messages (given_up.h),
 *             if it has any; from LEVEL_KEY_ORDER on, then its held messages (held.h)
 *   message   u64 seq, i64 time, text16 subject, text32 header, text32 body; sequences ascend
 *   end       u64 last sequence of the stream, u64 messages in it, or BACKUP_UNCOUNTED
 * From LEVEL_BACKUP on:
 *   stream    i64 created, text32 id of the last message, then for each mirror or source u64
 *             identity and u64 position. It empties the duplicate window
 *   ids       entries of the duplicate window (dedup_export)
 *   gone      u64 first sequence, then up to BACKUP_GONE_MAX u64 sequences: messages that were
 *             restored earlier and have been deleted at the source since
 * From LEVEL_RESTORE_AS_STORED on:
 *   pending   text16 name of a restored consumer, then more of its pending messages: varint sseq,
 *             cseq, first_cseq and deliveries, i64 time, i64 delay
 * From LEVEL_SOURCE_HISTORY on, a stream record whose time is 0 only adds positions, and:
 *   lapsed    as message, for a schedule that must not fire
 *   histories for positions of the stream record: u64 identity and a history (source_history.h)
 * From LEVEL_UNDO on:
 *   undone    marks of undo_mark.h
 * Only COMMAND_UNDO takes these two:
 *   lost      struct backup_lost
 *   swap      for each staged stream text16 account and text32 config
 *
 * The stream's config is sent apart. Records are a client's bytes: they pass through the log as
 * they came, and apply checks them. Thread: the state's. */
#pragma once

#include "store/base/limits.h"
#include "store/base/reader.h"
#include "store/base/writer.h"
#include "store/state/stream/stream.h"

#define BACKUP_HEAD "GNTB\1\0\0\0"
#define BACKUP_HEAD_BYTES 8
#define BACKUP_RECORD_BYTES 5       /* The kind and the length. */
#define BACKUP_BODY_BYTES_MAX (LIMIT_PAYLOAD_BYTES + LIMIT_HEADER_BYTES + LIMIT_STORED_SUBJECT_BYTES + 64)
#define BACKUP_GONE_MAX 256         /* Each removal may read a block. */
#define BACKUP_UNCOUNTED UINT64_MAX /* From LEVEL_BACKUP on. */

struct consumer;

enum backup_kind {
    BACKUP_CONSUMER = 1,
    BACKUP_MESSAGE,
    BACKUP_END,
    BACKUP_STREAM,
    BACKUP_IDS,
    BACKUP_GONE,
    BACKUP_PENDING,
    BACKUP_HISTORIES,
    BACKUP_LAPSED,
    BACKUP_UNDONE,
    BACKUP_LOST,
    BACKUP_SWAP,
};

/* A message that an undo appends to a complete stream. The messages of one object form a
 * group, and the stream takes a group only if it takes the group's first message. */
struct backup_lost {
    uint64_t undo;       /* The id of the undo_mark. */
    uint64_t number;     /* The message's place in that undo, from 1. */
    bool continues;      /* It belongs to the group of the message before it. */
    bool rolls_up;       /* It replaces the messages of its subject. */
    bool outdated;       /* It is left out. */
    int64_t removed_ns;  /* A message with a later time is a new one, whatever its sequence. */
    stream_seq present;  /* If the stream has this sequence, it has not lost the group. */
    struct text guard;   /* A subject, or empty. The message is left out if that subject */
    stream_seq newer;    /* has a message after this sequence, other than the one just put back. */
    struct text clears;  /* A subject whose messages are removed first, or empty. */
    struct text readers; /* For each, u8 1 if it had the message, and text16 name. A consumer has
                          * its name; a mirror or source has a dot and its stream's name. */
    struct store_msg message;
};

/* Hashes by which `gannet import` compares a message on two servers. */
struct backup_print {
    uint64_t content; /* Of header and body; never 0. */
    uint64_t subject; /* 0 if it has U+FFFD, which a server's JSON puts in place of other bytes. */
};
struct backup_print backup_print_of(const struct store_msg *m);

void backup_put_head(struct writer *w);
void backup_put_consumer(struct writer *w, const struct consumer *c);
/* Writes the consumer without its pending messages, which may be too many for one record. */
void backup_put_consumer_start(struct writer *w, const struct consumer *c);
/* Writes a record of its pending messages after *after, and moves that on. Returns false if there
 * are no more. */
bool backup_put_pending(struct writer *w, const struct consumer *c, stream_seq *after);
void backup_put_message(struct writer *w, const struct store_msg *m);
void backup_put_end(struct writer *w, stream_seq last, uint64_t messages);
/* Writes a stream record that has only the time of creation. */
void backup_put_created(struct writer *w, int64_t created_ns);
/* Writes the stream record and the duplicate window. They belong after the messages. */
void backup_put_stream(struct writer *w, const struct stream *s);
/* Writes the histories of the stream's sources, if it has any. They belong after that record. */
void backup_put_histories(struct writer *w, const struct stream *s);
/* Writes a stream record with the time of creation, and pairs of a source's identity and position. */
void backup_put_positions(struct writer *w, int64_t created_ns, struct text pairs);
void backup_put_lost(struct writer *w, const struct backup_lost *lost);
/* Decodes the body of such a record. Returns false if it is malformed. */
bool backup_get_lost(struct reader r, struct backup_lost *out);
/* Writes a record of this kind with a body that the caller has encoded. */
void backup_put_record(struct writer *w, enum backup_kind kind, struct text body);
void backup_put_lapsed(struct writer *w, const struct store_msg *m);
void backup_put_gone(struct writer *w, stream_seq first, const int64_t *seqs, size_t count);
/* Writes the removals that the stream has acknowledged but not completed (bulk.h). */
void backup_removals(const struct stream *s, struct writer *w);
/* Returns whether one of those removals covers the message, which a backup then leaves out. */
bool backup_removed(struct text removals, const struct store_msg *m);
/* Returns whether a sweep that is under way would remove the message, which a backup then leaves
 * out too: a restore does not sweep. */
bool backup_unswept(struct stream *s, const struct store_msg *m);
/* Returns whether a restored stream loses the message by itself: a schedule that fires, or a
 * message that only waits for a mirror or source. */
bool backup_leaves_by_itself(struct stream *s, const struct store_msg *m);
/* Returns whether the consumer stays until a client deletes it. */
bool backup_consumer_lasts(const struct consumer *c);
/* Returns the stream that the nth mirror or source of a stream reads, or NULL. */
struct stream *backup_origin(const struct stream *s, size_t nth);
/* Returns the entry time since which an unfinished restore has made no step. Returns INT64_MAX for
 * a complete stream, and for a restore that may be resumed. */
int64_t backup_restore_idle_since(const struct stream *s);
/* Returns whether the stream is an unfinished restore that waits for BACKUP_SWAP. */
bool backup_restore_staged(const struct stream *s);
/* Returns whether a request with this config may continue the stream's restore. */
bool backup_restore_resumable(const struct stream *s, const struct stream_config *config);
/* Decodes the body of a message record. Returns false if it is malformed. */
bool backup_get_message(struct reader r, struct store_msg *out);
/* Sets *bytes to the size of the record at the start of t, or to 0 if it is incomplete.
 * Errors: E_MALFORMED. */
NODISCARD int backup_record(struct text t, size_t *bytes, uint8_t *kind);
