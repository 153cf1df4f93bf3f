#include "broker/js/api/api.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/sender.h"
#include "broker/js/api/advisory_cluster.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/reply_note.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/unreadable.h"
#include "broker/js/stream/publish_headers.h"
#include "store/base/codec/json_repair.h"

#define API_HEAD TEXT("$JS.API.")
#define API_TIMELY_NS (5 * NS_PER_S) /* so long clients wait for an answer */
#define API_SETTLE_NS (3 * NS_PER_S) /* Then the answer is sent while removals continue. */

/* clang-format off */
static const struct api_endpoint api_endpoints[] = {
    /* after $JS.API.                flags                                   answer type                          handler */
    {"INFO",                         0,                                      "account_info_response",             api_account_info},
    {"STREAM.CREATE.*",              API_RIGHTS,                             "stream_create_response",            api_stream_create},
    {"STREAM.UPDATE.*",              API_TIMELY | API_SETTLED | API_RIGHTS,  "stream_update_response",            api_stream_update},
    {"STREAM.NAMES",                 0,                                      "stream_names_response",             api_stream_names},
    {"STREAM.LIST",                  0,                                      "stream_list_response",              api_stream_list},
    {"STREAM.INFO.*",                API_STREAM,                             "stream_info_response",              api_stream_info},
    {"STREAM.DELETE.*",              API_STREAM | API_BODY_NONE | API_TIMELY, "stream_delete_response",           api_stream_delete},
    {"STREAM.PURGE.*",               API_STREAM | API_COMPLETE | API_TIMELY,                "stream_purge_response",             api_stream_purge},
    {"STREAM.RESUME.*",              API_BODY_NONE | API_TIMELY,             "stream_resume_response",            api_stream_resume},
    {"STREAM.SNAPSHOT.*",            API_STREAM | API_COMPLETE | API_BODY_REQUIRED | API_CLIENT | API_RIGHTS, "stream_snapshot_response", api_stream_snapshot},
    {"STREAM.RESTORE.*",             API_BODY_REQUIRED | API_CLIENT | API_RIGHTS, "stream_restore_response",           api_stream_restore},
    {"STREAM.MSG.GET.*",             API_STREAM | API_COMPLETE | API_BODY_REQUIRED | API_NO_AUDIT, "stream_msg_get_response",           api_message_get},
    {"STREAM.MSG.DELETE.*",          API_STREAM | API_COMPLETE | API_BODY_REQUIRED | API_TIMELY, "stream_msg_delete_response",   api_message_delete},
    {"STREAM.MSG.REDRIVE.*",         API_STREAM | API_COMPLETE | API_BODY_REQUIRED | API_TIMELY | API_RIGHTS, "stream_msg_redrive_response", api_message_redrive},
    {"STREAM.PEER.REMOVE.*",         API_CLUSTER | API_STREAM | API_BODY_REQUIRED, "stream_remove_peer_response", api_cluster_remove_peer},
    {"STREAM.PEER.EVACUATE.*",       API_CLUSTER | API_STREAM | API_BODY_REQUIRED, "stream_evacuate_peer_response", api_cluster_remove_peer},
    {"STREAM.LEADER.STEPDOWN.*",     API_CLUSTER | API_STREAM,               "stream_leader_stepdown_response",   api_cluster_stepdown},
    {"CONSUMER.CREATE.*",            API_RIGHTS | API_BODY_JSON,             "consumer_create_response",          api_consumer_create},
    {"CONSUMER.CREATE.*.*",          API_RIGHTS | API_BODY_JSON,             "consumer_create_response",          api_consumer_create},
    {"CONSUMER.CREATE.*.*.>",        API_RIGHTS | API_BODY_JSON,             "consumer_create_response",          api_consumer_create},
    {"CONSUMER.DURABLE.CREATE.*.*",  API_RIGHTS | API_BODY_JSON,             "consumer_create_response",          api_consumer_create},
    {"CONSUMER.NAMES.*",             API_STREAM,                             "consumer_names_response",           api_consumer_names},
    {"CONSUMER.LIST.*",              API_STREAM,                             "consumer_list_response",            api_consumer_list},
    {"CONSUMER.INFO.*.*",            API_STREAM | API_CONSUMER | API_BODY_NONE, "consumer_info_response",         api_consumer_info},
    {"CONSUMER.DELETE.*.*",          API_STREAM | API_COMPLETE | API_CONSUMER | API_BODY_NONE | API_TIMELY | API_SETTLED, "consumer_delete_response", api_consumer_delete},
    {"CONSUMER.PAUSE.*.*",           API_STREAM | API_COMPLETE | API_CONSUMER | API_TIMELY, "consumer_pause_response",           api_consumer_pause},
    {"CONSUMER.RESET.*.*",           API_STREAM | API_COMPLETE | API_CONSUMER | API_TIMELY | API_BODY_JSON | API_BODY_LENIENT, "consumer_reset_response", api_consumer_reset},
    {"CONSUMER.UNPIN.*.*",           API_STREAM | API_CONSUMER,              "consumer_unpin_response",           api_consumer_unpin},
    {"CONSUMER.LEADER.STEPDOWN.*.*", API_CLUSTER | API_STREAM | API_CONSUMER, "consumer_leader_stepdown_response", api_cluster_stepdown},
    {"META.LEADER.STEPDOWN",         API_CLUSTER | API_SYSTEM,               "meta_leader_stepdown_response",     api_cluster_stepdown},
    {"ACCOUNT.PURGE.*",              API_SYSTEM | API_BODY_NONE | API_TIMELY, "account_purge_response",           api_account_purge},
    {"ACCOUNT.RESUME.*.>",           API_SYSTEM | API_BODY_NONE | API_TIMELY, "stream_resume_response",           api_stream_resume},
    {"ACCOUNT.RESTORE.*",            API_SYSTEM | API_BODY_REQUIRED,         "stream_restore_response",           api_stream_restore},
    {"ACCOUNT.RESTORABLE",           API_SYSTEM | API_BODY_REQUIRED,         "account_restorable_response",       api_account_restorable},
    {"SERVER.REMOVE",                API_CLUSTER | API_SYSTEM | API_BODY_REQUIRED | API_TIMELY, "meta_server_remove_response", api_cluster_remove_server},
    {"STREAM.CANCEL_MOVE.*",         API_CLUSTER | API_STREAM,               "stream_cancel_move_response",       api_cluster_unsupported},
    {"CONSUMER.PEER.REMOVE.*.*",     API_CLUSTER | API_STREAM | API_CONSUMER, "consumer_remove_peer_response",    api_cluster_unsupported},
    {"CONSUMER.PEER.EVACUATE.*.*",   API_CLUSTER | API_STREAM | API_CONSUMER, "consumer_evacuate_peer_response",  api_cluster_unsupported},
    {"SERVER.EVACUATE",              API_CLUSTER | API_SYSTEM,               "meta_server_evacuate_response",     api_cluster_unsupported},
    {"META.RESCUE",                  API_CLUSTER | API_SYSTEM,               "meta_rescue_response",              api_cluster_unsupported},
    {"ACCOUNT.STREAM.MOVE.*.*",      API_CLUSTER | API_SYSTEM,               "stream_update_response",            api_cluster_unsupported},
    {"ACCOUNT.STREAM.CANCEL_MOVE.*.*", API_CLUSTER | API_SYSTEM,             "stream_update_response",            api_cluster_unsupported},
};
/* clang-format on */

/* ---- finding ---- */

/* The subject's tokens at the endpoint's wildcards. False: another endpoint. */
static bool api_match(const struct api_endpoint *ep, struct text subject, struct text *tokens)
{
    struct text pattern = text_of(ep->subject), want, have;
    size_t count = 0;
    while (subject_token(&pattern, &want)) {
        if (subject_is_rest(want)) {
            tokens[count] = subject;
            return subject.at != NULL && subject.bytes != 0;
        }
        if (!subject_token(&subject, &have)) return false;
        if (subject_is_star(want)) {
            tokens[count++] = have;
        } else if (!text_equal(want, have)) {
            return false;
        }
    }
    return subject.at == NULL;
}

static const struct api_endpoint *api_find(struct text subject, struct text *tokens)
{
    if (!text_starts(subject, API_HEAD)) return NULL;
    subject = (struct text){subject.at + API_HEAD.bytes, subject.bytes - API_HEAD.bytes};
    for (const struct api_endpoint *ep = api_endpoints; ep < ARRAY_END(api_endpoints); ep++) {
        memset(tokens, 0, API_TOKENS_MAX * sizeof *tokens);
        if (api_match(ep, subject, tokens)) return ep;
    }
    return NULL;
}

/* ---- answers ---- */

void api_release(struct api_call *c)
{
    list_remove(&c->node);
    reply_note_end(c->engine, c->ticket);
    front_request_release(c->request);
    js_info_subjects_free(&c->keep.subjects);
    if (c->engine->started) engine_read_end(&c->read); /* else its account may be gone */
    asset_memory_count(c->engine, c->account, &c->asset_bytes, 0);
    arena_free(&c->json);
    writer_free(&c->client);
    permissions_free(c->rights);
    sender_release(c->from);
    engine_drop(c->engine);
    free(c);
}

static void answer_open(struct json_out *j, const struct api_endpoint *ep)
{
    char type[100];
    (void)snprintf(type, sizeof type, "io.nats.jetstream.api.v1.%s", ep->type);
    json_out_object(j, NULL);
    json_out_string(j, "type", type);
}

struct json_out *api_begin(struct api_call *c)
{
    json_out_new(&c->answer);
    answer_open(&c->answer, c->endpoint);
    return &c->answer;
}

static void api_send(struct api_call *c, struct text body)
{
    struct engine *e = c->engine;
    struct text none = {0};
    char header[64] = "";
    if (c->asker.node != 0) {
        if (e->started) engine_frames_answer(e, c->asker.node, c->asker.id, body);
        return;
    }
    c->account->account->api_total++; /* requests that were answered */
    if (!e->started || front_request_ended(c->request)) return;
    if (c->keep.identity != 0)
        (void)snprintf(header, sizeof header, "NATS/1.0\r\nNats-Stream-Identity: %llx\r\n\r\n",
                       (unsigned long long)c->keep.identity);
    if (c->reply.bytes != 0)
        (void)engine_send(e, c->reply_account, c->reply, none, text_of(header), body);
    if (!c->failed && (c->endpoint->flags & API_NO_AUDIT) != 0) return;
    struct advisory_request request = {c->account->account, writer_all(&c->client), c->subject,
                                       c->body};
    advisory_api(e, &request, body);
}

int api_end(struct api_call *c)
{
    api_send(c, json_out_end(&c->answer));
    json_out_free(&c->answer);
    api_release(c);
    return 0;
}

int api_refuse(struct api_call *c, int code, const char *detail)
{
    c->detail = arena_string(&c->json, text_of(detail));
    return code;
}

void api_fail(struct api_call *c, int code)
{
    if (code == 0) return;
    c->account->account->api_errors++;
    c->failed = true;
    api_error(api_begin(c), code, c->detail);
    api_end(c);
}

int api_success(struct api_call *c)
{
    json_out_bool(api_begin(c), "success", true);
    return api_end(c);
}

uint64_t api_page(struct json_out *j, uint64_t total, uint64_t offset, uint64_t limit)
{
    if (offset > total) offset = total;
    json_out_u64(j, "total", total);
    json_out_u64(j, "offset", offset);
    json_out_u64(j, "limit", limit);
    return offset;
}

/* ---- bodies ---- */

static bool body_empty(struct text body)
{
    body = text_trim(body, " \t\r\n");
    return body.bytes == 0 || text_equal(body, TEXT("{}"));
}

enum config_origin api_config_origin(const struct api_call *c)
{
    return c->engine->o.lenient ? CONFIG_LENIENT : CONFIG_STRICT;
}

bool api_decode(struct api_call *c, const struct json_in_table *table, void *out)
{
    struct json_in_result result = {0};
    char detail[200];
    unsigned flags = c->endpoint->flags;
    struct text body = text_trim(c->body, " \t\r\n");
    bool optional = (flags & (API_BODY_REQUIRED | API_BODY_JSON)) == 0;
    if (body.bytes == 0 || (optional && body.at[0] != '{' && body.at[0] != '[')) return true;
    if (json_in_decode_as(JSON_IN_LOWER_NAMES, &c->json, body, table, out, &result) != 0) {
        c->detail = result.error;
        return false;
    }
    if (result.unknown == NULL || c->engine->o.lenient || (flags & API_BODY_LENIENT) != 0)
        return true;
    snprintf(detail, sizeof detail, "json: unknown field \"%s\"", result.unknown);
    c->detail = arena_string(&c->json, text_of(detail));
    return false;
}

/* ---- proposals ---- */

/* Returns true if the request runs again, because its stream still has messages to remove. */
static bool awaits_removals(struct api_call *c, struct stream *s)
{
    return s != NULL && stream_settling(s) &&
           env_mono(c->engine->o.env).ns - c->since.ns < API_SETTLE_NS &&
           unreadable_again(c->engine, &c->read);
}

/* Answers a request that was carried out, once its stream has no more messages to remove. */
static void api_settle(struct js_read *r)
{
    struct api_call *c = CONTAINER_OF(r, struct api_call, read);
    struct engine *e = c->engine;
    if (!e->started) {
        api_release(c);
        return;
    }
    struct stream *s = api_find_stream(e, c->account, c->tokens[0]);
    r->done = api_settle;
    if (awaits_removals(c, s)) return;
    if (c->result == NULL)
        api_success(c);
    else if (s == NULL)
        api_fail(c, JS_STREAM_NOT_FOUND);
    else
        api_fail(c, c->result(c, &(struct apply_result){.stream = s}));
}

static void api_proposed(struct proposal *p, const void *result)
{
    struct api_call *c = CONTAINER_OF(p, struct api_call, proposal);
    const struct apply_result *r = result;
    if (c->engine->started) engine_read_alone_end(&c->read);
    if (!c->engine->started) {
        api_release(c);
    } else if (r->error != JS_OK) {
        api_fail(c, api_refuse(c, r->error, r->detail));
    } else if (r->deferred && (c->endpoint->flags & API_SETTLED) != 0) {
        api_settle(&c->read);
    } else {
        api_fail(c, c->result == NULL ? api_success(c) : c->result(c, r));
    }
}

bool api_alone(struct api_call *c, uint64_t looks)
{
    return looks <= API_LOOKS_FEW || engine_read_alone(&c->read, JS_ALONE_COMMAND);
}

int api_propose(struct api_call *c, api_result *done)
{
    /* Another node can't answer a request that takes several commands. */
    bool first = c->proposal.done == NULL;
    bool replayable =
        c->endpoint->handler != api_account_purge && c->endpoint->handler != api_stream_restore;
    bool whole = first && replayable;
    front_request_tag(c->request, c->engine->o.group, replayable);
    c->result = done;
    c->proposal.done = api_proposed;
    engine_read_note_write(c->engine, c->from);
    if (first) {
        propose_close(c->engine->o.group, &c->proposal);
    } else {
        propose_close_piece(c->engine->o.group, &c->proposal);
    }
    if (whole && reply_note_wanted(c->engine, c->ticket))
        reply_note_propose(c->engine, c->reply_account, c->reply, c->subject);
    return 0;
}

bool api_answer_result(struct engine *e,
                       struct text subject,
                       const struct apply_result *r,
                       struct writer *out)
{
    struct text tokens[API_TOKENS_MAX];
    struct json_out j;
    const struct api_endpoint *ep = api_find(subject, tokens);
    if (ep == NULL) return false;
    json_out_init(&j, out, false);
    answer_open(&j, ep);
    if (r->error != JS_OK) {
        api_error(&j, r->error, r->detail);
    } else if (r->stream != NULL) {
        js_info_stream_members(e, r->stream, &j, NULL);
        if (r->created) json_out_bool(&j, "did_create", true);
    } else if (ep->handler == api_consumer_pause && r->consumer != NULL) {
        js_info_pause(e, r->consumer->config.pause_until_ns, &j);
    } else if (r->consumer != NULL) {
        js_info_consumer_members(e, r->consumer, &j);
        if (ep->handler == api_consumer_reset) json_out_u64(&j, "reset_seq", r->seq);
    } else {
        json_out_bool(&j, "success", true);
        if (ep->handler == api_stream_purge) json_out_u64(&j, "purged", r->count);
    }
    json_out_object_end(&j);
    return true;
}

/* ---- a request ---- */

static void api_run(struct js_read *r);

/* Questions to peers are for local consumers elsewhere. */
static void api_asked(struct engine_ask *ask, struct text answer)
{
    struct api_call *c = CONTAINER_OF(ask, struct api_call, ask);
    if (answer.bytes == 0) {
        api_run(&c->read);
        return;
    }
    api_send(c, answer);
    api_release(c);
}

bool api_elsewhere(struct api_call *c, node_id owner)
{
    if (c->asker.node != 0) {
        api_send(c, (struct text){0});
        api_release(c);
        return true;
    }
    if (c->ask.done != NULL || !engine_clustered(c->engine)) return false;
    if (front_request_left(c->request, owner, env_mono(c->engine->o.env))) return false;
    c->ask.only = owner;
    c->ask.done = api_asked;
    engine_frames_ask(c->engine, &c->ask, c->account->account, c->subject, c->body);
    return true;
}

/* The name may still be on its way here, or the owner is of a release that tells no names. */
static bool consumer_elsewhere(struct api_call *c)
{
    api_handler *handler = c->endpoint->handler;
    node_id owner = peer_consumers_owner(c->engine, c->stream->id, c->tokens[1]);
    bool any = handler == api_consumer_info || handler == api_consumer_delete ||
               handler == api_consumer_reset;
    return (any || owner != 0 || c->asker.node != 0) && api_elsewhere(c, owner);
}

static int api_handle(struct api_call *c)
{
    unsigned flags = c->endpoint->flags;
    arena_free(&c->json); /* it may be done again, hundreds of times */
    if ((flags & API_STREAM) != 0) {
        c->stream = api_find_stream(c->engine, c->account, c->tokens[0]);
        if (c->stream == NULL) return JS_STREAM_NOT_FOUND;
    }
    if ((flags & API_COMPLETE) != 0 && stream_restoring(c->stream))
        return api_refuse(c, JS_STREAM_RESTORE, "the stream is being restored");
    if ((flags & API_CONSUMER) != 0) {
        c->consumer = api_find_consumer(c->engine, c->account, c->tokens[0], c->tokens[1]);
        if (c->consumer == NULL) return consumer_elsewhere(c) ? 0 : JS_CONSUMER_NOT_FOUND;
    }
    return c->endpoint->handler(c);
}

static void api_run(struct js_read *r)
{
    struct api_call *c = CONTAINER_OF(r, struct api_call, read);
    if (!c->engine->started || front_request_ended(c->request)) {
        api_release(c);
    } else {
        api_fail(c, api_handle(c));
    }
}

/* While nobody leads all wait. What an operator asked for in vain, and did in another way since,
 * must not be done on top of that hours later. */
static void api_first(struct js_read *r)
{
    struct api_call *c = CONTAINER_OF(r, struct api_call, read);
    struct engine *e = c->engine;
    bool late = env_mono(e->o.env).ns - c->since.ns > API_TIMELY_NS;
    r->done = api_run;
    if (e->started && late && (c->endpoint->flags & API_TIMELY) != 0)
        api_fail(c, JS_CLUSTER_NOT_AVAILABLE);
    else
        api_run(r);
}

/* Answers a front's request from the result that it got on another node. */
static void api_replay(struct js_read *r)
{
    struct api_call *c = CONTAINER_OF(r, struct api_call, read);
    struct engine *e = c->engine;
    struct session_result kept;
    if (!e->started || !front_request_result(c->request, &kept)) {
        api_release(c);
        return;
    }
    /* A faulty front may send another request under the same number. */
    bool purged = kept.type == COMMAND_STREAM_PURGE || kept.type == COMMAND_PURGE_ON;
    if (purged && kept.result.error == JS_OK && c->endpoint->handler == api_stream_purge) {
        api_fail(c, api_stream_purge_resume(c, &kept));
        return;
    }
    bool settles = kept.result.deferred && (c->endpoint->flags & API_SETTLED) != 0;
    if (settles && awaits_removals(c, state_stream_by_id(e->o.state, kept.stream))) return;
    struct writer w = {0};
    if (api_answer_result(e, c->subject, &kept.result, &w)) api_send(c, writer_all(&w));
    writer_free(&w);
    api_release(c);
}

static int api_refused(const struct api_call *c, const struct message *m)
{
    unsigned flags = c->endpoint->flags;
    bool meta = (flags & (API_CLUSTER | API_SYSTEM)) != 0 && (flags & API_STREAM) == 0;
    if (!c->account->account->jetstream && !(meta && c->account->account->system))
        return JS_NOT_ENABLED_FOR_ACCOUNT;
    if ((flags & API_SYSTEM) != 0 && !c->account->account->system)
        return JS_NOT_ENABLED_FOR_ACCOUNT;
    if (publish_headers_too_new(m->header)) return JS_REQUIRED_API_LEVEL;
    if ((flags & API_CLUSTER) != 0 && !engine_clustered(c->engine)) return JS_CLUSTER_REQUIRED;
    if ((flags & API_BODY_NONE) != 0 && !body_empty(c->body)) return JS_NOT_EMPTY_REQUEST;
    if ((flags & API_BODY_REQUIRED) != 0 && text_trim(c->body, " \t\r\n").bytes == 0)
        return JS_BAD_REQUEST;
    return 0;
}

static struct api_call *api_new(struct js_account *ja, const struct message *m)
{
    struct arena repaired = {0};
    struct text body = json_repair(&repaired, m->body);
    struct api_call *c = check_alloc(sizeof *c + m->subject.bytes + m->reply.bytes + body.bytes + 1);
    char *at = (char *)(c + 1);
    c->engine = ja->engine;
    c->account = ja;
    c->reply_account = m->account;
    c->ticket = reply_note_begin(ja->engine, m);
    c->request = front_request_ref(m->request);
    c->from = sender_ref(m->from);
    c->subject = text_copy_to(&at, m->subject);
    c->endpoint = api_find(c->subject, c->tokens);
    c->reply = text_copy_to(&at, m->reply);
    c->body = text_copy_to(&at, body);
    arena_free(&repaired);
    list_push_back(&ja->engine->calls, &c->node);
    engine_hold(ja->engine);
    return c;
}

/* The connection may be closed by the time of the answer, so its details are copied now. A client
 * of another account shows only that account. */
static void api_keep_client(struct api_call *c, const struct message *m)
{
    struct engine *e = c->engine;
    if (!sender_is_local(m->from) || e->o.client_info == NULL) return;
    if ((c->endpoint->flags & API_CLIENT) == 0 && !advisory_api_wanted(e, m->account)) return;
    (void)e->o.client_info(e->o.ctx, m, !m->imported, &c->client);
}

bool api_needs_rights(struct text subject)
{
    struct text tokens[API_TOKENS_MAX];
    const struct api_endpoint *endpoint = api_find(subject, tokens);
    return endpoint != NULL && (endpoint->flags & API_RIGHTS) != 0;
}

/* Everything but messages for one asset. Unknown subjects are swallowed, as nats-server's catch-all
 * does. */
static bool api_request(struct js_account *ja, const struct message *m)
{
    struct text tokens[API_TOKENS_MAX];
    if (api_find(m->subject, tokens) == NULL) return true;
    if (engine_read_full(ja)) {
        advisory_cluster_dropped(ja->engine);
        return true;
    }
    struct api_call *c = api_new(ja, m);
    api_keep_client(c, m);
    if ((c->endpoint->flags & API_RIGHTS) != 0) c->rights = sender_rights_copy(m);
    int code = api_refused(c, m);
    if (code != 0) {
        api_fail(c, code);
        return true;
    }
    c->since = env_mono(c->engine->o.env);
    c->read.done = api_first;
    if (front_request_result(c->request, &(struct session_result){0})) {
        c->read.done = api_replay;
    } else if (c->request != NULL) {
        c->since.ns -= c->request->age_ns; /* Only differences are used, so it may wrap. */
    }
    c->read.bytes = sizeof *c + c->subject.bytes + c->reply.bytes + c->body.bytes;
    c->read.after = c->from;
    engine_read(ja, &c->read);
    return true;
}

/* ---- messages for one asset: a consumer's requests, direct gets ---- */

bool api_deliver(struct js_account *ja, const struct message *m)
{
    if (text_starts(m->subject, PULL_NEXT)) return ja->account->jetstream && pull_deliver(ja, m);
    if (text_starts(m->subject, DIRECT_GET)) return ja->account->jetstream && direct_deliver(ja, m);
    return api_request(ja, m);
}

void api_of_peer(struct js_account *ja, struct api_asker asker, struct text subject, struct text body)
{
    struct engine *e = ja->engine;
    bool pulled = pull_of_peer(ja, subject, body);
    if (pulled || !text_starts(subject, TEXT("$JS.API.CONSUMER."))) {
        engine_frames_answer(e, asker.node, asker.id, pulled ? TEXT("+") : TEXT(""));
        return;
    }
    struct message m = {.account = ja->account, .subject = subject, .body = body};
    struct api_call *c = api_new(ja, &m);
    c->asker = asker;
    c->since = env_mono(e->o.env);
    c->keep.hurried = true;
    c->read = (struct js_read){.account = ja, .done = api_run};
    const struct stream *s = c->endpoint != NULL ? api_find_stream(e, ja, c->tokens[0]) : NULL;
    bool creates = s != NULL && c->endpoint->handler == api_consumer_create;
    if (creates || (s != NULL && local_consumer_find(s, c->tokens[1]) != NULL)) {
        api_run(&c->read);
    } else {
        (void)api_elsewhere(c, 0);
    }
}

/* Reads and questions were ended before; calls with a proposal in flight come back by themselves.
 */
void api_free(struct engine *e)
{
    LIST_DRAIN (struct api_call, c, &e->calls, node) {
        if (!wheel_pending(&c->watch.timer)) continue;
        wheel_stop(&c->watch.timer);
        api_release(c);
    }
}
