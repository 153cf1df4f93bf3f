/* stream.h - one stream: config, messages, consumers, dedup window. Changed by apply only. */
#pragma once

#include "store/base/arena.h"
#include "store/base/json_out.h"
#include "store/base/list.h"
#include "store/base/map.h"
#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/store.h"

enum stream_retention { RETENTION_LIMITS, RETENTION_INTEREST, RETENTION_WORKQUEUE };
enum stream_discard { DISCARD_OLD, DISCARD_NEW };
enum stream_storage { STORAGE_FILE, STORAGE_MEMORY };

/* dest empty: src is only a filter. */
struct stream_transform {
    struct text src, dest;
};
struct stream_republish {
    struct text src, dest;
    bool headers_only;
};
/* Where a stream of another account or domain is asked for: before `CONSUMER.CREATE.`, and before
 * the subjects of its messages. Who proposes copies knows which account that is. */
struct stream_external {
    struct text api, deliver;
};
/* Another stream whose messages come here: the mirrored one, or one of several sources. */
struct stream_source {
    struct text name, filter_subject;
    uint64_t opt_start_seq;
    int64_t opt_start_time_ns; /* INT64_MIN: not set */
    struct text opt_start_time_text; /* The same time, in the zone that the client gave. */
    struct stream_transform *transforms;
    size_t transform_count;
    struct stream_external *external;
    size_t external_count; /* 0 or 1 */
    struct text consumer; /* JSON: name and deliver_subject of a consumer that keeps the place */
};

/* The client's values of the members that policies have replaced (config/policy.h). */
struct config_laid {
    uint64_t digest; /* Of the policy_choice. */
    int64_t own[8];
    uint16_t at[8]; /* Their offsets in the config. */
    uint8_t count;
};
/* Puts the client's values back into the config that contains `laid`. */
void config_laid_lift(struct config_laid *laid, void *config);

/* The part of a stream or consumer config that is not in its JSON. */
struct config_decoded {
    struct config_laid laid;
    struct arena arena; /* Owns the texts and lists. */
    uint64_t given;     /* The members that the JSON had (json_in_result). */
};
enum config_origin {
    CONFIG_STORED,  /* A log entry, a row or a backup. */
    CONFIG_LENIENT, /* A request, whose names may be in any case. */
    CONFIG_STRICT,  /* A request in which an unknown member is an error. */
};

/* JetStream's StreamConfig, section 6.1 of the protocol reference; stream_fields.c holds its table.
 * All text is owned by the config (one arena). -1: unlimited where JetStream says so. */
struct stream_config {
    struct text name, description;
    struct text *subjects;
    size_t subject_count;
    int retention, discard, storage; /* enums above */
    int persist_mode;                /* 0 default, 1 async: kept and shown, all is durable */
    int64_t max_consumers, max_msgs, max_bytes, max_age_ns, max_msgs_per_subject, max_msg_size;
    int64_t num_replicas, duplicate_window_ns, subject_delete_marker_ttl_ns;
    uint64_t first_seq;
    struct text compression; /* "none" or "s2": kept and shown; how bytes lie on disk is ours */
    bool no_ack, allow_direct, mirror_direct, discard_new_per_subject, sealed, deny_delete,
        deny_purge;
    bool allow_rollup_hdrs, allow_msg_ttl, allow_atomic, allow_msg_counter, allow_msg_schedules,
        allow_batched;
    int64_t limit_inactive_threshold_ns, limit_max_ack_pending; /* consumer_limits */
    struct text metadata, placement;                            /* JSON as given, "" when absent */
    struct stream_transform *transform; /* subject_transform; count 0 or 1, also below */
    struct stream_republish *republish;
    struct stream_source *mirror, *sources;
    size_t transform_count, republish_count, mirror_count, source_count;
    int64_t delete_marker_age_ns; /* From the metadata (setting_keys.h); 0 to keep markers. */
    bool owned_keys;              /* The same; see broker/js/stream/key_owner.h. */
    struct text pedantic; /* JSON. A request has it beside the settings; it is not stored. */
    struct config_decoded decoded;
};

struct stream {
    struct state *state;
    uint32_t id, account_id;
    struct text account; /* name */
    struct stream_config config;
    int64_t created_ns;
    struct store_stream *store;
    struct map consumers;      /* replicated ones, by name */
    struct list consumer_list; /* the same in creation order (struct consumer.in_stream) */
    struct list locals;        /* consumers of this node only (broker/js/consumer/local_consumer.c) */
    uint64_t duplicates;       /* publishes suppressed, counted since this replica started */
    void *engine;              /* the watcher's */
    uint64_t published;        /* publishes applied since it was loaded, whatever came of them */
    /* apply's own below */
    struct stream_apply *apply;
};

/* The messages that were too large for a mirror or source. Each replica counts them since it
 * started; they are no part of the state. */
struct stream_skipped {
    uint64_t count;
    stream_seq last; /* The last one's sequence in the origin. */
    int64_t last_ns; /* The entry time at which it was skipped. */
};

/* How far what it copies from others has come. */
struct stream_source_info {
    struct stream_skipped skipped;
    const struct stream_source *config;
    bool found; /* there is a stream of that name */
    bool attached; /* The origin knows this reader, and keeps messages for it. */
    bool due;   /* a copy command has work to do */
    bool recreated; /* the origin reuses sequences that this mirror has already */
    int error;      /* enum js_error: why the consumer that the source names can't be used */
    uint64_t lag, missed; /* missed: messages that a mirror skipped because of `recreated` */
    stream_seq position; /* The last sequence of the origin that was copied or passed over. */
    int64_t active_ns; /* when something was copied last; 0: never */
};
size_t stream_source_count(const struct stream *s); /* mirror and sources */
/* origin: the stream that it comes from, if there is one. */
struct stream_source_info
stream_source_info(const struct stream *s, size_t i, const struct stream *origin);

struct stream_position {
    uint32_t origin; /* As in struct source_apply. */
    stream_seq seq;
};
/* Returns how far the mirror or source has copied. */
struct stream_position stream_source_position(const struct stream *s, size_t i);

/* Reads nothing from disk, and leaves first_ns 0. */
struct store_counts stream_counts(const struct stream *s);
/* Returns the number of the last recorded removal that is complete (bulk.h). */
uint64_t stream_removals_completed(const struct stream *s);
/* Returns whether messages are still being removed in the background. */
bool stream_settling(struct stream *s);
/* Comes back from a backup, and isn't complete. */
bool stream_restoring(const struct stream *s);
struct consumer *stream_consumer(const struct stream *s, struct text name);
/* True when this literal subject is one of the stream's. */
bool stream_captures(const struct stream *s, struct text subject);

struct account;
/* Takes the config. store is set by the caller. */
struct stream *stream_new(struct state *state,
                          struct account *account,
                          uint32_t id,
                          struct stream_config *config,
                          int64_t created_ns);
void stream_free(struct stream *s);
/* Takes the config; works out what a publish must check. */
void stream_configure(struct stream *s, struct stream_config *config);
/* Works that out again, after policies have changed the config's limits. */
void stream_derive_checks(struct stream *s);

/* ---- config (stream_fields.c) ---- */
struct config_error {
    int code;         /* enum js_error */
    char detail[512]; /* what stands in the code's text for %s (js_errors_text) */
};
/* The two steps of stream_config_decode, for a caller that needs the values as they were given. The
 * caller frees the config, also after an error. */
NODISCARD int stream_config_parse(struct text json,
                                  enum config_origin origin,
                                  struct stream_config *out,
                                  struct config_error *error);
NODISCARD int stream_config_complete(struct stream_config *c, struct config_error *error);
/* Returns whether the JSON had this member, with another value than null. */
bool stream_config_given(const struct stream_config *c, const char *member);
/* From a client's JSON, with defaults set and validated alone (not against other streams). On
 * error: rc E_INVAL and the protocol's own error. Owner of the result: the caller
 * (stream_config_free). */
NODISCARD int
stream_config_decode(struct text json, struct stream_config *out, struct config_error *error);
/* What stream_config_encode wrote, as it is: no defaults, no rules, which may have changed since.
 */
NODISCARD int stream_config_read(struct text json, struct stream_config *out);
/* Returns the config without the policies, as its client gave it. The copy borrows all texts. The
 * functions that encode, show and compare configs use it. */
struct stream_config stream_config_own(const struct stream_config *c);
/* JSON in JetStream's member order; what is absent there is absent here. */
void stream_config_encode(const struct stream_config *c, struct json_out *j, const char *key);
/* The same as servers since 2.11 show it: with `_nats.*` keys in the metadata. */
void stream_config_show(const struct stream_config *c,
                        struct json_out *j,
                        const char *key,
                        const char *version,
                        int level);
/* Gives a stream with subjects but no duplicate window the default window. Decoding does that
 * unless the stream has sources; before feature level 4 those streams got the window too. */
void stream_config_default_window(struct stream_config *c);
/* Returns the TTL that a message gets instead of its own, or 0 if it keeps that. A message lives at
 * least as long as a delete marker: one that expired beside an older marker would leave none, and a
 * watcher would miss its end. With one message per subject there is no older marker. */
int64_t stream_config_longer_ttl(const struct stream_config *c, int64_t ttl_ns);
/* What sealing implies; for an update whose config is sealed, before anything compares it. */
void stream_config_seal(struct stream_config *c);
bool stream_config_equal(const struct stream_config *a, const struct stream_config *b);
/* May `from` become `to`? E_INVAL with the protocol's text. */
NODISCARD int stream_config_update_check(const struct stream_config *from,
                                         const struct stream_config *to,
                                         struct config_error *error);
void stream_config_free(struct stream_config *c);
