/* front_missing.h - the fronts that the cluster has served, and that are gone without a goodbye:
 * killed, cut off or locked out. Their clients have no hub, and cannot report that.
 *
 * The replicated session of a front has its name and its hub node. That node misses the front if it
 * has no link for the session, also after its own restart. While that node is down, the leader
 * misses the front, since a living one would have moved to another node. Thread: loop. */
#pragma once

#include "broker/core/work_progress.h"
#include "raft/group.h"
#include "store/base/json_out.h"
#include "store/base/map.h"

struct engine;

struct front_missing {
    struct engine *engine;
    const struct map *linked; /* Its keys are the sessions that have a link to this node. */
    struct map absent;        /* By session. */
    struct env_timer timer;
    struct read_index read;
    bool reading;
};

void front_missing_init(struct front_missing *m, struct engine *e, const struct map *linked);
void front_missing_free(struct front_missing *m);
/* Returns a number that is the same for a front and for the one that replaces it on its machine. */
uint64_t front_missing_place(const char *name, const char *host);
void front_missing_report(const struct front_missing *m, struct progress_sink *sink);
/* Adds the member "missing_fronts", if it has rows. Unless `account` is "", only that one's. */
void front_missing_describe(const struct front_missing *m, const char *account, struct json_out *j);
