#include "broker/loss/presence.h"

#include <stdlib.h>

#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/leaf/leaf_link.h"
#include "store/base/bug.h"

#define TICK_NS (100 * NS_PER_MS)
#define IDLE_TICK_NS NS_PER_S /* While there is no front. */
#define REPORT_TICKS 2
#define REPORT_LASTS_TICKS (REPORT_TICKS + 10) /* A second after the next one was due. */
#define SETTLE_TICKS 4                         /* A node has a front's departures then. */
#define QUIET_TICKS 10                         /* Two keepalives are missing. */
#define REDIAL_TICKS 10 /* A front that closes its only link has a new one by then. */
#define RETURN_TICKS 30 /* A verdict on old reports may come so long after a front's return. */
/* How long evidence counts. Without a link, this node would not hear of a front's return. A closed
 * link counts for longer, so that an earlier silence never outlasts it. */
#define SILENT_LASTS_TICKS 100
#define CLOSED_LASTS_TICKS 150
#define VIEWS_MAX (2 * LIMIT_VOTERS)

struct peer_view {
    node_id node;
    uint64_t tick;
    enum presence_state state;
};

struct presence_front {
    uint64_t holder;
    /* What this node sees. */
    struct account *account; /* NULL: it has had no link to this node. */
    uint64_t heard_tick, linked_tick, closed_tick, returned_tick; /* The last two are 0 for none. */
    bool doubtful; /* The silence may be this node's own. */
    /* On the leader. */
    struct peer_view views[VIEWS_MAX];
    enum presence_state verdict;
};

/* The fronts of one account that this node would expect to hear. */
struct account_tally {
    uint64_t expected, quiet;
};

static uint64_t silence_ticks(const struct presence *p)
{
    return (p->engine->o.front_silence_ns + TICK_NS - 1) / TICK_NS;
}

static struct presence_front *front_of(struct presence *p, uint64_t holder)
{
    struct presence_front *f = map_get_u64(&p->fronts, holder);
    if (f != NULL) return f;
    if (p->fronts.count == 0) env_timer_start(&p->timer, TICK_NS);
    f = check_alloc(sizeof *f);
    f->holder = holder;
    map_put_u64(&p->fronts, holder, f);
    return f;
}

/* ---- this node's view ---- */

static void note_link(struct presence *p, struct presence_front *f, const struct conn *c)
{
    uint64_t quiet = c->paused != 0 ? 0 : (env_mono(p->engine->o.env).ns - c->last.ns) / TICK_NS;
    bool first = f->account == NULL || f->closed_tick != 0;
    f->account = c->account;
    f->linked_tick = p->tick;
    f->closed_tick = 0;
    if (!first && quiet >= p->tick - f->heard_tick) return;
    if (!first && p->tick - f->heard_tick > QUIET_TICKS) f->returned_tick = p->tick;
    f->heard_tick = first ? p->tick : p->tick - quiet;
    f->doubtful = false;
}

static void note_links(struct presence *p)
{
    LIST_FOREACH (const struct leaf_link, link, leaf_links(p->leaf), in_leaf) {
        uint64_t holder = link->state == LEAF_DOWN ? 0 : leaf_link_holder(link);
        if (holder != 0) note_link(p, front_of(p, holder), link->conn);
    }
}

static enum presence_state own_view(const struct presence *p, const struct presence_front *f)
{
    uint64_t quiet = p->tick - f->heard_tick;
    if (f->account == NULL) return PRESENCE_UNKNOWN;
    if (f->closed_tick != 0) {
        if (p->tick - f->closed_tick < REDIAL_TICKS) return PRESENCE_ALIVE;
        return p->tick - f->closed_tick < CLOSED_LASTS_TICKS ? PRESENCE_CLOSED : PRESENCE_UNKNOWN;
    }
    if (quiet < silence_ticks(p)) return PRESENCE_ALIVE;
    bool counts = !f->doubtful && quiet < silence_ticks(p) + SILENT_LASTS_TICKS;
    return counts ? PRESENCE_SILENT : PRESENCE_UNKNOWN;
}

static bool is_expected(const struct presence *p, const struct presence_front *f)
{
    return f->closed_tick == 0 && own_view(p, f) == PRESENCE_ALIVE;
}

static bool is_quiet(const struct presence *p, const struct presence_front *f)
{
    return p->tick - f->heard_tick >= QUIET_TICKS;
}

/* If most fronts of an account fall silent together, or its only one, the hub may be the side that
 * is cut off. Their silence then never counts, also while the others return. */
static void note_doubts(struct presence *p)
{
    struct map tallies = {0};
    struct arena arena = {0};
    struct presence_front *f;
    for (size_t at = 0; (f = map_next(&p->fronts, &at)) != NULL;) {
        if (!is_expected(p, f)) continue;
        struct account_tally *t = map_get_u64(&tallies, (uintptr_t)f->account);
        if (t == NULL)
            map_put_u64(&tallies, (uintptr_t)f->account, t = arena_alloc(&arena, sizeof *t));
        t->expected++;
        t->quiet += is_quiet(p, f);
    }
    for (size_t at = 0; (f = map_next(&p->fronts, &at)) != NULL;) {
        if (!is_expected(p, f) || !is_quiet(p, f)) continue;
        const struct account_tally *t = map_get_u64(&tallies, (uintptr_t)f->account);
        f->doubtful |= 2 * t->quiet > t->expected;
    }
    map_free(&tallies);
    arena_free(&arena);
}

static void put_view(struct writer *frame, const struct presence *p, const struct presence_front *f)
{
    writer_u64(frame, f->holder);
    writer_u8(frame, (uint8_t)own_view(p, f));
}

/* Reports one front to the leader, or with NULL all of them. */
static void send_report(struct presence *p, const struct presence_front *only)
{
    struct engine *e = p->engine;
    const struct presence_front *f;
    if (e->leads || e->leader == 0 || p->fronts.count == 0) return;
    struct writer frame = engine_frames_begin(ENGINE_FRONTS);
    if (only != NULL) put_view(&frame, p, only);
    for (size_t at = 0; only == NULL && (f = map_next(&p->fronts, &at)) != NULL;)
        put_view(&frame, p, f);
    engine_frames_to_peers(e, e->leader, LEVEL_LOSS, &frame);
}

/* ---- the leader's verdict ---- */

void presence_take_report(struct presence *p, node_id from, struct reader *r)
{
    while (reader_left(r) != 0) {
        uint64_t holder = reader_u64(r);
        uint8_t state = reader_u8(r);
        if (r->bad || holder == 0 || state > PRESENCE_ALIVE) return;
        struct presence_front *f = front_of(p, holder);
        struct peer_view *slot = f->views;
        for (struct peer_view *v = f->views; v < ARRAY_END(f->views) && slot->node != from; v++) {
            if (v->node == from || v->tick < slot->tick) slot = v;
        }
        *slot = (struct peer_view){from, p->tick, (enum presence_state)state};
    }
}

static enum presence_state all_views(const struct presence *p, const struct presence_front *f)
{
    enum presence_state best = own_view(p, f);
    for (const struct peer_view *v = f->views; v < ARRAY_END(f->views); v++) {
        bool overrules = BUG(ONE_SILENCE_SUFFICES) ? v->state == PRESENCE_SILENT : v->state > best;
        if (p->tick - v->tick <= REPORT_LASTS_TICKS && overrules) best = v->state;
    }
    return best;
}

static void set_verdict(struct presence *p, struct presence_front *f, enum presence_state verdict)
{
    struct engine *e = p->engine;
    if (verdict == f->verdict) return;
    if (f->verdict == PRESENCE_SILENT) {
        (void)map_take_u64(&e->silent, f->holder);
        LIST_FOREACH (struct js_consumer, jc, &e->consumers, in_engine) {
            if (consumer_redelivers_on_loss(jc->consumer)) engine_consumer_dirty(jc);
        }
    }
    f->verdict = verdict;
    if (verdict == PRESENCE_SILENT) map_put_u64(&e->silent, f->holder, f);
    if (presence_is_lost(p, f->holder)) p->judged(p, f->holder);
}

/* Returns false if nothing is known of the front any more. */
static bool judge(struct presence *p, struct presence_front *f)
{
    enum presence_state seen = all_views(p, f);
    /* A new leader lacks the reports to the previous one, so it waits until those have expired. */
    set_verdict(p, f, p->leading_ticks > REPORT_LASTS_TICKS ? seen : PRESENCE_UNKNOWN);
    uint64_t back = p->tick - f->returned_tick;
    if (f->returned_tick != 0 && back != 0 && back <= RETURN_TICKS && back % SETTLE_TICKS == 0)
        p->returned(p, f->account);
    return seen != PRESENCE_UNKNOWN || (f->account != NULL && f->linked_tick == p->tick);
}

static void tick(struct env_timer *t)
{
    struct presence *p = CONTAINER_OF(t, struct presence, timer);
    struct engine *e = p->engine;
    struct writer forgotten = {0};
    struct presence_front *f;
    p->tick++;
    bool leads = e->started && e->leads && state_level(e->o.state) >= LEVEL_LOSS;
    p->leading_ticks = leads ? p->leading_ticks + 1 : 0;
    note_links(p);
    note_doubts(p);
    if (p->tick % REPORT_TICKS == 0) send_report(p, NULL);
    for (size_t at = 0; (f = map_next(&p->fronts, &at)) != NULL;) {
        if (!judge(p, f)) writer_u64(&forgotten, f->holder);
    }
    for (struct reader r = reader_of(forgotten.base, forgotten.bytes); reader_left(&r) != 0;)
        free(map_take_u64(&p->fronts, reader_u64(&r)));
    writer_free(&forgotten);
    env_timer_start(t, p->fronts.count == 0 ? IDLE_TICK_NS : TICK_NS);
}

/* ---- events of links ---- */

void presence_opened(struct presence *p, uint64_t holder, struct account *account)
{
    struct presence_front *f = front_of(p, holder);
    f->account = account;
    f->heard_tick = f->returned_tick = p->tick;
    f->closed_tick = 0;
    f->doubtful = false;
    send_report(p, f); /* This may be the only node that hears the front. */
}

void presence_link_ended(struct presence *p, uint64_t holder, bool by_front)
{
    struct presence_front *f = map_get_u64(&p->fronts, holder);
    if (f == NULL || f->account == NULL) return;
    if (by_front) f->closed_tick = p->tick;
    /* This node has closed a link that worked, so it can't tell a silence from then on. */
    if (!by_front && !is_quiet(p, f)) f->doubtful = true;
}

bool presence_hears(const struct presence *p, uint64_t holder)
{
    const struct presence_front *f = map_get_u64(&p->fronts, holder);
    return f != NULL && f->account != NULL && !is_quiet(p, f) &&
           p->tick - f->returned_tick >= SETTLE_TICKS;
}

bool presence_is_lost(const struct presence *p, uint64_t holder)
{
    const struct presence_front *f = map_get_u64(&p->fronts, holder);
    return f != NULL && f->verdict == PRESENCE_SILENT;
}

void presence_start(struct presence *p)
{
    struct env *env = p->engine->o.env;
    p->tick = CLOSED_LASTS_TICKS; /* Tick 0 stands for long ago. */
    map_init(&p->fronts, env_random(env), NULL);
    env_timer_init(env, &p->timer, tick);
    env_timer_start(&p->timer, IDLE_TICK_NS);
}

void presence_stop(struct presence *p)
{
    struct presence_front *f;
    env_timer_stop(&p->timer);
    for (size_t at = 0; (f = map_next(&p->fronts, &at)) != NULL;)
        free(f);
    map_free(&p->fronts);
    map_free(&p->engine->silent);
    p->engine->silent = (struct map){0};
}
