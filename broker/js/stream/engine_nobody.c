/* engine_nobody.c - messages that nobody took. 'No responders' is a statement about the whole
 * cluster's state, so a node that may lag behind looks again after a linearizable read before it
 * says so. One that is new or was emptied lags behind by all of it, and knows of no members yet: the
 * config says that there are others. */

#include "broker/core/answers.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/engine_nobody.h"
#include "broker/js/stream/hold.h"
#include "broker/js/stream/publish.h"

void engine_nobody_say(struct engine *e, struct account *a, struct text to, struct text subject)
{
    char room[ANSWERS_HEADER_BYTES];
    if (to.bytes == 0) return;
    const struct message request = {.account = a, .subject = subject, .reply = to};
    const struct message answer = answers_no_responders(&request, room);
    (void)router_publish(e->o.router, &answer);
}

/* A leader may answer after a follower has, and a new one may not know yet what is committed. */
bool engine_nobody_knows_all(const struct engine *e)
{
    return e->leads && e->read_at.ns >= e->leads_since.ns &&
           state_at(e->o.state).index >= group_committed(e->o.group);
}

bool engine_nobody(struct engine *e, const struct message *m)
{
    if (!e->started || e->o.cluster == NULL) return false;
    if (m->reply.bytes == 0) return hold_follower(e, m);
    bool asks = m->account->jetstream || m->account->links.import_count != 0;
    struct js_account *ja = m->account->engine;
    if (!asks || ja == NULL || hold_is_releasing(e) || engine_nobody_knows_all(e)) return false;
    if (engine_read_full(ja)) return true;
    publish_find_orphans(e);
    hold_unheard(ja, m);
    return true;
}
