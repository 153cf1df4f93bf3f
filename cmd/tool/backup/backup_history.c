#include "cmd/tool/backup/backup_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "cmd/tool/backup/log_archive.h"
#include "store/base/err.h"

struct history {
    struct backup_list *at; /* Oldest first. A backup that cannot be read has no cluster id. */
    size_t count;
    int rc; /* The error of the last such backup. */
};

/* ---- what a backup holds ---- */

static void
count_contents(struct backup_folder *f, const struct backup_view *v, struct backup_contents *out)
{
    node_id smallest = 0;
    node_id id = 0;
    for (size_t at = 0; (id = state_origin_each(v->state, &at)) != 0;) {
        if (smallest == 0 || id < smallest) smallest = id;
    }
    const char *cluster_id = arena_print(&f->arena, "%016" PRIx64, smallest);
    *out = (struct backup_contents){.cluster_id = text_of(cluster_id), .streams = v->count};
    for (size_t i = 0; i < v->count; i++) {
        const struct stream *s = v->streams[i];
        out->consumers += s->consumers.count;
        out->messages += stream_counts(s).msgs;
        if (i == 0 || s->id < out->first_stream) out->first_stream = s->id;
        if (s->id > out->last_stream) out->last_stream = s->id;
    }
}

/* The list of a backup of version 0.2.0 does not give its contents, so its store is opened. */
static int load_described(struct backup_folder *f, const char *name, struct backup_list *out)
{
    struct backup_view view;
    int rc = backup_folder_load(f, name, out);
    if (rc != 0) *out = (struct backup_list){.name = name};
    if (rc != 0 || out->contents.cluster_id.bytes != 0) return rc;
    rc = backup_view_open(&view, f, out);
    if (rc == 0) count_contents(f, &view, &out->contents);
    backup_view_close(&view);
    return rc == 0 ? 0 : backup_fail(rc, "cannot read backup %s", name);
}

static struct history load_history(struct backup_folder *f)
{
    struct backup_names names;
    struct history h = {.rc = backup_folder_names(f, &names)};
    h.count = names.count;
    h.at = arena_alloc(&f->arena, (h.count + 1) * sizeof *h.at);
    for (size_t i = 0; i < h.count; i++) {
        int rc = load_described(f, names.at[i], &h.at[i]);
        if (rc != 0) h.rc = rc;
    }
    return h;
}

static bool same_cluster(const struct backup_view *v, const struct backup_list *other)
{
    char text[17];
    node_id id = 0;
    for (size_t at = 0; (id = state_origin_each(v->state, &at)) != 0;) {
        (void)snprintf(text, sizeof text, "%016" PRIx64, id);
        if (text_equal(text_of(text), other->contents.cluster_id)) return true;
    }
    return false;
}

void backup_history_describe(struct backup_folder *f,
                             const struct backup_view *v,
                             struct backup_list *list)
{
    struct history h = load_history(f);
    count_contents(f, v, &list->contents);
    list->time_ns = state_now(v->state).ns;
    /* A node that has joined since may have a smaller id. The cluster keeps the id that it had. */
    for (size_t i = 0; i < h.count; i++) {
        if (same_cluster(v, &h.at[i])) list->contents.cluster_id = h.at[i].contents.cluster_id;
    }
}

/* ---- pruning ---- */

/* Returns why the newest backup does not supersede the other, or NULL if it does. */
static const char *why_kept(const struct backup_view *v,
                            const struct log_archive *archive,
                            const struct backup_list *newest,
                            const struct backup_list *other)
{
    const struct backup_contents *now = &newest->contents;
    const struct backup_contents *then = &other->contents;
    if (then->cluster_id.bytes == 0) return "it cannot be read";
    /* The log after a backup without streams may hold all data of its cluster. */
    bool empty = then->streams == 0 && log_archive_continuing(archive, other) == archive->count;
    if (!empty && !same_cluster(v, other)) return "it is of another cluster";
    if (then->streams == 0) return NULL;
    if (newest->index < other->index) return "the cluster now has an older state";
    /* Stream ids ascend, so a stream with an id up to that one has existed ever since. */
    if (now->streams == 0 || now->first_stream > then->last_stream)
        return "the cluster has none of its streams any more";
    if (now->messages == 0 && then->messages != 0) return "the cluster has no messages any more";
    return NULL;
}

/* Returns true if the archive begins anew with the newest backup. After a failover, its earlier
 * part may have the only copy of the last writes. */
static bool follows_gap(const struct log_archive *archive,
                        const struct history *h,
                        const struct backup_list *newest)
{
    size_t file = log_archive_continuing(archive, newest);
    if (file == archive->count) return false;
    const char *series = archive->files[file].series;
    for (size_t i = 0; i < h->count; i++) {
        if (strcmp(h->at[i].name, series) >= 0 && strcmp(h->at[i].name, newest->name) < 0)
            return false;
    }
    return strcmp(archive->files[0].series, series) != 0;
}

/* Deletes backup `i`. The log up to it stays for the older backups that are kept. */
static int delete_backup(const struct backup_view *v,
                         const struct log_archive *archive,
                         const struct history *h,
                         const struct backup_list *newest,
                         size_t i)
{
    int rc = 0;
    for (size_t k = 0; rc == 0 && k < i; k++) {
        if (why_kept(v, archive, newest, &h->at[k]) != NULL)
            rc = log_archive_end_at(archive, &h->at[k], &h->at[i]);
    }
    return rc == 0 ? backup_folder_delete(archive->folder, h->at[i].name) : rc;
}

int backup_history_prune(struct backup_folder *f,
                         const struct backup_view *v,
                         const struct backup_list *newest,
                         size_t keep)
{
    struct history h = load_history(f);
    /* Backups without messages do not count against those that have some. */
    size_t newer = 1;
    size_t newer_with_messages = newest->contents.messages != 0;
    struct log_archive archive;
    int rc = log_archive_open(&archive, f);
    bool after_gap = follows_gap(&archive, &h, newest);
    for (size_t i = h.count; keep != 0 && rc == 0 && i-- > 0;) {
        const struct backup_list *other = &h.at[i];
        /* After a clock was set back, the newest backup does not have the last name. */
        if (strcmp(other->name, newest->name) == 0) continue;
        const char *why = why_kept(v, &archive, newest, other);
        if (why != NULL) {
            (void)backup_fail(0,
                              "backup %s is kept because %s; if you do not need it, delete "
                              "%s/%s" BACKUP_SUFFIX,
                              other->name, why, f->dir, other->name);
            continue;
        }
        bool has_messages = other->contents.messages != 0;
        if (!after_gap && (has_messages ? newer_with_messages : newer) >= keep)
            rc = delete_backup(v, &archive, &h, newest, i);
        newer++;
        newer_with_messages += has_messages;
    }
    if (rc == 0) rc = h.rc;
    return rc == 0 ? backup_folder_delete_unneeded(f) : rc;
}

/* ---- listing and choosing ---- */

/* The name comes from a server's config, and must not be able to steer the terminal. */
static const char *printable_name(struct backup_folder *f, const struct backup_list *list)
{
    if (list->cluster.bytes == 0) return "-";
    char *name = arena_string(&f->arena, list->cluster);
    for (char *at = name; *at != '\0'; at++) {
        if ((uint8_t)*at < ' ' || *at == '\x7f') *at = '?';
    }
    return name;
}

static void print_line(struct backup_folder *f, const struct backup_list *list)
{
    const struct backup_contents *c = &list->contents;
    const struct backup_file *files = list->files.at;
    uint64_t bytes = 0;
    for (size_t i = 0; i < list->files.count; i++) {
        bytes += files[i].bytes;
    }
    printf("%-20s  %-16s  %12" PRIu64 "  %7" PRIu64 "  %9" PRIu64 "  %12" PRIu64 "  %14" PRIu64
           "  %s\n",
           list->name, c->cluster_id.at, list->index, c->streams, c->consumers, c->messages, bytes,
           printable_name(f, list));
}

int backup_history_print(struct backup_folder *f)
{
    struct history h = load_history(f);
    printf("%-20s  %-16s  %12s  %7s  %9s  %12s  %14s  %s\n", "NAME", "CLUSTER ID", "LOG INDEX",
           "STREAMS", "CONSUMERS", "MESSAGES", "BYTES", "CLUSTER");
    for (size_t i = 0; i < h.count; i++) {
        if (h.at[i].contents.cluster_id.bytes != 0) {
            print_line(f, &h.at[i]);
        } else {
            printf("%-20s  cannot be read\n", h.at[i].name);
        }
    }
    return h.rc;
}

int backup_history_choose(struct backup_folder *f, struct backup_list *out)
{
    int rc = backup_folder_load(f, NULL, out);
    if (rc != 0) return rc;
    struct history h = load_history(f);
    if (h.count == 0) return h.rc;
    const struct backup_contents *newest = &h.at[h.count - 1].contents;
    for (size_t i = h.count - 1; newest->cluster_id.bytes != 0 && i-- > 0;) {
        const struct backup_contents *older = &h.at[i].contents;
        if (older->streams == 0) continue;
        if (newest->streams == 0) {
            return backup_fail(E_INVAL,
                               "the newest backup, %s, has no streams, but %s has. See gannet "
                               "backup list, and choose one with --name",
                               out->name, h.at[i].name);
        }
        if (text_equal(older->cluster_id, newest->cluster_id)) continue;
        return backup_fail(0, "using the newest backup, %s; note that %s is of another cluster",
                           out->name, h.at[i].name);
    }
    return 0;
}
