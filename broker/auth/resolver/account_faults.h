/* account_faults.h - what nats-server refuses in an account's JWT, and earlier releases accepted.
 *
 * A push with such a fault is refused. A JWT that is stored or configured already stays in use,
 * with a warning. Thread: any. */
#pragma once

#include "broker/auth/claims.h"

/* Returns the first fault, or NULL. */
const char *account_faults_find(const struct claims_account *c);
/* Returns a fault if the account has more storage than the server. -1 is no limit. */
const char *
account_faults_storage(const struct claims_account *c, int64_t memory_bytes, int64_t file_bytes);
