/* watchdog.c - the invariant of deliveries, looked at every second where they are decided: messages
 * there and somebody waiting imply a delivery in flight or a known reason. The count must stay 0; a
 * violation is mended by starting over from what was applied. */
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/watchdog.h"
#include "store/base/logger.h"

#define WATCHDOG_NS (2 * NS_PER_S)

/* Somebody could get something, and nothing is on its way. */
static bool watchdog_stuck(struct js_consumer *jc)
{
    if (!engine_decides(jc) || jc->leader.flight_count != 0 || list_linked(&jc->dirty))
        return false;
    const struct consumer_config *c = &jc->consumer->config;
    if (c->rate_limit_bps > 0 || c->replay_policy == REPLAY_ORIGINAL) return false;
    if (jc->leader.order != NULL && jc->unreadable) return false; /* Its position stands still. */
    if (deliver_available(jc) == 0 && !deliver_again(jc)) return false;
    struct deliver_slot slot;
    return !deliver_paused(jc) && deliver_target(jc, 1, &slot);
}

void watchdog_check(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    uint64_t now = env_mono(e->o.env).ns;
    if (!watchdog_stuck(jc)) {
        jc->leader.idle_since.ns = 0;
        return;
    }
    /* A search for a rare subject waits for one block after another, and is not stuck. */
    if (jc->leader.idle_since.ns == 0 || jc->leader.position != jc->leader.idle_position)
        jc->leader.idle_since.ns = now;
    jc->leader.idle_position = jc->leader.position;
    if (now - jc->leader.idle_since.ns < WATCHDOG_NS) return;
    jc->leader.idle_since.ns = 0;
    e->stuck++;
    LOG_CODE(WRN, LOG_CONSUMER_STUCK,
             "Consumer %s > %.*s has %llu messages and a waiting client but no delivery in "
             "progress; restarting its delivery",
             jc->stream->name, (int)jc->consumer->name.bytes, jc->consumer->name.at,
             (unsigned long long)jc->consumer->num_pending);
    jc->leader.position = 0;
    jc->leader.scan = true;
    engine_consumer_dirty(jc);
}
