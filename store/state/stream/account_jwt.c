#include "store/state/stream/account_jwt.h"

#include <stdlib.h>

#include "store/state/common/state_lookup.h"

static bool describe(const struct account *a, struct account_jwt *out)
{
    if (a == NULL || a->jwt.at == NULL) return false;
    *out = (struct account_jwt){.account = a->name, .token = a->jwt, .issued_s = a->jwt_issued_s};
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
    struct account_jwt old = {0};
    (void)account_jwt_get(s, account, &old);
    return s->jwt_bytes - old.token.bytes + token.bytes <= ACCOUNT_JWT_BYTES_MAX;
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
    bool known = account_jwt_get(s, c->account, &old), deletes = c->token.bytes == 0;
    if (known && (c->issued_s < old.issued_s || (c->only_newer && c->issued_s == old.issued_s)))
        return;
    if ((deletes && !known && !c->restored) || !account_jwt_fits(s, c->account, c->token)) return;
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
