/* sources.h - the position of a stream's mirror and sources in their origins.
 *
 * A mirror or source is attached to one origin, by stream id, and is then one of that origin's
 * readers: retention.h keeps messages for it. Apply attaches it as soon as both streams exist in
 * one account. The state does not know what accounts export, so an external one is attached by the
 * leader's first copy command. One whose origin is in another domain has, in place of the id, a
 * hash of that origin's identity. Thread: loop, in apply. */
#pragma once

#include "store/base/limits.h"
#include "store/base/reader.h"
#include "store/base/writer.h"
#include "store/state/common/source_history.h"
#include "store/state/config/transform.h"
#include "store/state/consumer/consumer.h"

#define SOURCE_HEADER "Nats-Stream-Source"
#define SOURCE_NAME_BYTES (LIMIT_NAME_BYTES + 16)
#define SOURCE_REMOTE                                                                              \
    UINT32_C(0x80000000) /* Set in such a hash, so that it is the id of no stream. */

/* A mirror or one source. */
struct source_apply {
    struct stream *stream; /* the stream that copies */
    const struct stream_source *config;
    uint32_t origin;         /* id of the stream that seq belongs to; 0: not attached yet */
    stream_seq seq;          /* every message up to here is copied or skipped */
    int64_t active_ns;       /* time of the last copy command; 0: never */
    uint64_t missed;         /* mirror: messages of a recreated origin whose sequences were taken */
    stream_seq missed_upto;  /* the last of those; the origin keeps them for this mirror */
    struct list_node reader; /* in the origin's `readers` */
    struct text consumer;    /* name of the origin's consumer that holds the position, or empty */
    struct text *filters;
    struct transform **transforms; /* an entry is NULL for a filter without a destination */
    size_t filter_count, transform_count;
    struct source_history history;
    struct stream_skipped skipped;
};

/* The position of a source that an update removed, or that a restore found in a message. */
struct source_former {
    uint64_t identity; /* stream_rules_identity; for a restore, a hash of SOURCE_HEADER's fields */
    uint32_t origin;
    stream_seq seq;
    struct source_history history;
};

/* Builds the sources of a new config. The previous config must still be allocated. */
void sources_configure(struct stream *s);
/* Attaches the stream's own mirror or sources after a create or an update. */
void sources_attach_own(struct stream *s);
/* Attaches the mirrors and sources of the account that name this new stream. */
void sources_attach_readers(struct stream *origin);
/* Returns true for an origin that is being restored. Its readers attach when it is complete: a
 * restore may break off and start again, and they would take that for a recreated origin. */
bool source_waits_for(const struct stream *origin);
/* Attaches one of them; does nothing if it is attached to that origin already. */
void source_attach(struct source_apply *source, struct stream *origin);
/* Attaches it to an origin in another domain. If it had another origin, it starts from 0 again. */
void source_attach_remote(struct source_apply *source, uint32_t origin);
/* Records the position that a restored message's SOURCE_HEADER gives. */
void sources_restore(struct stream *s, struct text header_value);
/* Records the position that a backup gives for the source with this stream_rules_identity. */
void sources_restore_position(struct stream *s, uint64_t identity, stream_seq seq);
/* Adds the history to a position that sources_restore_position has recorded. */
void sources_restore_history(struct stream *s, uint64_t identity, struct reader *r);
/* Writes u64 identity and the history for each source and removed source, as a backup has them. */
void sources_put_histories(const struct stream *s, struct writer *w);
/* Returns the nth source that an update has removed, or NULL after the last. */
const struct source_former *sources_former(const struct stream *s, size_t nth);
/* Returns the time that no message up to the source's position exceeds; 0 if it is unknown. */
int64_t sources_copied_until(const struct stream *s, size_t nth);
/* Reports to the stream's origins and readers that it is being deleted. */
void sources_leave(struct stream *s);
void sources_free(struct stream *s);

/* Returns the filter and destination that SOURCE_HEADER shows for this source. */
struct stream_transform source_shown(const struct stream_source *c);
/* Returns the name by which headers tell an external origin from its namesakes in other domains:
 * the stream's name, a colon and the hash of its API prefix, as nats-server writes it. */
struct text source_long_name(const struct stream_source *c, char buffer[SOURCE_NAME_BYTES]);
/* Returns the origin's consumer that the source names, or NULL. */
struct consumer *source_consumer(const struct source_apply *source, const struct stream *origin);
/* Returns the error that stops a source whose consumer is missing or unsuitable, else JS_OK. */
int source_consumer_error(const struct source_apply *source, const struct stream *origin);
/* Returns the subject under which the source passes a message on, or an empty one if its filters
 * don't match. `room` has LIMIT_SUBJECT_BYTES. */
struct text source_maps(const struct source_apply *source, struct text subject, char *room);
/* Returns true if the source has yet to copy this message, or had to skip it. */
bool source_needs(const struct source_apply *source, stream_seq seq, struct text subject);
/* Returns true if the source has certainly copied this message. */
bool source_copied(const struct source_apply *source, stream_seq seq, struct text subject);

/* The part of a stream's row that LEVEL_SOURCES added: for each source u64 missed and u64
 * missed_upto; u32 count of removed sources, and for each u64 identity, u32 origin, u64 seq.
 * From LEVEL_SOURCE_HISTORY on, the history of each source and of each removed one follows. */
void sources_save(const struct stream *s, struct writer *w);
void sources_load(struct stream *s, struct reader *r);
/* Links the stream's sources to their origins once all streams are loaded. */
void sources_link(struct stream *s);
