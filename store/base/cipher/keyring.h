/* keyring.h - a node's data keys, in a file that the operator's key wraps.
 *
 *   key   prev_key   the file opens with   a start does this
 *   yes   any        (there is none)       creates it with a new data key
 *   yes   any        key                   nothing
 *   yes   yes        prev_key              adds a data key, and wraps the file with `key`
 *   no    yes        prev_key              switches encryption off for new data
 *   any   any        neither               fails with E_KEY, and changes nothing
 *
 * The node then rewrites its older data (cmd/node/node_rewrite.h) and calls keyring_finish.
 * Versions before 0.3.0 refuse a folder that holds the file, so they never take ciphertext for
 * corruption. Every call blocks, and logs why it failed. Thread: one at a time. */
#pragma once

#include "store/base/cipher/cipher.h"
#include "store/base/env.h"

#define KEYRING_NAME "keys"

struct keyring_secrets {
    const char *key, *prev_key; /* NULL: not given. */
    uint8_t cost;               /* For tests: the logarithm of scrypt's N. 0: the default. */
};

struct keyring {
    struct env *env;
    struct cipher_keys keys;
    struct cipher_keys wrapping; /* One key, stretched from the operator's. */
    uint8_t salt[CIPHER_SALT_BYTES];
    uint8_t cost;
};

/* Reads the key file in `dir`, if there is one, and gives its keys to `env`. Changes no file.
 * Errors: E_KEY, E_VERSION, and those of env.h. */
NODISCARD int
keyring_read(struct keyring *k, struct env *env, const char *dir, const struct keyring_secrets *s);
/* Reads the file and acts as the table says. `has_data`: the folder already holds a store. */
NODISCARD int keyring_open(struct keyring *k,
                           struct env *env,
                           const char *dir,
                           const struct keyring_secrets *s,
                           bool has_data);
/* Takes the keys from `env` and wipes them. Harmless on a zeroed struct. */
void keyring_close(struct keyring *k);
/* Drops all but the current key from the file, or deletes it if encryption is off. */
NODISCARD int keyring_finish(const struct keyring *k, const char *dir);
/* Writes the key file into the folder of a backup. Logs nothing. */
NODISCARD int keyring_export(const struct keyring *k, const char *dir);
/* Returns true if an entry of the store's folder belongs to the key file. */
bool keyring_knows(const char *name);
/* Returns true for a key of only line ends. Such a key still opens a store that was encrypted with
 * it, but it is refused for a new store. */
bool keyring_is_blank(const char *secret);
