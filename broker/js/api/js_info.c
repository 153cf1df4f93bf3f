/* js_info.c - StreamInfo and ConsumerInfo (6.5, 8.5), cluster members (16.4). */

#include "broker/js/api/js_info.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/push.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/remote_copy.h"

#define INFO_SUBJECTS_PAGE 100000
#define INFO_SUBJECTS_PART 4096 /* put in order in one turn: 2 to 3 ms */

/* ---- cluster ---- */

void js_info_peer_id(const char *name, char *out)
{
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint64_t hash = map_hash(0, text_of(name));
    for (size_t i = 0; i < 8; i++) {
        out[i] = digits[hash % 62];
        hash /= 62;
    }
    out[8] = '\0';
}

/* Everything is replicated by one group, beside the accounts' own traffic. */
static void info_group(struct engine *e, struct json_out *j)
{
    const struct account *system = accounts_system(e->o.accounts);
    json_out_string(j, "raft_group", "_meta_");
    if (e->leader != 0) json_out_time(j, "leader_since", e->led_since_ns);
    json_out_bool(j, "system_account", true);
    if (system != NULL) json_out_string(j, "traffic_account", system->name);
}

static bool info_named(const struct engine *e)
{
    return e->o.cluster_name != NULL && e->o.cluster_name[0] != '\0';
}

/* `local`: the object is a consumer that lives on this node alone. */
static void info_cluster(struct engine *e, bool local, struct json_out *j)
{
    struct group_member members[LIMIT_VOTERS * 2];
    json_out_object(j, "cluster");
    if (info_named(e)) json_out_string(j, "name", e->o.cluster_name);
    if (e->o.cluster == NULL || local) {
        json_out_string(j, "leader", e->o.server_name);
        json_out_object_end(j);
        return;
    }
    info_group(e, j);
    size_t count = group_members(e->o.group, members, ARRAY_COUNT(members));
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == e->leader && e->leader != 0)
            json_out_string(j, "leader", members[i].name);
    }
    if (e->o.write_replicas != NULL) e->o.write_replicas(e->o.ctx, j);
    json_out_object_end(j);
}

/* ---- stream ---- */

static void info_deleted(void *json, stream_seq seq)
{
    json_out_u64(json, NULL, seq);
}

void js_info_subjects_free(struct js_info_subjects *i)
{
    subject_list_free(&i->list);
    json_out_free(&i->json);
    *i = (struct js_info_subjects){0};
}

bool js_info_subjects(struct js_info_subjects *i,
                      struct js_read *r,
                      struct stream *s,
                      struct text filter,
                      uint64_t offset)
{
    if (i->list.stream != s->id) js_info_subjects_free(i); /* another one has its name now */
    i->list.offset = offset;
    i->list.page = INFO_SUBJECTS_PAGE;
    if (!subject_list_find(&i->list, r, s, &filter, 1)) return false;
    if (i->json.w == NULL) {
        i->total = i->list.before;
        json_out_begin(&i->json);
    }
    for (size_t n = 0; n < INFO_SUBJECTS_PART; n++) {
        const struct subject_listed *next = subject_list_next(&i->list);
        if (next == NULL) {
            i->total += i->list.after;
            i->list.after = 0;
            json_out_object_end(&i->json);
            return true;
        }
        uint64_t nth = i->total++;
        if (nth >= offset && nth - offset < INFO_SUBJECTS_PAGE)
            json_out_count(&i->json, next->name, next->count);
    }
    engine_read_later(r->account->engine, r);
    return false;
}

static void info_state(struct stream *s, struct json_out *j, const struct js_info_state *how)
{
    struct store_counts c = store_stream_counts(s->store);
    uint64_t span = c.msgs == 0 ? 0 : c.last - c.first + 1;
    json_out_object(j, "state");
    json_out_u64(j, "messages", c.msgs);
    json_out_u64(j, "bytes", c.bytes);
    json_out_u64(j, "first_seq", c.last == 0 ? 0 : c.first);
    json_out_time(j, "first_ts", c.msgs == 0 ? INT64_MIN : c.first_ns);
    json_out_u64(j, "last_seq", c.last);
    json_out_time(j, "last_ts", c.last_ns == 0 ? INT64_MIN : c.last_ns);
    if (c.subjects != 0) json_out_u64(j, "num_subjects", c.subjects);
    if (how != NULL && how->subjects->total > how->offset)
        json_out_raw(j, "subjects", json_out_all(&how->subjects->json));
    if (span > c.msgs) json_out_u64(j, "num_deleted", span - c.msgs);
    if (how != NULL && how->deleted && span > c.msgs) {
        json_out_array(j, "deleted");
        (void)store_deleted(s->store, info_deleted, j);
        json_out_array_end(j);
    }
    json_out_u64(j, "consumer_count", peer_consumers_total(s));
    json_out_object_end(j);
}

/* ---- mirror, sources, alternates ---- */

/* Nanoseconds since something was heard of it, -1: nothing ever. A nats-server hears heartbeats
 * also while nothing is published, and checks raise an alarm when they stay away; here the source
 * is at hand. 0 would read as never. */
static int64_t
info_source_silent(struct engine *e, const struct stream_source_info *info, const char *refused)
{
    int64_t silent = engine_now(e) - info->active_ns;
    if (info->found && refused == NULL && info->lag == 0) return 1;
    if (info->active_ns == 0) return -1;
    return silent > 0 ? silent : 1;
}

struct js_info_error js_info_source_error(const struct js_stream *js, size_t nth)
{
    const struct js_info_error recreated = {JS_MIRROR_CONSUMER_SETUP_FAILED, REMOTE_COPY_RECREATED};
    const struct js_info_error none = {JS_OK, ""};
    struct stream_source_info info = copy_info(js, nth);
    const char *refused = copy_refused(js, nth);
    const struct remote_copy_status *remote = remote_copy_status(js->origins[nth].remote);
    if (remote != NULL && remote->code != JS_OK)
        return (struct js_info_error){remote->code, remote->detail};
    if (remote != NULL) return info.missed != 0 ? recreated : none;
    if (refused != NULL) return (struct js_info_error){JS_STREAM_INVALID_CONFIG, refused};
    if (!info.found) return (struct js_info_error){JS_STREAM_NOT_FOUND, ""};
    if (info.error != JS_OK) return (struct js_info_error){info.error, ""};
    return info.recreated ? recreated : none;
}

static void
info_source(struct engine *e, struct stream *s, size_t i, struct json_out *j, const char *key)
{
    const struct js_stream *js = s->engine;
    struct stream_source_info info = copy_info(js, i);
    const struct stream_source *c = info.config;
    const char *refused = copy_refused(js, i);
    const struct remote_copy_status *remote = remote_copy_status(js->origins[i].remote);
    json_out_object(j, key);
    json_out_text(j, "name", c->name);
    if (c->external_count != 0) {
        json_out_object(j, "external");
        json_out_text(j, "api", c->external->api);
        json_out_text(j, "deliver", c->external->deliver);
        json_out_object_end(j);
    }
    json_out_u64(j, "lag", info.lag + info.missed);
    json_out_i64(j, "active", remote != NULL ? remote->silent_ns : info_source_silent(e, &info, refused));
    if (c->filter_subject.bytes != 0) json_out_text(j, "filter_subject", c->filter_subject);
    if (c->transform_count != 0) json_out_array(j, "subject_transforms");
    for (size_t k = 0; k < c->transform_count; k++) {
        json_out_object(j, NULL);
        json_out_text(j, "src", c->transforms[k].src);
        json_out_text(j, "dest", c->transforms[k].dest);
        json_out_object_end(j);
    }
    if (c->transform_count != 0) json_out_array_end(j);
    struct js_info_error error = js_info_source_error(js, i);
    if (error.code != JS_OK) api_error(j, error.code, error.detail);
    json_out_object_end(j);
}

static void info_sources(struct engine *e, struct stream *s, struct json_out *j)
{
    if (s->config.mirror_count != 0) info_source(e, s, 0, j, "mirror");
    if (s->config.source_count == 0) return;
    json_out_array(j, "sources");
    for (size_t i = 0; i < s->config.source_count; i++)
        info_source(e, s, i, j, NULL);
    json_out_array_end(j);
}

static void info_alternate(struct engine *e, const struct stream *s, struct json_out *j)
{
    json_out_object(j, NULL);
    json_out_text(j, "name", s->config.name);
    engine_put_domain(e, j);
    json_out_string(j, "cluster", e->o.cluster_name);
    json_out_object_end(j);
}

/* The stream and those that mirror it; only clusters tell. */
static void info_alternates(struct engine *e, struct stream *s, struct json_out *j)
{
    struct stream *origin = s, *at;
    bool any = false;
    if (!copy_any(e) || !info_named(e)) return;
    if (s->config.mirror_count != 0 && s->config.mirror->external_count == 0)
        origin = state_stream(e->o.state, s->account, s->config.mirror->name);
    if (origin == NULL) return;
    for (size_t i = 0; (at = state_stream_nth(e->o.state, s->account, i)) != NULL; i++) {
        if (!copy_mirrors(at, origin->config.name)) continue;
        if (!any) {
            json_out_array(j, "alternates");
            info_alternate(e, origin, j);
        }
        any = true;
        info_alternate(e, at, j);
    }
    if (any) json_out_array_end(j);
}

void js_info_stream_members(struct engine *e,
                            struct stream *s,
                            struct json_out *j,
                            const struct js_info_state *how)
{
    stream_config_show(&s->config, j, "config", e->o.version, JS_API_LEVEL);
    json_out_time(j, "created", s->created_ns);
    info_state(s, j, how);
    engine_put_domain(e, j);
    if (info_named(e) || how != NULL) info_cluster(e, false, j);
    info_sources(e, s, j);
    if (how != NULL) info_alternates(e, s, j);
    json_out_time(j, "ts", env_wall_ns(e->o.env));
    if (how == NULL) return;
    uint64_t total = how->subjects->total;
    json_out_u64(j, "total", total);
    json_out_u64(j, "offset", how->offset < total ? how->offset : total);
    json_out_u64(j, "limit", total != 0 ? INFO_SUBJECTS_PAGE : 0);
}

void js_info_alone(struct engine *e, struct json_out *j)
{
    if (!info_named(e)) info_cluster(e, false, j);
}

/* ---- consumer ---- */

static void
info_sequence(struct json_out *j, const char *key, uint64_t cseq, uint64_t sseq, int64_t last_ns)
{
    json_out_object(j, key);
    json_out_u64(j, "consumer_seq", cseq);
    json_out_u64(j, "stream_seq", sseq);
    if (last_ns != 0) json_out_time(j, "last_active", last_ns);
    json_out_object_end(j);
}

uint64_t js_info_waiting(const struct consumer *c)
{
    const struct js_consumer *jc = c->engine;
    if (jc == NULL) return 0;
    return engine_decides(jc) ? jc->leader.waiting_count : jc->client.pull_count;
}

static void info_groups(const struct consumer *c, struct json_out *j)
{
    const struct js_consumer *jc = c->engine;
    json_out_array(j, "priority_groups");
    for (size_t i = 0; i < c->config.priority_group_count; i++) {
        json_out_object(j, NULL);
        json_out_text(j, "group", c->config.priority_groups[i]);
        if (jc != NULL && jc->pin.id[0] != '\0') {
            json_out_string(j, "pinned_client_id", jc->pin.id);
            json_out_time(j, "pinned_ts", jc->pin.since_ns);
        }
        json_out_object_end(j);
    }
    json_out_array_end(j);
}

/* A consumer without acks has pending messages only until they are sent, which is not shown. */
static void info_acks(const struct consumer *c, struct json_out *j)
{
    bool acks = c->config.ack_policy != ACK_POLICY_NONE;
    uint64_t given_up = c->config.max_deliver == 1 ? 0 : c->given_up.count;
    if (acks) {
        info_sequence(j, "ack_floor", c->ack_floor.cseq, c->ack_floor.sseq, c->ack_floor.last_ns);
    } else {
        info_sequence(j, "ack_floor", c->delivered.cseq, c->delivered.sseq, c->delivered.last_ns);
    }
    json_out_u64(j, "num_ack_pending", acks ? c->pending.count : 0);
    json_out_u64(j, "num_redelivered", c->pending.redelivered + given_up);
}

void js_info_consumer_members(struct engine *e, struct consumer *c, struct json_out *j)
{
    const struct js_consumer *jc = c->engine;
    int64_t now = env_wall_ns(e->o.env);
    json_out_text(j, "stream_name", c->stream->config.name);
    json_out_text(j, "name", c->name);
    json_out_time(j, "created", c->created_ns);
    consumer_config_show(&c->config, j, "config", e->o.version, JS_API_LEVEL);
    info_sequence(j, "delivered", c->delivered.cseq, c->delivered.sseq, c->delivered.last_ns);
    info_acks(c, j);
    json_out_u64(j, "num_waiting", js_info_waiting(c));
    json_out_u64(j, "num_pending", consumer_pending_most(c));
    if (info_named(e)) info_cluster(e, c->local, j);
    if (jc != NULL && push_bound(jc)) json_out_bool(j, "push_bound", true);
    if (c->config.pause_until_ns > now) {
        json_out_bool(j, "paused", true);
        json_out_i64(j, "pause_remaining", c->config.pause_until_ns - now);
    }
    if (c->config.priority_group_count != 0) info_groups(c, j);
    json_out_time(j, "ts", now);
}

void js_info_consumer(struct engine *e, struct consumer *c, struct json_out *j)
{
    json_out_object(j, NULL);
    js_info_consumer_members(e, c, j);
    json_out_object_end(j);
}

void js_info_pause(struct engine *e, int64_t until, struct json_out *j)
{
    int64_t now = env_wall_ns(e->o.env);
    json_out_bool(j, "paused", until > now);
    json_out_time(j, "pause_until", until > 0 ? until : INT64_MIN);
    if (until > now) json_out_i64(j, "pause_remaining", until - now);
}
