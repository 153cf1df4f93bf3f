/* front_interest.c - see front_interest.h. */
#include "broker/js/common/front_interest.h"

#include "raft/propose.h"
#include "store/base/levels.h"

void front_interest_set(struct engine *e,
                        const struct front_epoch *epoch,
                        uint32_t consumer,
                        bool uses)
{
    const struct command_session_uses c = {epoch->session, epoch->number, consumer, uses};
    CHECK(state_level(e->o.state) >= LEVEL_FRONT_INTEREST);
    entry_put_session_uses(propose_open(e->o.group, ENTRY_SESSION_BYTES), &c);
    propose_close(e->o.group, NULL);
}

/* With `anew` it also adds a listed consumer, whose removal may be on its way through the log. */
static void add(const struct js_consumer *jc, const struct front_epoch *epoch, bool anew)
{
    struct engine *e = jc->engine;
    const struct session *s = map_get_u64(&session_all(e->o.state)->by_id, epoch->session);
    if (epoch->holder == 0 || epoch->said_bye || e->leader == 0) return;
    if (s == NULL || s->epoch != epoch->number) return;
    anew = anew && state_level(e->o.state) >= LEVEL_FRONT_INTEREST;
    if (anew || session_may_add(e->o.state, s, jc->consumer))
        front_interest_set(e, epoch, jc->consumer->id, true);
}

void front_interest_pulled(struct js_consumer *jc, const struct front_request *request)
{
    const struct js_puller puller = {request->epoch->session, request->channel};
    bool anew = session_may_list(jc->consumer) && jc->client.puller.session == 0;
    jc->client.puller = puller;
    add(jc, request->epoch, anew);
}

/* Returns the front of this node that has the push consumer's subscriber number *index, and moves
 * *index past that front's subscribers. Returns NULL after the last one. */
static const struct front_epoch *next_front(const struct js_consumer *jc, uint64_t *index)
{
    const struct engine *e = jc->engine;
    const struct consumer_config *c = &jc->consumer->config;
    const struct front_epoch *epoch = NULL;
    while (epoch == NULL) {
        struct router_member member = {.node = e->o.self, .index = *index};
        router_find_member(e->o.router, jc->stream->account, c->deliver_subject, c->deliver_group,
                           &member);
        if (member.alike == 0) return NULL;
        *index += member.alike;
        if (member.holder != 0) epoch = map_get_u64(&e->holders, member.holder);
    }
    return epoch;
}

void front_interest_look(const struct js_consumer *jc, bool changed)
{
    const struct front_epoch *epoch;
    if (jc->engine->holders.count == 0 || !jc->bound || !session_may_list(jc->consumer)) return;
    for (uint64_t index = 0; (epoch = next_front(jc, &index)) != NULL;)
        add(jc, epoch, changed);
}

bool front_interest_listens(const struct js_consumer *jc, const struct front_epoch *epoch)
{
    const struct front_epoch *each;
    for (uint64_t index = 0; (each = next_front(jc, &index)) != NULL;) {
        if (each->holder == epoch->holder) return true;
    }
    return false;
}
