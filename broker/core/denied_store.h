/* denied_store.h - keeps a user from writing to a stream or bucket by way of the server's answers.
 *
 * A reply subject or a deliver subject makes the server publish there. A user may name one that it
 * is denied, since deny lists often keep clients from forging deliveries. It may not if a stream
 * would store what is sent there. Thread: loop. */
#pragma once

#include "broker/account/permissions.h"
#include "broker/core/router.h"

/* Returns true if `rights` deny the subject and a stream or an imported service has it. `rights`
 * may be NULL, and `domain` is as in js_domain.h. */
bool denied_store(struct router *r,
                  struct account *a,
                  const struct permissions *rights,
                  const char *domain,
                  struct text subject);
