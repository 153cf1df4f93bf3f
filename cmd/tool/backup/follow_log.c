/* follow_log.c - see follow_log.h.
 *
 * The tool asks a node for the entries after its last one, and reports how far it is durable. It
 * moves on to the next address if the node fails, or has no leader. If no node's log continues the
 * archive, it begins a new series. A series needs a backup, and gets a new
 * one at intervals. A child process makes those, so that the archive does not fall behind. */
#include "cmd/tool/backup/follow_log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/node/node_backup.h"
#include "cmd/node/node_follow.h"
#include "cmd/tool/backup/backup_view.h"
#include "cmd/tool/backup/follow_events.h"
#include "cmd/tool/backup/log_appender.h"
#include "cmd/tool/progress.h"
#include "cmd/tool/tool_client.h"
#include "store/base/entry_header.h"
#include "store/base/err.h"

#define FILE_BYTES MIB(64)
#define WRITE_BYTES MIB(2)
#define PAUSE_US 200000
#define SYNC_MS 500
#define ANSWER_MS 3000
#define WAITS_MAX 15 /* Pauses at a node without a leader: longer than an election takes. */
#define BACKUP_RETRY_MS 10000
#define SET_BACK_NS (10 * (int64_t)NS_PER_S) /* Less may be the difference between two nodes. */

struct follower {
    const struct follow_options *o;
    struct backup_folder folder;
    struct log_archive archive;
    struct record_sealer sealer;
    struct tool_client client;
    struct archive_file name; /* Its cluster is 0 until there is a series. */
    struct log_appender entries, events;
    struct archived last;  /* The last entry's index and term, and the latest time. */
    struct writer partial; /* The beginning of the next entry. */
    uint32_t named;
    log_index durable;
    int64_t entry_ns; /* The time of the last entry. */
    int64_t durable_ns, synced_ms;
    bool lost;       /* The tool has reported that it has no connection. */
    bool served;     /* A node has served its log. */
    bool announced;  /* The node has accepted the archive, and the tool has reported that. */
    size_t address;  /* The place of the address that the next login tries first. */
    size_t waits;    /* The answers in a row that brought nothing and were not current. */
    size_t refusals; /* The nodes in a row that could not continue the archive. */
    pid_t child;
    int64_t backup_due_ms;
};

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    stopping = number;
}

/* ---- files ---- */

/* The events come first, so that a crash repeats one and loses none. */
static int write_files(struct follower *f, bool sync)
{
    int rc = log_appender_sync(&f->events);
    if (rc == 0) rc = (sync ? log_appender_sync : log_appender_write)(&f->entries);
    return rc == 0 ? 0 : backup_fail(rc, "cannot write to %s: %s", f->archive.dir, err_text(rc));
}

static void put_mark(struct follower *f)
{
    f->last.kind = ARCHIVED_MARK;
    log_record_file_put(&f->entries.buffer, &f->sealer, &f->last);
}

static int sync_files(struct follower *f)
{
    if (f->entries.file == NULL) return 0;
    if (f->last.time_ns != f->durable_ns) put_mark(f);
    int rc = write_files(f, true);
    f->durable = f->last.index;
    f->durable_ns = f->last.time_ns;
    f->synced_ms = progress_now_ms();
    return rc;
}

/* A file of that name has no entry, or else the archive would not end at its index. */
static int open_output(struct follower *f, const char *suffix, struct log_appender *out)
{
    struct env *env = f->folder.env;
    char path[BACKUP_PATH_BYTES];
    log_archive_path(&f->archive, &f->name, suffix, path);
    int rc = log_appender_open(out, env, path);
    if (rc == 0) rc = env->ops->dir_sync(env, f->archive.dir);
    return rc == 0 ? 0 : backup_fail(rc, "cannot create %s: %s", path, err_text(rc));
}

static int begin_file(struct follower *f)
{
    int rc = sync_files(f);
    f->name.after = f->last.index;
    f->named = 0;
    if (rc == 0) rc = open_output(f, LOG_ARCHIVE_EVENTS, &f->events);
    if (rc == 0) rc = open_output(f, LOG_ARCHIVE_ENTRIES, &f->entries);
    if (rc == 0) put_mark(f);
    return rc == 0 ? sync_files(f) : rc;
}

/* ---- backups ---- */

static bool series_has_backup(struct follower *f)
{
    struct backup_names names = {0};
    return backup_folder_names(&f->folder, &names) == 0 && names.count != 0 &&
           strcmp(names.at[names.count - 1], f->name.series) >= 0;
}

static int watch_backups(struct follower *f)
{
    int status = 0;
    if (f->child != 0 && waitpid(f->child, &status, WNOHANG) == f->child) {
        bool made = WIFEXITED(status) && WEXITSTATUS(status) == 0;
        f->child = 0;
        if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_KEY)
            return backup_fail(E_KEY, "the key does not fit the backups, so following ends");
        /* A backup that fails for one stream is kept, so an hour is soon enough for the next. */
        int64_t retry_ms = series_has_backup(f) ? 3600 * INT64_C(1000) : BACKUP_RETRY_MS;
        int64_t every_ms = (int64_t)f->o->every_s * 1000;
        f->backup_due_ms = progress_now_ms() + (made || every_ms < retry_ms ? every_ms : retry_ms);
    }
    if (f->child != 0 || f->lost || f->name.cluster == 0 || progress_now_ms() < f->backup_due_ms)
        return 0;
    int error = posix_spawn(&f->child, "/proc/self/exe", NULL, NULL, f->o->backup, environ);
    return error == 0 ? 0 : backup_fail(E_IO, "cannot start a backup: %s", strerror(error));
}

static void end_backup(struct follower *f)
{
    if (f->child == 0) return;
    (void)kill(f->child, SIGTERM);
    (void)waitpid(f->child, NULL, 0);
    f->child = 0;
}

/* ---- entries ---- */

/* The archive's time follows a clock that is set back. */
static void take_time(struct follower *f, int64_t time_ns)
{
    if (time_ns > f->last.time_ns || time_ns < f->last.time_ns - SET_BACK_NS)
        f->last.time_ns = time_ns > f->entry_ns ? time_ns : f->entry_ns;
}

static int begin_series(struct follower *f, const struct follow_reply *reply)
{
    if (f->name.cluster != 0) {
        (void)backup_fail(0,
                          "the cluster's log does not continue the archive after entry %" PRIu64
                          ". The time until the next backup cannot be restored",
                          f->last.index);
    }
    end_backup(f); /* It may be older than the series. */
    int rc = sync_files(f);
    log_appender_close(&f->entries);
    (void)snprintf(f->name.series, sizeof f->name.series, "%s", backup_folder_name_now(&f->folder));
    f->name.cluster = reply->cluster;
    f->last =
        (struct archived){.index = reply->index, .term = reply->term, .time_ns = reply->time_ns};
    f->partial.bytes = 0;
    f->entry_ns = 0;
    f->backup_due_ms = 0;
    return rc == 0 ? begin_file(f) : rc;
}

static void take_entries(struct follower *f, struct text piece)
{
    size_t taken = 0;
    if (piece.bytes == 0) return;
    bool continues = f->partial.bytes != 0;
    if (continues) {
        writer_put(&f->partial, piece.at, piece.bytes);
        piece = writer_all(&f->partial);
    }
    for (struct reader r = reader_of(piece.at, piece.bytes);;) {
        struct archived entry = {.index = f->last.index + 1, .term = reader_u64(&r)};
        entry.kind = reader_u8(&r) != 0 ? ARCHIVED_COMMAND : ARCHIVED_PASS;
        entry.payload = reader_text32(&r);
        if (r.bad) break;
        struct reader head = reader_of(entry.payload.at, entry.payload.bytes);
        entry.time_ns = entry.kind == ARCHIVED_COMMAND ? entry_header_get(&head).time_ns : 0;
        if (entry.kind == ARCHIVED_COMMAND)
            follow_events_put(&f->events.buffer, &f->sealer, &entry);
        log_record_file_put(&f->entries.buffer, &f->sealer, &entry);
        f->last.index = entry.index;
        f->last.term = entry.term;
        if (entry.time_ns != 0) f->entry_ns = entry.time_ns;
        if (entry.time_ns != 0) take_time(f, entry.time_ns);
        taken = piece.bytes - reader_left(&r);
    }
    if (continues) {
        f->partial.bytes -= taken;
        memmove(f->partial.base, f->partial.base + taken, f->partial.bytes);
    } else {
        writer_put(&f->partial, piece.at + taken, piece.bytes - taken);
    }
}

/* Leaves the reason for a failure in the client. Errors: E_DENIED, trying again cannot help. */
static int ask(struct follower *f, struct follow_reply *reply)
{
    const struct follow_request request = {.cluster = f->name.cluster,
                                           .index = f->last.index,
                                           .term = f->last.term,
                                           .offset = f->partial.bytes,
                                           .archived_ns = f->durable_ns,
                                           .latest_ns = f->announced ? 0 : f->last.time_ns,
                                           .named = f->named};
    uint8_t body[64];
    struct writer w = writer_over(body, sizeof body);
    struct text answer = {0};
    wire_put(&w, follow_request_fields, &request);
    writer_u64(&w, f->durable);
    int rc = f->client.fd >= 0 ? 0 : tool_client_login_from(&f->client, f->o->login, f->address);
    f->client.wait_ms = ANSWER_MS;
    if (rc == 0)
        rc = tool_client_request(&f->client, NODE_BACKUP_SUBJECT "LOG", writer_all(&w), &answer);
    if (rc != 0 && rc != E_NOTFOUND) return rc;
    struct reader r = reader_of(answer.at, answer.bytes);
    bool served = reader_u8(&r) == '+';
    wire_get(&r, follow_reply_fields, reply);
    if (served && !r.bad) return 0;
    (void)snprintf(
        f->client.error, sizeof f->client.error,
        "%s does not serve its log to this user. The user must be in the system account, "
        "and the node must run JetStream in version 0.4.0 or later",
        f->client.host);
    return E_DENIED;
}

static int take_reply(struct follower *f, const struct follow_reply *reply)
{
    if (reply->encrypted && cipher_current(f->sealer.keys) == 0)
        return backup_fail(E_KEY, "the node's store is encrypted; give its key with --key-file");
    if (reply->status == FOLLOW_BEGIN) return begin_series(f, reply);
    if (f->name.cluster == 0) return 0;
    f->named = follow_events_put_names(&f->events.buffer, &f->sealer, reply->names, f->named);
    take_entries(f, reply->entries);
    if (reply->status == FOLLOW_CURRENT) take_time(f, reply->time_ns);
    if (f->entries.bytes >= FILE_BYTES && f->last.index != f->name.after) return begin_file(f);
    if (progress_now_ms() - f->synced_ms >= SYNC_MS) return sync_files(f);
    /* A node of version 0.4.0 keeps only the entries after the last one that it has sent. */
    bool pauses = reply->status != FOLLOW_MORE;
    return pauses || f->entries.buffer.bytes >= WRITE_BYTES ? write_files(f, false) : 0;
}

static void leave_node(struct follower *f)
{
    f->address = f->client.address + 1;
    f->waits = 0;
    f->announced = false;
    tool_client_close(&f->client);
}

/* Returns true if the tool should ask another node, and ignore this answer. */
static bool tries_another(struct follower *f, int failed, const struct follow_reply *reply)
{
    size_t others = tool_client_address_count(f->o->login) - 1;
    bool waits = reply->status == FOLLOW_WAIT && reply->entries.bytes == 0;
    bool ends = failed == 0 && reply->status == FOLLOW_BEGIN && f->name.cluster != 0;
    if ((ends || (failed == E_DENIED && !f->served)) && f->refusals++ < others) return true;
    if (failed != 0) return false;
    if (!waits) f->refusals = 0;
    f->waits = waits ? f->waits + 1 : 0;
    return others != 0 && f->waits > WAITS_MAX;
}

static int follow(struct follower *f)
{
    int rc = 0;
    while (rc == 0 && stopping == 0) {
        struct follow_reply reply = {.status = FOLLOW_WAIT};
        int failed = ask(f, &reply);
        if (tries_another(f, failed, &reply)) {
            leave_node(f);
            continue;
        }
        if (failed == E_DENIED && !f->served) return backup_fail(failed, "%s", f->client.error);
        if (failed != 0 && !f->lost) (void)backup_fail(0, "%s; trying again", f->client.error);
        if (failed != 0) leave_node(f);
        if (failed == 0 && (reply.status != FOLLOW_WAIT || reply.entries.bytes != 0) &&
            !f->announced) {
            printf("Following the log of %s\n", f->client.host);
            f->announced = true;
        }
        f->lost = failed != 0;
        f->served |= failed == 0;
        rc = failed == 0 ? take_reply(f, &reply) : sync_files(f);
        if (rc == 0) rc = watch_backups(f);
        if (failed != 0 || reply.status != FOLLOW_MORE) (void)usleep(PAUSE_US);
    }
    return rc == 0 ? sync_files(f) : rc;
}

/* Continues after the archive's last intact entry, and finds when its next backup is due: at once,
 * if the newest one needs the previous key. */
static int resume(struct follower *f)
{
    const struct log_archive *a = &f->archive;
    struct backup_list newest;
    size_t i = a->count;
    while (i != 0 && f->last.kind == 0) {
        int rc = log_archive_last(a, --i, &f->last);
        if (rc != 0) return rc;
    }
    if (f->last.kind == 0) return 0;
    f->name = a->files[i];
    f->durable_ns = f->entry_ns = f->last.time_ns;
    if (series_has_backup(f) && backup_folder_load(&f->folder, NULL, &newest) == 0 &&
        log_archive_continuing(a, &newest) != a->count &&
        (!store_key_has_previous() || backup_view_unlocks(&f->folder, &newest, true))) {
        int64_t age_ms = (env_wall_ns(f->folder.env) - newest.time_ns) / (int64_t)NS_PER_MS;
        if (age_ms < 0) age_ms = 0; /* The clock was ahead. */
        f->backup_due_ms = progress_now_ms() + (int64_t)f->o->every_s * 1000 - age_ms;
    }
    return begin_file(f);
}

int follow_log_run(const struct follow_options *o)
{
    struct follower f = {.o = o, .client.fd = -1};
    int rc = backup_folder_open_log(&f.folder, o->dir, o->key_file);
    if (rc == 0) rc = log_archive_open(&f.archive, &f.folder);
    if (rc == 0) rc = log_archive_unlock(&f.archive, true);
    f.sealer.keys = &f.archive.keyring.keys;
    stopping = 0;
    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (rc == 0) rc = resume(&f);
    if (rc == 0) rc = follow(&f);
    end_backup(&f);
    tool_client_close(&f.client);
    log_appender_close(&f.entries);
    log_appender_close(&f.events);
    writer_free(&f.partial);
    cipher_sealer_close(&f.sealer.sealer);
    log_archive_close(&f.archive);
    backup_folder_close(&f.folder);
    return rc;
}
