/* recall.c - see recall.h. */
#include "broker/js/consumer/recall.h"

#include <stdlib.h>

#include "raft/propose.h"
#include "store/base/array.h"
#include "store/state/paged/pending.h"

#define STEP_MESSAGES 128
#define STEPS_AHEAD 64 /* After so many steps, a pass waits for its proposals. */

struct recall_consumer {
    uint32_t id;
    /* Its last delivery when the pass began. The holder's later ones stay. Their times would not
     * tell them apart, since a leader may set the log's time back. */
    uint64_t until_cseq;
};

static void add_consumer(struct recall *r, const struct consumer *c, size_t *max)
{
    if (c->pending.count == 0 || (r->wants != NULL && !r->wants(r, c))) return;
    ARRAY_ROOM(r->consumers, *max, r->count + 1, 1);
    r->consumers[r->count++] = (struct recall_consumer){c->id, c->delivered.cseq};
}

void recall_begin(struct recall *r)
{
    size_t max = 0;
    CHECK(r->verdict != NULL && r->consumers == NULL);
    r->after = 0;
    r->last = UINT64_MAX;
    /* A front also gets deliveries of other accounts, through imports. */
    LIST_FOREACH (const struct js_stream, js, &r->engine->streams, node) {
        for (const struct consumer *c = NULL; (c = consumer_after(js->stream, c)) != NULL;)
            add_consumer(r, c, &max);
    }
}

void recall_begin_range(struct recall *r,
                        const struct consumer *c,
                        stream_seq first,
                        stream_seq last)
{
    size_t max = 0;
    CHECK(r->verdict != NULL && r->consumers == NULL && first != 0);
    r->after = first - 1;
    r->last = last;
    add_consumer(r, c, &max);
}

static enum recall_result step_consumer(struct recall *r, struct consumer *c, uint64_t until_cseq)
{
    struct pending_range page;
    struct consumer_pending p;
    struct ack_report report = {.consumer = c->engine};
    bool any = false;
    if (r->after >= r->last || !pending_range_after(&c->pending, r->after, &page) ||
        page.first > r->last)
        return RECALL_DONE;
    if (!pending_fetch(&c->pending, page.last) && ++r->tries < STORE_READ_TRIES)
        return RECALL_WAITS;
    r->tries = 0;
    for (int n = 0; n < STEP_MESSAGES && pending_between(&c->pending, r->after, page.last, &p);
         n++) {
        r->after = p.sseq;
        if (p.delay_ns >= 0 || p.cseq > until_cseq) continue;
        enum ack_verdict verdict = r->verdict(r, c, &p);
        ack_report_add(&report, verdict, &p);
        any |= verdict != VERDICT_NONE;
        r->took_back |= verdict == VERDICT_LOST || verdict == VERDICT_UNSENT;
    }
    ack_report_end(&report);
    if (any) r->proposed = propose_newest(r->engine->o.group);
    pending_trim(r->engine->o.state);
    scheduler_count(r->engine->o.env, STEP_MESSAGES / 4);
    return RECALL_MORE;
}

enum recall_result recall_step(struct recall *r)
{
    if (!r->engine->started) return RECALL_DONE;
    if (r->count == 0 || r->steps >= STEPS_AHEAD) {
        if (r->proposed != 0 && !propose_passed(r->engine->o.group, r->proposed))
            return RECALL_WAITS;
        r->proposed = r->steps = 0;
        if (r->count == 0) return RECALL_DONE;
    }
    r->steps++;
    const struct recall_consumer *at = &r->consumers[r->count - 1];
    struct consumer *c = state_consumer_by_id(r->engine->o.state, at->id);
    bool gone = c == NULL || c->engine == NULL;
    enum recall_result result = gone ? RECALL_DONE : step_consumer(r, c, at->until_cseq);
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
