/* node_backup.c - see node_backup.h.
 *
 * OPEN waits for a linearizable read, so that the backup holds every acknowledged write. The node
 * then flushes its state up to that index, links the store's files into a directory and lists them.
 * A worker does all file operations; the loop only passes the results on.
 *
 * `step` says what the service waits for. A client that leaves during a step is noticed after it.
 */
#include "cmd/node/node_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/auth/backup_right.h"
#include "broker/core/sender.h"
#include "broker/core/work_progress.h"
#include "cluster/recovery/adopt.h"
#include "cluster/recovery/file_digest.h"
#include "cluster/recovery/manifest.h"
#include "cmd/node/node_codes.h"
#include "cmd/node/node_follow.h"
#include "cmd/node/node_impl.h"
#include "store/base/cipher/cipher_file.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"
#include "store/upkeep/checkpoint.h"

#define WATCH_NS (200 * NS_PER_MS)
#define RETRY_NS (10 * NS_PER_MS)
#define IDLE_NS (300 * NS_PER_S) /* A checkpoint keeps deleted files on the disk. */
#define PATH_BYTES (QUARANTINE_DIR_BYTES + 300)

enum step { STEP_NONE, STEP_READ_INDEX, STEP_FLUSH, STEP_CHECKPOINT, STEP_JOB, STEP_STOPPED };

struct node_backup {
    struct node *node;
    struct env *env;
    struct sub sub;
    char dir[QUARANTINE_DIR_BYTES + 16];
    enum step step;
    struct manifest manifest; /* Its id is 0 while there is no checkpoint. */
    char client[256];         /* The reply subject of the latest request. */
    struct sender *sender;    /* Its connection, with a reference. */
    struct mono used;
    struct read_index read;
    log_index needed;
    struct env_timer watch, retry;
    struct node_follow follow;
    /* The worker owns these, and the manifest, during STEP_JOB. */
    struct env_worker *worker;
    struct env_job job;
    bool encrypted; /* The checkpoint needs the key file. */
    char path[PATH_BYTES];
    uint64_t offset;
    uint32_t bytes;
    struct writer result;
    int rc;
};

static void send_to(struct node_backup *b, struct sender *s, struct text to, struct text body)
{
    const struct message m = {
        .account = b->sub.account, .subject = to, .body = body, .answer = true};
    sender_answer(s, &m);
}

/* Another user's wildcard subscription must not keep the checkpoint open. */
static bool client_listens(struct node_backup *b)
{
    return sender_conn(b->sender) != NULL &&
           router_heard(broker_router(b->node->broker), b->sub.account, text_of(b->client));
}

/* ---- on the worker ---- */

static void remove_run(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    adopt_remove_checkpoint(b->env, b->dir);
}

static void list_file(void *ctx, const char *name)
{
    struct node_backup *b = ctx;
    uint64_t bytes = 0;
    (void)snprintf(b->path, sizeof b->path, "%s/%s", b->dir, name);
    if (b->rc == 0) b->rc = file_size(b->env, b->path, &bytes);
    if (b->rc == 0 && cipher_current(b->env->keys) != 0 && cipher_covers(name)) {
        uint64_t key_id = 0;
        b->rc = cipher_file_key_id(b->env, b->path, &key_id);
        if (b->rc == 0 && key_id == 0) b->rc = E_KEY;
    }
    if (b->rc == 0) manifest_add(&b->manifest, name, bytes);
}

static void list_run(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    int rc = b->encrypted ? keyring_export(&b->node->life.keyring, b->dir) : 0;
    if (rc == 0) rc = b->env->ops->dir_list(b->env, b->dir, list_file, b);
    if (rc != 0) b->rc = rc;
    struct slice encoded = manifest_encode(&b->manifest);
    writer_put(&b->result, encoded.at, encoded.bytes);
    slice_release(&encoded);
}

static void digest_run(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    struct file_digest digest = {0};
    b->rc = file_digest(b->env, b->path, &digest);
    writer_put(&b->result, digest.text, FILE_DIGEST_CHARS);
}

static void read_run(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    size_t got = 0;
    uint8_t *to = writer_room(&b->result, b->bytes);
    b->rc = file_read(b->env, b->path, b->offset, to, b->bytes, &got);
    if (b->rc == 0 && got != b->bytes) b->rc = E_IO;
}

/* ---- steps ---- */

static void submit(struct node_backup *b, struct env_job job)
{
    if (b->worker == NULL) b->worker = b->env->ops->worker_new(b->env, "backup");
    b->step = STEP_JOB;
    b->rc = 0;
    b->job = job;
    writer_init(&b->result, KIB(1));
    writer_u8(&b->result, '+');
    env_submit(b->env, b->worker, &b->job);
}

static void fail(struct node_backup *b, int rc)
{
    char text[128];
    LOG_CODE(WRN, LOG_BACKUP_FAILED,
             "Backup failed: cannot make or read the checkpoint in %s: %s. Check the disk", b->dir,
             err_text(rc));
    (void)snprintf(text, sizeof text, "-the node cannot make or read its checkpoint: %s",
                   err_text(rc));
    b->step = STEP_NONE;
    send_to(b, b->sender, text_of(b->client), text_of(text));
}

static void reply_done(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    struct writer result = b->result;
    b->result = (struct writer){0};
    b->step = STEP_NONE;
    if (b->rc == 0) {
        send_to(b, b->sender, text_of(b->client), writer_all(&result));
    } else if (b->rc == E_KEY) {
        send_to(
            b, b->sender, text_of(b->client),
            TEXT("-the node still has unencrypted files; try again when it has rewritten them"));
    } else {
        fail(b, b->rc);
    }
    writer_free(&result);
}

static void checkpoint_done(void *ctx, int rc)
{
    struct node_backup *b = ctx;
    if (b->step == STEP_STOPPED) return;
    if (rc != 0) {
        fail(b, rc);
        return;
    }
    LOG(INF, "Backup: serving a checkpoint at log index %" PRIu64, b->manifest.at.index);
    const struct cipher_keys *keys = b->env->keys;
    b->encrypted = keys != NULL && (keys->current != 0 || keys->converting);
    submit(b, (struct env_job){.run = list_run, .done = reply_done});
}

void node_backup_flushed(struct node_backup *b)
{
    if (b == NULL || b->step != STEP_FLUSH) return;
    struct store_at at = {0};
    /* The flush may have started before the read, and catch-up may be making a checkpoint too. */
    int rc = b->node->flush.flushed < b->needed
                 ? E_BUSY
                 : checkpoint_make(b->node->store, b->dir, &at, checkpoint_done, b);
    if (rc != 0) {
        env_timer_start(&b->retry, RETRY_NS);
        return;
    }
    b->step = STEP_CHECKPOINT;
    b->manifest.at.id = env_random(b->env) | 1;
    b->manifest.at.index = at.index;
    b->manifest.at.term = at.term;
}

static void request_flush(struct env_timer *t)
{
    struct node_backup *b = CONTAINER_OF(t, struct node_backup, retry);
    if (b->step == STEP_FLUSH) node_flush_checkpoint(b->node);
}

static void read_done(struct read_index *r)
{
    struct node_backup *b = CONTAINER_OF(r, struct node_backup, read);
    b->needed = state_at(b->node->state).index;
    b->step = STEP_FLUSH;
    env_timer_start(&b->retry, 0);
}

static void removed(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    manifest_free(&b->manifest);
    writer_free(&b->result);
    b->step = STEP_NONE;
}

static void removed_for_open(struct env_job *job)
{
    struct node_backup *b = CONTAINER_OF(job, struct node_backup, job);
    removed(job);
    b->step = STEP_READ_INDEX;
    b->read = (struct read_index){.done = read_done};
    read_index_start(b->node->group, &b->read);
}

static void cancel_wait(struct node_backup *b)
{
    if (b->step == STEP_READ_INDEX) read_index_cancel(&b->read);
    if (b->step == STEP_READ_INDEX || b->step == STEP_FLUSH) b->step = STEP_NONE;
}

static void watch_client(struct env_timer *t)
{
    struct node_backup *b = CONTAINER_OF(t, struct node_backup, watch);
    bool left = !client_listens(b) || env_mono(b->env).ns - b->used.ns > IDLE_NS;
    if (left) cancel_wait(b);
    if (left && b->step == STEP_NONE) {
        b->client[0] = '\0';
        submit(b, (struct env_job){.run = remove_run, .done = removed});
    } else {
        env_timer_start(t, WATCH_NS);
    }
}

/* ---- requests: each returns a reply, or NULL if the reply follows later ---- */

static const char *open_checkpoint(struct node_backup *b)
{
    if (b->step != STEP_NONE || (b->client[0] != '\0' && client_listens(b)))
        return "-" NODE_BACKUP_BUSY;
    env_timer_start(&b->watch, WATCH_NS);
    submit(b, (struct env_job){.run = remove_run, .done = removed_for_open});
    return NULL;
}

static const char *serve_file(struct node_backup *b, const struct message *m, bool read)
{
    struct reader r = reader_of(m->body.at, m->body.bytes);
    uint64_t id = reader_u64(&r);
    uint32_t number = reader_u32(&r);
    if (b->step != STEP_NONE) return "-" NODE_BACKUP_BUSY;
    if (id == 0 || id != b->manifest.at.id) return "-the node has deleted this checkpoint";
    if (m->from != b->sender) return "-another connection has opened this checkpoint";
    b->offset = read ? reader_u64(&r) : 0;
    b->bytes = read ? reader_u32(&r) : 0;
    if (r.bad || number >= b->manifest.count) return "-malformed request";
    const struct manifest_file *file = &b->manifest.files[number];
    if (b->bytes > NODE_BACKUP_READ_BYTES || b->offset > file->bytes ||
        b->bytes > file->bytes - b->offset)
        return "-malformed request";
    (void)snprintf(b->path, sizeof b->path, "%s/%s", b->dir, file->name);
    submit(b, (struct env_job){.run = read ? read_run : digest_run, .done = reply_done});
    return NULL;
}

/* Answers at once, and returns an empty text then. */
static const char *serve_log(struct node_backup *b, const struct message *m)
{
    struct writer result = {0};
    writer_u8(&result, '+');
    int rc = node_follow_serve(&b->follow, b->node, m->body, &result);
    struct slice all = writer_take(&result); /* The connection sends it without a copy. */
    const struct message answer = {.account = b->sub.account,
                                   .subject = m->reply,
                                   .body = {(const char *)all.at, all.bytes},
                                   .owner = all,
                                   .answer = true};
    if (rc == 0) sender_answer(m->from, &answer);
    slice_release(&all);
    return rc == 0 ? "" : "-malformed request";
}

static const char *log_failure(struct text error)
{
    size_t bytes = error.bytes < NODE_BACKUP_ERROR_BYTES ? error.bytes : NODE_BACKUP_ERROR_BYTES;
    LOG_CODE(WRN, LOG_BACKUP_TOOL_FAILED, "`gannet backup` has failed: %.*s", (int)bytes,
             bytes == 0 ? "" : error.at);
    return "+";
}

static const char *serve(struct node_backup *b, const struct message *m)
{
    if (m->reply.bytes >= sizeof b->client) return "-the reply subject is too long";
    if (b->node->o.broker.backup_restricted && !text_starts(m->reply, TEXT(BACKUP_RIGHT_INBOX)))
        return "-other users could read the reply; use `gannet backup` of version 0.3.0 or later";
    if (text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "OPEN"))) return open_checkpoint(b);
    if (text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "READ"))) return serve_file(b, m, true);
    if (text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "DIGEST"))) return serve_file(b, m, false);
    if (text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "LOG"))) return serve_log(b, m);
    if (text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "FAILED"))) return log_failure(m->body);
    if (!text_equal(m->subject, TEXT(NODE_BACKUP_SUBJECT "DONE"))) return "-unknown request";
    broker_backup_completed(b->node->broker);
    node_follow_note(b->node, 0, env_wall_ns(b->env));
    return "+";
}

static bool on_request(struct sub *sub, const struct message *m)
{
    struct node_backup *b = CONTAINER_OF(sub, struct node_backup, sub);
    bool from_client = m->from != NULL && m->from->kind == SENDER_CLIENT && !m->imported;
    if (m->reply.bytes == 0 || !from_client) return false;
    const char *reply = serve(b, m);
    if (reply != NULL) {
        if (reply[0] != '\0') send_to(b, m->from, m->reply, text_of(reply));
        return true;
    }
    (void)snprintf(b->client, sizeof b->client, "%.*s", (int)m->reply.bytes, m->reply.at);
    sender_release(b->sender);
    b->sender = sender_ref(m->from);
    b->used = env_mono(b->env);
    return true;
}

void node_backup_report(const struct node_backup *b, struct progress_sink *sink)
{
    if (b == NULL || b->step == STEP_STOPPED || b->client[0] == '\0') return;
    const char *error = b->step == STEP_NONE         ? "the tool asks for nothing"
                        : b->step == STEP_READ_INDEX ? "the node waits for a leader"
                                                     : "the node waits for its disk";
    sink->take(sink, &(struct progress_report){PROGRESS_CHECKPOINT, "The checkpoint in log/backup",
                                               env_mono(b->env).ns - b->used.ns, error});
}

/* ---- start and stop ---- */

struct node_backup *node_backup_new(struct node *n)
{
    struct node_backup *b = check_alloc(sizeof *b);
    b->node = n;
    b->env = n->o.env;
    (void)snprintf(b->dir, sizeof b->dir, "%s/log/backup", n->life.quarantine.dir);
    adopt_remove_checkpoint(b->env, b->dir);
    env_timer_init(b->env, &b->watch, watch_client);
    env_timer_init(b->env, &b->retry, request_flush);
    b->sub = (struct sub){.account = accounts_system(n->o.broker.accounts),
                          .subject = TEXT(NODE_BACKUP_SUBJECT "*"),
                          .kind = SUB_INTERNAL,
                          .deliver = on_request};
    if (b->sub.account != NULL) router_subscribe(broker_router(n->broker), &b->sub);
    return b;
}

void node_backup_stop(struct node_backup *b)
{
    if (b == NULL) return;
    router_unsubscribe(broker_router(b->node->broker), &b->sub);
    cancel_wait(b);
    env_timer_stop(&b->watch);
    env_timer_stop(&b->retry);
    if (b->worker != NULL) b->env->ops->worker_free(b->worker);
    b->step = STEP_STOPPED;
}

void node_backup_free(struct node_backup *b)
{
    if (b == NULL) return;
    if (b->worker != NULL) adopt_remove_checkpoint(b->env, b->dir);
    manifest_free(&b->manifest);
    writer_free(&b->result);
    node_follow_free(&b->follow);
    sender_release(b->sender);
    free(b);
}
