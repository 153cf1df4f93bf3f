/* conf_operator.h - operator mode: accounts that come from JWTs in the file (conf_resolver.h),
 * signed by operators whom the file names. */
#pragma once

#include "broker/account/account.h"
#include "cmd/conf/conf_value.h"

bool conf_operator_mode(const struct conf *c);
/* Decodes all JWTs and verifies who signed them; what they say lives in the conf from then on. */
void conf_operator_check(struct conf *c);
void conf_operator_free(struct conf *c);
/* Accounts with their claims. */
void conf_operator_accounts(const struct conf *c, struct accounts *accounts);
/* Their limits, exports and imports, once all accounts are there; memory as in conf_links_apply. */
void conf_operator_links(const struct conf *c, struct arena *arena, struct accounts *accounts);
