/* front_consumers.c - a hub node removes the consumers that a front's clients no longer use from
 * its session (broker/js/common/front_interest.h).
 *
 * The evidence is the front's FLOOR. The first one follows all its subscriptions, and each later
 * one shows that the front would have passed a pull on. */
#include "broker/front/front_hub_impl.h"
#include "broker/js/common/front_interest.h"
#include "broker/js/consumer/clockwork.h"
#include "broker/js/consumer/pull.h"

#define BEAT_CONSUMERS 256 /* So many are checked in one beat. */
#define AWAY_NS (2 * FRONT_KEEPALIVE_NS)

void front_consumers_heard(struct hub_link *h)
{
    struct mono now = env_mono(h->hub->engine->o.env);
    if (h->floor_at.ns == 0 || now.ns - h->floor_at.ns > AWAY_NS) h->present_since = now;
    h->floor_at = now;
}

static bool is_used(struct hub_link *h, struct js_consumer *jc)
{
    const struct js_puller *last = &jc->client.puller;
    if (jc->push) return front_interest_listens(jc, h->epoch);
    if (pull_of_epoch(jc, h->epoch)) {
        jc->active = env_mono(jc->engine->o.env);
        return true;
    }
    if (last->session == h->epoch->session &&
        front_channels_get(&h->channels, last->channel) == NULL)
        return false;
    uint64_t since_ns = jc->active.ns > h->present_since.ns ? jc->active.ns : h->present_since.ns;
    return h->floor_at.ns < since_ns + (uint64_t)clockwork_idle_threshold(jc);
}

void front_consumers_beat(struct hub_link *h)
{
    struct engine *e = h->hub->engine;
    const struct session *s = map_get_u64(&session_all(e->o.state)->by_id, h->epoch->session);
    if (s == NULL || h->floor_at.ns == 0) return;
    for (size_t n = 0; n < s->consumer_count && n < BEAT_CONSUMERS; n++) {
        uint32_t id = s->consumers[h->next_consumer++ % s->consumer_count];
        const struct consumer *c = state_consumer_by_id(e->o.state, id);
        struct js_consumer *jc = c == NULL ? NULL : c->engine;
        if (jc != NULL && session_may_list(c) && is_used(h, jc)) continue;
        if (jc != NULL) jc->client.puller.session = 0; /* The next pull adds it again. */
        front_interest_set(e, h->epoch, id, false);
    }
}
