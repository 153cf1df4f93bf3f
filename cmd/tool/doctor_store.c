/* doctor_store.c - see doctor_store.h.
 *
 * Opens the Raft log and the state as a start would, but RocksDB is read-only and the environment
 * drops all writes. The state is as of its last flush: log entries after that are not applied. */
#include "cmd/tool/doctor_store.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "broker/monitor/status/survey.h"
#include "cluster/recovery/replaced.h"
#include "cmd/common/store_key.h"
#include "cmd/common/store_lock.h"
#include "raft/libraft/members.h"
#include "raft/log/log.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/kv/kv.h"
#include "store/state/common/suspension.h"

#define PATH_BYTES (QUARANTINE_DIR_BYTES + 32)
#define CLOCK_BEHIND_NS (60 * (int64_t)NS_PER_S)

struct exam {
    struct env *env;
    struct quarantine directory;
    const char *key_file;
    struct keyring keyring;
    struct survey survey;
    struct crash_history crashes;
    struct store_at state_at;
    log_index log_last;
    int denied_rc; /* An error that tells nothing about the store, such as missing permissions. */
};

/* ---- an environment that writes nothing ---- */

static const struct env_ops *real_ops;

static int open_for_reading(struct env *env, const char *path, int flags, struct env_file **out)
{
    return real_ops->file_open(env, path, ENV_READ | (flags & ENV_DIRECT), out);
}

static int skip_write(struct env_file *file, uint64_t offset, const void *from, size_t bytes)
{
    (void)file, (void)offset, (void)from, (void)bytes;
    return 0;
}

static int skip_sync(struct env_file *file)
{
    (void)file;
    return 0;
}

static int skip_truncate(struct env_file *file, uint64_t bytes)
{
    (void)file, (void)bytes;
    return 0;
}

static int skip_rename(struct env *env, const char *from, const char *to)
{
    (void)env, (void)from, (void)to;
    return 0;
}

static int skip_path(struct env *env, const char *path)
{
    (void)env, (void)path;
    return 0;
}

static struct env *read_only_env(void)
{
    static struct env_ops ops;
    struct env *env = env_uv_new();
    real_ops = env->ops;
    ops = *real_ops;
    ops.file_open = open_for_reading;
    ops.file_write = skip_write;
    ops.file_sync = skip_sync;
    ops.file_truncate = skip_truncate;
    ops.rename = skip_rename;
    ops.unlink = ops.mkdir = ops.dir_sync = skip_path;
    env->ops = &ops;
    return env;
}

/* ---- the parts of a store ---- */

static const char *path_of(const struct exam *e, const char *name, char out[PATH_BYTES])
{
    (void)snprintf(out, PATH_BYTES, "%s/%s", e->directory.dir, name);
    return out;
}

static void note_failure(struct exam *e, const char *part, int rc)
{
    if (rc == E_DENIED || rc == E_VERSION || rc == E_KEY) {
        e->denied_rc = rc;
    } else if (rc != 0) {
        findings_add(&e->survey.findings, CONDITION_CORRUPT_STORE,
                     "The %s in %s cannot be read: %s.", part, e->directory.dir, err_text(rc));
    }
}

static void examine_members(struct exam *e, struct log *log)
{
    static struct conf conf;
    size_t voters = 0;
    if (members_in_log(log, log_last(log), &conf) != 0 || conf.count == 1) return;
    for (size_t i = 0; i < conf.count; i++) {
        voters += conf.members[i].role == CORE_VOTER;
    }
    checks_voters(&e->survey.findings, voters);
}

static void examine_log(struct exam *e)
{
    char dir[PATH_BYTES];
    struct log *log = NULL;
    const struct log_options o = {
        .env = e->env, .dir = path_of(e, "log", dir), .identity = XXH3_64bits("gannet", 6)};
    int rc = log_open(&o, &log);
    note_failure(e, "Raft log", rc);
    if (rc != 0) return;
    e->log_last = log_last(log);
    examine_members(e, log);
    log_close(log);
}

static void examine_streams(struct exam *e, struct state *state)
{
    struct survey *s = &e->survey;
    struct survey_item item;
    const struct stream *stream = NULL;
    size_t at = 0;
    s->state = state;
    s->accounts = accounts_new();
    while ((stream = state_stream_each(state, &at)) != NULL) {
        accounts_add(s->accounts, stream->account)->jetstream = true;
    }
    while (survey_next(s, &item)) {
        /* The survey gathers the findings. */
    }
    accounts_free(s->accounts);
    int64_t ahead_ns = state_now(state).ns - s->moment.now_ns;
    if (ahead_ns > CLOCK_BEHIND_NS) {
        findings_add(&s->findings, CONDITION_CLOCK_WRONG,
                     "This machine's clock is %" PRId64 " s behind the newest entry of the store.",
                     ahead_ns / (int64_t)NS_PER_S);
    }
}

static void examine_crashes(struct exam *e, struct state *state)
{
    struct findings *f = &e->survey.findings;
    struct work last = e->crashes.last;
    if (last.kind == WORK_APPLY && last.number > e->state_at.index) {
        findings_add(f, CONDITION_CRASHED, "This node crashed while it applied entry %" PRIu64 ".",
                     last.number);
    }
    for (size_t i = 0; i < e->crashes.repeated_count; i++) {
        struct work w = e->crashes.repeated[i];
        char text[SUSPENSION_TEXT_BYTES];
        if (w.kind == WORK_APPLY || w.number < suspension_resumes(state)) continue;
        if (suspension_has(state, w)) continue; /* The survey has reported it. */
        bool named = suspension_describe(state, w, text);
        /* The last flush may be older than the consumer or stream. */
        if (named || e->log_last > e->state_at.index)
            findings_add(f, CONDITION_CRASHED, "This node crashed twice in %s.",
                         named ? text : "the work of a recent consumer or stream");
    }
}

static void examine_state(struct exam *e)
{
    static const struct state_watcher no_watcher;
    char dir[PATH_BYTES];
    struct store_options so = {.env = e->env, .budget_bytes = MIB(64)};
    struct state_options o = {.watcher = &no_watcher};
    struct state *state = NULL;
    int rc = kv_rocks_open_read_only(e->env, path_of(e, "data", dir), MIB(16), &so.kv);
    if (rc == 0) rc = store_open(&so, &o.store, &o.at);
    if (rc == 0) rc = state_open(&o, &state);
    note_failure(e, "state", rc);
    if (rc == 0) {
        e->state_at = o.at;
        examine_streams(e, state);
        examine_crashes(e, state);
        state_close(state);
    }
    if (o.store != NULL) store_close(o.store);
}

static void examine_directory(struct exam *e)
{
    struct survey *s = &e->survey;
    uint64_t figures[VITALS] = {0};
    vitals_read_directory(&e->directory, figures);
    figures[VITAL_ENCRYPTION] = vitals_encryption(e->env);
    checks_node(&s->findings, "This node", figures, s->moment.now_ns);
    /* A store does not show its users. Only an earlier backup proves that one can be made. */
    if (figures[VITAL_BACKUP_S] != 0) {
        checks_backup(&s->findings, figures, s->oldest_stream_ns, s->moment.now_ns);
    }
    uint64_t lacking = 0;
    if (replaced_lacking(&e->directory, &lacking))
        checks_replaced(&s->findings, "This folder", 1, lacking);
    if (quarantine_marked(&e->directory)) {
        findings_add(&s->findings, CONDITION_CORRUPT_STORE, "The node has marked %s as corrupt.",
                     e->directory.dir);
    }
}

static void write_answer(const struct exam *e, struct writer *answer)
{
    struct json_out j;
    char scope[256];
    (void)snprintf(scope, sizeof scope,
                   "Examined one stopped node: its log up to entry %" PRIu64
                   ", and its streams and consumers as of entry %" PRIu64,
                   e->log_last, e->state_at.index);
    json_out_init(&j, answer, false);
    json_out_object(&j, NULL);
    findings_write(&e->survey.findings, &j);
    json_out_string(&j, "scope", scope);
    json_out_object_end(&j);
}

/* Returns why the store cannot be examined, or NULL. */
static const char *examine(struct exam *e)
{
    char dir[PATH_BYTES];
    bool any = false;
    int rc = e->env->ops->dir_list(e->env, path_of(e, "log", dir), quarantine_note_any, &any);
    if (rc == E_DENIED) return err_text(rc);
    if (!any) return "it holds no jetstream/log, so it is not a store of Gannet";
    if (!store_lock_take(e->directory.dir, STORE_LOCK_READ))
        return "a running node uses it; give that node's URL instead";
    rc = store_key_unlock(&e->keyring, e->env, e->directory.dir, e->key_file);
    if (rc != 0) return err_text(rc);
    examine_log(e);
    examine_state(e);
    examine_directory(e);
    return e->denied_rc != 0 ? err_text(e->denied_rc) : NULL;
}

bool doctor_store_examine(const char *store_dir, const char *key_file, struct writer *answer)
{
    const struct logger_options errors_only = {.capped = true, .least = LOGGER_ERR};
    const char *obstacle = "the path is too long";
    struct exam *e = check_alloc(sizeof *e);
    e->env = read_only_env();
    e->key_file = key_file;
    e->survey.moment.now_ns = env_wall_ns(e->env);
    if (logger_open(&errors_only) == 0 && strlen(store_dir) + 16 < QUARANTINE_DIR_BYTES) {
        quarantine_init(&e->directory, e->env, store_dir);
        crash_note_read(store_dir, e->survey.moment.now_ns / (int64_t)NS_PER_S, &e->crashes);
        obstacle = examine(e);
    }
    if (obstacle == NULL) {
        write_answer(e, answer);
    } else {
        (void)fprintf(stderr, "gannet doctor: cannot examine %s: %s\n", store_dir, obstacle);
    }
    findings_close(&e->survey.findings);
    keyring_close(&e->keyring);
    env_uv_free(e->env);
    free(e);
    return obstacle == NULL;
}
