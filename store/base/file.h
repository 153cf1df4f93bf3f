/* file.h - reads and writes small files in one call. Errors are those of env.h.
 * Thread: any; the calls block. */
#pragma once

#include "store/base/env.h"
#include "store/base/text.h"

/* Reads fewer than `bytes` only at the end of the file. */
NODISCARD int
file_read(struct env *env, const char *path, uint64_t offset, void *to, size_t bytes, size_t *got);
/* Reads the whole file, with a NUL after it. E_TOOBIG: it has more than bytes_max. The caller
 * releases *out, also after an error. */
NODISCARD int file_read_all(struct env *env, const char *path, size_t bytes_max, struct slice *out);
NODISCARD int file_size(struct env *env, const char *path, uint64_t *bytes);

/* Creates or overwrites the file in place and syncs it, but not its directory. */
NODISCARD int file_write(struct env *env, const char *path, struct text content);
/* Writes dir/temporary, renames it to dir/name and syncs the directory. After a crash, dir/name has
 * either its old or its new content. */
NODISCARD int file_replace(struct env *env,
                           const char *dir,
                           const char *name,
                           const char *temporary,
                           struct text content);

/* Reads up to bytes_max from a file or pipe that is not part of the store, such as a certificate or
 * a file in /proc. The simulator does not replace it. Returns the count, or -1 with errno set. */
ptrdiff_t file_read_external(const char *path, void *to, size_t bytes_max);

/* Returns true for the names that a desktop, a NAS or a network file system leaves in any folder,
 * such as .DS_Store, @eaDir and Thumbs.db. Gannet gives no file such a name. */
bool file_is_litter(const char *name);
/* Deletes a folder that holds only such entries. Returns false, with errno set, if it is left. */
bool file_remove_littered(const char *dir);
