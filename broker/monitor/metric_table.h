/* metric_table.h - every metric: its name, type, help text and value. deploy/docs/metrics.md is
 * generated from it. metrics.c adds the labels. Thread: loop. */
#pragma once

#include "broker/monitor/status/survey.h"
#include "store/base/stats.h"

#define METRIC_ROWS_MAX 24 /* Of one group. */

/* How the samples of a group name this node. */
enum metric_node {
    METRIC_NO_NODE,
    METRIC_NODE,    /* By its name. */
    METRIC_PROCESS, /* Also by the server id, which changes at each start. */
};

/* What a group of metrics describes. That decides its other labels and its number of samples. */
enum metric_scope {
    SCOPE_NODE,
    SCOPE_BUILD,
    SCOPE_ROLE,
    SCOPE_FOLLOWER,
    SCOPE_REMOTE,
    SCOPE_CERTIFICATE,
    SCOPE_CONDITION,
    SCOPE_ACCOUNT,
    SCOPE_RATES, /* The same accounts, and those without JetStream here that have a rate limit. */
    SCOPE_STREAM,
    SCOPE_MIRROR,
    SCOPE_SOURCE,
    SCOPE_CONSUMER,
};

/* Sums over the streams and consumers of one account. */
struct metric_sums {
    uint64_t streams, consumers, msgs, pending, ack_pending;
};

/* All that the values are computed from. A figure that doesn't apply is NAN. The pointers are never
 * NULL: without an object they point to an empty one. */
struct metric_input {
    struct monitor *m;
    const struct survey *survey;
    const struct roster *roster;
    uint64_t streams_left_out, consumers_left_out, memory_bytes, storage_bytes;
    const struct account *account;
    struct state_account_counts account_counts;
    struct metric_sums account_sums;
    const struct stream *stream;
    struct store_counts counts;
    const struct consumer *consumer;
    double values[2]; /* For the other scopes; metrics.c says what they are. */
};

struct metric {
    const char *name; /* After the prefix "nats_". */
    const char *type;
    double value; /* NAN: there is no sample. */
    const char *help;
    /* Another prefix under which the metric appears too, for the dashboards of
     * prometheus-nats-exporter; or NULL. */
    const char *alias;
    const struct stats_histogram *histogram; /* In ns, for the type "histogram"; NULL: no sample. */
};

struct metric_list {
    struct metric at[METRIC_ROWS_MAX];
    size_t count;
    bool absent; /* None of the values applies to this node. */
};

struct metric_group {
    enum metric_node node;
    enum metric_scope scope;
    /* Adds the group's metrics, always the same ones. */
    void (*rows)(const struct metric_input *in, struct metric_list *out);
    /* Without that function the group is one gauge, whose value is values[value]. */
    size_t value;
    const char *name, *help;
};
extern const struct metric_group metric_table_groups[];
extern const size_t metric_table_group_count;
