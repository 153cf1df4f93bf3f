/* dead_letters.h - moves a consumer's given-up messages to the stream of its dead-letter subject,
 * and back.
 *
 * A message that reaches max_deliver or is terminated is first given up (given_up.h). One command
 * then stores the dead letter and settles the message, or does neither. That is usually the command
 * that gave it up. If the stream refuses, the leader tries again later
 * (broker/js/consumer/dead_letter_retry.c). Thread: loop. */
#pragma once

#include "store/state/state.h"

struct apply;
struct needs;

/* Marks a published message that has a dead letter's headers. Its id, rollup or schedule did have
 * an effect, so it is no dead letter for dead_letters_is, and a redrive refuses it. */
#define DEAD_LETTERS_PUBLISHED "Gannet-Dead-Published"

/* Returns true if the consumer has a dead-letter subject, and the feature level allows it. */
bool dead_letters_wanted(const struct consumer *c);
/* Returns true for the header block of a dead letter. Its message id, rollup and schedule had no
 * effect when it was stored, and must have none when it is copied or restored. */
bool dead_letters_is(const struct state *s, struct text header);
/* Returns true if a dead letter of the stream's consumer with this config could come back to that
 * consumer, or would end in the loop of others. */
bool dead_letters_loop(struct stream *s, const struct consumer_config *config);
/* Returns the stream for the consumer's dead letters. Returns NULL and sets *why if there is none.
 */
struct stream *dead_letters_target(const struct consumer *c, const char **why);

void dead_letters_needs(struct needs *n, const struct consumer *c, struct reader seqs);
/* Moves those of the listed messages that are given up, while the command's allowance lasts.
 * Returns how many it moved. */
uint64_t dead_letters_move(struct consumer *c, struct reader seqs);
/* Stores a dead letter of `s` in the stream that it came from, and deletes it, or does neither. */
void dead_letters_redrive(struct apply *a, struct stream *s, const struct command_msg_delete *c);
