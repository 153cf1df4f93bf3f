/* nkey.h - public nkeys: ed25519 keys in base32 with a letter that says whose they are, and
 * signatures by them.
 *
 * Text: base32 (RFC 4648, without padding) of one byte for the kind, 32 of the key and a CRC-16
 * (XMODEM, low byte first) over those 33: always 56 characters. Only the tools handle seeds.
 * Source: NATS nkeys; RFC 8032. Thread: any. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "store/base/slice.h"

#define NKEY_TEXT_BYTES 56
#define NKEY_KEY_BYTES 32
#define NKEY_SIGNATURE_BYTES 64
#define NKEY_NONCE_BYTES 11 /* random; 15 characters in base64 */

struct nkey {
    char kind; /* its first letter: O operator, A account, U user, N server, C cluster, X curve */
    uint8_t key[NKEY_KEY_BYTES];
};

/* False: not a public key, or damaged. */
bool nkey_decode(struct text text, struct nkey *out);
/* Writes NKEY_TEXT_BYTES characters and a NUL. */
void nkey_encode(const struct nkey *k, char *out);
/* signature: base64 as base64_decode takes it. */
bool nkey_verify(const struct nkey *k, struct text message, struct text signature);
/* Signs with a private key of NKEY_KEY_BYTES, and sets k->key to its public half. */
bool nkey_sign_raw(const uint8_t *seed, struct text message, struct nkey *k, uint8_t *signature);
/* Signs with a user's seed, and sets *k to the public key. Returns false for any other text. */
bool nkey_sign(struct text seed, struct text message, struct nkey *k, uint8_t *signature);
