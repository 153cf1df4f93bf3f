/* account_jwt.h - the account JWTs of the `full` resolver, as replicated state.
 *
 * Apply cannot know which operators a node trusts, so it treats a JWT as bytes and compares only
 * its time of issue. A deletion keeps that time.
 *
 * From LEVEL_RESTORE_DELETION on, a deletion may also keep the operator's signed request, with
 * which a restore proves it to another cluster. Commands and rows have ACCOUNT_JWT_ORDER and that
 * request in place of a token. Thread: loop. */
#pragma once

#include "store/state/state.h"

#define ACCOUNT_JWT_BYTES_MAX MIB(32) /* Of all JWTs together. */
#define ACCOUNT_JWT_AHEAD_S_MAX 600   /* A JWT from the future would block all pushes until then. */
#define ACCOUNT_JWT_CODE_OLDER 409    /* In the answer to a push that a newer JWT has overtaken. */
#define ACCOUNT_JWT_ORDER "-"         /* No JWT begins with it. */
/* Restores the deletion of the account that the subject names. The body has "issued", the deleted
 * JWT's time of issue, and "order". The answer is that of a deletion. */
#define ACCOUNT_JWT_RESTORE_SUBJECT(account) "$SYS.REQ.BACKUP." account ".DELETED"

/* All texts end in a NUL, and are valid until the next apply. */
struct account_jwt {
    struct text account, token; /* The token is empty after a deletion. */
    struct text order;          /* The request for that deletion; empty if it was not kept. */
    int64_t issued_s;
};

/* Returns false, and leaves *out alone, if the account never had a JWT. */
bool account_jwt_get(const struct state *s, struct text account, struct account_jwt *out);
/* Visits the JWTs and deletions in no useful order. *at starts at 0. */
bool account_jwt_next(const struct state *s, size_t *at, struct account_jwt *out);
/* Returns whether the total size would allow the token in place of the account's present one. */
bool account_jwt_fits(const struct state *s, struct text account, struct text token);

/* Sets the token, in a row's form, of an account that exists, as apply and the loading of its row
 * do. */
void account_jwt_set(struct state *s, const struct account_jwt *jwt);
