/* tool_restore.c - `gannet restore`.
 *
 * The tool first checks the backup and the target. It then sends each stream through the log, as
 * `nats stream restore` does, so the target may have any number of nodes. A stream is usable only
 * when it is complete. It keeps its time of creation, by which --resume recognizes it
 * (restore_kept.h). The streams of an account whose JWT was deleted are left out. If one
 * stream fails, the tool connects again and continues with the next. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/auth/backup_right.h"
#include "cmd/tool/backup/backup_history.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/restore_client.h"
#include "cmd/tool/backup/restore_kept.h"
#include "cmd/tool/tools.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/state/stream/account_jwt.h"
#include "store/state/stream/backup.h"

#define WAIT_MS 60000

static const char usage[] =
    "usage: gannet restore --dir DIR [--name NAME] [--account NAME]... [--resume] [--no-jwts]\n"
    "                      [--server URL] [login options]\n"
    "Restores a backup into a running cluster whose accounts have no streams yet.\n";

struct job {
    struct tool_login login;
    const char *dir, *name, *key_file;
    struct command_line_list accounts;
    bool resume, no_jwts;
    struct backup_folder folder;
    struct backup_list list;
    struct backup_view view;
    struct tool_client client;
    struct restore_client restore;
    struct progress progress;
    size_t kept;    /* Streams that an earlier run completed. */
    size_t changed; /* Streams that the target has, but without all that the backup has. */
    uint64_t level; /* The target's feature level. */
};

struct target {
    uint64_t level, streams, messages, consumers;
    int64_t created; /* 0 if the stream is absent or unfinished. */
    bool jetstream;
    bool counted; /* `messages` and `consumers` are those of the backup that the stream has. */
    struct text error;
};
static const struct json_in_field target_fields[] = {
    JSON_IN(target, level, U64),    JSON_IN(target, streams, U64),
    JSON_IN(target, created, I64),  JSON_IN(target, jetstream, BOOL),
    JSON_IN(target, error, RAW),    JSON_IN(target, counted, BOOL),
    JSON_IN(target, messages, U64), JSON_IN(target, consumers, U64),
};
static const struct json_in_table target_table = JSON_IN_TABLE(target, target_fields);

/* ---- before anything is written ---- */

/* Returns whether the restore will push a JWT for the account. */
static bool brings_jwt(const struct job *j, struct text account)
{
    struct account_jwt jwt;
    return !j->no_jwts && command_line_selects(&j->accounts, account) &&
           account_jwt_get(j->view.state, account, &jwt) && jwt.token.bytes != 0;
}

/* Returns whether the account's JWT was deleted. The operator may still ask for its streams. */
static bool stays_deleted(const struct job *j, struct text account)
{
    struct account_jwt jwt;
    return j->accounts.count == 0 && account_jwt_get(j->view.state, account, &jwt) &&
           jwt.token.bytes == 0;
}

static int ask_target(struct job *j, const struct stream *s, struct target *out)
{
    struct json_out json;
    json_out_begin(&json);
    json_out_text(&json, "account", s->account);
    json_out_text(&json, "stream", s->config.name);
    if (j->level >= LEVEL_RESTORE_DELETION) { /* Earlier versions do not know these. */
        json_out_u64(&json, "last_seq", stream_counts(s).last);
        json_out_i64(&json, "consumer_ns", restore_kept_newest_consumer(s));
    }
    *out = (struct target){0};
    int rc = tool_client_ask(&j->client, &j->folder.arena, "$JS.API.ACCOUNT.RESTORABLE",
                             json_out_end(&json), &target_table, out);
    json_out_free(&json);
    if (rc == 0 && out->error.bytes == 0) return 0;
    return backup_fail(E_DENIED,
                       "%s. The user must be in the system account, and the cluster must "
                       "have a leader and run a version that has this command",
                       rc != 0 ? j->client.error : out->error.at);
}

static int check_kept(struct job *j, struct stream *s)
{
    struct target t;
    int rc = ask_target(j, s, &t);
    if (rc != 0) return rc;
    if (j->level < LEVEL_RESTORE_DELETION || !t.counted) {
        (void)backup_fail(0, "stream %.*s is kept unchecked: the target runs an older version",
                          (int)s->config.name.bytes, s->config.name.at);
    } else {
        rc = restore_kept_check(s, (struct restore_kept){t.messages, t.consumers},
                                env_wall_ns(j->folder.env));
    }
    j->kept += rc == 0;
    j->changed += rc == E_EXISTS;
    return rc == E_EXISTS ? 0 : rc;
}

/* Sets *present if the target has the complete stream, or has had it. */
static int check_target(struct job *j, const struct stream *s, bool *present)
{
    struct target t;
    int rc = ask_target(j, s, &t);
    if (rc != 0) return rc;
    const char *account = arena_string(&j->folder.arena, s->account);
    *present = t.created != 0;
    j->level = t.level;
    if (t.level < LEVEL_BACKUP)
        return backup_fail(E_VERSION,
                           "some nodes of the target run an older version; upgrade them");
    if (!t.jetstream && !brings_jwt(j, s->account)) {
        return backup_fail(E_DENIED,
                           "the target has no account %s with JetStream; configure it, or "
                           "choose other accounts with --account",
                           account);
    }
    if (t.streams != 0 && !j->resume) {
        return backup_fail(E_EXISTS,
                           "account %s of the target is not empty; delete its streams, or "
                           "pass --resume if a restore of this backup was interrupted",
                           account);
    }
    if (!*present || t.created == s->created_ns) return 0;
    return backup_fail(E_EXISTS,
                       "account %s of the target has a stream %.*s that is not from this "
                       "backup; delete it",
                       account, (int)s->config.name.bytes, s->config.name.at);
}

/* Leaves only the streams that are to be sent in the view. */
static int plan(struct job *j)
{
    struct backup_view *v = &j->view;
    size_t count = 0;
    for (size_t i = 0; i < j->accounts.count; i++) {
        if (state_stream_count(v->state, text_of(j->accounts.at[i])) == 0 &&
            !brings_jwt(j, text_of(j->accounts.at[i])))
            return backup_fail(E_NOTFOUND, "the backup has no streams of account %s",
                               j->accounts.at[i]);
    }
    for (size_t i = 0; i < v->count; i++) {
        bool present = false;
        if (!command_line_selects(&j->accounts, v->streams[i]->account)) continue;
        if (stays_deleted(j, v->streams[i]->account)) continue;
        int rc = check_target(j, v->streams[i], &present);
        if (rc == 0 && present) rc = check_kept(j, v->streams[i]);
        if (rc != 0) return rc;
        if (!present) v->streams[count++] = v->streams[i];
    }
    v->count = count;
    return 0;
}

static int connect_target(struct job *j)
{
    tool_client_close(&j->client);
    int rc = tool_client_login(&j->client, &j->login);
    j->client.wait_ms = WAIT_MS;
    return rc == 0 ? 0 : backup_fail(rc, "%s", j->client.error);
}

static int prepare(struct job *j)
{
    int rc = j->name != NULL ? backup_folder_load(&j->folder, j->name, &j->list)
                             : backup_history_choose(&j->folder, &j->list);
    if (rc == 0) rc = backup_folder_check(&j->folder, &j->list);
    if (rc == 0) rc = backup_view_open(&j->view, &j->folder, &j->list);
    if (rc == 0) rc = connect_target(j);
    return rc == 0 ? plan(j) : rc;
}

/* ---- sending ---- */

struct pushed {
    int64_t code;
    struct text description;
};
static const struct json_in_field error_fields[] = {JSON_IN(pushed, code, I64),
                                                    JSON_IN(pushed, description, TEXT)};
static const struct json_in_table error_table = JSON_IN_TABLE(pushed, error_fields);
static const struct json_in_field pushed_fields[] = {
    {"error", .kind = JSON_IN_GROUP, .table = &error_table}};
static const struct json_in_table pushed_table = JSON_IN_TABLE(pushed, pushed_fields);

/* The target's config may still preload the JWT. */
static int send_deletion(struct job *j, const struct account_jwt *jwt)
{
    struct arena *arena = &j->folder.arena;
    struct pushed p = {0};
    size_t streams = state_stream_count(j->view.state, jwt->account);
    if (streams != 0) {
        printf("Account %s was deleted, so its %zu streams are left out. For them, push its JWT "
               "and restore with --account\n",
               jwt->account.at, streams);
    }
    if (j->no_jwts) return 0;
    int rc = tool_client_ask(
        &j->client, arena,
        arena_print(arena, "$JS.API.ACCOUNT.RESTORE.DELETED.%s", jwt->account.at),
        text_of(arena_print(arena, "{\"issued\":%" PRId64 "}", jwt->issued_s)), &pushed_table, &p);
    if (rc == 0 && p.code == 0) return 0;
    return backup_fail(
        E_DENIED,
        "the deletion of account %s was not restored, and no stream: %s. Upgrade the "
        "target, or delete the account there and pass --no-jwts",
        jwt->account.at, rc != 0 ? j->client.error : p.description.at);
}

static int send_jwts(struct job *j)
{
    struct account_jwt jwt;
    size_t count = 0;
    for (size_t at = 0; account_jwt_next(j->view.state, &at, &jwt);) {
        struct pushed p = {0};
        if (stays_deleted(j, jwt.account) && send_deletion(j, &jwt) != 0) return E_DENIED;
        if (!brings_jwt(j, jwt.account)) continue;
        int rc = tool_client_ask(&j->client, &j->folder.arena, "$SYS.REQ.CLAIMS.UPDATE", jwt.token,
                                 &pushed_table, &p);
        if (rc != 0 || (p.code != 0 && p.code != ACCOUNT_JWT_CODE_OLDER))
            return backup_fail(
                E_DENIED,
                "the JWT of account %s was not restored, and no stream: %s. The target "
                "needs the resolver `full` and the same operator, or pass --no-jwts",
                jwt.account.at, rc != 0 ? j->client.error : p.description.at);
        count++;
    }
    if (count == 0) return 0;
    printf("The target has the JWTs of %zu accounts, or newer ones\n", count);
    return connect_target(j); /* A login waits until its node has all pushed JWTs. */
}

static int flush_records(void *ctx)
{
    return restore_client_flush(ctx);
}

static int send_records(struct job *j, struct stream *s)
{
    struct restore_client *r = &j->restore;
    struct backup_sink sink = {.out = &r->out,
                               .flush = flush_records,
                               .ctx = r,
                               .level = j->level,
                               .progress = &j->progress};
    int rc = backup_view_records(s, &sink);
    if (rc != 0) return rc;
    /* Messages with a TTL may expire while the rest is still being sent. */
    backup_put_end(&r->out, stream_counts(s).last,
                   s->config.allow_msg_ttl ? BACKUP_UNCOUNTED : sink.messages);
    return restore_client_end(r);
}

static int send_stream(struct job *j, struct stream *s)
{
    const char *name = arena_string(&j->folder.arena, s->config.name);
    struct account_limits source_limits = state_account_limits(j->view.state, s->account);
    struct writer config = backup_view_config(s);
    struct writer limits = {0};
    if (j->level >= LEVEL_RESTORE_AS_STORED) entry_put_limits(&limits, &source_limits);
    struct restore_request request = {.stream = name,
                                      .config = writer_all(&config),
                                      .account = s->account,
                                      .limits = writer_all(&limits)};
    j->client.error[0] = '\0';
    int rc = restore_client_begin(&j->restore, &j->client, &request);
    if (rc == 0) rc = send_records(j, s);
    restore_client_free(&j->restore);
    writer_free(&config);
    writer_free(&limits);
    if (rc == 0) return 0;
    return backup_fail(rc, "stream %s of account %.*s was not restored: %s", name,
                       (int)s->account.bytes, s->account.at,
                       j->client.error[0] != '\0' ? j->client.error : err_text(rc));
}

static int restore(struct job *j)
{
    const struct backup_view *v = &j->view;
    size_t restored = 0;
    int rc = prepare(j);
    if (rc != 0) return backup_fail(rc, "nothing was written");
    rc = send_jwts(j);
    if (rc != 0) return rc;
    j->progress = progress_start("Restoring");
    for (size_t i = 0; i < v->count; i++) {
        j->progress.total += store_stream_bytes(v->streams[i]->store);
    }
    for (size_t i = 0; i < v->count; i++) {
        int failed = send_stream(j, v->streams[i]);
        restored += failed == 0;
        if (failed != 0 && rc != E_CORRUPT) rc = failed;
        /* On the old connection, late answers would pass for those of the next stream. */
        if (failed != 0 && connect_target(j) != 0) break;
    }
    if (rc != 0 || j->changed != 0) {
        return backup_fail(rc != 0 ? rc : E_EXISTS,
                           "%zu of %zu streams were not restored. Remove the cause, then run this "
                           "command again with --resume",
                           v->count + j->changed - restored, v->count + j->changed);
    }
    printf("Backup %s is restored: log index %" PRIu64 ", %zu streams sent, %zu already there\n",
           j->list.name, j->list.index, v->count, j->kept);
    return 0;
}

static bool read_words(struct job *j, int argc, char **argv)
{
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--dir", "DIR", "the folder of backups", .text = &j->dir},
        {"--name", "NAME", "this backup, not the newest", .text = &j->name},
        {"--account", "NAME", "only this account; may be repeated", .list = &j->accounts},
        {"--no-jwts", NULL, "do not push the account JWTs that the backup has", .on = &j->no_jwts},
        {"--resume", NULL, "continue an interrupted restore: keep the streams that it completed",
         .on = &j->resume},
        {"--key-file", "FILE", COMMAND_LINE_KEY_HELP, .text = &j->key_file},
        {"--", .login = &j->login},
    };
    /* clang-format on */
    const struct command_line line = {j->login.name, usage, options, ARRAY_COUNT(options)};
    if (!command_line_read(&line, argc, argv) || !tool_options_finish(&j->login, true))
        return false;
    return (j->dir != NULL && j->login.url != NULL) ||
           command_line_refuse(&line, "give --dir and --server");
}

int tool_restore(int argc, char **argv)
{
    static struct job j = {.login.name = "gannet restore", .client.fd = -1};
    if (!read_words(&j, argc, argv)) return EXIT_USAGE;
    j.login.inbox_prefix = BACKUP_RIGHT_INBOX;
    int rc = backup_folder_open(&j.folder, j.dir, j.key_file, false);
    if (rc == 0) rc = restore(&j);
    tool_client_close(&j.client);
    backup_view_close(&j.view);
    backup_folder_close(&j.folder);
    return backup_exit_status(rc);
}
