/* parked_answers.c - see parked_answers.h.
 *
 *   row   'r' u64 id: i64 until; the fields of COMMAND_ANSWER_PARK */
#include "store/state/parked_answers.h"

#include <stdlib.h>

#include "store/base/codec/wire.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/state/command/command.h"
#include "store/state/common/row_access.h"

#define ID_SHIFT 16 /* An id is the index of its entry, and a number below LIMIT_PARKED. */

static int64_t age_now(const struct state *s)
{
    return age_clock_of(&s->age, s->now_ns);
}

static size_t bytes_of(const struct command_answer_park *c)
{
    return sizeof(struct parked_answer) + c->account.bytes + c->subject.bytes + c->header.bytes +
           c->body.bytes;
}

static struct parked_answer *
add(struct state *s, uint64_t id, int64_t until_ns, const struct command_answer_park *c)
{
    struct parked_answer *p = check_alloc(bytes_of(c));
    char *at = (char *)(p + 1);
    p->id = id;
    p->until_ns = until_ns;
    p->of.account = text_copy_to(&at, c->account);
    p->of.subject = text_copy_to(&at, c->subject);
    p->of.header = text_copy_to(&at, c->header);
    p->of.body = text_copy_to(&at, c->body);
    list_push_back(&s->parked.all, &p->node);
    map_put_u64(&s->parked.by_id, id, p);
    s->parked.bytes += bytes_of(c);
    rows_charge(s, &p->charged, bytes_of(c));
    return p;
}

static void forget(struct state *s, struct parked_answer *p)
{
    CHECK(s->parked.bytes >= bytes_of(&p->of));
    s->parked.bytes -= bytes_of(&p->of);
    rows_charge(s, &p->charged, 0);
    (void)map_take_u64(&s->parked.by_id, p->id);
    list_remove(&p->node);
    free(p);
}

static void drop(struct state *s, struct parked_answer *p)
{
    if (p->saved) rows_delete(s, row_key_id('r', p->id, 8));
    forget(s, p);
}

const struct parked_answers *parked_answers_all(const struct state *s)
{
    return &s->parked;
}

/* ---- commands ---- */

/* The `count` of both results is 1 if the command has had its effect. */
void parked_answers_park(struct apply *a, struct command_answer_park *c)
{
    struct state *s = a->state;
    const struct parked_answers *all = &s->parked;
    if (all->by_id.count >= LIMIT_PARKED || all->bytes + bytes_of(c) > LIMIT_PARKED_BYTES) return;
    uint64_t id = s->entry.index << ID_SHIFT;
    if (!list_empty(&all->all)) {
        uint64_t last = CONTAINER_OF(all->all.head.prev, struct parked_answer, node)->id;
        if (last >= id) id = last + 1;
    }
    (void)add(s, id, age_now(s) + LIMIT_PARKED_S * (int64_t)NS_PER_S, c);
    a->result.count = 1;
}

void parked_answers_take(struct apply *a, struct command_answer_take *c)
{
    struct parked_answer *p = map_get_u64(&a->state->parked.by_id, c->id);
    a->result.count = p != NULL;
    if (p != NULL) drop(a->state, p);
}

bool parked_answers_are_due(const struct state *s, int64_t age_ns)
{
    struct list_node *first = list_first(&s->parked.all);
    return first != NULL && CONTAINER_OF(first, struct parked_answer, node)->until_ns < age_ns;
}

void parked_answers_expire(struct state *s)
{
    LIST_FOREACH_SAFE (struct parked_answer, p, &s->parked.all, node) {
        if (p->until_ns >= age_now(s)) return;
        drop(s, p);
    }
}

void parked_answers_erase(struct state *s, struct text account)
{
    LIST_FOREACH_SAFE (struct parked_answer, p, &s->parked.all, node) {
        if (text_equal(p->of.account, account)) drop(s, p);
    }
}

/* ---- rows ---- */

void parked_answers_save(struct state *s)
{
    struct writer w = {0};
    LIST_FOREACH (struct parked_answer, p, &s->parked.all, node) {
        if (p->saved) continue;
        struct key key = row_key_id('r', p->id, 8);
        w.bytes = 0;
        writer_u8(&w, ROW_FORMAT);
        writer_i64(&w, p->until_ns);
        wire_put(&w, entry_fields(COMMAND_ANSWER_PARK), &p->of);
        store_put(s->store, key_text(&key), writer_all(&w));
        p->saved = true;
    }
    writer_free(&w);
}

int parked_answers_load(struct state *s, struct text key, struct reader *value)
{
    struct command_answer_park c = {0};
    int64_t until_ns = reader_i64(value);
    wire_get(value, entry_fields(COMMAND_ANSWER_PARK), &c);
    if (value->bad) return E_CORRUPT;
    add(s, key_number(key, 1, 8), until_ns, &c)->saved = true;
    return 0;
}

void parked_answers_init(struct state *s)
{
    list_init(&s->parked.all);
}

void parked_answers_free(struct state *s)
{
    LIST_FOREACH_SAFE (struct parked_answer, p, &s->parked.all, node)
        forget(s, p);
    map_free(&s->parked.by_id);
}
