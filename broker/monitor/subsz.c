/* subsz.c - /subsz: figures of the subject index, and one page of the clients' subscriptions. */
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/monitor/common/conn_walk.h"
#include "broker/monitor/monitor.h"

struct subsz {
    struct answer_rest rest;
    struct conn_walk walk;
    const char *account; /* "": all accounts. */
    struct text test;    /* Only subscriptions that match this literal subject; empty: all. */
    uint64_t offset, limit, total;
};

void subsz_write_sub(const struct conn_sub *s, struct json_out *j)
{
    json_out_object(j, NULL);
    json_out_string(j, "account", s->sub.account->name);
    json_out_text(j, "subject", s->sub.subject);
    if (s->sub.queue.bytes != 0) json_out_text(j, "qgroup", s->sub.queue);
    json_out_text(j, "sid", s->sid);
    json_out_u64(j, "msgs", s->sub.sid_msgs);
    if (s->sub.max_msgs != 0) json_out_u64(j, "max", s->sub.max_msgs);
    json_out_u64(j, "cid", s->sub.conn->cid);
    json_out_object_end(j);
}

static bool subsz_step(struct answer_rest *rest, struct json_out *j)
{
    struct subsz *z = CONTAINER_OF(rest, struct subsz, rest);
    const struct conn_sub *s = conn_walk_sub(&z->walk);
    if (s != NULL) {
        if (z->test.bytes != 0 && !subject_match(s->sub.subject, z->test)) return true;
        if (z->total >= z->offset && z->total - z->offset < z->limit) subsz_write_sub(s, j);
        z->total++;
        return true;
    }
    const struct conn *c = conn_walk_next(&z->walk);
    if (c != NULL) {
        const char *account = c->account == NULL ? "" : c->account->name;
        if (z->account[0] == '\0' || strcmp(account, z->account) == 0) conn_walk_subs(&z->walk, c);
        return true;
    }
    json_out_array_end(j);
    json_out_u64(j, "total", z->total);
    return false;
}

static void subsz_free(struct answer_rest *rest)
{
    struct subsz *z = CONTAINER_OF(rest, struct subsz, rest);
    conn_walk_close(&z->walk);
    free(z);
}

static void write_index(struct monitor *m, const char *account, struct json_out *j)
{
    struct router_stats r;
    router_stats(m->router, &r);
    const struct account *a = accounts_get(m->o->accounts, text_of(account));
    if (account[0] != '\0') r.subs = a == NULL ? 0 : a->subs;
    monitor_head(m, j);
    json_out_u64(j, "num_subscriptions", r.subs);
    json_out_u64(j, "num_cache", r.cached);
    json_out_u64(j, "num_inserts", r.inserts);
    json_out_u64(j, "num_removes", r.removes);
    json_out_u64(j, "num_matches", r.matches);
    json_out_double(j, "cache_hit_rate",
                    r.matches == 0 ? 0 : (double)r.cache_hits / (double)r.matches);
    json_out_u64(j, "max_fanout", r.max_fanout);
    json_out_double(j, "avg_fanout", r.avg_fanout);
}

int subsz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct text test = text_of(monitor_query_text(q, "test"));
    uint64_t offset = monitor_query_number(q, "offset", 0);
    uint64_t limit = monitor_query_limit(q);
    bool list = monitor_query_flag(q, "subs");
    if (test.bytes != 0 && !subject_valid_literal(test))
        return monitor_query_refuse(q, 400, "invalid test subject, must be publish subject: %.100s",
                                    test.at);
    if (q->bad) return 400;
    write_index(m, monitor_query_text(q, "acc"), j);
    if (!list) json_out_u64(j, "total", 0);
    json_out_u64(j, "offset", offset);
    json_out_u64(j, "limit", limit);
    if (!list) return 200;
    struct subsz *z = check_alloc(sizeof *z);
    *z = (struct subsz){.rest = {.step = subsz_step, .free = subsz_free},
                        .account = monitor_query_text(q, "acc"),
                        .test = test,
                        .offset = offset,
                        .limit = limit};
    conn_walk_init(&z->walk, m->listener, &z->rest.work);
    json_out_array(j, "subscriptions_list");
    q->rest = &z->rest;
    return 200;
}
