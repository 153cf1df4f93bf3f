/* recall.c - see recall.h. */
#include "broker/js/consumer/recall.h"

#include <stdlib.h>

#include "broker/js/common/unacked.h"
#include "raft/propose.h"
#include "store/base/array.h"
#include "store/state/paged/pending.h"

#define STEP_MESSAGES 64

struct recall_consumer {
    uint32_t id;
    /* Its last delivery when the pass began. The holder's later ones stay. Their times would not
     * tell them apart, since a leader may set the log's time back. */
    uint64_t until_cseq;
};

static void add_consumers(struct recall *r, const struct stream *s, size_t *max)
{
    for (const struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (c->pending.count == 0) continue;
        ARRAY_ROOM(r->consumers, *max, r->count + 1, 16);
        r->consumers[r->count++] = (struct recall_consumer){c->id, c->delivered.cseq};
    }
}

void recall_begin(struct recall *r)
{
    size_t max = 0;
    CHECK((r->holder != 0) != (r->fate != NULL) && r->consumers == NULL);
    /* A front also gets deliveries of other accounts, through imports. */
    LIST_FOREACH (const struct js_stream, js, &r->engine->streams, node)
        add_consumers(r, js->stream, &max);
}

/* Apply ignores the command if the message was delivered again meanwhile. */
static void take_back(struct engine *e, const struct consumer *c, const struct consumer_pending *p)
{
    const struct command_ack ack = {.stream = c->stream->id,
                                    .consumer = c->id,
                                    .kind = ACK_UNSENT,
                                    .cseq = p->cseq,
                                    .seq_count = 1};
    entry_put_ack(propose_open(e->o.group, 80), &ack, &p->sseq);
    propose_close(e->o.group, NULL);
}

static enum recall_result step_consumer(struct recall *r, struct consumer *c, uint64_t until_cseq)
{
    struct pending_range page;
    struct consumer_pending p;
    if (!pending_range_after(&c->pending, r->after, &page)) return RECALL_DONE;
    if (!pending_fetch(&c->pending, page.last) && ++r->tries < STORE_READ_TRIES)
        return RECALL_READING;
    r->tries = 0;
    for (int n = 0; n < STEP_MESSAGES && pending_between(&c->pending, r->after, page.last, &p);
         n++) {
        r->after = p.sseq;
        if (p.holder == 0 || p.delay_ns >= 0) continue;
        if (r->fate != NULL) {
            enum recall_fate fate = r->fate(r, c, &p);
            if (fate == RECALL_LOST) unacked_propose_lost(r->engine, c, p.sseq, p.cseq);
            if (fate == RECALL_UNSENT) take_back(r->engine, c, &p);
        } else if (p.holder == r->holder && p.cseq <= until_cseq && r->lost(r, c, p.cseq)) {
            take_back(r->engine, c, &p);
            r->proposed = true;
        }
    }
    pending_trim(r->engine->o.state);
    scheduler_count(r->engine->o.env, STEP_MESSAGES / 4);
    return RECALL_MORE;
}

enum recall_result recall_step(struct recall *r)
{
    if (r->count == 0 || !r->engine->started) return RECALL_DONE;
    const struct recall_consumer *at = &r->consumers[r->count - 1];
    struct consumer *c = state_consumer_by_id(r->engine->o.state, at->id);
    enum recall_result result = c == NULL ? RECALL_DONE : step_consumer(r, c, at->until_cseq);
    if (result != RECALL_DONE) return result;
    r->after = 0;
    r->count--;
    return RECALL_MORE;
}

void recall_free(struct recall *r)
{
    free(r->consumers);
    r->consumers = NULL;
    r->count = 0;
}

void recall_serve(struct engine *e, struct front_epoch *epoch)
{
    CHECK(epoch->holder != 0 && epoch->ops != NULL);
    (void)map_take_u64(&e->holders, epoch->holder);
    map_put_u64(&e->holders, epoch->holder, epoch);
}

void recall_leave(struct engine *e, const struct front_epoch *epoch)
{
    if (map_get_u64(&e->holders, epoch->holder) == epoch)
        (void)map_take_u64(&e->holders, epoch->holder);
}

void recall_returning(struct engine *e, uint64_t holder)
{
    struct front_epoch *epoch = holder == 0 ? NULL : map_get_u64(&e->holders, holder);
    if (epoch != NULL) epoch->returning = propose_newest(e->o.group);
}

bool recall_returned(const struct engine *e, const struct front_epoch *epoch)
{
    return epoch->returning == 0 || propose_passed(e->o.group, epoch->returning);
}
