/* log_archive.h - the archive of the log, in the folder `log` among the backups.
 *
 *   SERIES-CLUSTER-INDEX.entries  a mark at that index, then later entries and marks
 *   SERIES-CLUSTER-INDEX.events   the names, deletes and purges of streams among those entries
 *   BACKUP.end                    a log index: that backup needs no later entries
 *   keys                          the archive's own data keys, if it is encrypted (keyring.h)
 *
 * A series is an unbroken run of entries. Its name is the time at which it began, in the form of a
 * backup's name, and it continues the backups that were made from then until the next series. A
 * file may end within a record, if the next one continues from the record before. Every call that
 * fails has printed the reason. */
#pragma once

#include "cmd/tool/backup/backup_folder.h"
#include "cmd/tool/backup/log_record_file.h"
#include "store/base/cipher/keyring.h"

#define LOG_ARCHIVE_ENTRIES ".entries"
#define LOG_ARCHIVE_EVENTS ".events"

struct archive_file {
    char series[BACKUP_NAME_CHARS + 1];
    node_id cluster;
    log_index after;
};

struct log_archive {
    struct backup_folder *folder;
    const char *dir;
    struct archive_file *files; /* Oldest first. */
    size_t count;
    struct keyring keyring;
};

/* Lists the files. A folder without an archive has none. */
NODISCARD int log_archive_open(struct log_archive *a, struct backup_folder *f);
/* Reads the keys. For a writer it also creates or changes them. */
NODISCARD int log_archive_unlock(struct log_archive *a, bool write);
void log_archive_close(struct log_archive *a);
/* Writes the file's path to `out`, which has BACKUP_PATH_BYTES. */
void log_archive_path(const struct log_archive *a,
                      const struct archive_file *file,
                      const char *suffix,
                      char *out);
/* Returns the position after the last file of the series that file `i` belongs to. */
size_t log_archive_series_end(const struct log_archive *a, size_t i);
/* Returns the position of the file with the first entry after the backup, or a->count. */
size_t log_archive_continuing(const struct log_archive *a, const struct backup_list *list);
/* Reads a file up to its end or to damage. *last gets the last entry's index and term, and the
 * latest time; its kind is 0 if no record is intact. Errors: E_IO. */
NODISCARD int log_archive_last(const struct log_archive *a, size_t i, struct archived *last);
/* Names each file of entries that is missing beside its events. Errors: E_CORRUPT. */
int log_archive_check_files(const struct log_archive *a);
/* Returns the last entry that the archive keeps for the backup; UINT64_MAX if it keeps all. */
log_index log_archive_end_of(const struct log_archive *a, const struct backup_list *list);
/* Call it for a backup that stays while a later one is deleted. Otherwise the older backup would
 * keep the log of all later ones. */
NODISCARD int log_archive_end_at(const struct log_archive *a,
                                 const struct backup_list *kept,
                                 const struct backup_list *deleted);
/* Deletes the files that continue no backup. */
NODISCARD int log_archive_prune(struct backup_folder *f);
