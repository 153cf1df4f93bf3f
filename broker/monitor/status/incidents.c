/* incidents.c - see incidents.h. */
#include "broker/monitor/status/incidents.h"

#include <inttypes.h>

#include "broker/core/refusals.h"
#include "broker/monitor/monitor_codes.h"
#include "store/base/logger.h"

#define MINUTE_NS (60 * NS_PER_S)
#define ERROR_NS (15 * MINUTE_NS)

/* A row's position is its bit: add new rows at the end. */
static const struct incident_row {
    const char *code;
    enum condition condition;
    const char *what;
} incident_rows[] = {
    {"LIMIT-REACHED", CONDITION_REQUESTS_REFUSED, "refused requests or connections at a limit"},
    {"TOO-FAST", CONDITION_REQUESTS_REFUSED, "refused messages that came too fast"},
    {"SLOW-CONSUMER", CONDITION_REQUESTS_REFUSED, "disconnected a client that read too slowly"},
    {"BACKUP-FAILED", CONDITION_RECENT_ERROR, "could not serve a backup"},
    {"BACKUP-TIME-NOT-SAVED", CONDITION_RECENT_ERROR, "could not save the time of a backup"},
    {"CLUSTER-DATA-LOST", CONDITION_RECENT_ERROR,
     "formed an empty cluster after all data was lost"},
    {"CONSUMER-STUCK", CONDITION_RECENT_ERROR, "had to restart a consumer's delivery"},
    {"DISK-FAILED", CONDITION_RECENT_ERROR, "could not read or write its disk"},
    {"FILE-FAILED", CONDITION_RECENT_ERROR, "could not write or delete a file"},
    {"LOG-LINES-DROPPED", CONDITION_RECENT_ERROR, "dropped log lines because their reader stalled"},
    {"STATE-DIFFERS", CONDITION_RECENT_ERROR, "found that the nodes' states differ"},
    {"STORE-CORRUPT", CONDITION_RECENT_ERROR, "found corrupt data in its store"},
    {"FRONT-EXPIRED", CONDITION_RECENT_ERROR, "lost its session and any requests in flight"},
    {"ISSUER-KEYS-UNAVAILABLE", CONDITION_RECENT_ERROR, "could not get the keys of a token issuer"},
    {"LEAF-DROPPED", CONDITION_REQUESTS_REFUSED, "dropped a message on a leaf link"},
    {"ACCOUNT-JWT-REFUSED", CONDITION_RECENT_ERROR, "could not use the JWT of an account"},
    {"BACKUP-TOOL-FAILED", CONDITION_RECENT_ERROR, "has logged the error of a failed backup"},
};
_Static_assert(ARRAY_COUNT(incident_rows) <= INCIDENTS_MAX, "each row needs a place");

static void log_refusals(struct incidents *in, struct refusals refusals, struct mono now)
{
    if (refusals.count == in->refusals_logged || now.ns < in->refusals_log_due.ns) return;
    LOG_CODE(ERR, LOG_LIMIT_REACHED,
             "Limits refused %" PRIu64 " requests or connections, the last with \"%s\". Raise the "
             "limit, or delete what is not needed",
             refusals.count - in->refusals_logged, refusals.last);
    in->refusals_logged = refusals.count;
    in->refusals_log_due.ns = now.ns + MINUTE_NS;
}

uint64_t incidents_sample(struct incidents *in, struct mono now)
{
    struct refusals refusals = refusals_read();
    uint64_t bits = 0;
    if (!in->started) in->refusals_logged = in->rows[0].count = refusals.count;
    in->started = true;
    log_refusals(in, refusals, now);
    for (size_t i = 0; i < ARRAY_COUNT(incident_rows); i++) {
        const struct incident_row *row = &incident_rows[i];
        uint64_t count = i == 0 ? refusals.count : logger_count(row->code);
        uint64_t lasts_ns = row->condition == CONDITION_RECENT_ERROR ? ERROR_NS : MINUTE_NS;
        if (count != in->rows[i].count) in->rows[i].until.ns = now.ns + lasts_ns;
        in->rows[i].count = count;
        if (now.ns < in->rows[i].until.ns) bits |= UINT64_C(1) << i;
    }
    return bits;
}

void incidents_reloaded(struct incidents *in)
{
    in->rows[0].count = refusals_read().count;
    in->rows[0].until.ns = 0;
}

void incidents_report(struct findings *f, const char *node, uint64_t bits)
{
    for (size_t i = 0; i < ARRAY_COUNT(incident_rows); i++) {
        const struct incident_row *row = &incident_rows[i];
        if ((bits >> i & 1) != 0)
            findings_add(f, row->condition, "%s %s (%s).", node, row->what, row->code);
    }
}
