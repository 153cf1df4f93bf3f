/* key_source.h - reads an issuer's keys from a file, or fetches them over HTTPS.
 * Source: OpenID Connect Discovery 1.0. Thread: any; the calls block. */
#pragma once

#include "broker/auth/issuers/https_get.h"
#include "broker/auth/issuers/jws.h"
#include "broker/core/login_options.h"
#include "store/base/arena.h"

/* Returns the keys and their *json; or NULL and *why. Both texts are in the arena. A keys file
 * needs no `patience`. */
struct jws_keys *key_source_read(const struct issuer_options *o,
                                 const struct https_get_patience *patience,
                                 struct arena *a,
                                 struct text *json,
                                 const char **why);
/* Returns the token in a file without the blanks around it, or an empty text. */
struct text key_source_token(const char *path, struct arena *a);
