/* engine_read.c - linearizable reads: all that were asked for in a turn wait for one round, then
 * each is done, an account's in its order. A read that has looked at much continues in a later step
 * of the scheduler, without another round: what it sees is newer still.
 *
 * An API request also waits for the unanswered writes of its own sender, but for no other's: their
 * sync may take long. Such requests form batches of their own. */
#include <stdlib.h>

#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "raft/propose.h"
#include "store/base/levels.h"

/* After a request that took this long the next ones wait a little, since another client's publish
 * needs several loop iterations. */
#define SLOW_NS (20 * NS_PER_MS)
#define REST_NS (5 * NS_PER_MS)
/* Two senders rarely share a slot. They then wait for each other's writes. */
#define WRITER_BITS 14
#define WRITER_SLOTS (1u << WRITER_BITS)
#define WROTE_NOW UINT64_MAX

struct engine_read_rounds {
    struct list consumers; /* struct js_consumer whose deliveries wait for the next round. */
    struct list batches;   /* The rounds in flight. */
    struct scheduler_task readers; /* struct js_account with reads whose round is over. */
    /* By sender: the newest batch of the log that has a command of it. Acks are proposed at the end
     * of the iteration, so until then the slot holds WROTE_NOW and is listed in `writing`. */
    uint64_t wrote[WRITER_SLOTS];
    uint16_t writing[WRITER_SLOTS];
    size_t writing_count;
    uint64_t round; /* See engine_read_round. */
};

struct read_batch {
    struct read_index read;
    struct list_node node;
    struct engine *engine;
    struct mono since;
    struct list reads, consumers;
};

static void read_ready(struct engine *e, struct js_read *r)
{
    struct js_account *ja = r->account;
    list_push_back(&ja->later_reads, &r->node);
    scheduler_push(&e->reading->readers, &ja->reading);
}

static void read_run(struct engine *e, struct js_read *r)
{
    uint64_t work = state_work(e->o.state);
    r->done(r);
    scheduler_count(e->o.env, SCHEDULER_CLOCK_WORK + state_work(e->o.state) - work);
}

/* Accounts take turns: who asks for much makes others wait for one answer, not for all. */
static void engine_read_step(struct scheduler_task *task, struct list_node *item)
{
    struct js_account *ja = CONTAINER_OF(item, struct js_account, reading);
    struct engine *e = ja->engine;
    struct js_read *r = CONTAINER_OF(list_pop_front(&ja->later_reads), struct js_read, node);
    if (!list_empty(&ja->later_reads)) scheduler_push(task, item);
    uint64_t began_ns = env_mono_exact(e->o.env).ns;
    read_run(e, r);
    if (env_mono_exact(e->o.env).ns - began_ns > SLOW_NS) scheduler_rest(task, REST_NS);
}

void engine_read_resume(struct engine *e, struct list *reads)
{
    LIST_DRAIN (struct js_read, r, reads, node) {
        if (r->account == NULL || (!e->reading->readers.resting && scheduler_spend(e->o.env, 0))) {
            read_run(e, r);
        } else {
            read_ready(e, r);
        }
    }
}

static void read_batch_done(struct read_index *r)
{
    struct read_batch *b = CONTAINER_OF(r, struct read_batch, read);
    struct engine *e = b->engine;
    bool others = !scheduler_idle(&e->reading->readers);
    list_remove(&b->node);
    if (b->since.ns > e->read_at.ns) e->read_at = b->since;
    LIST_DRAIN (struct js_consumer, jc, &b->consumers, client.round) {
        jc->client.rounds++;
        e->consumer_read(jc);
        engine_consumer_dirty(jc);
    }
    LIST_DRAIN (struct js_read, read, &b->reads, node) {
        read->index = r->index;
        read_ready(e, read);
    }
    free(b);
    if (!others) scheduler_run_now(&e->reading->readers);
}

/* Without a stream, every command of a client begins with a read. Holding the reads back therefore
 * keeps all clients out until a new cluster has applied its founders' feature level. */
static bool is_being_founded(const struct engine *e)
{
    size_t at = 0;
    return state_level(e->o.state) == LEVEL_FIRST && state_stream_each(e->o.state, &at) == NULL;
}

/* The clients of one front have the same id, so the address is used. */
static uint16_t slot_of(const struct sender *s)
{
    return (uint16_t)((uintptr_t)s * UINT64_C(0x9e3779b97f4a7c15) >> (64 - WRITER_BITS));
}

void engine_read_note_write(struct engine *e, const struct sender *from)
{
    struct engine_read_rounds *all = e->reading;
    if (from == NULL || all->wrote[slot_of(from)] == WROTE_NOW) return;
    CHECK(all->writing_count < WRITER_SLOTS);
    all->wrote[slot_of(from)] = WROTE_NOW;
    all->writing[all->writing_count++] = slot_of(from);
    engine_wake(e);
}

/* Returns the batch of the log that the read must wait for; 0 if there is none. */
static uint64_t own_write(const struct engine *e, const struct js_read *r)
{
    uint64_t number = r->after == NULL ? 0 : e->reading->wrote[slot_of(r->after)];
    return number == 0 || propose_passed(e->o.group, number) ? 0 : number;
}

/* Returns the batch in `batches` whose reads wait for this write, and adds it if it is missing. */
static struct read_batch *batch_after(struct engine *e, struct list *batches, uint64_t own)
{
    LIST_FOREACH (struct read_batch, found, batches, node) {
        if (found->read.own == own) return found;
    }
    struct read_batch *b = check_alloc(sizeof *b);
    b->engine = e;
    b->since = env_mono(e->o.env);
    b->read.done = read_batch_done;
    b->read.own = own;
    list_init(&b->reads);
    list_init(&b->consumers);
    list_push_back(batches, &b->node);
    return b;
}

void engine_read_turn(struct engine *e)
{
    struct engine_read_rounds *all = e->reading;
    struct list batches;
    while (all->writing_count != 0)
        all->wrote[all->writing[--all->writing_count]] = propose_newest(e->o.group);
    if ((list_empty(&e->reads) && list_empty(&all->consumers)) || is_being_founded(e)) return;
    all->round++;
    list_init(&batches);
    if (!list_empty(&all->consumers))
        list_splice(&batch_after(e, &batches, 0)->consumers, &all->consumers);
    LIST_DRAIN (struct js_read, read, &e->reads, node)
        list_push_back(&batch_after(e, &batches, own_write(e, read))->reads, &read->node);
    LIST_DRAIN (struct read_batch, b, &batches, node) {
        list_push_back(&all->batches, &b->node);
        read_index_start(e->o.group, &b->read);
    }
}

bool engine_read_full(const struct js_account *ja)
{
    return ja->read_bytes > JS_READ_BYTES;
}

void engine_read(struct js_account *ja, struct js_read *r)
{
    r->account = ja;
    ja->read_bytes += r->bytes;
    list_push_back(&ja->engine->reads, &r->node);
    engine_wake(ja->engine);
}

void engine_read_grow(struct js_read *r, size_t bytes)
{
    r->bytes += bytes;
    r->account->read_bytes += bytes;
}

uint64_t engine_read_round(const struct engine *e)
{
    return e->reading->round;
}

void engine_read_consumer(struct js_consumer *jc)
{
    if (!list_linked(&jc->client.round))
        list_push_back(&jc->engine->reading->consumers, &jc->client.round);
    engine_wake(jc->engine);
}

void engine_read_later(struct engine *e, struct js_read *r)
{
    read_ready(e, r);
    scheduler_end_run(&e->reading->readers);
}

bool engine_read_alone(struct js_read *r, enum js_alone kind)
{
    struct js_turns *t = &r->account->alone[kind];
    if (t->read == NULL) t->read = r;
    if (t->read != r) list_push_back(&t->waits, &r->node);
    return t->read == r;
}

void engine_read_alone_end(struct js_read *r)
{
    struct js_account *ja = r->account;
    for (size_t i = 0; i < JS_ALONE_KINDS; i++) {
        struct js_turns *t = &ja->alone[i];
        if (t->read != r) continue;
        struct list_node *next = list_pop_front(&t->waits);
        t->read = next == NULL ? NULL : CONTAINER_OF(next, struct js_read, node);
        if (next != NULL) read_ready(ja->engine, t->read);
    }
}

void engine_read_end(struct js_read *r)
{
    if (r->account == NULL) return;
    r->account->read_bytes -= r->bytes;
    engine_read_alone_end(r);
}

void engine_read_init(struct engine *e)
{
    e->reading = arena_alloc(&e->parts, sizeof *e->reading);
    list_init(&e->reading->consumers);
    list_init(&e->reading->batches);
    scheduler_task_init(e->o.env, &e->reading->readers, engine_read_step);
}

/* Each read's owner sees that the engine stopped, and only frees itself. */
void engine_read_free(struct engine *e)
{
    LIST_DRAIN (struct read_batch, b, &e->reading->batches, node) {
        read_index_cancel(&b->read);
        list_splice(&e->reads, &b->reads);
        list_splice(&e->reading->consumers, &b->consumers);
        free(b);
    }
    scheduler_task_close(&e->reading->readers);
    LIST_FOREACH (struct js_account, ja, &e->accounts, node) {
        list_splice(&e->reads, &ja->later_reads);
        for (size_t i = 0; i < JS_ALONE_KINDS; i++)
            list_splice(&e->reads, &ja->alone[i].waits);
    }
    LIST_DRAIN (struct js_read, r, &e->reads, node) {
        r->done(r);
    }
}
