/* bystander.c - see bystander.h. */
#include "broker/peers/bystander.h"

#include "broker/js/stream/engine_nobody.h"
#include "store/base/logger.h"

#define BYSTANDER_BYTES (2 * JS_PRESSURE_BYTES)
#define BYSTANDER_LOG_NS (10 * NS_PER_S)

static void refuse(struct bystander *b, struct engine *e, const struct message *m)
{
    struct mono now = env_mono(e->o.env);
    b->refused++;
    engine_nobody_say(e, m->account, m->reply, m->subject);
    if (b->logged.ns != 0 && now.ns - b->logged.ns < BYSTANDER_LOG_NS) return;
    LOG_CODE(WRN, LOG_TOO_FAST,
             "JetStream: clients of nodes without JetStream send faster than a majority stores: "
             "%llu messages were refused",
             (unsigned long long)b->refused);
    b->logged = now;
    b->refused = 0;
}

void bystander_deliver(struct bystander *b, struct engine *e, const struct message *m, bool alone)
{
    b->served = env_mono(e->o.env);
    if (propose_outstanding(e->o.group) + e->fast_bytes > BYSTANDER_BYTES) {
        refuse(b, e, m);
        return;
    }
    if (router_publish_engine(e->o.router, m) || !alone) return;
    if (!engine_nobody(e, m)) engine_nobody_say(e, m->account, m->reply, m->subject);
}
