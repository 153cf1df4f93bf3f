#include "tests/sim/mixed/sim_history.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "store/base/check.h"
#include "store/base/units.h"

/* The answers that the possible orders give to a question of yes or no. */
enum { SOME_YES = 1, SOME_NO = 2 };

struct op_range {
    uint8_t refused;
    uint32_t purged; /* The highest count. */
    uint8_t readable[MODEL_SEQS];
    uint8_t has_key[MODEL_KEYS];
};

/* The results of a set of orders. */
struct range {
    unsigned orders;
    bool between_orders; /* It has all possible orders of a round in which steps overlap. */
    struct op_range ops[HISTORY_OPS];
    uint64_t fates[MODEL_STREAMS][MODEL_SEQS]; /* Sets of the results of `fate`. */
};

/* The result of one order. */
struct run {
    struct model_outcome outcomes[HISTORY_OPS];
    struct model at_audit, at_end;
};

/* An order lists the operations by index. The audit has the index h->count. */
struct order {
    unsigned count;
    unsigned at[HISTORY_OPS + 1];
};

/* What an order leaves until an operation or the audit must see it. */
struct delay {
    bool rollups;       /* The removals of all rollups. */
    bool limit;         /* With `rollups`: also the removals for max_msgs. */
    uint32_t acks_from; /* If not 0: the acks of operation `op` from this position of its list. */
    unsigned op;
};

static char reason[300];

static bool reject(const char *format, ...) PRINTF_LIKE(1, 2);
static bool reject(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    return false;
}

const char *sim_history_reason(void)
{
    return reason;
}

static uint8_t some(bool yes)
{
    return yes ? SOME_YES : SOME_NO;
}

/* ---- orders ---- */

static struct order order_first(const struct history *h)
{
    struct order o = {.count = h->count + 1};
    for (unsigned i = 0; i < o.count; i++) {
        o.at[i] = i;
    }
    return o;
}

static void order_swap(struct order *o, unsigned a, unsigned b)
{
    unsigned index = o->at[a];
    o->at[a] = o->at[b];
    o->at[b] = index;
}

/* Moves to the next permutation in lexicographic order. Returns false after the last one. */
static bool order_next(struct order *o)
{
    unsigned tail = o->count - 1, larger = o->count - 1;
    while (tail > 0 && o->at[tail - 1] > o->at[tail])
        tail--;
    if (tail == 0) return false;
    while (o->at[larger] < o->at[tail - 1])
        larger--;
    order_swap(o, tail - 1, larger);
    for (unsigned end = o->count - 1; tail < end; tail++, end--) {
        order_swap(o, tail, end);
    }
    return true;
}

/* Returns true if `a` was answered before `b` was sent. */
static bool precedes(const struct history *h, unsigned a, unsigned b)
{
    uint64_t answered_ns = a == h->count ? h->audit_to_ns : h->ops[a].answered_ns;
    return answered_ns <= (b == h->count ? h->audit_from_ns : h->ops[b].sent_ns);
}

static bool respects_time(const struct history *h, const struct order *o)
{
    for (unsigned i = 0; i < o->count; i++) {
        for (unsigned later = i + 1; later < o->count; later++) {
            if (precedes(h, o->at[later], o->at[i])) return false;
        }
    }
    return true;
}

static bool overlap(const struct history *h, unsigned a, unsigned b)
{
    return a != b && !precedes(h, a, b) && !precedes(h, b, a);
}

static bool runs_in_steps(const struct model_op *op)
{
    if (op->type == OP_PUBLISH) return op->rollup != MODEL_NO_ROLLUP;
    return op->type != OP_BATCH && op->type != OP_DELETE && op->type != OP_CREATE_CONSUMER;
}

static bool steps_overlap(const struct history *h)
{
    for (unsigned a = 0; a < h->count; a++) {
        for (unsigned b = 0; b <= h->count; b++) {
            if (runs_in_steps(&h->ops[a]) && overlap(h, a, b)) return true;
        }
    }
    return false;
}

/* Compares the facts of the audit that no operation changes in steps. */
static bool same_outline(const struct model_stream *s, const struct history_audit *audit)
{
    const char *name = s->config->name;
    if (s->last != audit->last)
        return reject("%s ends at sequence %u, not at %u", name, audit->last, s->last);
    if (memcmp(s->limits, audit->limits, sizeof s->limits) != 0)
        return reject("%s has other limits", name);
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        if (s->consumers[i].exists != audit->consumers[i].exists)
            return reject("%s %s consumer %u", name, s->consumers[i].exists ? "lacks" : "has", i);
    }
    return true;
}

/* Marks the consumers of which the history leaves open which messages they have:
 * - A backup can hold a fetch or acks half done.
 * - A node registers a pull request again after a second without a message. The leader may then
 *   deliver a second batch, which the node takes back.
 * - A restored last_per_subject consumer also gets the messages that its list left out
 *   (deploy/docs/backup.md). */
static void mark_unknown(const struct history *h, struct model *m)
{
    for (unsigned i = 0; i < h->count; i++) {
        const struct model_op *op = &h->ops[i];
        bool slow = op->type == OP_FETCH && op->answered_ns - op->sent_ns >= NS_PER_S;
        if (slow || (op->type >= OP_FETCH && op->type <= OP_PROGRESS && overlap(h, i, h->count)))
            m->streams[op->stream].consumers[op->consumer].unknown = true;
    }
    for (unsigned i = 0; h->restored && i < m->count * MODEL_CONSUMERS; i++) {
        unsigned stream = i / MODEL_CONSUMERS, consumer = i % MODEL_CONSUMERS;
        struct model_stream *s = &m->streams[stream];
        if (s->consumers[consumer].deliver == MODEL_LAST_PER_SUBJECT &&
            h->audits[stream].consumers[consumer].undelivered > sim_model_undelivered(s, consumer))
            s->consumers[consumer].unknown = true;
    }
}

/* An interest stream keeps the messages that a restored last_per_subject consumer gains. That shows
 * if a copy still needed them at the time of the backup, and takes them after the restore. */
static void keep_for_restored_lists(const struct history *h, struct model *m)
{
    for (unsigned i = 0; h->restored && i < m->count * MODEL_CONSUMERS; i++) {
        unsigned stream = i / MODEL_CONSUMERS, number = i % MODEL_CONSUMERS;
        const struct history_audit *audit = &h->audits[stream];
        struct model_stream *s = &m->streams[stream];
        struct model_consumer *c = &s->consumers[number];
        if (s->config->retention != MODEL_INTEREST || !c->exists ||
            c->deliver != MODEL_LAST_PER_SUBJECT ||
            audit->consumers[number].undelivered <= sim_model_undelivered(s, number))
            continue;
        c->unknown = true;
        for (uint32_t seq = 1; seq <= s->last; seq++) {
            struct model_message *msg = &s->messages[seq];
            if (msg->stored && audit->stored[seq] && sim_model_matches(c->filter, msg->key))
                msg->undelivered |= (uint8_t)(1U << number);
        }
    }
}

static bool is_rollup(const struct history *h, unsigned index)
{
    if (index == h->count) return false;
    const struct model_op *op = &h->ops[index];
    return op->rollup != MODEL_NO_ROLLUP && !op->answer.refused && !op->answer.duplicate;
}

/* Completes the rollups before position `end` of the order that the operation there must see whole:
 * the answer to the rollup, or to a repetition of it, came before the operation was sent. Returns
 * true if a rollup is unfinished during that operation. */
static bool
complete_rollups(const struct history *h, const struct order *o, unsigned end, struct model *m)
{
    bool unfinished = is_rollup(h, o->at[end]);
    for (unsigned i = 0; i < end; i++) {
        if (!is_rollup(h, o->at[i])) continue;
        const struct model_op *op = &h->ops[o->at[i]];
        bool complete = o->at[end] == h->count;
        for (unsigned other = 0; other < h->count; other++) {
            if (h->ops[other].value == op->value && precedes(h, other, o->at[end])) complete = true;
        }
        if (complete) sim_model_roll_up(m, op);
        unfinished = unfinished || !complete;
    }
    return unfinished;
}

/* Applies the acks at the positions [from, to) of an operation's list. */
static void apply_acks(struct model *m, const struct model_op *op, uint32_t from, uint32_t to)
{
    static struct model_op part;
    static struct model_outcome outcome;
    part = *op;
    part.count = to - from;
    memcpy(part.list, op->list + from, part.count * sizeof part.list[0]);
    CHECK(sim_model_apply(m, &part, &outcome));
}

/* Returns false if the order is not possible. The sequence of a rollup fixes its place among the
 * publishes, so only a delay shows how late its removals may come. */
static bool
run_order(const struct history *h, const struct order *o, struct delay delay, struct run *run)
{
    const struct model_op *half_done = NULL;
    if (!respects_time(h, o)) return false;
    sim_model_copy(&run->at_end, &h->before);
    for (unsigned i = 0; i < o->count; i++) {
        unsigned index = o->at[i];
        bool unfinished = delay.rollups && complete_rollups(h, o, i, &run->at_end);
        if (delay.limit) sim_model_let_limit_wait(&run->at_end, unfinished);
        if (half_done != NULL && (index == h->count || precedes(h, delay.op, index))) {
            apply_acks(&run->at_end, half_done, delay.acks_from, half_done->count);
            half_done = NULL;
        }
        if (index == h->count) {
            sim_model_copy(&run->at_audit, &run->at_end);
            continue;
        }
        const struct model_op *op = &h->ops[index];
        struct model_outcome *outcome = &run->outcomes[index];
        if (delay.acks_from != 0 && index == delay.op) {
            apply_acks(&run->at_end, op, 0, delay.acks_from);
            outcome->refused = false;
            outcome->purged = 0;
            half_done = op;
            continue;
        }
        bool possible = delay.rollups ? sim_model_begin(&run->at_end, op, outcome)
                                      : sim_model_apply(&run->at_end, op, outcome);
        if (!possible) return false;
    }
    keep_for_restored_lists(h, &run->at_audit);
    sim_model_settle(&run->at_audit);
    mark_unknown(h, &run->at_audit);
    for (unsigned i = 0; i < h->before.count; i++) {
        if (!same_outline(&run->at_audit.streams[i], &h->audits[i])) return false;
    }
    return true;
}

/* ---- collecting the results of orders ---- */

/* Returns one bit for what became of a message in this round, or 0 if no round can do that. */
static uint64_t
fate(const struct model_stream *before, uint32_t seq, bool stored, const uint8_t *letters)
{
    unsigned number = stored;
    for (unsigned i = 0; i < MODEL_DEATHS; i++) {
        int added = letters[i] - (seq <= before->last ? before->messages[seq].letters[i] : 0);
        if (added < 0 || added > MODEL_CONSUMERS) return 0;
        number = number * (MODEL_CONSUMERS + 1) + (unsigned)added;
    }
    return UINT64_C(1) << number;
}

static void range_add_op(struct op_range *r, const struct model_outcome *outcome)
{
    if (outcome->purged > r->purged) r->purged = outcome->purged;
    r->refused |= some(outcome->refused);
}

static void range_add_read(struct op_range *r, const struct model_stream *s, const bool *readable)
{
    bool has_key[MODEL_KEYS] = {0};
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        r->readable[seq] |= some(readable[seq]);
        if (readable[seq]) has_key[s->messages[seq].key] = true;
    }
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        r->has_key[s->messages[seq].key] |= some(has_key[s->messages[seq].key]);
    }
}

static void range_add(struct range *r, const struct history *h, const struct run *run)
{
    r->orders++;
    for (unsigned i = 0; i < h->count; i++) {
        const struct model_stream *s = &run->at_end.streams[h->ops[i].stream];
        range_add_op(&r->ops[i], &run->outcomes[i]);
        if (sim_model_is_read(&h->ops[i])) range_add_read(&r->ops[i], s, run->outcomes[i].readable);
    }
    for (unsigned i = 0; i < h->before.count; i++) {
        const struct model_stream *s = &run->at_audit.streams[i];
        for (uint32_t seq = 1; seq <= s->last; seq++) {
            const struct model_message *msg = &s->messages[seq];
            r->fates[i][seq] |= fate(&h->before.streams[i], seq, msg->stored, msg->letters);
        }
    }
}

/* Adds the stored messages of one more order to the next state. */
static void
merge(struct model_stream *to, const struct model_stream *s, const struct history_audit *audit)
{
    unsigned differing = 0;
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        const struct model_message *msg = &s->messages[seq];
        struct model_message *merged = &to->messages[seq];
        if (!merged->stored) *merged = *msg;
        merged->stored = merged->stored && audit->stored[seq];
        memcpy(merged->letters, audit->letters[seq], sizeof merged->letters);
        if (!merged->stored || !msg->stored) continue;
        differing |= (unsigned)(merged->undelivered ^ msg->undelivered) |
                     (unsigned)(merged->unacked ^ msg->unacked) |
                     (unsigned)(merged->due ^ msg->due) | (unsigned)(merged->spent ^ msg->spent);
    }
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        if ((differing >> i & 1) || s->consumers[i].unknown) to->consumers[i].unknown = true;
    }
}

static void
merge_run(struct model *after, const struct history *h, const struct run *run, bool first)
{
    if (first) sim_model_copy(after, &run->at_audit);
    for (unsigned i = 0; i < after->count; i++) {
        merge(&after->streams[i], &run->at_audit.streams[i], &h->audits[i]);
    }
}

/* ---- comparing ---- */

static bool
allows_keys(const struct op_range *r, const struct model_op *op, const struct model_stream *s)
{
    bool has_key[MODEL_KEYS] = {0};
    for (uint32_t i = 0; i < op->answer.count; i++) {
        unsigned key = s->messages[op->answer.seqs[i]].key;
        if (has_key[key]) return reject("multi_last has key %u twice", key);
        has_key[key] = true;
    }
    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        if (r->has_key[key] == SOME_YES && !has_key[key])
            return reject("multi_last omits key %u, which had a value all the time", key);
    }
    return true;
}

/* Returns true if the message remains, and the round has removed all later ones that its key had
 * at the start. Publishes of the round may lie above the bound of a multi_last. */
static bool is_uncovered(const struct model_stream *end, uint32_t last_before, uint32_t seq)
{
    for (uint32_t later = seq + 1; later <= last_before; later++) {
        const struct model_message *msg = &end->messages[later];
        if (msg->stored && msg->key == end->messages[seq].key) return false;
    }
    return end->messages[seq].stored;
}

/* A read that overlaps a removal has two more freedoms. A message that is removed between its
 * delivery and its sending uses up part of a fetch. If the value that multi_last has picked is
 * deleted, the key's previous value is sent in its place. */
static bool allows_read(const struct op_range *r,
                        const struct model_op *op,
                        const struct model_stream *s,
                        uint32_t last_before,
                        bool overlapped)
{
    const struct model_answer *a = &op->answer;
    bool shortened = overlapped && op->type == OP_FETCH;
    bool limited = op->type != OP_GET_LASTS && (a->count == op->count || shortened);
    uint32_t next = 0;
    if (op->type != OP_GET_LASTS && a->count > op->count) return reject("a read got too much");
    /* Each step of a removal can release another message of a key. */
    if (shortened && op->per_subject != 0) return true;
    if (a->disordered && !(overlapped && op->type == OP_GET_LASTS))
        return reject("a read got its messages out of order");
    for (uint32_t seq = 1; seq <= s->last && (next < a->count || !limited); seq++) {
        bool got = next < a->count && a->seqs[next] == seq;
        bool in_place = got && overlapped && op->type == OP_GET_LASTS && seq <= last_before &&
                        is_uncovered(s, last_before, seq);
        if ((r->readable[seq] & some(got)) == 0 && !in_place)
            return reject("a read %s message %u", got ? "got" : "missed", seq);
        if (got && a->values[next++] != s->messages[seq].value)
            return reject("message %u has the wrong payload", seq);
    }
    if (next < a->count)
        return reject("a read got message %u twice, or before it existed", a->seqs[next]);
    return op->type != OP_GET_LASTS || allows_keys(r, op, s);
}

static bool allows_op(const struct range *range,
                      const struct history *h,
                      unsigned index,
                      const struct model *end)
{
    const struct op_range *r = &range->ops[index];
    const struct model_op *op = &h->ops[index];
    if ((r->refused & some(op->answer.refused)) == 0)
        return reject("operation %u was %s", index, op->answer.refused ? "refused" : "accepted");
    /* A purge doesn't count the messages that another operation removes between its steps. */
    bool overlapped = range->between_orders;
    if (op->answer.purged > r->purged || (op->answer.purged < r->purged && !overlapped))
        return reject("a purge counted %u messages, not %u", op->answer.purged, r->purged);
    /* The archive dates a write before its commit, so a get after the restored instant may still
     * miss it. The round's first audit has judged that get. */
    bool instant = h->restored && h->audit_from_ns == h->audit_to_ns;
    if (instant && op->type != OP_FETCH && !precedes(h, index, h->count)) return true;
    return !sim_model_is_read(op) || allows_read(r, op, &end->streams[op->stream],
                                                 h->before.streams[op->stream].last, overlapped);
}

static bool allows_consumers(const struct model_stream *s, const struct history_audit *audit)
{
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        if (!s->consumers[i].exists || s->consumers[i].unknown) continue;
        uint32_t undelivered = sim_model_undelivered(s, i), unacked = sim_model_unacked(s, i);
        if (audit->consumers[i].undelivered != undelivered ||
            audit->consumers[i].unacked != unacked)
            return reject("consumer %u of %s has %u pending and %u unacked, not %u and %u", i,
                          s->config->name, audit->consumers[i].undelivered,
                          audit->consumers[i].unacked, undelivered, unacked);
    }
    return true;
}

static bool allows(const struct range *r,
                   const struct history *h,
                   const struct model *at_audit,
                   const struct model *end)
{
    for (unsigned i = 0; i < at_audit->count; i++) {
        const struct model_stream *s = &at_audit->streams[i];
        for (uint32_t seq = 1; seq <= s->last; seq++) {
            bool stored = h->audits[i].stored[seq];
            const uint8_t *letters = h->audits[i].letters[seq];
            unsigned terminated = letters[MODEL_TERMINATED], exhausted = letters[MODEL_EXHAUSTED];
            if ((r->fates[i][seq] & fate(&h->before.streams[i], seq, stored, letters)) == 0)
                return reject("%s %s message %u, with %u + %u dead letters", s->config->name,
                              stored ? "has" : "lacks", seq, terminated, exhausted);
            if (terminated + exhausted != 0 &&
                h->audits[i].letter_values[seq] != s->messages[seq].value)
                return reject("the dead letter of message %u has the wrong payload", seq);
        }
        if (!allows_consumers(s, &h->audits[i])) return false;
    }
    for (unsigned i = 0; i < h->count; i++) {
        if (!allows_op(r, h, i, end)) return false;
    }
    return true;
}

static bool one_order_fits(const struct history *h, struct model *after)
{
    static struct run run;
    static struct range range;
    unsigned fitting = 0;
    struct order o = order_first(h);
    do {
        if (!run_order(h, &o, (struct delay){0}, &run)) continue;
        memset(&range, 0, sizeof range);
        range_add(&range, h, &run);
        if (allows(&range, h, &run.at_audit, &run.at_end))
            merge_run(after, h, &run, fitting++ == 0);
    } while (order_next(&o));
    return fitting != 0;
}

/* Adds all possible orders to the range. They all give each sequence the same message, so the first
 * one sets *end. */
static void add_orders(struct range *range,
                       const struct history *h,
                       struct delay delay,
                       struct model *after,
                       struct model *end)
{
    static struct run run;
    struct order o = order_first(h);
    do {
        if (!run_order(h, &o, delay, &run)) continue;
        if (range->orders == 0) sim_model_copy(end, &run.at_end);
        merge_run(after, h, &run, range->orders == 0);
        range_add(range, h, &run);
    } while (order_next(&o));
}

static bool lies_between_orders(const struct history *h, struct model *after)
{
    static struct range range;
    static struct model end;
    memset(&range, 0, sizeof range);
    range.between_orders = true;
    add_orders(&range, h, (struct delay){0}, after, &end);
    add_orders(&range, h, (struct delay){.rollups = true}, after, &end);
    add_orders(&range, h, (struct delay){.rollups = true, .limit = true}, after, &end);
    if (range.orders == 0) return false;
    if (allows(&range, h, after, &end)) return true;
    /* Each ack of a list is a request of its own, so other operations can come between two. */
    for (unsigned i = 0; i < h->count; i++) {
        if (h->ops[i].type != OP_TERM && h->ops[i].type != OP_NAK) continue;
        for (uint32_t from = 1; from < h->ops[i].count; from++) {
            add_orders(&range, h, (struct delay){.acks_from = from, .op = i}, after, &end);
            if (allows(&range, h, after, &end)) return true;
        }
    }
    return false;
}

enum history_verdict sim_history_check(const struct history *h, struct model *after)
{
    (void)reject("no order gives the publishes their sequences");
    if (one_order_fits(h, after)) return HISTORY_EXACT;
    if (steps_overlap(h) && lies_between_orders(h, after)) return HISTORY_BETWEEN_ORDERS;
    return HISTORY_REJECTED;
}
