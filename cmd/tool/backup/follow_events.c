/* follow_events.c - see follow_events.h. */
#include "cmd/tool/backup/follow_events.h"

#include <inttypes.h>

#include "cmd/tool/backup/follow_replay.h"
#include "store/base/err.h"
#include "store/base/map.h"
#include "store/state/command/command.h"

uint32_t follow_events_put_names(struct writer *w,
                                 struct record_sealer *s,
                                 struct text names,
                                 uint32_t named)
{
    for (struct reader r = reader_of(names.at, names.bytes); reader_left(&r) != 0;) {
        struct archived record = {.kind = ARCHIVED_NAME, .payload.at = (const char *)r.at};
        uint32_t id = reader_u32(&r);
        (void)reader_text16(&r);
        (void)reader_text16(&r);
        if (r.bad) break;
        record.payload.bytes = (size_t)((const char *)r.at - record.payload.at);
        log_record_file_put(w, s, &record);
        if (id > named) named = id;
    }
    return named;
}

static void put_command(struct writer *w,
                        struct record_sealer *s,
                        const struct archived *entry,
                        const struct command *c)
{
    bool purges = c->type == COMMAND_STREAM_PURGE;
    bool replaces =
        c->type == COMMAND_RESTORE && c->restore.step == RESTORE_BEGIN && c->restore.stream != 0;
    if (!c->decoded || (!purges && !replaces && c->type != COMMAND_STREAM_DELETE)) return;
    struct archived record = *entry;
    struct writer payload = {0};
    uint32_t deleted = replaces ? c->restore.stream : c->stream_delete.stream;
    writer_u32(&payload, purges ? c->purge.stream : deleted);
    writer_text16(&payload, purges ? c->purge.filter : TEXT(""));
    record.kind = purges ? ARCHIVED_PURGE : replaces ? ARCHIVED_REPLACE : ARCHIVED_DELETE;
    record.payload = writer_all(&payload);
    log_record_file_put(w, s, &record);
    writer_free(&payload);
}

/* Passes the next command if it only publishes. Decoding it would read each message. */
static bool skip_publishes(struct reader *commands)
{
    struct reader rest = *commands;
    struct reader fields = reader_sub(&rest, reader_u32(&rest));
    struct command_tag tag;
    uint8_t type = entry_get_tag(&fields, &tag);
    if (rest.bad || (type != COMMAND_PUBLISH && type != COMMAND_RUN)) return false;
    *commands = rest;
    return true;
}

void follow_events_put(struct writer *w, struct record_sealer *s, const struct archived *entry)
{
    struct reader batches = reader_of(entry->payload.at, entry->payload.bytes);
    (void)entry_header_get(&batches);
    while (!batches.bad && reader_left(&batches) != 0) {
        struct reader commands = reader_sub(&batches, entry_header_get_batch(&batches).bytes);
        struct command c = {0};
        while (!batches.bad && reader_left(&commands) != 0) {
            if (skip_publishes(&commands)) continue;
            if (command_next(&commands, &c) != 0) break;
            put_command(w, s, entry, &c);
            command_free(&c);
        }
    }
}

/* ---- listing ---- */

struct listing {
    struct log_archive *archive;
    struct map names;  /* By id: "stream NAME of account NAME". */
    log_index printed; /* The last entry in the files before this one. */
    log_index last;
    size_t lines;
};

static void take(struct listing *l, const struct archived *record)
{
    struct arena *arena = &l->archive->folder->arena;
    struct reader r = reader_of(record->payload.at, record->payload.bytes);
    uint32_t id = reader_u32(&r);
    const char *text = arena_string(arena, reader_text16(&r));
    if (record->kind == ARCHIVED_NAME) {
        const char *name = arena_string(arena, reader_text16(&r));
        if (map_get_u64(&l->names, id) == NULL)
            map_put_u64(&l->names, id, arena_print(arena, "stream %s of account %s", name, text));
        return;
    }
    if (record->index <= l->printed) return; /* It was fetched again after a restart. */
    const char *stream = map_get_u64(&l->names, id);
    const char *removal = record->kind == ARCHIVED_PURGE ? "purge" : "delete";
    if (l->lines++ == 0) printf("\nDeletes and purges; --until one of these times undoes it:\n");
    printf("%-30s  %-7s %s%s%s\n", follow_replay_time(arena, record->time_ns),
           record->kind == ARCHIVED_REPLACE ? "replace" : removal,
           stream != NULL ? stream : "a short-lived stream", text[0] != '\0' ? ", subject " : "",
           text);
    l->last = record->index;
}

static int print_file(struct listing *l, const struct archive_file *name)
{
    char path[BACKUP_PATH_BYTES];
    struct record_file file;
    struct archived record;
    log_archive_path(l->archive, name, LOG_ARCHIVE_EVENTS, path);
    int rc = log_record_file_open(&file, path);
    while (rc == 0 && (rc = log_record_file_next(&file, &record)) == 0) {
        rc = log_record_file_unseal(&file, &l->archive->keyring.keys, &record);
        if (rc == 0) take(l, &record);
    }
    log_record_file_close(&file);
    l->printed = l->last;
    if (rc == E_NOTFOUND || rc == E_AGAIN) return 0;
    return backup_fail(rc, "cannot read all of %s: %s", path, err_text(rc));
}

int follow_events_print(struct log_archive *a)
{
    int rc = 0;
    size_t lines = 0;
    if (a->count == 0) return 0;
    if (log_archive_unlock(a, false) != 0)
        return backup_fail(0, "deletes and purges are not listed");
    for (size_t i = 0; i < a->count;) {
        struct listing l = {.archive = a, .lines = lines};
        for (size_t end = log_archive_series_end(a, i); i < end; i++) {
            int failed = print_file(&l, &a->files[i]);
            if (failed != 0) rc = failed;
        }
        lines = l.lines;
        map_free(&l.names);
    }
    return rc;
}
