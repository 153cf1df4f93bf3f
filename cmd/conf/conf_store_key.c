/* conf_store_key.c - see conf_store_key.h. No message here may quote a key. */
#include "cmd/conf/conf_store_key.h"

#include <string.h>

#include "cmd/common/store_key.h"
#include "store/base/cipher/keyring.h"

static void finish_key(struct conf *c, const char *name, const char *file, const char **key)
{
    char buffer[STORE_KEY_BYTES_MAX + 1];
    if (*key != NULL) {
        store_key_hide();
        /* An unset variable must not switch encryption off. */
        if (**key == '\0') conf_value_error(c, NULL, "jetstream.%s is empty", name);
        if (file != NULL)
            conf_value_error(c, NULL, "jetstream.%s and %s_file exclude each other", name, name);
        return;
    }
    if (file == NULL) return;
    const char *wrong = store_key_read(file, buffer);
    if (wrong == NULL) {
        *key = arena_string(&c->arena, text_of(buffer));
    } else {
        conf_value_error(c, NULL, "jetstream.%s_file: cannot use \"%s\": %s", name, file, wrong);
    }
    explicit_bzero(buffer, sizeof buffer);
}

void conf_store_key_finish(struct conf *c)
{
    const char *cipher = c->jetstream.cipher;
    finish_key(c, "key", c->jetstream.key_file, &c->node.secrets.key);
    finish_key(c, "prev_key", c->jetstream.prev_key_file, &c->node.secrets.prev_key);
    if (cipher != NULL && !conf_text_among(cipher, "aes|chacha|chachapoly"))
        conf_value_error(c, NULL, "jetstream.cipher must be aes, chacha or chachapoly");
    if (c->node.secrets.key != NULL && keyring_is_blank(c->node.secrets.key))
        conf_value_warn(c, NULL, "jetstream.key has only line ends, so it protects nothing");
    if (c->node.secrets.key == NULL && c->node.secrets.prev_key != NULL)
        conf_value_warn(c, NULL,
                        "jetstream.prev_key without jetstream.key switches encryption off");
    if (c->node.secrets.key == NULL && store_key_in_environment())
        conf_value_warn(c, NULL,
                        "the store is not encrypted: only `gannet server` and the tools read "
                        "GANNET_STORE_KEY and GANNET_STORE_KEY_FILE. Set jetstream.key_file");
    if (c->node.secrets.key != NULL && c->cluster.listen.port != 0 && !c->cluster.tls.given)
        conf_value_warn(c, NULL,
                        "the store is encrypted, but messages and checkpoints cross the routes "
                        "unencrypted. Set cluster.tls");
}
