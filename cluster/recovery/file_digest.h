/* file_digest.h - the checksum that identifies a file of a backup: XXH3 with 128 bits, in
 * hexadecimal. It detects corruption, not forgery. Thread: any; file_digest blocks. */
#pragma once

#include "store/base/env.h"

#define FILE_DIGEST_CHARS 32

struct file_digest {
    char text[FILE_DIGEST_CHARS + 1];
};

NODISCARD int file_digest(struct env *env, const char *path, struct file_digest *out);
struct file_digest file_digest_of(struct text bytes);
/* Returns whether the text has the form of a digest. */
bool file_digest_valid(struct text t);
