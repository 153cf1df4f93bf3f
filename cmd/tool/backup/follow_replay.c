/* follow_replay.c - see follow_replay.h. */
#include "cmd/tool/backup/follow_replay.h"

#include <inttypes.h>

#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/json_out.h"

const char *follow_replay_time(struct arena *a, int64_t ns)
{
    struct writer w = {0};
    json_out_time(&(struct json_out){.w = &w}, NULL, ns);
    const char *text = arena_string(a, text_trim(writer_all(&w), "\""));
    writer_free(&w);
    return text;
}

/* ---- spans ---- */

/* Returns the time up to which the series of file `i` has every change. */
static int64_t series_end_ns(const struct log_archive *a, size_t i)
{
    struct archived last = {0};
    for (size_t k = log_archive_series_end(a, i); k > i && last.kind == 0; k--) {
        if (log_archive_last(a, k - 1, &last) != 0) last = (struct archived){0};
    }
    return last.time_ns;
}

/* Loads the next backup that the archive continues, from names->at[*at] on. */
static bool next_backup(const struct log_archive *a,
                        const struct backup_names *names,
                        size_t *at,
                        struct backup_list *out)
{
    while (*at < names->count) {
        if (backup_folder_load(a->folder, names->at[(*at)++], out) == 0 &&
            log_archive_continuing(a, out) != a->count)
            return true;
    }
    return false;
}

void follow_replay_print_spans(struct log_archive *a, FILE *to)
{
    struct backup_names names = {0};
    struct backup_list list;
    size_t printed = 0; /* The end of the last series that was printed. */
    (void)log_archive_check_files(a);
    if (backup_folder_names(a->folder, &names) != 0) return;
    for (size_t at = 0; next_backup(a, &names, &at, &list);) {
        size_t first = log_archive_continuing(a, &list);
        int64_t end_ns = first < printed ? 0 : series_end_ns(a, first);
        if (end_ns <= list.time_ns) continue;
        (void)fprintf(to, "Any time from %s to %s can be restored\n",
                      follow_replay_time(&a->folder->arena, list.time_ns + 1),
                      follow_replay_time(&a->folder->arena, end_ns));
        printed = log_archive_series_end(a, first);
    }
    if (printed == 0)
        (void)fprintf(to, "No time can be restored before `gannet backup --follow` has made a "
                          "backup in this folder\n");
}

static int refuse_time(struct log_archive *a, const char *why, const char *until)
{
    int rc = backup_fail(E_INVAL, "the time %s %s", until, why);
    follow_replay_print_spans(a, stderr);
    return rc;
}

/* Loads the newest backup from before the time that the archive continues, unless the user has
 * named one that is loaded already. */
static bool choose_backup(const struct log_archive *a, int64_t until_ns, struct backup_list *out)
{
    struct backup_names names = {0};
    struct backup_list list;
    bool found = false;
    if (out->name != NULL)
        return out->time_ns < until_ns && log_archive_continuing(a, out) != a->count;
    if (backup_folder_names(a->folder, &names) != 0) return false;
    for (size_t at = 0; next_backup(a, &names, &at, &list);) {
        if (list.time_ns >= until_ns) continue;
        *out = list;
        found = true;
    }
    return found;
}

/* The tool also follows a cluster that was formed again on empty disks. The latest state is then
 * that one's, although the user probably wants the lost cluster's. */
static int
check_latest(const struct log_archive *a, const struct backup_list *chosen, size_t streams)
{
    struct backup_names names = {0};
    struct backup_list list;
    const char *other = NULL;
    int rc = backup_folder_names(a->folder, &names);
    for (size_t at = 0; next_backup(a, &names, &at, &list);) {
        if (!text_equal(list.contents.cluster_id, chosen->contents.cluster_id)) other = list.name;
    }
    if (other == NULL) return rc;
    return backup_fail(streams == 0 ? E_INVAL : 0,
                       "the folder has followed several clusters%s. For the last state of the one "
                       "before, add --name %s",
                       streams == 0 ? ", and the latest has no streams" : "", other);
}

/* ---- replaying ---- */

struct replay {
    struct log_archive *archive;
    struct backup_view *view; /* NULL: the files are only read. */
    const struct backup_list *list;
    int64_t until_ns;
    log_index index;              /* The last entry that was read. */
    int64_t complete_ns;          /* Every change up to this time is applied. */
    bool covered;                 /* A mark or an entry of the time or later was read. */
    bool reached;                 /* Such an entry was read. */
    char path[BACKUP_PATH_BYTES]; /* The file that was read last. */
    struct progress progress;
};

static int take_record(struct replay *r, struct record_file *file, struct archived *record)
{
    bool entry = record->kind != ARCHIVED_MARK;
    if (record->index > r->index + entry) return E_CORRUPT;
    if (record->index == r->list->index && record->term != r->list->term) return E_FOREIGN;
    if (record->index < r->index + entry) return 0; /* The backup or the file before has it. */
    /* After a slow commit, or from a node that lags, earlier entries follow a mark. */
    r->covered |= record->time_ns >= r->until_ns;
    r->reached = entry && record->time_ns >= r->until_ns;
    if (r->reached) return 0;
    if (entry && r->view != NULL) {
        int rc = log_record_file_unseal(file, &r->archive->keyring.keys, record);
        struct slice payload =
            slice_part(file->bytes, (size_t)((const uint8_t *)record->payload.at - file->bytes.at),
                       record->payload.bytes);
        if (rc == 0)
            backup_view_apply(r->view, (struct store_at){record->index, record->term}, payload);
        slice_release(&payload);
        if (rc != 0) return rc;
    }
    r->index = record->index;
    if (record->time_ns > r->complete_ns) r->complete_ns = record->time_ns;
    return 0;
}

/* Returns E_NOTFOUND or E_AGAIN at the file's end, as log_record_file_next does. */
static int replay_file(struct replay *r, const struct archive_file *name)
{
    struct record_file file;
    struct archived record;
    log_archive_path(r->archive, name, LOG_ARCHIVE_ENTRIES, r->path);
    int rc = log_record_file_open(&file, r->path);
    while (rc == 0 && !r->reached && (rc = log_record_file_next(&file, &record)) == 0) {
        progress_add(&r->progress, file.bytes.bytes);
        rc = take_record(r, &file, &record);
    }
    log_record_file_close(&file);
    return rc;
}

static int replay_series(struct replay *r)
{
    const struct log_archive *a = r->archive;
    size_t first = log_archive_continuing(a, r->list);
    size_t end = log_archive_series_end(a, first);
    int rc = 0;
    r->index = r->list->index;
    r->complete_ns = r->list->time_ns;
    r->progress = progress_start(r->view != NULL ? "Replaying the log" : "Reading the log");
    for (size_t i = first; i < end; i++) {
        uint64_t bytes = 0;
        log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, r->path);
        if (file_size(a->folder->env, r->path, &bytes) == 0) r->progress.total += bytes;
    }
    for (size_t i = first; i < end && !r->reached && rc != E_IO; i++) {
        if (a->files[i].after > r->index) rc = E_CORRUPT;
        if (a->files[i].after > r->index || rc == E_KEY || rc == E_FOREIGN) break;
        rc = replay_file(r, &a->files[i]);
    }
    if (rc == E_KEY) return backup_fail(rc, "%s needs another key", r->path);
    if (r->covered || rc == E_NOTFOUND) return 0;
    if (rc == E_IO)
        return backup_fail(rc, "cannot read %s: %s. The archive was read up to %s", r->path,
                           err_text(rc), follow_replay_time(&a->folder->arena, r->complete_ns));
    if (rc == E_FOREIGN)
        return backup_fail(rc, "%s does not continue backup %s", r->path, r->list->name);
    /* The last record of the newest file may be being written. */
    return backup_fail(
        rc == E_AGAIN ? 0 : E_CORRUPT, "%s %s. The archive is whole up to %s", r->path,
        rc == E_AGAIN ? "is cut short" : "is damaged, or the file after it is missing",
        follow_replay_time(&a->folder->arena, r->complete_ns));
}

static int rebuild(struct replay *r, const char *until, bool *damaged)
{
    struct log_archive *a = r->archive;
    bool latest = r->until_ns == INT64_MAX;
    node_id cluster = a->files[log_archive_continuing(a, r->list)].cluster;
    int rc = log_archive_unlock(a, false);
    if (rc == 0 && backup_folder_check(a->folder, r->list) != 0)
        return backup_fail(E_CORRUPT,
                           "to replay the log from an older backup, give it with --name");
    if (rc == 0) rc = backup_view_open_copy(r->view, a->folder, r->list);
    if (rc != 0) return rc;
    if (state_origin_incarnation(r->view->state, cluster) == 0)
        return backup_fail(E_FOREIGN, "backup %s is of another cluster than the archive",
                           r->list->name);
    rc = replay_series(r);
    *damaged = latest && rc == E_CORRUPT;
    if (rc != 0 && !*damaged) return rc;
    if (!latest && !r->covered) return refuse_time(a, "is not in the archive", until);
    backup_view_settle(r->view);
    printf("Replayed the log from backup %s up to %s\n", r->list->name,
           follow_replay_time(&a->folder->arena, latest ? r->complete_ns : r->until_ns));
    return 0;
}

int follow_replay_open(struct backup_view *v,
                       struct backup_folder *f,
                       const char *until,
                       struct backup_list *list,
                       bool *damaged)
{
    struct log_archive a;
    struct replay r = {.archive = &a, .view = v, .list = list, .until_ns = INT64_MAX};
    bool named = list->name != NULL;
    int rc = log_archive_open(&a, f);
    if (rc != 0) return rc;
    if (strcmp(until, FOLLOW_REPLAY_LATEST) != 0 &&
        (!json_in_time(text_of(until), &r.until_ns) || r.until_ns == INT64_MAX)) {
        rc = refuse_time(&a,
                         "is unclear. Give a date, a time and a zone, as in "
                         "2027-01-02T03:04:05Z, or " FOLLOW_REPLAY_LATEST,
                         until);
    } else if (!choose_backup(&a, r.until_ns, list)) {
        rc = refuse_time(
            &a, named ? "is not in the archive after that backup" : "is not in the archive", until);
    } else {
        rc = rebuild(&r, until, damaged);
        if (rc == 0 && !named && r.until_ns == INT64_MAX) rc = check_latest(&a, list, v->count);
    }
    log_archive_close(&a);
    return rc;
}

int follow_replay_verify(struct backup_folder *f, const struct backup_list *list)
{
    struct log_archive a;
    struct replay r = {.archive = &a, .list = list, .until_ns = INT64_MAX};
    int rc = log_archive_open(&a, f);
    if (rc == 0 && log_archive_continuing(&a, list) != a.count) rc = replay_series(&r);
    return rc == 0 ? log_archive_check_files(&a) : rc;
}
