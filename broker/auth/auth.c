#include "broker/auth/auth.h"

#include <stdlib.h>

#include "broker/auth/auth_impl.h"
#include "broker/auth/auth_wait.h"
#include "cluster/net/tls_conf.h"
#include "cluster/net/tls_names.h"
#include "store/base/base64.h"

void auth_wipe(const struct auth_credentials *given)
{
    const struct text secrets[] = {given->password, given->token, given->jwt};
    for (const struct text *t = secrets; t < ARRAY_END(secrets); t++) {
        if (t->at != NULL) explicit_bzero((char *)(uintptr_t)t->at, t->bytes);
    }
}

bool auth_required(const struct auth *a)
{
    return a->o->auth_required || a->o->user_count != 0 || a->o->token != NULL;
}

uint64_t auth_timeout_ns(const struct auth *a, const struct auth_request *r)
{
    if (auth_is_link(r->type)) return a->o->leaf.auth_timeout_ns;
    bool own = r->type == CLAIMS_WEBSOCKET && a->o->websocket.auth_timeout_ns != 0;
    return own ? a->o->websocket.auth_timeout_ns : a->o->auth_timeout_ns;
}

bool auth_websocket_overrides(const struct auth *a)
{
    return a->o->websocket.user != NULL || a->o->websocket.token != NULL;
}

static const char *websocket_secret(const struct broker_websocket *w)
{
    return w->token != NULL ? w->token : w->password != NULL ? w->password : "";
}

static bool is_nkey(const struct broker_user *u)
{
    return u->nkey != NULL;
}

bool auth_signs(const struct auth *a)
{
    if (a->o->operator_mode || a->o->callout.issuer != NULL) return true;
    for (size_t i = 0; i < a->o->user_count; i++) {
        if (is_nkey(&a->o->users[i])) return true;
    }
    return false;
}

void auth_nonce(struct auth *a, char *out)
{
    uint8_t bytes[NKEY_NONCE_BYTES];
    uint64_t bits = 0;
    static_assert((NKEY_NONCE_BYTES * 8 + 5) / 6 < AUTH_NONCE_ROOM, "with its NUL");
    for (size_t i = 0; i < sizeof bytes; i++) {
        if (i % 4 == 0) bits = env_random(a->env);
        bytes[i] = (uint8_t)(bits >> i % 4 * 8);
    }
    base64_encode_url(bytes, sizeof bytes, out);
}

/* Do the users of leafnodes.authorization replace all other logins for this type of connection? */
bool auth_leaf_overrides(const struct auth *a, unsigned type)
{
    return auth_is_link(type) && a->o->leaf.user_count != 0;
}

static const struct broker_user *users_for(const struct auth *a, unsigned type, size_t *count)
{
    *count = auth_leaf_overrides(a, type) ? a->o->leaf.user_count : a->o->user_count;
    return auth_leaf_overrides(a, type) ? a->o->leaf.users : a->o->users;
}

static const struct broker_user *
user_find(const struct auth *a, unsigned type, struct text name, bool nkey)
{
    size_t count;
    const struct broker_user *users = users_for(a, type, &count);
    for (size_t i = 0; i < count; i++) {
        const struct broker_user *u = &users[i];
        if (is_nkey(u) == nkey && text_equal(text_of(nkey ? u->nkey : u->name), name)) return u;
    }
    return NULL;
}

static bool looks_secret(struct text name)
{
    size_t dots = 0, base32 = 0;
    if (name.bytes < NKEY_TEXT_BYTES) return false;
    for (size_t i = 0; i < name.bytes; i++) {
        char c = name.at[i];
        dots += c == '.';
        base32 += base32 == i && ((c >= 'A' && c <= 'Z') || (c >= '2' && c <= '7'));
    }
    bool seed = name.at[0] == 'S' && base32 >= NKEY_TEXT_BYTES;
    return seed || (dots >= 2 && memmem(name.at, name.bytes, "eyJ", 3) != NULL); /* {" in base64 */
}

struct text auth_shown_name(const struct auth *a, unsigned type, const struct auth_credentials *given)
{
    struct text name = given->user.bytes != 0 ? given->user : given->nkey;
    /* A link sends the token in its URL both as the token and as the user. */
    bool secret = looks_secret(name) || text_equal(name, given->token) ||
                  text_equal(name, text_of(a->o->token)) ||
                  text_equal(name, text_of(a->o->websocket.token));
    bool hidden = name.bytes != 0 && secret && user_find(a, type, name, false) == NULL &&
                  !text_equal(name, text_of(a->o->websocket.user));
    return hidden ? TEXT(AUTH_HIDDEN_NAME) : name;
}

static void on_compared(struct password_check *c)
{
    struct auth_request *r = CONTAINER_OF(c, struct auth_request, check);
    r->done(r, c->same && !r->unknown ? AUTH_OK : AUTH_DENIED);
}

static enum auth_verdict
check_secret(struct auth *a, struct auth_request *r, const char *stored, struct text given)
{
    if (!password_is_hash(stored)) {
        return password_equal(stored, given) ? AUTH_OK : AUTH_DENIED;
    }
    if (given.at == NULL) return AUTH_DENIED;
    r->check.done = on_compared;
    password_queue_put(a->passwords, &r->check, stored, given,
                       text_of(r->given.host == NULL ? "" : r->given.host));
    return AUTH_PENDING;
}

bool auth_pending(const struct auth_request *r)
{
    return r->wait != NULL || password_queue_has(&r->check);
}

bool auth_cancel(struct auth_request *r)
{
    struct auth_wait *w = r->wait;
    if (w != NULL) {
        (void)auth_wait_end(w);
        w->cancelled(w);
    }
    return !auth_pending(r) || password_queue_take(&r->check);
}

static bool has_password(const struct broker_user *user)
{
    return user != NULL && user->password != NULL && user->password[0] != '\0';
}

static struct auth_identity
identity_of(const struct auth *a, const struct broker_user *user, enum auth_method method)
{
    struct account *account = a->o->no_auth_account;
    const char *secret = NULL;
    if (method == AUTH_USER && user != NULL) secret = user->password;
    if (method == AUTH_CERTIFICATE && has_password(user)) secret = user->password;
    if (method == AUTH_TOKEN) secret = a->o->token;
    if (method == AUTH_WEBSOCKET) secret = websocket_secret(&a->o->websocket);
    if (user != NULL && user->account != NULL) account = user->account;
    if (account == NULL) account = accounts_global(a->o->accounts);
    const struct permissions *permissions = user == NULL ? NULL : user->permissions;
    if (permissions == NULL && account == a->o->callout.account) permissions = a->beside_callout;
    return (struct auth_identity){
        .account = account,
        .method = method,
        .user = user,
        .permissions = permissions,
        .secret = secret == NULL ? 0 : map_hash(a->seed, text_of(secret)),
        .max_subs = -1,
        .max_payload = -1,
    };
}

/* Some users may connect in certain ways only. */
static bool type_allowed(const struct broker_user *user, unsigned type)
{
    return user->types == 0 || (user->types & (type == 0 ? CLAIMS_STANDARD : type)) != 0;
}

static enum auth_verdict type_verdict(struct auth_request *r, enum auth_verdict verdict)
{
    const struct broker_user *user = r->identity.user;
    r->identity.type = r->type;
    if (verdict == AUTH_DENIED || user == NULL || type_allowed(user, r->type)) return verdict;
    r->why = "connection type not allowed";
    return AUTH_DENIED;
}

/* Where certificates say who somebody is, a user without a password is known by nothing else: the
 * name alone must not do at another listener. */
static bool needs_certificate(const struct auth *a, const struct broker_user *user)
{
    const struct tls_conf *const all[] = {a->o->tls, a->o->websocket.tls, a->o->leaf.tls};
    bool maps = false;
    for (size_t i = 0; i < ARRAY_COUNT(all); i++)
        maps = maps || (all[i] != NULL && tls_conf_options(all[i])->verify_and_map);
    return maps && !has_password(user);
}

/* The same with token issuers, also for a user whose rule has been removed. */
static bool needs_token(const struct auth *a, const struct broker_user *user)
{
    return a->o->issuer_count != 0 && !has_password(user);
}

static enum auth_verdict check_user(struct auth *a, struct auth_request *r)
{
    const struct broker_user *user = user_find(a, r->type, r->given.user, false);
    r->identity = identity_of(a, user, AUTH_USER);
    if (type_verdict(r, AUTH_OK) == AUTH_DENIED) return AUTH_DENIED;
    if (user != NULL && needs_certificate(a, user)) {
        r->why = "the user needs a certificate";
        return AUTH_DENIED;
    }
    if (user != NULL && needs_token(a, user)) {
        r->why = "the user needs a token";
        return AUTH_DENIED;
    }
    /* Nobody is let in by somebody else's password, but the comparison takes its time. */
    r->unknown = user == NULL;
    size_t count;
    const char *stored = (user != NULL ? user : users_for(a, r->type, &count))->password;
    enum auth_verdict verdict = check_secret(a, r, stored == NULL ? "" : stored, r->given.password);
    return r->unknown && verdict == AUTH_OK ? AUTH_DENIED : verdict;
}

static enum auth_verdict check_nkey(struct auth *a, struct auth_request *r)
{
    const struct broker_user *user = user_find(a, r->type, r->given.nkey, true);
    struct nkey key;
    r->identity = identity_of(a, user, AUTH_NKEY);
    if (user == NULL || r->nonce == NULL || !nkey_decode(r->given.nkey, &key)) return AUTH_DENIED;
    r->why = "signature of the nonce is wrong";
    if (!nkey_verify(&key, text_of(r->nonce), r->given.signature)) return AUTH_DENIED;
    r->why = NULL;
    return type_verdict(r, AUTH_OK);
}

static enum auth_verdict check_websocket(struct auth *a, struct auth_request *r)
{
    const struct broker_websocket *w = &a->o->websocket;
    r->identity = identity_of(a, NULL, AUTH_WEBSOCKET);
    r->identity.type = r->type;
    if (w->token != NULL) return check_secret(a, r, w->token, r->given.token);
    if (!password_equal(w->user, r->given.user)) return AUTH_DENIED;
    return check_secret(a, r, websocket_secret(w), r->given.password);
}

/* Applies leafnodes.authorization.account to a link that is no user. */
static void place_leaf(const struct auth *a, struct auth_identity *who)
{
    if (auth_is_link(who->type) && who->user == NULL && a->o->leaf.account != NULL)
        who->account = a->o->leaf.account;
}

static bool shows_nothing(const struct auth_request *r)
{
    return r->given.user.bytes == 0 && r->given.token.bytes == 0 && r->given.nkey.bytes == 0 &&
           r->given.jwt.bytes == 0;
}

const struct broker_user *auth_claimed_user(const struct auth *a, const struct auth_request *r)
{
    const struct broker_user *anonymous = a->o->websocket.no_auth_user;
    if (r->type != CLAIMS_WEBSOCKET || anonymous == NULL) anonymous = a->o->no_auth_user;
    if (shows_nothing(r)) return anonymous;
    return r->given.nkey.bytes != 0 ? user_find(a, r->type, r->given.nkey, true)
                                    : user_find(a, r->type, r->given.user, false);
}

bool auth_is_delegated(const struct auth *a, unsigned type, const struct broker_user *user)
{
    if (auth_leaf_overrides(a, type)) return false;
    return a->o->callout.issuer != NULL && (user == NULL || !user->skips_callout);
}

enum auth_verdict
auth_log_in_as(struct auth *a, struct auth_request *r, const char *user, enum auth_method method)
{
    r->identity = identity_of(a, user_find(a, r->type, text_of(user), false), method);
    return r->identity.user == NULL ? AUTH_DENIED : type_verdict(r, AUTH_OK);
}

void auth_begin(const struct auth *a, struct auth_request *r)
{
    r->identity = identity_of(a, NULL, AUTH_NOBODY);
    r->unknown = r->unavailable = false;
    r->why = r->subject = NULL;
}

enum auth_verdict auth_check_leaf_user(struct auth *a, struct auth_request *r)
{
    return r->given.nkey.bytes != 0 ? check_nkey(a, r) : check_user(a, r);
}

enum auth_verdict auth_check_config(struct auth *a, struct auth_request *r)
{
    const struct broker_options *o = a->o;
    r->identity.type = r->type;
    if (r->type == CLAIMS_WEBSOCKET && auth_websocket_overrides(a)) return check_websocket(a, r);
    bool ws = r->type == CLAIMS_WEBSOCKET && o->websocket.no_auth_user != NULL;
    if (shows_nothing(r) && (ws || o->no_auth_user != NULL)) {
        r->identity = identity_of(a, ws ? o->websocket.no_auth_user : o->no_auth_user,
                                  ws ? AUTH_DEFAULT_WS : AUTH_DEFAULT);
        return type_verdict(r, AUTH_OK);
    }
    if (r->given.nkey.bytes != 0 && auth_signs(a)) return check_nkey(a, r);
    if (o->user_count != 0 && r->given.user.at != NULL) return check_user(a, r);
    if (o->token != NULL) {
        r->identity = identity_of(a, NULL, AUTH_TOKEN);
        r->identity.type = r->type;
        place_leaf(a, &r->identity);
        return r->given.token.at == NULL ? AUTH_DENIED
                                         : check_secret(a, r, o->token, r->given.token);
    }
    place_leaf(a, &r->identity);
    return auth_required(a) ? AUTH_DENIED : AUTH_OK;
}

/* ---- after a reload ---- */

static const struct broker_user *
user_again(const struct auth *a, unsigned type, struct text name, enum auth_method method)
{
    if (method == AUTH_DEFAULT) return a->o->no_auth_user;
    if (method == AUTH_DEFAULT_WS) return a->o->websocket.no_auth_user;
    if (method == AUTH_USER || method == AUTH_CERTIFICATE) return user_find(a, type, name, false);
    if (method == AUTH_NKEY) return user_find(a, type, name, true);
    return NULL;
}

/* A user whose subject has the certificate's order goes before one with another order. */
enum auth_verdict auth_check_name(struct auth *a, struct auth_request *r, const char *name)
{
    const struct broker_user *found = NULL;
    size_t count;
    const struct broker_user *users = users_for(a, r->type, &count);
    for (size_t i = 0; i < count; i++) {
        const struct broker_user *user = &users[i];
        if (is_nkey(user) || !type_allowed(user, r->type)) continue;
        if (strcmp(user->name, name) == 0 || tls_names_same_subject(user->name, name, false)) {
            found = user;
            break;
        }
        if (found == NULL && tls_names_same_subject(user->name, name, true)) found = user;
    }
    if (found == NULL) return AUTH_DENIED;
    r->unknown = false;
    r->why = NULL;
    r->identity = identity_of(a, found, AUTH_CERTIFICATE);
    return type_verdict(r, AUTH_OK);
}

enum auth_verdict auth_check_mapped(struct auth *a, struct auth_request *r)
{
    const struct broker_user *user = r->identity.user;
    return has_password(user) ? check_secret(a, r, user->password, r->given.password) : AUTH_OK;
}

static bool token_again(const struct auth *a,
                        const char *name,
                        const struct auth_identity *before,
                        struct auth_identity *now)
{
    const struct broker_user *user = name == NULL ? NULL : user_find(a, 0, text_of(name), false);
    if (user == NULL || auth_leaf_overrides(a, before->type)) return false;
    now->user = user;
    now->permissions = user->permissions;
    return user->account == before->account && type_allowed(user, before->type);
}

bool auth_identity_again(const struct auth *a,
                         struct text user,
                         const char *issuer_user,
                         const struct auth_identity *before,
                         struct auth_identity *now)
{
    *now = *before;
    if (before->method == AUTH_CALLOUT && auth_leaf_overrides(a, before->type)) return false;
    if (before->claims != NULL)
        return auth_jwt_again(a, before, now) && now->account == before->account;
    if (before->method == AUTH_ISSUER) return token_again(a, issuer_user, before, now);
    *now = identity_of(a, user_again(a, before->type, user, before->method), before->method);
    now->type = before->type;
    place_leaf(a, now);
    if (auth_leaf_overrides(a, now->type) && (now->user == NULL || now->method == AUTH_DEFAULT))
        return false;
    if (a->o->operator_mode || now->account != before->account) return false;
    if (auth_is_delegated(a, now->type, now->user)) return false;
    const struct broker_websocket *w = &a->o->websocket;
    bool overridden = before->type == CLAIMS_WEBSOCKET && auth_websocket_overrides(a);
    if (overridden != (before->method == AUTH_WEBSOCKET)) return false;
    switch (before->method) {
    case AUTH_WEBSOCKET:
        return now->secret == before->secret && (w->user == NULL || password_equal(w->user, user));
    case AUTH_NOBODY:
        return !auth_required(a);
    case AUTH_TOKEN:
        return a->o->token != NULL && now->secret == before->secret;
    case AUTH_DEFAULT:
        if (before->type == CLAIMS_WEBSOCKET && w->no_auth_user != NULL) return false;
        break;
    case AUTH_USER:
        if (now->user != NULL && (needs_certificate(a, now->user) || needs_token(a, now->user)))
            return false;
        break;
    default:
        break;
    }
    return now->user != NULL && now->secret == before->secret && type_allowed(now->user, now->type);
}
