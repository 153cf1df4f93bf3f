/* given_up.h - the messages that a consumer delivered max_deliver times without an ack.
 *
 * They no longer count against max_ack_pending, but the consumer still needs them: they hold its
 * ack floor and stay in an interest or work-queue stream. Neighbours are stored as one run, so a
 * consumer that never acks takes little memory. Thread: loop. */
#pragma once

#include "store/base/check.h"
#include "store/base/reader.h"
#include "store/base/units.h"
#include "store/base/writer.h"

/* Consecutive stream sequences whose first deliveries were consecutive too. */
struct given_up_run {
    stream_seq sseq; /* of the first message */
    uint64_t cseq;   /* of the first delivery of that message */
    uint64_t count;
    uint32_t deliveries; /* of each message */
};

struct given_up {
    struct given_up_run *runs; /* ascending */
    size_t run_count, run_max;
    size_t erased;  /* runs of the allocation that lie before `runs` */
    uint64_t count; /* messages */
    bool changed;   /* since the last flush */
};

/* Empties the set. */
void given_up_clear(struct given_up *g);
/* Adds messages that are not in the set yet. */
void given_up_add(struct given_up *g, struct given_up_run run);
/* Returns the run that holds sseq, or NULL. It is valid until the set changes. */
const struct given_up_run *given_up_find(const struct given_up *g, stream_seq sseq);
/* Returns false if sseq was not in the set. */
bool given_up_remove(struct given_up *g, stream_seq sseq);
/* Removes every message up to and including sseq; returns false if there was none. */
bool given_up_remove_upto(struct given_up *g, stream_seq sseq);
/* Moves the messages with fewer than `deliveries` deliveries to `out`, which starts empty. */
void given_up_split(struct given_up *g, uint64_t deliveries, struct given_up *out);

/* u32 runs, then for each run four varints: gap to the run before, cseq, count, deliveries. */
void given_up_save(const struct given_up *g, struct writer *w);
/* Fills an empty set. Errors: E_CORRUPT, also for a sequence above `last`. */
NODISCARD int given_up_load(struct given_up *g, struct reader *r, stream_seq last);
