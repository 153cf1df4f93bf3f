/* tool_restore.c - `gannet restore`.
 *
 * The tool first checks the backup and the target. It then sends each stream through the log, as
 * `nats stream restore` does, so the target may have any number of nodes. A stream is usable only
 * when it is complete. It keeps its time of creation, by which --resume recognizes it
 * (restore_kept.h). The streams of an account whose JWT was deleted are left out. If one
 * stream fails, the tool connects again and continues with the next. Replacements take effect
 * together, or not at all. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/auth/backup_right.h"
#include "cmd/tool/backup/backup_history.h"
#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/backup/restore_kept.h"
#include "cmd/tool/backup/restore_undo.h"
#include "cmd/tool/backup/typed_time.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/state/config/fields.h"
#include "store/state/stream/account_jwt.h"
#include "store/state/stream/backup.h"

static const char usage[] =
    "usage: gannet restore --dir DIR [--name NAME] [--until TIME] [--account NAME]...\n"
    "                      [--stream NAME]... [--as NAME] [--replace | --resume] [--no-jwts]\n"
    "                      [--trim] [--dry-run] [--server URL] [login options]\n"
    "       gannet restore --dir DIR --undo NUMBER [--dry-run] [--server URL] [login options]\n"
    "Restores a backup, or the state of any time, into a running cluster. Without --stream or\n"
    "--replace, its accounts must have no streams yet. --undo puts back what a listed delete or\n"
    "purge has removed, and keeps all later writes.\n";

/* ---- before anything is written ---- */

/* Returns whether the restore will push a JWT for the account. */
static bool brings_jwt(const struct restore_job *j, struct text account)
{
    struct account_jwt jwt;
    return !j->no_jwts && j->streams.count == 0 && command_line_selects(&j->accounts, account) &&
           account_jwt_get(j->view.state, account, &jwt) && jwt.token.bytes != 0;
}

/* Returns whether the account's JWT was deleted. The operator may still ask for its streams. */
static bool stays_deleted(const struct restore_job *j, struct text account)
{
    struct account_jwt jwt;
    return j->accounts.count == 0 && account_jwt_get(j->view.state, account, &jwt) &&
           jwt.token.bytes == 0;
}

static bool chosen(const struct restore_job *j, const struct stream *s)
{
    return command_line_selects(&j->accounts, s->account) &&
           command_line_selects(&j->streams, s->config.name) && !stays_deleted(j, s->account);
}

static int check_kept(struct restore_job *j, struct stream *s)
{
    struct restore_target t;
    int rc = restore_job_ask(j, s, 0, &t);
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

static void announce_copies(const struct restore_job *j, const struct stream *s)
{
    const struct stream *copy = NULL;
    for (size_t at = 0; (copy = state_stream_each(j->view.state, &at)) != NULL;) {
        for (size_t i = 0; !chosen(j, copy) && i < stream_source_count(copy); i++) {
            if (backup_origin(copy, i) != s) continue;
            printf("Its copy %.*s is not replaced, and keeps the later messages\n",
                   (int)copy->config.name.bytes, copy->config.name.at);
            break;
        }
    }
}

static int announce_loss(struct restore_job *j, struct stream *s)
{
    struct restore_target t;
    int rc = restore_job_ask(j, s, 0, &t);
    if (rc != 0) return rc;
    bool same = t.created == s->created_ns && j->as == NULL;
    struct text name = restore_job_name(j, s);
    printf("Stream %.*s of account %.*s will be replaced. This loses its %" PRIu64
           " later messages and %" PRIu64 " later consumers; %" PRIu64
           " consumers return to their earlier positions\n",
           (int)name.bytes, name.at, (int)s->account.bytes, s->account.at,
           t.all_messages - (same ? t.messages : 0), t.all_consumers - (same ? t.consumers : 0),
           same ? t.consumers : 0);
    if (j->as == NULL) announce_copies(j, s);
    j->replaced++;
    return 0;
}

/* Sets *present if the target has the complete stream, or has had it. */
static int check_target(struct restore_job *j, const struct stream *s, bool *present)
{
    struct restore_target t;
    int rc = restore_job_ask(j, s, 0, &t);
    if (rc != 0) return rc;
    const char *account = arena_string(&j->folder.arena, s->account);
    *present = t.created != 0;
    j->level = t.level;
    if (t.level < (j->replace || j->as != NULL ? LEVEL_RESTORE_BESIDE : LEVEL_BACKUP))
        return backup_fail(E_VERSION,
                           "some nodes of the target run an older version; upgrade them");
    if (!t.jetstream && !brings_jwt(j, s->account)) {
        return backup_fail(E_DENIED,
                           "the target has no account %s with JetStream; configure it, or "
                           "choose other accounts with --account",
                           account);
    }
    if (j->replace) return 0;
    if (*present && (j->as != NULL || (j->streams.count != 0 && !j->resume))) {
        return backup_fail(E_EXISTS,
                           "account %s of the target has a stream %s. Choose another name with "
                           "--as, or pass --replace",
                           account, arena_string(&j->folder.arena, restore_job_name(j, s)));
    }
    if (t.streams != 0 && !j->resume && j->streams.count == 0) {
        return backup_fail(
            E_EXISTS,
            "account %s of the target is not empty; choose a --stream, pass --replace, or "
            "pass --resume if a restore of this backup was interrupted",
            account);
    }
    if (!*present || t.created == s->created_ns) return 0;
    return backup_fail(E_EXISTS,
                       "account %s of the target has a stream %.*s that is not from this "
                       "backup; delete it",
                       account, (int)s->config.name.bytes, s->config.name.at);
}

/* Each name must mean exactly one stream. */
static int check_names(const struct restore_job *j)
{
    for (size_t k = 0; k < j->streams.count; k++) {
        size_t found = 0;
        for (size_t i = 0; i < j->view.count; i++) {
            const struct stream *s = j->view.streams[i];
            found += chosen(j, s) && text_equal(s->config.name, text_of(j->streams.at[k]));
        }
        if (found == 0)
            return backup_fail(E_NOTFOUND, "there was no stream %s then", j->streams.at[k]);
        if (found > 1)
            return backup_fail(E_INVAL, "several accounts have a stream %s; give --account",
                               j->streams.at[k]);
    }
    return 0;
}

static int confirm_loss(const struct restore_job *j)
{
    char answer[8] = "";
    if (j->replaced == 0) return 0;
    printf("What a stream takes in until its replacement is complete is lost too\n");
    if (j->streams.count == 0) printf("Streams that were created later stay as they are\n");
    if (!restore_job_stages(j))
        printf("The target runs an older version, so the streams are replaced one by one\n");
    if (j->dry_run || !isatty(STDIN_FILENO)) return 0;
    printf("Type yes to go on: ");
    (void)fflush(stdout);
    return fgets(answer, sizeof answer, stdin) != NULL && strcmp(answer, "yes\n") == 0 ? 0
                                                                                       : E_CANCELED;
}

/* Leaves only the streams that are to be sent in the view. */
static int plan(struct restore_job *j)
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
        if (!chosen(j, v->streams[i])) continue;
        int rc = check_target(j, v->streams[i], &present);
        if (rc == 0 && present) rc = (j->replace ? announce_loss : check_kept)(j, v->streams[i]);
        if (rc != 0) return rc;
        if (!present || j->replace) v->streams[count++] = v->streams[i];
    }
    v->count = count;
    return 0;
}

static int open_backup(struct restore_job *j)
{
    if (j->until != NULL) return follow_replay_until(&j->replay, j->until);
    int rc = j->name == NULL ? backup_history_choose(&j->folder, &j->list) : 0;
    if (rc == 0) rc = backup_folder_check(&j->folder, &j->list);
    if (rc == 0) follow_replay_find_later(&j->replay);
    return rc == 0 ? backup_view_open(&j->view, &j->folder, &j->list) : rc;
}

/* After an interrupted restore, the latest backup may be one of the half-restored target. */
static int check_not_own(struct restore_job *j)
{
    struct restore_target t;
    if (!j->resume || j->replay.earlier == NULL) return 0;
    int rc = restore_job_ask(j, NULL, 0, &t);
    const struct text *nodes = t.nodes.at;
    for (size_t i = 0; rc == 0 && i < t.nodes.count; i++) {
        if (!text_equal(nodes[i], j->list.contents.cluster_id)) continue;
        rc = backup_fail(E_INVAL,
                         "backup %s is of the target itself. To continue the restore of the "
                         "cluster before it, add --name %s",
                         j->list.name, j->replay.earlier->name);
    }
    return rc;
}

static void tell_later(struct restore_job *j)
{
    if (j->replay.later_ns == 0) return;
    printf("This leaves out the archive's later changes, up to %s. To include them: gannet restore "
           "--dir %s --name %s --until latest",
           typed_time_text(&j->folder.arena, j->replay.later_ns), j->dir, j->list.name);
    for (size_t i = 0; i < j->accounts.count; i++) {
        printf(" --account '%s'", j->accounts.at[i]);
    }
    for (size_t i = 0; i < j->streams.count; i++) {
        printf(" --stream '%s'", j->streams.at[i]);
    }
    if (j->as != NULL) printf(" --as '%s'", j->as);
    printf("%s\n", j->dry_run && !j->replace ? "" : " --replace");
}

static int prepare(struct restore_job *j)
{
    int rc = open_backup(j);
    if (rc == 0) rc = check_names(j);
    if (rc == 0) rc = restore_job_connect(j);
    if (rc == 0) rc = check_not_own(j);
    if (rc == 0) rc = plan(j);
    if (rc == 0) rc = restore_job_check_limits(j, j->view.streams, j->view.count);
    if (rc == 0) tell_later(j);
    if (rc == 0) rc = confirm_loss(j);
    return rc == 0 && j->replaced != 0 ? restore_job_connect(j)
                                       : rc; /* The user may have taken long. */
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
static int send_deletion(struct restore_job *j, const struct account_jwt *jwt)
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
    struct json_out json;
    json_out_begin(&json);
    json_out_i64(&json, "issued", jwt->issued_s);
    json_out_text(&json, "order", jwt->order);
    const char *subject = arena_print(arena, ACCOUNT_JWT_RESTORE_SUBJECT("%s"), jwt->account.at);
    int rc = tool_client_ask(&j->client, arena, subject, json_out_end(&json), &pushed_table, &p);
    json_out_free(&json);
    if (rc == 0 && (p.code == 0 || p.code == ACCOUNT_JWT_CODE_OLDER)) return 0;
    const char *failure = rc == E_NOTFOUND
                              ? "the target needs version 0.4.0 and the resolver `full`"
                              : j->client.error;
    return backup_fail(E_DENIED,
                       "the deletion of account %s was not restored, and no stream: %s. Delete the "
                       "account in the target, or pass --no-jwts",
                       jwt->account.at, rc != 0 ? failure : p.description.at);
}

static int send_jwts(struct restore_job *j)
{
    struct account_jwt jwt;
    size_t count = 0;
    for (size_t at = 0; account_jwt_next(j->view.state, &at, &jwt);) {
        struct pushed p = {0};
        if (j->streams.count == 0 && stays_deleted(j, jwt.account) && send_deletion(j, &jwt) != 0)
            return E_DENIED;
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
    return restore_job_connect(j); /* A login waits until its node has all pushed JWTs. */
}

/* A copy that is replaced before its origin would take the origin's later messages again. But an
 * interest or work-queue origin must know its readers when it comes. */
static void put_origins_first(struct backup_view *v)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->streams[i]->config.retention != RETENTION_LIMITS) return;
    }
    for (size_t i = 0; i < v->count / 2; i++) {
        struct stream *s = v->streams[i];
        v->streams[i] = v->streams[v->count - 1 - i];
        v->streams[v->count - 1 - i] = s;
    }
}

static int send_streams(struct restore_job *j)
{
    const struct backup_view *v = &j->view;
    bool stages = restore_job_stages(j);
    size_t restored = 0;
    int rc = 0;
    if (j->replace && !stages) put_origins_first(&j->view);
    j->progress = progress_start("Restoring");
    for (size_t i = 0; i < v->count; i++) {
        j->progress.total += store_stream_bytes(v->streams[i]->store);
    }
    for (size_t i = 0; i < v->count; i++) {
        int failed = restore_job_send(j, v->streams[i], 0);
        restored += failed == 0;
        if (failed != 0 && rc != E_CORRUPT) rc = failed;
        /* On the old connection, late answers would pass for those of the next stream. */
        if (failed != 0 && (stages || restore_job_connect(j) != 0)) break;
    }
    if (rc == 0 && j->changed == 0) return stages && v->count != 0 ? restore_job_swap(j) : 0;
    const char *advice = j->as != NULL ? "" : " with --resume";
    if (j->replace)
        advice = ". The target keeps a stream until its replacement is complete; if it lacks the "
                 "space for both, delete the stream";
    return backup_fail(rc != 0 ? rc : E_EXISTS,
                       "%zu of %zu streams were not restored. Remove the cause, then run this "
                       "command again%s",
                       v->count + j->changed - (stages ? 0 : restored), v->count + j->changed,
                       advice);
}

static int restore(struct restore_job *j)
{
    const struct backup_view *v = &j->view;
    int rc = prepare(j);
    if (rc != 0) return backup_fail(rc, "nothing was written");
    if (j->dry_run) {
        printf("Backup %s would be restored: log index %" PRIu64
               ", %zu streams. Nothing was written\n",
               j->list.name, state_at(v->state).index, v->count);
    } else {
        rc = send_jwts(j);
        if (rc == 0) rc = send_streams(j);
        if (rc != 0) return rc;
        printf("Backup %s is restored: log index %" PRIu64
               ", %zu streams sent, %zu already there\n",
               j->list.name, state_at(v->state).index, v->count, j->kept);
    }
    return j->replay.damaged ? backup_fail(E_CORRUPT, "the changes after the damage are missing")
                             : 0;
}

static bool read_words(struct restore_job *j, int argc, char **argv)
{
    const char *undo = NULL;
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--dir", "DIR", "the folder of backups", .text = &j->dir},
        {"--name", "NAME", "this backup, not the newest", .text = &j->name},
        {"--account", "NAME", "only this account; may be repeated", .list = &j->accounts},
        {"--until", "TIME", "the state just before this time, such as \"2027-01-02 03:04 UTC\" or \"10m ago\", "
         "or before the entry of this number; it needs gannet backup --follow. With latest: all that "
         "DIR has of the last cluster with data", .text = &j->until},
        {"--undo", "NUMBER", "put back what this delete or purge of gannet backup list has removed",
         .text = &undo, .once = true},
        {"--dry-run", NULL, "say what would be done, and write nothing", .on = &j->dry_run},
        {"--stream", "NAME", "only this stream, also into an account in use; may be repeated",
         .list = &j->streams},
        {"--as", "NAME", "give that stream's messages this name, without subjects and consumers",
         .text = &j->as},
        {"--replace", NULL, "replace a stream that the target has, after saying what is lost",
         .on = &j->replace},
        {"--trim", NULL, "go on although the target's policies or their absence delete restored messages",
         .on = &j->trim},
        {"--no-jwts", NULL, "do not push the account JWTs that the backup has", .on = &j->no_jwts},
        {"--resume", NULL, "continue an interrupted restore: keep the streams that it completed",
         .on = &j->resume},
        {"--key-file", "FILE", COMMAND_LINE_KEY_HELP, .text = &j->key_file},
        {"--", .login = &j->login},
    };
    /* clang-format on */
    const struct command_line line = {j->login.name, usage, options, ARRAY_COUNT(options),
                                      "--dir /var/backups/gannet --dry-run -s nats://node1:4222"};
    if (!command_line_read(&line, argc, argv) || !tool_options_finish(&j->login, true))
        return false;
    if (j->as != NULL && (j->streams.count != 1 || !fields_name_valid(text_of(j->as))))
        return command_line_refuse(&line, "--as needs one --stream, and a valid name of a stream");
    if (undo != NULL && !follow_replay_number(undo, &j->undo))
        return command_line_refuse(&line, "--undo needs a number that gannet backup list shows");
    if (undo != NULL && (j->until != NULL || j->as != NULL || j->replace || j->resume))
        return command_line_refuse(&line, "--undo excludes --until, --as, --replace and --resume");
    if (j->replace && j->resume) return command_line_refuse(&line, "give --replace or --resume");
    if (j->dir == NULL) return command_line_refuse(&line, "give --dir");
    return j->login.url != NULL ||
           command_line_refuse(&line, "give --server, or export GANNET_URL");
}

int tool_restore(int argc, char **argv)
{
    static struct restore_job j = {.login.name = "gannet restore", .client.fd = -1};
    if (!read_words(&j, argc, argv)) return EXIT_USAGE;
    j.login.inbox_prefix = BACKUP_RIGHT_INBOX;
    int rc = backup_folder_open(&j.folder, j.dir, j.key_file, false);
    j.replay = (struct follow_replay){.folder = &j.folder, .view = &j.view, .list = &j.list};
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (rc == 0 && j.name != NULL) rc = backup_folder_load(&j.folder, j.name, &j.list);
    if (rc == 0) rc = j.undo != 0 ? restore_undo_run(&j) : restore(&j);
    tool_client_close(&j.client);
    backup_view_close(&j.view);
    backup_folder_close(&j.folder);
    return backup_exit_status(rc);
}
