/* follow_replay.c - see follow_replay.h. */
#include "cmd/tool/backup/follow_replay.h"

#include <inttypes.h>

#include "cmd/tool/backup/archive_survey.h"
#include "cmd/tool/backup/follow_events.h"
#include "cmd/tool/backup/typed_time.h"
#include "store/base/err.h"
#include "store/base/file.h"

struct replay {
    struct follow_replay *r;
    struct log_archive archive;
    struct archive_survey survey;
    struct backup_list named; /* Its name is NULL if the user has named no backup. */
    const struct archive_run *run;
    log_index index; /* The restore point. */
    bool ambiguous;
    log_index operation;
    struct map buckets;   /* The operation's, by a hash of follow_event.stream. */
    log_index last_later; /* The last later operation that may remove keys from those. */
    const struct state_watcher *watcher; /* For the operation's entry. */
    const struct state_watcher *later;   /* For the entries after it. */
    struct text cluster_id;              /* If it is not empty, the backup must have this one. */
    struct progress progress;
};

static const char *time_text(const struct replay *p, int64_t ns)
{
    return typed_time_text(&p->r->folder->arena, ns);
}

/* ---- replaying ---- */

static int apply_record(struct replay *p, struct record_file *file, struct archived *record)
{
    struct backup_view *v = p->r->view;
    if (record->index == p->r->list->index && record->term != p->r->list->term) return E_FOREIGN;
    if (record->kind == ARCHIVED_MARK || record->index != state_at(v->state).index + 1) return 0;
    int rc = log_record_file_unseal(file, &p->archive.keyring.keys, record);
    if (rc != 0) return rc;
    struct slice payload =
        slice_part(file->bytes, (size_t)((const uint8_t *)record->payload.at - file->bytes.at),
                   record->payload.bytes);
    if (p->watcher != NULL && record->index == p->operation) v->watcher = *p->watcher;
    if (p->later != NULL && record->index > p->operation) v->watcher = *p->later;
    backup_view_apply(v, (struct store_at){record->index, record->term}, payload);
    v->watcher = (struct state_watcher){0};
    slice_release(&payload);
    return 0;
}

static bool reached(const struct replay *p)
{
    return state_at(p->r->view->state).index >= p->index;
}

static int replay_files(struct replay *p, size_t first)
{
    char path[BACKUP_PATH_BYTES] = "";
    int rc = 0;
    for (size_t i = first; i < p->run->end && !reached(p); i++) {
        struct record_file file;
        struct archived record;
        log_archive_path(&p->archive, &p->archive.files[i], LOG_ARCHIVE_ENTRIES, path);
        rc = log_record_file_open(&file, path);
        while (rc == 0 && !reached(p) && (rc = log_record_file_next(&file, &record)) == 0) {
            progress_add(&p->progress, file.bytes.bytes);
            rc = apply_record(p, &file, &record);
        }
        log_record_file_close(&file);
        if (rc == E_KEY || rc == E_FOREIGN || rc == E_IO) break;
    }
    if (reached(p)) return 0;
    if (rc == E_KEY) return backup_fail(rc, "%s needs another key", path);
    if (rc == E_FOREIGN)
        return backup_fail(rc, "%s does not continue backup %s", path, p->r->list->name);
    return backup_fail(rc == E_IO ? rc : E_CORRUPT, "cannot read %s: %s", path, err_text(rc));
}

static int replay_from(struct replay *p, const struct backup_list *list)
{
    struct follow_replay *r = p->r;
    const struct log_archive *a = &p->archive;
    size_t first = log_archive_continuing(a, list);
    char path[BACKUP_PATH_BYTES];
    *r->list = *list;
    p->progress = progress_start("Replaying the log");
    for (size_t i = first; i < p->run->end && a->files[i].after < p->index; i++) {
        uint64_t bytes = 0;
        log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, path);
        if (file_size(r->folder->env, path, &bytes) == 0) p->progress.total += bytes;
    }
    backup_view_close(r->view);
    int rc = backup_folder_check(r->folder, list);
    if (rc == 0) rc = backup_view_open_copy(r->view, r->folder, list, p->progress.total);
    if (rc != 0) return rc;
    if (state_origin_incarnation(r->view->state, a->files[first].cluster) == 0)
        return backup_fail(E_FOREIGN, "backup %s is of another cluster than the archive",
                           list->name);
    return replay_files(p, first);
}

static bool may_start(const struct replay *p,
                      const struct archive_run *run,
                      log_index index,
                      const struct backup_list *list)
{
    return archive_survey_continues(&p->survey, run, list) && list->index <= index &&
           (p->named.name == NULL || strcmp(list->name, p->named.name) == 0) &&
           (p->cluster_id.bytes == 0 || text_equal(p->cluster_id, list->contents.cluster_id));
}

/* Starts at the last backup before the restore point, or at an earlier one if that one fails. */
static int rebuild(struct replay *p)
{
    const struct archive_survey *s = &p->survey;
    bool *tried = arena_alloc(&p->r->folder->arena, s->backup_count + 1);
    log_index most = p->watcher != NULL ? p->operation - 1 : p->index;
    int rc = 0;
    do {
        const struct backup_list *best = NULL;
        for (size_t i = 0; i < s->backup_count; i++) {
            const struct backup_list *list = &s->backups[i];
            if (!tried[i] && may_start(p, p->run, most, list) &&
                (best == NULL || list->index >= best->index))
                best = list;
        }
        if (best == NULL) return rc != 0 ? rc : E_NOTFOUND;
        if (rc != 0) (void)backup_fail(0, "trying the older backup %s", best->name);
        tried[best - s->backups] = true;
        rc = replay_from(p, best);
    } while (rc == E_CORRUPT || rc == E_KEY || rc == E_FOREIGN);
    if (rc != 0 || p->watcher != NULL) return rc;
    backup_view_settle(p->r->view);
    if (p->index < p->run->last) p->r->later_ns = p->run->end_ns;
    printf("Replayed the log from backup %s up to entry %" PRIu64 "\n", p->r->list->name, p->index);
    return 0;
}

/* ---- finding the restore point ---- */

/* Notes a restore point that the user may mean, unless no backup leads to it. */
static void offer(struct replay *p, const struct archive_run *run, log_index index)
{
    bool based = false;
    for (size_t i = 0; i < p->survey.backup_count; i++) {
        based |= may_start(p, run, index, &p->survey.backups[i]);
    }
    if (!based || index > run->last) return;
    p->ambiguous |= p->run != NULL && (p->run != run || p->index != index);
    p->run = run;
    p->index = index;
}

/* The archive lacks the name of a short-lived stream, so that may be any bucket. */
static void note_bucket(struct replay *p, const struct follow_event *event)
{
    struct text stream = text_of(event->stream != NULL ? event->stream : "");
    uint64_t key = map_hash(0, stream);
    bool known = map_get_u64(&p->buckets, key) != NULL;
    if (stream.bytes != 0 && !text_starts(stream, TEXT("stream KV_")) &&
        !text_starts(stream, TEXT("stream OBJ_")))
        return;
    if (event->index == p->operation && !known) map_put_u64(&p->buckets, key, p);
    known |= stream.bytes == 0 ? p->buckets.count != 0
                               : map_get_u64(&p->buckets, map_hash(0, TEXT(""))) != NULL;
    if (known && !event->chunks && event->index > p->operation) p->last_later = event->index;
}

static void offer_event(void *ctx, const struct follow_event *event)
{
    struct replay *p = ctx;
    const struct archive_run *run = archive_survey_run_of_file(&p->survey, event->file);
    bool meant =
        p->operation != 0 ? event->index == p->operation : event->time_ns == p->survey.wanted_ns;
    if (meant && event->index <= run->last) offer(p, run, event->index - 1);
    if (p->operation != 0 && run == p->run && event->index <= run->last) note_bucket(p, event);
}

/* A listed time means its entry, whatever the clock did before or afterwards. */
static void look_up_time(struct replay *p)
{
    const struct archive_survey *s = &p->survey;
    int unreadable = follow_events_each(&p->archive, offer_event, p);
    (void)unreadable; /* The entries' own times remain. */
    for (size_t i = 0; p->run == NULL && i < s->run_count; i++) {
        if (s->runs[i].end_ns == s->wanted_ns) offer(p, &s->runs[i], s->runs[i].last);
    }
    for (int witnessed = 1; p->run == NULL && witnessed >= 0; witnessed--) {
        for (const struct archive_crossing *c = s->crossings; c < s->crossings + s->crossing_count;
             c++) {
            if (c->witnessed == witnessed) offer(p, &s->runs[c->run], c->index);
        }
    }
}

/* Prints what the archive has instead. Damage may be the reason, and then decides the error. */
static int refuse(struct replay *p, const char *what, const char *why)
{
    const struct archive_survey *s = &p->survey;
    int rc = backup_fail(E_INVAL, "%s %s", what, why);
    bool spans = false;
    (void)log_archive_check_files(&p->archive);
    for (size_t i = 0; i < s->run_count; i++) {
        const struct archive_run *run = &s->runs[i];
        int failed = archive_survey_report(s, run);
        if (failed != 0 && s->wanted_ns > run->end_ns) rc = failed;
        spans |= archive_survey_print_span(s, run, archive_survey_start(s, run), stderr);
    }
    if (!spans)
        (void)backup_fail(0, "only `gannet backup --follow` makes an archive of all changes");
    return rc;
}

static int rebuild_or_refuse(struct replay *p, const char *what)
{
    const struct archive_survey *s = &p->survey;
    if (p->run == NULL)
        return refuse(p, what,
                      p->named.name != NULL ? "is not in the archive after that backup"
                                            : "is not in the archive");
    if (!p->ambiguous) return rebuild(p);
    if (s->wanted_ns == 0)
        return backup_fail(
            E_INVAL,
            "%s is in the logs of several clusters. Give a backup from before it with --name",
            what);
    for (size_t i = 0; i < s->crossing_count; i++) {
        (void)backup_fail(0, "it may mean --until %" PRIu64, s->crossings[i].index + 1);
    }
    return backup_fail(E_INVAL,
                       "%s is ambiguous: the cluster's clock showed it more than once. Give the "
                       "number of an entry",
                       what);
}

static int open_time(struct replay *p, const char *until)
{
    struct backup_folder *f = p->r->folder;
    const char *what = arena_print(&f->arena, "the time %s", until);
    int64_t ns = 0;
    const char *why = typed_time_read(until, env_wall_ns(f->env), &ns);
    if (why == NULL) printf("Restoring the state just before %s\n", time_text(p, ns));
    if (why == NULL) p->survey.wanted_ns = ns > 0 ? ns : 1;
    int rc = archive_survey_run(&p->survey);
    if (rc != 0) return rc;
    if (why != NULL) return refuse(p, what, why);
    look_up_time(p);
    return rebuild_or_refuse(p, what);
}

static int open_entry(struct replay *p, log_index index)
{
    int rc = archive_survey_run(&p->survey);
    for (size_t i = 0; i < p->survey.run_count; i++) {
        offer(p, &p->survey.runs[i], index - 1);
    }
    return rc != 0
               ? rc
               : rebuild_or_refuse(p, arena_print(&p->r->folder->arena, "entry %" PRIu64, index));
}

/* ---- the latest state ---- */

/* Opens the last state of the backup's cluster. The backup may be newer than the archive. */
static int open_end(struct replay *p, const struct backup_list *list)
{
    struct follow_replay *r = p->r;
    p->run = archive_survey_run_of_file(&p->survey, log_archive_continuing(&p->archive, list));
    p->cluster_id = list->contents.cluster_id;
    int rc = p->run != NULL ? archive_survey_report(&p->survey, p->run) : 0;
    r->damaged = rc == E_CORRUPT;
    if (rc != 0 && !r->damaged) return rc;
    if (p->run != NULL && archive_survey_continues(&p->survey, p->run, list)) {
        p->index = p->run->last;
        rc = rebuild(p);
        if (rc != E_FOREIGN) return rc;
    }
    *r->list = *list;
    backup_view_close(r->view);
    rc = backup_folder_check(r->folder, list);
    return rc == 0 ? backup_view_open(r->view, r->folder, list) : rc;
}

/* Returns the newest backup of a cluster whose last backup is older than backups[*at]. */
static const struct backup_list *earlier_cluster(const struct archive_survey *s, size_t *at)
{
    while (*at != 0) {
        const struct backup_list *list = &s->backups[--*at];
        bool seen = false;
        for (size_t i = *at + 1; i < s->backup_count; i++) {
            seen |= text_equal(s->backups[i].contents.cluster_id, list->contents.cluster_id);
        }
        if (!seen) return list;
    }
    return NULL;
}

static bool has_had_messages(const struct backup_view *v)
{
    for (size_t i = 0; i < v->count; i++) {
        if (stream_counts(v->streams[i]).last != 0) return true;
    }
    return false;
}

/* The tools also back up a cluster that was formed again on empty disks, and in which clients may
 * have created their streams. */
static int open_latest(struct replay *p)
{
    struct follow_replay *r = p->r;
    int rc = archive_survey_run(&p->survey);
    if (rc != 0 || p->named.name != NULL) return rc != 0 ? rc : open_end(p, &p->named);
    size_t at = p->survey.backup_count;
    r->earlier = earlier_cluster(&p->survey, &at);
    /* It names the reason if the newest backup is absent or cannot be read. */
    bool skipped = backup_folder_load(r->folder, NULL, r->list) != 0;
    if (r->earlier == NULL) return E_NOTFOUND;
    size_t with_streams = 0; /* Where the search finds the last cluster with streams, plus 1. */
    for (bool again = false;;) {
        const struct backup_list *list = r->earlier;
        size_t place = at;
        r->earlier = earlier_cluster(&p->survey, &at);
        rc = open_end(p, list);
        r->damaged |= skipped;
        if (rc != 0 || again || has_had_messages(r->view)) break;
        if (with_streams == 0 && r->view->count != 0) with_streams = place + 1;
        again = r->earlier == NULL;
        if (again && (with_streams == 0 || with_streams == place + 1)) break;
        if (again) {
            printf(
                "No cluster has had messages, so the last one with streams is restored instead\n");
            at = with_streams - 1;
            r->earlier = &p->survey.backups[at];
        } else {
            printf("The cluster of backup %s has no %s, so the one before it is restored\n",
                   list->name, r->view->count != 0 ? "messages" : "streams");
        }
    }
    if (rc == 0 && r->earlier != NULL)
        (void)backup_fail(
            0,
            "the folder has several clusters. For the last state of the one before, add --name %s",
            r->earlier->name);
    return rc;
}

/* ---- the interface ---- */

bool follow_replay_number(const char *text, log_index *out)
{
    return text_to_u64(text_of(text + (text[0] == '#')), out) && *out != 0;
}

static int begin(struct replay *p, struct follow_replay *r)
{
    *p = (struct replay){.r = r, .named = *r->list, .survey.archive = &p->archive};
    int rc = log_archive_open(&p->archive, r->folder);
    return rc == 0 && p->archive.count != 0 ? log_archive_unlock(&p->archive, false) : rc;
}

int follow_replay_until(struct follow_replay *r, const char *until)
{
    struct replay p;
    log_index index = 0;
    int rc = begin(&p, r);
    if (rc == 0 && strcmp(until, FOLLOW_REPLAY_LATEST) == 0) {
        rc = open_latest(&p);
    } else if (rc == 0) {
        rc = follow_replay_number(until, &index) ? open_entry(&p, index) : open_time(&p, until);
    }
    log_archive_close(&p.archive);
    return rc;
}

int follow_replay_operation(struct follow_replay *r,
                            log_index index,
                            const struct follow_watchers *watchers)
{
    struct replay p;
    int rc = begin(&p, r);
    p.operation = index;
    if (rc == 0) rc = archive_survey_run(&p.survey);
    int unreadable = rc == 0 ? follow_events_each(&p.archive, offer_event, &p) : 0;
    const char *what = arena_print(&r->folder->arena, "a delete or purge #%" PRIu64, index);
    if (rc == 0 && p.last_later != 0) {
        p.index = p.last_later;
        p.watcher = &watchers->first;
        p.later = &watchers->later;
        rc = rebuild_or_refuse(&p, what);
    }
    p.index = index;
    p.watcher = &watchers->last;
    if (rc == 0) rc = *watchers->rc != 0 ? *watchers->rc : rebuild_or_refuse(&p, what);
    map_free(&p.buckets);
    log_archive_close(&p.archive);
    return rc == E_INVAL && unreadable != 0 ? unreadable : rc;
}

void follow_replay_find_later(struct follow_replay *r)
{
    struct log_archive a;
    struct archived last = {0};
    if (log_archive_open(&a, r->folder) != 0) return;
    size_t first = log_archive_continuing(&a, r->list);
    for (size_t i = log_archive_series_end(&a, first); i > first && last.kind == 0; i--) {
        if (log_archive_last(&a, i - 1, &last) != 0) last = (struct archived){0};
    }
    if (last.index > r->list->index) r->later_ns = last.time_ns;
}
