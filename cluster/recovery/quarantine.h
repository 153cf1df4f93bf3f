/* quarantine.h - the marks in a store's folder, and moving an unusable store aside.
 *
 *   <store_dir>/jetstream/
 *     log/ data/        the store
 *     keys, keys.copy   the data keys (store/base/cipher/keyring.h). They are never moved
 *     damaged           mark: the state must not be used; its text says why
 *     emptied           mark: the store was quarantined, and with it this node's votes. The node
 *                       may be added to a cluster, but never form one
 *     removed           mark: the cluster has removed this node; its text says how
 *     refill/           an empty state, while a checkpoint is fetched; or an empty store, while the
 *                       real one is corrupt and no peer has data; or salvage's new log
 *     restoring/        a quarantined store or a salvaged log that is being put in place
 *     replaced-<time>/  an intact store that gave way to another history (replaced.h)
 *     damaged-<time>/   a quarantined store. It holds the file `confirmed` unless an earlier
 * version moved it there, which did so after mere I/O errors, too. With the file `salvaged` it is
 * never deleted
 *
 * Version 0.1.0 refuses a folder with names that it does not know, but ignores them in log/. New
 * files therefore go there.
 *
 * Everything stays in the one folder, which may be a mount point. Only quarantine_space.h deletes
 * quarantined data. The calls block. Thread: the loop; quarantine_mark: any. */
#pragma once

#include <stdbool.h>

#include "store/base/env.h"
#include "store/base/names.h"

#define QUARANTINE_DIR_BYTES 1024
#define QUARANTINE_PATH_BYTES (QUARANTINE_DIR_BYTES + 600)
#define QUARANTINE_NAME_BYTES 64
#define QUARANTINE_REFILL "refill"

/* How the text of the mark `damaged` may begin. Any other text names corruption that was found. */
#define QUARANTINE_DIFFERS "differs"
#define QUARANTINE_REPAIR "repair blocks"
#define QUARANTINE_UNUSED "unused"
#define QUARANTINE_REPLACED "replaced-" /* The text is the name of the folder. */
#define QUARANTINE_UNOPENED "it can't be opened"

enum quarantine_damage {
    DAMAGE_NONE,
    DAMAGE_FOUND,    /* The state is corrupt. */
    DAMAGE_DIFFERS,  /* The state is readable but wrong, and must never be used again. */
    DAMAGE_REPAIR,   /* No peer has a checkpoint: repair the state's blocks before applying. */
    DAMAGE_UNPROVEN, /* Opening failed, or an earlier version met an I/O error: try again. */
    DAMAGE_UNUSED,   /* The store is intact, holds no stream, and is to be deleted. */
    DAMAGE_REPLACED, /* The store is intact, and is to be moved (replaced.h). */
};

enum quarantine_removal {
    REMOVAL_NONE,
    REMOVAL_WHILE_DOWN,
    REMOVAL_WHILE_UP, /* By an operator's command. */
    REMOVAL_REVOKED,  /* The leader has invited this node back. */
};

struct quarantine {
    struct env *env;
    char dir[QUARANTINE_DIR_BYTES]; /* <store_dir>/jetstream */
    bool copies;                    /* Other nodes have this node's data. */
    bool salvages;                  /* What is set aside may be the only copy, and is kept. */
    void (*restart)(void *ctx);     /* Restarts the process; may return. NULL: not possible. */
    void *ctx;

    /* The marks, as quarantine_load found them or the calls below left them. */
    enum quarantine_damage damage;
    enum quarantine_removal removal;
    bool emptied;
    char replaced[QUARANTINE_NAME_BYTES]; /* With DAMAGE_REPLACED: the folder's name. */
};

void quarantine_init(struct quarantine *q, struct env *env, const char *store_dir);
/* Reads the marks. After an error nothing may be decided about the store. */
NODISCARD int quarantine_load(struct quarantine *q);
/* Returns true if an entry of the folder is one of the above, other than log and data. */
bool quarantine_knows(const char *name);
/* Writes dir/name to out. Returns false, and leaves it empty, if that is too long. */
bool quarantine_path(const char *dir, const char *name, char out[QUARANTINE_PATH_BYTES]);

/* Makes FATAL(EXIT_CORRUPT) leave the mark `damaged` and restart the process, if there are copies;
 * otherwise it logs what an operator can do. q must stay where it is. */
void quarantine_guard(struct quarantine *q);
void quarantine_unguard(void);
/* Logs that the store is corrupt and is the only copy. */
void quarantine_refuse(const struct quarantine *q);

/* Returns true if the mark `damaged` is on disk. For tools, which do not load the marks. */
bool quarantine_marked(const struct quarantine *q);
/* Writes the mark `damaged`. A failure is logged. */
void quarantine_mark(struct quarantine *q, const char *why);
/* The same, but leaves q->damage as it is. Thread: any. */
int quarantine_write_mark(const struct quarantine *q, const char *why);
NODISCARD int quarantine_mark_removed(struct quarantine *q, enum quarantine_removal how);
/* Deletes the marks `damaged` and `removed`. */
void quarantine_unmark(struct quarantine *q);
void quarantine_unmark_removed(struct quarantine *q);
/* Deletes the mark `emptied`: the node is a full member again. */
void quarantine_joined(struct quarantine *q);

/* Quarantines the whole store, none of which may be open. */
NODISCARD int quarantine_move(struct quarantine *q);
/* Deletes the whole store, none of which may be open, and then the mark `damaged`. */
NODISCARD int quarantine_delete_store(struct quarantine *q);
/* Moves the whole store into the folder `to`, and deletes the mark `damaged`. */
NODISCARD int quarantine_move_to(struct quarantine *q, const char *to);
/* Leaves marks that make the next start move the store: to the folder named `replaced` or, if that is
 * NULL, into quarantine. */
NODISCARD int quarantine_give_up(struct quarantine *q, const char *replaced);
/* Writes an unused name for a folder: the prefix and the time. */
void quarantine_new_name(struct quarantine *q, const char *prefix, char out[QUARANTINE_NAME_BYTES]);
/* Quarantines one entry of the folder, if it is there. */
NODISCARD int quarantine_set_aside(struct quarantine *q, const char *name);
/* Lists the quarantine folders, oldest first. Thread: any. */
NODISCARD int quarantine_list(const struct quarantine *q, struct names *out);
/* Returns true if this quarantine folder was made with `salvages`. Thread: any. */
bool quarantine_is_salvaged(const struct quarantine *q, const char *name);
/* Returns the number of quarantine folders. Thread: any. */
size_t quarantine_count(const struct quarantine *q);
/* Returns their size (quarantine_space.c). Thread: a worker. */
uint64_t quarantine_bytes(const struct quarantine *q);
/* A callback for dir_list: sets the bool at ctx. */
void quarantine_note_any(void *ctx, const char *name);

/* Sets *found if the newest quarantined store was moved there by an earlier version. */
NODISCARD int quarantine_find_unconfirmed(const struct quarantine *q, char name[64], bool *found);
/* Deletes the store in place, which must be closed and hold no entry, and puts `name` back. */
NODISCARD int quarantine_restore(struct quarantine *q, const char *name);
/* Moves the entries of the folder `name` into the store, which must be closed, and quarantines
 * those that they replace. After a crash, quarantine_restore_finish does all of that or nothing. */
NODISCARD int quarantine_put_in_place(struct quarantine *q, const char *name);
/* Completes a quarantine_put_in_place that a crash interrupted, if there was one. */
NODISCARD int quarantine_restore_finish(struct quarantine *q);
