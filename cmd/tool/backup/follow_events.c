/* follow_events.c - see follow_events.h. */
#include "cmd/tool/backup/follow_events.h"

#include "cmd/tool/backup/undo_lost.h"
#include "store/base/err.h"
#include "store/base/map.h"
#include "store/base/subject_match.h"
#include "store/state/command/command.h"
#include "store/state/stream/backup.h"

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

struct noter {
    struct writer *out;
    struct record_sealer *sealer;
    const struct archived *entry;
};

struct noted {
    uint8_t kind;
    uint32_t stream;
    struct text filter, object, account, name;
};

static void put_event(const struct noter *n, const struct noted *event)
{
    struct archived record = *n->entry;
    struct writer payload = {0};
    writer_u32(&payload, event->stream);
    writer_text16(&payload, event->filter);
    writer_text16(&payload, event->object);
    writer_text16(&payload, event->account);
    writer_text16(&payload, event->name);
    record.kind = event->kind;
    record.payload = writer_all(&payload);
    log_record_file_put(n->out, n->sealer, &record);
    writer_free(&payload);
}

static void put_swap(const struct noter *n, struct text records)
{
    struct reader r = reader_of(records.at, records.bytes);
    if (reader_u8(&r) != BACKUP_SWAP) return;
    for (r = reader_sub(&r, reader_u32(&r)); !r.bad && reader_left(&r) != 0;) {
        struct stream_config config;
        struct text account = reader_text16(&r);
        if (stream_config_read(reader_text32(&r), &config) != 0) return;
        put_event(n, &(struct noted){ARCHIVED_REPLACE, .account = account, .name = config.name});
        stream_config_free(&config);
    }
}

static void put_publish(const struct noter *n, const struct command_publish *c)
{
    struct arena arena = {0};
    struct undo_object object;
    if ((c->flags & PUBLISH_ROLLUP_SUBJECT) != 0 &&
        undo_lost_read_object(&arena, c->subject, c->body, &object) && object.deleted) {
        if (object.name.bytes > UINT16_MAX) object.name.bytes = UINT16_MAX;
        put_event(n,
                  &(struct noted){ARCHIVED_PURGE, c->stream, object.chunks, .object = object.name});
    }
    arena_free(&arena);
}

static void put_command(const struct noter *n, const struct command *c)
{
    if (!c->decoded) return;
    if (c->type == COMMAND_PUBLISH) put_publish(n, &c->publish);
    if (c->type == COMMAND_UNDO) put_swap(n, c->restore.records);
    if (c->type == COMMAND_STREAM_PURGE)
        put_event(n, &(struct noted){ARCHIVED_PURGE, c->purge.stream, .filter = c->purge.filter});
    if (c->type == COMMAND_STREAM_DELETE)
        put_event(n, &(struct noted){ARCHIVED_DELETE, .stream = c->stream_delete.stream});
    if (c->type == COMMAND_RESTORE && c->restore.step == RESTORE_BEGIN && c->restore.stream != 0 &&
        (c->restore.flags & RESTORE_STAGED) == 0)
        put_event(n, &(struct noted){ARCHIVED_REPLACE, .stream = c->restore.stream});
}

/* Passes the next command if it only adds messages. Decoding it would read each of them. */
static bool skip_publishes(struct reader *commands)
{
    struct reader rest = *commands;
    struct reader fields = reader_sub(&rest, reader_u32(&rest));
    struct command_tag tag;
    uint8_t type = entry_get_tag(&fields, &tag);
    if (rest.bad || (type != COMMAND_PUBLISH && type != COMMAND_RUN)) return false;
    (void)reader_varint(&fields); /* The stream; a publish's flags follow. */
    if (type == COMMAND_PUBLISH && (reader_varint(&fields) & PUBLISH_ROLLUP_SUBJECT) != 0)
        return false;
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
            put_command(&(struct noter){w, s, entry}, &c);
            command_free(&c);
        }
    }
}

/* ---- listing ---- */

#define STREAM_FORMAT "stream %s of account %s"

struct listing {
    struct log_archive *archive;
    follow_event_taker *take;
    void *ctx;
    struct map names;   /* By id: "stream NAME of account NAME". */
    struct map objects; /* By a hash of stream and filter: the objects whose purge is to come. */
    log_index passed;   /* The last entry in the files before this one. */
    log_index last;
};

/* Returns true for the purge that completes the deletion of an object, which is listed already. */
static bool ends_deletion(struct listing *l, uint32_t id, struct text filter, struct text object)
{
    uint64_t key = map_hash(id, filter);
    bool awaited = map_take_u64(&l->objects, key) != NULL;
    if (object.bytes != 0) map_put_u64(&l->objects, key, l);
    return awaited && object.bytes == 0;
}

static void take_record(struct listing *l, size_t file, const struct archived *record)
{
    struct arena *arena = &l->archive->folder->arena;
    struct reader r = reader_of(record->payload.at, record->payload.bytes);
    uint32_t id = reader_u32(&r);
    struct text filter = arena_text(arena, reader_text16(&r));
    struct text object = arena_text(arena, reader_text16(&r));
    if (record->kind == ARCHIVED_NAME) { /* Its two texts are the account and the name. */
        if (map_get_u64(&l->names, id) == NULL)
            map_put_u64(&l->names, id, arena_print(arena, STREAM_FORMAT, object.at, filter.at));
        return;
    }
    if (record->index <= l->passed) return; /* It was fetched again after a restart. */
    l->last = record->index;
    if (ends_deletion(l, id, filter, object)) return;
    const char *account = arena_string(arena, reader_text16(&r));
    const char *name = arena_string(arena, reader_text16(&r));
    const char *stream =
        id == 0 ? arena_print(arena, STREAM_FORMAT, name, account) : map_get_u64(&l->names, id);
    const char *removal = record->kind == ARCHIVED_PURGE ? "purge" : "delete";
    char *text = arena_print(
        arena, "%-7s %s%s%s%s%s", record->kind == ARCHIVED_REPLACE ? "replace" : removal,
        stream != NULL ? stream : "a short-lived stream", filter.bytes != 0 ? ", subject " : "",
        filter.at, object.bytes != 0 ? ", deleted object " : "", object.at);
    for (char *at = text; *at != '\0'; at++) {
        if ((uint8_t)*at < ' ' || *at == '\x7f') *at = '?'; /* A client has chosen the names. */
    }
    bool chunks = filter.bytes != 0 && subject_match(TEXT("$O.*.C.*"), filter);
    l->take(l->ctx,
            &(struct follow_event){file, record->index, record->time_ns, stream, text, chunks});
}

static int read_file(struct listing *l, size_t i)
{
    char path[BACKUP_PATH_BYTES];
    struct record_file file;
    struct archived record;
    log_archive_path(l->archive, &l->archive->files[i], LOG_ARCHIVE_EVENTS, path);
    int rc = log_record_file_open(&file, path);
    while (rc == 0 && (rc = log_record_file_next(&file, &record)) == 0) {
        rc = log_record_file_unseal(&file, &l->archive->keyring.keys, &record);
        if (rc == 0) take_record(l, i, &record);
    }
    log_record_file_close(&file);
    l->passed = l->last;
    if (rc == E_NOTFOUND || rc == E_AGAIN) return 0;
    return backup_fail(rc, "cannot read all of %s: %s", path, err_text(rc));
}

int follow_events_each(struct log_archive *a, follow_event_taker *take, void *ctx)
{
    int rc = 0;
    for (size_t i = 0; i < a->count;) {
        struct listing l = {.archive = a, .take = take, .ctx = ctx};
        for (size_t end = log_archive_series_end(a, i); i < end; i++) {
            int failed = read_file(&l, i);
            if (failed != 0) rc = failed;
        }
        map_free(&l.names);
        map_free(&l.objects);
    }
    return rc;
}
