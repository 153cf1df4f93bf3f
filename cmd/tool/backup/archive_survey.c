/* archive_survey.c - see archive_survey.h. */
#include "cmd/tool/backup/archive_survey.h"

#include "cmd/tool/backup/backup_view.h"
#include "cmd/tool/backup/typed_time.h"
#include "store/base/err.h"
#include "store/base/file.h"

#define WITNESS_NS (10 * (int64_t)NS_PER_S) /* The tool writes a mark twice a second. */

struct walk {
    struct archive_survey *survey;
    struct archive_run *run;
    int64_t entry_ns; /* The time of the run's last entry with commands; 0 before the first. */
    bool witnessed;   /* A record since then is from just after the wanted time. */
    struct progress progress;
};

bool archive_survey_continues(const struct archive_survey *s,
                              const struct archive_run *run,
                              const struct backup_list *list)
{
    size_t file = log_archive_continuing(s->archive, list);
    return file >= run->first && file < run->end && list->index <= run->last;
}

const struct archive_run *archive_survey_run_of_file(const struct archive_survey *s, size_t file)
{
    for (size_t i = 0; i < s->run_count; i++) {
        if (file >= s->runs[i].first && file < s->runs[i].end) return &s->runs[i];
    }
    return NULL;
}

/* ---- reading ---- */

static void add_crossing(struct walk *w, bool witnessed)
{
    struct archive_survey *s = w->survey;
    bool based = false;
    for (size_t i = 0; i < s->backup_count; i++) {
        const struct backup_list *list = &s->backups[i];
        based |= archive_survey_continues(s, w->run, list) &&
                 (list->index < w->run->last || list->time_ns < s->wanted_ns);
    }
    if (based && s->crossing_count < ARRAY_COUNT(s->crossings))
        s->crossings[s->crossing_count++] =
            (struct archive_crossing){(size_t)(w->run - s->runs), w->run->last, witnessed};
}

static int take_record(struct walk *w, const struct archived *record)
{
    struct archive_run *run = w->run;
    int64_t wanted_ns = w->survey->wanted_ns;
    bool entry = record->kind != ARCHIVED_MARK;
    if (record->index > run->last + entry) return E_CORRUPT;
    if (record->index < run->last + entry) return 0; /* The file before has it. */
    bool near = record->time_ns >= wanted_ns && record->time_ns - WITNESS_NS < wanted_ns;
    w->witnessed |= near;
    if (record->kind == ARCHIVED_COMMAND) {
        if (w->entry_ns < wanted_ns && wanted_ns <= record->time_ns) add_crossing(w, w->witnessed);
        w->entry_ns = record->time_ns;
        w->witnessed = false;
    }
    /* After a slow commit, or from a node that lags, earlier entries follow a mark. */
    if (record->kind != ARCHIVED_PASS)
        run->end_ns = record->time_ns > w->entry_ns ? record->time_ns : w->entry_ns + 1;
    run->last = record->index;
    return 0;
}

static int read_file(struct walk *w, size_t i)
{
    struct log_archive *a = w->survey->archive;
    char path[BACKUP_PATH_BYTES];
    struct record_file file;
    struct archived record;
    log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, path);
    int rc = log_record_file_open(&file, path);
    while (rc == 0 && (rc = log_record_file_next(&file, &record)) == 0) {
        progress_add(&w->progress, file.bytes.bytes);
        if (w->survey->unseals) rc = log_record_file_unseal(&file, &a->keyring.keys, &record);
        if (rc == 0) rc = take_record(w, &record);
    }
    log_record_file_close(&file);
    return rc == E_NOTFOUND ? 0 : rc;
}

/* Returns true if pruning has made the gap after the run. */
static bool pruned_after(const struct archive_survey *s, const struct archive_run *run)
{
    bool ends = true;
    for (size_t i = 0; i < s->backup_count; i++) {
        const struct backup_list *list = &s->backups[i];
        size_t file = log_archive_continuing(s->archive, list);
        if (file >= run->first && file < run->end)
            ends &= log_archive_end_of(s->archive, list) <= run->last;
    }
    return ends;
}

static void read_run(struct walk *w, size_t first)
{
    struct archive_survey *s = w->survey;
    const struct log_archive *a = s->archive;
    size_t end = log_archive_series_end(a, first);
    struct archive_run *run = w->run = &s->runs[s->run_count++];
    *run =
        (struct archive_run){first, first, a->files[first].after, a->files[first].after, 0, 0, 0};
    w->entry_ns = 0;
    w->witnessed = false;
    while (run->end < end && a->files[run->end].after <= run->last) {
        run->bad_file = run->end++;
        run->rc = read_file(w, run->bad_file);
    }
    if (run->end < end && run->rc != E_IO && run->rc != E_KEY)
        run->rc = pruned_after(s, run) ? 0 : E_CORRUPT;
    if (w->entry_ns < s->wanted_ns && s->wanted_ns <= run->end_ns) add_crossing(w, w->witnessed);
}

int archive_survey_run(struct archive_survey *s)
{
    struct log_archive *a = s->archive;
    struct arena *arena = &a->folder->arena;
    struct walk w = {.survey = s, .progress = progress_start("Reading the log")};
    struct backup_names names = {0};
    char path[BACKUP_PATH_BYTES];
    int rc = backup_folder_names(a->folder, &names);
    s->backups = arena_alloc(arena, (names.count + 1) * sizeof *s->backups);
    s->runs = arena_alloc(arena, (a->count + 1) * sizeof *s->runs);
    for (size_t i = 0; i < names.count; i++) {
        s->backup_count +=
            backup_folder_load(a->folder, names.at[i], &s->backups[s->backup_count]) == 0;
    }
    s->unreadable = s->backup_count != names.count;
    for (size_t i = 0; i < a->count; i++) {
        uint64_t bytes = 0;
        log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, path);
        if (file_size(a->folder->env, path, &bytes) == 0) w.progress.total += bytes;
    }
    for (size_t i = 0; i < a->count; i = w.run->end) {
        read_run(&w, i);
    }
    return rc;
}

/* ---- reporting ---- */

int archive_survey_report(const struct archive_survey *s, const struct archive_run *run)
{
    const struct log_archive *a = s->archive;
    char path[BACKUP_PATH_BYTES];
    if (run->rc == 0) return 0;
    const char *end = typed_time_text(&a->folder->arena, run->end_ns);
    log_archive_path(a, &a->files[run->bad_file], LOG_ARCHIVE_ENTRIES, path);
    if (run->rc == E_KEY) return backup_fail(E_KEY, "%s needs another key", path);
    if (run->rc == E_IO)
        return backup_fail(E_IO, "cannot read %s: %s. The archive was read up to %s", path,
                           err_text(E_IO), end);
    /* The last record of the newest file may be being written. */
    bool cut = run->rc == E_AGAIN;
    return backup_fail(cut ? 0 : E_CORRUPT, "%s %s. The archive is whole up to %s", path,
                       cut ? "is cut short" : "is damaged, or the file after it is missing", end);
}

static bool is_usable(struct backup_folder *f, const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    char path[BACKUP_PATH_BYTES];
    for (size_t i = 0; i < list->files.count; i++) {
        uint64_t bytes = 0;
        backup_folder_path(f, files[i].digest, "", path);
        if (file_size(f->env, path, &bytes) == 0 && bytes == files[i].bytes) continue;
        (void)backup_fail(0, "backup %s is damaged: %s is missing or cut", list->name, path);
        return false;
    }
    bool keyless = f->key_file == NULL && !store_key_in_environment() && !store_key_has_previous();
    if (keyless || backup_view_unlocks(f, list, false)) return true;
    (void)backup_fail(0, "backup %s needs another key; give that as GANNET_STORE_PREV_KEY",
                      list->name);
    return false;
}

const struct backup_list *archive_survey_start(const struct archive_survey *s,
                                               const struct archive_run *run)
{
    const struct backup_list *start = NULL;
    for (size_t i = 0; i < s->backup_count; i++) {
        const struct backup_list *list = &s->backups[i];
        if ((start == NULL || list->index < start->index) &&
            archive_survey_continues(s, run, list) && is_usable(s->archive->folder, list))
            start = list;
    }
    return start;
}

bool archive_survey_print_span(const struct archive_survey *s,
                               const struct archive_run *run,
                               const struct backup_list *start,
                               FILE *to)
{
    struct arena *arena = &s->archive->folder->arena;
    if (start == NULL || (run->end_ns <= start->time_ns && run->last == start->index)) return false;
    (void)fprintf(to, "Any time from %s to %s can be restored\n",
                  typed_time_text(arena, start->time_ns + 1), typed_time_text(arena, run->end_ns));
    return true;
}
