/* archive_report.c - see archive_report.h. */
#include "cmd/tool/backup/archive_report.h"

#include <inttypes.h>

#include "cmd/common/store_key.h"
#include "cmd/tool/backup/archive_survey.h"
#include "cmd/tool/backup/backup_view.h"
#include "cmd/tool/backup/follow_events.h"
#include "cmd/tool/backup/typed_time.h"
#include "store/base/err.h"

struct offer {
    struct archive_survey survey;
    const struct backup_list **starts; /* For each run. */
    size_t lines;
};

static void print_event(void *ctx, const struct follow_event *event)
{
    struct offer *o = ctx;
    const struct archive_run *run = archive_survey_run_of_file(&o->survey, event->file);
    const struct backup_list *start = o->starts[run - o->survey.runs];
    if (start == NULL || event->index <= start->index || event->index > run->last) return;
    if (o->lines++ == 0)
        printf(
            "\nDeletes and purges; `gannet restore --undo NUMBER` puts back what one removed:\n");
    printf("%-30s  %s  #%" PRIu64 "\n",
           typed_time_text(&o->survey.archive->folder->arena, event->time_ns), event->text,
           event->index);
}

static int list(struct log_archive *a)
{
    struct backup_folder *f = a->folder;
    struct offer o = {.survey.archive = a};
    bool spans = false;
    bool unlocked = log_archive_unlock(a, false) == 0;
    if (!unlocked && (f->key_file != NULL || store_key_in_environment()))
        return backup_fail(0, "no time can be restored with this key");
    int rc = archive_survey_run(&o.survey);
    o.starts = (const struct backup_list **)arena_alloc(&f->arena, a->count * sizeof(void *));
    (void)log_archive_check_files(a);
    printf("\n");
    for (size_t i = 0; i < o.survey.run_count; i++) {
        const struct archive_run *run = &o.survey.runs[i];
        o.starts[i] = archive_survey_start(&o.survey, run);
        spans |= archive_survey_print_span(&o.survey, run, o.starts[i], stdout);
        if (run->rc != E_AGAIN) (void)archive_survey_report(&o.survey, run);
    }
    if (!spans)
        printf("No time can be restored before `gannet backup --follow` has made a backup in this "
               "folder\n");
    if (!unlocked) return backup_fail(rc, "deletes and purges are not listed");
    return rc == 0 ? follow_events_each(a, print_event, &o) : rc;
}

int archive_report_list(struct backup_folder *f)
{
    struct log_archive a;
    int rc = log_archive_open(&a, f);
    if (rc == 0 && a.count != 0) rc = list(&a);
    log_archive_close(&a);
    return rc;
}

static void ignore_event(void *ctx, const struct follow_event *event)
{
    (void)ctx;
    (void)event;
}

static int worse(int rc, int other)
{
    return rc == E_CORRUPT || other == 0 ? rc : other;
}

/* Returns the backup without the files that are in `seen`, and adds the others to that. */
static struct backup_list
unseen_part(struct arena *arena, struct map *seen, const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    struct backup_file *unseen = arena_alloc(arena, (list->files.count + 1) * sizeof *unseen);
    struct backup_list part = *list;
    part.files = (struct json_in_list){.at = unseen};
    for (size_t i = 0; i < list->files.count; i++) {
        uint64_t key = map_hash(0, files[i].digest);
        if (map_get_u64(seen, key) != NULL) continue;
        map_put_u64(seen, key, seen);
        unseen[part.files.count++] = files[i];
    }
    return part;
}

static int verify_others(const struct archive_survey *s, const struct backup_list *checked)
{
    struct backup_folder *f = s->archive->folder;
    struct map seen = {0};
    int rc = s->unreadable ? E_CORRUPT : 0;
    (void)unseen_part(&f->arena, &seen, checked);
    for (size_t i = s->backup_count; i-- > 0;) {
        struct backup_list part = unseen_part(&f->arena, &seen, &s->backups[i]);
        rc = worse(rc, backup_folder_check(f, &part));
        if (!backup_view_unlocks(f, &s->backups[i], false))
            (void)backup_fail(0, "backup %s needs another key", part.name);
    }
    map_free(&seen);
    return rc;
}

static int verify(struct log_archive *a, const struct backup_list *checked, bool only)
{
    struct archive_survey s = {.archive = a, .unseals = true};
    size_t first = only ? log_archive_continuing(a, checked) : 0;
    size_t end = only ? log_archive_series_end(a, first) : a->count;
    int rc = first == end ? 0 : log_archive_unlock(a, false);
    if (rc == 0) rc = archive_survey_run(&s);
    if (rc != 0) return rc;
    for (size_t i = 0; i < s.run_count; i++) {
        if (s.runs[i].end > first && s.runs[i].first < end)
            rc = worse(rc, archive_survey_report(&s, &s.runs[i]));
    }
    if (!only) rc = worse(rc, verify_others(&s, checked));
    if (!only) rc = worse(rc, follow_events_each(a, ignore_event, NULL));
    return worse(rc, log_archive_check_files(a));
}

int archive_report_verify(struct backup_folder *f, const struct backup_list *checked, bool only)
{
    struct log_archive a;
    int rc = log_archive_open(&a, f);
    if (rc == 0) rc = verify(&a, checked, only);
    log_archive_close(&a);
    return rc;
}
