/* archive_survey.h - reads a whole archive, and finds what can be restored from it.
 *
 * A restore point is a log index: the state after that entry. `list`, `verify` and `restore` all
 * ask this module, so they agree. Every call that fails has printed the reason. */
#pragma once

#include "cmd/tool/backup/log_archive.h"

/* Entries that follow each other without a gap or damage. */
struct archive_run {
    size_t first, end;     /* Its files. */
    log_index after, last; /* It has the entries after the one, up to the other. */
    int64_t end_ns;        /* The time that stands for all of them. */
    int rc;                /* Why it ends: 0, E_AGAIN within a record, E_CORRUPT, E_IO or E_KEY. */
    size_t bad_file;       /* The file of that error. */
};

/* A place at which the entries' times pass the time that is looked up. A clock that was set back
 * makes several. */
struct archive_crossing {
    size_t run;
    log_index index; /* The restore point. */
    bool witnessed;  /* The clock ran through the time, and did not jump over it. */
};

struct archive_survey {
    struct log_archive *archive;
    int64_t wanted_ns; /* The caller sets this time to look it up, or leaves it 0. */
    bool unseals;      /* The caller sets it to decrypt each entry, after log_archive_unlock. */
    struct archive_run *runs;
    size_t run_count;
    struct backup_list *backups; /* All that can be read, oldest first. */
    size_t backup_count;
    bool unreadable; /* Another backup cannot be read. */
    struct archive_crossing crossings[16];
    size_t crossing_count;
};

/* The results are in the folder's arena. An error within the archive only ends a run. */
NODISCARD int archive_survey_run(struct archive_survey *s);
/* Returns the run that has the archive's file with this position, or NULL. */
const struct archive_run *archive_survey_run_of_file(const struct archive_survey *s, size_t file);
/* Returns true if the run continues the backup. */
bool archive_survey_continues(const struct archive_survey *s,
                              const struct archive_run *run,
                              const struct backup_list *list);
/* Prints why the run ends early, and returns that error; 0 if it is whole or only cut short. */
int archive_survey_report(const struct archive_survey *s, const struct archive_run *run);
/* Returns the run's backup with the lowest index whose files are there and whose key is at hand, or
 * NULL. Without any key it ignores the keys. */
const struct backup_list *archive_survey_start(const struct archive_survey *s,
                                               const struct archive_run *run);
/* Prints the span of time of a run that begins at this backup. Returns false if the span is empty.
 */
bool archive_survey_print_span(const struct archive_survey *s,
                               const struct archive_run *run,
                               const struct backup_list *start,
                               FILE *to);
