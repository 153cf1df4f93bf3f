/* engine_accounts.c - the engine's own subscriptions in each account, and the limits that accounts
 * have. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/api/api.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/push.h"
#include "broker/js/engine.h"
#include "broker/js/engine_accounts.h"
#include "broker/js/stream/copy.h"

/* A delivery's subject is the message's own, not the one that led here: it is no request, whatever
 * subject a client named as its inbox. Nor is an answer: otherwise a client could store a request
 * as a message and have JetStream run it. And what another account asks its own JetStream
 * isn't asked of this one, which imports all that is said there as a stream. */
static bool is_request(const struct message *m)
{
    return m->deliver.bytes == 0 && !m->streamed && !m->answer;
}

/* Behind `$JS.<domain>.API.` stands what is said to JetStream, or a key of a bucket: clients write
 * there to the origin of a mirrored one. Who only imports the API writes to no bucket. */
static bool domain_deliver(struct sub *s, const struct message *m)
{
    struct js_account *ja = s->owner;
    size_t head = strlen(ja->domain_subject) - 1;
    char subject[LIMIT_CONTROL_LINE_BYTES / 8];
    if (!is_request(m) || (!ja->account->jetstream && ja->account->js_domain_imported)) return false;
    if (m->subject.bytes < head || m->subject.bytes - head + 8 > sizeof subject) return false;
    struct text rest = {.at = m->subject.at + head, .bytes = m->subject.bytes - head};
    bool bucket = text_starts(rest, TEXT("$KV.")) || text_starts(rest, TEXT("$OBJ."));
    if (bucket && m->imported) return false;
    struct text api = bucket ? TEXT("") : TEXT("$JS.API.");
    memcpy(subject, api.at, api.bytes);
    memcpy(subject + api.bytes, rest.at, rest.bytes);
    struct message to = *m;
    to.subject = (struct text){.at = subject, .bytes = api.bytes + rest.bytes};
    return router_publish(ja->engine->o.router, &to) != 0;
}

static bool fc_deliver(struct sub *s, const struct message *m)
{
    return is_request(m) && push_fc_deliver(s->owner, m);
}
static bool acks_deliver(struct sub *s, const struct message *m)
{
    if (trace_only(m->trace)) return true;
    struct js_account *ja = s->owner;
    if (!is_request(m) || !ack_deliver(ja, m)) return false;
    engine_read_note_write(ja->engine, m->from);
    return true;
}
/* An account without JetStream that imports another's has nothing to say beside it. */
static bool calls_deliver(struct sub *s, const struct message *m)
{
    const struct js_account *ja = s->owner;
    if (!ja->account->jetstream && (ja->account->js_imported || ja->account->js_behind_leaf))
        return false;
    if (trace_only(m->trace)) return true;
    return is_request(m) && api_deliver(s->owner, m);
}

static void account_sub(struct js_account *ja,
                        struct sub *s,
                        struct text subject,
                        enum sub_kind kind,
                        bool (*deliver)(struct sub *, const struct message *))
{
    *s = (struct sub){
        .account = ja->account, .subject = subject, .kind = kind, .deliver = deliver, .owner = ja};
    router_subscribe(ja->engine->o.router, s);
}

void engine_accounts_open_one(struct engine *e, struct account *a)
{
    struct js_account *ja = check_alloc(sizeof *ja);
    ja->engine = e;
    ja->account = a;
    a->engine = ja;
    name_hash(text_of(a->name), ja->name_hash);
    list_init(&ja->later_reads);
    for (size_t i = 0; i < JS_ALONE_KINDS; i++)
        list_init(&ja->alone[i].waits);
    list_push_back(&e->accounts, &ja->node);
    account_sub(ja, &ja->api, TEXT("$JS.API.>"), SUB_ENGINE, calls_deliver);
    account_sub(ja, &ja->ack, TEXT("$JS.ACK.>"), SUB_ENGINE, acks_deliver);
    /* The node that asked has the token: whoever answers elsewhere must be heard there. */
    account_sub(ja, &ja->fc, TEXT("$JS.FC.>"), SUB_SYSTEM, fc_deliver);
    if (e->o.domain == NULL || e->o.domain[0] == '\0') return;
    snprintf(ja->domain_subject, sizeof ja->domain_subject, "$JS.%s.API.>", e->o.domain);
    account_sub(ja, &ja->domain, text_of(ja->domain_subject), SUB_ENGINE, domain_deliver);
}

void engine_accounts_close(struct js_account *ja)
{
    struct sub *subs[] = {&ja->api, &ja->domain, &ja->ack, &ja->fc};
    for (size_t i = 0; i < ARRAY_COUNT(subs); i++)
        router_unsubscribe(ja->engine->o.router, subs[i]);
    ja->account->engine = NULL;
    list_remove(&ja->node);
    free(ja);
}

/* A reload may have brought new ones. */
void engine_accounts_open(struct engine *e)
{
    for (struct account *a = accounts_next(e->o.accounts, NULL); a != NULL;
         a = accounts_next(e->o.accounts, a)) {
        if (a->engine == NULL) engine_accounts_open_one(e, a);
    }
}

void engine_accounts_storage_limits(struct engine *e)
{
    struct server_limits wanted = {-1, -1};
    if (e->o.storage_limits != NULL) wanted = *e->o.storage_limits;
    struct server_limits logged = state_server_limits(e->o.state);
    if (wanted.memory_bytes == logged.memory_bytes && wanted.file_bytes == logged.file_bytes)
        return;
    entry_put_server_limits(propose_open(e->o.group, 64), &wanted);
    propose_close(e->o.group, NULL);
}

/* What the configuration grants decides outcomes, so it goes through the log. */
void engine_accounts_limits(struct engine *e, bool all)
{
    engine_accounts_storage_limits(e);
    LIST_FOREACH (struct js_account, account, &e->accounts, node) {
        struct account *a = account->account;
        if (!a->jetstream || !(all || a->claims_replaced)) continue;
        struct command_account_limits c = {.account = text_of(a->name),
                                           .limits = account_logged_limits(a, e->o.limits.ack_pending)};
        entry_put_account_limits(propose_open(e->o.group, c.account.bytes + 128), &c);
        propose_close(e->o.group, NULL);
    }
}

void engine_accounts_again(struct engine *e, bool all)
{
    engine_accounts_open(e);
    if (e->leads) engine_accounts_limits(e, all);
    copy_refresh(e);
}
