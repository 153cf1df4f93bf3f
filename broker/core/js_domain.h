/* js_domain.h - the two spellings of a JetStream request.
 *
 * JetStream executes `$JS.<own domain>.API.X` as `$JS.API.X`, or as X if X is a subject of a bucket
 * (`$KV.` or `$OBJ.`). `domain` is this cluster's, or NULL if it has none. */
#pragma once

#include "broker/account/permissions.h"
#include "store/base/limits.h"

#define JS_DOMAIN_SUBJECT_BYTES (LIMIT_CONTROL_LINE_BYTES / 8) /* JetStream ignores a longer one.  \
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
