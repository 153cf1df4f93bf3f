/* cut_off.c - see cut_off.h. A link that the network swallows is down after LINK_SILENCE_NS; what
 * is waited here besides is for nodes that are only started again. */
#include "broker/cut_off.h"

#include "broker/client/conn.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

#define CUT_OFF_STEP_NS (250 * NS_PER_MS)
#define CUT_OFF_NS (1500 * NS_PER_MS)
/* Libraries give up for good after so many refusals (nats.go: 60, 2 s apart); then it is better to
 * let them in and wait. */
#define REFUSED_NS (60 * NS_PER_S)

/* Pass `links` from a link's callback: the group learns of a lost link only after it. */
static bool majority_in_reach(const struct cut_off *c, struct cluster *links)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(c->group, members, ARRAY_COUNT(members)), voters = 0, there = 0;
    for (size_t i = 0; i < count; i++) {
        if (!members[i].voter) continue;
        const struct cluster_peer *p = links == NULL ? NULL : cluster_peer(links, members[i].id);
        voters++;
        there += !members[i].away && (p == NULL || p->up);
    }
    return voters == 0 || there * 2 > voters; /* 0: no cluster has formed yet */
}

static void send_away(struct cut_off *c, const char *reason)
{
    c->sent = c->listener->refuse = true;
    LOG_CODE(WRN, LOG_CLIENTS_MOVED,
             "%s. Disconnecting %llu clients so that they reconnect to another node",
             reason,
             (unsigned long long)c->listener->conn_count);
    LIST_FOREACH_SAFE (struct conn, client, &c->listener->conns, in_listener) {
        if (client->state < CONN_ENDING) conn_end(client, PROTO_NONE, CLOSE_SHUTDOWN);
    }
}

static void cut_off_step(struct env_timer *t)
{
    struct cut_off *c = CONTAINER_OF(t, struct cut_off, timer);
    uint64_t now = env_mono(c->env).ns;
    bool reach = majority_in_reach(c, NULL);
    /* Links cannot be rebuilt during a stall of this process, so the wait starts again after one.
     */
    if (!c->sent && now - c->stepped.ns > CUT_OFF_NS) c->since.ns = 0;
    c->stepped.ns = now;
    if (reach && !c->apart && !c->behind && !c->lag->behind) {
        c->since.ns = 0;
        c->sent = c->listener->refuse = false;
    } else if (!c->sent && c->lag->behind) { /* Its clients have waited long enough already. */
        send_away(c, "This node is seconds behind the others: check its CPU, disk and network");
    } else if (c->since.ns == 0) {
        c->since.ns = now;
    } else if (!c->sent && now - c->since.ns >= CUT_OFF_NS) {
        send_away(c, c->apart ? "This node's disk is full or hangs"
                              : "No majority of the nodes is in reach");
    } else if (c->sent) {
        /* Who finds the others had better not wait here, however long it takes. */
        c->listener->refuse = reach || now - c->since.ns < CUT_OFF_NS + REFUSED_NS;
    }
    env_timer_start(t, CUT_OFF_STEP_NS);
}

void cut_off_start(struct cut_off *c)
{
    if (c->group == NULL || c->cluster == NULL) return;
    env_timer_init(c->env, &c->timer, cut_off_step);
    env_timer_start(&c->timer, CUT_OFF_STEP_NS);
}

void cut_off_stop(struct cut_off *c)
{
    if (c->group != NULL && c->cluster != NULL) env_timer_stop(&c->timer);
}

void cut_off_behind(struct cut_off *c, bool behind)
{
    if (behind)
        LOG_CODE(WRN, LOG_CLIENTS_MOVED,
                 "This node is far behind the others. It refuses clients until it has caught up");
    if (behind) c->sent = c->listener->refuse = true;
    c->behind = behind;
}

void cut_off_unfit(struct cut_off *c)
{
    cut_off_stop(c);
    send_away(c, "This node's state differs from the majority's");
}

bool cut_off_alone(const struct cut_off *c)
{
    return c->group != NULL && c->cluster != NULL && !majority_in_reach(c, c->cluster);
}
