/* resolver.c - see resolver.h. News from the log or from a look-up marks an entry as changed. A
 * timer then verifies the JWTs, hands them to the accounts, and only afterwards lets logins and
 * requests continue. It is a timer because a change closes connections, which must not happen
 * inside apply or a delivery. */
#include "broker/auth/resolver/resolver.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/auth/auth_codes.h"
#include "broker/auth/auth_wait.h"
#include "broker/auth/resolver/account_claims.h"
#include "broker/auth/resolver/account_faults.h"
#include "broker/auth/resolver/resolver_impl.h"
#include "broker/auth/resolver/trust.h"
#include "broker/core/mappings.h"
#include "store/base/levels.h"
#include "store/base/logger.h"
#include "store/base/scheduler.h"
#include "store/state/stream/account_jwt.h"

#define TICK_NS (200 * NS_PER_MS)
#define RETRY_NS (2 * NS_PER_S) /* Of a look-up without an answer, or of an import. */
#define PER_TICK_MAX 64         /* Look-ups, or JWTs of the config that are proposed. */

static struct text entry_key(const void *value)
{
    return text_of(((const struct resolver_entry *)value)->key);
}

static bool is_account_key(struct text name)
{
    struct nkey key;
    return nkey_decode(name, &key) && key.kind == 'A';
}

static struct resolver_entry *entry_of(struct resolver *r, struct text key)
{
    struct resolver_entry *e = map_get(&r->entries, key);
    if (e != NULL) return e;
    e = check_alloc(sizeof *e);
    (void)snprintf(e->key, sizeof e->key, "%.*s", (int)key.bytes, key.at);
    e->issued_s = -1;
    map_put(&r->entries, e);
    return e;
}

static void mark_changed(struct resolver *r, struct resolver_entry *e)
{
    if (!list_linked(&e->in_changed)) list_push_back(&r->changed, &e->in_changed);
    env_timer_start(&r->work, 0);
}

/* ---- from JWTs to accounts ---- */

struct claims_account *resolver_open(const struct resolver *r, struct text token, const char **why)
{
    struct claims_account *c;
    if (trust_open_account(&r->p.o->resolver, token, &c, why) != 0) return NULL;
    for (size_t i = 0; i < 2 * c->links.mapping_count; i++) {
        const struct account_mapping *row = &c->links.mappings[i / 2];
        struct mappings *m;
        int rc = mappings_new(row, 1, i % 2 == 0 ? NULL : r->p.o->cluster_name, &m, why);
        mappings_free(m);
        if (rc == 0 && !subject_has_account_function(text_of(row->from))) continue;
        *why = "account JWT with a mapping that is invalid or not supported";
        claims_account_free(c);
        return NULL;
    }
    return c;
}

static void log_unused(void *ctx, const char *line, bool label)
{
    (void)ctx;
    if (!label) LOG_CODE(WRN, LOG_CONFIG, "%s", line);
}

/* Replaces the entry's claims. Returns the old ones, which the accounts still point to. */
static struct claims_account *entry_update(struct resolver *r, struct resolver_entry *e)
{
    struct account_jwt stored = {.token = text_of(e->arrived), .issued_s = e->issued_s};
    const char *why = "it is that of another account";
    if (r->has_log) (void)account_jwt_get(r->p.state, text_of(e->key), &stored);
    struct claims_account *old = e->claims, *c = NULL;
    if (stored.token.bytes != 0) c = resolver_open(r, stored.token, &why);
    bool usable = c != NULL && text_equal(c->jwt.subject_text, text_of(e->key));
    if (stored.token.bytes != 0 && !usable)
        LOG_CODE(WRN, LOG_ACCOUNT_JWT, "The JWT of account %s is not used: %s", e->key, why);
    free(e->arrived);
    e->arrived = NULL;
    if (c != NULL && (!usable || c->jwt.issued_s < stored.issued_s)) return c;
    if (c != NULL) claims_table_report(&c->jwt, &r->reported, log_unused, NULL);
    const char *fault = c == NULL ? NULL : account_faults_find(c);
    if (fault != NULL)
        LOG_CODE(WRN, LOG_CONFIG, "Correct the JWT of account %s: %s", e->key, fault);
    e->claims = c;
    e->issued_s = c != NULL ? c->jwt.issued_s : stored.issued_s;
    return old;
}

static void give_claims(const struct resolver *r, struct text key, struct claims_account *c)
{
    struct accounts *accounts = r->p.o->accounts;
    /* A reload reads the operator's file again, which may have lost a signing key. */
    if (c != NULL && !trust_signer(&r->p.o->resolver, &c->jwt, &c->strict)) c = NULL;
    accounts_add(accounts, key)->claims = c;
    if (c == NULL) return;
    c->unpinned = !trust_is_pinned(&r->p.o->resolver, key.at);
    for (size_t i = 0; i < c->import_count && !r->has_log; i++) {
        struct text exporter = c->imports[i].account;
        if (is_account_key(exporter)) (void)accounts_add(accounts, exporter); /* To be looked up. */
    }
}

/* A JWT of the config counts only while it is newer than all that is known of its account. */
static bool preload_is_newer(const struct resolver *r, const struct claims_account *c)
{
    const struct resolver_entry *e = map_get(&r->entries, c->jwt.subject_text);
    return e == NULL || c->jwt.issued_s > e->issued_s;
}

void resolver_reload(struct resolver *r)
{
    if (r == NULL) return;
    const struct broker_options *o = r->p.o;
    const struct resolver_entry *e;
    for (size_t at = 0; (e = map_next(&r->entries, &at)) != NULL;)
        give_claims(r, text_of(e->key), e->claims);
    for (size_t i = 0; i < o->resolver.preload_count; i++) {
        struct claims_account *c = o->resolver.preloads[i];
        if (preload_is_newer(r, c)) give_claims(r, c->jwt.subject_text, c);
    }
    arena_free(&r->links);
    account_claims_apply(o->accounts, o->jetstream, &r->links,
                         env_wall_ns(o->env) / (int64_t)NS_PER_S);
}

static void install_changes(struct resolver *r, bool notify)
{
    struct claims_account **old = NULL;
    size_t count = 0;
    LIST_DRAIN (struct resolver_entry, e, &r->changed, in_changed) {
        old = check_realloc((void *)old, (count + 1) * sizeof(struct claims_account *));
        old[count++] = entry_update(r, e);
        accounts_add(r->p.o->accounts, text_of(e->key))->claims_replaced = true;
    }
    if (count != 0) resolver_reload(r);
    if (count != 0 && notify) r->p.changed(r->p.ctx);
    while (count != 0)
        claims_account_free(old[--count]);
    free((void *)old);
}

/* ---- with a log ---- */

void resolver_logged(struct resolver *r, struct text account)
{
    if (r != NULL && r->has_log && is_account_key(account)) mark_changed(r, entry_of(r, account));
}

void resolver_propose(struct resolver *r, const struct claims_account *c, bool only_newer)
{
    struct account limited = {0};
    account_claims_limit(&limited, c);
    const struct command_account_jwt command = {
        .account = c->jwt.subject_text,
        .token = c->token,
        .issued_s = c->jwt.issued_s,
        .only_newer = only_newer,
        .limits = account_logged_limits(&limited, r->p.o->engine.limits.ack_pending)};
    entry_put_account_jwt(propose_open(r->p.group, c->token.bytes + KIB(1)), &command);
    propose_close(r->p.group, NULL);
}

/* Proposes the config's JWTs that the log lacks. Each node does that for its own config. */
static void import_preloads(struct resolver *r, uint64_t now_ns)
{
    const struct resolver_options *o = &r->p.o->resolver;
    size_t proposed = 0;
    if (now_ns < r->next_import_ns || group_leader(r->p.group) == 0 ||
        state_level(r->p.state) < LEVEL_ACCOUNT_JWT || propose_outstanding(r->p.group) > MIB(1))
        return;
    for (size_t i = 0; i < o->preload_count && proposed < PER_TICK_MAX; i++) {
        const struct claims_account *c = o->preloads[i];
        if (!preload_is_newer(r, c) || !account_jwt_fits(r->p.state, c->jwt.subject_text, c->token))
            continue;
        resolver_propose(r, c, true);
        proposed++;
    }
    if (proposed < PER_TICK_MAX) r->next_import_ns = now_ns + RETRY_NS;
}

static void on_read(struct read_index *read)
{
    struct resolver *r = CONTAINER_OF(read, struct resolver, read);
    r->finished = r->started;
    LIST_FOREACH_SAFE (struct auth_retry, retry, &r->logins, node) {
        if (retry->number > r->finished) break;
        list_remove(&retry->node);
        list_push_back(&r->ready, &retry->node);
    }
    env_timer_start(&r->work, 0);
}

uint64_t resolver_read(struct resolver *r)
{
    r->wanted = r->started + 1;
    env_timer_start(&r->work, 0);
    return r->wanted;
}

/* ---- without a log ---- */

bool resolver_look_up(struct resolver *r, struct text account)
{
    char subject[RESOLVER_SUBJECT_BYTES], reply[RESOLVER_SUBJECT_BYTES];
    int bytes = (int)account.bytes;
    (void)snprintf(subject, sizeof subject, "$SYS.REQ.ACCOUNT.%.*s.CLAIMS.LOOKUP", bytes,
                   account.at);
    (void)snprintf(reply, sizeof reply, "$SYS._INBOX.%s.%.*s.%llu", r->p.o->server_id, bytes,
                   account.at, (unsigned long long)++r->started);
    const struct message m = {
        .account = r->system, .subject = text_of(subject), .reply = text_of(reply)};
    return router_publish(r->p.router, &m) != 0;
}

/* An empty token says that the account has no JWT, which never applies to the system account. */
static void
take_answer(struct resolver *r, struct resolver_entry *e, uint64_t number, struct text token)
{
    bool same = text_equal(token, e->claims == NULL ? TEXT("") : e->claims->token) ||
                (token.bytes == 0 && strcmp(e->key, r->system->name) == 0);
    e->answered = true;
    e->due_ns = env_mono(r->p.o->env).ns + r->p.o->resolver.refresh_ns;
    if (same) return;
    if (number <= e->changed_at) {
        e->due_ns = 0; /* The answers of two nodes have crossed, so a new look-up decides. */
        return;
    }
    e->changed_at = r->started;
    free(e->arrived);
    e->arrived = text_dup(token);
    mark_changed(r, e);
}

static bool on_looked_up(struct sub *s, const struct message *m)
{
    struct resolver *r = s->owner;
    struct text key = subject_token_at(m->subject, 3);
    uint64_t number;
    if (!is_account_key(key) || !text_to_u64(subject_token_at(m->subject, 4), &number)) return true;
    /* A client can name any account, so an unknown one gets no entry. */
    if (m->body.bytes != 0 || map_get(&r->entries, key) != NULL)
        take_answer(r, entry_of(r, key), number, m->body);
    LIST_FOREACH (struct auth_retry, login, &r->logins, node) {
        if (login->number != number) continue;
        list_remove(&login->node);
        list_push_back(&r->ready, &login->node);
        env_timer_start(&r->work, 0);
        break;
    }
    return true;
}

/* Looks up the accounts that are due. They include those that peers or imports have named. */
static void look_up_due(struct resolver *r, uint64_t now_ns)
{
    size_t asked = 0;
    struct account *a = NULL;
    while (asked < PER_TICK_MAX && (a = accounts_next(r->p.o->accounts, a)) != NULL) {
        struct resolver_entry *e = map_get(&r->entries, text_of(a->name));
        if (e == NULL && is_account_key(text_of(a->name))) e = entry_of(r, text_of(a->name));
        if (e == NULL || now_ns < e->due_ns) continue;
        if (!resolver_look_up(r, text_of(a->name))) return;
        e->due_ns = now_ns + RETRY_NS;
        asked++;
    }
}

bool resolver_lacks(struct resolver *r, struct text account)
{
    if (r == NULL || r->has_log || !is_account_key(account)) return false;
    (void)accounts_add(r->p.o->accounts, account);
    return !entry_of(r, account)->answered;
}

/* ---- both ---- */

bool resolver_await(struct resolver *r,
                    struct auth *a,
                    struct auth_request *login,
                    struct text account)
{
    if (!is_account_key(account) || (r->has_log && group_leader(r->p.group) == 0)) return false;
    if (!r->has_log && !resolver_look_up(r, account)) return false;
    uint64_t number = r->has_log ? resolver_read(r) : r->started;
    struct auth_retry *retry = auth_retry_begin(a, login, &r->logins, r->p.o->resolver.timeout_ns);
    if (retry != NULL) retry->number = number;
    return retry != NULL;
}

static void on_work(struct env_timer *t)
{
    struct resolver *r = CONTAINER_OF(t, struct resolver, work);
    install_changes(r, true);
    resolver_requests_work(r, false);
    LIST_DRAIN (struct auth_retry, retry, &r->ready, node) {
        auth_retry_resume(retry, true);
        if (scheduler_spend(r->p.o->env, SCHEDULER_CLOCK_WORK)) continue;
        env_timer_start(t, 0);
        break;
    }
    if (r->wanted <= r->started || r->finished < r->started) return;
    r->started++;
    r->read = (struct read_index){.done = on_read};
    read_index_start(r->p.group, &r->read);
}

static void on_tick(struct env_timer *t)
{
    struct resolver *r = CONTAINER_OF(t, struct resolver, tick);
    install_changes(r, true);
    (r->has_log ? import_preloads : look_up_due)(r, env_mono(r->p.o->env).ns);
    resolver_requests_work(r, true);
    env_timer_start(t, TICK_NS);
}

struct resolver *resolver_new(const struct resolver_parts *parts)
{
    const struct broker_options *o = parts->o;
    if (o->resolver.type == RESOLVER_MEMORY) return NULL;
    struct resolver *r = check_alloc(sizeof *r);
    r->p = *parts;
    r->has_log = o->resolver.type == RESOLVER_FULL && parts->state != NULL;
    r->system = accounts_system(o->accounts);
    map_init(&r->entries, env_random(o->env), entry_key);
    list_init(&r->changed);
    list_init(&r->logins);
    list_init(&r->ready);
    env_timer_init(o->env, &r->work, on_work);
    env_timer_init(o->env, &r->tick, on_tick);
    env_timer_start(&r->tick, TICK_NS);
    struct account_jwt stored;
    for (size_t at = 0; r->has_log && account_jwt_next(parts->state, &at, &stored);)
        resolver_logged(r, stored.account);
    resolver_reload(r);
    install_changes(r, false);
    (void)snprintf(r->inbox_subject, sizeof r->inbox_subject, "$SYS._INBOX.%s.*.*", o->server_id);
    r->inbox = (struct sub){.account = r->system,
                            .subject = text_of(r->inbox_subject),
                            .kind = SUB_SYSTEM,
                            .deliver = on_looked_up,
                            .owner = r};
    if (!r->has_log) router_subscribe(parts->router, &r->inbox);
    resolver_requests_start(r);
    return r;
}

void resolver_free(struct resolver *r)
{
    if (r == NULL) return;
    resolver_requests_stop(r);
    router_unsubscribe(r->p.router, &r->inbox);
    if (r->has_log && r->finished < r->started) read_index_cancel(&r->read);
    env_timer_stop(&r->work);
    env_timer_stop(&r->tick);
    struct resolver_entry *e;
    for (size_t at = 0; (e = map_next(&r->entries, &at)) != NULL;) {
        claims_account_free(e->claims);
        free(e->arrived);
        free(e);
    }
    map_free(&r->entries);
    arena_free(&r->links);
    free(r);
}
