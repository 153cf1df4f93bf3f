/* account_claims.h - gives accounts the limits, exports and imports that their JWTs state.
 * Thread: loop. */
#pragma once

#include "broker/account/account.h"
#include "broker/auth/claims.h"

void account_claims_limit(struct account *to, const struct claims_account *from);
/* Applies the `claims` of each account. One that has lost them loses JetStream and its links too.
 * Imports come from the arena. */
void account_claims_apply(struct accounts *accounts,
                          bool jetstream,
                          struct arena *arena,
                          int64_t now_s);
