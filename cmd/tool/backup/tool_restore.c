/* tool_restore.c - `gannet restore`.
 *
 * The tool first checks the backup and the target. It then sends each stream through the log, as
 * `nats stream restore` does, so the target may have any number of nodes. A stream is usable only
 * when it is complete. It keeps its time of creation, by which --resume recognizes it
 * (restore_kept.h). The streams of an account whose JWT was deleted are left out. If one
 * stream fails, the tool connects again and continues with the next. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/auth/backup_right.h"
#include "cmd/tool/backup/backup_history.h"
#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/backup/follow_replay.h"
#include "cmd/tool/backup/restore_kept.h"
#include "cmd/tool/backup/restore_limits.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/restore_client.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/state/config/fields.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/account_jwt.h"
#include "store/state/stream/backup.h"

#define WAIT_MS 60000
#define VOTE_TRIES 30 /* A cluster that has just started needs a moment to adopt its policies. */
#define VOTE_PAUSE_US 100000

static const char usage[] =
    "usage: gannet restore --dir DIR [--name NAME] [--until TIME] [--account NAME]...\n"
    "                      [--stream NAME]... [--as NAME] [--replace | --resume] [--no-jwts]\n"
    "                      [--trim] [--server URL] [login options]\n"
    "Restores a backup, or the state of any time, into a running cluster. Without --stream or\n"
    "--replace, its accounts must have no streams yet.\n";

struct job {
    struct tool_login login;
    const char *dir, *name, *key_file;
    const char *until, *as;
    struct command_line_list accounts, streams;
    bool resume, no_jwts, replace, trim;
    bool damaged;    /* The archive of the log ended at damage. */
    size_t replaced; /* Streams of the target that the restore deletes. */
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
    uint64_t all_messages, all_consumers;
    int64_t created; /* 0 if the stream is absent or unfinished. */
    bool jetstream;
    bool counted; /* `messages` and `consumers` are those of the backup that the stream has. */
    bool policies_differ; /* The node's config has other policies than those in effect. */
    struct text policies, error;
};
static const struct json_in_field target_fields[] = {
    JSON_IN(target, level, U64),        JSON_IN(target, streams, U64),
    JSON_IN(target, created, I64),      JSON_IN(target, jetstream, BOOL),
    JSON_IN(target, error, RAW),        JSON_IN(target, counted, BOOL),
    JSON_IN(target, all_messages, U64), JSON_IN(target, all_consumers, U64),
    JSON_IN(target, messages, U64),     JSON_IN(target, consumers, U64),
    JSON_IN(target, policies, TEXT),    JSON_IN(target, policies_differ, BOOL),
};
static const struct json_in_table target_table = JSON_IN_TABLE(target, target_fields);

/* ---- before anything is written ---- */

/* Returns whether the restore will push a JWT for the account. */
static bool brings_jwt(const struct job *j, struct text account)
{
    struct account_jwt jwt;
    return !j->no_jwts && j->streams.count == 0 && command_line_selects(&j->accounts, account) &&
           account_jwt_get(j->view.state, account, &jwt) && jwt.token.bytes != 0;
}

/* Returns whether the account's JWT was deleted. The operator may still ask for its streams. */
static bool stays_deleted(const struct job *j, struct text account)
{
    struct account_jwt jwt;
    return j->accounts.count == 0 && account_jwt_get(j->view.state, account, &jwt) &&
           jwt.token.bytes == 0;
}

static bool chosen(const struct job *j, const struct stream *s)
{
    return command_line_selects(&j->accounts, s->account) &&
           command_line_selects(&j->streams, s->config.name) && !stays_deleted(j, s->account);
}

static struct text target_name(const struct job *j, const struct stream *s)
{
    return j->as != NULL ? text_of(j->as) : s->config.name;
}

static int ask(struct job *j, struct text body, struct target *out)
{
    *out = (struct target){0};
    int rc = tool_client_ask(&j->client, &j->folder.arena, "$JS.API.ACCOUNT.RESTORABLE", body,
                             &target_table, out);
    if (rc == 0 && out->error.bytes == 0) return 0;
    return backup_fail(E_DENIED,
                       "%s. The user must be in the system account, and the cluster must "
                       "have a leader and run a version that has this command",
                       rc != 0 ? j->client.error : out->error.at);
}

static int ask_target(struct job *j, const struct stream *s, struct target *out)
{
    struct json_out json;
    json_out_begin(&json);
    json_out_text(&json, "account", s->account);
    json_out_text(&json, "stream", target_name(j, s));
    if (j->level >= LEVEL_RESTORE_DELETION) { /* Earlier versions do not know these. */
        json_out_u64(&json, "last_seq", stream_counts(s).last);
        json_out_i64(&json, "consumer_ns", restore_kept_newest_consumer(s));
    }
    int rc = ask(j, json_out_end(&json), out);
    json_out_free(&json);
    return rc;
}

static int ask_policies(struct job *j, struct policy_set *out)
{
    struct target t = {.policies_differ = j->level >= LEVEL_POLICIES};
    for (int tries = 0; t.policies_differ && tries < VOTE_TRIES; tries++) {
        if (tries != 0) (void)usleep(VOTE_PAUSE_US);
        int rc = ask(j, TEXT("{\"policies\":true}"), &t);
        if (rc != 0) return rc;
    }
    if (policy_set_read(t.policies, out) == 0) return 0;
    return backup_fail(E_VERSION, "the target's policies need a later version of this tool");
}

static int check_limits(struct job *j)
{
    struct policy_set policies = {0};
    int64_t now_ns = env_wall_ns(j->folder.env);
    bool lowered = false;
    if (j->as != NULL) return 0;
    int rc = ask_policies(j, &policies);
    for (size_t i = 0; rc == 0 && i < j->view.count; i++) {
        lowered |= restore_limits_lowered(j->view.streams[i], &policies, now_ns);
        restore_limits_warn(j->view.streams[i], &policies, now_ns);
    }
    policy_set_free(&policies);
    if (!lowered || j->trim) return rc;
    return backup_fail(
        E_DENIED, "the target would delete restored messages, because its policies differ from "
                  "the backup's. Correct its policies, restore a --stream with --as, or accept "
                  "the loss with --trim");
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

static int announce_loss(struct job *j, struct stream *s)
{
    struct target t;
    int rc = ask_target(j, s, &t);
    if (rc != 0) return rc;
    bool same = t.created == s->created_ns && j->as == NULL;
    struct text name = target_name(j, s);
    printf("Stream %.*s of account %.*s will be replaced. This loses its %" PRIu64
           " later messages and %" PRIu64 " later consumers; %" PRIu64
           " consumers return to their earlier positions\n",
           (int)name.bytes, name.at, (int)s->account.bytes, s->account.at,
           t.all_messages - (same ? t.messages : 0), t.all_consumers - (same ? t.consumers : 0),
           same ? t.consumers : 0);
    j->replaced++;
    return 0;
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
                           account, arena_string(&j->folder.arena, target_name(j, s)));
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
static int check_names(const struct job *j)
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

static int confirm_loss(const struct job *j)
{
    char answer[8] = "";
    if (j->replaced == 0) return 0;
    printf("What a stream takes in until its replacement is complete is lost too\n");
    if (j->streams.count == 0) printf("Streams that were created later stay as they are\n");
    if (!isatty(STDIN_FILENO)) return 0;
    printf("Type yes to go on: ");
    (void)fflush(stdout);
    return fgets(answer, sizeof answer, stdin) != NULL && strcmp(answer, "yes\n") == 0 ? 0
                                                                                       : E_CANCELED;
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
        if (!chosen(j, v->streams[i])) continue;
        int rc = check_target(j, v->streams[i], &present);
        if (rc == 0 && present) rc = (j->replace ? announce_loss : check_kept)(j, v->streams[i]);
        if (rc != 0) return rc;
        if (!present || j->replace) v->streams[count++] = v->streams[i];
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

static int open_backup(struct job *j)
{
    int rc = j->name != NULL ? backup_folder_load(&j->folder, j->name, &j->list) : 0;
    if (rc == 0 && j->until != NULL)
        return follow_replay_open(&j->view, &j->folder, j->until, &j->list, &j->damaged);
    if (j->name == NULL) rc = backup_history_choose(&j->folder, &j->list);
    if (rc == 0) rc = backup_folder_check(&j->folder, &j->list);
    return rc == 0 ? backup_view_open(&j->view, &j->folder, &j->list) : rc;
}

static int prepare(struct job *j)
{
    int rc = open_backup(j);
    if (rc == 0) rc = check_names(j);
    if (rc == 0) rc = connect_target(j);
    if (rc == 0) rc = plan(j);
    if (rc == 0) rc = check_limits(j);
    if (rc == 0) rc = confirm_loss(j);
    return rc == 0 && j->replaced != 0 ? connect_target(j) : rc; /* The user may have taken long. */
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

static int send_jwts(struct job *j)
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
    return connect_target(j); /* A login waits until its node has all pushed JWTs. */
}

static int flush_records(void *ctx)
{
    return restore_client_flush(ctx);
}

/* Returns the config of a stream that only shows old messages. Nothing enters or leaves it. */
static struct writer config_beside(const struct stream *s, const char *name)
{
    struct stream copy = *s;
    struct stream_config *c = &copy.config;
    *c = stream_config_own(&s->config); /* Or encoding would bring back what a policy replaced. */
    c->name = text_of(name);
    c->subject_count = c->mirror_count = c->source_count = 0;
    c->transform_count = c->republish_count = 0;
    c->retention = RETENTION_LIMITS;
    c->metadata = TEXT(""); /* It may have settings that delete messages. */
    /* A policy may have kept more than the client's limits allow. */
    c->max_msgs = s->config.max_msgs;
    c->max_msgs_per_subject = s->config.max_msgs_per_subject;
    int64_t bytes = (int64_t)stream_counts(s).bytes;
    if (c->max_bytes > 0 && c->max_bytes < bytes) c->max_bytes = bytes;
    c->discard_new_per_subject = false;
    c->max_age_ns = c->subject_delete_marker_ttl_ns = 0;
    c->mirror_direct = c->allow_msg_ttl = c->allow_msg_schedules = false;
    return backup_view_config(&copy);
}

static int send_records(struct job *j, struct stream *s)
{
    struct restore_client *r = &j->restore;
    struct backup_sink sink = {.out = &r->out,
                               .flush = flush_records,
                               .ctx = r,
                               .level = j->level,
                               .only_messages = j->as != NULL,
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
    const char *name = arena_string(&j->folder.arena, target_name(j, s));
    struct target live = {0};
    if (j->replace && ask_target(j, s, &live) != 0) return E_DENIED;
    struct account_limits source_limits = state_account_limits(j->view.state, s->account);
    struct writer config = j->as != NULL ? config_beside(s, name) : backup_view_config(s);
    struct writer limits = {0};
    if (j->level >= LEVEL_RESTORE_AS_STORED) entry_put_limits(&limits, &source_limits);
    struct restore_request request = {
        .stream = name,
        .config = writer_all(&config),
        .account = s->account,
        .replaces = live.created,
        .no_subjects = j->as != NULL ||
                       (stream_rules_no_input(&s->config) && j->level >= LEVEL_RESTORE_BESIDE),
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
                           "command again%s",
                           v->count + j->changed - restored, v->count + j->changed,
                           j->replace
                               ? ". The target keeps a stream until its replacement is "
                                 "complete; if it lacks the space for both, delete the stream"
                           : j->as != NULL ? ""
                                           : " with --resume");
    }
    printf("Backup %s is restored: log index %" PRIu64 ", %zu streams sent, %zu already there\n",
           j->list.name, state_at(v->state).index, v->count, j->kept);
    return j->damaged ? backup_fail(E_CORRUPT, "the changes after the damage are missing") : 0;
}

static bool read_words(struct job *j, int argc, char **argv)
{
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--dir", "DIR", "the folder of backups", .text = &j->dir},
        {"--name", "NAME", "this backup, not the newest", .text = &j->name},
        {"--account", "NAME", "only this account; may be repeated", .list = &j->accounts},
        {"--until", "TIME", "the state just before this time, such as 2027-01-02T03:04:05Z, or latest. "
         "It needs gannet backup --follow", .text = &j->until},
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
    const struct command_line line = {j->login.name, usage, options, ARRAY_COUNT(options)};
    if (!command_line_read(&line, argc, argv) || !tool_options_finish(&j->login, true))
        return false;
    if (j->as != NULL && (j->streams.count != 1 || !fields_name_valid(text_of(j->as))))
        return command_line_refuse(&line, "--as needs one --stream, and a valid name of a stream");
    if (j->replace && j->resume) return command_line_refuse(&line, "give --replace or --resume");
    if (j->dir == NULL) return command_line_refuse(&line, "give --dir");
    return j->login.url != NULL ||
           command_line_refuse(&line, "give --server, or export GANNET_URL");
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
