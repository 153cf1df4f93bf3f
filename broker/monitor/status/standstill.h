/* standstill.h - judges work by its progress, whatever the cause of a standstill is.
 *
 * A piece of work reports whether it has something to do, a number that changes when it advances,
 * and its last error. It stands still if the number has not changed for STANDSTILL_NS although
 * it had something to do, or an error, all that time. Thread: loop. */
#pragma once

#include "broker/monitor/status/findings.h"
#include "store/base/map.h"
#include "store/base/units.h"

#define STANDSTILL_NS (10 * NS_PER_S)

struct consumer;
struct engine;
struct stream;

/* Starts zeroed. It remembers only the work that has something to do or an error. */
struct standstills {
    struct map waiting; /* Of struct waiting_work, by the work's key. */
    struct mono sampled;
};

void standstill_close(struct standstills *p);
/* Asks each mirror and source for its report, at most once a second. */
void standstill_sample(struct standstills *p, struct engine *e, struct mono now);
/* Adds a finding for each mirror or source of the stream that stands still. */
void standstill_check_copies(const struct standstills *p,
                             struct findings *f,
                             const struct stream *s);
/* Adds a finding, and returns true, if deliveries of the consumer's oldest messages repeat without
 * an ack, or if it has given up messages without a dead letter in the last minutes. */
bool standstill_check_deliveries(struct findings *f, const struct consumer *c, int64_t now_ns);
