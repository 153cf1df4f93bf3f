/* store_key.c - see store_key.h. */
#include "cmd/common/store_key.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "cmd/common/variable.h"
#include "store/base/err.h"
#include "store/base/file.h"

const char *store_key_read(const char *path, char out[STORE_KEY_BYTES_MAX + 1])
{
    store_key_hide();
    ptrdiff_t bytes = file_read_external(path, out, STORE_KEY_BYTES_MAX + 1);
    if (bytes < 0) return strerror(errno);
    if (bytes > STORE_KEY_BYTES_MAX) return "it is larger than 4 KiB";
    while (bytes > 0 && (out[bytes - 1] == '\n' || out[bytes - 1] == '\r')) {
        bytes--;
    }
    out[bytes] = '\0';
    if (strlen(out) != (size_t)bytes) return "it holds a zero byte; a key is text, such as base64";
    return bytes == 0 ? "it is empty" : NULL;
}

void store_key_hide(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0);
}

void store_key_hide_variables(void)
{
    if (variable_value("GANNET_STORE_KEY") != NULL ||
        variable_value("GANNET_STORE_PREV_KEY") != NULL)
        store_key_hide();
}

bool store_key_in_environment(void)
{
    return variable_value("GANNET_STORE_KEY") != NULL ||
           variable_value("GANNET_STORE_KEY_FILE") != NULL;
}

/* Replaces *key with the content of the file, unless `path` is NULL. */
static int take_file(const char *path, char buffer[STORE_KEY_BYTES_MAX + 1], const char **key)
{
    if (path == NULL) return 0;
    const char *wrong = store_key_read(path, buffer);
    if (wrong != NULL) (void)fprintf(stderr, "gannet: cannot use key file %s: %s\n", path, wrong);
    *key = buffer;
    return wrong == NULL ? 0 : E_KEY;
}

bool store_key_has_previous(void)
{
    return variable_value("GANNET_STORE_PREV_KEY") != NULL ||
           variable_value("GANNET_STORE_PREV_KEY_FILE") != NULL;
}

enum unlocking { UNLOCK_READ, UNLOCK_CURRENT, UNLOCK_CREATE };

static int unlock(struct keyring *k,
                  struct env *env,
                  const char *dir,
                  const char *key_file,
                  enum unlocking how)
{
    char key[STORE_KEY_BYTES_MAX + 1];
    char prev_key[STORE_KEY_BYTES_MAX + 1];
    struct keyring_secrets s = {.key = variable_value("GANNET_STORE_KEY"),
                                .prev_key = variable_value("GANNET_STORE_PREV_KEY")};
    int rc = take_file(key_file != NULL ? key_file : variable_value("GANNET_STORE_KEY_FILE"), key,
                       &s.key);
    if (rc == 0)
        rc = take_file(variable_value("GANNET_STORE_PREV_KEY_FILE"), prev_key, &s.prev_key);
    if (how == UNLOCK_CURRENT) s.prev_key = NULL;
    if (rc == 0)
        rc = how == UNLOCK_CREATE ? keyring_open(k, env, dir, &s, false)
                                  : keyring_read(k, env, dir, &s);
    explicit_bzero(key, sizeof key);
    explicit_bzero(prev_key, sizeof prev_key);
    return rc;
}

int store_key_unlock(struct keyring *k, struct env *env, const char *dir, const char *key_file)
{
    return unlock(k, env, dir, key_file, UNLOCK_READ);
}

int store_key_unlock_current(struct keyring *k,
                             struct env *env,
                             const char *dir,
                             const char *key_file)
{
    return unlock(k, env, dir, key_file, UNLOCK_CURRENT);
}

int store_key_create(struct keyring *k, struct env *env, const char *dir, const char *key_file)
{
    return unlock(k, env, dir, key_file, UNLOCK_CREATE);
}
