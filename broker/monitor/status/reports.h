/* reports.h - nodes send each other their vitals, so that any node can describe the whole cluster.
 * The leader adds each follower's lag, which only it knows. Nodes of feature level 3 send and
 * receive no reports. Thread: loop. */
#pragma once

#include "broker/monitor/status/vitals.h"
#include "store/base/limits.h"

#define REPORTS_HISTORY 120               /* Samples for the status page's plots, one per second. */
#define REMOTE_LAG_NS_MAX (10 * NS_PER_S) /* Beyond this, a remote node is not current. */

/* How far a follower is behind the leader. */
struct report_lag {
    node_id id;
    uint64_t entries;
    bool current; /* It keeps up with the leader. */
};

struct report {
    node_id id;
    struct mono received;
    char server_id[64];
    char version[32];
    uint64_t figures[VITALS];
    struct standstill_texts standstills;
    struct report_lag lags[2 * LIMIT_VOTERS]; /* Only in the leader's report. */
    size_t lag_count;
    uint64_t peer_sent_ns;   /* The sender's monotonic clock, to be echoed. */
    uint64_t rtt_ns;         /* 0: not measured yet. */
    int64_t clock_offset_ns; /* Its wall clock minus this node's, as of the last rtt_ns. */
};

/* The whole cluster during one second. */
struct report_sample {
    uint64_t in_rate, out_rate;
    uint64_t sync_ns; /* Of the slowest node. */
};

struct reports;

struct reports *reports_new(struct monitor *m);
void reports_free(struct reports *r);
/* Sends this node's report to all peers now, in addition to the periodic ones. */
void reports_send(struct reports *r);
/* Returns the peer's last report, or NULL if it has sent none in the last seconds. */
const struct report *reports_of(const struct reports *r, node_id peer);
/* Returns a member's lag. On a follower it is up to VITALS_SAMPLE_NS old. If no leader has reported
 * it, the member counts as current. */
struct report_lag reports_lag(const struct reports *r, node_id member);
/* Returns how much a failover to a remote member would lose: the time since the last moment of
 * which this node knows that the member has all that the leader had then. It is an upper bound:
 * reports come twice a second, so a node that keeps up shows about a second. */
uint64_t reports_remote_lag_ns(const struct reports *r, node_id member);
/* Copies up to REPORTS_HISTORY samples, oldest first, and returns their number. */
size_t reports_history(const struct reports *r, struct report_sample *out);
