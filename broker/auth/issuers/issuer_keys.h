/* issuer_keys.h - the last good keys of each configured issuer. A worker for each issuer reads them
 * at the start, at a reload, at intervals, and when a token names an unknown key. Thread: loop. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/auth/issuers/jws.h"
#include "broker/core/login_options.h"

/* So long a withdrawn key may still be accepted. */
#define ISSUER_KEYS_REFRESH_NS (900 * NS_PER_S)
#define ISSUER_KEYS_RETRY_NS (10 * NS_PER_S)
#define ISSUER_KEYS_DEMAND_NS (60 * NS_PER_S) /* Between reads that a token has caused. */

/* Follows the options after a start or a reload. */
void issuer_keys_reload(struct auth *a);
void issuer_keys_close(struct auth *a);
/* Returns NULL if no keys have been read yet. */
const struct jws_keys *issuer_keys_get(struct auth *a, const struct issuer_options *o);
/* Lets the login wait for new keys. Returns false if none will be read soon. */
bool issuer_keys_await(struct auth *a, const struct issuer_options *o, struct auth_request *r);
