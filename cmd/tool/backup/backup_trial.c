#include "cmd/tool/backup/backup_trial.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/recovery/adopt.h"
#include "store/base/entry_header.h"
#include "store/base/err.h"
#include "store/state/stream/backup.h"
#include "store/state/stream/restore_rules.h"

#define BUDGET_BYTES MIB(128)

struct trial {
    struct store *store;
    struct state *state;
    struct state_watcher watcher;
    int64_t now_ns;
    uint64_t entries;
    struct writer records;
    uint32_t stream; /* The id of the stream that is being restored. */
    stream_seq last; /* Its last message so far. */
    char error[700]; /* Why it was refused; empty if it was not. */
};

static void on_result(void *ctx, const struct apply_result *r)
{
    struct trial *t = ctx;
    char text[600];
    if (r->stream != NULL) t->stream = r->stream->id;
    if (r->error == JS_OK) return;
    (void)snprintf(t->error, sizeof t->error, "%s",
                   js_errors_text(r->error, r->detail, text, sizeof text));
}

/* Applies the command as a log entry, and frees it. */
static int apply_as_entry(struct trial *t, struct writer *command)
{
    struct writer w;
    struct batch_header batch = {
        .node = 1, .incarnation = 1, .number = ++t->entries, .bytes = (uint32_t)command->bytes};
    writer_init(&w, command->bytes + KIB(1));
    entry_header_put(&w, (struct entry_header){.time_ns = t->now_ns});
    entry_header_put_batch(&w, batch);
    writer_put(&w, command->base, command->bytes);
    writer_free(command);
    struct slice entry = writer_take(&w);
    state_apply(t->state, t->entries, 1, entry);
    slice_release(&entry);
    return t->error[0] == '\0' ? 0 : E_DENIED;
}

static int apply_step(struct trial *t, struct command_restore c)
{
    struct writer command = {0};
    c.stream = c.step == RESTORE_BEGIN ? 0 : t->stream;
    entry_put_restore(&command, &c);
    return apply_as_entry(t, &command);
}

static int try_message(struct trial *t, struct text record)
{
    struct store_msg m;
    struct reader r =
        reader_of(record.at + BACKUP_RECORD_BYTES, record.bytes - BACKUP_RECORD_BYTES);
    if (backup_get_message(r, &m) && restore_rules_message(t->state, &m, t->last)) {
        t->last = m.seq;
        return 0;
    }
    (void)snprintf(t->error, sizeof t->error, "message %" PRIu64 " is malformed", m.seq);
    return E_DENIED;
}

/* Message ids are skipped: like messages, they could outgrow the memory. */
static int try_records(void *ctx)
{
    struct trial *t = ctx;
    struct text rest = writer_all(&t->records);
    int rc = 0;
    while (rc == 0 && rest.bytes != 0) {
        struct text record = {.at = rest.at};
        uint8_t kind = 0;
        if (backup_record(rest, &record.bytes, &kind) != 0 || record.bytes == 0) {
            (void)snprintf(t->error, sizeof t->error, "a record is too large");
            rc = E_DENIED;
        } else if (kind == BACKUP_MESSAGE) {
            rc = try_message(t, record);
        } else if (kind != BACKUP_IDS) {
            rc =
                apply_step(t, (struct command_restore){.step = RESTORE_RECORDS, .records = record});
        }
        rest = (struct text){rest.at + record.bytes, rest.bytes - record.bytes};
    }
    t->records.bytes = 0;
    return rc;
}

static int try_stream(struct trial *t, struct stream *s, struct progress *progress)
{
    struct backup_sink sink = {.out = &t->records,
                               .flush = try_records,
                               .ctx = t,
                               .level = LEVEL_NEWEST,
                               .progress = progress};
    struct writer config = backup_view_config(s);
    struct command_restore c = {
        .step = RESTORE_BEGIN, .account = s->account, .config = writer_all(&config)};
    t->error[0] = '\0';
    t->last = 0;
    int rc = apply_step(t, c);
    if (rc == 0) rc = backup_view_records(s, &sink);
    if (rc == 0) {
        backup_put_end(&t->records, stream_counts(s).last, BACKUP_UNCOUNTED);
        rc = try_records(t);
    }
    c.step = RESTORE_FINISH;
    if (rc == 0) rc = apply_step(t, c);
    writer_free(&config);
    if (rc != E_DENIED) return rc;
    return backup_fail(E_DENIED, "stream %.*s of account %.*s would not be restored: %s",
                       (int)s->config.name.bytes, s->config.name.at, (int)s->account.bytes,
                       s->account.at, t->error);
}

static int try_all(struct trial *t, const struct backup_view *v)
{
    struct progress progress = progress_start("Reading messages");
    struct writer level = {0};
    entry_put_level(&level, &(struct command_level){LEVEL_NEWEST});
    int rc = apply_as_entry(t, &level);
    for (size_t i = 0; i < v->count; i++) {
        progress.total += store_stream_bytes(v->streams[i]->store);
    }
    for (size_t i = 0; i < v->count; i++) {
        int failed = try_stream(t, v->streams[i], &progress);
        if (failed != 0 && rc != E_CORRUPT) rc = failed;
    }
    return rc;
}

int backup_trial_run(const struct backup_view *v)
{
    char dir[BACKUP_PATH_BYTES + 8];
    struct trial t = {.now_ns = env_wall_ns(v->env)};
    struct store_options so = {.env = v->env, .budget_bytes = BUDGET_BYTES};
    struct state_options o = {.watcher = &t.watcher};
    t.watcher = (struct state_watcher){.result = on_result, .origin_ctx = &t};
    (void)snprintf(dir, sizeof dir, "%s/.trial", v->dir);
    int rc = kv_rocks_open(v->env, dir, MIB(1), &so.kv);
    if (rc == 0) rc = store_open(&so, &t.store, &o.at);
    o.store = t.store;
    if (rc == 0) rc = state_open(&o, &t.state);
    if (rc == 0) {
        rc = try_all(&t, v);
    } else {
        rc = backup_fail(E_IO, "cannot create a store in %s: %s; set TMPDIR", dir, err_text(rc));
    }
    if (t.state != NULL) state_close(t.state);
    if (t.store != NULL) store_close(t.store);
    writer_free(&t.records);
    adopt_remove(v->env, dir);
    return rc;
}
