#include "store/state/stream/account_jwt.h"

#include <stdlib.h>

#include "store/state/common/state_lookup.h"

static bool is_order(struct text token)
{
    return text_starts(token, TEXT(ACCOUNT_JWT_ORDER));
}

static bool describe(const struct account *a, struct account_jwt *out)
{
    if (a == NULL || a->jwt.at == NULL) return false;
    size_t mark = strlen(ACCOUNT_JWT_ORDER);
    *out = (struct account_jwt){
        .account = a->name, .token = a->jwt, .order = TEXT(""), .issued_s = a->jwt_issued_s};
    if (is_order(a->jwt)) {
        out->token = TEXT("");
        out->order = (struct text){a->jwt.at + mark, a->jwt.bytes - mark};
    }
    return true;
}

bool account_jwt_get(const struct state *s, struct text account, struct account_jwt *out)
{
    return describe(state_account(s, account), out);
}

bool account_jwt_next(const struct state *s, size_t *at, struct account_jwt *out)
{
    for (const struct account *a; (a = map_next(&s->accounts, at)) != NULL;) {
        if (describe(a, out)) return true;
    }
    return false;
}

bool account_jwt_fits(const struct state *s, struct text account, struct text token)
{
    const struct account *a = state_account(s, account);
    /* Orders must leave space for the JWTs of living accounts. */
    uint64_t most = is_order(token) ? ACCOUNT_JWT_BYTES_MAX / 2 : ACCOUNT_JWT_BYTES_MAX;
    return s->jwt_bytes - (a != NULL ? a->jwt.bytes : 0) + token.bytes <= most;
}

void account_jwt_set(struct state *s, const struct account_jwt *jwt)
{
    struct account *a = state_account(s, jwt->account);
    s->jwt_bytes = s->jwt_bytes - a->jwt.bytes + jwt->token.bytes;
    free((char *)(uintptr_t)a->jwt.at);
    a->jwt = (struct text){.at = text_dup(jwt->token), .bytes = jwt->token.bytes};
    a->jwt_issued_s = jwt->issued_s;
}

void account_jwt_apply(struct apply *a, struct command_account_jwt *c)
{
    struct state *s = a->state;
    struct account_jwt old = {0};
    struct account_jwt jwt = {.account = c->account, .token = c->token, .issued_s = c->issued_s};
    bool known = account_jwt_get(s, c->account, &old);
    bool deletes = c->token.bytes == 0 || is_order(c->token);
    if (known && (c->issued_s < old.issued_s || (c->only_newer && c->issued_s == old.issued_s)))
        return;
    if (deletes && !known && !c->restored) return;
    if (!account_jwt_fits(s, c->account, c->token)) {
        if (!deletes) return;
        jwt.token = TEXT("");
    }
    if (deletes && !c->restored) {
        jwt.issued_s = old.issued_s; /* So that a push of the same JWT undoes the deletion. */
    } else if (!deletes || !known) {
        struct command_account_limits limits = {.account = c->account, .limits = c->limits};
        storage_limits_apply_account(a, &limits);
    }
    account_jwt_set(s, &jwt);
    struct account *account = state_account(s, c->account);
    account->jwt_changed = true;
    apply_dirty_account(s, account);
    a->result.count = 1;
    WATCH(s, account_jwt, c->account);
}
