/* metrics.c - /metrics in Prometheus' text format, written in parts.
 *
 * First a survey adds up the totals, checks the conditions, and notes the accounts, streams and
 * consumers that get samples. Then the metrics of metric_table.c are written one after the other,
 * each with all its samples, as the format demands. One step writes one sample. */
#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/js/stream/copy.h"
#include "broker/monitor/metric_table.h"
#include "broker/monitor/monitor.h"
#include "cluster/net/tls_conf.h"
#include "store/base/array.h"
#include "store/base/json_in.h"

#define ASSETS_MAX 2000 /* Streams, consumers and sources with samples of their own, each. */

struct noted_source {
    uint32_t stream, index;
};

struct noted_account {
    struct account *account;
    struct metric_sums sums;
};

struct metrics {
    struct answer_rest rest;
    struct metric_input in;
    struct survey survey;
    bool surveyed;
    struct roster roster; /* As of the survey's end. */
    struct noted_account *accounts;
    struct noted_account *limited; /* The accounts that only SCOPE_RATES has. */
    size_t limited_count, limited_max;
    size_t assets_max; /* ASSETS_MAX, or 0 with by=account. */
    uint32_t streams[ASSETS_MAX], consumers[ASSETS_MAX];
    struct noted_source sources[ASSETS_MAX];
    size_t account_count, stream_count, consumer_count, source_count;
    /* The position: which sample of which metric comes next, under which of its names. */
    size_t group, row, sample;
    bool alias;
    struct writer labels; /* Of the current sample, without braces. */
};

PRINTF_LIKE(2, 3) static void put(struct writer *w, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    int bytes = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    CHECK(bytes >= 0 && (size_t)bytes < sizeof text);
    writer_put(w, text, (size_t)bytes);
}

/* ---- labels ---- */

/* Prometheus drops a whole scrape for one label that is not UTF-8. Such bytes are written as %XX.
 */
static void label_text(struct metrics *z, const char *name, struct text value)
{
    struct writer *w = &z->labels;
    if (w->bytes != 0) writer_u8(w, ',');
    writer_put(w, name, strlen(name));
    writer_put(w, "=\"", 2);
    bool checked = false;
    bool valid = true;
    for (size_t i = 0; i < value.bytes; i++) {
        uint8_t c = (uint8_t)value.at[i];
        if (c >= 0x80 && !checked) valid = json_in_is_utf8(value);
        checked = checked || c >= 0x80;
        if (c >= 0x80 && !valid) {
            put(w, "%%%02X", c);
            continue;
        }
        if (c == '\\' || c == '"' || c == '\n') writer_u8(w, '\\');
        writer_u8(w, c == '\n' ? 'n' : c);
    }
    writer_u8(w, '"');
}

static void label(struct metrics *z, const char *name, const char *value)
{
    label_text(z, name, text_of(value));
}

static const char *leads_text(const struct metrics *z)
{
    return z->roster.leader == z->roster.self ? "true" : "false";
}

static void label_stream(struct metrics *z, const struct stream *s)
{
    label(z, "cluster", z->in.m->o->cluster_name);
    label(z, "domain", z->in.m->o->domain);
    label_text(z, "account", s->account);
    label_text(z, "stream_name", s->config.name);
    label(z, "is_stream_leader", leads_text(z));
}

/* ---- scopes: each function sets the labels and the input of sample n ---- */

enum pick { PICK_SAMPLE, PICK_SKIP, PICK_END };

static enum pick pick_node(struct metrics *z, size_t n)
{
    (void)z;
    return n == 0 ? PICK_SAMPLE : PICK_END;
}

static enum pick pick_build(struct metrics *z, size_t n)
{
    label(z, "version", z->in.m->o->gannet_version);
    label(z, "commit", z->in.m->o->git_commit);
    z->in.values[0] = 1;
    return n == 0 ? PICK_SAMPLE : PICK_END;
}

static enum pick pick_role(struct metrics *z, size_t n)
{
    if (n > ROSTER_OUTSIDE) return PICK_END;
    label(z, "role", roster_role_name((enum roster_role)n));
    z->in.values[0] = z->roster.self->role == n;
    return PICK_SAMPLE;
}

/* While a node with a replaced disk joins, two members have its name. The newer one counts. */
static enum pick pick_follower(struct metrics *z, size_t n)
{
    if (n >= z->roster.members) return PICK_END;
    const struct roster_node *node = &z->roster.nodes[n];
    for (size_t later = n + 1; later < z->roster.members; later++) {
        if (strcmp(z->roster.nodes[later].name, node->name) == 0) return PICK_SKIP;
    }
    label(z, "follower", node->name);
    z->in.values[0] = (double)node->lag;
    z->in.values[1] = node->current;
    return node == z->roster.leader ? PICK_SKIP : PICK_SAMPLE;
}

static enum pick pick_remote(struct metrics *z, size_t n)
{
    enum pick pick = pick_follower(z, n);
    if (pick != PICK_SAMPLE) return pick;
    z->in.values[0] = (double)z->roster.nodes[n].remote_lag_ns / 1e9;
    return z->roster.nodes[n].role == ROSTER_REMOTE ? PICK_SAMPLE : PICK_SKIP;
}

static enum pick pick_certificate(struct metrics *z, size_t n)
{
    const struct tls_conf *all[MONITOR_CERTIFICATES_MAX];
    if (n >= monitor_certificates(z->in.m->o, all)) return PICK_END;
    label(z, "listener", tls_conf_name(all[n]));
    z->in.values[0] = (double)tls_conf_expires_s(all[n]);
    z->in.values[1] = tls_conf_days(all[n]);
    return PICK_SAMPLE;
}

static enum pick pick_condition(struct metrics *z, size_t n)
{
    if (n >= CONDITIONS) return PICK_END;
    /* The alert waits until no node has a quorum, so a front must not claim to have one. */
    if (n == CONDITION_NO_QUORUM && z->in.m->o->leaf.remote_count != 0 && !z->in.m->o->jetstream)
        return PICK_SKIP;
    label(z, "condition", findings_conditions[n].id);
    z->in.values[0] = (double)z->survey.findings.counts[n];
    return PICK_SAMPLE;
}

static enum pick pick_account(struct metrics *z, size_t n)
{
    if (n >= z->account_count) return PICK_END;
    z->in.account = z->accounts[n].account;
    z->in.account_sums = z->accounts[n].sums;
    z->in.account_counts = state_account_counts(z->survey.state, text_of(z->in.account->name));
    label(z, "account", z->in.account->name);
    return PICK_SAMPLE;
}

static enum pick pick_rates(struct metrics *z, size_t n)
{
    if (n < z->account_count) return pick_account(z, n);
    if (n - z->account_count >= z->limited_count) return PICK_END;
    z->in.account = z->limited[n - z->account_count].account;
    label(z, "account", z->in.account->name);
    return PICK_SAMPLE;
}

static enum pick pick_stream(struct metrics *z, size_t n)
{
    if (n >= z->stream_count) return PICK_END;
    const struct stream *s = state_stream_by_id(z->survey.state, z->streams[n]);
    if (s == NULL) return PICK_SKIP;
    z->in.stream = s;
    z->in.counts = store_stream_totals(s->store);
    label_stream(z, s);
    return PICK_SAMPLE;
}

static enum pick pick_copy(struct metrics *z, size_t n)
{
    bool mirror = metric_table_groups[z->group].scope == SCOPE_MIRROR;
    if (n >= z->source_count) return PICK_END;
    const struct stream *s = state_stream_by_id(z->survey.state, z->sources[n].stream);
    size_t index = z->sources[n].index;
    if (s == NULL || index >= stream_source_count(s)) return PICK_SKIP;
    if (mirror != (s->config.mirror_count != 0)) return PICK_SKIP;
    struct stream_source_info info = copy_info(s->engine, index);
    label_stream(z, s);
    label_text(z, mirror ? "mirror_name" : "source_name", info.config->name);
    if (!mirror) put(&z->labels, ",source_index=\"%zu\"", index);
    z->in.values[0] = (double)info.lag;
    return PICK_SAMPLE;
}

static enum pick pick_consumer(struct metrics *z, size_t n)
{
    if (n >= z->consumer_count) return PICK_END;
    const struct consumer *c = state_consumer_by_id(z->survey.state, z->consumers[n]);
    if (c == NULL) return PICK_SKIP;
    z->in.consumer = c;
    label_stream(z, c->stream);
    label_text(z, "consumer_name", c->name);
    label(z, "is_consumer_leader", leads_text(z));
    return PICK_SAMPLE;
}

static enum pick pick(struct metrics *z, const struct metric_group *group, size_t n)
{
    static enum pick (*const picks[])(struct metrics * z, size_t n) = {
        [SCOPE_NODE] = pick_node,           [SCOPE_BUILD] = pick_build,
        [SCOPE_ROLE] = pick_role,           [SCOPE_FOLLOWER] = pick_follower,
        [SCOPE_REMOTE] = pick_remote,       [SCOPE_CERTIFICATE] = pick_certificate,
        [SCOPE_CONDITION] = pick_condition, [SCOPE_ACCOUNT] = pick_account,
        [SCOPE_STREAM] = pick_stream,       [SCOPE_MIRROR] = pick_copy,
        [SCOPE_SOURCE] = pick_copy,         [SCOPE_CONSUMER] = pick_consumer,
        [SCOPE_RATES] = pick_rates,
    };
    static const struct account no_account;
    static const struct stream no_stream;
    static const struct consumer no_consumer;
    z->in.account = &no_account;
    z->in.stream = &no_stream;
    z->in.consumer = &no_consumer;
    z->labels.bytes = 0;
    if (group->node == METRIC_PROCESS) label(z, "server_id", z->in.m->o->server_id);
    if (group->node != METRIC_NO_NODE) label(z, "server_name", z->in.m->o->server_name);
    return picks[group->scope](z, n);
}

/* ---- samples ---- */

/* Writes a sample up to its last label. */
static void begin_sample(const struct metrics *z,
                         const struct metric *metric,
                         const char *suffix,
                         struct writer *w)
{
    put(w, "%s%s%s{", z->alias ? metric->alias : "nats_", metric->name, suffix);
    writer_put(w, z->labels.base, z->labels.bytes);
}

static void put_histogram(const struct metrics *z, const struct metric *metric, struct writer *w)
{
    static const uint64_t bounds_us[] = {100,   250,   500,    1000,   2500,   5000,    10000,
                                         25000, 50000, 100000, 250000, 500000, 1000000, 5000000};
    const struct stats_histogram *h = metric->histogram;
    for (size_t i = 0; i < ARRAY_COUNT(bounds_us); i++) {
        begin_sample(z, metric, "_bucket", w);
        put(w, ",le=\"%g\"} %" PRIu64 "\n", (double)bounds_us[i] / 1e6,
            stats_at_most(h, bounds_us[i] * NS_PER_US));
    }
    begin_sample(z, metric, "_bucket", w);
    put(w, ",le=\"+Inf\"} %" PRIu64 "\n", h->count);
    begin_sample(z, metric, "_sum", w);
    put(w, "} %.9f\n", (double)h->sum / 1e9);
    begin_sample(z, metric, "_count", w);
    put(w, "} %" PRIu64 "\n", h->count);
}

static void put_sample(const struct metrics *z, const struct metric *metric, struct writer *w)
{
    if (metric->histogram != NULL) put_histogram(z, metric, w);
    if (isnan(metric->value)) return;
    begin_sample(z, metric, "", w);
    if (metric->value == floor(metric->value)) {
        put(w, "} %.0f\n", metric->value);
    } else {
        put(w, "} %.9g\n", metric->value);
    }
}

static void put_head(const struct metrics *z, const struct metric *metric, struct writer *w)
{
    const char *prefix = z->alias ? metric->alias : "nats_";
    if (z->alias) {
        put(w, "# HELP %s%s The same as nats_%s.\n", prefix, metric->name, metric->name);
    } else {
        put(w, "# HELP %s%s %s\n", prefix, metric->name, metric->help);
    }
    put(w, "# TYPE %s%s %s\n", prefix, metric->name, metric->type);
}

/* Returns false after the last sample of the last metric. */
static bool write_one(struct metrics *z, struct writer *w)
{
    const struct metric_group *group = &metric_table_groups[z->group];
    enum pick picked = pick(z, group, z->sample++);
    struct metric_list rows = {0};
    if (group->rows != NULL) {
        group->rows(&z->in, &rows);
    } else {
        rows.at[rows.count++] =
            (struct metric){group->name, "gauge", z->in.values[group->value], .help = group->help};
    }
    struct metric *metric = &rows.at[z->row];
    if (rows.absent) metric->value = NAN;
    if (z->sample == 1) put_head(z, metric, w);
    if (picked == PICK_SAMPLE) put_sample(z, metric, w);
    if (picked != PICK_END) return true;
    z->sample = 0;
    z->alias = !z->alias && metric->alias != NULL;
    if (z->alias || ++z->row < rows.count) return true;
    z->row = 0;
    return ++z->group < metric_table_group_count;
}

/* ---- the survey ---- */

static void note_account(struct metrics *z, struct account *a)
{
    struct state_account_counts n = state_account_counts(z->survey.state, text_of(a->name));
    z->accounts = check_realloc(z->accounts, (z->account_count + 1) * sizeof *z->accounts);
    z->accounts[z->account_count++] = (struct noted_account){.account = a};
    z->in.memory_bytes += n.memory_bytes;
    z->in.storage_bytes += n.storage_bytes;
}

static void note_limited(struct metrics *z)
{
    const struct broker_options *o = z->in.m->o;
    for (struct account *a = NULL; (a = accounts_next(o->accounts, a)) != NULL;) {
        bool limited = a->rate.msgs > 0 || a->rate.bytes > 0 || a->rate_pauses != 0;
        if (!limited || (o->jetstream && a->jetstream)) continue;
        ARRAY_ROOM(z->limited, z->limited_max, z->limited_count + 1, 4);
        z->limited[z->limited_count++] = (struct noted_account){.account = a};
    }
}

/* The survey visits an account before its streams and consumers. */
static struct metric_sums *current_sums(struct metrics *z)
{
    CHECK(z->account_count != 0);
    return &z->accounts[z->account_count - 1].sums;
}

static void note_consumer(struct metrics *z, const struct consumer *c)
{
    struct metric_sums *sums = current_sums(z);
    sums->consumers++;
    sums->pending += consumer_backlog(c);
    sums->ack_pending += c->pending.count;
    if (z->consumer_count < z->assets_max) {
        z->consumers[z->consumer_count++] = c->id;
    } else {
        z->in.consumers_left_out++;
    }
}

static void note_stream(struct metrics *z, const struct stream *s, uint64_t msgs)
{
    current_sums(z)->streams++;
    current_sums(z)->msgs += msgs;
    if (z->stream_count == z->assets_max) {
        z->in.streams_left_out++;
        return;
    }
    z->streams[z->stream_count++] = s->id;
    for (uint32_t i = 0; i < stream_source_count(s) && z->source_count < ASSETS_MAX; i++) {
        z->sources[z->source_count++] = (struct noted_source){.stream = s->id, .index = i};
    }
}

static bool metrics_step(struct answer_rest *rest, struct json_out *j)
{
    struct metrics *z = CONTAINER_OF(rest, struct metrics, rest);
    struct survey_item item;
    if (z->surveyed) return write_one(z, j->w);
    z->surveyed = !survey_next(&z->survey, &item);
    if (z->surveyed) {
        roster_read(z->in.m, &z->roster);
        survey_finish(&z->survey, z->in.m, &z->roster);
    } else if (item.account != NULL) {
        note_account(z, item.account);
    } else if (item.stream != NULL) {
        note_stream(z, item.stream, item.counts.msgs);
    } else {
        note_consumer(z, item.consumer);
    }
    return true;
}

static void metrics_free(struct answer_rest *rest)
{
    struct metrics *z = CONTAINER_OF(rest, struct metrics, rest);
    findings_close(&z->survey.findings);
    writer_free(&z->labels);
    free(z->accounts);
    free(z->limited);
    free(z);
}

int metrics_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    const char *by = monitor_query_text(q, "by");
    (void)j;
    if (by[0] != '\0' && strcmp(by, "account") != 0)
        return monitor_query_refuse(q, 400, "the parameter by takes only the value account");
    struct metrics *z = check_alloc(sizeof *z);
    z->assets_max = by[0] == '\0' ? ASSETS_MAX : 0;
    z->rest = (struct answer_rest){.step = metrics_step, .free = metrics_free};
    z->in = (struct metric_input){.m = m, .survey = &z->survey, .roster = &z->roster};
    survey_init(&z->survey, m);
    note_limited(z);
    q->rest = &z->rest;
    return 200;
}
