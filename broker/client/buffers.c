#include "broker/client/buffers.h"

#include <stdlib.h>

#include "broker/client/conn.h"
#include "broker/core/router.h"
#include "store/base/logger.h"

#define WINDOW_BYTES MIB(2)     /* JetStream sends to a connection until this much is queued. */
#define SMALL_READ_BYTES KIB(4) /* A paused connection keeps what it has read. */
#define INPUT_PARTS 8 /* Reads are small while kept input exceeds this part of the budget. */
#define LARGE_PARTS 4 /* Arriving large messages of an account may take this part. */
#define LOOK_NS NS_PER_S

/* How many times the free memory an account holds. See the table in buffers.h. */
enum use { USE_TIGHT = 1, USE_CROWDED = 2, USE_OVER = 3 };

/* The memory of one account's connections. */
struct buffer_pool {
    const struct account *account; /* NULL for connections without a login. */
    struct outq_meter meter;       /* Its bytes include the two below. */
    uint64_t input_bytes, large_bytes;
    struct list conns;
    bool enforcing;
    size_t waiting; /* Connections that wait for the memory for a large message. */
    bool passed;    /* admit_waiting has left one of them waiting, so no later one may overtake. */
};

/* One connection alone must be able to reach max_pending. */
uint64_t buffers_budget(const struct listener *l)
{
    const struct broker_options *o = l->o.broker;
    return 2 * (o->memory_budget > o->max_pending ? o->memory_budget : o->max_pending);
}

static bool exceeds(const struct listener *l, uint64_t bytes, enum use use)
{
    uint64_t budget = buffers_budget(l);
    return bytes > (budget > l->buffers.bytes ? budget - l->buffers.bytes : 0) * (uint64_t)use;
}

static bool is_above(const struct conn *c, enum use use)
{
    return exceeds(c->listener, c->buffers.pool->meter.bytes, use);
}

/* ---- counting ---- */

static void set_input(struct conn *c, size_t bytes, bool large)
{
    struct conn_buffers *b = &c->buffers;
    struct buffer_pool *pool = b->pool;
    *(b->large ? &pool->large_bytes : &pool->input_bytes) -= b->input_bytes;
    *(large ? &pool->large_bytes : &pool->input_bytes) += bytes;
    outq_meter_add(&pool->meter, (int64_t)bytes - (int64_t)b->input_bytes);
    if (bytes < b->input_bytes) buffers_released(c->listener);
    b->input_bytes = bytes;
    b->large = large;
}

static void set_other(struct conn *c, size_t bytes)
{
    struct conn_buffers *b = &c->buffers;
    outq_meter_add(&b->pool->meter, (int64_t)bytes - (int64_t)b->other_bytes);
    if (bytes < b->other_bytes) buffers_released(c->listener);
    b->other_bytes = bytes;
}

static void stop_waiting(struct conn *c)
{
    if (!list_linked(&c->buffers.in_waiting)) return;
    list_remove(&c->buffers.in_waiting);
    c->buffers.pool->waiting--;
}

static struct buffer_pool *pool_of(struct listener *l, const struct account *a)
{
    struct buffer_pool *pool = map_get_u64(&l->buffers.pools, (uintptr_t)a);
    if (pool != NULL) return pool;
    pool = check_alloc(sizeof *pool);
    pool->account = a;
    pool->meter.total = &l->buffers.bytes;
    list_init(&pool->conns);
    map_put_u64(&l->buffers.pools, (uintptr_t)a, pool);
    return pool;
}

void buffers_join(struct conn *c)
{
    struct conn_buffers *b = &c->buffers;
    if (b->pool != NULL && b->pool->account == c->account) return;
    size_t input_bytes = b->input_bytes;
    size_t other_bytes = b->other_bytes;
    bool large = b->large;
    size_t waits = list_linked(&b->in_waiting);
    if (b->pool != NULL) {
        set_input(c, 0, false);
        set_other(c, 0);
        b->pool->waiting -= waits;
    }
    b->pool = pool_of(c->listener, c->account);
    b->pool->waiting += waits;
    list_remove(&b->in_pool);
    list_push_back(&b->pool->conns, &b->in_pool);
    set_input(c, input_bytes, large);
    set_other(c, other_bytes);
    outq_set_meter(&c->out, &b->pool->meter);
    outq_set_meter(&c->ahead.queue, &b->pool->meter);
}

void buffers_leave(struct conn *c)
{
    outq_free(&c->out);
    if (c->buffers.pool == NULL) return;
    set_input(c, 0, false);
    set_other(c, 0);
    stop_waiting(c);
    list_remove(&c->buffers.in_pool);
    buffers_released(c->listener);
    if (!list_linked(&c->buffers.in_full)) return;
    list_remove(&c->buffers.in_full);
    receivers_drained(c->listener->o.router);
}

void buffers_count_input(struct conn *c, bool large)
{
    if (c->state == CONN_CLOSED) return;
    buffers_join(c);
    set_input(c, c->rest.chunk == NULL ? 0 : c->rest.chunk->bytes, large);
}

void buffers_count_other(struct conn *c, size_t bytes)
{
    if (c->state == CONN_CLOSED) return;
    buffers_join(c);
    set_other(c, bytes);
}

/* ---- output ---- */

/* The largest message must still fit below max_pending. */
static uint64_t window_of(const struct listener *l)
{
    const struct broker_options *o = l->o.broker;
    uint64_t half = o->max_pending > o->max_payload ? (o->max_pending - o->max_payload) / 2 : 0;
    return half < WINDOW_BYTES ? half : WINDOW_BYTES;
}

static bool takes_more(const struct conn *c, uint64_t window)
{
    if (c->out.bytes > window) return false;
    return !is_above(c, c->blocked ? USE_TIGHT : USE_CROWDED);
}

bool buffers_has_room(struct conn *c)
{
    if (c->state >= CONN_ENDING) return true; /* It refuses the message, which then goes back. */
    if (list_linked(&c->buffers.in_full)) return false;
    buffers_join(c);
    if (takes_more(c, window_of(c->listener))) return true;
    list_push_back(&c->listener->buffers.full, &c->buffers.in_full);
    return false;
}

bool buffers_crowded(const struct conn *c)
{
    return c->blocked && is_above(c, USE_CROWDED);
}

static uint64_t held_by(const struct conn *c)
{
    return c->out.bytes + c->ahead.queue.bytes + c->buffers.input_bytes + c->buffers.other_bytes;
}

static void evict(struct conn *c)
{
    c->listener->stats.slow_consumers += c->kind == NULL;
    if (c->account != NULL) c->account->slow_consumers++;
    LOG_CODE(WRN, LOG_CLIENT_SLOW,
             "%s - cid:%llu - Slow Consumer Detected: it holds %llu bytes, and its account is over "
             "its share of the %llu bytes for connections",
             c->address, (unsigned long long)c->cid, (unsigned long long)held_by(c),
             (unsigned long long)buffers_budget(c->listener));
    conn_end(c, PROTO_NONE, CLOSE_SLOW_PENDING);
}

/* A connection is not closed in the middle of one of its own operations, or of its login. */
static bool may_evict(const struct conn *c, bool links)
{
    return (c->kind != NULL) == links && held_by(c) != 0 && c->parsed.at == NULL &&
           (c->state == CONN_OPEN || c->state == CONN_NEW);
}

/* Closes the clients, or the links, that hold at least the mean, until the account is no longer
 * crowded. Returns false if none holds anything. A connection that closes leaves the list, and may
 * make others close, so the list is taken apart rather than walked. */
static bool evict_largest(struct listener *l, struct buffer_pool *pool, bool links)
{
    struct list rest;
    uint64_t sum = 0;
    uint64_t count = 0;
    LIST_FOREACH (const struct conn, one, &pool->conns, buffers.in_pool) {
        if (!may_evict(one, links)) continue;
        sum += held_by(one);
        count++;
    }
    if (count == 0) return false;
    list_init(&rest);
    list_splice(&rest, &pool->conns);
    LIST_DRAIN (struct conn, c, &rest, buffers.in_pool) {
        list_push_back(&pool->conns, &c->buffers.in_pool);
        if (!may_evict(c, links)) continue;
        if (!c->blocked) conn_flush(c);
        if (held_by(c) >= sum / count && exceeds(l, pool->meter.bytes, USE_CROWDED)) evict(c);
    }
    return true;
}

/* A link carries many clients, so links are closed last. */
static void enforce(struct listener *l, struct buffer_pool *pool)
{
    if (pool->enforcing) return;
    pool->enforcing = true;
    while (exceeds(l, pool->meter.bytes, USE_OVER) &&
           (evict_largest(l, pool, false) || evict_largest(l, pool, true))) {
    }
    pool->enforcing = false;
}

/* The account that holds the most gives way, which need not be the one that asks. */
void buffers_enforce(struct conn *c)
{
    struct listener *l = c->listener;
    buffers_join(c);
    if (!exceeds(l, l->buffers.bytes, USE_OVER)) return;
    struct buffer_pool *largest = c->buffers.pool;
    struct buffer_pool *pool = NULL;
    for (size_t at = 0; (pool = map_next(&l->buffers.pools, &at)) != NULL;) {
        if (pool->meter.bytes > largest->meter.bytes) largest = pool;
    }
    enforce(l, largest);
}

/* ---- input ---- */

size_t buffers_read_bytes(struct conn *c)
{
    buffers_join(c);
    bool much = c->buffers.pool->input_bytes > buffers_budget(c->listener) / INPUT_PARTS;
    return much || is_above(c, USE_TIGHT) ? SMALL_READ_BYTES : SIZE_MAX;
}

bool buffers_may_read_ahead(struct conn *c)
{
    buffers_join(c);
    return !exceeds(c->listener, 2 * c->buffers.pool->meter.bytes, USE_TIGHT);
}

/* Subscriptions last, so they have a limit of their own, and do not slow the account's messages. */
bool buffers_may_subscribe(const struct conn *c)
{
    return router_account_bytes(c->account) < buffers_budget(c->listener);
}

/* One message is admitted whatever its size, so that an account never waits for itself. But while
 * the queue for the log is full, each connection would add one message to it before it is held. */
static bool large_fits(const struct conn *c, size_t bytes)
{
    if (c->listener->hold && shares_holds_account(c)) return false;
    const struct buffer_pool *pool = c->buffers.pool;
    uint64_t others = pool->large_bytes - (c->buffers.large ? c->buffers.input_bytes : 0);
    return others == 0 || (others + bytes <= buffers_budget(c->listener) / LARGE_PARTS &&
                           !exceeds(c->listener, pool->meter.bytes + bytes, USE_CROWDED));
}

bool buffers_admit_large(struct conn *c, size_t bytes)
{
    struct listener *l = c->listener;
    buffers_join(c);
    if (list_linked(&c->buffers.in_waiting)) return false;
    if (c->buffers.pool->waiting == 0 && large_fits(c, bytes)) return true;
    c->paused |= CONN_PAUSE_MEMORY;
    c->buffers.pool->waiting++;
    list_push_back(&l->buffers.waiting, &c->buffers.in_waiting);
    buffers_released(l);
    if (!wheel_pending(&l->buffers.timer)) wheel_start_in(l->wheel, &l->buffers.timer, LOOK_NS);
    return false;
}

static void admit_waiting(struct listener *l)
{
    struct list rest;
    list_init(&rest);
    list_splice(&rest, &l->buffers.waiting);
    LIST_FOREACH (struct conn, one, &rest, buffers.in_waiting) {
        one->buffers.pool->passed = false;
    }
    LIST_DRAIN (struct conn, c, &rest, buffers.in_waiting) {
        struct buffer_pool *pool = c->buffers.pool;
        pool->passed = pool->passed || (c->state < CONN_ENDING && !large_fits(c, c->need));
        if (pool->passed) {
            list_push_back(&l->buffers.waiting, &c->buffers.in_waiting);
        } else {
            pool->waiting--;
            if (c->state < CONN_ENDING) conn_continue_large(c);
        }
    }
}

/* Returns true if the connection keeps others of its account waiting with a stalled message. */
static bool has_stalled(const struct conn *c)
{
    const struct listener *l = c->listener;
    if (!c->buffers.large || c->buffers.pool->waiting == 0) return false;
    return c->paused == 0 && c->state < CONN_ENDING &&
           env_mono(l->o.env).ns - c->last.ns > l->o.broker->write_deadline_ns;
}

static void on_timer(struct wheel_entry *timer)
{
    struct listener *l = CONTAINER_OF(timer, struct listener, buffers.timer);
    if (list_empty(&l->buffers.waiting)) return;
    LIST_FOREACH_SAFE (struct conn, c, &l->conns, in_listener) {
        if (has_stalled(c)) evict(c);
    }
    buffers_released(l);
    wheel_start_in(l->wheel, timer, LOOK_NS);
}

/* ---- life ---- */

static void look(struct env_defer *d)
{
    struct listener *l = CONTAINER_OF(d, struct listener, buffers.look);
    uint64_t window = window_of(l) / 2;
    LIST_FOREACH_SAFE (struct conn, c, &l->buffers.full, buffers.in_full) {
        if (!takes_more(c, window)) continue;
        list_remove(&c->buffers.in_full);
        receivers_drained(l->o.router);
    }
    admit_waiting(l);
}

void buffers_released(struct listener *l)
{
    if (!list_empty(&l->buffers.full) || !list_empty(&l->buffers.waiting))
        env_defer(l->o.env, &l->buffers.look);
}

void buffers_init(struct listener *l)
{
    list_init(&l->buffers.full);
    list_init(&l->buffers.waiting);
    l->buffers.look.cb = look;
    l->buffers.timer.cb = on_timer;
}

void buffers_free(struct listener *l)
{
    struct buffer_pool *pool = NULL;
    CHECK_EQ(l->buffers.bytes, 0);
    wheel_stop(&l->buffers.timer);
    list_remove(&l->buffers.look.node);
    for (size_t at = 0; (pool = map_next(&l->buffers.pools, &at)) != NULL;) {
        CHECK(list_empty(&pool->conns));
        map_free(&pool->meter.chunks);
        free(pool);
    }
    map_free(&l->buffers.pools);
}
