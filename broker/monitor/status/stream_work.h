/* stream_work.h - the progress of mirrors, sources and consumers, for the rule of standstill.h.
 *
 * The replicated state has their positions, but not the time since they have had something to do.
 * So each node samples those that have. Thread: loop. */
#pragma once

#include "broker/monitor/common/asset_walk.h"
#include "broker/monitor/status/findings.h"
#include "store/base/map.h"

struct account;
struct consumer;
struct monitor;

/* Starts zeroed. */
struct stream_work {
    /* Each holds a struct progress_clock for a key. A pass moves those that still have work. */
    struct map previous, current;
    struct mono sampled;
    struct account *account; /* The account that the pass has reached; NULL between passes. */
    struct asset_walk walk;
};

void stream_work_close(struct stream_work *w);
/* Samples a bounded number of streams and consumers. Call it every VITALS_SAMPLE_NS. */
void stream_work_sample(struct stream_work *w, struct monitor *m);
/* Adds a finding for each mirror or source of the stream that stands still or skips messages. */
void stream_work_check_copies(const struct stream_work *w,
                              struct findings *f,
                              const struct stream *s,
                              int64_t now_ns);
/* Returns for how long new messages have waited without a first delivery or an ack. */
uint64_t stream_work_still_ns(const struct stream_work *w, const struct consumer *c);
