/* manifest.h - what a checkpoint is and of which files it consists; in a frame, beside the files,
 * and, without files, as the record that it was adopted. Bytes come from a peer or a disk: decoding
 * is bounded, and names can't leave their folder. Thread: any.
 *
 *   u32 magic "GNCP"  u16 format (1)  u16 0  u64 id, index, term, maker, incarnation, config index
 *   u32 config bytes, config  u32 files, per file: u64 bytes, u16 name bytes, name  u64 XXH3 of all
 * before */
#pragma once

#include "raft/group.h"
#include "store/base/slice.h"

#define MANIFEST_NAME "CHECKPOINT" /* the file beside the files */
#define MANIFEST_FILES_MAX 65536u
#define MANIFEST_BYTES_MAX MIB(8)

struct manifest_file {
    char *name;
    uint64_t bytes;
};
struct manifest {
    struct group_checkpoint at;
    uint64_t
        maker; /* the process that made it: of one maker, equal names of tables are equal bytes */
    struct manifest_file *files;
    size_t count, max;
};

void manifest_add(struct manifest *m, const char *name, uint64_t bytes);
void manifest_free(struct manifest *m);
struct slice manifest_encode(const struct manifest *m); /* one reference is the caller's */
/* E_MALFORMED, E_VERSION: nothing is to be freed. */
NODISCARD int manifest_decode(const void *at, size_t bytes, struct manifest *out);
/* Blocking. The file dir/name; E_NOTFOUND, E_CORRUPT, E_VERSION, E_IO. */
NODISCARD int
manifest_load(struct env *env, const char *dir, const char *name, struct manifest *out);
/* Blocking. Durable when it returns 0: written aside, synced, renamed. */
NODISCARD int
manifest_store(struct env *env, const char *dir, const char *name, const struct manifest *m);
