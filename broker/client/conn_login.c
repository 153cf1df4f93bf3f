/* CONNECT: options, who it is, and what it may do from then on. */

#include "broker/auth/backup_right.h"
#include "broker/client/account_conns.h"
#include "broker/client/conn.h"
#include "broker/client/ws_http.h"
#include "cluster/net/sock_tls.h"
#include "cluster/net/sock_ws.h"
#include "store/base/codec/json_repair.h"
#include "store/base/json_in.h"
#include "store/base/logger.h"

#define CONN_EXPIRY_S_MAX 3600 /* then we look again: clocks are set */

/* Source: protocol reference, 1.6. */
struct connect_options {
    bool verbose, pedantic, echo, headers, no_responders, tls_required;
    int64_t protocol;
    struct text lang, version, name, account;
    struct auth_credentials given;
};
#define GIVEN(name, member, kind) JSON_IN_AS(name, connect_options, given.member, JSON_IN_##kind)
static const struct json_in_field option_rows[] = {
    JSON_IN(connect_options, verbose, BOOL),
    JSON_IN(connect_options, pedantic, BOOL),
    JSON_IN(connect_options, echo, BOOL),
    JSON_IN(connect_options, headers, BOOL),
    JSON_IN(connect_options, no_responders, BOOL),
    JSON_IN(connect_options, tls_required, BOOL),
    JSON_IN(connect_options, protocol, I64),
    JSON_IN(connect_options, lang, TEXT),
    JSON_IN(connect_options, version, TEXT),
    JSON_IN(connect_options, name, TEXT),
    GIVEN("user", user, TEXT),
    GIVEN("pass", password, SECRET),
    GIVEN("auth_token", token, SECRET),
    GIVEN("nkey", nkey, TEXT),
    GIVEN("sig", signature, TEXT),
    GIVEN("jwt", jwt, SECRET),
    JSON_IN(connect_options, account, TEXT),
};
static const struct json_in_table option_table = JSON_IN_TABLE(connect_options, option_rows);

/* Must follow every change of the texts that it points to. */
static void conn_describe(struct conn *c)
{
    c->auth.client = (struct auth_client){.cid = c->cid,
                                          .address = c->address,
                                          .user = c->user,
                                          .name = c->name,
                                          .lang = c->lang,
                                          .version = c->version,
                                          .protocol = c->protocol,
                                          .sock = c->sock == NULL ? NULL : sock_ws_below(c->sock)};
}

static void conn_record(struct conn *c, const char *refusal)
{
    conn_describe(c);
    auth_record(c->listener->auth, &c->auth, refusal);
}

/* Returns when the credentials or the client's certificate expire, since 1970; 0: never. */
static int64_t expires_s(const struct conn *c)
{
    struct sock_tls_info tls = {0};
    if (c->tls_version != NULL && c->sock != NULL)
        (void)sock_tls_info(sock_ws_below(c->sock), &tls);
    return exports_sooner(c->identity.expires_s, tls.peer_expires_s);
}

static void conn_expiry_arm(struct conn *c)
{
    int64_t now_s = env_wall_ns(c->listener->o.env) / (int64_t)NS_PER_S;
    wheel_stop(&c->expiry);
    int64_t end_s = expires_s(c);
    if (end_s == 0) return;
    int64_t left_s = end_s - now_s;
    if (left_s > CONN_EXPIRY_S_MAX) left_s = CONN_EXPIRY_S_MAX;
    if (left_s < 0) left_s = 0;
    wheel_start_in(c->listener->wheel, &c->expiry, (uint64_t)left_s * NS_PER_S);
}

/* The wall clock decides; it may have been set meanwhile. */
void conn_login_expired(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, expiry);
    int64_t now_s = env_wall_ns(c->listener->o.env) / (int64_t)NS_PER_S;
    if (now_s < expires_s(c)) {
        conn_expiry_arm(c);
        return;
    }
    conn_end(c, c->identity.account_expires ? PROTO_ACCOUNT_EXPIRED : PROTO_USER_EXPIRED,
             CLOSE_AUTH_EXPIRED);
}

void conn_login_count(struct conn *c, bool add)
{
    const struct listener_options *o = &c->listener->o;
    if (c->kind != NULL) return;
    c->account->conns = add ? c->account->conns + 1 : c->account->conns - 1;
    if (o->counted != NULL) o->counted(o->ctx, c->account);
}

static void set_rights(struct conn *c, const struct auth_identity *who)
{
    struct permissions *narrowed = backup_right_withhold(c->listener->o.broker, who);
    sender_login(c->sender, who->account, narrowed != NULL ? narrowed : who->permissions);
    c->without_backup = narrowed != NULL;
    permissions_free(narrowed);
    c->limits.payload_bytes =
        conn_limit(c->listener->o.broker->max_payload, who->max_payload, who->account->max_payload);
}

/* The key in a callout's JWT is a random one, so any other name goes first. */
static void name_by_claims(struct conn *c, const struct auth_identity *who)
{
    const struct jwt *j = &who->claims->jwt;
    bool named = c->user[0] != '\0' && strcmp(c->user, AUTH_HIDDEN_NAME) != 0;
    if (who->method == AUTH_CALLOUT && j->name.bytes != 0) {
        text_keep(&c->user, j->name);
    } else if (who->method != AUTH_CALLOUT || !named) {
        text_keep(&c->user, j->subject_text);
    }
}

/* The rights of the identity; the ones before count no more. Its claims are the connection's now.
 */
static void conn_become(struct conn *c, const struct auth_identity *who)
{
    bool joins = !c->connected || c->account != who->account;
    if (joins && c->connected) conn_login_count(c, false);
    if (c->account != who->account) conn_subs_clear(c);
    if (c->identity.claims != who->claims) claims_user_free(c->identity.claims);
    c->identity = *who;
    c->account = who->account;
    if (who->claims != NULL) name_by_claims(c, who);
    if (who->method == AUTH_NKEY) text_keep(&c->user, text_of(who->user->nkey));
    conn_describe(c);
    conn_expiry_arm(c);
    set_rights(c, who);
    if (joins) conn_login_count(c, true);
    c->connected = true;
    c->limits.auth_pending = false;
}

static bool account_full(const struct conn *c, const struct auth_identity *who)
{
    if (c->kind != NULL) return false; /* Links have a limit of their own. */
    if (c->connected && c->account == who->account) return false; /* it is one of them */
    const struct account *a = who->account;
    return a->max_conns >= 0 && account_conns_total(a) >= (uint64_t)a->max_conns;
}

/* answer: a CONNECT has asked for it. */
static void conn_admit(struct conn *c, bool answer)
{
    if (account_full(c, &c->auth.identity)) {
        conn_end(c, PROTO_MAX_ACCOUNT_CONNS, CLOSE_MAX_ACCOUNT_CONNS);
        conn_record(c, proto_error_text(PROTO_MAX_ACCOUNT_CONNS));
        return;
    }
    bool first = !c->connected;
    if (!first) sender_login(c->sender, NULL, NULL); /* The earlier login's grants end. */
    conn_become(c, &c->auth.identity);
    conn_subs_recheck(c);
    if (c->state >= CONN_ENDING) return;
    if (c->state != CONN_OPEN) conn_move(c, CONN_OPEN);
    if (first) conn_first_ping(c);
    if (answer && c->verbose) conn_send(c, TEXT("+OK\r\n"));
    conn_record(c, NULL);
    if (c->kind != NULL) c->kind->admitted(c);
    if (first && c->listener->o.client != NULL) c->listener->o.client(c->listener->o.ctx, c, true);
}

static void conn_denied(struct conn *c)
{
    struct listener *l = c->listener;
    struct mono now = env_mono(l->o.env);
    struct text address = text_of(c->address);
    const char *why = c->auth.why;
    conn_complain(c, "authentication error%s%.100s%s%s%.150s",
                  c->user[0] == '\0' ? "" : " - User \"", c->user, c->user[0] == '\0' ? "" : "\"",
                  why == NULL ? "" : ": ", why == NULL ? "" : why);
    conn_record(c, why != NULL ? why : "wrong or missing credentials");
    if (c->state >= CONN_ENDING) return; /* It has received its own event, and had no space. */
    if (c->auth.unavailable) { /* Client libraries give up for good after two authorization errors. */
        conn_end(c, PROTO_NONE, CLOSE_AUTH_TIMEOUT);
        return;
    }
    throttle_failed(&l->throttle, address, now);
    uint64_t delay_ns = throttle_delay_ns(&l->throttle, address, now);
    if (delay_ns == 0) {
        conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_AUTH_VIOLATION);
        return;
    }
    c->denied = true;
    if (c->state != CONN_CHECKING) conn_move(c, CONN_CHECKING);
    c->paused |= CONN_PAUSE_LOGIN;
    conn_timer_start(c, delay_ns);
}

static void conn_verdict(struct conn *c, enum auth_verdict verdict)
{
    if (c->auth.subject != NULL) text_keep(&c->user, text_of(c->auth.subject));
    c->auth.subject = NULL;
    if (verdict == AUTH_OK) {
        conn_admit(c, true);
    } else {
        conn_denied(c);
    }
}

static void on_checked(struct auth_request *r, enum auth_verdict verdict)
{
    struct conn *c = CONTAINER_OF(r, struct conn, auth);
    if (c->sock == NULL) { /* The socket closed while a worker had the password. */
        conn_free(c);
        return;
    }
    if (c->state != CONN_CHECKING) return;
    conn_verdict(c, verdict);
    if (!c->denied) conn_resume(c, CONN_PAUSE_LOGIN);
}

/* False: the options can't be had, and the connection ends. */
static bool conn_options(struct conn *c, const struct connect_options *o)
{
    c->verbose = o->verbose;
    c->pedantic = o->pedantic;
    c->echo = o->echo;
    c->headers = o->headers && !c->listener->o.broker->no_headers;
    c->sender->no_responders = o->no_responders;
    c->protocol = o->protocol;
    c->limits.headers = c->headers;
    text_keep(&c->name, o->name);
    text_keep(&c->lang, o->lang);
    text_keep(&c->version, o->version);
    text_keep(&c->user, auth_shown_name(c->listener->auth, c->auth.type, &o->given));
    if (o->protocol < 0 || o->protocol > 1) {
        conn_end(c, PROTO_BAD_PROTOCOL, CLOSE_BAD_VERSION);
        return false;
    }
    if (o->no_responders && !c->headers) {
        conn_end(c, PROTO_NEEDS_HEADERS, CLOSE_NEEDS_HEADERS);
        return false;
    }
    if (o->account.bytes != 0) {
        conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_AUTH_VIOLATION);
        return false;
    }
    return true;
}

struct name_check {
    struct auth *auth;
    struct auth_request *request;
};

static bool on_name(void *ctx, const char *name)
{
    const struct name_check *check = ctx;
    return auth_check_name(check->auth, check->request, name) == AUTH_OK;
}

/* With verify_and_map the certificate names the user, whatever CONNECT says. */
static bool conn_maps(const struct conn *c)
{
    const struct broker_options *o = c->listener->o.broker;
    if (c->tls == NULL || !tls_conf_options(c->tls)->verify_and_map) return false;
    if (c->kind != NULL && o->leaf.user_count != 0) return true;
    if (c->websocket && auth_websocket_overrides(c->listener->auth)) return false;
    return o->user_count != 0 && !o->password_beside_tls;
}

static bool conn_map(const struct conn *c, struct auth_request *r)
{
    struct name_check check = {.auth = c->listener->auth, .request = r};
    return c->tls_version != NULL && sock_tls_names(sock_ws_below(c->sock), on_name, &check);
}

static enum auth_verdict conn_check(struct conn *c)
{
    conn_describe(c);
    if (!conn_maps(c)) return auth_check(c->listener->auth, &c->auth);
    c->auth.why = NULL;
    c->auth.identity = (struct auth_identity){.method = AUTH_CERTIFICATE};
    if (!conn_map(c, &c->auth)) return auth_delegate(c->listener->auth, &c->auth, AUTH_DENIED);
    if (c->user[0] != '\0')
        CONN_LOG(WRN, c, "User \"%.100s\" found in connect proto, but user required from cert",
                 c->user);
    text_keep(&c->user, text_of(c->auth.identity.user->name));
    CONN_LOG(DBG, c, "Using certificate name \"%s\" for user", c->user);
    conn_describe(c);
    enum auth_verdict verdict = auth_delegate(c->listener->auth, &c->auth, AUTH_OK);
    return verdict == AUTH_OK ? auth_check_mapped(c->listener->auth, &c->auth) : verdict;
}

/* A page doesn't know its user's credentials: they stand in cookies that it can't read. */
static void use_cookie(struct text *given, const char *cookie)
{
    if (given->bytes == 0 && cookie[0] != '\0') *given = text_of(cookie);
}

static void conn_connect(struct conn *c, struct connect_options o)
{
    char host[sizeof c->address];
    if (c->kind != NULL) { /* A link's `protocol` is that of servers. */
        o.verbose = o.pedantic = false;
        o.protocol = 1;
    }
    if (c->cookies != NULL) {
        use_cookie(&o.given.user, c->cookies->user);
        use_cookie(&o.given.password, c->cookies->password);
        use_cookie(&o.given.token, c->cookies->token);
        use_cookie(&o.given.jwt, c->cookies->jwt);
    }
    /* The time from the accept to CONNECT stands for the round trip until a PONG measures it. */
    if (c->rtt_ns == 0) c->rtt_ns = env_mono(c->listener->o.env).ns - c->start.ns + 1;
    if (!conn_options(c, &o)) return;
    c->auth.given = o.given;
    c->auth.given.host = conn_address_host(c->address, host, sizeof host);
    c->auth.nonce = c->nonce[0] == '\0' ? NULL : c->nonce;
    c->auth.done = on_checked;
    enum auth_verdict verdict = conn_check(c);
    if (verdict == AUTH_PENDING) {
        conn_move(c, CONN_CHECKING);
        c->paused |= CONN_PAUSE_LOGIN;
    } else {
        conn_verdict(c, verdict);
    }
    c->auth.given = (struct auth_credentials){0};
}

void conn_login(struct conn *c, const struct parser_op *op)
{
    struct connect_options o = {.verbose = true, .pedantic = true, .echo = true};
    struct arena arena = {0};
    struct text json = json_repair(&arena, op->json);
    bool copied = json.at != op->json.at;
    if (json_in_decode_as(JSON_IN_EXACT, &arena, json, &option_table, &o, NULL) == 0) {
        conn_connect(c, o);
    } else {
        conn_end(c, PROTO_NONE, CLOSE_PARSE_ERROR);
    }
    if (copied) explicit_bzero((void *)(uintptr_t)json.at, json.bytes);
    auth_wipe(&o.given);
    arena_free(&arena);
}

bool conn_login_nobody(struct conn *c)
{
    struct auth_request nobody = {.type = c->auth.type};
    if (conn_maps(c) || auth_check(c->listener->auth, &nobody) != AUTH_OK) return false;
    if (c->account != NULL && c->account != nobody.identity.account) conn_subs_clear(c);
    c->account = nobody.identity.account;
    set_rights(c, &nobody.identity);
    conn_expiry_arm(c);
    return true;
}

void conn_login_implied(struct conn *c)
{
    struct auth_request nobody = {.type = c->auth.type};
    if (c->state != CONN_NEW || c->account == NULL || c->account->max_conns < 0) return;
    if (auth_check(c->listener->auth, &nobody) != AUTH_OK) return;
    c->auth.identity = nobody.identity;
    conn_admit(c, false);
}

/* Checks a connection that has sent no CONNECT. */
static void conn_nobody_again(struct conn *c)
{
    if (c->limits.auth_pending) return; /* It has no rights to lose. */
    if (conn_login_nobody(c)) {
        conn_subs_recheck(c);
    } else {
        conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_REVOKED);
    }
}

/* Would the port still accept this connection? sock_tls_recheck covers the certificate. */
static bool conn_port_allows(struct conn *c)
{
    const struct broker_options *o = c->listener->o.broker;
    bool plain_too = o->allow_non_tls && !c->websocket && c->kind == NULL;
    c->tls = c->websocket ? o->websocket.tls : c->kind != NULL ? o->leaf.tls : o->tls;
    if (c->tls != NULL && c->tls_version == NULL && !plain_too) {
        conn_end(c, PROTO_TLS_REQUIRED, CLOSE_REVOKED);
        return false;
    }
    if (c->cookies == NULL || c->cookies->origin[0] == '\0') return true;
    const struct ws_request request = {.origin = text_of(c->cookies->origin),
                                       .host = text_of(c->cookies->host)};
    if (ws_http_origin_allowed(&request, &o->websocket)) return true;
    conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_REVOKED);
    return false;
}

/* Computes the connection's rights under the new config. False: it has to log in again. */
static bool conn_identity_again(struct conn *c, struct auth_identity *who)
{
    *who = c->identity;
    if (!conn_maps(c) || c->identity.method == AUTH_CALLOUT) {
        return c->identity.method != AUTH_CERTIFICATE &&
               auth_again(c->listener->auth, text_of(c->user), &c->identity, who);
    }
    struct auth_request mapped = {.type = c->auth.type};
    if (!conn_map(c, &mapped) || mapped.identity.account != c->account) return false;
    if (mapped.identity.secret != 0 && mapped.identity.secret != c->identity.secret) return false;
    if (auth_delegate(c->listener->auth, &mapped, AUTH_OK) != AUTH_OK) return false;
    *who = mapped.identity;
    text_keep(&c->user, text_of(who->user->name));
    return true;
}

/* The password isn't known any more: who was let in stays as long as the user is there. */
void conn_login_again(struct conn *c)
{
    /* A rate limit may have been raised. */
    if (wheel_pending(&c->share.rate)) wheel_start_in(c->listener->wheel, &c->share.rate, 0);
    struct auth_identity who;
    if (c->state >= CONN_ENDING || c->state == CONN_TLS || c->dialled) return;
    if (c->denied) { /* its user's name is only what it claimed last */
        conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_AUTH_VIOLATION);
        return;
    }
    if (!conn_port_allows(c)) return;
    if (auth_pending(&c->auth) && conn_maps(c) && c->auth.identity.method != AUTH_CERTIFICATE)
        c->auth.unknown = true;
    if (auth_pending(&c->auth)) auth_pending_again(c->listener->auth, text_of(c->user), &c->auth);
    if (!c->connected) {
        conn_nobody_again(c);
        return;
    }
    if (!conn_identity_again(c, &who)) {
        conn_end(c, who.claims != NULL ? PROTO_USER_REVOKED : PROTO_AUTH_VIOLATION,
                 CLOSE_REVOKED);
        return;
    }
    conn_become(c, &who);
    conn_subs_recheck(c);
    if (c->kind != NULL) c->kind->admitted(c);
}
