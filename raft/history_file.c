/* history_file.c - see history_file.h. */
#include "raft/history_file.h"

#include <stdio.h>
#include <xxhash.h>

#include "raft/core.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"

#define RECORD "history"
#define WITNESS "applied"
#define FILE_BYTES 512 /* Both files have this size: one sector, so that no write is torn. */
#define CHECKED_BYTES (FILE_BYTES - sizeof(uint64_t))
#define PATH_BYTES 1700

/* Leaves the reader bad if the file is missing or corrupt. */
static int load(struct env *env, const char *path, uint8_t bytes[FILE_BYTES], struct reader *out)
{
    size_t got = 0;
    int rc = file_read(env, path, 0, bytes, FILE_BYTES, &got);
    struct reader check = reader_of(bytes + CHECKED_BYTES, sizeof(uint64_t));
    *out = reader_of(bytes, CHECKED_BYTES);
    out->bad =
        rc != 0 || got != FILE_BYTES || reader_u64(&check) != XXH3_64bits(bytes, CHECKED_BYTES);
    return rc == E_NOTFOUND ? 0 : rc;
}

static struct text seal(uint8_t bytes[FILE_BYTES])
{
    struct writer check = writer_over(bytes + CHECKED_BYTES, sizeof(uint64_t));
    writer_u64(&check, XXH3_64bits(bytes, CHECKED_BYTES));
    return (struct text){(const char *)bytes, FILE_BYTES};
}

int history_file_load(struct env *env, const char *dir, struct history_file *out)
{
    char path[PATH_BYTES];
    uint8_t bytes[FILE_BYTES];
    struct reader r;
    (void)snprintf(path, sizeof path, "%s/" RECORD, dir);
    int rc = load(env, path, bytes, &r);
    *out = (struct history_file){0};
    if (r.bad) return rc;
    history_decode_record(&r, &out->record);
    out->rival.generation = reader_u32(&r);
    out->rival.waits = reader_u8(&r) != 0;
    struct text name = reader_text16(&r);
    if (name.bytes != 0 && name.bytes < sizeof out->rival.name)
        memcpy(out->rival.name, name.at, name.bytes);
    out->used = reader_u8(&r) != 0;
    if (r.bad) *out = (struct history_file){0};
    return 0;
}

int history_file_store(struct env *env, const char *dir, const struct history_file *f)
{
    uint8_t bytes[FILE_BYTES] = {0};
    struct writer w = writer_over(bytes, CHECKED_BYTES);
    history_encode_record(&w, &f->record);
    writer_u32(&w, f->rival.generation);
    writer_u8(&w, f->rival.waits);
    writer_text16(&w, text_of(f->rival.name));
    writer_u8(&w, f->used);
    return file_replace(env, dir, RECORD, RECORD ".new", seal(bytes));
}

uint32_t history_file_next_epoch(const struct history_file *f, uint32_t epoch)
{
    uint32_t own = history_generation(&f->record, epoch);
    return 1 + (f->rival.generation > own ? f->rival.generation : own);
}

int history_file_load_witness(struct env *env, const char *dir, struct history_witness *w)
{
    char path[PATH_BYTES];
    uint8_t bytes[FILE_BYTES];
    struct reader r;
    (void)snprintf(path, sizeof path, "%s/" WITNESS, dir);
    int rc = load(env, path, bytes, &r);
    if (!r.bad) history_decode_witness(&r, w);
    if (r.bad) *w = (struct history_witness){0};
    return rc;
}

int history_file_store_witness(struct env *env, const char *dir, const struct history_witness *w)
{
    char path[PATH_BYTES];
    uint8_t bytes[FILE_BYTES] = {0};
    struct env_file *file = NULL;
    struct writer out = writer_over(bytes, CHECKED_BYTES);
    history_encode_witness(&out, w);
    (void)snprintf(path, sizeof path, "%s/" WITNESS, dir);
    int rc = env->ops->file_open(env, path, ENV_READ | ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = env->ops->file_write(file, 0, seal(bytes).at, FILE_BYTES);
    env->ops->file_close(file);
    return rc;
}

/* ---- of a group ---- */

const struct history_file *group_history(const struct group *g)
{
    return &g->history;
}

void group_history_store(struct group *g, const struct history_file *f)
{
    int rc = history_file_store(g->env, g->o.dir, f);
    if (rc != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "Cannot write %s/" RECORD ": %s. A restart would forget what this node has "
                 "learned of a salvage; check the volume",
                 g->o.dir, err_text(rc));
    g->history = *f;
}

uint32_t group_generation(const struct group *g)
{
    return history_generation(&g->history.record, group_epoch(g));
}

log_index group_log_end(const struct group *g, log_term *term)
{
    *term = log_term_at(g->log, log_last(g->log));
    return log_last(g->log);
}

/* The leader of `term` had every committed entry of the earlier terms. */
bool group_has_commands_after(const struct group *g, log_index index, log_term term)
{
    for (log_index i = log_last(g->log); i != 0; i--) {
        log_term its = log_term_at(g->log, i);
        if (its < term || (its == term && i <= index)) return false;
        if (i < log_first(g->log) || log_type_at(g->log, i) == LOG_COMMAND) return true;
    }
    return false;
}
