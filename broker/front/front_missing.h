/* front_missing.h - the fronts that a hub node has served, and that are gone without a goodbye:
 * killed, cut off or locked out. Their clients have no hub, and cannot report that. Thread: loop.
 */
#pragma once

#include "broker/front/front.h"
#include "broker/leaf/leaf_link.h"

struct state;

struct front_missing {
    struct env *env;
    struct state *state;
    struct list fronts; /* The oldest is first. */
    size_t count;
    struct env_timer timer;
};

void front_missing_init(struct front_missing *m, struct env *env, struct state *state);
void front_missing_free(struct front_missing *m);
/* Notes a link that has ended in this epoch. Its front counts as missing if the session has not
 * moved on after some seconds, and for as long as the session lasts. */
void front_missing_add(struct front_missing *m,
                       const struct leaf_link *link,
                       uint64_t session,
                       uint64_t epoch);
/* Forgets the fronts that a new link's front replaces: those of its name, or of its machine. */
void front_missing_linked(struct front_missing *m, const struct leaf_link *link);
uint64_t front_missing_count(const struct front_missing *m);
/* Adds the member "missing_fronts", if it has rows. Unless `account` is "", only that one's. */
void front_missing_describe(const struct front_missing *m, const char *account, struct json_out *j);
