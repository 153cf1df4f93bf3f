#include "cmd/node/level_watch.h"

#include <stdio.h>

#include "broker/core/sender.h"
#include "cmd/node/node_impl.h"
#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/state/command/level.h"

#define MEMBERS_MAX (LIMIT_VOTERS * 2)

/* 0: not known, a member is away. */
static uint32_t spoken_by_all(const struct node *n)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = group_members(n->group, members, MEMBERS_MAX);
    uint32_t level = level_build.speaks;
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == n->self) continue;
        const struct cluster_peer *p =
            n->cluster == NULL ? NULL : cluster_peer(n->cluster, members[i].id);
        if (p == NULL || !p->up) return 0;
    }
    struct cluster_peer *p = NULL; /* also who isn't a member, or not yet */
    while (n->cluster != NULL && (p = cluster_peer_next(n->cluster, p)) != NULL) {
        if (p->up && p->level < level) level = p->level;
    }
    return level;
}

static uint32_t lower(uint32_t level, uint32_t held)
{
    return held != 0 && held < level ? held : level;
}

static uint32_t allowed_by_all(const struct node *n)
{
    uint32_t level = lower(spoken_by_all(n), (uint32_t)n->o.broker.held_level);
    struct cluster_peer *p = NULL;
    while (n->cluster != NULL && (p = cluster_peer_next(n->cluster, p)) != NULL) {
        if (p->up) level = lower(level, p->held_level);
    }
    return level;
}

static void propose(struct node *n, uint32_t level)
{
    struct command_level c = {.level = level};
    if (c.level <= n->levels.level) return;
    if (n->cluster != NULL) cluster_require(n->cluster, c.level);
    entry_put_level(propose_open(n->group, 16), &c);
    propose_close(n->group, NULL);
}

void level_watch_propose(struct node *n)
{
    propose(n, allowed_by_all(n));
}

void level_watch_look(struct node *n)
{
    if (n->levels.level >= level_build.speaks || !group_leads(n->group)) return;
    uint32_t level = allowed_by_all(n);
    propose(n, level != 0 ? level : LEVEL_OLDEST_RELEASE);
}

void level_watch_applied(struct node *n)
{
    uint32_t level = state_level(n->state);
    if (level == n->levels.level) return;
    if (level > 1) LOG(INF, "Feature level %u: nodes of earlier versions are refused", level);
    n->levels.level = level;
    if (n->cluster != NULL) cluster_require(n->cluster, level);
}

static bool on_raise(struct sub *sub, const struct message *m)
{
    struct node *n = CONTAINER_OF(sub, struct node, levels.sub);
    uint32_t level = spoken_by_all(n);
    char text[100];
    if (m->reply.bytes == 0 || !sender_is_local(m->from) || m->imported) return false;
    if (n->levels.level >= level_build.speaks) {
        (void)snprintf(text, sizeof text, "%c%u", LEVEL_WATCH_DONE, n->levels.level);
    } else if (level < level_build.speaks) {
        (void)snprintf(text, sizeof text, "%c%s; see gannet doctor", LEVEL_WATCH_REFUSED,
                       level == 0 ? "a member is away" : "a node runs an earlier version");
    } else {
        propose(n, level);
        (void)snprintf(text, sizeof text, "%c", LEVEL_WATCH_PROPOSED);
    }
    const struct message answer = {
        .account = sub->account, .subject = m->reply, .body = text_of(text), .answer = true};
    (void)router_publish(broker_router(n->broker), &answer);
    return true;
}

void level_watch_serve(struct node *n)
{
    struct account *system = accounts_system(n->o.broker.accounts);
    if (system == NULL) return;
    n->levels.sub = (struct sub){.account = system,
                                 .subject = TEXT(LEVEL_WATCH_SUBJECT),
                                 .kind = SUB_INTERNAL,
                                 .deliver = on_raise};
    router_subscribe(broker_router(n->broker), &n->levels.sub);
}

void level_watch_stop(struct node *n)
{
    if (n->levels.sub.account != NULL) router_unsubscribe(broker_router(n->broker), &n->levels.sub);
}
