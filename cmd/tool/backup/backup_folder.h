/* backup_folder.h - the folder that holds backups of a cluster.
 *
 *   files/DIGEST        a file of a store's checkpoint, named by its content (file_digest.h)
 *   files/DIGEST.part   one that is being fetched
 *   NAME.backup         a line of JSON that describes one backup and lists its files, then that
 *                       line's digest
 *   log/                the archive of the log (log_archive.h)
 *
 * NAME is the time in UTC, so names sort by age. Backups share their files. A backup exists only
 * once its list does, and the list is written last. Every call that fails has printed the reason.
 */
#pragma once

#include "cluster/recovery/file_digest.h"
#include "store/base/json_in.h"

#define BACKUP_PATH_BYTES 4500
#define BACKUP_NAME_CHARS 20
#define BACKUP_SUFFIX ".backup"

struct backup_folder {
    struct env *env;
    char *dir;            /* Absolute. */
    const char *key_file; /* From the command line; NULL if none was given. */
    int read_lock;        /* On the folder: shared, or exclusive while files are deleted. */
    int write_lock;       /* On `files` or `log`: exclusive. */
    struct arena arena;   /* Holds all lists and names until the folder is closed. */
};

struct backup_file {
    struct text name, digest;
    uint64_t bytes;
};

/* All zero in a list that version 0.2.0 wrote. */
struct backup_contents {
    struct text cluster_id; /* See backup_history.h. */
    uint64_t streams, consumers, messages;
    uint64_t first_stream, last_stream; /* The smallest and the largest id of a stream. */
};

struct backup_list {
    const char *name;
    uint64_t format, index, term;
    int64_t time_ns;     /* The time of that entry; 0 before version 0.4.0. */
    struct text cluster; /* The cluster's name, or a single server's. May be empty. */
    struct backup_contents contents;
    struct json_in_list files; /* struct backup_file */
};

struct backup_names {
    char **at;
    size_t count;
};

/* Prints a line to standard error and returns rc. */
int backup_fail(int rc, const char *format, ...) PRINTF_LIKE(2, 3);
/* Returns the text of the last backup_fail with an error, or an empty one. */
const char *backup_last_error(void);

/* Returns the exit status for the result of a command. */
int backup_exit_status(int rc);

/* Opens the folder. No other command deletes its files until it is closed, which it must be even if
 * this fails. Errors: E_BUSY for a writer, if another one is making a backup. */
NODISCARD int
backup_folder_open(struct backup_folder *f, const char *dir, const char *key_file, bool write);
/* The same for the writer of the log's archive. It locks only that, against another one. */
NODISCARD int
backup_folder_open_log(struct backup_folder *f, const char *dir, const char *key_file);
/* Takes the lock that a writer needs for deleting. Returns false if another command keeps reading
 * the folder; the writer must then only close it. */
bool backup_folder_exclude_readers(struct backup_folder *f);
void backup_folder_close(struct backup_folder *f);
/* Writes the path of a file, with a suffix, to `out`, which has BACKUP_PATH_BYTES. */
void backup_folder_path(const struct backup_folder *f,
                        struct text digest,
                        const char *suffix,
                        char *out);
/* Returns whether the file at a path has the digest. Prints nothing. */
bool backup_folder_matches(const struct backup_folder *f, const char *path, struct text digest);
/* Lists the names in a directory that end in the suffix, without it, in order. */
NODISCARD int backup_folder_list(struct backup_folder *f,
                                 const char *dir,
                                 const char *suffix,
                                 struct backup_names *out);
/* Returns the name that a backup would get now. */
const char *backup_folder_name_now(struct backup_folder *f);
/* Lists the names of all backups, oldest first. */
NODISCARD int backup_folder_names(struct backup_folder *f, struct backup_names *out);
/* Loads the backup of that name, or the newest if it is NULL. */
NODISCARD int
backup_folder_load(struct backup_folder *f, const char *name, struct backup_list *out);
/* Checks that each file of the backup is there and has its digest. */
NODISCARD int backup_folder_check(const struct backup_folder *f, const struct backup_list *list);
/* Names the backup and makes it durable. */
NODISCARD int backup_folder_save(struct backup_folder *f, struct backup_list *list);
/* Deletes the list of a backup. Its files stay. */
NODISCARD int backup_folder_delete(struct backup_folder *f, const char *name);
/* Deletes the files that no backup needs. */
NODISCARD int backup_folder_delete_unneeded(struct backup_folder *f);
