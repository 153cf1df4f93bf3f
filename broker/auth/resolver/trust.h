/* trust.h - which account JWTs a node accepts: those that an operator of its config has signed.
 * Thread: any. */
#pragma once

#include "broker/auth/claims.h"
#include "broker/core/login_options.h"

/* Returns whether a trusted operator key signed the JWT. *strict: that operator demands signing
 * keys. */
bool trust_signer(const struct resolver_options *o, const struct jwt *jwt, bool *strict);
/* Returns whether resolver_pinned_accounts admits the account. The system account is always pinned.
 */
bool trust_is_pinned(const struct resolver_options *o, const char *account);
/* As claims_account_open, and with E_DENIED for a signer that is not trusted. */
NODISCARD int trust_open_account(const struct resolver_options *o,
                                 struct text token,
                                 struct claims_account **out,
                                 const char **why);
