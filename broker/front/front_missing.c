/* front_missing.c - see front_missing.h. */
#include "broker/front/front_missing.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/front/front_codes.h"
#include "store/base/logger.h"
#include "store/state/session.h"

#define PATIENCE_NS (10 * NS_PER_S) /* A switch or a restart takes less. */

struct absent {
    struct list_node node;
    uint64_t session, epoch;
    const struct account *account;
    enum close_reason reason;
    struct mono since;
    bool missing;
    char host[64];
    char name[256];
};

static void forget(struct front_missing *m, struct absent *a)
{
    list_remove(&a->node);
    m->count--;
    free(a);
}

static void look(struct env_timer *t)
{
    struct front_missing *m = CONTAINER_OF(t, struct front_missing, timer);
    LIST_FOREACH_SAFE (struct absent, a, &m->fronts, node) {
        const struct session *session = map_get_u64(&session_all(m->state)->by_id, a->session);
        if (session == NULL || session->epoch != a->epoch) {
            forget(m, a);
        } else if (!a->missing && env_mono(m->env).ns - a->since.ns >= PATIENCE_NS) {
            a->missing = true;
            LOG_CODE(
                WRN, LOG_FRONT_MISSING,
                "Front \"%.100s\" at %s has not returned to account %s since its link ended: %s",
                a->name, a->host, a->account->name, close_reason_text(a->reason));
        }
    }
    if (m->count != 0) env_timer_start(t, NS_PER_S);
}

void front_missing_add(struct front_missing *m,
                       const struct leaf_link *link,
                       uint64_t session,
                       uint64_t epoch)
{
    if (m->count == LIMIT_SESSIONS)
        forget(m, CONTAINER_OF(list_first(&m->fronts), struct absent, node));
    struct absent *a = check_alloc(sizeof *a);
    *a = (struct absent){.session = session,
                         .epoch = epoch,
                         .account = link->conn->account,
                         .reason = link->conn->reason,
                         .since = env_mono(m->env)};
    (void)conn_address_host(link->conn->address, a->host, sizeof a->host);
    (void)snprintf(a->name, sizeof a->name, "%s", link->name);
    list_push_back(&m->fronts, &a->node);
    if (m->count++ == 0) env_timer_start(&m->timer, NS_PER_S);
}

/* The default names of one machine's fronts differ only after the last dash. */
static bool same_stem(const char *a, const char *b)
{
    const char *dash = strrchr(a, '-');
    return dash != NULL && strncmp(a, b, (size_t)(dash - a) + 1) == 0;
}

void front_missing_linked(struct front_missing *m, const struct leaf_link *link)
{
    char host[64];
    (void)conn_address_host(link->conn->address, host, sizeof host);
    LIST_FOREACH_SAFE (struct absent, a, &m->fronts, node) {
        bool neighbour = strcmp(a->host, host) == 0 && same_stem(a->name, link->name);
        if (a->account == link->conn->account && (neighbour || strcmp(a->name, link->name) == 0))
            forget(m, a);
    }
}

uint64_t front_missing_count(const struct front_missing *m)
{
    uint64_t count = 0;
    LIST_FOREACH (const struct absent, a, &m->fronts, node)
        count += a->missing;
    return count;
}

void front_missing_describe(const struct front_missing *m, const char *account, struct json_out *j)
{
    if (front_missing_count(m) == 0) return;
    json_out_array(j, "missing_fronts");
    LIST_FOREACH (const struct absent, a, &m->fronts, node) {
        if (!a->missing || (account[0] != '\0' && strcmp(account, a->account->name) != 0)) continue;
        json_out_object(j, NULL);
        json_out_string(j, "name", a->name);
        json_out_string(j, "account", a->account->name);
        json_out_string(j, "address", a->host);
        json_out_string(j, "reason", close_reason_text(a->reason));
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

void front_missing_init(struct front_missing *m, struct env *env, struct state *state)
{
    *m = (struct front_missing){.env = env, .state = state};
    list_init(&m->fronts);
    env_timer_init(env, &m->timer, look);
}

void front_missing_free(struct front_missing *m)
{
    env_timer_stop(&m->timer);
    LIST_FOREACH_SAFE (struct absent, a, &m->fronts, node)
        forget(m, a);
}
