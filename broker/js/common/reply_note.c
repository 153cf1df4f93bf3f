/* reply_note.c - see reply_note.h. Connections share counters by a hash; where two collide, a
 * request may go without a note. */
#include "broker/js/common/reply_note.h"

#include "broker/core/sender.h"

#define IN_FLIGHT_FEW 4

struct reply_notes {
    uint32_t in_flight[256]; /* Requests, by a hash of their sender. */
};

uint16_t reply_note_begin(struct engine *e, const struct message *m)
{
    /* An imported request's reply subject means something only on this node. */
    if (e->o.cluster == NULL || !sender_is_local(m->from) || m->imported) return 0;
    if (m->reply.bytes == 0) return 0;
    if (m->request != NULL) return 0; /* A front asks again by itself. */
    uint64_t hash = m->from->id * UINT64_C(0x9e3779b97f4a7c15);
    size_t slot = (size_t)(hash >> 32) % ARRAY_COUNT(e->notes->in_flight);
    e->notes->in_flight[slot]++;
    return (uint16_t)(slot + 1);
}

void reply_note_end(struct engine *e, uint16_t ticket)
{
    if (ticket != 0) e->notes->in_flight[ticket - 1]--;
}

bool reply_note_wanted(const struct engine *e, uint16_t ticket)
{
    return ticket != 0 && e->notes->in_flight[ticket - 1] <= IN_FLIGHT_FEW;
}

void reply_note_propose(struct engine *e, struct account *a, struct text to, struct text about)
{
    struct state *state = e->o.state;
    if (state_level(state) < LEVEL_REPLY || to.bytes > LIMIT_SUBJECT_BYTES ||
        about.bytes > LIMIT_SUBJECT_BYTES)
        return;
    uint64_t applied = state_origin_number(state, e->o.self, e->boots);
    struct command_reply c = {.account = text_of(a->name),
                              .to = to,
                              .about = about,
                              .answered = applied - (applied != 0 && state_paused(state))};
    entry_put_reply(propose_open(e->o.group, 32 + c.account.bytes + to.bytes + about.bytes), &c);
    propose_close(e->o.group, NULL);
}

void reply_note_init(struct engine *e)
{
    e->notes = arena_alloc(&e->parts, sizeof *e->notes);
}
