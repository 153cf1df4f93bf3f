/* callout.c - see callout.h. The steps of one call:
 *
 *   1. The loop writes the request, and the worker signs and encrypts it.
 *   2. The loop publishes it, again and again while the service has no subscription.
 *   3. The worker decrypts the first answer and verifies its signatures.
 *   4. The loop judges the answer by the settings that hold now.
 *
 * At the login's deadline the call ends as unavailable. A call that ends while the worker has it is
 * freed when the worker is done. */
#include "broker/auth/callout/callout.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/auth/auth_impl.h"
#include "broker/auth/auth_wait.h"
#include "broker/auth/callout/callout_message.h"
#include "broker/auth/resolver/resolver.h"
#include "broker/core/router.h"

#define RESEND_NS (100 * NS_PER_MS)
#define SUBJECT_BYTES 128

struct callout {
    struct auth *auth;
    struct env_worker *worker;
    struct callout_keys keys;
    struct map calls;   /* By id. */
    struct map inboxes; /* A struct sub for each callout account, by the account's address. */
    char inbox[SUBJECT_BYTES];
};

enum call_step { CALL_SIGNING, CALL_ASKING, CALL_VERIFYING };
struct call {
    struct auth_wait wait;
    struct callout *callout;
    struct account *account;
    uint64_t id;
    enum call_step step;
    struct wheel_entry resend;
    struct env_job job;
    struct callout_message message;
    const char *wrong; /* The result of callout_message_open. */
};

static void call_free(struct call *c)
{
    (void)map_take_u64(&c->callout->calls, c->id);
    wheel_stop(&c->resend);
    callout_message_free(&c->message);
    free(c);
}

static void call_cancelled(struct auth_wait *w)
{
    struct call *c = CONTAINER_OF(w, struct call, wait);
    if (c->step == CALL_ASKING) call_free(c);
}

static void call_expired(struct auth_wait *w)
{
    bool unheard = wheel_pending(&CONTAINER_OF(w, struct call, wait)->resend);
    struct auth_request *r = auth_wait_end(w);
    call_cancelled(w);
    r->done(r, auth_unavailable(r, unheard ? "no callout service is connected"
                                           : "the callout service did not answer in time"));
}

/* ---- the request ---- */

static void call_send(struct wheel_entry *e)
{
    struct call *c = CONTAINER_OF(e, struct call, resend);
    struct auth *a = c->callout->auth;
    char reply[SUBJECT_BYTES], header[SUBJECT_BYTES];
    (void)snprintf(reply, sizeof reply, CALLOUT_INBOX "%s.%llu", a->o->server_id,
                   (unsigned long long)c->id);
    (void)snprintf(header, sizeof header, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n",
                   c->callout->keys.xkey);
    const struct message m = {.account = c->account,
                              .subject = TEXT(CALLOUT_SUBJECT),
                              .reply = text_of(reply),
                              .header = text_of(c->message.encrypted ? header : NULL),
                              .body = writer_all(&c->message.bytes)};
    if (router_publish(a->router, &m) == 0) wheel_start_in(a->wheel, e, RESEND_NS);
}

static void sign_run(struct env_job *job)
{
    struct call *c = CONTAINER_OF(job, struct call, job);
    callout_message_sign(&c->message, &c->callout->keys);
}

static void sign_done(struct env_job *job)
{
    struct call *c = CONTAINER_OF(job, struct call, job);
    c->step = CALL_ASKING;
    if (c->wait.request == NULL) {
        call_free(c);
        return;
    }
    call_send(&c->resend);
}

/* ---- the answer ---- */

static bool signer_is_trusted(const struct call *c)
{
    const struct broker_options *o = c->callout->auth->o;
    const struct jwt *answer = &c->message.answer;
    const struct claims_account *ac = c->account->claims;
    if (!o->operator_mode) return text_equal(answer->issuer_text, text_of(o->callout.issuer));
    if (ac == NULL) return false;
    struct text named = c->message.issuer_account;
    if (named.bytes != 0 && !text_equal(named, ac->jwt.subject_text)) return false;
    return text_equal(answer->issuer_text, ac->jwt.subject_text) ||
           claims_key_find(ac->keys, ac->key_count, &answer->issuer) != NULL;
}

/* Returns NULL if the answer holds a user JWT for this login. */
static const char *answer_wrong(struct call *c)
{
    const struct auth *a = c->callout->auth;
    struct callout_message *m = &c->message;
    if (c->wrong != NULL) return c->wrong;
    if (!signer_is_trusted(c)) return "the callout's answer has a signer that is not trusted";
    if (!text_equal(m->answer.subject_text, text_of(m->user_key)))
        return "the callout's answer is for another login";
    if (!text_equal(m->answer.audience, text_of(a->o->server_id)))
        return "the callout's answer is for another server";
    if (!claims_valid_at(&m->answer, auth_now_s(a))) return "the callout's answer has expired";
    if (m->error.bytes != 0)
        return arena_print(&m->answer.arena, "the callout service refused: %.100s", m->error.at);
    if (!text_equal(m->user->jwt.subject_text, text_of(m->user_key)))
        return "the callout's user JWT is for another login";
    return NULL;
}

static void verify_run(struct env_job *job)
{
    struct call *c = CONTAINER_OF(job, struct call, job);
    c->wrong = callout_message_open(&c->message, &c->callout->keys);
}

static void verify_done(struct env_job *job)
{
    struct call *c = CONTAINER_OF(job, struct call, job);
    if (c->wait.request != NULL) {
        struct auth_request *r = auth_wait_end(&c->wait);
        const struct auth_identity shown = {.method = AUTH_CALLOUT,
                                            .type = r->type,
                                            .claims = c->message.user,
                                            .signed_nonce = true,
                                            .callout_account = c->account};
        r->why = answer_wrong(c);
        struct auth *a = c->callout->auth;
        struct text unknown = {0};
        bool accepted = r->why == NULL && auth_jwt_admit(a, r, &shown, c->message.host, &unknown);
        if (unknown.bytes != 0) r->unavailable = resolver_lacks(a->resolver, unknown);
        if (accepted) c->message.user = NULL;
        r->done(r, accepted ? AUTH_OK : AUTH_DENIED);
    }
    call_free(c);
}

static bool on_answer(struct sub *s, const struct message *m)
{
    struct callout *all = s->owner;
    uint64_t id;
    struct call *c = NULL;
    if (text_to_u64(subject_token_at(m->subject, 3), &id)) c = map_get_u64(&all->calls, id);
    if (c == NULL || c->step != CALL_ASKING || c->account != s->account) return true;
    wheel_stop(&c->resend);
    callout_message_take(&c->message, m->body);
    c->step = CALL_VERIFYING;
    c->job = (struct env_job){.run = verify_run, .done = verify_done};
    env_submit(all->auth->env, all->worker, &c->job);
    return true;
}

/* ---- start and stop ---- */

static struct callout *callout_new(struct auth *a)
{
    struct callout *all = check_alloc(sizeof *all);
    all->auth = a;
    all->worker = a->env->ops->worker_new(a->env, "callout");
    callout_keys_init(&all->keys, a->o->server_seed);
    (void)snprintf(all->inbox, sizeof all->inbox, CALLOUT_INBOX "%s.*", a->o->server_id);
    return all;
}

static void listen_in(struct callout *all, struct account *account)
{
    if (map_get_u64(&all->inboxes, (uintptr_t)account) != NULL) return;
    struct sub *s = check_alloc(sizeof *s);
    *s = (struct sub){.account = account,
                      .subject = text_of(all->inbox),
                      .kind = SUB_SYSTEM,
                      .deliver = on_answer,
                      .owner = all};
    map_put_u64(&all->inboxes, (uintptr_t)account, s);
    router_subscribe(all->auth->router, s);
}

enum auth_verdict callout_start(struct auth *a, struct auth_request *r, struct account *account)
{
    r->identity = (struct auth_identity){.method = AUTH_CALLOUT, .callout_account = account};
    r->why = NULL;
    if (r->done == NULL || !auth_wait_allowed(a, r)) return AUTH_DENIED;
    if (a->callout == NULL) a->callout = callout_new(a);
    if (a->callout->calls.count >= AUTH_WAITS_MAX) /* Ended calls that the worker still has. */
        return auth_unavailable(r, "too many logins are waiting");
    listen_in(a->callout, account);
    struct call *c = check_alloc(sizeof *c);
    *c = (struct call){.wait = {.expired = call_expired, .cancelled = call_cancelled},
                       .callout = a->callout,
                       .account = account,
                       .resend.cb = call_send,
                       .job = {.run = sign_run, .done = sign_done}};
    do {
        c->id = env_random(a->env);
    } while (map_get_u64(&a->callout->calls, c->id) != NULL);
    map_put_u64(&a->callout->calls, c->id, c);
    callout_message_write(&c->message, a, r, account, &a->callout->keys);
    auth_wait_begin(&c->wait, a, r, auth_timeout_ns(a, r));
    env_submit(a->env, a->callout->worker, &c->job);
    return AUTH_PENDING;
}

void callout_free(struct callout *c)
{
    if (c == NULL) return;
    c->auth->env->ops->worker_free(c->worker);
    struct call *call;
    for (size_t at = 0; (call = map_next(&c->calls, &at)) != NULL;) {
        callout_message_free(&call->message);
        free(call);
    }
    struct sub *s;
    for (size_t at = 0; (s = map_next(&c->inboxes, &at)) != NULL;) {
        router_unsubscribe(c->auth->router, s);
        free(s);
    }
    map_free(&c->calls);
    map_free(&c->inboxes);
    explicit_bzero(&c->keys, sizeof c->keys);
    free(c);
}
