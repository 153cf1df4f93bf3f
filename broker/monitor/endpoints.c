/* endpoints.c - the table of endpoints. */
#include "broker/monitor/monitor.h"

/* clang-format off */
const struct monitor_row monitor_rows[] = {
    /* path             answer            format           debug port    sys */
    {"/varz",           varz_answer,      MONITOR_JSON,    DEBUG_ABSENT, "VARZ"},
    {"/connz",          connz_answer,     MONITOR_JSON,    DEBUG_ABSENT, "CONNZ"},
    {"/routez",         routez_answer,    MONITOR_JSON,    DEBUG_ABSENT, "ROUTEZ"},
    {"/subsz",          subsz_answer,     MONITOR_JSON,    DEBUG_ABSENT, "SUBSZ"},
    {"/subscriptionsz", subsz_answer,     MONITOR_JSON,    DEBUG_ABSENT, NULL},
    {"/accountz",       accountz_answer,  MONITOR_JSON,    DEBUG_ABSENT, "ACCOUNTZ"},
    {"/accstatz",       accountz_stats,   MONITOR_JSON,    DEBUG_ABSENT, NULL},
    {"/jsz",            jsz_answer,       MONITOR_JSON,    DEBUG_ABSENT, "JSZ"},
    {"/gatewayz",       routez_gateways,  MONITOR_JSON,    DEBUG_ABSENT, "GATEWAYZ"},
    {"/leafz",          routez_leafs,     MONITOR_JSON,    DEBUG_TOKEN,  "LEAFZ"},
    {"/raftz",          raftz_answer,     MONITOR_JSON,    DEBUG_ABSENT, "RAFTZ"},
    {"/ipqueuesz",      raftz_queues,     MONITOR_JSON,    DEBUG_ABSENT, "IPQUEUESZ"},
    {NULL,              process_expvarz,  MONITOR_JSON,    DEBUG_ABSENT, "EXPVARZ"},
    {NULL,              process_profilez, MONITOR_JSON,    DEBUG_ABSENT, "PROFILEZ"},
    {"/healthz",        healthz_answer,   MONITOR_HEALTH,  DEBUG_ABSENT, "HEALTHZ"},
    {"/livez",          healthz_live,     MONITOR_HEALTH,  DEBUG_ABSENT, NULL},
    {"/readyz",         healthz_ready,    MONITOR_HEALTH,  DEBUG_ABSENT, NULL},
    {"/startupz",       healthz_startup,  MONITOR_HEALTH,  DEBUG_ABSENT, NULL},
    {"/statusz",        statusz_answer,   MONITOR_JSON,    DEBUG_TOKEN,  "STATUSZ"},
    {"/policyz",        policyz_answer,   MONITOR_JSON,    DEBUG_TOKEN,  "POLICYZ"},
    {"/metrics",        metrics_answer,   MONITOR_METRICS, DEBUG_TOKEN,  NULL},
    {"/",               page_answer,      MONITOR_HTML,    DEBUG_PUBLIC, NULL},
};
/* clang-format on */
const size_t monitor_row_count = ARRAY_COUNT(monitor_rows);
static_assert(ARRAY_COUNT(monitor_rows) <= ARRAY_COUNT(((struct monitor *)0)->request_counts),
              "each endpoint is counted");

const struct monitor_row *monitor_find(struct text name, bool sys)
{
    for (const struct monitor_row *row = monitor_rows; row < ARRAY_END(monitor_rows); row++) {
        const char *own = sys ? row->sys : row->path;
        if (own != NULL && text_equal(text_of(own), name)) return row;
    }
    return NULL;
}
