/* apply_ready.c - decodes the next commands of a batch, and waits until the store has what they
 * need (needs.h). The loop serves clients meanwhile. It changes no outcome.
 *
 * Checking costs a second look-up for each command. So it stops when many commands in a row found
 * their data in memory, and starts again after the first read that blocks the loop.
 *
 * Once apply has to wait, the reads for the commands of the following batches and entries are
 * started too. Otherwise clients that send one request at a time would each wait for a read. */
#include "store/base/err.h"
#include "store/state/apply.h"
#include "store/state/common/apply_result.h"

#define WARM_COMMANDS 32768    /* After so many without a read, the checks stop. */
#define PREFETCH_SUBJECTS 1024 /* The rows of fewer subjects are in the CPU's cache anyway. */

/* Loads the rows of the next commands' subjects into the CPU's cache. That pays only for a series
 * of publishes to streams of many subjects. */
static void prefetch(struct state *s)
{
    struct store_stream *streams[STORE_PREFETCH_MAX];
    struct text subjects[STORE_PREFETCH_MAX];
    unsigned count = 0;
    for (; count < STORE_PREFETCH_MAX && s->entry.next + count < s->entry.decoded; count++) {
        const struct command *c = &s->window[s->entry.next + count];
        if (c->type != COMMAND_PUBLISH || !c->decoded) break;
        struct stream *stream = state_stream_by_id(s, c->publish.stream);
        if (stream == NULL || store_subject_count(stream->store) < PREFETCH_SUBJECTS) break;
        streams[count] = stream->store;
        subjects[count] = c->publish.subject;
    }
    if (count != 0) store_prefetch(streams, subjects, count);
}

static bool checks_ahead(struct state *s)
{
    uint64_t reads = store_work(s->store).loop_reads;
    if (reads != s->ready.loop_reads) s->ready.warm_commands = 0;
    s->ready.loop_reads = reads;
    return s->waits_for_disk && s->ready.warm_commands < WARM_COMMANDS;
}

static void decode(struct state *s, unsigned count)
{
    struct apply_entry *e = &s->entry;
    for (e->next = e->decoded = 0; e->decoded < count && reader_left(&e->commands) > 0;
         e->decoded++) {
        if (command_next(&e->commands, &s->window[e->decoded]) != 0)
            apply_undecodable(s, "a command's length");
    }
}

/* A command takes one place in the window for each call of needs_ready, and at least one. */
static void check(struct needs *n, const struct command *c)
{
    unsigned left = n->state->ready.commands_left;
    n->state->ready.warm_commands++;
    apply_needs(n, c);
    if (n->state->ready.commands_left == left) n->state->ready.commands_left--;
}

/* Starts the reads for the commands of later batches. */
static void read_ahead(struct state *s, struct reader batches)
{
    struct needs n = {.state = s};
    struct command c;
    while (s->ready.commands_left > 0 && reader_left(&batches) > 0 && !batches.bad) {
        struct batch_header b = entry_header_get_batch(&batches);
        struct reader commands = reader_sub(&batches, b.bytes);
        while (s->ready.commands_left > 0 && reader_left(&commands) > 0 &&
               command_next(&commands, &c) == 0) {
            check(&n, &c);
            command_free(&c);
        }
    }
    s->ready.warm_commands = 0;
}

/* Checks the window's commands. Returns how many may run, or 0 if apply must wait. */
static unsigned window_ready(struct state *s)
{
    struct apply_entry *e = &s->entry;
    struct needs n = {.state = s};
    uint64_t work = s->work;
    unsigned count = 0;
    s->ready.round++;
    s->ready.commands_left = APPLY_WINDOW;
    while (s->ready.commands_left > 0 && e->next + count < e->decoded)
        check(&n, &s->window[e->next + count++]);
    /* An expiry that has taken rows of deadlines has made progress. */
    if (s->work != work) e->position.tries = 0;
    if (n.waiting && store_prepare_wait(&e->position, E_BUSY) != 0) {
        read_ahead(s, e->batches);
        return 0;
    }
    s->ready.commands_left = 0;
    e->position = (struct store_prepare){0};
    return count;
}

static bool next_ready(struct state *s, const struct command *c)
{
    struct apply_entry *e = &s->entry;
    struct needs n = {.state = s, .position = &e->position};
    e->position.for_apply = true;
    apply_needs(&n, c);
    if (!n.waiting) e->needs_met = 0;
    return !n.waiting;
}

struct command *apply_ready(struct state *s)
{
    struct apply_entry *e = &s->entry;
    if (e->ready == 0) {
        bool checks = checks_ahead(s);
        s->ready.commands_left = 0;
        if (e->next == e->decoded) decode(s, checks ? APPLY_WINDOW : STORE_PREFETCH_MAX);
        e->ready = checks ? window_ready(s) : e->decoded - e->next;
        if (e->ready == 0) return NULL;
    }
    if (s->waits_for_disk && !next_ready(s, &s->window[e->next])) return NULL;
    if (e->next % STORE_PREFETCH_MAX == 0) prefetch(s);
    e->ready--;
    return &s->window[e->next++];
}

bool state_read_ahead(struct state *s, struct slice payload)
{
    struct reader r = reader_of(payload.at, payload.bytes);
    if (s->ready.commands_left == 0) return false;
    (void)entry_header_get(&r);
    if (!r.bad) read_ahead(s, r);
    return s->ready.commands_left > 0;
}
