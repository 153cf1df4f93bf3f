/* api_account.c - $JS.API.INFO (5.2). */
#include <inttypes.h>

#include "broker/js/api/api_handlers.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/policy_vote.h"
#include "store/state/common/policies.h"
#include "store/state/common/undo_mark.h"
#include "store/state/stream/backup.h"

static void account_limits(const struct account_limits *l, struct json_out *j)
{
    json_out_object(j, "limits");
    json_out_i64(j, "max_memory", l->max_memory);
    json_out_i64(j, "max_storage", l->max_storage);
    json_out_i64(j, "max_streams", l->max_streams);
    json_out_i64(j, "max_consumers", l->max_consumers);
    json_out_i64(j, "max_ack_pending", l->max_ack_pending);
    json_out_i64(j, "memory_max_stream_bytes", l->memory_max_stream_bytes);
    json_out_i64(j, "storage_max_stream_bytes", l->storage_max_stream_bytes);
    json_out_bool(j, "max_bytes_required", l->max_bytes_required);
    json_out_object_end(j);
}

static void account_use(struct engine *e, const struct account *account, struct json_out *j)
{
    struct text name = text_of(account->name);
    struct state_account_counts n = state_account_counts(e->o.state, name);
    struct account_limits limits = state_account_limits(e->o.state, name);
    uint64_t consumers = 0;
    const struct stream *s;
    for (size_t i = 0; (s = state_stream_nth(e->o.state, name, i)) != NULL; i++) {
        scheduler_count(e->o.env, 1);
        consumers += peer_consumers_total(s);
    }
    json_out_u64(j, "memory", n.memory_bytes);
    json_out_u64(j, "storage", n.storage_bytes);
    json_out_u64(j, "reserved_memory", n.reserved_memory);
    json_out_u64(j, "reserved_storage", n.reserved_storage);
    json_out_u64(j, "streams", n.streams);
    json_out_u64(j, "consumers", consumers);
    account_limits(&limits, j);
}

/* Tiers share one budget (broker/auth/claims.c), so each shows the account's. */
static void account_tiers(struct engine *e, const struct account *account, struct json_out *j)
{
    if (account->js_tiers == 0) return;
    json_out_object(j, "tiers");
    for (unsigned i = 0; account->js_tiers >> i != 0; i++) {
        const char name[] = {'R', (char)('1' + i), '\0'};
        if (((account->js_tiers >> i) & 1) == 0) continue;
        json_out_object(j, name);
        account_use(e, account, j);
        json_out_object_end(j);
    }
    json_out_object_end(j);
}

int api_account_info(struct api_call *c)
{
    struct engine *e = c->engine;
    const struct account *account = c->account->account;
    struct json_out *j = api_begin(c);
    account_use(e, account, j);
    account_tiers(e, account, j);
    engine_put_domain(e, j);
    json_out_object(j, "api");
    json_out_u64(j, "level", JS_API_LEVEL);
    json_out_u64(j, "total", account->api_total);
    json_out_u64(j, "errors", account->api_errors);
    json_out_object_end(j);
    return api_end(c);
}

/* One stream after the other, so that no entry of the log takes long. A nats-server answers before
 * they are gone, hence the member's name. */
static int account_purged(struct api_call *c, const struct apply_result *r)
{
    const struct stream *s = state_stream_nth(c->engine->o.state, c->tokens[0], 0);
    (void)r;
    if (s != NULL) {
        struct command_stream_delete d = {.stream = s->id};
        entry_put_stream_delete(propose_open(c->engine->o.group, 64), &d);
        return api_propose(c, account_purged);
    }
    json_out_bool(api_begin(c), "initiated", true);
    return api_end(c);
}

int api_account_purge(struct api_call *c)
{
    return account_purged(c, NULL);
}

/* ---- ACCOUNT.RESTORABLE: what `gannet restore` checks before it writes ---- */

struct restorable_body {
    struct text account, stream;
    uint64_t last_seq;   /* The stream's last message in the backup, */
    int64_t consumer_ns; /* and the time at which its newest consumer was created. */
    bool policies;       /* The answer is to have the rules that are in effect. */
    uint64_t undo;       /* The answer is to have this undo's mark, and the stream's consumers. */
};
static const struct json_in_field restorable_fields[] = {
    JSON_IN(restorable_body, account, TEXT),
    JSON_IN(restorable_body, stream, TEXT),
    JSON_IN(restorable_body, last_seq, U64),
    JSON_IN(restorable_body, consumer_ns, I64),
    JSON_IN(restorable_body, policies, BOOL),
    JSON_IN(restorable_body, undo, U64),
};

/* Writes how many of the backup's messages and durable consumers the stream has. */
static void put_kept(struct json_out *j, const struct stream *s, const struct restorable_body *b)
{
    struct store_counts counts = stream_counts(s);
    struct store_span rest;
    uint64_t later = 0;
    uint64_t consumers = 0;
    uint64_t lasting = 0;
    if (b->last_seq < counts.last &&
        store_count_some(s->store, b->last_seq + 1, NULL, 0, UINT64_MAX, &later, &rest) != 0)
        return;
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        lasting += backup_consumer_lasts(c);
        consumers += backup_consumer_lasts(c) && c->created_ns <= b->consumer_ns;
    }
    json_out_bool(j, "counted", true);
    json_out_u64(j, "all_messages", counts.msgs);
    json_out_u64(j, "all_consumers", lasting);
    json_out_u64(j, "messages", counts.msgs - later);
    json_out_u64(j, "consumers", consumers);
}

static void put_undo(struct json_out *j, const struct stream *s, uint64_t id)
{
    struct undo_mark mark = undo_mark_get(s, id);
    json_out_bool(j, "undo_whole", mark.done == UNDO_MARK_WHOLE);
    json_out_u64(j, "undo_done", mark.done == UNDO_MARK_WHOLE ? 0 : mark.done);
    json_out_u64(j, "undo_added", mark.added);
    json_out_bool(j, "closed", s->config.sealed || s->config.mirror_count != 0);
    json_out_array(j, "consumer_configs");
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        json_out_text(j, NULL, (struct text){(const char *)c->config_json.at, c->config_json.bytes});
    }
    json_out_array_end(j);
}

int api_account_restorable(struct api_call *c)
{
    struct restorable_body b = {.account = TEXT(""), .stream = TEXT("")};
    struct state *state = c->engine->o.state;
    node_id node = 0;
    if (!API_DECODE(c, restorable_body, restorable_fields, &b)) return JS_INVALID_JSON;
    const struct stream *s = state_stream(state, b.account, b.stream);
    const struct account *account = accounts_get(c->engine->o.accounts, b.account);
    struct json_out *j = api_begin(c);
    json_out_u64(j, "level", state_level(state));
    json_out_bool(j, "jetstream", account != NULL && account->jetstream);
    json_out_u64(j, "streams", state_stream_count(state, b.account));
    json_out_array(j, "nodes"); /* A backup of this cluster has one of them as its cluster id. */
    for (size_t at = 0; b.account.bytes == 0 && (node = state_origin_each(state, &at)) != 0;) {
        json_out_string(j, NULL, arena_print(&c->json, "%016" PRIx64, node));
    }
    json_out_array_end(j);
    if (b.policies) {
        const struct policy_set *set = policies_in_effect(state);
        json_out_text(j, "policies", set->count != 0 ? set->json : TEXT(""));
        json_out_bool(j, "policies_differ", set->digest != policy_vote_digest(c->engine));
    }
    if (s != NULL && !stream_restoring(s)) {
        json_out_i64(j, "created", s->created_ns);
        put_kept(j, s, &b);
        if (b.undo != 0) put_undo(j, s, b.undo);
    }
    return api_end(c);
}
