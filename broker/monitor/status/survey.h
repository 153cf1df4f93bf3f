/* survey.h - one pass over all accounts, streams and consumers, an item at a time. It adds up their
 * figures and checks each of them. Thread: loop. */
#pragma once

#include "broker/account/account.h"
#include "broker/monitor/common/asset_walk.h"
#include "broker/monitor/status/checks.h"
#include "broker/monitor/status/consumer_checks.h"

struct survey_totals {
    uint64_t streams, consumers, msgs, bytes;
    uint64_t memory_bytes; /* The part of `bytes` that is in memory streams. */
    uint64_t duplicates, redelivered, acked_again, acks_late; /* Since this node started. */
};

/* An account with JetStream, a stream or a consumer: exactly one of the pointers is set. */
struct survey_item {
    struct account *account;
    struct stream *stream;
    struct consumer *consumer;
    struct store_counts counts; /* Of the stream. */
    bool unlimited;             /* The stream grows without a limit. */
    enum checks_state state;    /* Of the consumer. */
};

struct survey {
    struct state *state; /* NULL: JetStream is off. */
    struct accounts *accounts;
    struct account *account; /* The current one; NULL before the first. */
    struct asset_walk walk;
    struct checks_moment moment;
    int64_t oldest_stream_ns; /* Creation time; 0: there is no stream. */
    struct survey_totals totals;
    struct findings findings;
};

/* Starts a survey of a running node. The caller closes its findings. */
void survey_init(struct survey *s, struct monitor *m);
/* Visits the next item. Returns false after the last one; it must not be called again then. */
bool survey_next(struct survey *s, struct survey_item *out);
/* Adds the findings about the nodes, after the last item. */
void survey_finish(struct survey *s, struct monitor *m, const struct roster *r);
