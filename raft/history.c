/* history.c - see history.h. */
#include "raft/history.h"

#include <string.h>

#include "store/base/bug.h"
#include "store/base/check.h"

enum { FLAG_LEADS = 1, FLAG_WORKS = 2, FLAG_USED = 4, FLAG_OUTRANKED = 8, FLAG_COPY = 16 };

/* ---- bytes ---- */

void history_encode_record(struct writer *w, const struct history_record *record)
{
    writer_u32(w, record->refused);
    writer_u8(w, record->count);
    for (const struct history_fork *f = record->forks; f < record->forks + record->count; f++) {
        const uint64_t numbers[] = {f->id, f->from, f->node, f->kept, f->index, f->term};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
            writer_u64(w, numbers[i]);
        }
        writer_u32(w, f->epoch);
        writer_u8(w, f->failover);
    }
}

static uint8_t read_count(struct reader *r, uint8_t most)
{
    uint8_t count = reader_u8(r);
    if (count > most) r->bad = true;
    return r->bad ? 0 : count;
}

void history_decode_record(struct reader *r, struct history_record *out)
{
    *out = (struct history_record){.refused = reader_u32(r)};
    out->count = read_count(r, HISTORY_FORKS);
    for (struct history_fork *f = out->forks; f < out->forks + out->count; f++) {
        uint64_t *numbers[] = {&f->id, &f->from, &f->node, &f->kept, &f->index, &f->term};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
            *numbers[i] = reader_u64(r);
        }
        f->epoch = reader_u32(r);
        f->failover = reader_u8(r) != 0;
    }
}

void history_encode_witness(struct writer *w, const struct history_witness *witness)
{
    writer_u64(w, witness->index);
    writer_u64(w, witness->term);
    writer_u8(w, witness->count);
    for (size_t i = 0; i < witness->count; i++) {
        writer_u64(w, witness->terms[i].index);
        writer_u64(w, witness->terms[i].term);
        writer_u64(w, witness->terms[i].hash);
    }
}

void history_decode_witness(struct reader *r, struct history_witness *out)
{
    *out = (struct history_witness){.index = reader_u64(r)};
    out->term = reader_u64(r);
    out->count = read_count(r, HISTORY_TERMS);
    for (size_t i = 0; i < out->count; i++) {
        out->terms[i].index = reader_u64(r);
        out->terms[i].term = reader_u64(r);
        out->terms[i].hash = reader_u64(r);
    }
}

void history_encode(struct writer *w, const struct history_facts *h)
{
    writer_u64(w, h->process);
    writer_u64(w, h->last);
    writer_u64(w, h->last_term);
    writer_u32(w, h->epoch);
    writer_u8(w, (uint8_t)((h->leads ? FLAG_LEADS : 0) | (h->works ? FLAG_WORKS : 0) |
                           (h->used ? FLAG_USED : 0) | (h->outranked ? FLAG_OUTRANKED : 0) |
                           (h->copy ? FLAG_COPY : 0)));
    history_encode_record(w, &h->record);
    history_encode_witness(w, &h->witness);
}

void history_decode(struct reader *r, struct history_facts *out)
{
    out->process = reader_u64(r);
    out->last = reader_u64(r);
    out->last_term = reader_u64(r);
    out->epoch = reader_u32(r);
    uint8_t flags = reader_u8(r);
    out->leads = (flags & FLAG_LEADS) != 0;
    out->works = (flags & FLAG_WORKS) != 0;
    out->used = (flags & FLAG_USED) != 0;
    out->outranked = (flags & FLAG_OUTRANKED) != 0;
    out->copy = (flags & FLAG_COPY) != 0;
    history_decode_record(r, &out->record);
    history_decode_witness(r, &out->witness);
}

/* ---- forks ---- */

const struct history_fork *history_fork_of(const struct history_record *record, uint32_t epoch)
{
    for (size_t i = 0; i < record->count; i++) {
        if (record->forks[i].epoch == epoch) return &record->forks[i];
    }
    return NULL;
}

static uint64_t id_of(const struct history_record *record, uint32_t epoch)
{
    const struct history_fork *fork = history_fork_of(record, epoch);
    return fork == NULL ? 0 : fork->id;
}

static bool ids_differ(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && a != b;
}

void history_add_fork(struct history_record *record, struct history_fork fork)
{
    uint32_t left = history_epoch_of(fork.term);
    CHECK(fork.epoch > left && fork.id != 0);
    fork.from = id_of(record, left);
    while (record->count != 0 && record->forks[record->count - 1].epoch > left) {
        record->count--;
    }
    if (record->count == HISTORY_FORKS)
        memmove(record->forks, record->forks + 1, --record->count * sizeof fork);
    record->forks[record->count++] = fork;
}

uint32_t history_generation(const struct history_record *record, uint32_t epoch)
{
    return record->refused >= epoch && epoch != 0 ? record->refused + 1 : epoch;
}

const struct history_fork *history_fork_from(const struct history_facts *peer,
                                             const struct history_facts *self)
{
    for (size_t i = 0; i < peer->record.count; i++) {
        const struct history_fork *f = &peer->record.forks[i];
        if (f->epoch > peer->epoch || history_epoch_of(f->term) != self->epoch) continue;
        if (!ids_differ(f->from, id_of(&self->record, self->epoch))) return f;
    }
    return NULL;
}

bool history_forked(const struct history_facts *a, const struct history_facts *b)
{
    if (a->epoch == 0 || b->epoch == 0) return false;
    return a->epoch != b->epoch ||
           ids_differ(id_of(&a->record, a->epoch), id_of(&b->record, b->epoch));
}

/* ---- one epoch, two histories ---- */

/* Returns the witness's terms, and its newest entry as one more. */
static struct history_term point(const struct history_witness *w, size_t i)
{
    return i < w->count ? w->terms[i] : (struct history_term){w->index, w->term, 0};
}

/* In one history terms never fall, a term has one first entry and one first command, and a leader
 * has every entry that was committed in its own term or an earlier one. */
static bool disproves(const struct history_facts *a, const struct history_facts *b)
{
    for (size_t i = 0; i <= a->witness.count; i++) {
        struct history_term x = point(&a->witness, i);
        for (size_t k = 0; k <= b->witness.count; k++) {
            struct history_term y = point(&b->witness, k);
            bool firsts = i < a->witness.count && k < b->witness.count && x.term == y.term;
            if (firsts && (x.index != y.index || ids_differ(x.hash, y.hash))) return true;
            if (x.index <= y.index && x.term > y.term) return true;
        }
    }
    return a->leads && a->last_term >= b->witness.term && a->last < b->witness.index;
}

bool history_contradicts(const struct history_facts *a, const struct history_facts *b)
{
    if (a->witness.index == 0 || b->witness.index == 0) return false;
    return disproves(a, b) || disproves(b, a);
}

/* ---- the rule ---- */

/* Returns true if both histories began with a fork, and neither continues the other. */
static bool are_siblings(const struct history_facts *a, const struct history_facts *b)
{
    if (history_fork_of(&a->record, a->epoch) == NULL ||
        history_fork_of(&b->record, b->epoch) == NULL)
        return false;
    return history_fork_from(a, b) == NULL && history_fork_from(b, a) == NULL;
}

/* Of two siblings, a used one comes first, then the one that kept more. */
static bool comes_first(const struct history_facts *self, const struct history_facts *peer)
{
    const struct history_fork *ours = history_fork_of(&self->record, self->epoch);
    const struct history_fork *theirs = history_fork_of(&peer->record, peer->epoch);
    CHECK(ours != NULL && theirs != NULL);
    if (self->used != peer->used) return self->used;
    if (ours->term != theirs->term) return ours->term > theirs->term;
    if (ours->kept != theirs->kept) return ours->kept > theirs->kept;
    if (ours->failover != theirs->failover) return ours->failover;
    return ours->id > theirs->id;
}

static enum history_step step_of_earlier(const struct history_facts *self,
                                         const struct history_facts *peer,
                                         struct history_view view)
{
    const struct history_fork *fork = history_fork_from(peer, self);
    if (!view.related) return HISTORY_STAY;
    /* The operator has declared this site replaced, and its clients have moved. */
    if (fork != NULL && fork->failover && !peer->outranked) return HISTORY_GIVE_WAY;
    if (self->record.refused >= history_generation(&peer->record, peer->epoch))
        return HISTORY_REFUSED;
    if (self->works || peer->outranked || self->record.refused >= peer->epoch)
        return HISTORY_CONTEST;
    if (!view.beyond || BUG(GIVES_WAY_WITH_MORE)) return HISTORY_GIVE_WAY;
    /* Nodes that return with old data must not split a cluster that has taken their place. */
    return view.cold && peer->used ? HISTORY_WAIT : HISTORY_CONTEST;
}

enum history_step history_step(const struct history_facts *self,
                               const struct history_facts *peer,
                               struct history_view view)
{
    CHECK(history_forked(self, peer));
    bool siblings = are_siblings(self, peer);
    if (!siblings && self->epoch < peer->epoch) return step_of_earlier(self, peer, view);
    uint32_t ours = history_generation(&self->record, self->epoch);
    uint32_t theirs = history_generation(&peer->record, peer->epoch);
    if (siblings && comes_first(self, peer))
        return ours > theirs ? HISTORY_REFUSED : HISTORY_CONTEST;
    return theirs > ours ? HISTORY_OUTRANKED : HISTORY_STAY;
}
