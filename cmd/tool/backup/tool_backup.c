/* tool_backup.c - `gannet backup`, `backup verify` and `backup list`.
 *
 * The node makes a checkpoint (cmd/node/node_backup.h), and the tool fetches the files whose
 * digests the folder lacks. Most files of a store never change, so this one rule makes a backup
 * both incremental and resumable. The tool then tries a restore of its copy (backup_trial.h),
 * writes the list that makes it a backup, and deletes old ones (backup_history.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/auth/backup_right.h"
#include "cluster/recovery/manifest.h"
#include "cmd/node/node_backup.h"
#include "cmd/tool/backup/archive_report.h"
#include "cmd/tool/backup/backup_history.h"
#include "cmd/tool/backup/backup_stopped.h"
#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/backup/backup_trial.h"
#include "cmd/tool/backup/follow_log.h"
#include "cmd/tool/backup/log_archive.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/tool_client.h"
#include "store/base/duration.h"
#include "store/base/err.h"

#define WAIT_MS 120000 /* A busy node may have much to flush first. */
#define BUSY_TRIES 30  /* A node needs a moment to notice that a killed tool has left. */
#define LEADER_MS 5000 /* Longer than an election takes. */
#define REPORT_MS 1000
#define BUSY_PAUSE_US 100000

static const char usage[] =
    "usage: gannet backup --dir DIR [--keep N] [--follow [--every TIME]] [--server URL]\n"
    "                     [login options]\n"
    "       gannet backup --dir DIR [--keep N] --store DIR [--before INDEX]\n"
    "       gannet backup verify --dir DIR [--name NAME]\n"
    "       gannet backup list --dir DIR\n"
    "Copies all accounts of a running cluster, as of one log index. Files that DIR already has\n"
    "are not fetched again. verify checks without a server that a backup restores. list shows\n"
    "each backup with its cluster and contents, the times that can be restored, and the deletes\n"
    "and purges of streams in them.\n";

enum action { ACTION_BACK_UP, ACTION_VERIFY, ACTION_LIST };

struct job {
    enum action action;
    struct tool_login login;
    const char *dir, *name, *key_file;
    const char *store; /* The store of a stopped node, in place of a server. */
    uint64_t keep, before;
    bool follow;
    bool unreachable; /* No node has accepted the login. */
    const char *every;
    int64_t every_ns;
    struct backup_folder folder;
    struct backup_list list;
    struct backup_view view;
    struct tool_client client;
    struct manifest manifest;
    struct progress progress;
    uint64_t fetched_bytes;
};

/* ---- the node ---- */

/* The result is valid until the next request. Failures leave their reason in the client. */
static int ask(struct job *j, const char *subject, struct text body, struct text *result)
{
    struct tool_client *c = &j->client;
    struct text reply = {0};
    int rc = tool_client_request(c, subject, body, &reply);
    if (rc == E_NOTFOUND) {
        (void)snprintf(c->error, sizeof c->error,
                       "%s serves no backups to this user. The user must be in the system account, "
                       "and the node must run JetStream in a version that has this command",
                       c->host);
    }
    if (rc != 0) return rc;
    *result = reply.bytes == 0 ? reply : (struct text){reply.at + 1, reply.bytes - 1};
    if (reply.bytes != 0 && reply.at[0] == '+') return 0;
    (void)snprintf(c->error, sizeof c->error, "%s: %.*s", c->host,
                   (int)(result->bytes < 300 ? result->bytes : 300), result->at);
    return text_equal(*result, TEXT(NODE_BACKUP_BUSY)) ? E_EXISTS : E_DENIED;
}

/* Returns true if the node answers a JetStream request, for which it needs a leader. */
static bool has_leader(struct tool_client *c)
{
    struct text answer = {0};
    c->wait_ms = LEADER_MS;
    return tool_client_request(c, "$JS.API.ACCOUNT.RESTORABLE", TEXT("{}"), &answer) == 0 &&
           memmem(answer.at, answer.bytes, "\"error\"", strlen("\"error\"")) == NULL;
}

/* Logs in at the first node that has a leader, or else at the first that accepts the login. */
static int choose_node(struct job *j)
{
    size_t count = tool_client_address_count(&j->login);
    for (size_t first = 0; count > 1 && first < count; first = j->client.address + 1) {
        int rc = tool_client_login_from(&j->client, &j->login, first);
        if (rc != 0 || j->client.address < first || has_leader(&j->client)) return rc;
        tool_client_close(&j->client);
    }
    return tool_client_login(&j->client, &j->login);
}

static int open_checkpoint(struct job *j)
{
    struct text result = {0};
    int rc = choose_node(j);
    j->unreachable = rc != 0;
    j->client.wait_ms = WAIT_MS;
    for (int tries = 1; rc == 0; tries++) {
        rc = ask(j, NODE_BACKUP_SUBJECT "OPEN", TEXT(""), &result);
        if (rc != E_EXISTS || tries == BUSY_TRIES) break;
        (void)usleep(BUSY_PAUSE_US);
        rc = 0;
    }
    if (rc != 0) return backup_fail(rc, "%s", j->client.error);
    rc = manifest_decode(result.at, result.bytes, &j->manifest);
    return rc == 0 ? 0 : backup_fail(rc, "cannot read the node's list of files: %s", err_text(rc));
}

/* Asks for bytes of a file, or for its digest if `bytes` is 0. */
static int
ask_file(struct job *j, size_t number, uint64_t offset, size_t bytes, struct text *result)
{
    uint8_t body[32];
    struct writer w = writer_over(body, sizeof body);
    writer_u64(&w, j->manifest.at.id);
    writer_u32(&w, (uint32_t)number);
    writer_u64(&w, offset);
    writer_u32(&w, (uint32_t)bytes);
    int rc = ask(j, bytes == 0 ? NODE_BACKUP_SUBJECT "DIGEST" : NODE_BACKUP_SUBJECT "READ",
                 writer_all(&w), result);
    if (rc != 0) return backup_fail(rc, "%s; run the backup again to resume", j->client.error);
    if (bytes == 0 ? file_digest_valid(*result) : result->bytes == bytes) return 0;
    return backup_fail(E_MALFORMED, "%s sent a malformed reply", j->client.host);
}

/* ---- files ---- */

/* Completes the file at `path`, which may hold its beginning, and sets *kept to that part's size.
 */
static int download(struct job *j, size_t number, const char *path, uint64_t *kept)
{
    struct env *env = j->folder.env;
    struct env_file *file = NULL;
    uint64_t size = j->manifest.files[number].bytes;
    uint64_t most = j->client.max_payload > KIB(1) ? j->client.max_payload - 1 : KIB(1);
    int ask_rc = 0;
    if (most > NODE_BACKUP_READ_BYTES) most = NODE_BACKUP_READ_BYTES;
    int rc = env->ops->file_open(env, path, ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = env->ops->file_size(file, kept);
    for (uint64_t at = *kept; rc == 0 && at < size; at += most) {
        struct text piece = {0};
        ask_rc = ask_file(j, number, at, size - at < most ? size - at : most, &piece);
        if (ask_rc != 0) break;
        rc = env->ops->file_write(file, at, piece.at, piece.bytes);
        j->fetched_bytes += piece.bytes;
        progress_add(&j->progress, piece.bytes);
    }
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    return rc == 0 ? ask_rc : backup_fail(rc, "cannot write %s: %s", path, err_text(rc));
}

static int fetch(struct job *j, size_t number, struct text digest)
{
    struct env *env = j->folder.env;
    char path[BACKUP_PATH_BYTES];
    char part[BACKUP_PATH_BYTES];
    backup_folder_path(&j->folder, digest, "", path);
    backup_folder_path(&j->folder, digest, ".part", part);
    if (backup_folder_matches(&j->folder, path, digest)) return 0;
    for (int tries = 0; tries < 2; tries++) {
        uint64_t kept = 0;
        int rc = download(j, number, part, &kept);
        if (rc != 0) return rc;
        if (backup_folder_matches(&j->folder, part, digest)) {
            rc = env->ops->rename(env, part, path);
            return rc == 0 ? 0 : backup_fail(rc, "cannot write %s: %s", path, err_text(rc));
        }
        (void)env->ops->unlink(env, part);
        if (kept == 0) break; /* Otherwise a crash may have spoiled the part that was kept. */
    }
    return backup_fail(E_CORRUPT,
                       "%s has the wrong checksum after it was fetched; check both disks",
                       j->manifest.files[number].name);
}

static int fetch_all(struct job *j)
{
    const struct manifest *m = &j->manifest;
    struct arena *arena = &j->folder.arena;
    struct backup_file *files = arena_alloc(arena, (m->count + 1) * sizeof *files);
    j->list = (struct backup_list){
        .index = m->at.index, .term = m->at.term, .files = {.at = files, .count = m->count}};
    j->list.cluster = arena_text(arena, text_of(j->client.cluster));
    j->progress = progress_start("Copying");
    for (size_t i = 0; i < m->count; i++) {
        j->progress.total += m->files[i].bytes;
    }
    for (size_t i = 0; i < m->count; i++) {
        struct text digest = {0};
        uint64_t before = j->progress.done;
        int rc = ask_file(j, i, 0, 0, &digest);
        if (rc != 0) return rc;
        files[i] = (struct backup_file){.name = text_of(m->files[i].name),
                                        .digest = arena_text(arena, digest),
                                        .bytes = m->files[i].bytes};
        rc = fetch(j, i, files[i].digest);
        if (rc != 0) return rc;
        j->progress.done = before;
        progress_add(&j->progress, files[i].bytes);
    }
    return 0;
}

/* The files are copied as the node stores them, so a key here cannot encrypt them. */
static int check_encrypted(struct job *j)
{
    if (j->key_file == NULL && !store_key_in_environment()) return 0;
    bool has_keys = false;
    bool clear = false;
    for (size_t i = 0; i < j->manifest.count; i++) {
        has_keys |= strcmp(j->manifest.files[i].name, KEYRING_NAME) == 0;
    }
    for (size_t i = 0; has_keys && !clear && i < j->manifest.count; i++) {
        const struct manifest_file *file = &j->manifest.files[i];
        struct text head = {0};
        if (!cipher_covers(file->name) || file->bytes == 0) continue;
        int rc = file->bytes < CIPHER_HEAD_BYTES ? 0 : ask_file(j, i, 0, CIPHER_HEAD_BYTES, &head);
        if (rc != 0) return rc;
        clear = cipher_stream_key_id((const uint8_t *)head.at, head.bytes) == 0;
    }
    if (has_keys && !clear) return 0;
    return backup_fail(E_KEY,
                       "a key was given, but %s does not encrypt its store, so the backup would "
                       "not be encrypted either. Nothing was copied. Give the node a key, or make "
                       "the backup without one. A key for older backups belongs in "
                       "GANNET_STORE_PREV_KEY",
                       j->client.host);
}

/* ---- the commands ---- */

static int try_restore(struct job *j)
{
    int rc = backup_view_open(&j->view, &j->folder, &j->list);
    if (rc == 0) rc = backup_trial_run(&j->view);
    if (rc == 0) backup_view_print(&j->view);
    return rc;
}

/* A failure here costs only the metric, so it does not fail the backup. */
static void report_done(struct job *j)
{
    struct text result = {0};
    int rc = tool_client_login_from(&j->client, &j->login, j->client.address);
    if (rc == 0) rc = ask(j, NODE_BACKUP_SUBJECT "DONE", TEXT(""), &result);
    if (rc != 0) (void)backup_fail(rc, "monitoring missed this backup: %s", j->client.error);
    tool_client_close(&j->client);
}

/* Doctor then reports a backup that fails where nobody reads its output. */
static void report_failure(struct job *j, int rc)
{
    struct text result = {0};
    const char *error = backup_last_error()[0] != '\0' ? backup_last_error() : err_text(rc);
    struct text body = {error, strnlen(error, NODE_BACKUP_ERROR_BYTES)};
    if (tool_client_login(&j->client, &j->login) != 0) return;
    j->client.wait_ms = REPORT_MS;
    (void)ask(j, NODE_BACKUP_SUBJECT "FAILED", body, &result);
    tool_client_close(&j->client);
}

static int take_from_server(struct job *j)
{
    int rc = open_checkpoint(j);
    if (rc == 0) rc = check_encrypted(j);
    if (rc == 0) rc = fetch_all(j);
    tool_client_close(&j->client); /* The node then deletes its checkpoint. */
    return rc;
}

static int take_from_store(struct job *j)
{
    int rc = backup_stopped_take(&j->folder, j->store, j->before, &j->list, &j->fetched_bytes);
    const struct backup_file *files = j->list.files.at;
    for (size_t i = 0; rc == 0 && i < j->list.files.count; i++) {
        j->progress.total += files[i].bytes;
    }
    return rc;
}

static int back_up(struct job *j)
{
    int rc = j->store != NULL ? take_from_store(j) : take_from_server(j);
    if (rc != 0) return rc;
    rc = try_restore(j);
    if (rc == E_CORRUPT) return backup_fail(rc, "no backup was made; try another node");
    if (rc != 0 && rc != E_DENIED) return rc;
    backup_history_describe(&j->folder, &j->view, &j->list);
    int save_rc = backup_folder_save(&j->folder, &j->list);
    if (save_rc != 0) return save_rc;
    if (rc != 0) {
        return backup_fail(rc, "backup %s restores only its other streams; no backup was deleted",
                           j->list.name);
    }
    printf("Backup %s is complete: log index %" PRIu64 ", %" PRIu64 " bytes, %" PRIu64 " fetched\n",
           j->list.name, j->list.index, j->progress.total, j->fetched_bytes);
    if (j->store == NULL) report_done(j);
    if (!backup_folder_exclude_readers(&j->folder))
        return backup_fail(
            0, "another gannet command is reading %s, so old files stay until the next backup",
            j->dir);
    rc = backup_history_prune(&j->folder, &j->view, &j->list, j->keep);
    if (rc == 0) rc = log_archive_prune(&j->folder);
    return rc == 0 ? 0
                   : backup_fail(rc, "the new backup is intact, but old files were not deleted");
}

static int verify(struct job *j)
{
    int rc = backup_folder_load(&j->folder, j->name, &j->list);
    if (rc == 0) rc = backup_folder_check(&j->folder, &j->list);
    if (rc == 0) rc = try_restore(j);
    backup_view_close(&j->view);
    if (rc == 0) rc = archive_report_verify(&j->folder, &j->list, j->name != NULL);
    if (rc == 0)
        printf("Backup %s is intact: log index %" PRIu64 "\n", j->list.name, j->list.index);
    return rc;
}

static int list(struct job *j)
{
    int listed = backup_history_print(&j->folder);
    int rc = archive_report_list(&j->folder);
    return listed != 0 ? listed : rc;
}

/* Each backup is made by this command, with a last option that turns --follow off. */
static int follow(struct job *j, int argc, char **argv)
{
    static char program[] = "gannet", tool[] = "backup", once[] = "--once";
    char **words = (char **)check_alloc(((size_t)argc + 4) * sizeof *words);
    words[0] = program;
    words[1] = tool;
    memcpy((void *)(words + 2), (const void *)argv, (size_t)argc * sizeof *words);
    words[argc + 2] = once;
    const struct follow_options o = {j->dir, j->key_file, &j->login,
                                     (uint64_t)j->every_ns / NS_PER_S, words};
    int rc = follow_log_run(&o);
    free((void *)words);
    return rc;
}

static bool read_words(struct job *j, int argc, char **argv)
{
    if (argc > 0 && strcmp(argv[0], "verify") == 0) j->action = ACTION_VERIFY;
    if (argc > 0 && strcmp(argv[0], "list") == 0) j->action = ACTION_LIST;
    bool backs_up = j->action == ACTION_BACK_UP;
    bool once = false;
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--dir", "DIR", "the folder of backups", .text = &j->dir},
        {"--keep", "N", "afterwards, delete all but the newest N backups of this cluster",
         .number = backs_up ? &j->keep : NULL, .least = 1, .most = UINT64_MAX},
        {"--follow", NULL, "keep running, and add every change to DIR, so that any time can be restored",
         .on = backs_up ? &j->follow : NULL},
        {"--every", "TIME", "with --follow, the time between two backups; default 24h",
         .text = backs_up ? &j->every : NULL},
        {"--once", NULL, "make one backup and exit, in spite of --follow", .on = backs_up ? &once : NULL},
        {"--store", "DIR", "back up a stopped node's store, not a server",
         .text = backs_up ? &j->store : NULL},
        {"--before", "INDEX", "with --store, leave out this log entry and all later ones",
         .number = backs_up ? &j->before : NULL, .least = 1, .most = UINT64_MAX},
        {"--name", "NAME", "verify only this backup, and the log after it",
         .text = j->action == ACTION_VERIFY ? &j->name : NULL},
        {"--key-file", "FILE", COMMAND_LINE_KEY_HELP, .text = &j->key_file},
        {"--", .login = backs_up ? &j->login : NULL},
    };
    /* clang-format on */
    const struct command_line line = {j->login.name, usage, options, ARRAY_COUNT(options),
                                      "--dir /var/backups/gannet --keep 7 -s nats://node1:4222"};
    int skipped = backs_up ? 0 : 1;
    if (!command_line_read(&line, argc - skipped, argv + skipped)) return false;
    if (j->dir == NULL) return command_line_refuse(&line, "give --dir");
    j->every_ns = 24 * (3600 * (int64_t)NS_PER_S);
    if (j->every != NULL && (!j->follow || !duration_parse(text_of(j->every), &j->every_ns) ||
                             j->every_ns < (int64_t)NS_PER_S))
        return command_line_refuse(&line, "--every needs --follow, and a time such as 6h");
    j->follow &= !once;
    if (j->store != NULL)
        return !j->follow || command_line_refuse(&line, "--follow needs a server");
    if (j->before != 0) return command_line_refuse(&line, "--before needs --store");
    if (backs_up && !tool_options_finish(&j->login, true)) return false;
    return !backs_up || j->login.url != NULL || command_line_refuse(&line, "give --server");
}

static int run_once(struct job *j)
{
    int rc = backup_folder_open(&j->folder, j->dir, j->key_file, j->action == ACTION_BACK_UP);
    if (rc == 0 && j->action == ACTION_BACK_UP) rc = back_up(j);
    if (rc == 0 && j->action == ACTION_VERIFY) rc = verify(j);
    if (rc == 0 && j->action == ACTION_LIST) rc = list(j);
    backup_view_close(&j->view);
    manifest_free(&j->manifest);
    backup_folder_close(&j->folder);
    return rc;
}

int tool_backup(int argc, char **argv)
{
    static struct job j = {.login.name = "gannet backup"};
    if (!read_words(&j, argc, argv)) return EXIT_USAGE;
    j.login.inbox_prefix = BACKUP_RIGHT_INBOX;
    int rc = j.follow ? follow(&j, argc, argv) : run_once(&j);
    bool failed = rc != 0 && rc != E_BUSY; /* E_BUSY: another backup is writing to the folder. */
    if (failed && j.action == ACTION_BACK_UP && j.store == NULL && !j.unreachable)
        report_failure(&j, rc);
    return backup_exit_status(rc);
}
