/* front_missing.c - see front_missing.h. */
#include "broker/front/front_missing.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/front/front_codes.h"
#include "broker/js/common/runtime.h"
#include "store/base/logger.h"
#include "store/state/session.h"

/* One linearizable read a second. So neither an outage of the cluster nor the lag of this node is
 * blamed on a front. A switch or a restart takes less. */
#define PATIENCE_READS (WORK_PATIENCE_NS / NS_PER_S)

struct absent {
    uint64_t session, epoch;
    uint64_t reads;
};

/* Returns NULL if the front has come back, has said goodbye or was replaced. */
static const struct session *session_of(const struct front_missing *m, const struct absent *a)
{
    const struct session *s = map_get_u64(&session_all(m->engine->o.state)->by_id, a->session);
    return s != NULL && s->epoch == a->epoch && s->front != NULL ? s : NULL;
}

static const struct session *next_missing(const struct front_missing *m, size_t *at)
{
    for (const struct absent *a; (a = map_next(&m->absent, at)) != NULL;) {
        const struct session *s = session_of(m, a);
        if (s != NULL && a->reads >= PATIENCE_READS) return s;
    }
    return NULL;
}

static const char *reason_of(const struct front_missing *m, const struct session *s)
{
    return s->node == m->engine->o.self ? "its link has ended" : "its hub node is down";
}

static void read_done(struct read_index *r)
{
    struct front_missing *m = CONTAINER_OF(r, struct front_missing, read);
    struct absent *a;
    m->reading = false;
    for (size_t at = 0; (a = map_next(&m->absent, &at)) != NULL;) {
        const struct session *s = session_of(m, a);
        if (s == NULL || ++a->reads != PATIENCE_READS) continue;
        LOG_CODE(WRN, LOG_FRONT_MISSING,
                 "Front \"%.100s\" at %s has not returned to account %.*s: %s", s->front, s->host,
                 (int)s->account->name.bytes, s->account->name.at, reason_of(m, s));
    }
}

static void forget_all(struct map *absent)
{
    struct absent *a;
    for (size_t at = 0; (a = map_next(absent, &at)) != NULL;)
        free(a);
    map_free(absent);
}

static bool is_up(const struct group_peer_status *peers, size_t count, node_id node)
{
    for (size_t i = 0; i < count; i++) {
        if (peers[i].id == node) return peers[i].up;
    }
    return false;
}

static void find_absent(struct front_missing *m)
{
    const struct engine *e = m->engine;
    struct group_peer_status peers[2 * LIMIT_VOTERS];
    size_t count = group_peers(e->o.group, peers, ARRAY_COUNT(peers));
    struct map before = m->absent;
    m->absent = (struct map){0};
    LIST_FOREACH (const struct session, s, &session_all(e->o.state)->by_age, by_age) {
        bool absent = s->node == e->o.self ? map_get_u64(m->linked, s->id) == NULL
                                           : e->leads && !is_up(peers, count, s->node);
        if (s->front == NULL || !absent) continue;
        struct absent *a = map_take_u64(&before, s->id);
        if (a == NULL) a = check_alloc(sizeof *a);
        if (a->epoch != s->epoch) *a = (struct absent){.session = s->id, .epoch = s->epoch};
        map_put_u64(&m->absent, s->id, a);
    }
    forget_all(&before);
}

static void look(struct env_timer *t)
{
    struct front_missing *m = CONTAINER_OF(t, struct front_missing, timer);
    env_timer_start(t, NS_PER_S);
    if (m->engine->started) find_absent(m);
    if (m->absent.count == 0 || m->reading) return;
    m->reading = true;
    m->read = (struct read_index){.done = read_done};
    read_index_start(m->engine->o.group, &m->read);
}

/* A name may end with "@" and the machine, for pods, whose addresses change. The default names of
 * one machine's fronts differ only after the last dash. */
uint64_t front_missing_place(const char *name, const char *host)
{
    const char *machine = strrchr(name, '@');
    const char *dash = strrchr(name, '-');
    if (machine != NULL) return map_hash(0, text_of(machine));
    struct text stem =
        dash == NULL ? text_of(name) : (struct text){name, (size_t)(dash - name) + 1};
    return map_hash(map_hash(0, text_of(host)), stem);
}

void front_missing_report(const struct front_missing *m, struct progress_sink *sink)
{
    const struct absent *a;
    for (size_t at = 0; (a = map_next(&m->absent, &at)) != NULL;) {
        const struct session *s = session_of(m, a);
        char name[200];
        if (s == NULL) continue;
        (void)snprintf(name, sizeof name, "Front \"%.100s\" at %.64s", s->front, s->host);
        sink->take(sink, &(struct progress_report){PROGRESS_MISSING_FRONT, name,
                                                   a->reads * NS_PER_S, reason_of(m, s)});
    }
}

void front_missing_describe(const struct front_missing *m, const char *account, struct json_out *j)
{
    const struct session *s;
    if (next_missing(m, &(size_t){0}) == NULL) return;
    json_out_array(j, "missing_fronts");
    for (size_t at = 0; (s = next_missing(m, &at)) != NULL;) {
        if (account[0] != '\0' && !text_equal(text_of(account), s->account->name)) continue;
        json_out_object(j, NULL);
        json_out_string(j, "name", s->front);
        json_out_text(j, "account", s->account->name);
        json_out_string(j, "address", s->host);
        json_out_string(j, "reason", reason_of(m, s));
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

void front_missing_init(struct front_missing *m, struct engine *e, const struct map *linked)
{
    *m = (struct front_missing){.engine = e, .linked = linked};
    env_timer_init(e->o.env, &m->timer, look);
    env_timer_start(&m->timer, NS_PER_S);
}

void front_missing_free(struct front_missing *m)
{
    if (m->reading) read_index_cancel(&m->read);
    env_timer_stop(&m->timer);
    forget_all(&m->absent);
}
