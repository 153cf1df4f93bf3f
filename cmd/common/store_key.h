/* store_key.h - gets the operator's key for a store into the process, and keeps it there. */
#pragma once

#include "store/base/cipher/keyring.h"

#define STORE_KEY_BYTES_MAX 4096

/* Reads a key from a file, without the line ends after it. Returns NULL, or what is wrong. */
const char *store_key_read(const char *path, char out[STORE_KEY_BYTES_MAX + 1]);
/* Turns off core dumps, and tracing by unprivileged processes. Keys are in the config, in the
 * environment and in OpenSSL's memory, so leaving out single pages would not do. */
void store_key_hide(void);
/* Calls store_key_hide if the environment holds a key, whether or not this command uses it. */
void store_key_hide_variables(void);
/* Returns true if a variable gives a current key, or names its file. */
bool store_key_in_environment(void);
/* For tools: as keyring_read, with the key from `key_file` or, if that is NULL, from the variables
 * of `gannet server`. */
NODISCARD int
store_key_unlock(struct keyring *k, struct env *env, const char *dir, const char *key_file);
/* Returns true if a variable gives a previous key, or names its file. */
bool store_key_has_previous(void);
/* As store_key_unlock, but without the previous key. */
NODISCARD int
store_key_unlock_current(struct keyring *k, struct env *env, const char *dir, const char *key_file);
/* As store_key_unlock with keyring_open, for a tool that encrypts files of its own. */
NODISCARD int
store_key_create(struct keyring *k, struct env *env, const char *dir, const char *key_file);
