/* resolver_requests.c - the resolver's services in the system account, as nsc and nats use them.
 *
 * Every node gets a push or a deletion, checks it, and answers when its own accounts show the
 * change. Only the leader proposes it, so no late copy can overtake the next push. A node without a
 * log polls with look-ups meanwhile. Questions are answered after a linearizable read.
 *
 * `gannet restore` carries a deletion over with the operator's original request. That needs no
 * allow_delete and may have expired, so it never locks out an account that has streams. */
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/auth/resolver/account_faults.h"
#include "broker/auth/resolver/resolver_impl.h"
#include "broker/auth/resolver/trust.h"
#include "store/base/json_in.h"
#include "store/base/levels.h"
#include "store/state/stream/account_jwt.h"

#define REQUESTS_MAX 4096
#define REQUEST_NS (5 * NS_PER_S)
#define CODE_FAILED 500
#define ORDERS_BYTES_MAX MIB(4) /* Each account of a deletion keeps a copy of its request. */

enum request_kind { REQUEST_UPDATE, REQUEST_DELETE, REQUEST_LIST, REQUEST_LOOKUP, REQUEST_PACK };
static const struct service {
    const char *subject, *queue;
    enum request_kind kind;
    bool restored;
} services[RESOLVER_SERVICES] = {
    {"$SYS.REQ.CLAIMS.UPDATE", NULL, REQUEST_UPDATE, false},
    {"$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE", NULL, REQUEST_UPDATE, false},
    {"$SYS.REQ.CLAIMS.DELETE", NULL, REQUEST_DELETE, false},
    {ACCOUNT_JWT_RESTORE_SUBJECT("*"), NULL, REQUEST_DELETE, true},
    {"$SYS.REQ.CLAIMS.LIST", NULL, REQUEST_LIST, false},
    {"$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", NULL, REQUEST_LOOKUP, false},
    {"$SYS.REQ.CLAIMS.PACK", "responder", REQUEST_PACK, false},
};

struct request {
    struct list_node node;
    enum request_kind kind;
    struct arena arena;
    struct text reply, account; /* account: the one in the subject, or in the pushed JWT. */
    uint64_t deadline_ns, read;
    bool proposed, restored;
    struct claims_account *claims; /* A push. */
    struct jwt order;              /* A deletion. */
    struct text order_text;
    int64_t issued_s;         /* It deletes the JWTs that were issued until then. */
    struct claims_texts keys; /* The accounts that either one changes. */
};

static void request_free(struct resolver *r, struct request *q)
{
    list_remove(&q->node);
    r->request_count--;
    claims_account_free(q->claims);
    jwt_close(&q->order);
    arena_free(&q->arena);
    free(q);
}

/* ---- answers ---- */

static void send_reply(struct resolver *r, const struct request *q, struct text body)
{
    const struct message m = {
        .account = r->system, .subject = q->reply, .body = body, .answer = true};
    if (q->reply.bytes != 0) (void)router_publish(r->p.router, &m);
}

static void write_keys(const struct resolver *r, struct json_out *j)
{
    struct account_jwt stored;
    json_out_array(j, "data");
    for (size_t at = 0; account_jwt_next(r->p.state, &at, &stored);) {
        if (stored.token.bytes != 0) json_out_text(j, NULL, stored.account);
    }
    json_out_array_end(j);
}

/* Sends the list of accounts if `text` is NULL, and otherwise a status. */
static void send_json(struct resolver *r, const struct request *q, int code, const char *text)
{
    struct json_out j;
    json_out_begin(&j);
    r->p.write_server(r->p.ctx, &j);
    if (text == NULL) {
        write_keys(r, &j);
    } else {
        json_out_object(&j, code == 200 ? "data" : "error");
        if (q->account.bytes != 0) json_out_text(&j, "account", q->account);
        json_out_i64(&j, "code", code);
        json_out_string(&j, code == 200 ? "message" : "description", text);
        json_out_object_end(&j);
    }
    send_reply(r, q, json_out_end(&j));
    json_out_free(&j);
}

static void answer_question(struct resolver *r, struct request *q)
{
    struct account_jwt stored = {0};
    if (q->kind == REQUEST_LIST) {
        send_json(r, q, 200, NULL);
    } else if (q->kind == REQUEST_LOOKUP) {
        (void)account_jwt_get(r->p.state, q->account, &stored);
        send_reply(r, q, stored.token);
    } else {
        for (size_t at = 0; account_jwt_next(r->p.state, &at, &stored);) {
            if (stored.token.bytes == 0) continue;
            send_reply(
                r, q, text_of(arena_print(&q->arena, "%s|%s", stored.account.at, stored.token.at)));
        }
        send_reply(r, q, TEXT(""));
    }
}

/* ---- pushes and deletions ---- */

static size_t stored_count(const struct resolver *r)
{
    struct account_jwt stored;
    size_t count = 0;
    for (size_t at = 0; account_jwt_next(r->p.state, &at, &stored);)
        count += stored.token.bytes != 0;
    return count;
}

/* An account may keep the storage that it has, so that its revocations can still be pushed. In a
 * cluster nats-server lets an account have more than one server. */
static const char *storage_fault(const struct broker_options *o, const struct claims_account *c)
{
    const struct account *a = accounts_get(o->accounts, c->jwt.subject_text);
    const struct claims_account *old = a == NULL ? NULL : a->claims;
    bool kept =
        old != NULL && c->max_memory <= old->max_memory && c->max_storage <= old->max_storage;
    if (kept || !o->js_limited || o->cluster_name != NULL) return NULL;
    return account_faults_storage(c, o->js_storage_limits.memory_bytes,
                                  o->js_storage_limits.file_bytes);
}

static const char *open_push(struct resolver *r, struct request *q, struct text body)
{
    const struct broker_options *o = r->p.o;
    struct account_jwt stored = {0};
    const char *why;
    q->claims = resolver_open(r, body, &why);
    if (q->claims == NULL) return why;
    const struct jwt *jwt = &q->claims->jwt;
    if (q->account.bytes != 0 && !text_equal(q->account, jwt->subject_text))
        return "the subject names another account than the JWT";
    q->account = jwt->subject_text;
    q->keys = (struct claims_texts){.at = &q->account, .count = 1};
    if (jwt->issued_s < 0 ||
        jwt->issued_s > env_wall_ns(o->env) / (int64_t)NS_PER_S + ACCOUNT_JWT_AHEAD_S_MAX)
        return "the JWT's time of issue is in the future; check the signer's clock";
    why = account_faults_find(q->claims);
    if (why == NULL) why = storage_fault(o, q->claims);
    if (why != NULL || !r->has_log) return why;
    if (!account_jwt_fits(r->p.state, q->account, q->claims->token))
        return "the account JWTs would exceed their total size";
    (void)account_jwt_get(r->p.state, q->account, &stored);
    bool full = o->resolver.limit > 0 && stored.token.bytes == 0 &&
                stored_count(r) >= (uint64_t)o->resolver.limit;
    return full ? "the resolver's limit of accounts is reached" : NULL;
}

static const struct json_in_field order_fields[] = {
    JSON_IN_AS("accounts", request, keys, JSON_IN_TEXTS)};
static const struct json_in_table order_table = JSON_IN_TABLE(request, order_fields);

static const char *open_order(struct resolver *r, struct request *q)
{
    const struct resolver_options *o = &r->p.o->resolver;
    struct json_in_result result;
    struct nkey key;
    const char *why;
    bool strict;
    if (jwt_open(q->order_text, &q->order, &why) != 0) return why;
    if (!text_equal(q->order.issuer_text, q->order.subject_text))
        return "the request is not self signed";
    if (!trust_signer(o, &q->order, &strict)) return "no trusted operator signed it";
    if (!q->restored && !claims_valid_at(&q->order, env_wall_ns(r->p.o->env) / (int64_t)NS_PER_S))
        return "the request has expired";
    if (json_in_decode(&q->arena, q->order.nats, &order_table, q, &result) != 0 ||
        result.given == 0)
        return "the request has no list of accounts";
    for (size_t i = 0; i < q->keys.count; i++) {
        if (!nkey_decode(q->keys.at[i], &key) || key.kind != 'A')
            return "the list has a malformed key";
    }
    if (claims_texts_have(&q->keys, text_of(r->system->name)))
        return "not allowed to delete system account";
    return NULL;
}

static const char *open_deletion(struct resolver *r, struct request *q, struct text body)
{
    const struct resolver_options *o = &r->p.o->resolver;
    if (o->type == RESOLVER_FULL && !o->allow_delete)
        return "delete must be enabled in server config";
    q->order_text = arena_text(&q->arena, body);
    const char *why = open_order(r, q);
    q->issued_s = q->order.issued_s;
    return why;
}

static const struct json_in_field restored_fields[] = {
    JSON_IN_AS("issued", request, issued_s, JSON_IN_I64),
    JSON_IN_AS("order", request, order_text, JSON_IN_TEXT)};
static const struct json_in_table restored_table = JSON_IN_TABLE(request, restored_fields);

static const char *open_restored_deletion(struct resolver *r, struct request *q, struct text body)
{
    if (json_in_decode(&q->arena, body, &restored_table, q, NULL) != 0 || q->issued_s < 0)
        return "the request is malformed";
    const char *why = q->order_text.bytes == 0
                          ? "the backup lacks the operator's signed request for it"
                          : open_order(r, q);
    if (why == NULL &&
        (!claims_texts_have(&q->keys, q->account) || q->issued_s > q->order.issued_s))
        why = "the operator's request does not cover that JWT";
    if (why == NULL && state_stream_count(r->p.state, q->account) != 0)
        why = "the account is in use";
    q->keys = (struct claims_texts){.at = &q->account, .count = 1};
    q->proposed = why != NULL;
    /* If the account does not have that JWT here, the request succeeds without a change. */
    const struct account *account = accounts_get(r->p.o->accounts, q->account);
    bool has_jwt = account != NULL && account->claims != NULL;
    return has_jwt && account->claims->jwt.issued_s <= q->issued_s ? why : NULL;
}

/* Returns what the accounts of a deletion keep in place of their JWTs. */
static struct text kept_order(const struct resolver *r, struct request *q)
{
    if (q->kind != REQUEST_DELETE || state_level(r->p.state) < LEVEL_RESTORE_DELETION ||
        q->order_text.bytes * q->keys.count > ORDERS_BYTES_MAX)
        return TEXT("");
    return text_of(arena_print(&q->arena, ACCOUNT_JWT_ORDER "%s", q->order_text.at));
}

static void propose(struct resolver *r, struct request *q)
{
    struct text order = kept_order(r, q);
    q->proposed = true;
    if (q->kind == REQUEST_UPDATE) resolver_propose(r, q->claims, false);
    for (size_t i = 0; q->kind == REQUEST_DELETE && i < q->keys.count; i++) {
        const struct command_account_jwt c = {.account = q->keys.at[i],
                                              .token = order,
                                              .issued_s = q->issued_s,
                                              .restored = q->restored};
        entry_put_account_jwt(propose_open(r->p.group, order.bytes + KIB(1)), &c);
        propose_close(r->p.group, NULL);
    }
}

/* Answers a push or a deletion if this node knows its outcome. Returns false if not. */
static bool answer_change(struct resolver *r, struct request *q, bool poll)
{
    int64_t issued_s = q->kind == REQUEST_UPDATE ? q->claims->jwt.issued_s : q->issued_s;
    size_t left = 0;
    for (size_t i = 0; i < q->keys.count; i++) {
        const struct resolver_entry *e = map_get(&r->entries, q->keys.at[i]);
        const struct claims_account *have = e == NULL ? NULL : e->claims;
        if (e != NULL && e->issued_s > issued_s && (have != NULL || q->kind == REQUEST_UPDATE)) {
            send_json(r, q, ACCOUNT_JWT_CODE_OLDER,
                      arena_print(&q->arena, "account %s has a newer JWT", e->key));
            return true;
        }
        /* An account may have a JWT of the config that the log lacks. */
        const struct account *account = accounts_get(r->p.o->accounts, q->keys.at[i]);
        bool done = q->kind == REQUEST_DELETE
                        ? account == NULL || account->claims == NULL
                        : have != NULL && text_equal(have->token, q->claims->token);
        if (!done && poll && !r->has_log) (void)resolver_look_up(r, q->keys.at[i]);
        left += !done;
    }
    if (left != 0) return false;
    send_json(r, q, 200,
              q->kind == REQUEST_UPDATE
                  ? "jwt updated"
                  : arena_print(&q->arena, "deleted %zu accounts", q->keys.count));
    return true;
}

/* ---- the life of a request ---- */

void resolver_requests_work(struct resolver *r, bool poll)
{
    LIST_FOREACH_SAFE (struct request, q, &r->requests, node) {
        uint64_t level = q->restored ? LEVEL_RESTORE_DELETION : LEVEL_ACCOUNT_JWT;
        bool gated = r->has_log && state_level(r->p.state) < level;
        bool changes = q->kind <= REQUEST_DELETE, done = false;
        /* Each node has its own deadline, so another may already have refused a late request. */
        bool late = env_mono(r->p.o->env).ns + NS_PER_S > q->deadline_ns;
        if (changes && !q->proposed && !gated && !late && r->has_log && group_leads(r->p.group))
            propose(r, q);
        if (q->read <= r->finished) {
            if (!changes) answer_question(r, q);
            done = !changes || answer_change(r, q, poll);
        }
        if (!done && env_mono(r->p.o->env).ns < q->deadline_ns) continue;
        /* An empty answer to a look-up or a pack would say that there is no such account. */
        if (!done && q->kind <= REQUEST_LIST)
            send_json(
                r, q, CODE_FAILED,
                gated ? "some nodes run an older version; upgrade them"
                      : "no quorum of nodes with JetStream has confirmed it in time; try again");
        request_free(r, q);
    }
}

static bool on_request(struct sub *s, const struct message *m)
{
    struct resolver *r = s->owner;
    const struct service *service = &services[s - r->services];
    const char *why = NULL;
    if (m->answer || m->deliver.bytes != 0) return false;
    struct request *q = check_alloc(sizeof *q);
    q->kind = service->kind;
    q->restored = service->restored;
    q->reply = arena_text(&q->arena, m->reply);
    if (strchr(service->subject, '*') != NULL)
        q->account = arena_text(&q->arena, subject_token_at(m->subject, 3));
    q->deadline_ns = env_mono(r->p.o->env).ns + REQUEST_NS;
    q->read = r->has_log ? resolver_read(r) : 0;
    list_push_back(&r->requests, &q->node);
    env_timer_start(&r->work, 0);
    if (++r->request_count > REQUESTS_MAX) why = "too many requests are waiting";
    if (why == NULL && q->kind == REQUEST_UPDATE) why = open_push(r, q, jwt_bare(m->body));
    if (why == NULL && q->kind == REQUEST_DELETE)
        why = q->restored ? open_restored_deletion(r, q, m->body)
                          : open_deletion(r, q, jwt_bare(m->body));
    if (why == NULL) return true;
    if (q->kind <= REQUEST_LIST) send_json(r, q, CODE_FAILED, why);
    request_free(r, q);
    return true;
}

void resolver_requests_start(struct resolver *r)
{
    list_init(&r->requests);
    for (size_t i = 0; i < RESOLVER_SERVICES; i++) {
        r->services[i] = (struct sub){.account = r->system,
                                      .subject = text_of(services[i].subject),
                                      .queue = text_of(services[i].queue),
                                      .kind = SUB_SYSTEM,
                                      .deliver = on_request,
                                      .owner = r};
        if (r->has_log || (services[i].kind <= REQUEST_DELETE && !services[i].restored))
            router_subscribe(r->p.router, &r->services[i]);
    }
}

void resolver_requests_stop(struct resolver *r)
{
    for (size_t i = 0; i < RESOLVER_SERVICES; i++)
        router_unsubscribe(r->p.router, &r->services[i]);
    LIST_FOREACH_SAFE (struct request, request, &r->requests, node)
        request_free(r, request);
}
