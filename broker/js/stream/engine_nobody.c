/* engine_nobody.c - messages that nobody took. 'No responders' is a statement about the whole
 * cluster's state, so a node that may lag behind looks again after a linearizable read before it
 * says so. One that is new or was emptied lags behind by all of it, and knows of no members yet: the
 * config says that there are others. */
#include <stdlib.h>

#include "broker/core/answers.h"
#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/engine_nobody.h"

void engine_nobody_say(struct engine *e, struct account *a, struct text to, struct text subject)
{
    char room[ANSWERS_HEADER_BYTES];
    if (to.bytes == 0) return;
    const struct message request = {.account = a, .subject = subject, .reply = to};
    const struct message answer = answers_no_responders(&request, room);
    (void)router_publish(e->o.router, &answer);
}

struct held {
    struct js_read read;
    struct message m;
};

static void held_done(struct js_read *r)
{
    struct held *h = CONTAINER_OF(r, struct held, read);
    struct engine *e = r->account->engine;
    engine_read_end(r);
    if (e->started && !front_request_ended(h->m.request)) {
        e->retrying = true;
        size_t taken = router_publish(e->o.router, &h->m);
        e->retrying = false;
        if (taken == 0) engine_nobody_say(e, h->m.account, h->m.reply, h->m.subject);
    }
    front_request_release(h->m.request);
    sender_release(h->m.from);
    free(h);
}

bool engine_nobody(struct engine *e, const struct message *m)
{
    if (e->leads || e->retrying || !e->started || m->reply.bytes == 0) return false;
    bool asks = m->account->jetstream || m->account->links.import_count != 0;
    struct js_account *ja = m->account->engine;
    if (!asks || ja == NULL || e->o.cluster == NULL) return false;
    if (engine_read_full(ja)) return true;
    size_t bytes = sizeof(struct held) + m->subject.bytes + m->reply.bytes + m->header.bytes +
                   m->body.bytes + 1;
    struct held *h = check_alloc(bytes);
    char *at = (char *)(h + 1);
    h->m = (struct message){.account = m->account,
                            .subject = text_copy_to(&at, m->subject),
                            .reply = text_copy_to(&at, m->reply),
                            .header = text_copy_to(&at, m->header),
                            .body = text_copy_to(&at, m->body),
                            .from = sender_ref(m->from),
                            .request = front_request_ref(m->request),
                            .again = m->again,
                            .imported = m->imported};
    h->read.done = held_done;
    h->read.bytes = bytes;
    engine_read(ja, &h->read);
    return true;
}
