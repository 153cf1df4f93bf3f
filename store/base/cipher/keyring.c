/* keyring.c - see keyring.h.
 *
 *   file      u32 magic "GNKY", u8 format (1), u8 cost, 16 bytes of salt, a sealed record
 *             (cipher.c) whose tag also covers those, u64 XXH3 of all the above
 *   record    u64 current key id, u8 1 if unencrypted data may be left, u8 count, then for each key
 *             u64 id and 32 bytes
 *
 * The checksum tells a corrupt file from a wrong key. There are two copies. The first is always
 * written first, and a key is used only when both are durable, so either copy opens all data. */
#include "store/base/cipher/keyring.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "store/base/cipher/cipher_file.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"
#include "store/base/reader.h"
#include "store/base/writer.h"

#define MAGIC 0x594b4e47u
#define FORMAT 1
#define HEAD_BYTES (6u + CIPHER_SALT_BYTES)
#define CHECK_BYTES 8u
#define FILE_BYTES_MIN (HEAD_BYTES + CIPHER_SEAL_BYTES + CHECK_BYTES)
#define FILE_BYTES_MAX 4096u
#define PATH_BYTES 4608
#define WRAPPING_ID 1
/* scrypt with N = 2^15 takes 32 MiB, which also the smallest node can spare at its start. */
#define COST 15
#define SCRYPT_R 8
#define SCRYPT_P 1

static const char *const copies[] = {KEYRING_NAME, KEYRING_NAME ".copy"};
static const char temporary[] = KEYRING_NAME ".new";

struct image {
    uint8_t at[FILE_BYTES_MAX];
    size_t bytes;
};

/* Line ends after a key don't count, whether it comes from a file, a variable or the config. */
static struct text without_line_ends(const char *secret)
{
    struct text t = text_of(secret);
    while (t.bytes > 1 && (t.at[t.bytes - 1] == '\n' || t.at[t.bytes - 1] == '\r'))
        t.bytes--;
    return t;
}

bool keyring_is_blank(const char *secret)
{
    return text_trim(text_of(secret), "\r\n").bytes == 0;
}

static void stretch(struct keyring *k, struct text secret)
{
    k->wrapping = (struct cipher_keys){.current = WRAPPING_ID, .count = 1, .at[0].id = WRAPPING_ID};
    if (EVP_PBE_scrypt(secret.at, secret.bytes, k->salt, sizeof k->salt, UINT64_C(1) << k->cost,
                       SCRYPT_R, SCRYPT_P, MIB(64), k->wrapping.at[0].bytes, CIPHER_KEY_BYTES) != 1)
        FATAL(EXIT_MEMORY, "OpenSSL cannot run scrypt on the store's key. Check the memory");
}

/* ---- reading ---- */

static int read_copy(struct env *env, const char *dir, const char *name, struct image *out)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    int rc = file_read(env, path, 0, out->at, sizeof out->at, &out->bytes);
    if (rc != 0) return rc;
    if (out->bytes < FILE_BYTES_MIN) return E_CORRUPT;
    struct reader r = reader_of(out->at + out->bytes - CHECK_BYTES, CHECK_BYTES);
    return reader_u64(&r) == XXH3_64bits(out->at, out->bytes - CHECK_BYTES) ? 0 : E_CORRUPT;
}

/* Reads the first intact copy. *both tells whether the other one equals it. */
static int read_image(struct env *env, const char *dir, struct image *out, bool *both)
{
    struct image second;
    int first_rc = read_copy(env, dir, copies[0], out);
    int second_rc = read_copy(env, dir, copies[1], &second);
    *both = first_rc == 0 && second_rc == 0 && out->bytes == second.bytes &&
            memcmp(out->at, second.at, second.bytes) == 0;
    if (first_rc == 0) return 0;
    if (second_rc == 0) *out = second;
    return second_rc == 0 || first_rc == E_NOTFOUND ? second_rc : first_rc;
}

static int decode_keys(struct reader r, struct cipher_keys *out)
{
    out->current = reader_u64(&r);
    out->clear_left = reader_u8(&r) != 0;
    size_t count = reader_u8(&r);
    if (count == 0 || count > CIPHER_KEYS_MAX) return E_VERSION;
    for (size_t i = 0; i < count; i++) {
        out->at[i].id = reader_u64(&r);
        const uint8_t *bytes = reader_bytes(&r, CIPHER_KEY_BYTES);
        if (r.bad) return E_VERSION;
        memcpy(out->at[i].bytes, bytes, CIPHER_KEY_BYTES);
    }
    out->count = count;
    return out->current == 0 || out->current == out->at[count - 1].id ? 0 : E_VERSION;
}

static int unwrap(struct keyring *k, struct image image, struct text secret)
{
    struct reader r = reader_of(image.at, HEAD_BYTES);
    bool known = reader_u32(&r) == MAGIC && reader_u8(&r) == FORMAT;
    k->cost = reader_u8(&r);
    if (!known || k->cost == 0 || k->cost > COST) return E_VERSION;
    if (secret.at == NULL) return E_KEY;
    memcpy(k->salt, r.at, sizeof k->salt);
    stretch(k, secret);
    uint8_t *record = image.at + HEAD_BYTES;
    size_t bytes = image.bytes - FILE_BYTES_MIN;
    if (cipher_open(&k->wrapping, image.at, HEAD_BYTES, record, bytes) != 0) return E_KEY;
    int rc = decode_keys(reader_of(record + CIPHER_SEAL_BYTES, bytes), &k->keys);
    explicit_bzero(&image, sizeof image);
    return rc;
}

/* Version 0.3.0 kept the line ends of a key that came from a variable or the config. */
static int unwrap_any_spelling(struct keyring *k, const struct image *image, const char *secret)
{
    struct text key = without_line_ends(secret);
    int rc = unwrap(k, *image, key);
    if (secret == NULL) return rc;
    const char *const ends[] = {secret + key.bytes, "\n", "\r\n"};
    for (size_t i = 0; rc == E_KEY && i < ARRAY_COUNT(ends); i++) {
        if (ends[i][0] == '\0' || (i != 0 && strcmp(ends[i], ends[0]) == 0)) continue;
        size_t bytes = key.bytes + strlen(ends[i]);
        char *spelt = check_alloc(bytes + 1);
        (void)snprintf(spelt, bytes + 1, "%.*s%s", (int)key.bytes, key.at, ends[i]);
        rc = unwrap(k, *image, text_of(spelt));
        explicit_bzero(spelt, bytes);
        free(spelt);
    }
    return rc;
}

struct probe {
    struct env *env;
    char dir[PATH_BYTES - 300];
    bool encrypted;
};

static void probe_file(void *ctx, const char *name)
{
    struct probe *p = ctx;
    char path[PATH_BYTES];
    uint64_t id = 0;
    if (strncmp(name, "MANIFEST-", strlen("MANIFEST-")) != 0) return;
    (void)snprintf(path, sizeof path, "%s/%s", p->dir, name);
    if (cipher_file_key_id(p->env, path, &id) == 0 && id != 0) p->encrypted = true;
}

/* Without this check, RocksDB would report a store that has lost its key file as corrupt. */
static bool state_is_encrypted(struct env *env, const char *dir)
{
    struct probe p = {.env = env};
    (void)snprintf(p.dir, sizeof p.dir, "%s/data", dir);
    (void)env->ops->dir_list(env, p.dir, probe_file, &p);
    return p.encrypted;
}

static int refuse(int rc, const char *dir, const struct keyring_secrets *s)
{
    if (rc == E_NOTFOUND || rc == E_CORRUPT) {
        LOG_CODE(ERR, LOG_STORE_KEY,
                 "The data in %s is encrypted, but its key files `keys` and `keys.copy` are "
                 "missing or corrupt. Nothing was changed. Put one back, or empty the folder",
                 dir);
        return E_KEY;
    }
    if (rc != E_KEY) {
        LOG_CODE(ERR, LOG_FILE_FAILED, "Cannot read %s/keys: %s", dir, err_text(rc));
        return rc;
    }
    LOG_CODE(ERR, LOG_STORE_KEY,
             "The data in %s is encrypted, and %s. Nothing was changed. Give the key that it was "
             "last used with",
             dir, s->key == NULL && s->prev_key == NULL ? "no key is given" : "the key is wrong");
    return E_KEY;
}

struct found {
    bool both;        /* The two copies are equal. */
    bool by_prev_key; /* `key` did not open the file. */
};

static int
load(struct keyring *k, const char *dir, const struct keyring_secrets *s, struct found *f)
{
    struct image image;
    int rc = read_image(k->env, dir, &image, &f->both);
    if (rc == E_NOTFOUND && !state_is_encrypted(k->env, dir)) return 0;
    if (rc == 0) rc = unwrap_any_spelling(k, &image, s->key);
    f->by_prev_key = rc == E_KEY;
    if (f->by_prev_key) rc = unwrap_any_spelling(k, &image, s->prev_key);
    return rc == 0 ? 0 : refuse(rc, dir, s);
}

static void give_to_env(struct keyring *k)
{
    struct cipher_keys *keys = &k->keys;
    keys->converting = keys->current == 0 || keys->clear_left || keys->count > 1;
    k->env->keys = keys->count == 0 ? NULL : keys;
}

int keyring_read(struct keyring *k,
                 struct env *env,
                 const char *dir,
                 const struct keyring_secrets *s)
{
    struct found found = {0};
    *k = (struct keyring){.env = env};
    int rc = load(k, dir, s, &found);
    if (rc == 0) give_to_env(k);
    return rc;
}

/* ---- writing ---- */

/* Wraps the keys from position `first` on. */
static struct text wrap(const struct keyring *k, size_t first, bool clear_left, struct image *out)
{
    struct cipher_sealer sealer = {0};
    struct writer w = writer_over(out->at, sizeof out->at);
    writer_u32(&w, MAGIC);
    writer_u8(&w, FORMAT);
    writer_u8(&w, k->cost);
    writer_put(&w, k->salt, sizeof k->salt);
    uint8_t *record = writer_room(&w, CIPHER_SEAL_BYTES);
    writer_u64(&w, k->keys.current);
    writer_u8(&w, clear_left);
    writer_u8(&w, (uint8_t)(k->keys.count - first));
    for (size_t i = first; i < k->keys.count; i++) {
        writer_u64(&w, k->keys.at[i].id);
        writer_put(&w, k->keys.at[i].bytes, CIPHER_KEY_BYTES);
    }
    cipher_seal(&sealer, &k->wrapping, out->at, HEAD_BYTES, record,
                w.bytes - HEAD_BYTES - CIPHER_SEAL_BYTES);
    cipher_sealer_close(&sealer);
    writer_u64(&w, XXH3_64bits(out->at, w.bytes));
    return writer_all(&w);
}

static int store(const struct keyring *k, const char *dir, size_t first, bool clear_left)
{
    struct image image;
    struct text bytes = wrap(k, first, clear_left, &image);
    int rc = file_replace(k->env, dir, copies[0], temporary, bytes);
    return rc == 0 ? file_replace(k->env, dir, copies[1], temporary, bytes) : rc;
}

static int logged(int rc, const char *dir)
{
    if (rc != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED, "Cannot write %s/keys: %s. Check the volume", dir,
                 err_text(rc));
    return rc;
}

static int add_key(struct keyring *k, const char *dir, const struct keyring_secrets *s)
{
    if (k->keys.count == CIPHER_KEYS_MAX) {
        LOG_CODE(ERR, LOG_STORE_KEY,
                 "The store in %s has too many unfinished key changes. Nothing was changed. Start "
                 "with the previous key until the node has rewritten its data",
                 dir);
        return E_KEY;
    }
    if (keyring_is_blank(s->key)) {
        LOG_CODE(ERR, LOG_STORE_KEY,
                 "The new key for the store in %s has only line ends. Nothing was changed. Give "
                 "the node a real key",
                 dir);
        return E_KEY;
    }
    struct cipher_key *key = &k->keys.at[k->keys.count++];
    cipher_random(key, sizeof *key);
    key->id |= 1;
    k->keys.current = key->id;
    k->cost = s->cost != 0 ? s->cost : COST;
    cipher_random(k->salt, sizeof k->salt);
    stretch(k, without_line_ends(s->key));
    return 0;
}

int keyring_open(struct keyring *k,
                 struct env *env,
                 const char *dir,
                 const struct keyring_secrets *s,
                 bool has_data)
{
    struct found found = {0};
    *k = (struct keyring){.env = env};
    int rc = load(k, dir, s, &found);
    if (rc != 0 || (k->keys.count == 0 && s->key == NULL)) return rc;
    uint64_t before = k->keys.current;
    if (s->key == NULL) {
        k->keys.current = 0;
    } else if (before == 0 || found.by_prev_key) {
        k->keys.clear_left |= before == 0 && has_data;
        rc = add_key(k, dir, s);
        if (rc != 0) return rc;
    }
    /* An earlier process may have died between its rename and the sync of the folder. */
    bool unchanged = found.both && k->keys.current == before;
    rc = unchanged ? env->ops->dir_sync(env, dir) : store(k, dir, 0, k->keys.clear_left);
    if (rc == 0) give_to_env(k);
    return logged(rc, dir);
}

void keyring_close(struct keyring *k)
{
    if (k->env != NULL && k->env->keys == &k->keys) k->env->keys = NULL;
    explicit_bzero(k, sizeof *k);
}

int keyring_finish(const struct keyring *k, const char *dir)
{
    const char *const names[] = {temporary, copies[1], copies[0]};
    if (k->keys.current != 0) return logged(store(k, dir, k->keys.count - 1, false), dir);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        char path[PATH_BYTES];
        (void)snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        int rc = k->env->ops->unlink(k->env, path);
        if (rc != 0 && rc != E_NOTFOUND) return logged(rc, dir);
    }
    return logged(k->env->ops->dir_sync(k->env, dir), dir);
}

int keyring_export(const struct keyring *k, const char *dir)
{
    struct image image;
    return file_replace(k->env, dir, copies[0], temporary, wrap(k, 0, false, &image));
}

bool keyring_knows(const char *name)
{
    return strcmp(name, copies[0]) == 0 || strcmp(name, copies[1]) == 0 ||
           strcmp(name, temporary) == 0;
}
