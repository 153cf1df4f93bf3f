/* needs.h - a command names what it will read, and apply waits until the store has that in memory.
 * This changes no outcome. A need that is missing only makes the command read on the loop.
 *
 * Apply calls a command's function of needs in two passes. The pass ahead covers many commands at
 * once, so that their reads overlap. The function passes the result of each store_ready_* to
 * needs_ready. Earlier commands may still change the state.
 *
 * The pass for the next command comes just before it runs, for work that takes several steps. The
 * function names its needs in a fixed order. The state doesn't change while apply waits, so each
 * call names the same needs, and those that are met are skipped.
 *
 * Thread: loop. */
#pragma once

#include "store/state/common/state_types.h"
#include "store/state/consumer/consumer_needs.h"

#define NEEDS_MEMBERS_MAX 1024 /* Messages or sequences of one command that are checked ahead. */

struct needs {
    struct state *state;
    struct store_prepare *position; /* NULL in the pass ahead. */
    unsigned listed;
    bool waiting;
};

static inline bool needs_ahead(const struct needs *n)
{
    return n->position == NULL;
}

static inline void needs_nothing(const struct needs *n, const void *command)
{
    (void)n;
    (void)command;
}

/* ---- the needs of the commands in command.h; each is beside its command ---- */

void apply_ack_needs(struct needs *n, const struct command_ack *c);
void apply_clock_needs(struct needs *n, const struct command_expire *c);
void apply_consumer_create_needs(struct needs *n, const struct command_consumer *c);
void apply_consumer_delete_needs(struct needs *n, const struct command_consumer_delete *c);
void apply_consumer_reset_needs(struct needs *n, const struct command_reset *c);
void apply_consumer_deliver_needs(struct needs *n, const struct command_deliver *c);
void apply_copy_needs(struct needs *n, const struct command_copy *c);
void apply_copy_remote_needs(struct needs *n, const struct command_copy_remote *c);
void apply_publish_needs(struct needs *n, const struct command_publish *c);
void apply_publish_members_needs(struct needs *n, const struct command_atomic *c);
void apply_restore_needs(struct needs *n, const struct command_restore *c);
void apply_schedule_needs(struct needs *n, const struct command_fire *c);
void apply_stream_create_needs(struct needs *n, const struct command_stream *c);
void apply_stream_update_needs(struct needs *n, const struct command_stream *c);
void apply_stream_msg_delete_needs(struct needs *n, const struct command_msg_delete *c);
void purge_needs(struct needs *n, const struct command_purge *c);

/* ---- the pass ahead ---- */

/* Each call counts as a command of the window. That bounds the look-ups and reads of one pass,
 * however many messages its commands name. */
static inline void needs_ready(struct needs *n, bool ready)
{
    n->waiting |= !ready;
    n->state->ready.commands_left -= n->state->ready.commands_left != 0;
}
/* The pages that would hold the sequence as pending, given up or held. */
void needs_pending_page(struct needs *n, const struct consumer *c, stream_seq seq);
/* The same for a command's list of sequences. The consumer may be NULL. */
void needs_pending_pages(struct needs *n, const struct consumer *c, struct reader seqs);

/* ---- the pass for the next command; these do nothing in the pass ahead ---- */

/* Begins a need. If it returns true, the caller prepares the need and calls needs_end. */
bool needs_begin(struct needs *n);
/* Takes the result of a function of store_prepare.h. */
void needs_end(struct needs *n, int rc);
void needs_visit(struct needs *n, struct stream *s, struct store_visit visit);
void needs_consumer(struct needs *n, struct stream *s, struct consumer_needs needs);
/* For consumer_recount_unsurveyed. */
void needs_unsurveyed(struct needs *n, const struct consumer *c);
/* For consumer_revive. */
void needs_revival(struct needs *n, const struct consumer *c, stream_seq from);
/* For removing the oldest messages of a span, as many as a piece of bulk work removes. */
void needs_removal(struct needs *n, struct stream *s, struct store_span span);
/* The same for the matching messages of a visit, whose `need` is set here. */
void needs_removal_of(struct needs *n, struct stream *s, struct store_visit visit);
/* For a piece of bulk_remove. */
void needs_rollup(struct needs *n, struct stream *s, struct text filter, struct store_span span);
