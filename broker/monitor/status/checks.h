/* checks.h - decides which conditions of findings.h hold. The thresholds are in checks.c.
 * The functions only read their arguments. Times are nanoseconds since 1970. */
#pragma once

#include "broker/core/broker_options.h"
#include "broker/monitor/common/broker_parts.h"
#include "broker/monitor/status/findings.h"
#include "broker/monitor/status/roster.h"
#include "store/state/state.h"
#include "store/state/stream/stream.h"

/* Checks quorum, members, clocks and versions, and the vitals of each node. */
void checks_cluster(struct findings *f,
                    const struct roster *r,
                    const struct broker_parts *parts,
                    int64_t now_ns);
/* Checks the number of voters of a node that is configured as part of a cluster. */
void checks_voters(struct findings *f, size_t voters);
/* Checks one node's vitals. */
void checks_node(struct findings *f, const char *name, const uint64_t *figures, int64_t now_ns);
/* Reports a scheduled backup that is late, and returns true then. `state` may be NULL. */
bool checks_backup_late(struct findings *f, const struct state *state, int64_t now_ns);
/* `lacking`: see cluster/recovery/replaced.h. */
void checks_replaced(struct findings *f, const char *name, uint64_t stores, uint64_t lacking);
/* Checks the age of the last backup. oldest_stream_ns is 0 if there are no streams. */
void checks_backup(struct findings *f,
                   const uint64_t *figures,
                   int64_t oldest_stream_ns,
                   int64_t now_ns);
/* Checks the storage limits of an account, or of the server if `account` is NULL. */
void checks_storage(struct findings *f,
                    const char *account,
                    struct state_account_counts used,
                    struct server_limits limits);
/* Returns true if the stream grows without a limit. */
bool checks_stream(struct findings *f, const struct stream *s, const struct store_counts *counts);
