/* jws.h - signed tokens of OpenID Connect, and the key sets that verify them.
 *
 * A key's type and curve, and its `alg` if it has one, decide which algorithms it verifies. A
 * token's header only selects among these; addresses and keys in it are ignored.
 * Source: RFC 7515, 7517, 7518, 7519 and 8037. Thread: any. */
#pragma once

#include <jansson.h>

#include "store/base/text.h"
#include "store/base/units.h"

#define JWS_BYTES_MAX KIB(16)
#define JWS_KEYS_MAX 64
#define JWS_KEY_SET_BYTES_MAX KIB(256)

struct jws {
    json_t *header, *claims; /* Nothing in them counts before jws_verify has passed. */
    struct text covered, signature;
};
struct jws_keys;

/* Returns false if the text is no token. *out borrows the text, and must be closed in any case. */
bool jws_open(struct text token, struct jws *out);
void jws_close(struct jws *t);
/* Returns a member of an object if it is a string, or else an empty text. */
struct text jws_string(const json_t *object, const char *name);

/* Decodes a JWK set, and skips the keys that it cannot use. Returns NULL if the text is no JWK set.
 * A set without keys is valid: its issuer has withdrawn all of them. */
struct jws_keys *jws_keys_new(struct text json);
size_t jws_keys_count(const struct jws_keys *keys);
/* Accepts NULL. */
void jws_keys_free(struct jws_keys *keys);

enum jws_result { JWS_GOOD, JWS_BAD, JWS_UNKNOWN_KEY };
/* keys may be NULL. */
enum jws_result jws_verify(const struct jws *t, const struct jws_keys *keys);
