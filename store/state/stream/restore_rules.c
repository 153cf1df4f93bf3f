#include "store/state/stream/restore_rules.h"

#include <inttypes.h>
#include <stdlib.h>

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/config/fields.h"
#include "store/state/config/stream_rules.h"
#include "store/state/paged/pending.h"
#include "store/state/stream/apply_consumer.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_stream.h"
#include "store/state/stream/storage_limits.h"

/* nats-server limits the keys and values to 128 KiB, which their JSON can exceed several times. */
#define METADATA_BYTES_MAX MIB(1)
#define FILTERS_MAX 65536
#define SAMPLING_BYTES_MAX 64

bool restore_rules_as_stored(const struct state *s)
{
    return state_level(s) >= LEVEL_RESTORE_AS_STORED;
}

/* Returns true if a restore must also pass the rules for creating streams and consumers. */
static bool create_rules(const struct state *s)
{
    return !restore_rules_as_stored(s) || BUG(RESTORE_CREATE_RULES);
}

/* ---- configs ----
 * The usual rules see the config without the settings that they would refuse wrongly. Those are put
 * back afterwards. */

int restore_rules_decode_stream(struct text json,
                                struct stream_config *out,
                                struct config_error *error)
{
    int rc = stream_config_parse(json, CONFIG_STORED, out, error);
    const struct stream_config given = *out;
    if (out->metadata.bytes <= METADATA_BYTES_MAX) out->metadata = TEXT("");
    /* Sealing sets `discard: new`, also for counters and schedules, which forbid it. */
    if (out->sealed) out->discard = DISCARD_OLD;
    if (out->sealed) out->discard_new_per_subject = false;
    if (rc == 0) rc = stream_config_complete(out, error);
    out->metadata = given.metadata;
    out->discard_new_per_subject = given.discard_new_per_subject;
    if (out->sealed) stream_config_seal(out);
    if (rc != 0) stream_config_free(out);
    return rc;
}

static bool filters_valid(const struct consumer_config *c)
{
    for (size_t i = 0; i < c->filter_subject_count; i++) {
        if (!fields_subject_valid(c->filter_subjects[i])) return false;
    }
    return c->filter_subject_count <= FILTERS_MAX;
}

/* nats-server allows more filters and metadata than Gannet, and sampling above 100 %. */
int restore_rules_decode_consumer(struct text json,
                                  struct consumer_config *out,
                                  struct config_error *error)
{
    int rc = consumer_config_parse(json, CONFIG_STORED, out, error);
    const struct consumer_config given = *out;
    if (out->metadata.bytes <= METADATA_BYTES_MAX) out->metadata = TEXT("");
    if (out->sample_freq.bytes <= SAMPLING_BYTES_MAX) out->sample_freq = TEXT("");
    if (out->filter_subject_count > FIELDS_OVERLAPPING_MAX && filters_valid(out))
        out->filter_count = 1;
    if (rc == 0) rc = consumer_config_complete(out, NULL, error);
    out->metadata = given.metadata;
    out->sample_freq = given.sample_freq;
    out->filter_count = given.filter_count;
    if (rc != 0) consumer_config_free(out);
    return rc;
}

/* ---- messages ---- */

/* Before LEVEL_BOUNDS a stream could pass LIMIT_SEQUENCE. */
stream_seq restore_rules_seq_end(const struct state *s)
{
    return create_rules(s) ? INT64_MAX : UINT64_MAX / 4 * 3;
}

/* The subject goes to subscribers as it is, so it must be one word of the protocol. A client can
 * publish to any such word. */
static bool subject_sound(const struct state *s, struct text subject)
{
    for (size_t i = 0; i < subject.bytes; i++) {
        char c = subject.at[i];
        if (c == ' ' || c == '\t' || c == '\n') return false;
        if ((c == '\r' || c == '\f' || c == '\0') && create_rules(s)) return false;
    }
    size_t most = state_level(s) >= LEVEL_BOUNDS ? LIMIT_STORED_SUBJECT_BYTES : LIMIT_SUBJECT_BYTES;
    return subject.bytes != 0 && subject.bytes <= most;
}

bool restore_rules_message(const struct state *s, const struct store_msg *m, stream_seq last)
{
    if (m->header.bytes > LIMIT_HEADER_BYTES || m->body.bytes > LIMIT_PAYLOAD_BYTES) return false;
    return m->seq > last && m->seq < restore_rules_seq_end(s) && m->time_ns > 0 &&
           subject_sound(s, m->subject);
}

/* Returns true if the stream would be larger than any that its account may create. */
static bool above_stream_limit(const struct stream *s, const struct store_msg *m)
{
    const struct account_limits *l = &s->apply->account->limits;
    bool memory = s->config.storage == STORAGE_MEMORY;
    int64_t most = memory ? l->memory_max_stream_bytes : l->storage_max_stream_bytes;
    if (!l->max_bytes_required || most <= 0 || !restore_rules_as_stored(s->state)) return false;
    return store_stream_bytes(s->store) + store_msg_bytes(m) > (uint64_t)most;
}

int restore_rules_admit_message(struct apply *a, struct stream *s, const struct store_msg *m)
{
    bool limited = (s->apply->restore_flags & RESTORE_SAME_LIMITS) == 0;
    if (limited && above_stream_limit(s, m))
        return apply_refuse(a, JS_STREAM_MAX_STREAM_BYTES_EXCEEDED);
    if ((s->apply->checks & CHECK_ACCOUNT) == 0) return 0;
    const struct command_publish c = {.subject = m->subject, .header = m->header, .body = m->body};
    if (limited) return apply_publish_sizes(a, s, &c, &(struct publish_ahead){0});
    if (!storage_limits_full(s, store_msg_bytes(m))) return 0;
    return apply_refuse(a, JS_INSUFFICIENT_RESOURCES);
}

/* ---- consumers ---- */

/* The config is not checked against its stream, which may have changed since. */
static bool config_sound(const struct consumer *c)
{
    const struct state *s = c->stream->state;
    struct consumer_config config;
    struct config_error error;
    struct writer w = {0};
    fields_write(&fields_of_consumer, &c->config, &w);
    int rc = create_rules(s) ? consumer_config_decode(writer_all(&w), NULL, &config, &error)
                             : restore_rules_decode_consumer(writer_all(&w), &config, &error);
    if (rc == 0) consumer_config_free(&config);
    writer_free(&w);
    return rc == 0 && (!create_rules(s) || consumer_config_level(&c->config) <= state_level(s));
}

bool restore_rules_pending(const struct consumer *c, const struct consumer_pending *p)
{
    if (p->sseq > c->delivered.sseq || p->cseq > c->delivered.cseq) return false;
    if (p->first_cseq == 0 || p->first_cseq > p->cseq || p->time_ns < 0) return false;
    return !pending_find(&c->given_up, p->sseq, NULL);
}

/* Numbers that contradict each other would trip checks later. */
bool restore_rules_consumer(const struct consumer *c)
{
    if (!fields_name_valid(c->name) || c->name.bytes > LIMIT_NAME_BYTES) return false;
    stream_seq end = restore_rules_seq_end(c->stream->state);
    if (c->delivered.sseq >= end || c->delivered.cseq >= end) return false;
    if (c->ack_floor.sseq > c->delivered.sseq || c->ack_floor.cseq > c->delivered.cseq)
        return false;
    PENDING_FOREACH (p, &c->pending) {
        if (!restore_rules_pending(c, p)) return false;
    }
    PENDING_FOREACH (run, &c->given_up) {
        if (run->cseq > c->delivered.cseq || run->more > c->delivered.cseq - run->cseq)
            return false;
    }
    return config_sound(c);
}

int restore_rules_admit_consumers(struct apply *a,
                                  const struct stream *s,
                                  const struct stream_config *config)
{
    int64_t most = s->apply->account->limits.max_consumers;
    if ((s->apply->restore_flags & RESTORE_SAME_LIMITS) != 0) most = -1;
    if (most >= 0 && s->consumers.count > 0 && apply_consumer_counted(s) > (uint64_t)most)
        return apply_refuse(a, JS_MAXIMUM_CONSUMERS_LIMIT);
    if (!create_rules(a->state)) return 0;
    if (config->max_consumers > 0 && apply_consumer_counted(s) > (uint64_t)config->max_consumers)
        return apply_refuse(a, JS_MAXIMUM_CONSUMERS_LIMIT);
    if (config->retention != RETENTION_WORKQUEUE) return 0;
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (apply_consumer_unique(a, s, &c->config, c) != 0) return E_INVAL;
    }
    return 0;
}

int restore_rules_admit_consumer(struct apply *a, const struct consumer *c)
{
    const struct stream *s = c->stream;
    if (!restore_rules_as_stored(a->state)) return 0;
    int64_t most = s->apply->account->limits.max_ack_pending;
    bool limited = (s->apply->restore_flags & RESTORE_SAME_LIMITS) == 0;
    if (limited && most > 0 && c->config.max_ack_pending > most)
        return apply_fail(a, JS_CONSUMER_MAX_PENDING_ACK_EXCESS, "%" PRId64, most);
    return restore_rules_admit_consumers(a, s, &s->config);
}

/* ---- streams ---- */

/* Returns true if the stream would copy its own messages. The stream that closes a cycle is created
 * only if it stops the messages (stream_rules_round). But a restore may bring the streams back in
 * any order, so here it is enough that any one of them does. */
static bool copies_itself(struct state *state, struct text account, const struct stream_config *c)
{
    size_t most = state_stream_count(state, account) + 1;
    const struct stream_config **found =
        (const struct stream_config **)check_alloc(most * sizeof(struct stream_config *));
    size_t count = 0;
    bool round = false;
    struct map seen = {0};
    found[count++] = c;
    for (size_t at = 0; at < count && !round; at++) {
        const struct stream_config *reader = found[at];
        const struct stream_source *all =
            reader->mirror_count != 0 ? reader->mirror : reader->sources;
        for (size_t i = 0; i < reader->mirror_count + reader->source_count && !round; i++) {
            if (all[i].external_count != 0) continue;
            if (text_equal(all[i].name, c->name)) {
                round = stream_rules_round(c, &all[i]);
                continue;
            }
            struct stream *origin = state_stream(state, account, all[i].name);
            if (origin == NULL || map_get_u64(&seen, origin->id) != NULL ||
                !stream_rules_round(&origin->config, &all[i]))
                continue;
            map_put_u64(&seen, origin->id, origin);
            found[count++] = &origin->config;
        }
    }
    map_free(&seen);
    free((void *)found);
    return round;
}

/* A stream without max_bytes reserves nothing. It may have existed before the others reserved all
 * the storage, so it only needs the account to have some of its kind. */
static int
admit_to_limits(struct apply *a, const struct account *account, const struct stream_config *config)
{
    static const struct stream_config unreserved;
    if (account == NULL) return storage_limits_reserve(a, NULL, &unreserved, config);
    const struct account_limits *l = &account->limits;
    bool none = (config->storage == STORAGE_MEMORY ? l->max_memory : l->max_storage) == 0;
    bool begun = state_stream(a->state, account->name, config->name) != NULL;
    if (!begun && l->max_streams >= 0 && account->stream_count >= (uint64_t)l->max_streams)
        return apply_refuse(a, JS_MAXIMUM_STREAMS_LIMIT);
    return storage_limits_reserve(a, account, none ? NULL : &unreserved, config);
}

int restore_rules_admit_stream(struct apply *a,
                               struct text account,
                               const struct stream_config *config,
                               uint8_t flags)
{
    if (state_level(a->state) < LEVEL_RESTORE && apply_stream_open(a, config) != 0) return E_INVAL;
    if (create_rules(a->state)) return apply_stream_check(a, account, config);
    const struct account *limits = state_account(a->state, account);
    if (apply_stream_overlap(a, limits, config) != 0) return E_INVAL;
    if (copies_itself(a->state, account, config))
        return apply_fail(a, JS_STREAM_INVALID_CONFIG, "detected cycle");
    return admit_to_limits(a, (flags & RESTORE_SAME_LIMITS) != 0 ? NULL : limits, config);
}
