/* policyz.c - /policyz: the policies in effect, and what they set for each stream and consumer.
 *
 * `gannet policy --try` needs more. With `all`, the answer has every stream and consumer, and the
 * client's values. `ages` is a list of durations; each stream then counts its older messages. */
#include <stdlib.h>

#include "broker/js/api/js_info.h"
#include "broker/js/consumer/push.h"
#include "broker/monitor/common/asset_walk.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/policy_report.h"
#include "store/base/duration.h"
#include "store/messages/store_prepare.h"
#include "store/state/config/stream_rules.h"

#define AGES_MAX 16

struct policyz {
    struct answer_rest rest;
    struct monitor *m;
    bool all;
    int64_t ages_ns[AGES_MAX];
    size_t age_count;
    struct account *account; /* NULL before the first. */
    struct asset_walk walk;
};

/* Returns -1 if the stream can't be read. */
static int64_t count_older(const struct stream *s, int64_t time_ns)
{
    struct store_counts counts = store_stream_totals(s->store);
    struct store_span rest;
    stream_seq from = 0;
    uint64_t newer = 0;
    if (counts.msgs == 0 || counts.last_ns < time_ns) return (int64_t)counts.msgs;
    if (store_seq_at(s->store, time_ns, &from) != 0 ||
        store_count_some(s->store, from, NULL, 0, UINT64_MAX, &newer, &rest) != 0)
        return -1;
    return (int64_t)(counts.msgs - newer);
}

static void write_stream(struct policyz *z, const struct stream *s, struct json_out *j)
{
    struct store_counts counts = store_stream_totals(s->store);
    json_out_bool(j, "exempt", s->config.sealed || stream_rules_no_input(&s->config));
    json_out_bool(j, "copies", s->config.mirror_count + s->config.source_count != 0);
    json_out_bool(j, "discards_new", s->config.discard == DISCARD_NEW);
    json_out_u64(j, "messages", counts.msgs);
    json_out_u64(j, "bytes", counts.bytes);
    json_out_u64(j, "subjects", store_subject_count(s->store));
    json_out_array(j, "older");
    for (size_t i = 0; i < z->age_count; i++) {
        json_out_i64(j, NULL, count_older(s, env_wall_ns(z->m->env) - z->ages_ns[i]));
    }
    json_out_array_end(j);
    z->rest.work += z->age_count * ANSWER_PART_WORK / AGES_MAX; /* Each may have read a block. */
}

static void write_consumer(const struct consumer *c, struct json_out *j)
{
    json_out_bool(j, "durable", c->config.durable_name.bytes != 0);
    json_out_bool(j, "sourcing", c->config.sourcing);
    json_out_string(j, "ack_policy",
                    c->config.ack_policy == ACK_POLICY_EXPLICIT ? "explicit"
                    : c->config.ack_policy == ACK_POLICY_ALL    ? "all"
                                                                : "other");
    json_out_bool(j, "in_use", push_bound(c->engine) || js_info_waiting(c) != 0);
    json_out_u64(j, "unprocessed", consumer_backlog(c) + c->pending.count);
}

static void
write_asset(struct policyz *z, const struct stream *s, const struct consumer *c, struct json_out *j)
{
    const struct config_decoded *decoded = c != NULL ? &c->config.decoded : &s->config.decoded;
    if (!z->all && decoded->laid.digest == 0) return;
    json_out_object(j, NULL);
    json_out_text(j, "account", s->account);
    json_out_text(j, "stream", s->config.name);
    if (c != NULL) json_out_text(j, "consumer", c->name);
    policy_report_asset(s, c, j);
    if (z->all) policy_report_client(s, c, j);
    if (z->all && c != NULL) write_consumer(c, j);
    if (z->all && c == NULL) write_stream(z, s, j);
    json_out_object_end(j);
}

static bool policyz_step(struct answer_rest *rest, struct json_out *j)
{
    struct policyz *z = CONTAINER_OF(rest, struct policyz, rest);
    if (z->account != NULL) {
        const struct consumer *c = asset_walk_consumer(&z->walk);
        const struct stream *s = c != NULL ? c->stream : asset_walk_stream(&z->walk);
        if (s != NULL) {
            write_asset(z, s, c, j);
            return true;
        }
    }
    z->account = monitor_js_account_next(z->m->o->accounts, z->account);
    if (z->account == NULL) {
        json_out_array_end(j);
        return false;
    }
    asset_walk_init(&z->walk, z->m->parts->state, z->account->name);
    return true;
}

static void policyz_free(struct answer_rest *rest)
{
    free(CONTAINER_OF(rest, struct policyz, rest));
}

static bool read_ages(struct text list, struct policyz *z)
{
    for (; list.bytes != 0; z->age_count++) {
        if (z->age_count == AGES_MAX) return false;
        int64_t *age_ns = &z->ages_ns[z->age_count];
        if (!duration_parse(text_cut(&list, ','), age_ns) || *age_ns <= 0) return false;
    }
    return true;
}

int policyz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct policyz z = {.rest = {.step = policyz_step, .free = policyz_free}, .m = m};
    struct roster roster;
    if (m->engine == NULL)
        return monitor_query_refuse(q, 400, "this node has no JetStream; ask a member of the hub");
    z.all = monitor_query_flag(q, "all");
    if (q->bad) return 400;
    if (!read_ages(text_of(monitor_query_text(q, "ages")), &z))
        return monitor_query_refuse(q, 400, "ages must be at most %d durations", AGES_MAX);
    roster_read(m, &roster);
    json_out_string(j, "server_name", m->o->server_name);
    policy_report_rules(m, &roster, j);
    json_out_array(j, "assets");
    struct policyz *kept = check_alloc(sizeof *kept);
    *kept = z;
    q->rest = &kept->rest;
    return 200;
}
