/* statusz.c - /statusz: all that the status page and `gannet doctor` show.
 *
 * The answer is small whatever the number of streams and consumers: the survey keeps the ids of the
 * most urgent ones, and only those are written. The parameter `match` selects them by name. */
#include <stdlib.h>

#include "broker/front/front.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/policy_report.h"
#include "broker/monitor/status/registry.h"
#include "broker/monitor/status/survey.h"

#define LISTED_MAX 50 /* Streams, and consumers, in one answer. */

/* A candidate for a list. Lists are sorted by state, then backlog, then size. */
struct listed {
    uint32_t id;
    enum checks_state state; /* A stream has the state of its most urgent consumer. */
    bool unlimited;
    uint64_t backlog; /* Messages that wait; for a stream the most of any consumer. */
    uint64_t size;
};
struct ranking {
    struct listed top[LISTED_MAX];
    size_t count;
    uint64_t offered;
};

enum statusz_phase { PHASE_SURVEY, PHASE_ACCOUNTS, PHASE_SERVICES };

struct statusz {
    struct answer_rest rest;
    struct monitor *m;
    enum statusz_phase phase;
    struct text match;
    struct survey survey;
    struct listed stream; /* The stream whose consumers are being surveyed; id 0: none. */
    bool stream_matches;
    struct ranking streams, consumers;
    struct account *account; /* The account whose registry is written. */
    struct registry registry;
};

/* ---- choosing streams and consumers ---- */

static bool outranks(const struct listed *a, const struct listed *b)
{
    if (a->state != b->state) return a->state > b->state;
    if (a->unlimited != b->unlimited) return a->unlimited;
    if (a->backlog != b->backlog) return a->backlog > b->backlog;
    return a->size > b->size;
}

static void offer(struct ranking *r, const struct listed *candidate)
{
    size_t place = r->count;
    r->offered++;
    while (place > 0 && outranks(candidate, &r->top[place - 1])) {
        place--;
    }
    if (place == LISTED_MAX) return;
    if (r->count < LISTED_MAX) r->count++;
    memmove(&r->top[place + 1], &r->top[place], (r->count - 1 - place) * sizeof r->top[0]);
    r->top[place] = *candidate;
}

static bool matches(const struct statusz *z, struct text name)
{
    return z->match.bytes == 0 || memmem(name.at, name.bytes, z->match.at, z->match.bytes) != NULL;
}

static void rank_consumer(struct statusz *z, const struct survey_item *item)
{
    const struct consumer *c = item->consumer;
    const struct listed listed = {.id = c->id,
                                  .state = item->state,
                                  .backlog = consumer_backlog(c),
                                  .size = c->pending.count};
    if (z->stream_matches || matches(z, c->name)) offer(&z->consumers, &listed);
    if (listed.state == CHECKS_PAUSED) return;
    if (listed.state > z->stream.state) z->stream.state = listed.state;
    if (listed.backlog > z->stream.backlog) z->stream.backlog = listed.backlog;
}

/* Returns false when the survey is complete. */
static bool survey_one(struct statusz *z)
{
    struct survey_item item;
    bool more = survey_next(&z->survey, &item);
    if (item.consumer != NULL) {
        rank_consumer(z, &item);
        return true;
    }
    if (z->stream_matches) offer(&z->streams, &z->stream);
    z->stream_matches = item.stream != NULL && matches(z, item.stream->config.name);
    if (item.stream != NULL) {
        z->stream = (struct listed){
            .id = item.stream->id, .unlimited = item.unlimited, .size = item.counts.bytes};
    }
    return more;
}

/* ---- the cluster ---- */

static void write_node(const struct roster_node *n, struct json_out *j)
{
    static const struct {
        enum vital vital;
        const char *key;
    } shown[] = {
        {VITAL_SYNC_NS, "sync_ns"},
        {VITAL_DEFERRED_SYNC_NS, "deferred_sync_ns"},
        {VITAL_DISK_BYTES, "disk_bytes"},
        {VITAL_DISK_FREE_BYTES, "disk_free"},
        {VITAL_MEMORY_BYTES, "budget_used"},
        {VITAL_BUDGET_BYTES, "budget_bytes"},
        {VITAL_CONNECTIONS, "connections"},
        {VITAL_LAG_NS, "lag_ns"},
        {VITAL_FRONTS, "fronts"},
    };
    static const char *const states[ENCRYPTION_STATES] = {[ENCRYPTION_OFF] = "off",
                                                          [ENCRYPTION_STARTING] = "encrypting",
                                                          [ENCRYPTION_CHANGING] = "changing key",
                                                          [ENCRYPTION_ON] = "on",
                                                          [ENCRYPTION_STOPPING] = "decrypting"};
    uint64_t encryption = n->figures == NULL ? ENCRYPTION_UNKNOWN : n->figures[VITAL_ENCRYPTION];
    json_out_object(j, NULL);
    json_out_string(j, "name", n->name);
    json_out_string(j, "role", roster_role_name(n->role));
    json_out_bool(j, "up", n->up);
    json_out_bool(j, "current", n->current);
    json_out_u64(j, "lag", n->lag);
    if (n->role == ROSTER_REMOTE) json_out_u64(j, "remote_lag_ns", n->remote_lag_ns);
    json_out_string(j, "version", n->version);
    if (n->level != 0) json_out_u64(j, "feature_level", n->level);
    if (encryption != ENCRYPTION_UNKNOWN && encryption < ENCRYPTION_STATES)
        json_out_string(j, "encryption", states[encryption]);
    for (size_t i = 0; n->figures != NULL && i < ARRAY_COUNT(shown); i++) {
        json_out_u64(j, shown[i].key, n->figures[shown[i].vital]);
    }
    json_out_object_end(j);
}

static void write_history(const struct monitor *m, struct json_out *j)
{
    struct report_sample samples[REPORTS_HISTORY];
    size_t count = reports_history(m->reports, samples);
    json_out_array(j, "history");
    for (size_t i = 0; i < count; i++) {
        json_out_object(j, NULL);
        json_out_u64(j, "in_rate", samples[i].in_rate);
        json_out_u64(j, "out_rate", samples[i].out_rate);
        json_out_u64(j, "sync_ns", samples[i].sync_ns);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static void write_totals(const struct statusz *z, struct json_out *j)
{
    json_out_object(j, "totals");
    json_out_u64(j, "streams", z->survey.totals.streams);
    json_out_u64(j, "consumers", z->survey.totals.consumers);
    json_out_u64(j, "messages", z->survey.totals.msgs);
    json_out_u64(j, "bytes", z->survey.totals.bytes);
    json_out_u64(j, "streams_matching", z->streams.offered);
    json_out_u64(j, "consumers_matching", z->consumers.offered);
    json_out_object_end(j);
}

static void write_cluster(struct statusz *z, struct json_out *j)
{
    struct monitor *m = z->m;
    struct roster roster;
    roster_read(m, &roster);
    survey_finish(&z->survey, m, &roster);
    findings_write(&z->survey.findings, j);
    json_out_string(j, "server_name", m->o->server_name);
    if (m->o->cluster_name != NULL) json_out_string(j, "cluster", m->o->cluster_name);
    if (z->survey.state != NULL) json_out_u64(j, "feature_level", state_level(z->survey.state));
    json_out_time(j, "now", env_wall_ns(m->env));
    uint64_t backup_s = roster.self->figures[VITAL_BACKUP_S];
    if (backup_s != 0) json_out_time(j, "last_backup", (int64_t)(backup_s * NS_PER_S));
    json_out_array(j, "nodes");
    for (size_t i = 0; i < roster.count; i++) {
        write_node(&roster.nodes[i], j);
    }
    json_out_array_end(j);
    front_describe(m->front, "", j);
    policy_report_rules(m, &roster, j);
    policy_report_suggestions(m, j);
    write_history(m, j);
    write_totals(z, j);
    json_out_array(j, "endpoints");
    for (size_t i = 0; i < m->row_count; i++) {
        if (monitor_serves(m, &m->rows[i])) json_out_string(j, NULL, m->rows[i].path);
    }
    json_out_array_end(j);
}

/* ---- the lists ---- */

static void write_state(const struct listed *listed, struct json_out *j)
{
    static const char *const names[] = {
        [CHECKS_OK] = "ok",           [CHECKS_PAUSED] = "paused",
        [CHECKS_BACKLOG] = "backlog", [CHECKS_UNATTENDED] = "unattended",
        [CHECKS_BLOCKED] = "blocked", [CHECKS_DEAD_LETTERS] = "dead_letters",
        [CHECKS_FAILING] = "failing",
    };
    json_out_string(j, "state", names[listed->state]);
    json_out_u64(j, "backlog", listed->backlog);
}

static void write_stream(struct state *state, const struct listed *listed, struct json_out *j)
{
    const struct stream *s = state_stream_by_id(state, listed->id);
    if (s == NULL) return;
    struct store_counts counts = store_stream_totals(s->store);
    json_out_object(j, NULL);
    json_out_text(j, "account", s->account);
    json_out_text(j, "name", s->config.name);
    json_out_text(j, "description", s->config.description);
    write_state(listed, j);
    json_out_bool(j, "unlimited", listed->unlimited);
    json_out_u64(j, "messages", counts.msgs);
    json_out_u64(j, "bytes", counts.bytes);
    json_out_u64(j, "consumers", peer_consumers_total(s));
    policy_report_asset(s, NULL, j);
    json_out_object_end(j);
}

static void write_consumer(struct state *state, const struct listed *listed, struct json_out *j)
{
    const struct consumer *c = state_consumer_by_id(state, listed->id);
    if (c == NULL) return;
    json_out_object(j, NULL);
    json_out_text(j, "account", c->stream->account);
    json_out_text(j, "stream", c->stream->config.name);
    json_out_text(j, "name", c->name);
    json_out_text(j, "description", c->config.description);
    write_state(listed, j);
    json_out_u64(j, "ack_pending", c->pending.count);
    json_out_i64(j, "max_ack_pending", c->config.max_ack_pending);
    if (c->config.max_per_subject != 0) {
        json_out_u64(j, "max_ack_pending_per_subject", c->config.max_per_subject);
        json_out_u64(j, "held", c->held.count);
    }
    if (c->config.dead_letter.bytes != 0) {
        json_out_text(j, "dead_letter", c->config.dead_letter);
        json_out_u64(j, "dead_letters", c->counted.dead_letters);
    }
    if (c->ack_floor.last_ns != 0) json_out_time(j, "last_ack", c->ack_floor.last_ns);
    policy_report_asset(c->stream, c, j);
    json_out_object_end(j);
}

/* Lists the first accounts that have a rate limit, or whose clients this node has slowed. */
static void write_shares(const struct statusz *z, struct json_out *j)
{
    size_t listed = 0;
    json_out_array(j, "shares");
    for (struct account *a = NULL; (a = accounts_next(z->m->o->accounts, a)) != NULL;) {
        if (a->rate.msgs <= 0 && a->rate.bytes <= 0 && a->rate_pauses + a->log_holds == 0) continue;
        if (listed++ == LISTED_MAX) break;
        json_out_object(j, NULL);
        json_out_string(j, "account", a->name);
        if (a->rate.msgs > 0) json_out_i64(j, "max_msgs_per_second", a->rate.msgs);
        if (a->rate.bytes > 0) json_out_i64(j, "max_bytes_per_second", a->rate.bytes);
        json_out_u64(j, "rate_pauses", a->rate_pauses);
        json_out_u64(j, "log_holds", a->log_holds);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

static void write_lists(const struct statusz *z, struct json_out *j)
{
    json_out_array(j, "streams");
    for (size_t i = 0; i < z->streams.count; i++) {
        write_stream(z->survey.state, &z->streams.top[i], j);
    }
    json_out_array_end(j);
    json_out_array(j, "consumers");
    for (size_t i = 0; i < z->consumers.count; i++) {
        write_consumer(z->survey.state, &z->consumers.top[i], j);
    }
    json_out_array_end(j);
}

/* Moves to the next account and opens its registry, if it has one. Returns false at the end. */
static bool next_registry(struct statusz *z, struct json_out *j)
{
    struct state *state = z->survey.state;
    z->account = state == NULL ? NULL : monitor_js_account_next(z->m->o->accounts, z->account);
    if (z->account == NULL) {
        json_out_array_end(j);
        return false;
    }
    const struct stream *s = state_stream(state, text_of(z->account->name), TEXT(REGISTRY_STREAM));
    if (s == NULL) return true;
    z->registry = (struct registry){.state = state,
                                    .stream = s->id,
                                    .now_ns = z->survey.moment.now_ns,
                                    .next = store_stream_totals(s->store).first};
    json_out_object(j, NULL);
    json_out_string(j, "account", z->account->name);
    withdrawn_write(&z->m->withdrawn, s->id, z->registry.now_ns, j);
    json_out_array(j, "services");
    z->phase = PHASE_SERVICES;
    return true;
}

static bool statusz_step(struct answer_rest *rest, struct json_out *j)
{
    struct statusz *z = CONTAINER_OF(rest, struct statusz, rest);
    if (z->phase == PHASE_ACCOUNTS) return next_registry(z, j);
    if (z->phase == PHASE_SURVEY) {
        if (survey_one(z)) return true;
        write_cluster(z, j);
        write_shares(z, j);
        write_lists(z, j);
        json_out_array(j, "registries");
    } else {
        if (registry_step(&z->registry, j, &rest->work)) return true;
        json_out_array_end(j);
        json_out_bool(j, "incomplete", z->registry.incomplete);
        json_out_object_end(j);
    }
    z->phase = PHASE_ACCOUNTS;
    return true;
}

static void statusz_free(struct answer_rest *rest)
{
    struct statusz *z = CONTAINER_OF(rest, struct statusz, rest);
    findings_close(&z->survey.findings);
    free(z);
}

int statusz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct statusz *z = check_alloc(sizeof *z);
    (void)j;
    z->rest = (struct answer_rest){.step = statusz_step, .free = statusz_free};
    z->m = m;
    z->match = text_of(monitor_query_text(q, "match"));
    survey_init(&z->survey, m);
    q->rest = &z->rest;
    return 200;
}
