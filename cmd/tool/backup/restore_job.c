/* restore_job.c - see restore_job.h. */
#include "cmd/tool/backup/restore_job.h"

#include <unistd.h>

#include "cmd/tool/backup/restore_kept.h"
#include "cmd/tool/backup/restore_limits.h"
#include "store/base/err.h"
#include "store/state/common/undo_mark.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/backup.h"

#define WAIT_MS 60000
#define VOTE_TRIES 30 /* A cluster that has just started needs a moment to adopt its policies. */
#define VOTE_PAUSE_US 100000

/* clang-format off */
static const struct json_in_field target_fields[] = {
    JSON_IN(restore_target, level, U64),        JSON_IN(restore_target, streams, U64),
    JSON_IN(restore_target, created, I64),      JSON_IN(restore_target, jetstream, BOOL),
    JSON_IN(restore_target, error, RAW),        JSON_IN(restore_target, counted, BOOL),
    JSON_IN(restore_target, all_messages, U64), JSON_IN(restore_target, all_consumers, U64),
    JSON_IN(restore_target, messages, U64),     JSON_IN(restore_target, consumers, U64),
    JSON_IN(restore_target, policies, TEXT),    JSON_IN(restore_target, policies_differ, BOOL),
    JSON_IN(restore_target, undo_whole, BOOL),  JSON_IN(restore_target, closed, BOOL),
    JSON_IN(restore_target, undo_done, U64),    JSON_IN(restore_target, undo_added, U64),
    JSON_IN(restore_target, nodes, TEXTS),      JSON_IN(restore_target, consumer_configs, TEXTS),
};
/* clang-format on */
static const struct json_in_table target_table = JSON_IN_TABLE(restore_target, target_fields);

/* ---- asking ---- */

int restore_job_connect(struct restore_job *j)
{
    tool_client_close(&j->client);
    int rc = tool_client_login(&j->client, &j->login);
    j->client.wait_ms = WAIT_MS;
    return rc == 0 ? 0 : backup_fail(rc, "%s", j->client.error);
}

struct text restore_job_name(const struct restore_job *j, const struct stream *s)
{
    return j->as != NULL ? text_of(j->as) : s->config.name;
}

static int ask(struct restore_job *j, struct text body, struct restore_target *out)
{
    *out = (struct restore_target){0};
    int rc = tool_client_ask(&j->client, &j->folder.arena, "$JS.API.ACCOUNT.RESTORABLE", body,
                             &target_table, out);
    if (rc == 0 && out->error.bytes == 0) return 0;
    return backup_fail(E_DENIED,
                       "%s. The user must be in the system account, and the cluster must "
                       "have a leader and run a version that has this command",
                       rc != 0 ? j->client.error : out->error.at);
}

int restore_job_ask(struct restore_job *j,
                    const struct stream *s,
                    uint64_t undo,
                    struct restore_target *out)
{
    struct json_out json;
    if (s == NULL) return ask(j, TEXT("{}"), out);
    json_out_begin(&json);
    json_out_text(&json, "account", s->account);
    json_out_text(&json, "stream", restore_job_name(j, s));
    if (undo != 0) {
        json_out_u64(&json, "undo", undo);
        json_out_u64(&json, "last_seq", INT64_MAX);  /* No message needs to be counted. */
    } else if (j->level >= LEVEL_RESTORE_DELETION) { /* Earlier versions do not know these. */
        json_out_u64(&json, "last_seq", stream_counts(s).last);
        json_out_i64(&json, "consumer_ns", restore_kept_newest_consumer(s));
    }
    int rc = ask(j, json_out_end(&json), out);
    json_out_free(&json);
    return rc;
}

static int ask_policies(struct restore_job *j, struct policy_set *out)
{
    struct restore_target t = {.policies_differ = j->level >= LEVEL_POLICIES};
    for (int tries = 0; t.policies_differ && tries < VOTE_TRIES; tries++) {
        if (tries != 0) (void)usleep(VOTE_PAUSE_US);
        int rc = ask(j, TEXT("{\"policies\":true}"), &t);
        if (rc != 0) return rc;
    }
    if (policy_set_read(t.policies, out) == 0) return 0;
    return backup_fail(E_VERSION, "the target's policies need a later version of this tool");
}

int restore_job_check_limits(struct restore_job *j, struct stream **streams, size_t count)
{
    struct policy_set policies = {0};
    int64_t now_ns = env_wall_ns(j->folder.env);
    bool lowered = false;
    if (j->as != NULL) return 0;
    int rc = ask_policies(j, &policies);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        lowered |= restore_limits_lowered(streams[i], &policies, now_ns);
        restore_limits_warn(streams[i], &policies, now_ns);
    }
    policy_set_free(&policies);
    if (!lowered || j->trim) return rc;
    return backup_fail(
        E_DENIED, "the target would delete restored messages, because its policies differ from "
                  "the backup's. Correct its policies, restore a --stream with --as, or accept "
                  "the loss with --trim");
}

/* ---- sending ---- */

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

static int send_records(struct restore_job *j, struct stream *s, uint64_t undo)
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
    if (undo != 0) {
        struct writer mark = {0};
        undo_mark_put(&mark, &(struct undo_mark){undo, UNDO_MARK_WHOLE, sink.messages, 0});
        backup_put_record(&r->out, BACKUP_UNDONE, writer_all(&mark));
        writer_free(&mark);
    }
    /* Messages with a TTL may expire while the rest is still being sent. */
    backup_put_end(&r->out, stream_counts(s).last,
                   s->config.allow_msg_ttl ? BACKUP_UNCOUNTED : sink.messages);
    return restore_client_end(r);
}

bool restore_job_stages(const struct restore_job *j)
{
    return j->replace && j->level >= LEVEL_UNDO;
}

static struct writer config_of(const struct restore_job *j, const struct stream *s)
{
    return j->as != NULL ? config_beside(s, j->as) : backup_view_config(s);
}

int restore_job_send(struct restore_job *j, struct stream *s, uint64_t undo)
{
    const char *name = arena_string(&j->folder.arena, restore_job_name(j, s));
    struct restore_target live = {0};
    if (j->replace && restore_job_ask(j, s, 0, &live) != 0) return E_DENIED;
    struct account_limits source_limits = state_account_limits(j->view.state, s->account);
    struct writer config = config_of(j, s);
    struct writer limits = {0};
    if (j->level >= LEVEL_RESTORE_AS_STORED) entry_put_limits(&limits, &source_limits);
    struct restore_request request = {
        .stream = name,
        .config = writer_all(&config),
        .account = s->account,
        .replaces = live.created,
        .staged = restore_job_stages(j),
        .no_subjects = j->as != NULL ||
                       (stream_rules_no_input(&s->config) && j->level >= LEVEL_RESTORE_BESIDE),
        .limits = writer_all(&limits)};
    j->client.error[0] = '\0';
    int rc = restore_client_begin(&j->restore, &j->client, &request);
    if (rc == 0) rc = send_records(j, s, undo);
    restore_client_free(&j->restore);
    writer_free(&config);
    writer_free(&limits);
    if (rc == 0) return 0;
    return backup_fail(rc, "stream %s of account %.*s was not restored: %s", name,
                       (int)s->account.bytes, s->account.at,
                       j->client.error[0] != '\0' ? j->client.error : err_text(rc));
}

int restore_job_begin_undo(struct restore_job *j, const struct stream *s, int64_t created_ns)
{
    struct writer config = config_of(j, s);
    const struct restore_request request = {
        .stream = arena_string(&j->folder.arena, restore_job_name(j, s)),
        .config = writer_all(&config),
        .account = s->account,
        .replaces = created_ns,
        .undo = true};
    j->client.error[0] = '\0';
    int rc = restore_client_begin(&j->restore, &j->client, &request);
    writer_free(&config);
    return rc;
}

int restore_job_swap(struct restore_job *j)
{
    struct writer all = {0};
    for (size_t i = 0; i < j->view.count; i++) {
        struct writer config = config_of(j, j->view.streams[i]);
        writer_text16(&all, j->view.streams[i]->account);
        writer_text32(&all, writer_all(&config));
        writer_free(&config);
    }
    int rc = restore_job_begin_undo(j, j->view.streams[0], 0);
    backup_put_record(&j->restore.out, BACKUP_SWAP, writer_all(&all));
    if (rc == 0) rc = restore_client_end(&j->restore);
    restore_client_free(&j->restore);
    writer_free(&all);
    if (rc == 0) return 0;
    return backup_fail(rc, "%s: %s",
                       rc == E_DENIED
                           ? "no stream was replaced"
                           : "either all streams were replaced or none; run this command again",
                       j->client.error);
}
