/* apply_stream.c - streams are made, changed, purged and deleted. */
#include "store/state/stream/apply_stream.h"

#include <inttypes.h>
#include <stdlib.h>

#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/row_access.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_consumer.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/storage_limits.h"
#include "store/upkeep/rewrite.h"

#define ENFORCE_MAX                                                                                \
    8192 /* messages that a lowered limit removes at once; the rest by the clock                   \
          */
#define HISTORY_LISTED 64 /* the most for which the store lists them */

/* ---- rules between streams ---- */

static struct text account_name(const struct account *account)
{
    return account == NULL ? (struct text){0} : account->name;
}

int
apply_stream_overlap(struct apply *a, const struct account *account, const struct stream_config *c)
{
    for (size_t i = 0; account != NULL && i < account->stream_count; i++) {
        const struct stream_config *other = &account->streams[i]->config;
        if (text_equal(other->name, c->name)) continue;
        if (subject_overlap_any(c->subjects, c->subject_count, other->subjects,
                                other->subject_count))
            return apply_refuse(a, JS_STREAM_SUBJECT_OVERLAP);
    }
    return 0;
}

/* ---- create ---- */

/* What consumers end goes in any order. A row that lists its messages says which is the newest when
 * that one went; else it is looked for among all that wait. With one subject it is near. */
uint32_t apply_stream_history(const struct stream_config *c)
{
    bool one = c->subject_count == 1 && subject_is_literal(c->subjects[0]);
    if (c->max_msgs_per_subject <= 0)
        return c->retention == RETENTION_LIMITS || one ? 0 : HISTORY_LISTED;
    return c->max_msgs_per_subject > UINT32_MAX ? UINT32_MAX : (uint32_t)c->max_msgs_per_subject;
}

struct stream *
apply_stream_make(struct state *state, struct text account_name, struct stream_config *config)
{
    struct account *account = state_account(state, account_name);
    if (account == NULL) {
        account = state_account_new(state, state->next_account++, account_name);
        apply_dirty_account(state, account);
    }
    struct stream *s = stream_new(state, account, state->next_stream++, config, state->now_ns);
    stream_seq first = s->config.first_seq > 0 ? s->config.first_seq : 1;
    uint32_t history = apply_stream_history(&s->config);
    s->store = store_stream_new(state->store, account->id, s->id, first, history);
    state_link_stream(state, s);
    sources_attach_own(s);
    apply_dirty_stream(s);
    return s;
}

/* What is another account's isn't known here: NULL, as when it isn't there. */
static struct stream *
origin_of(struct apply *a, struct text account, const struct stream_source *source)
{
    return source->external_count != 0 ? NULL : state_stream(a->state, account, source->name);
}

/* A stream's mirror and sources, and theirs, must not lead back to it, nor bring all of one stream
 * by two ways. Each step goes to a stream not seen yet, so it ends. */
static int
check_cycle(struct apply *a, const struct account *account, const struct stream_config *c)
{
    size_t count = account == NULL ? 0 : account->stream_count, open = 0, done = 0;
    if (c->mirror_count + c->source_count == 0) return 0;
    const struct stream_config **walk = check_alloc((count + 2) * sizeof(struct stream_config *));
    int rc = 0;
    walk[open++] = c;
    while (done < open && rc == 0) {
        const struct stream_config *at = walk[done++];
        const struct stream_source *all = at->mirror_count != 0 ? at->mirror : at->sources;
        for (size_t i = 0; i < at->mirror_count + at->source_count && rc == 0; i++) {
            const struct stream *next = origin_of(a, account_name(account), &all[i]);
            bool seen = next == NULL, bad = false;
            if (all[i].external_count == 0 && text_equal(all[i].name, c->name)) {
                bad = stream_rules_round(c, &all[i]);
                seen = true;
            }
            for (size_t k = 0; k < open && !seen; k++) {
                seen = walk[k] == &next->config;
                bad = seen && k < done && all[i].filter_subject.bytes == 0;
            }
            if (bad) rc = apply_fail(a, JS_STREAM_INVALID_CONFIG, "detected cycle");
            if (!seen && open < count + 2) walk[open++] = &next->config;
        }
    }
    free(walk);
    return rc;
}

/* What a mirror or source would bring must fit. */
static int
check_origins(struct apply *a, const struct account *account, const struct stream_config *c)
{
    const struct stream_source *all = c->mirror_count != 0 ? c->mirror : c->sources;
    for (size_t i = 0; i < c->mirror_count + c->source_count; i++) {
        const struct stream *origin = origin_of(a, account_name(account), &all[i]);
        if (origin == NULL || c->max_msg_size <= 0) continue;
        if (c->max_msg_size >= stream_config_own(&origin->config).max_msg_size) continue;
        return apply_refuse(a, c->mirror_count != 0 ? JS_MIRROR_MAX_MESSAGE_SIZE_TOO_BIG
                                                    : JS_SOURCE_MAX_MESSAGE_SIZE_TOO_BIG);
    }
    return check_cycle(a, account, c);
}

/* Decodes the command's config. A mirror answers direct gets when its origin does. */
static int decode(struct apply *a, const struct command_stream *c, struct stream_config *out)
{
    struct config_error error;
    if (stream_config_decode(c->config, out, &error) != 0) return apply_config_error(a, &error);
    const struct stream *origin = out->mirror_count == 0 ? NULL : origin_of(a, c->account, out->mirror);
    if (origin != NULL && origin->config.allow_direct) out->mirror_direct = true;
    return 0;
}

int apply_stream_open(struct apply *a, const struct stream_config *config)
{
    if (!config->sealed) return 0;
    return apply_fail(a, JS_STREAM_INVALID_CONFIG,
                      "stream configuration for create can not be sealed");
}

int apply_stream_check(struct apply *a,
                       struct text account_name,
                       const struct stream_config *config)
{
    const struct account *account = state_account(a->state, account_name);
    int rc = apply_stream_overlap(a, account, config);
    if (rc == 0) rc = check_origins(a, account, config);
    if (rc == 0) rc = storage_limits_reserve(a, account, NULL, config);
    bool another =
        state_stream(a->state, account_name, config->name) == NULL; /* or a restore ends */
    if (rc == 0 && another && account != NULL && account->limits.max_streams >= 0 &&
        account->stream_count >= (uint64_t)account->limits.max_streams)
        rc = apply_refuse(a, JS_MAXIMUM_STREAMS_LIMIT);
    return rc;
}

/* For the mirror or the sources that start at a time. */
static void need_starts(struct needs *n, struct text account, const struct stream_config *c)
{
    const struct stream_source *all = c->mirror_count != 0 ? c->mirror : c->sources;
    for (size_t i = 0; i < c->mirror_count + c->source_count; i++) {
        struct stream *origin = state_stream(n->state, account, all[i].name);
        if (origin != NULL && all[i].opt_start_time_ns != INT64_MIN && needs_begin(n))
            needs_end(n, store_prepare_time(origin->store, all[i].opt_start_time_ns, n->position));
    }
}

void apply_stream_create_needs(struct needs *n, const struct command_stream *c)
{
    struct stream_config config;
    if (needs_ahead(n) || stream_config_read(c->config, &config) != 0) return;
    need_starts(n, c->account, &config);
    stream_config_free(&config);
}

void apply_stream_create(struct apply *a, struct command_stream *c)
{
    struct stream_config config;
    if (decode(a, c, &config) != 0) return;
    struct stream *s = state_stream(a->state, c->account, config.name);
    if (config.mirror_direct && config.mirror_count == 0) {
        (void)apply_fail(a, JS_STREAM_INVALID_CONFIG,
                         "stream has no mirror but does have mirror direct");
    } else if (s != NULL) {
        a->stream = s->id;
        /* The same request must still match a stream that it created at an earlier level. */
        if (stream_config_own(&s->config).duplicate_window_ns != 0)
            stream_config_default_window(&config);
        if (stream_config_equal(&s->config, &config))
            a->result.stream = s;
        else
            apply_refuse(a, JS_STREAM_NAME_EXISTS);
    } else if (apply_stream_open(a, &config) == 0 &&
               apply_stream_check(a, c->account, &config) == 0) {
        (void)policies_lay_stream(a->state, c->account, &config);
        s = apply_stream_make(a->state, c->account, &config);
        sources_attach_readers(s);
        a->stream = s->id;
        a->result.stream = s;
        a->result.created = true;
        WATCH(a->state, stream_created, s);
    }
    stream_config_free(&config);
}

/* ---- update ---- */

static int check_consumers(struct apply *a, const struct stream *s, const struct stream_config *to)
{
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        struct consumer_config own = consumer_config_own(&c->config);
        bool waits = to->limit_inactive_threshold_ns > 0 &&
                     own.inactive_threshold_ns > to->limit_inactive_threshold_ns;
        bool holds =
            to->limit_max_ack_pending > 0 && own.max_ack_pending > to->limit_max_ack_pending;
        if (waits || holds)
            return apply_fail(a, JS_STREAM_INVALID_CONFIG,
                              "change to limits violates consumers: %.*s", (int)c->name.bytes,
                              c->name.at);
    }
    return 0;
}

static bool lowered_per_subject(const struct stream *s, int64_t was)
{
    int64_t now = s->config.max_msgs_per_subject;
    return now > 0 && (was <= 0 || now < was);
}

void apply_stream_change(struct stream *s, struct stream_config *config)
{
    int64_t per_subject = s->config.max_msgs_per_subject;
    bool was_limits = s->config.retention == RETENTION_LIMITS;
    (void)policies_lay_stream(s->state, s->account, config);
    stream_configure(s, config);
    apply_consumer_lay_policies(s);
    sources_attach_own(s);
    apply_dirty_stream(s);
    bool less = lowered_per_subject(s, per_subject);
    store_stream_history(s->store, apply_stream_history(&s->config));
    apply_publish_enforce(s, ENFORCE_MAX);
    if (less || (was_limits && !list_empty(&s->consumer_list))) bulk_sweep_begin(s, 1);
    apply_clock_refresh(s);
}

static int check_update(struct apply *a, struct stream *s, struct stream_config *to)
{
    struct config_error error;
    if (to->sealed) stream_config_seal(to);
    if (stream_config_update_check(&s->config, to, &error) != 0)
        return apply_config_error(a, &error);
    const struct account *account = s->apply->account;
    int rc = apply_stream_overlap(a, account, to);
    if (rc == 0) rc = check_origins(a, account, to);
    struct stream_config was = stream_config_own(&s->config);
    if (rc == 0 && to->max_bytes != was.max_bytes) rc = storage_limits_reserve(a, account, &was, to);
    return rc == 0 ? check_consumers(a, s, to) : rc;
}

static bool lowered(int64_t limit, uint64_t have)
{
    return limit > 0 && have > (uint64_t)limit;
}

void apply_stream_update_needs(struct needs *n, const struct command_stream *c)
{
    struct stream_config to;
    if (needs_ahead(n) || stream_config_read(c->config, &to) != 0) return;
    struct stream *s = state_stream(n->state, c->account, to.name);
    if (s != NULL) {
        (void)policies_lay_stream(n->state, c->account, &to);
        struct store_counts counts = stream_counts(s);
        if (lowered(to.max_msgs, counts.msgs) || lowered(to.max_bytes, counts.bytes) ||
            to.max_msgs_per_subject != s->config.max_msgs_per_subject ||
            to.retention != s->config.retention)
            needs_removal(n, s, (struct store_span){0, UINT64_MAX});
        if (needs_begin(n)) needs_end(n, store_prepare_counts(s->store, n->position));
        need_starts(n, c->account, &to);
    }
    stream_config_free(&to);
}

void apply_stream_update(struct apply *a, struct command_stream *c)
{
    struct stream_config config;
    if (decode(a, c, &config) != 0) return;
    struct stream *s = state_stream(a->state, c->account, config.name);
    if (s == NULL) {
        apply_refuse(a, JS_STREAM_NOT_FOUND);
    } else if (s->apply->restoring) { /* what is put in place when all is there was given before */
        (void)apply_fail(a, JS_STREAM_RESTORE, "the stream is being restored");
    } else if (check_update(a, s, &config) == 0) {
        a->stream = s->id;
        bool was_limits = s->config.retention == RETENTION_LIMITS;
        if (config.allow_msg_ttl && !s->config.allow_msg_ttl && stream_counts(s).msgs != 0 &&
            state_level(a->state) >= LEVEL_LATE_TTLS)
            s->apply->ttls_unread = (struct store_span){1, stream_counts(s).last + 1};
        apply_stream_change(s, &config);
        /* A repeated update starts no work, but waits for that of the first one too. */
        if (stream_settling(s)) a->state->deferred = true;
        /* Not in apply_stream_change: a backup without consumers keeps its messages. */
        if (was_limits && s->config.retention == RETENTION_INTEREST &&
            list_empty(&s->consumer_list) && state_level(a->state) >= LEVEL_RETENTION)
            bulk_sweep_begin(s, 1);
        a->result.stream = s;
        WATCH(a->state, stream_updated, s);
    }
    stream_config_free(&config);
}

/* ---- policies ---- */

bool apply_stream_lay_policies(struct stream *s)
{
    if (s->apply->restoring || !policies_lay_stream(s->state, s->account, &s->config)) return false;
    stream_derive_checks(s);
    store_stream_history(s->store, apply_stream_history(&s->config));
    return true;
}

/* It removes no message: each stream does that as bulk work. So the order of the streams decides no
 * outcome. */
void apply_stream_policies(struct apply *a, struct command_policies *c)
{
    struct stream *s = NULL;
    if (!policies_vote(a->state, c)) return;
    for (size_t at = 0; (s = map_next(&a->state->streams, &at)) != NULL;) {
        int64_t per_subject = s->config.max_msgs_per_subject;
        if (apply_stream_lay_policies(s)) {
            if (lowered_per_subject(s, per_subject)) bulk_sweep_request(s, 1);
            apply_clock_due(s, apply_clock_age(a->state));
            WATCH(a->state, stream_updated, s);
        }
        apply_consumer_lay_policies(s);
    }
    a->result.seq = a->state->policies.set.digest;
    a->result.count = 1;
}

/* ---- delete ---- */

void apply_stream_drop(struct state *state, struct stream *s)
{
    for (struct consumer *c; (c = consumer_after(s, NULL)) != NULL;)
        apply_consumer_drop(state, c);
    sources_leave(s);
    WATCH(state, stream_deleted, s);
    while (!list_empty(&s->locals)) /* their owner has let go of them by now, or they are its own */
        list_pop_front(&s->locals);
    apply_counted(s, s->apply->account->counted ? stream_counts(s).bytes : 0, 0);
    rows_drop_stream(s);
    if (state->cursor.of == s->store) store_cursor_close(&state->cursor);
    store_stream_delete(s->store);
    state_unlink_stream(state, s);
    stream_free(s);
}

void apply_stream_delete(struct apply *a, struct command_stream_delete *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) return;
    WATCH(a->state, removing, s, &(struct state_removal){.kind = REMOVAL_DELETE});
    apply_stream_drop(a->state, s);
}

void apply_stream_msg_delete_needs(struct needs *n, const struct command_msg_delete *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    if (s == NULL || !needs_ahead(n)) return;
    needs_ready(n, store_ready_remove(s->store, c->seq));
    if (c->redrive.bytes != 0) needs_ready(n, store_ready_get(s->store, c->seq));
    for (struct consumer *each = NULL; (each = consumer_after(s, each)) != NULL;) {
        needs_pending_page(n, each, c->seq);
    }
}

static bool delete_message(struct stream *s, const struct command_msg_delete *c)
{
    if (c->erase && state_level(s->state) >= LEVEL_ERASE && store_has(s->store, c->seq)) {
        /* A copy from a source leaves the last id as it is, so it may be an earlier message's. */
        if (c->seq == stream_counts(s).last || s->apply->source_count != 0)
            apply_publish_erase_id(s);
        rewrite_erase(s->store, c->seq);
    }
    return apply_remove(s, c->seq, NULL);
}

void apply_stream_msg_delete(struct apply *a, struct command_msg_delete *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) return;
    a->result.seq = c->seq;
    if (s->config.sealed) {
        apply_refuse(a, JS_STREAM_SEALED);
    } else if (s->config.deny_delete) {
        (void)apply_fail(a, JS_STREAM_MSG_DELETE_FAILED, "message delete not permitted");
    } else if (c->redrive.bytes != 0) {
        dead_letters_redrive(a, s, c);
    } else if (delete_message(s, c)) {
        a->result.count = 1;
    } else {
        (void)apply_fail(a, JS_SEQUENCE_NOT_FOUND, "%" PRIu64, c->seq);
    }
}
