/* work_progress.h - how work that has something to do reports its last progress and its last error.
 * broker/monitor/status/standstill.h judges the reports. Thread: loop. */
#pragma once

#include <stdbool.h>

#include "store/base/units.h"

#define WORK_PATIENCE_NS (10 * NS_PER_S) /* The usual time after which work stands still. */

/* The positions of a node's own kinds are part of its report to its peers. */
enum progress_kind {
    /* A node's own work, which only that node sees. */
    PROGRESS_FRONT,         /* A front waits for a node of its hub. */
    PROGRESS_MISSING_FRONT, /* A hub node waits for a front to return. */
    PROGRESS_DIAL,          /* A leaf remote has no link. */
    PROGRESS_LINK,          /* A leaf link waits for the other side to answer. */
    PROGRESS_REWRITE,       /* Erased messages or data with an old key are on the disk. */
    PROGRESS_CHECKPOINT,    /* `gannet backup` has a checkpoint open. */
    PROGRESS_NODE_KINDS,
    /* The cluster's work, which every member sees. */
    PROGRESS_ARCHIVE = PROGRESS_NODE_KINDS, /* `gannet backup --follow` */
    PROGRESS_COPY,                          /* A mirror or source. */
    PROGRESS_ACKS,                          /* A consumer is at max_ack_pending. */
    PROGRESS_SUBSCRIBER,                    /* A consumer has messages and no subscriber. */
    PROGRESS_DELIVERIES,                    /* A consumer has messages and a subscriber. */
    PROGRESS_KINDS
};

/* The texts need to last only during the call that takes the report. */
struct progress_report {
    enum progress_kind kind;
    const char *name;  /* Names the work for an operator, as the start of a sentence. */
    uint64_t still_ns; /* The time since its last progress. */
    const char *error; /* Its last error, or what it waits for; NULL or "": none is known. */
};

struct progress_sink {
    void (*take)(struct progress_sink *sink, const struct progress_report *report);
};

/* Times work that knows only its position. Starts zeroed. */
struct progress_clock {
    uint64_t position;
    struct mono since; /* 0: the work had nothing to do. */
};

/* Takes a sample, and returns for how long the work has had something to do at this position. */
static inline uint64_t
progress_clock_sample(struct progress_clock *c, bool has_work, uint64_t position, struct mono now)
{
    if (c->since.ns == 0 || position != c->position) c->since = now;
    if (!has_work) c->since.ns = 0;
    c->position = position;
    return has_work ? now.ns - c->since.ns : 0;
}
