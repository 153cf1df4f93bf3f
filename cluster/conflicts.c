/* conflicts.c - see conflicts.h. */
#include "cluster/conflicts.h"

#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "store/base/logger.h"

#define CONFIRM_NS (500 * NS_PER_MS) /* A node that gives way has restarted by then. */
#define FORGET_NS (15 * NS_PER_S)    /* A node dials at least every ten seconds. */

#define MOVE_ASIDE "run `mv jetstream jetstream.old` in its store folder"

/* Each text follows the other node's name. */
static const char *const texts[CONFLICT_KINDS] = {
    [CONFLICT_TWIN] = "is refused: another running node has the same name, or a copy of the same "
                      "store. Stop the copy. To add it as a new member, give it its own name, "
                      "and " MOVE_ASIDE,
    [CONFLICT_IS_TWIN] = "refuses this node: another running node has the same store. Stop the one "
                         "that is the copy; if that is the other, then restart this node. To add a "
                         "copy as a new member, give it its own name, and " MOVE_ASIDE,
    [CONFLICT_DIVERGED] = "has committed other entries than this node: volumes were put back from "
                          "older copies. Choose the side whose data stays. Stop each node of the "
                          "other side, " MOVE_ASIDE ", and start it",
    [CONFLICT_OTHER] =
        "has another history than this node, because of a salvage or failover. "
        "Choose the side whose data stays. Stop each node of the other side, " MOVE_ASIDE
        ", and start it",
    [CONFLICT_REFUSED] = "was made a cluster of its own by a salvage or failover while this "
                         "cluster works, and is refused. Stop it, " MOVE_ASIDE ", and start it",
    [CONFLICT_OUTRANKED] = "belongs to a cluster that works, and has refused the salvage or "
                           "failover of this one. Stop this node, " MOVE_ASIDE ", and start it. To "
                           "keep this node's data instead, do that on each node of the other side; "
                           "if one of those is gone, salvage this node again",
    [CONFLICT_WAITS] =
        "was salvaged, and this node has entries that it may lack, so this node "
        "keeps its store and serves nobody. To give them up, stop this node, " MOVE_ASIDE
        ", and start it. To keep them, do that on each node of the "
        "salvaged cluster; if those are gone, salvage this node",
};

static bool is_live(const struct cluster *c, const struct conflict *row)
{
    return row->name[0] != '\0' && env_mono(c->o.env).ns - row->last.ns < FORGET_NS;
}

static bool is_about_twins(enum conflict_kind kind)
{
    return kind == CONFLICT_TWIN || kind == CONFLICT_IS_TWIN;
}

/* A node and its copy have one name, and may each have a conflict with this node. */
static struct conflict *find(struct cluster *c, struct text name, enum conflict_kind kind)
{
    struct conflict *spare = NULL;
    for (struct conflict *row = c->conflicts.rows; row < ARRAY_END(c->conflicts.rows); row++) {
        if (!is_live(c, row)) {
            spare = row;
        } else if (text_equal(text_of(row->name), name) &&
                   (row->kind == kind || !(is_about_twins(row->kind) || is_about_twins(kind)))) {
            return row;
        }
    }
    if (spare == NULL) return NULL;
    *spare = (struct conflict){.kind = kind, .first = env_mono(c->o.env)};
    (void)snprintf(spare->name, sizeof spare->name, "%.*s", (int)name.bytes, name.at);
    return spare;
}

void conflicts_note(struct cluster *c, struct text name, enum conflict_kind kind)
{
    struct conflict *row = find(c, name, kind);
    if (row == NULL) return;
    bool logged = row->confirmed && row->kind == kind;
    row->kind = kind;
    row->last = env_mono(c->o.env);
    row->confirmed = row->last.ns - row->first.ns >= CONFIRM_NS;
    if (row->confirmed && !logged) LOG_CODE(ERR, LOG_MEMBER, "Node %s %s", row->name, texts[kind]);
}

void conflicts_end(struct cluster *c, const char *name)
{
    for (struct conflict *row = c->conflicts.rows; row < ARRAY_END(c->conflicts.rows); row++) {
        if (strcmp(row->name, name) == 0) row->name[0] = '\0';
    }
}

bool conflicts_have(struct cluster *c, enum conflict_kind kind)
{
    for (struct conflict *row = c->conflicts.rows; row < ARRAY_END(c->conflicts.rows); row++) {
        if (is_live(c, row) && (kind == CONFLICT_KINDS || row->kind == kind)) return true;
    }
    return false;
}

bool conflicts_next(struct cluster *c, size_t *at, char out[CONFLICT_TEXT_BYTES])
{
    while (*at < CONFLICTS_MAX) {
        const struct conflict *row = &c->conflicts.rows[(*at)++];
        if (!is_live(c, row) || !row->confirmed) continue;
        (void)snprintf(out, CONFLICT_TEXT_BYTES, "Node %s %s.", row->name, texts[row->kind]);
        return true;
    }
    return false;
}
