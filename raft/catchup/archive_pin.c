/* archive_pin.c - see archive_pin.h. */
#include "raft/catchup/archive_pin.h"

#include "raft/core.h"
#include "store/base/levels.h"

#define TELL_NS (500 * NS_PER_MS)
#define READ_NS (3 * NS_PER_S)
#define KEEP_NS (3600 * NS_PER_S) /* A tool that is away for longer makes a new backup. */

static void note(struct group *g, log_index index, int64_t time_ns)
{
    struct archive_pin *pin = &g->snapshot.archive;
    pin->index = index;
    pin->time_ns = time_ns;
    pin->heard = env_mono(g->env);
}

void archive_pin_report(struct group *g, log_index index, int64_t time_ns)
{
    struct archive_pin *pin = &g->snapshot.archive;
    const struct rpc m = {.type = RPC_ARCHIVED, .index = index, .number = (uint64_t)time_ns};
    note(g, index, time_ns);
    if (!group_running(g) || (pin->told.ns != 0 && pin->heard.ns - pin->told.ns < TELL_NS)) return;
    pin->told = pin->heard;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (p->up && p->level >= LEVEL_ARCHIVE_PIN) io_send(g, p, &m, false);
    }
}

void archive_pin_recall(struct group *g, log_index index, int64_t time_ns)
{
    struct archive_pin *pin = &g->snapshot.archive;
    if (pin->heard.ns != 0 || time_ns == pin->time_ns) return;
    pin->index = index;
    pin->time_ns = time_ns;
    /* An idle cluster notes the position only once an hour. */
    if (pin->recalled.ns == 0 && env_wall_ns(g->env) - time_ns < 2 * (int64_t)KEEP_NS)
        pin->recalled = env_mono(g->env);
}

void archive_pin_receive(struct group *g, struct peer *p, const struct rpc *m)
{
    (void)p;
    if (m->number <= INT64_MAX) note(g, m->index, (int64_t)m->number);
}

int64_t archive_pin_time(const struct group *g)
{
    return g->snapshot.archive.time_ns;
}

struct log *archive_pin_log(const struct group *g)
{
    return g->log;
}

log_index archive_pin_index(const struct group *g)
{
    const struct archive_pin *pin = &g->snapshot.archive;
    struct mono since = pin->heard.ns != 0 ? pin->heard : pin->recalled;
    bool wanted = since.ns != 0 && env_mono(g->env).ns - since.ns < KEEP_NS;
    return wanted && pin->index + 1 >= log_first(g->log) ? pin->index : 0;
}

bool archive_pin_is_live(const struct group *g)
{
    struct mono heard = g->snapshot.archive.heard;
    return heard.ns != 0 && env_mono(g->env).ns - heard.ns < READ_NS;
}

bool archive_pin_is_read(const struct group *g)
{
    struct mono told = g->snapshot.archive.told;
    return told.ns != 0 && env_mono(g->env).ns - told.ns < READ_NS;
}
