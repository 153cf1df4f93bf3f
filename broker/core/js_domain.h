/* js_domain.h - the two spellings of a JetStream request.
 *
 * JetStream executes `$JS.<own domain>.API.X` as `$JS.API.X`, or as X if X is a subject of a bucket
 * (`$KV.` or `$OBJ.`). `domain` is that of the JetStream which serves the account, NULL if it has
 * none, or JS_DOMAIN_UNKNOWN, which stands for every domain. */
#pragma once

#include "broker/account/account.h"
#include "broker/account/permissions.h"
#include "store/base/limits.h"

#define JS_DOMAIN_UNKNOWN "*"
#define JS_DOMAIN_SUBJECT_BYTES                                                                    \
    (LIMIT_CONTROL_LINE_BYTES / 8) /* JetStream ignores a longer one.                              \
                                    */

/* Writes the spelling without the domain to `room`, which has JS_DOMAIN_SUBJECT_BYTES, and returns
 * it. Returns an empty text if the subject is no request to this domain. */
struct text js_domain_remove(const char *domain, struct text subject, char *room);
/* Returns true if the subject has no domain, and a publish deny that names the domain covers its
 * other spelling. With `any`, a deny that has `*` in place of the domain counts too. */
bool js_domain_denied(const struct permissions *p,
                      const char *domain,
                      struct text subject,
                      bool any);
/* Returns true if a publish deny covers a subject that matches the filter, in either spelling. */
bool js_domain_denies_some(const struct permissions *p,
                           const char *domain,
                           struct text filter,
                           bool any);
/* Returns the domain of the account's JetStream. `own` is this server's. */
static inline const char *js_domain_of(const struct account *a, const char *own)
{
    return a->js_remote_domain[0] != '\0' ? a->js_remote_domain : own;
}
