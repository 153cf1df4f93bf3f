/* checks.c - see checks.h. The texts in findings.c state these thresholds: change both together. */
#include "broker/monitor/status/checks.h"

#include "raft/catchup/archive_pin.h"
#include "store/base/duration.h"
#include "store/state/common/backup_note.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/monitor/status/incidents.h"
#include "broker/monitor/status/standstill.h"
#include "cluster/conflicts.h"
#include "cluster/net/tls_conf.h"
#include "cluster/recovery/replaced.h"
#include "raft/history_file.h"
#include "store/base/array.h"
#include "store/base/levels.h"
#include "store/state/common/suspension.h"

#define SECOND_NS ((int64_t)NS_PER_S)
#define DAY_S ((int64_t)24 * 60 * 60)
#define CLOCK_APART_NS (2 * SECOND_NS)
#define BACKUP_AGE_S (7 * DAY_S)
#define BACKUP_LATE_S_MIN 20
#define UNLIMITED_MESSAGES 10000
#define UNLIMITED_BYTES MIB(100)

/* Arguments for "%.*s". */
#define SHOWN(text) (int)(text).bytes, (text).at

struct size_text {
    char at[24];
};

static struct size_text size_text(uint64_t bytes)
{
    struct size_text t;
    bool large = bytes >= GIB(1);
    (void)snprintf(t.at, sizeof t.at, "%.1f %s", (double)bytes / (double)(large ? GIB(1) : MIB(1)),
                   large ? "GiB" : "MiB");
    return t;
}

/* ---- one node ---- */

/* Warns at twice the default reserve of cluster/recovery/disk_watch.c. */
static bool disk_fills(uint64_t total, uint64_t left)
{
    return left < total / (total < GIB(1) ? 4 : 10) && left < GIB(10);
}

static void
check_certificate(struct findings *f, const char *name, uint64_t expires_s, int64_t now_ns)
{
    int64_t left_s = (int64_t)(expires_s - (uint64_t)(now_ns / SECOND_NS));
    if (expires_s == 0) return;
    if (left_s < 0) {
        findings_add(f, CONDITION_CERTIFICATE_EXPIRES, "A certificate of %s has expired.", name);
    } else if (left_s < TLS_CONF_EXPIRY_DAYS * DAY_S) {
        findings_add(f, CONDITION_CERTIFICATE_EXPIRES, "A certificate of %s expires in %.1f days.",
                     name, (double)left_s / (double)DAY_S);
    }
}

static void check_config(struct findings *f, const char *name, uint64_t bits)
{
    static const char *const texts[] = {
        "has refused a reload and applied nothing of it",
        "has a changed key that takes effect at its next start",
        "cannot use a changed certificate and keeps the previous one",
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        if ((bits >> i & 1) != 0)
            findings_add(f, CONDITION_CONFIG_NOT_APPLIED, "%s %s.", name, texts[i]);
    }
}

static void check_conversion(struct findings *f, const char *name, uint64_t encryption)
{
    if (encryption == ENCRYPTION_STARTING) {
        findings_add(f, CONDITION_UNENCRYPTED_DATA, "%s has not encrypted all its data yet.", name);
    } else if (encryption == ENCRYPTION_CHANGING) {
        findings_add(f, CONDITION_KEY_CHANGING, "%s has data with an earlier key.", name);
    } else if (encryption == ENCRYPTION_STOPPING) {
        findings_add(f, CONDITION_KEY_CHANGING, "%s is decrypting, and still needs prev_key.",
                     name);
    }
}

void checks_replaced(struct findings *f, const char *name, uint64_t stores, uint64_t lacking)
{
    char holds[80] = "The cluster has all entries of that log";
    if (stores == 0) return;
    if (lacking >= REPLACED_UNKNOWN) {
        (void)snprintf(holds, sizeof holds, "The cluster may lack entries of that log");
    } else if (lacking != 0) {
        (void)snprintf(holds, sizeof holds,
                       "The cluster lacks up to %" PRIu64 " entries of that log", lacking);
    }
    findings_add(f, CONDITION_REPLACED_DATA, "%s keeps %" PRIu64 " replaced store%s. %s.", name,
                 stores, stores == 1 ? "" : "s", holds);
}

void checks_node(struct findings *f, const char *name, const uint64_t *figures, int64_t now_ns)
{
    uint64_t total = figures[VITAL_DISK_BYTES];
    uint64_t left = figures[VITAL_DISK_FREE_BYTES];
    check_config(f, name, figures[VITAL_CONFIG]);
    incidents_report(f, name, figures[VITAL_INCIDENTS]);
    if (figures[VITAL_APPLY_STALLED] != 0) {
        findings_add(f, CONDITION_APPLY_STALLED, "Apply stands still on %s.", name);
    }
    if (figures[VITAL_DISK_FULL] != 0) {
        findings_add(f, CONDITION_DISK_FULL, "%s refuses publishes%s; it has %s free.", name,
                     disk_fills(total, left) ? "" : ", as a majority is below disk_reserve",
                     size_text(left).at);
    } else if (disk_fills(total, left)) {
        findings_add(f, CONDITION_DISK_FILLING, "%s has %s of %s free.", name, size_text(left).at,
                     size_text(total).at);
    }
    if (figures[VITAL_SYNC_NS] > VITALS_SLOW_SYNC_NS) {
        findings_add(f, CONDITION_DISK_SLOW, "A sync takes %" PRIu64 " ms on %s.",
                     figures[VITAL_SYNC_NS] / NS_PER_MS, name);
    } else if (figures[VITAL_LONG_SYNC_NS] != 0) {
        findings_add(f, CONDITION_DISK_SLOW, "A recent sync took over %" PRIu64 " s on %s.",
                     figures[VITAL_LONG_SYNC_NS] / NS_PER_S, name);
    }
    check_certificate(f, name, figures[VITAL_CERTIFICATE_S], now_ns);
    if (figures[VITAL_HELD_LEVEL] != 0) {
        findings_add(f, CONDITION_LEVEL_HELD, "%s holds feature level %" PRIu64 ".", name,
                     figures[VITAL_HELD_LEVEL]);
    }
    if (figures[VITAL_SAFE_MODE] != 0) {
        findings_add(f, CONDITION_SAFE_MODE, "%s runs in safe mode.", name);
    }
    if (figures[VITAL_PORT_EXPOSED] != 0) {
        findings_add(f, CONDITION_CLUSTER_PORT_OPEN, "%s accepts any node.", name);
    }
    check_conversion(f, name, figures[VITAL_ENCRYPTION]);
    checks_replaced(f, name, figures[VITAL_REPLACED], figures[VITAL_REPLACED_LACKING]);
    if (figures[VITAL_QUARANTINES] != 0) {
        findings_add(f, CONDITION_QUARANTINED_DATA, "%s keeps %s in quarantine.", name,
                     size_text(figures[VITAL_QUARANTINE_BYTES]).at);
    }
}

/* A tool that cannot log in cannot report its error, so only its silence tells. */
bool checks_backup_late(struct findings *f, const struct state *state, int64_t now_ns)
{
    const struct backup_note *note = state != NULL ? backup_note_of(state) : NULL;
    char age[DURATION_BYTES];
    char period[DURATION_BYTES];
    if (note == NULL || note->period_ns == 0) return false;
    int64_t age_s = (now_ns - note->backup_ns) / SECOND_NS;
    int64_t period_s = (note->period_ns + SECOND_NS / 2) / SECOND_NS;
    if (age_s <= period_s + period_s / 2 || age_s <= BACKUP_LATE_S_MIN) return false;
    findings_add(f, CONDITION_NO_RECENT_BACKUP, "The last backup is %s old; they came every %s.",
                 duration_format(age_s * SECOND_NS, age),
                 duration_format(period_s * SECOND_NS, period));
    return true;
}

void checks_backup(struct findings *f,
                   const uint64_t *figures,
                   int64_t oldest_stream_ns,
                   int64_t now_ns)
{
    int64_t backup_s = (int64_t)figures[VITAL_BACKUP_S];
    int64_t age_s = now_ns / SECOND_NS - (backup_s != 0 ? backup_s : oldest_stream_ns / SECOND_NS);
    if (oldest_stream_ns == 0 || age_s <= BACKUP_AGE_S) return;
    findings_add(f, CONDITION_NO_RECENT_BACKUP, "%s is %" PRId64 " days old.",
                 backup_s != 0 ? "The last backup" : "No backup is known, and the oldest stream",
                 age_s / DAY_S);
}

/* ---- the cluster ---- */

void checks_voters(struct findings *f, size_t voters)
{
    if (voters == 0 || (voters >= 3 && voters % 2 == 1)) return;
    findings_add(f, CONDITION_VOTER_COUNT, "The cluster has %zu voter%s.", voters,
                 voters == 1 ? "" : "s");
}

static void
check_quorum(struct findings *f, const struct roster *r, const char *obstacle, const char *latest)
{
    char best[320] = "";
    if (r->leader != NULL && r->voters_up > r->voters / 2) return;
    if (latest != NULL)
        (void)snprintf(best, sizeof best, "%s Of the connected nodes, %.255s has the latest log.",
                       obstacle[0] != '\0' ? "." : "", latest);
    if (obstacle[0] != '\0') {
        findings_add(f, CONDITION_NO_QUORUM, "%s has no leader: %s%s", r->self->name, obstacle,
                     best);
    } else if (r->voters != 0) {
        findings_add(f, CONDITION_NO_QUORUM, "%s has no leader and reaches %zu of %zu voters.%s",
                     r->self->name, r->voters_up, r->voters, best);
    }
}

/* Returns the node to salvage if the majority does not return; NULL if that is not known. */
static const char *latest_log(const struct roster *r, const struct broker_parts *parts)
{
    const char *name = r->self->name;
    log_term term = 0;
    log_index last = group_log_end(parts->group, &term);
    for (struct cluster_peer *p = NULL; (p = cluster_partner_next(parts->cluster, p)) != NULL;) {
        if (p->level < LEVEL_HISTORY) return NULL;
        bool same = p->log_term == term && p->log_last == last;
        bool later = p->log_term > term || (p->log_term == term && p->log_last > last);
        if (!later && !(same && strcmp(p->name, name) < 0)) continue;
        name = p->name;
        term = p->log_term;
        last = p->log_last;
    }
    return last != 0 ? name : NULL;
}

static void check_member(struct findings *f, const struct roster_node *n)
{
    if (n->role == ROSTER_REMOTE) {
        if (n->current) return;
        findings_add(f, CONDITION_REMOTE_LAGS, "%s is %sup to %.0f s behind.", n->name,
                     n->up ? "" : "not connected, and ", (double)n->remote_lag_ns / 1e9);
    } else if (!n->up) {
        findings_add(f, CONDITION_NODE_DOWN, "%s is not connected.", n->name);
    } else if (n->figures != NULL && n->figures[VITAL_BEHIND] != 0) {
        findings_add(f, CONDITION_FOLLOWER_LAGS,
                     "%s is %.1f s behind, and refuses clients until it keeps up.", n->name,
                     (double)n->figures[VITAL_LAG_NS] / 1e9);
    } else if (!n->current && n->lag != 0) {
        findings_add(f, CONDITION_FOLLOWER_LAGS, "%s is %" PRIu64 " entries behind the leader.",
                     n->name, n->lag);
    }
}

/* The median counts as the right time. Of two middle clocks it takes the earlier one. */
static void check_clocks(struct findings *f, const struct roster *r)
{
    int64_t offsets[ROSTER_NODES_MAX];
    size_t count = 0;
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->count; n++) {
        if (n->clock_known) offsets[count++] = n->clock_offset_ns;
    }
    if (count < 2) return;
    qsort(offsets, count, sizeof offsets[0], array_compare_i64);
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->count; n++) {
        int64_t ahead_ns = n->clock_offset_ns - offsets[(count - 1) / 2];
        if (!n->clock_known || llabs(ahead_ns) <= CLOCK_APART_NS) continue;
        findings_add(f, CONDITION_CLOCK_WRONG, "The clock of %s is %.0f s %s the others.", n->name,
                     (double)llabs(ahead_ns) / 1e9, ahead_ns > 0 ? "ahead of" : "behind");
    }
}

static void
check_version(struct findings *f, const struct roster_node *self, const struct roster_node *n)
{
    if (n->version[0] != '\0' && strcmp(n->version, self->version) != 0) {
        findings_add(f, CONDITION_MIXED_VERSIONS, "%s runs %s, and %s runs %s.", n->name,
                     n->version, self->name, self->version);
    } else if (n->level != 0 && n->level != self->level) {
        findings_add(f, CONDITION_MIXED_VERSIONS, "%s speaks feature level %u, and %s speaks %u.",
                     n->name, n->level, self->name, self->level);
    }
}

/* Every member holds all data, so one without a key exposes it. Leases need every voter. */
static void check_settings(struct findings *f, const struct roster *r)
{
    bool keys = false, leases = false;
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->members; n++) {
        if (n->figures == NULL) continue;
        uint64_t encryption = n->figures[VITAL_ENCRYPTION];
        keys |= encryption >= ENCRYPTION_STARTING && encryption <= ENCRYPTION_ON;
        leases |= n->role <= ROSTER_FOLLOWER && n->figures[VITAL_READ_LEASES] != 0;
    }
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->members; n++) {
        if (n->figures == NULL) continue;
        if (keys && n->figures[VITAL_ENCRYPTION] <= ENCRYPTION_OFF)
            findings_add(f, CONDITION_UNENCRYPTED_DATA, "%s has no key.", n->name);
        if (leases && n->role <= ROSTER_FOLLOWER && n->figures[VITAL_READ_LEASES] == 0)
            findings_add(f, CONDITION_MIXED_LEASES, "%s lacks read_leases.", n->name);
    }
}

/* The operator may have ended the tool for good, so the warning does not last. */
static void check_archive(struct findings *f, const struct group *g, int64_t now_ns)
{
    int64_t lag_ns = g == NULL ? -1 : now_ns - archive_pin_time(g);
    if (lag_ns < 0 || lag_ns >= DAY_S * SECOND_NS) return;
    standstill_check(f, &(struct progress_report){.kind = PROGRESS_ARCHIVE,
                                                  .name = "The archive of gannet backup --follow",
                                                  .still_ns = (uint64_t)lag_ns});
}

void checks_cluster(struct findings *f,
                    const struct roster *r,
                    const struct broker_parts *parts,
                    int64_t now_ns)
{
    struct cluster *c = parts->cluster;
    char text[CLUSTER_HINDRANCE_BYTES];
    bool member = c != NULL && parts->group != NULL;
    bool hindered = member && cluster_hindrance(c, group_leader(parts->group), text, sizeof text);
    for (struct cluster_peer *p = NULL; member && (p = cluster_peer_next(c, p)) != NULL;) {
        if (!p->up || !p->apart) continue;
        findings_add(f, CONDITION_SPLIT_CLUSTER, "%s belongs to another cluster than %s.", p->name,
                     r->self->name);
    }
    char conflict[CONFLICT_TEXT_BYTES];
    for (size_t at = 0; c != NULL && conflicts_next(c, &at, conflict);) {
        findings_add(f, CONDITION_SPLIT_CLUSTER, "%s reports: %s", r->self->name, conflict);
    }
    check_archive(f, parts->group, now_ns);
    if (member && (r->members > 1 || cluster_expected(c) != 0)) checks_voters(f, r->voters);
    check_quorum(f, r, hindered ? text : "", member ? latest_log(r, parts) : NULL);
    check_clocks(f, r);
    check_settings(f, r);
    for (size_t i = 0; i < r->count; i++) {
        const struct roster_node *n = &r->nodes[i];
        if (i < r->members) check_member(f, n);
        if (n->figures != NULL) {
            checks_node(f, n->name, n->figures, now_ns);
            standstill_check_node(f, n->name, n->figures, n->standstills);
        }
        check_version(f, r->self, n);
    }
    /* A node that the config names or expects counts only if no member is down. */
    if (c != NULL && f->counts[CONDITION_NODE_DOWN] == 0 && cluster_absent(c, text, sizeof text))
        findings_add(f, CONDITION_NODE_DOWN, "%s", text);
}

/* ---- streams ---- */

/* A limit of 0 forbids such streams, so nobody relies on space there. */
static bool near_limit(uint64_t used, int64_t limit)
{
    return limit > 0 && used >= (uint64_t)(limit - limit / 10);
}

void checks_storage(struct findings *f,
                    const char *account,
                    struct state_account_counts used,
                    struct server_limits limits)
{
    for (int memory = 0; memory < 2; memory++) {
        uint64_t bytes = memory ? used.memory_bytes : used.storage_bytes;
        int64_t limit = memory ? limits.memory_bytes : limits.file_bytes;
        if (!near_limit(bytes, limit)) continue;
        findings_add(f, CONDITION_STORAGE_LIMIT, "The %s streams of %s%s use %s of %s.",
                     memory ? "memory" : "file", account == NULL ? "the server" : "account ",
                     account == NULL ? "" : account, size_text(bytes).at,
                     size_text((uint64_t)limit).at);
    }
}

static bool has_limit(const struct stream_config *c)
{
    /* An object store holds what its users put there, like a bucket with a history. */
    bool objects = c->allow_rollup_hdrs && c->name.bytes > 4 && memcmp(c->name.at, "OBJ_", 4) == 0;
    return c->retention != RETENTION_LIMITS || c->max_age_ns > 0 || c->max_bytes > 0 ||
           c->max_msgs > 0 || c->max_msgs_per_subject > 0 || c->sealed || objects;
}

static void check_suspensions(struct findings *f, const struct stream *s)
{
    char text[SUSPENSION_TEXT_BYTES];
    struct work work;
    for (size_t at = 0; suspension_next(s, &at, &work);) {
        if (suspension_describe(s->state, work, text))
            findings_add(f, CONDITION_WORK_SUSPENDED, "The cluster has suspended %s.", text);
    }
}

bool checks_stream(struct findings *f, const struct stream *s, const struct store_counts *counts)
{
    check_suspensions(f, s);
    const struct stream_config *c = &s->config;
    bool full = c->discard == DISCARD_NEW && !c->sealed &&
                (near_limit(counts->bytes, c->max_bytes) || near_limit(counts->msgs, c->max_msgs));
    bool unlimited =
        !has_limit(c) && (counts->msgs > UNLIMITED_MESSAGES || counts->bytes > UNLIMITED_BYTES);
    if (!full && !unlimited) return false;
    findings_add(f, full ? CONDITION_STORAGE_LIMIT : CONDITION_STREAM_UNLIMITED,
                 "%.*s (account %.*s) holds %" PRIu64 " messages, %s.", SHOWN(c->name),
                 SHOWN(s->account), counts->msgs, size_text(counts->bytes).at);
    return unlimited;
}
