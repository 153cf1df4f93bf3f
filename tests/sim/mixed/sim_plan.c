/* sim_plan.c - see sim_plan.h.
 *
 * A round works on one stream. It has at most one update and one operation for each consumer, since
 * the audit could not tell the order of two. Streams that copy, or are copied, get no operations
 * that would race with the copying, since the sequences of the copies would then be unknown. */
#include "tests/sim/mixed/sim_plan.h"

#include <stddef.h>
#include <string.h>

#include "tests/sim/world/sim_env.h"

#define SMALL_BYTES 40  /* With its headers, such a message fits every max_msg_size. */
#define LARGE_BYTES 900 /* This fits only some. */
#define BATCH_MAX 60
#define READ_MAX 1000
#define MULTI_LAST_KEYS 1024
#define TRIES 30

/* A stream, and the weights of the operations that it gets. */
struct plan_stream {
    struct model_config config;
    int64_t limits[MODEL_LIMIT_COUNT];
    unsigned keys;
    uint32_t fill;  /* A stream with under a quarter of this many messages gets that many more. */
    uint32_t bytes; /* Of the messages of a fill. */
    bool hot;       /* Half of all messages have key 0. */
    bool bucket;    /* Publishes may expect a revision, and a fill replaces values. */
    bool ttls, rollups;
    bool alone;       /* A round has one operation. */
    unsigned updates; /* One bit for each limit that may change. */
    uint8_t weights[OP_TYPES];
};

struct plan_workload {
    struct plan_stream streams[MODEL_STREAMS];
};

#define NO_LIMITS                                                                                  \
    {                                                                                              \
        -1, -1, -1, -1                                                                             \
    }
#define LIMIT(name) (1U << MODEL_MAX_##name)
#define READS [OP_GET_BATCH] = 2, [OP_GET_LASTS] = 2
#define CONSUMERS(n)                                                                               \
    [OP_CREATE_CONSUMER] = (n), [OP_DELETE_CONSUMER] = 1, [OP_FETCH] = (n), [OP_ACK] = (n),        \
    [OP_TERM] = (n), [OP_NAK] = (n), [OP_PROGRESS] = 2

// clang-format off
static const struct plan_workload workloads[PLAN_WORKLOADS] = {
    {{{{"EVENTS", .prefix = "e", .dead_letters = true}, NO_LIMITS, .keys = 32, .fill = 300,
       .bytes = 150, .hot = true, .ttls = true, .rollups = true,
       .updates = LIMIT(MSGS) | LIMIT(PER_SUBJECT) | LIMIT(CONSUMERS) | LIMIT(MSG_SIZE),
       .weights = {[OP_PUBLISH] = 8, [OP_BATCH] = 3, [OP_PURGE] = 6, [OP_DELETE] = 1,
                   [OP_UPDATE] = 3, READS, CONSUMERS(2)}}}},
    /* Its values exceed the block cache, so that a read of all keys waits for the disk. */
    {{{{"KV_B", "$KV.B", .discard_new = true}, {-1, 1, -1, -1}, .keys = 160, .fill = 160,
       .bytes = 2500, .bucket = true, .ttls = true, .rollups = true, .updates = LIMIT(PER_SUBJECT),
       .weights = {[OP_PUBLISH] = 6, [OP_BATCH] = 2, [OP_FILL] = 4, [OP_PURGE] = 1, [OP_DELETE] = 1,
                   [OP_UPDATE] = 1, [OP_GET_BATCH] = 1, [OP_GET_LASTS] = 10, CONSUMERS(1)}}}},
    {{{{"JOBS", "j", .retention = MODEL_WORKQUEUE, .dead_letters = true}, NO_LIMITS,
       .keys = 32, .fill = 300, .bytes = SMALL_BYTES,
       .updates = LIMIT(MSGS) | LIMIT(CONSUMERS),
       .weights = {[OP_PUBLISH] = 2, [OP_BATCH] = 2, [OP_PURGE] = 4, [OP_DELETE] = 1,
                   [OP_UPDATE] = 2, READS, CONSUMERS(5)}}}},
    /* The subjects of the next two exceed the page cache. */
    {{{{"TASKS", "t", .retention = MODEL_INTEREST, .dead_letters = true}, NO_LIMITS,
       .keys = 2048, .fill = 1000,
       .bytes = SMALL_BYTES, .rollups = true, .updates = LIMIT(CONSUMERS),
       .weights = {[OP_PUBLISH] = 1, [OP_BATCH] = 1, [OP_PURGE] = 2, [OP_DELETE] = 1,
                   [OP_UPDATE] = 1, [OP_GET_BATCH] = 1, CONSUMERS(4)}}}},
    {{{{"WIDE", .prefix = "w"}, NO_LIMITS, .keys = MODEL_KEYS, .fill = 3000, .bytes = SMALL_BYTES,
       .weights = {[OP_PUBLISH] = 2, [OP_BATCH] = 2, [OP_PURGE] = 1, READS,
                   [OP_CREATE_CONSUMER] = 8, [OP_DELETE_CONSUMER] = 6, [OP_FETCH] = 2}}}},
    /* When ARCHIVE is full, HUB keeps the messages that ARCHIVE has not copied yet. */
    {{{{"IN", .prefix = "i"}, NO_LIMITS, .keys = 32, .fill = 60, .bytes = SMALL_BYTES,
       .updates = LIMIT(MSG_SIZE), .weights = {[OP_PUBLISH] = 3, [OP_BATCH] = 3, [OP_UPDATE] = 2}},
      {{"MIRROR", "i", "IN", .mirror = true}, NO_LIMITS, .keys = 32,
       .updates = LIMIT(MSGS) | LIMIT(MSG_SIZE),
       .weights = {[OP_PURGE] = 3, [OP_UPDATE] = 3, READS, CONSUMERS(1)}},
      {{"HUB", "i", "IN", .retention = MODEL_INTEREST}, NO_LIMITS, .keys = 32,
       .updates = LIMIT(MSG_SIZE),
       .weights = {[OP_PURGE] = 1, [OP_UPDATE] = 3, READS, CONSUMERS(3)}},
      {{"ARCHIVE", "i", "HUB", .discard_new = true}, {20, -1, -1, 500}, .keys = 32, .alone = true,
       .updates = LIMIT(MSGS) | LIMIT(MSG_SIZE), .weights = {[OP_PURGE] = 2, [OP_UPDATE] = 2}}}},
};

static const int64_t limit_values[MODEL_LIMIT_COUNT][4] = {
    [MODEL_MAX_MSGS] = {-1, 30, 120, 400},
    [MODEL_MAX_PER_SUBJECT] = {-1, 1, 3, 100},
    [MODEL_MAX_CONSUMERS] = {-1, 1, 2, 3},
    [MODEL_MAX_MSG_SIZE] = {-1, 500, 700, 2000},
};
// clang-format on

/* The choice of one operation. */
struct choice {
    struct plan *plan;
    struct sim *sim;
    enum plan_mode mode;
    struct history *history;
    const struct plan_stream *kind;
    const struct model_stream *stream;
    struct model_op *op;
};

void sim_plan_init(struct plan *p, struct sim *s, unsigned workload, struct model *m)
{
    *p = (struct plan){.sim = s, .workload = &workloads[workload], .next_value = 1};
    for (m->count = 0; m->count < MODEL_STREAMS; m->count++) {
        const struct plan_stream *kind = &p->workload->streams[m->count];
        if (kind->config.name == NULL) break;
        m->streams[m->count].config = &kind->config;
        memcpy(m->streams[m->count].limits, kind->limits, sizeof kind->limits);
    }
}

static uint32_t between(const struct choice *c, uint32_t low, uint32_t high)
{
    return (uint32_t)sim_between(c->sim, low, high);
}

static uint32_t any_size(const struct choice *c, uint32_t max)
{
    return (uint32_t)sim_log_uniform(c->sim, 1, max);
}

static uint16_t any_key(const struct choice *c)
{
    return c->kind->hot && sim_chance(c->sim, 500) ? 0 : (uint16_t)between(c, 0, c->kind->keys - 1);
}

static struct model_filter any_filter(const struct choice *c)
{
    struct model_filter filter = sim_model_filter_of(any_key(c));
    if (sim_chance(c->sim, 600)) filter.item = MODEL_ANY;
    if (sim_chance(c->sim, 450)) filter.kind = MODEL_ANY;
    return filter;
}

/* Returns the round's latest operation of that type, or NULL. */
static const struct model_op *planned(const struct choice *c, enum model_op_type type)
{
    for (const struct model_op *op = c->op; op > c->history->ops; op--) {
        if (op[-1].type == type) return op - 1;
    }
    return NULL;
}

static bool publishes(const struct choice *c)
{
    return planned(c, OP_PUBLISH) != NULL || planned(c, OP_BATCH) != NULL;
}

/* ---- operations: each function returns false if its operation doesn't fit the round ---- */

static bool choose_messages(const struct choice *c, uint32_t count, uint32_t bytes)
{
    struct model_op *op = c->op;
    if (planned(c, OP_FILL) != NULL) return false;
    if (c->stream->last + count + HISTORY_OPS * BATCH_MAX >= MODEL_SEQS) return false;
    op->count = count;
    op->bytes = bytes;
    op->value = c->plan->next_value;
    c->plan->next_value += count;
    for (uint32_t i = 0; i < count; i++) {
        op->list[i] = any_key(c);
    }
    return true;
}

static bool choose_publish(const struct choice *c)
{
    struct model_op *op = c->op;
    if (!choose_messages(c, 1, SMALL_BYTES)) return false;
    const struct model_message *old = &c->stream->messages[between(c, 0, c->stream->last)];
    op->has_id = sim_chance(c->sim, 700);
    if (c->kind->rollups && sim_chance(c->sim, 500))
        op->rollup = sim_chance(c->sim, 100) ? MODEL_ROLLUP_ALL : MODEL_ROLLUP_SUBJECT;
    if (op->has_id && old->has_id) op->value = old->value;
    if (!op->has_id && c->kind->hot) op->bytes = LARGE_BYTES;
    op->expects = c->kind->bucket && sim_chance(c->sim, 500);
    if (op->expects) op->seq = sim_model_last(c->stream, sim_model_filter_of(op->list[0]));
    return true;
}

/* A fill of a bucket writes each key at most once, so a read sees its old or its new value. */
static bool choose_fill(const struct choice *c, uint32_t count)
{
    if (publishes(c) || c->mode == PLAN_BACKUP) return false;
    if (!choose_messages(c, count, c->kind->bytes)) return false;
    uint32_t first = between(c, 0, c->kind->keys - 1);
    for (uint32_t i = 0; !c->kind->hot && i < count; i++) {
        c->op->list[i] = (uint16_t)((first + i * 7) % c->kind->keys);
    }
    return true;
}

static bool choose_purge(const struct choice *c)
{
    const struct model_op *other = planned(c, OP_PURGE);
    uint32_t stored = sim_model_stored(c->stream);
    c->op->filter = other != NULL && sim_chance(c->sim, 500) ? other->filter : any_filter(c);
    if (sim_chance(c->sim, 600)) {
        c->op->count = any_size(c, stored + 2);
    } else if (sim_chance(c->sim, 600)) {
        c->op->seq = between(c, 1, c->stream->last + 1);
    }
    return !(c->kind->alone && c->mode == PLAN_BACKUP); /* Copies would fill the freed space. */
}

static bool choose_delete(const struct choice *c)
{
    uint32_t seq = sim_model_last(c->stream, any_filter(c));
    c->op->seq = seq != 0 && sim_chance(c->sim, 600) ? seq : between(c, 0, c->stream->last);
    return c->op->seq != 0;
}

static bool choose_update(const struct choice *c)
{
    struct model_op *op = c->op;
    op->limit = (enum model_limit)between(c, 0, MODEL_LIMIT_COUNT - 1);
    op->limit_value = limit_values[op->limit][between(c, c->kind->bucket, 3)];
    return planned(c, OP_UPDATE) == NULL && (c->kind->updates >> op->limit & 1) != 0;
}

static void choose_dead_letters(const struct choice *c)
{
    struct model_op *op = c->op;
    op->dead_letters = c->stream->config->dead_letters && op->ack_policy != MODEL_ACK_NONE &&
                       sim_chance(c->sim, 700);
    if (op->dead_letters) op->max_deliver = between(c, 0, 2);
}

static bool choose_creation(const struct choice *c)
{
    struct model_op *op = c->op;
    /* With more keys, the smallest memory budget makes the consumer wait for acks. */
    op->per_subject = c->kind->keys < 500 && sim_chance(c->sim, 500) ? between(c, 1, 2) : 0;
    if (c->stream->config->retention == MODEL_WORKQUEUE) {
        op->filter.kind = (int)op->consumer; /* The filters of a work queue must not overlap. */
        choose_dead_letters(c);
        return true;
    }
    op->filter = any_filter(c);
    op->deliver = (enum model_deliver)between(c, 0, MODEL_DELIVER_COUNT - 1);
    op->ack_policy = (enum model_ack_policy)between(c, 0, MODEL_ACK_POLICY_COUNT - 1);
    if (op->ack_policy != MODEL_ACK_EXPLICIT) op->per_subject = 0;
    choose_dead_letters(c);
    op->seq = between(c, 1, c->stream->last + 1);
    if (op->deliver != MODEL_FROM_TIME) return true;
    op->seq = c->plan->marks[op->stream].seq;
    op->start_time_ns = c->plan->marks[op->stream].time_ns;
    return op->seq != 0;
}

/* A batch covers all messages that are due again, since their order among themselves is open. */
static bool choose_fetch(const struct choice *c)
{
    struct model_op *op = c->op;
    op->count = sim_chance(c->sim, 500) ? READ_MAX : any_size(c, READ_MAX);
    for (uint32_t seq = 1; seq <= c->stream->last; seq++) {
        const struct model_message *msg = &c->stream->messages[seq];
        op->count += msg->stored && (msg->due >> op->consumer & 1);
    }
    op->per_subject = c->stream->consumers[op->consumer].per_subject;
    if (op->per_subject != 0) { /* The order between keys is open too. */
        op->count += sim_model_undelivered(c->stream, op->consumer) + READ_MAX;
    }
    return op->count <= MODEL_LIST;
}

static bool choose_acks(const struct choice *c)
{
    struct model_op *op = c->op;
    /* Giving a message up is no idle work, and in a backup it could complete after the audit. */
    bool gives_up = op->type == OP_NAK && c->stream->consumers[op->consumer].max_deliver != 0;
    if (gives_up && (c->mode == PLAN_IDLE_ACKS || c->mode == PLAN_BACKUP)) return false;
    bool many = op->type == OP_ACK || op->type == OP_PROGRESS;
    unsigned per_mille = many && sim_chance(c->sim, 600) ? 1000 : any_size(c, 300);
    uint32_t most = op->type == OP_PROGRESS ? READ_MAX : any_size(c, 2 * READ_MAX);
    for (uint32_t seq = 1; seq <= c->stream->last && op->count < most; seq++) {
        const struct model_message *msg = &c->stream->messages[seq];
        if (msg->stored && (msg->unacked >> op->consumer & 1) && sim_chance(c->sim, per_mille))
            op->list[op->count++] = (uint16_t)seq;
    }
    return op->count != 0;
}

static bool is_for_consumer(const struct model_op *op)
{
    return op->type >= OP_CREATE_CONSUMER && op->type <= OP_PROGRESS;
}

/* Deleting a consumer of an interest stream removes its messages in steps. Which of them a new
 * last_per_subject consumer lists meanwhile depends on the step, so no round has both. */
static bool lists_beside_deletion(const struct choice *c)
{
    bool lists = false, deletes = false;
    for (const struct model_op *op = c->history->ops; op <= c->op; op++) {
        lists |= op->type == OP_CREATE_CONSUMER && op->deliver == MODEL_LAST_PER_SUBJECT;
        deletes |= op->type == OP_DELETE_CONSUMER;
    }
    return lists && deletes && c->stream->config->retention == MODEL_INTEREST;
}

static bool choose_for_consumer(const struct choice *c)
{
    struct model_op *op = c->op;
    op->consumer = between(c, 0, MODEL_CONSUMERS - 1);
    for (const struct model_op *other = c->history->ops; other < op; other++) {
        if (is_for_consumer(other) && other->consumer == op->consumer) return false;
    }
    if (!c->stream->consumers[op->consumer].exists)
        return op->type == OP_CREATE_CONSUMER && choose_creation(c);
    if (op->type == OP_CREATE_CONSUMER || op->type == OP_DELETE_CONSUMER)
        return op->type == OP_DELETE_CONSUMER;
    return op->type == OP_FETCH ? choose_fetch(c) : choose_acks(c);
}

static bool choose_read(const struct choice *c)
{
    struct model_op *op = c->op;
    bool all_keys = c->kind->bucket && sim_chance(c->sim, 700);
    if (!all_keys) op->filter = any_filter(c);
    op->seq = sim_chance(c->sim, 500) ? 1 : between(c, 1, c->stream->last + 1);
    op->count = any_size(c, READ_MAX);
    return op->type == OP_GET_BATCH || c->kind->keys <= MULTI_LAST_KEYS ||
           op->filter.item != MODEL_ANY;
}

static bool choose(const struct choice *c)
{
    struct model_op *op = c->op;
    if (is_for_consumer(op)) return choose_for_consumer(c) && !lists_beside_deletion(c);
    if (sim_model_is_read(op)) return choose_read(c);
    if (op->type == OP_PUBLISH) return choose_publish(c);
    if (op->type == OP_BATCH) return choose_messages(c, any_size(c, BATCH_MAX), SMALL_BYTES);
    if (op->type == OP_FILL) return choose_fill(c, any_size(c, c->kind->keys));
    if (op->type == OP_PURGE) return choose_purge(c);
    return op->type == OP_DELETE ? choose_delete(c) : choose_update(c);
}

/* ---- a round ---- */

static struct model_op *begin_op(struct choice *c, enum model_op_type type)
{
    c->op = &c->history->ops[c->history->count];
    *c->op = (struct model_op){.type = type,
                               .stream = (unsigned)(c->stream - c->history->before.streams),
                               .filter = {MODEL_ANY, MODEL_ANY}};
    return c->op;
}

static void add_op(const struct choice *c, int after, uint64_t delay_ns)
{
    c->plan->starts[c->history->count++] = (struct plan_start){after, delay_ns};
}

static uint64_t any_delay_ns(const struct choice *c)
{
    return sim_log_uniform(c->sim, 20 * NS_PER_US, 10 * NS_PER_MS);
}

static enum model_op_type any_type(const struct choice *c)
{
    unsigned total = 0, type = 0;
    for (unsigned i = 0; i < OP_TYPES; i++) {
        total += c->kind->weights[i];
    }
    for (unsigned at = between(c, 0, total - 1); at >= c->kind->weights[type]; type++) {
        at -= c->kind->weights[type];
    }
    return (enum model_op_type)type;
}

static void add_random(struct choice *c, int after, uint64_t delay_ns)
{
    for (unsigned tries = 0; tries < TRIES; tries++) {
        (void)begin_op(c, any_type(c));
        if (!choose(c)) continue;
        add_op(c, after, delay_ns);
        return;
    }
}

/* Repeats the latest publish, as after a timeout, and reads its subject once that is answered. */
static void add_repetition(struct choice *c)
{
    const struct model_op *original = c->op;
    *begin_op(c, OP_PUBLISH) = *original;
    add_op(c, PLAN_AT_ONCE, any_delay_ns(c));
    struct model_op *read = begin_op(c, OP_GET_BATCH);
    read->filter = sim_model_filter_of(original->list[0]);
    read->seq = 1;
    read->count = READ_MAX;
    add_op(c, (int)c->history->count - 1, 0);
}

static void plan_concurrent(struct choice *c)
{
    struct history *h = c->history;
    unsigned count = c->kind->alone ? 1 : between(c, 2, HISTORY_OPS - 1);
    for (unsigned i = 0; i < count && h->count < count; i++) {
        bool follows = h->count > 1 && sim_chance(c->sim, 300);
        unsigned before = h->count;
        add_random(c, follows ? (int)between(c, 0, before - 1) : PLAN_AT_ONCE,
                   follows ? 0 : any_delay_ns(c));
        if (count > 1 && h->count > before && c->op->has_id && h->count + 2 <= HISTORY_OPS &&
            sim_chance(c->sim, 600))
            add_repetition(c);
    }
}

/* Publishes messages with a TTL, and sends other operations when they expire. */
static void plan_expiry(struct choice *c)
{
    begin_op(c, OP_BATCH)->has_ttl = true;
    if (!choose_messages(c, BATCH_MAX, SMALL_BYTES)) return;
    add_op(c, PLAN_AT_ONCE, 0);
    (void)begin_op(c, OP_EXPIRE);
    add_op(c, PLAN_AT_ONCE, PLAN_TTL_NS);
    add_random(c, 0, PLAN_TTL_NS - 5 * NS_PER_MS + any_delay_ns(c));
    add_random(c, 0, PLAN_TTL_NS + any_delay_ns(c));
}

/* Fills a stream that has few messages. An interest stream first gets a consumer for all of them.
 */
static void plan_refill(struct choice *c)
{
    int64_t max_msgs = c->stream->limits[MODEL_MAX_MSGS];
    uint32_t stored = sim_model_stored(c->stream);
    if (stored >= c->kind->fill / 4 || stored == max_msgs) return;
    if (c->stream->config->retention == MODEL_INTEREST && !c->stream->consumers[0].exists) {
        begin_op(c, OP_CREATE_CONSUMER)->ack_policy = (enum model_ack_policy)between(c, 0, 1);
        choose_dead_letters(c);
        add_op(c, PLAN_AT_ONCE, 0);
        return;
    }
    (void)begin_op(c, OP_FILL);
    if (choose_fill(c, c->kind->fill)) add_op(c, PLAN_AT_ONCE, 0);
}

static void select_stream(struct choice *c, unsigned stream)
{
    c->kind = &c->plan->workload->streams[stream];
    c->stream = &c->history->before.streams[stream];
}

/* Deletes the consumers whose messages the model doesn't know any more. */
static void plan_cleanup(struct choice *c)
{
    for (unsigned i = 0; i < c->history->before.count * MODEL_CONSUMERS; i++) {
        select_stream(c, i / MODEL_CONSUMERS);
        if (!c->stream->consumers[i % MODEL_CONSUMERS].unknown) continue;
        begin_op(c, OP_DELETE_CONSUMER)->consumer = i % MODEL_CONSUMERS;
        add_op(c, PLAN_AT_ONCE, 0);
    }
}

static void plan_read_all(struct choice *c)
{
    for (unsigned i = 0; i < c->history->before.count; i++) {
        select_stream(c, i);
        begin_op(c, OP_GET_BATCH)->count = MODEL_LIST;
        c->op->seq = 1;
        add_op(c, PLAN_AT_ONCE, 0);
    }
}

static void plan_idle_acks(struct choice *c)
{
    unsigned first = between(c, 0, MODEL_CONSUMERS - 1) * sim_chance(c->sim, 500);
    for (unsigned i = 0; i < MODEL_CONSUMERS && c->history->count == 0; i++) {
        unsigned consumer = (first + i) % MODEL_CONSUMERS;
        if (!c->stream->consumers[consumer].exists) continue;
        bool fetches =
            sim_model_unacked(c->stream, consumer) <= sim_model_undelivered(c->stream, consumer);
        enum model_op_type ack = sim_chance(c->sim, 200) ? OP_NAK : OP_PROGRESS;
        begin_op(c, fetches ? OP_FETCH : ack)->consumer = consumer;
        if (fetches ? choose_fetch(c) : choose_acks(c)) add_op(c, PLAN_AT_ONCE, 0);
    }
}

static void plan_crash(struct choice *c)
{
    static const enum model_op_type types[] = {OP_ACK, OP_TERM, OP_TERM, OP_NAK, OP_NAK};
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        begin_op(c, types[between(c, 0, ARRAY_COUNT(types) - 1)])->consumer = i;
        /* A repeated termination has no effect, so it does not finish the earlier messages' acks.
         */
        if (c->op->type == OP_TERM && c->stream->consumers[i].ack_policy == MODEL_ACK_ALL) continue;
        if (!c->stream->consumers[i].unknown && choose_acks(c)) add_op(c, PLAN_AT_ONCE, 0);
    }
}

void sim_plan_round(struct plan *p, enum plan_mode mode, struct history *h)
{
    struct choice c = {.plan = p, .sim = p->sim, .mode = mode, .history = h};
    unsigned stream = (unsigned)sim_below(p->sim, h->before.count);
    h->count = 0;
    if (mode == PLAN_READ_ALL) {
        plan_read_all(&c);
        return;
    }
    if (mode == PLAN_CRASH) {
        select_stream(&c, stream);
        plan_crash(&c);
        return;
    }
    plan_cleanup(&c);
    select_stream(&c, h->before.streams[0].last == 0 ? 0 : stream);
    if (mode == PLAN_IDLE_ACKS) {
        if (h->count == 0) plan_idle_acks(&c);
        return;
    }
    if (h->count == 0 && sim_chance(p->sim, 800)) plan_refill(&c);
    if (h->count == 0 && c.kind->ttls && sim_chance(p->sim, 40)) plan_expiry(&c);
    if (h->count == 0) plan_concurrent(&c);
    if (!sim_chance(p->sim, 300)) return;
    p->marks[stream].time_ns = SIM_WALL_START_NS + (int64_t)p->sim->now_ns;
    p->marks[stream].seq = h->before.streams[stream].last + 1;
}
