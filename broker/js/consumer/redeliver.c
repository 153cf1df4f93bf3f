/* redeliver.c - what is due again: ack wait, backoff, NAKs, and the end of max_deliver (8.7).
 * Leader only.
 *
 * No timer per message: a pass over the pending messages starts when the earliest deadline comes.
 * The due ones become the list that deliver.c serves before new messages, and the earliest of the
 * rest arms the timer. A pass works in pieces, one per loop iteration. It notes each page's
 * earliest deadlines, so that later passes skip the page, and don't read it if it was evicted. The
 * list is bounded too: when it overflowed and is used up, the next pass fills it again.
 *
 * A NAK, or more time for one message, needs no pass.
 *
 * Acks and deliveries that were on their way to the last leader get a moment to reach the new one.
 * It is short, so that leaders that change often don't hold redeliveries back. */
#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/unreadable.h"
#include "broker/js/consumer/redeliver.h"
#include "store/base/array.h"

/* A consumer without acks counts a message as sent when the sending node stays silent this long. */
#define UNCONFIRMED_NS (30 * (int64_t)NS_PER_S)
#define TAKEOVER_NS (2 * NS_PER_S)
#define STALL_NS (2 * JS_TICK_NS) /* Between two ticks. */
#define TAKEOVER_NAK_NS (100 * NS_PER_MS) /* the last leader may have heard it, too */
#define PAUSE_NS_PER_WORK 1000 /* Between passes, so that they take at most 1/20 of the time. */
#define PIECE_WORK 16384       /* Pages and messages that one piece of a pass checks. */
#define AGAIN_MAX 16384        /* The length of the list. */
#define GIVE_UP_WORK 3         /* More for a message that is given up: every node applies that. */
#define NOTES_DRIFT_NS ((int64_t)NS_PER_S)
#define FETCH_PAGES 64 /* Read together. */

struct giving_up {
    struct proposal proposal;
    struct js_consumer *consumer;
};

/* Messages that have been delivered often enough. */
struct exhausted {
    stream_seq seqs[JS_DELIVER_WINDOW];
    size_t count;
};

static void lower(uint64_t *ns, uint64_t to_ns)
{
    if (to_ns < *ns) *ns = to_ns;
}

int64_t redeliver_wait(const struct consumer_config *c, const struct consumer_pending *p)
{
    if (p->delay_ns >= 0) return p->delay_ns;
    if (c->ack_policy == ACK_POLICY_NONE) return UNCONFIRMED_NS;
    if (c->backoff_count == 0) return c->ack_wait_ns;
    size_t i = p->deliveries == 0 ? 0 : p->deliveries - 1;
    return c->backoff_ns[i < c->backoff_count ? i : c->backoff_count - 1];
}

struct mono redeliver_resumed(const struct engine *e)
{
    struct mono now = env_mono(e->o.env);
    return now.ns - e->ticked.ns > STALL_NS ? now : e->resumed;
}

static uint64_t redeliver_due(const struct js_consumer *jc, const struct consumer_pending *p)
{
    const struct engine *e = jc->engine;
    uint64_t wait = (uint64_t)redeliver_wait(&jc->consumer->config, p);
    uint64_t since = engine_mono_of(e, state_moved_on(e->o.state, p->time_ns)).ns;
    uint64_t due = since + wait, moment = wait < TAKEOVER_NS ? wait : TAKEOVER_NS;
    if (p->delay_ns >= 0) /* a NAK is the client's own wish */
        moment = since < e->leads_since.ns ? TAKEOVER_NAK_NS : 0;
    uint64_t soonest = e->leads_since.ns + moment;
    /* After a stall, as after a takeover, the acks that keep a queue waiting are still unread. */
    if (jc->consumer->config.extend_ack_wait && p->delay_ns < 0) {
        uint64_t awake = redeliver_resumed(e).ns + moment;
        if (awake > soonest) soonest = awake;
    }
    return due > soonest ? due : soonest;
}

static bool redeliver_over(const struct consumer_config *c, const struct consumer_pending *p)
{
    if (c->ack_policy == ACK_POLICY_NONE) return p->deliveries != 0;
    return c->max_deliver > 0 && p->deliveries >= (uint64_t)c->max_deliver;
}

static void redeliver_push(struct js_consumer *jc, stream_seq seq)
{
    ARRAY_ROOM(jc->leader.again, jc->leader.again_max, jc->leader.again_count + 1, 64);
    jc->leader.again[jc->leader.again_count++] = seq;
}

static void giving_up_done(struct proposal *p, const void *result)
{
    struct giving_up *g = CONTAINER_OF(p, struct giving_up, proposal);
    struct js_consumer *jc = g->consumer;
    struct engine *e = jc->engine;
    (void)result;
    jc->leader.pass.giving_up--;
    if (e->started && jc->consumer != NULL) engine_consumer_dirty(jc);
    engine_consumer_release(jc);
    free(g);
}

/* Proposes that the messages leave pending. They stay in the stream. A second proposal for the same
 * message does nothing. */
static void redeliver_exhaust(struct js_consumer *jc, struct exhausted *x)
{
    struct engine *e = jc->engine;
    if (x->count == 0) return;
    bool acks = jc->consumer->config.ack_policy != ACK_POLICY_NONE;
    struct command_ack c = {.stream = jc->consumer->stream->id,
                            .consumer = jc->consumer->id,
                            .kind = acks ? ACK_EXHAUSTED : ACK_ACK,
                            .seq_count = (uint32_t)x->count};
    struct giving_up *g = check_alloc(sizeof *g);
    g->proposal.done = giving_up_done;
    g->consumer = engine_consumer_ref(jc);
    jc->leader.pass.giving_up++;
    entry_put_ack(propose_open(e->o.group, 64 + 10 * x->count), &c, x->seqs);
    propose_close(e->o.group, &g->proposal);
    x->count = 0;
}

/* Makes sure that a pass starts at that time or earlier. */
static void redeliver_until(struct js_consumer *jc, uint64_t due)
{
    struct js_pass *pass = &jc->leader.pass;
    if (due > pass->latest_ns) pass->latest_ns = due;
    if (pass->active) {
        lower(&pass->earliest_ns, due);
    } else if (!wheel_pending(&jc->leader.redeliver) || due < jc->leader.redeliver.due_ns) {
        wheel_start(jc->engine->wheel, &jc->leader.redeliver, (struct mono){due});
    }
}

static bool list_full(const struct js_consumer *jc)
{
    return jc->leader.again_count >= AGAIN_MAX;
}

static bool page_needed(const struct js_consumer *jc, const struct pending_note *note, uint64_t now)
{
    return note->over_ns <= now || (note->again_ns <= now && !list_full(jc));
}

/* Lists or gives up the page's due messages, and writes its note. */
static void page_check(struct js_consumer *jc,
                       const struct pending_range *page,
                       uint64_t now,
                       struct exhausted *x)
{
    struct consumer *c = jc->consumer;
    struct js_pass *pass = &jc->leader.pass;
    struct consumer_pending p = {.sseq = page->first - 1};
    *page->note = (struct pending_note){UINT64_MAX, UINT64_MAX};
    for (; pending_between(&c->pending, p.sseq, page->last, &p); pass->work++) {
        uint64_t due = redeliver_due(jc, &p);
        bool over = redeliver_over(&c->config, &p);
        lower(over ? &page->note->over_ns : &page->note->again_ns, due);
        if (due > pass->latest_ns) pass->latest_ns = due;
        if (p.sseq <= pass->after) continue; /* The page was merged or refilled during the pass. */
        if (due > now) {
            lower(&pass->earliest_ns, due);
        } else if (over) {
            x->seqs[x->count++] = p.sseq;
            pass->work += GIVE_UP_WORK;
            if (x->count == ARRAY_COUNT(x->seqs)) redeliver_exhaust(jc, x);
            lower(&pass->earliest_ns, now + NS_PER_S);
        } else if (list_full(jc)) {
            pass->overflowed = true;
        } else {
            redeliver_push(jc, p.sseq);
        }
    }
}

/* The page has nothing to give up, and either nothing due or nothing that the list can take. */
static void page_skip(struct js_pass *pass, const struct pending_note *note, uint64_t now)
{
    lower(&pass->earliest_ns, note->over_ns);
    if (note->again_ns > now) {
        lower(&pass->earliest_ns, note->again_ns);
    } else {
        pass->overflowed = true;
    }
}

/* Returns true if the page is in memory. Otherwise it starts to read this page and the next. */
static bool page_fetched(struct js_consumer *jc, struct pending_range page, uint64_t now)
{
    struct pending *set = &jc->consumer->pending;
    if (unreadable_page(jc, set, page.first, &jc->leader.pass.waits)) return true;
    for (unsigned i = 1; i < FETCH_PAGES && pending_range_after(set, page.last, &page); i++) {
        if (page_needed(jc, page.note, now)) (void)pending_fetch(set, page.first);
    }
    return false;
}

/* Returns true if one piece can check all messages. */
static bool few_pending(const struct consumer *c)
{
    return c->pending.count <= PIECE_WORK && c->pending.evicted == 0;
}

/* A note is off by as much as entry time has moved against the monotonic clock since. */
static void notes_check(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    int64_t offset_ns = engine_now(e) - state_skipped(e->o.state) - (int64_t)env_mono(e->o.env).ns;
    if (llabs(offset_ns - jc->leader.notes_offset_ns) < NOTES_DRIFT_NS &&
        !few_pending(jc->consumer))
        return;
    jc->leader.notes_offset_ns = offset_ns;
    pending_forget_notes(&jc->consumer->pending);
}

static void pass_begin(struct js_consumer *jc)
{
    struct js_pass *pass = &jc->leader.pass;
    notes_check(jc);
    jc->leader.scan = false;
    jc->leader.again_count = jc->leader.again_at = 0;
    wheel_stop(&jc->leader.redeliver);
    /* With acks by flow control, a client that lost a message resets the consumer. */
    *pass = (struct js_pass){.active = jc->consumer->config.ack_policy != ACK_POLICY_FLOW,
                             .giving_up = pass->giving_up,
                             .earliest_ns = UINT64_MAX,
                             .latest_ns = pass->latest_ns};
}

static void pass_end(struct js_consumer *jc, uint64_t now)
{
    struct js_pass *pass = &jc->leader.pass;
    uint64_t soonest = now + pass->work * PAUSE_NS_PER_WORK;
    pass->active = false;
    wheel_stop(&jc->leader.redeliver);
    if (pass->earliest_ns != UINT64_MAX)
        redeliver_until(jc, pass->earliest_ns < soonest ? soonest : pass->earliest_ns);
}

static void pass_piece(struct js_consumer *jc)
{
    struct js_pass *pass = &jc->leader.pass;
    uint64_t now = env_mono(jc->engine->o.env).ns;
    uint64_t work_end = pass->work + PIECE_WORK;
    struct exhausted x;
    struct pending_range page;
    bool more;
    x.count = 0;
    while ((more = pending_range_after(&jc->consumer->pending, pass->after, &page)) &&
           pass->work < work_end) {
        if (!page_needed(jc, page.note, now)) {
            page_skip(pass, page.note, now);
        } else if (page_fetched(jc, page, now)) {
            page_check(jc, &page, now, &x);
        } else {
            break;
        }
        pass->after = page.last;
        pass->waits = 0;
        pass->work++;
    }
    pending_trim(jc->engine->o.state);
    redeliver_exhaust(jc, &x);
    if (!more) {
        pass_end(jc, now);
    } else if (pass->work >= work_end) { /* Otherwise the pass waits for a page. */
        engine_consumer_later(jc);
    }
}

static bool pass_wanted(const struct js_consumer *jc)
{
    if (jc->leader.pass.active || jc->leader.again_flights != 0) return false;
    return jc->leader.scan || (jc->leader.pass.overflowed && !deliver_again(jc));
}

void redeliver_picked(struct js_consumer *jc)
{
    if (pass_wanted(jc)) engine_consumer_later(jc);
}

void redeliver_scan(struct js_consumer *jc)
{
    struct js_pass *pass = &jc->leader.pass;
    if (pass->active) {
        /* Other clients' commands must not queue in the log after millions that give up. */
        if (pass->giving_up == 0 && !list_linked(&jc->cold)) pass_piece(jc);
        return;
    }
    if (!pass_wanted(jc)) return;
    pass_begin(jc);
    if (pass->active) pass_piece(jc);
}

/* Those that were picked leave the list when they are the half of it. */
static void redeliver_trim(struct js_consumer *jc)
{
    size_t left = jc->leader.again_count - jc->leader.again_at;
    if (jc->leader.again_at == 0 || jc->leader.again_at < left) return;
    memmove(jc->leader.again, jc->leader.again + jc->leader.again_at,
            left * sizeof *jc->leader.again);
    jc->leader.again_count = left;
    jc->leader.again_at = 0;
}

/* The first that is due and not before seq. */
static size_t redeliver_place(const struct js_consumer *jc, stream_seq seq)
{
    size_t low = jc->leader.again_at, high = jc->leader.again_count;
    ARRAY_SEARCH(low, high, middle, jc->leader.again[middle] < seq);
    return low;
}

void redeliver_changed(struct js_consumer *jc, stream_seq seq)
{
    struct consumer *c = jc->consumer;
    struct js_pass *pass = &jc->leader.pass;
    struct consumer_pending p;
    if (!engine_decides(jc) || c->config.ack_policy == ACK_POLICY_FLOW) return;
    if ((pass->active && seq > pass->after) || !pending_find(&c->pending, seq, &p)) return;
    redeliver_trim(jc);
    size_t at = redeliver_place(jc, seq);
    bool listed = at < jc->leader.again_count && jc->leader.again[at] == seq;
    uint64_t due = redeliver_due(jc, &p);
    bool now = due <= env_mono(jc->engine->o.env).ns;
    if (listed && now) return;
    if (listed) {
        jc->leader.again_count--;
        memmove(jc->leader.again + at, jc->leader.again + at + 1,
                (jc->leader.again_count - at) * sizeof *jc->leader.again);
    }
    if (jc->leader.scan) return;
    /* What is in flight may be this one. */
    if (now && (jc->leader.again_flights != 0 || list_full(jc) || redeliver_over(&c->config, &p))) {
        jc->leader.scan = true;
    } else if (now) {
        redeliver_push(jc, seq);
        memmove(jc->leader.again + at + 1, jc->leader.again + at,
                (jc->leader.again_count - 1 - at) * sizeof *jc->leader.again);
        jc->leader.again[at] = seq;
    } else {
        redeliver_until(jc, due);
    }
}

/* Another delivery was applied. Its deadline may come before the one that the timer stands for:
 * backoff begins short. */
void redeliver_delivered(struct js_consumer *jc, const struct state_item *items, size_t count)
{
    struct engine *e = jc->engine;
    const struct consumer_config *c = &jc->consumer->config;
    if (c->ack_policy == ACK_POLICY_FLOW) return;
    if (jc->consumer->pending.count == 0) return;
    int64_t least = c->ack_policy == ACK_POLICY_NONE ? UNCONFIRMED_NS : c->ack_wait_ns;
    for (size_t i = 0; c->backoff_count != 0 && i < count; i++) {
        struct consumer_pending p = {.deliveries = items[i].deliveries, .delay_ns = -1};
        int64_t wait = redeliver_wait(c, &p);
        if (i == 0 || wait < least) least = wait;
    }
    redeliver_until(jc, env_mono(e->o.env).ns + (uint64_t)least);
}

uint64_t redeliver_awaited_since(const struct js_consumer *jc, uint64_t since_ns)
{
    const struct consumer *c = jc->consumer;
    const struct js_pass *pass = &jc->leader.pass;
    if (!few_pending(c)) {
        if (jc->leader.scan || pass->active) return env_mono(jc->engine->o.env).ns;
        return pass->latest_ns > since_ns ? pass->latest_ns : 0;
    }
    PENDING_FOREACH (p, &c->pending) {
        uint64_t due = redeliver_due(jc, p);
        if (due > since_ns) return due;
    }
    return 0;
}

void redeliver_timer(struct wheel_entry *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, leader.redeliver);
    if (!jc->leader.pass.active) jc->leader.scan = true;
    engine_consumer_dirty(jc);
}

void redeliver_reset(struct js_consumer *jc)
{
    pending_forget_notes(&jc->consumer->pending);
    jc->leader.pass.active = false;
    jc->leader.scan = true;
    engine_consumer_dirty(jc);
}
