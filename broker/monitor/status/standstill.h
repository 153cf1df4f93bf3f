/* standstill.h - the one rule for all kinds of work (broker/core/work_progress.h): work that has
 * something to do, and has made no progress for the patience of its kind, is a condition. The
 * finding gives the time since its last progress, and its last error.
 *
 * A node judges its own work at each sample, and sends the result to its peers with its vitals.
 * A survey judges the cluster's work. Thread: loop. */
#pragma once

#include "broker/core/work_progress.h"
#include "broker/monitor/status/findings.h"

#define STANDSTILL_TEXT_BYTES 400

/* For each kind of a node's own work, the description of the longest standstill; "" for none. */
struct standstill_texts {
    char of[PROGRESS_NODE_KINDS][STANDSTILL_TEXT_BYTES];
};

/* Returns true if work of this kind stands still after so long without progress. */
bool standstill_is(enum progress_kind kind, uint64_t still_ns);
/* Adds a finding if the cluster's work in the report stands still. */
void standstill_check(struct findings *f, const struct progress_report *report);

/* Judges the reports of this node's own work, as their sink. */
struct standstill_tally {
    struct progress_sink sink;
    uint64_t *figures;
    struct standstill_texts *texts;
    uint64_t longest_ns[PROGRESS_NODE_KINDS];
};

/* Clears `texts`, and the counts of standstills among the vitals. The reports fill them again. */
struct standstill_tally standstill_tally_start(uint64_t *figures, struct standstill_texts *texts);
/* Adds the findings about a node's own work. */
void standstill_check_node(struct findings *f,
                           const char *node,
                           const uint64_t *figures,
                           const struct standstill_texts *texts);
