/* findings.h - the conditions that an operator should know of, and a list of those that hold.
 * The status page, `gannet doctor`, the metric nats_gannet_condition, the alert rules and the
 * manual all come from the table in findings.c. Thread: one. */
#pragma once

#include "store/base/arena.h"
#include "store/base/json_out.h"

#define FINDINGS_LOSS_NS (15 * 60 * (int64_t)NS_PER_S) /* A loss is reported for this long. */
#define FINDINGS_DETAILS_MAX                                                                       \
    5 /* Occurrences of one condition that are described; all are counted. */

#define FINDINGS_DETAIL_BYTES 1536

/* In the order in which findings are shown. */
enum condition {
    CONDITION_NO_QUORUM,
    CONDITION_FRONT_WAITS,
    CONDITION_SPLIT_CLUSTER,
    CONDITION_CORRUPT_STORE,
    CONDITION_APPLY_STALLED,
    CONDITION_DISK_FULL,
    CONDITION_CRASHED,
    CONDITION_WORK_SUSPENDED,
    CONDITION_SAFE_MODE,
    CONDITION_NODE_DOWN,
    CONDITION_FRONT_MISSING,
    CONDITION_LEAF_DOWN,
    CONDITION_CONFIG_NOT_APPLIED,
    CONDITION_REQUESTS_REFUSED,
    CONDITION_STORAGE_LIMIT,
    CONDITION_RECENT_ERROR,
    CONDITION_VOTER_COUNT,
    CONDITION_FOLLOWER_LAGS,
    CONDITION_REMOTE_LAGS,
    CONDITION_DISK_SLOW,
    CONDITION_DISK_FILLING,
    CONDITION_CLOCK_WRONG,
    CONDITION_CERTIFICATE_EXPIRES,
    CONDITION_CLUSTER_PORT_OPEN,
    CONDITION_MIXED_VERSIONS,
    CONDITION_MIXED_LEASES,
    CONDITION_POLICIES_DIFFER,
    CONDITION_LEVEL_HELD,
    CONDITION_BACKUP_UNRESTRICTED,
    CONDITION_LEAF_PORT_EXPOSED,
    CONDITION_UNENCRYPTED_DATA,
    CONDITION_KEY_CHANGING,
    CONDITION_REWRITE_STALLED,
    CONDITION_QUARANTINED_DATA,
    CONDITION_REPLACED_DATA,
    CONDITION_SERVICE_LOST,
    CONDITION_COPY_STALLED,
    CONDITION_COPY_SKIPPED,
    CONDITION_CONSUMER_BLOCKED,
    CONDITION_CONSUMER_REPEATS,
    CONDITION_CONSUMER_GAVE_UP,
    CONDITION_CONSUMER_UNATTENDED,
    CONDITION_CONSUMER_STALLED,
    CONDITION_DEAD_LETTERS_WAITING,
    CONDITION_STREAM_UNLIMITED,
    CONDITION_NO_RECENT_BACKUP,
    CONDITION_BACKUP_STALLED,
    CONDITION_BACKUP_LAGS,
    CONDITIONS
};

struct condition_row {
    const char *id;       /* Stable: scripts and alerts use it. */
    const char *severity; /* "critical" or "warning". */
    /* How long it must hold before the alert fires. NULL: only found in a stopped node. */
    const char *alert_for;
    const char *title, *cause, *action;
};
extern const struct condition_row findings_conditions[CONDITIONS];

/* A zeroed struct is an empty list. */
struct findings {
    uint64_t counts[CONDITIONS];
    const char *details[CONDITIONS][FINDINGS_DETAILS_MAX];
    struct arena texts;
};

void findings_close(struct findings *f);
/* Adds one occurrence. The text is a sentence that names the object and gives the figures. */
void findings_add(struct findings *f, enum condition c, const char *format, ...) PRINTF_LIKE(3, 4);
/* Writes the members "status" and "findings". */
void findings_write(const struct findings *f, struct json_out *j);
/* Writes the members that describe a condition. */
void findings_write_condition(const struct condition_row *row, struct json_out *j);
