#include "cluster/recovery/file_digest.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#define PIECE_BYTES MIB(1)

static struct file_digest in_hex(XXH128_hash_t hash)
{
    struct file_digest digest;
    (void)snprintf(digest.text, sizeof digest.text, "%016" PRIx64 "%016" PRIx64, hash.high64,
                   hash.low64);
    return digest;
}

int file_digest(struct env *env, const char *path, struct file_digest *out)
{
    struct env_file *file = NULL;
    int rc = env->ops->file_open(env, path, ENV_READ, &file);
    if (rc != 0) return rc;
    void *piece = check_alloc(PIECE_BYTES);
    XXH3_state_t *state = XXH3_createState();
    CHECK(state != NULL);
    XXH3_128bits_reset(state);
    size_t got = PIECE_BYTES;
    for (uint64_t at = 0; rc == 0 && got == PIECE_BYTES; at += got) {
        rc = env->ops->file_read(file, at, piece, PIECE_BYTES, &got);
        if (rc == 0) XXH3_128bits_update(state, piece, got);
    }
    *out = in_hex(XXH3_128bits_digest(state));
    XXH3_freeState(state);
    free(piece);
    env->ops->file_close(file);
    return rc;
}

struct file_digest file_digest_of(struct text bytes)
{
    return in_hex(XXH3_128bits(bytes.at, bytes.bytes));
}

bool file_digest_valid(struct text t)
{
    for (size_t i = 0; i < t.bytes; i++) {
        if ((t.at[i] < '0' || t.at[i] > '9') && (t.at[i] < 'a' || t.at[i] > 'f')) return false;
    }
    return t.bytes == FILE_DIGEST_CHARS;
}
