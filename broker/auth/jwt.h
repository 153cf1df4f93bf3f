/* jwt.h - a NATS JWT: three parts in base64, signed by the nkey that its `iss` names. Whether that
 * key may say so is for others to judge (claims.h). Bounded in size; nothing of it counts before
 * its signature does. Version 1 is read, too: its
 * signature covers the claims alone. Source: NATS JWT versions 1 (`alg` ed25519) and 2
 * (ed25519-nkey). Thread: any. */
#pragma once

#include <stdint.h>

#include "broker/account/nkey.h"
#include "broker/auth/claims_table.h"
#include "store/base/arena.h"
#include "store/base/units.h"

#define JWT_BYTES_MAX MIB(1) /* an account's grows with its exports and imports */

struct jwt {
    struct arena arena; /* what the texts lie in */
    struct nkey issuer, subject;
    struct text issuer_text, subject_text, name, audience;
    struct text type;                          /* version 1 alone: whose it is */
    bool old;                                  /* version 1 */
    int64_t issued_s, expires_s, not_before_s; /* since 1970; 0: not given */
    struct text nats;                          /* the member of that name, as JSON */
    struct text claims;                        /* The whole payload, as JSON. */
    struct text issuer_account;                /* Version 1 has it here, not in `nats`. */
    struct claims_unused unused;               /* Set by claims_table_check. */
};

/* Decodes and verifies. E_MALFORMED, E_DENIED (the signature); *why says it. Close it in any case.
 */
NODISCARD int jwt_open(struct text token, struct jwt *out, const char **why);
void jwt_close(struct jwt *j);
/* Is it of this type? In version 2 `nats` says so, which is the caller's to decode. False as well:
 * of another version than 1 and 2. */
bool jwt_is(const struct jwt *j, const char *type, struct text nats_type, int64_t nats_version);
/* The token inside the armour of a file (-----BEGIN NATS ... JWT-----), or all of it without blanks
 * around. */
struct text jwt_bare(struct text file);
