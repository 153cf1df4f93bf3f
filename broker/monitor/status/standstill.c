/* standstill.c - see standstill.h. The texts in findings.c state the patience of each kind. */
#include "broker/monitor/status/standstill.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/monitor/status/vitals.h"

/* The log spares a restarting member for ten seconds, and a backup reads in large pieces. */
#define DISK_PATIENCE_NS (2 * WORK_PATIENCE_NS)

/* clang-format off */
static const struct standstill_rule {
    uint64_t patience_ns;
    enum condition condition;
    /* Only for a node's own work: the count of its standstills, and the words around it. */
    enum vital count;
    const char *before, *after;
} standstill_rules[PROGRESS_KINDS] = {
    [PROGRESS_FRONT] = {0, CONDITION_FRONT_WAITS, VITAL_FRONT_WAITS, "waits for a node of its hub for", "accounts"},
    [PROGRESS_MISSING_FRONT] = {WORK_PATIENCE_NS, CONDITION_FRONT_MISSING, VITAL_FRONTS_MISSING, "misses", "fronts"},
    [PROGRESS_DIAL] = {0, CONDITION_LEAF_DOWN, VITAL_REMOTES_DOWN, "has no link to", "remotes"},
    [PROGRESS_LINK] = {WORK_PATIENCE_NS, CONDITION_LEAF_DOWN, VITAL_LINKS_SILENT, "receives nothing on", "links"},
    [PROGRESS_REWRITE] = {DISK_PATIENCE_NS, CONDITION_REWRITE_STALLED, VITAL_REWRITES_STALLED, "cannot finish", "rewrites"},
    [PROGRESS_CHECKPOINT] = {DISK_PATIENCE_NS, CONDITION_BACKUP_STALLED, VITAL_BACKUPS_STALLED, "cannot finish", "backups"},
    [PROGRESS_ARCHIVE] = {60 * NS_PER_S, CONDITION_BACKUP_LAGS},
    [PROGRESS_COPY] = {WORK_PATIENCE_NS, CONDITION_COPY_STALLED},
    [PROGRESS_ACKS] = {3 * NS_PER_S, CONDITION_CONSUMER_BLOCKED},
    [PROGRESS_SUBSCRIBER] = {WORK_PATIENCE_NS, CONDITION_CONSUMER_UNATTENDED},
    [PROGRESS_DELIVERIES] = {WORK_PATIENCE_NS, CONDITION_CONSUMER_STALLED},
};
/* clang-format on */

bool standstill_is(enum progress_kind kind, uint64_t still_ns)
{
    return still_ns >= standstill_rules[kind].patience_ns;
}

static void describe(const struct progress_report *r, char *out, size_t bytes)
{
    bool failed = r->error != NULL && r->error[0] != '\0';
    (void)snprintf(out, bytes, "%s. No progress for %" PRIu64 " s.%s%s%s", r->name,
                   r->still_ns / NS_PER_S, failed ? " Last error: " : "", failed ? r->error : "",
                   failed ? "." : "");
}

void standstill_check(struct findings *f, const struct progress_report *report)
{
    char text[FINDINGS_DETAIL_BYTES];
    CHECK(report->kind >= PROGRESS_NODE_KINDS);
    if (!standstill_is(report->kind, report->still_ns)) return;
    describe(report, text, sizeof text);
    findings_add(f, standstill_rules[report->kind].condition, "%s", text);
}

/* ---- a node's own work ---- */

static void count_report(struct progress_sink *sink, const struct progress_report *r)
{
    struct standstill_tally *t = CONTAINER_OF(sink, struct standstill_tally, sink);
    CHECK(r->kind < PROGRESS_NODE_KINDS);
    if (!standstill_is(r->kind, r->still_ns)) return;
    t->figures[standstill_rules[r->kind].count]++;
    if (r->still_ns < t->longest_ns[r->kind]) return;
    t->longest_ns[r->kind] = r->still_ns;
    describe(r, t->texts->of[r->kind], STANDSTILL_TEXT_BYTES);
}

struct standstill_tally standstill_tally_start(uint64_t *figures, struct standstill_texts *texts)
{
    for (size_t kind = 0; kind < PROGRESS_NODE_KINDS; kind++) {
        figures[standstill_rules[kind].count] = 0;
        texts->of[kind][0] = '\0';
    }
    return (struct standstill_tally){.sink = {count_report}, .figures = figures, .texts = texts};
}

void standstill_check_node(struct findings *f,
                           const char *node,
                           const uint64_t *figures,
                           const struct standstill_texts *texts)
{
    for (size_t kind = 0; kind < PROGRESS_NODE_KINDS; kind++) {
        const struct standstill_rule *rule = &standstill_rules[kind];
        const char *text = texts->of[kind]; /* An earlier version sends none. */
        if (figures[rule->count] == 0) continue;
        findings_add(f, rule->condition, "%s %s %" PRIu64 " of its %s.%s%s", node, rule->before,
                     figures[rule->count], rule->after, text[0] == '\0' ? "" : " ", text);
    }
}
