/* parked_answers.h - the answers that a stopping front has left with the hub, a part of the
 * replicated state.
 *
 * An answer waits for LIMIT_PARKED_S of the time in which the cluster has a leader. The node that
 * finds its client takes it through the log, so that at most one node sends it. */
#pragma once

#include "store/state/command/entry_session.h"
#include "store/state/state.h"

struct parked_answer {
    struct list_node node;
    uint64_t id;
    int64_t until_ns; /* On the age clock. */
    bool saved;
    uint64_t charged;              /* Its bytes in the memory budget. */
    struct command_answer_park of; /* Its texts follow the struct. */
};

struct parked_answers {
    struct list all; /* In the order of their ids, which is that of the log. */
    struct map by_id;
    uint64_t bytes;
};

const struct parked_answers *parked_answers_all(const struct state *s);

/* ---- for apply ---- */

void parked_answers_init(struct state *s);
void parked_answers_free(struct state *s);
/* Returns whether an entry of this time on the age clock would drop an answer. */
bool parked_answers_are_due(const struct state *s, int64_t age_ns);
void parked_answers_expire(struct state *s);
/* Drops the account's answers, since they may contain a message that is being erased. */
void parked_answers_erase(struct state *s, struct text account);
void parked_answers_save(struct state *s);
NODISCARD int parked_answers_load(struct state *s, struct text key, struct reader *value);
