/* restore_undo.c - see restore_undo.h.
 *
 * The tool replays the archive up to the operation. Apply calls it just before the operation
 * removes anything, also in the middle of an entry. The tool then sends the lost messages
 * (undo_lost.h), or the whole stream if the target lacks it. The target decides which messages come
 * back, and stores how far the undo has come (store/state/undo).
 *
 * If later operations have removed keys of the same bucket, a first replay finds those. */
#include "cmd/tool/backup/restore_undo.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "cmd/tool/backup/undo_lost.h"
#include "store/base/err.h"
#include "store/state/stream/restore_rules.h"

#define BUSY_TRIES 10000
#define BUSY_PAUSE_US 20000

/* A consumer of the live stream. */
struct reader_plan {
    struct consumer_config config;
    uint64_t gets, had;
};

struct undo {
    struct restore_job *job;
    uint64_t operations; /* Of the entry so far, also those that the user has not chosen. */
    size_t chosen;
    struct undo_later later;
    int rc;
    /* Of the operation at hand. */
    struct undo_lost lost;
    struct restore_target target;
    const char *stream; /* As in "stream S of account A". */
    struct reader_plan *readers;
    size_t reader_count;
    struct map by_name;
};

/* ---- the plan ---- */

static struct text reader_name(const void *plan)
{
    return consumer_config_name(&((const struct reader_plan *)plan)->config);
}

static int count_message(struct undo_lost *lost, const struct backup_lost *m)
{
    struct undo *u = CONTAINER_OF(lost, struct undo, lost);
    if (m->number <= u->target.undo_done || m->outdated) return 0;
    for (struct reader r = reader_of(m->readers.at, m->readers.bytes); reader_left(&r) != 0;) {
        bool had = reader_u8(&r) != 0;
        struct reader_plan *plan = map_get(&u->by_name, reader_text16(&r));
        if (plan != NULL) ++*(had ? &plan->had : &plan->gets);
    }
    return 0;
}

static void print_reader(const struct undo *u, const struct reader_plan *plan)
{
    struct text name = reader_name(plan);
    int start = plan->config.deliver_policy;
    printf("  Consumer %.*s ", (int)name.bytes, name.at);
    if (stream_consumer(u->lost.stream, name) == NULL) {
        printf("is new, and gets %s\n", start == DELIVER_NEW || start == DELIVER_LAST
                                            ? "none of them"
                                            : "those that match its filters and its start");
    } else if (plan->config.ack_policy == ACK_POLICY_NONE ||
               plan->config.ack_policy == ACK_POLICY_FLOW) {
        printf("gets %" PRIu64 " messages; the %" PRIu64
               " that it has had come again only if it is behind\n",
               plan->gets, plan->had);
    } else {
        printf("gets %" PRIu64 " messages, and not the %" PRIu64 " that it had acknowledged\n",
               plan->gets, plan->had);
    }
}

static int announce(struct undo *u)
{
    const struct text *configs = u->target.consumer_configs.at;
    size_t count = u->target.consumer_configs.count;
    u->readers = check_alloc((count + 1) * sizeof *u->readers);
    map_init(&u->by_name, 0, reader_name);
    for (size_t i = u->reader_count = 0; i < count; i++) {
        struct reader_plan *plan = &u->readers[u->reader_count];
        if (consumer_config_read(configs[i], &plan->config) != 0) continue;
        if (map_get(&u->by_name, reader_name(plan)) == NULL) map_put(&u->by_name, plan);
        u->reader_count++;
    }
    u->lost.take = count_message;
    int rc = undo_lost_each(&u->lost);
    bool open = rc == 0 && u->lost.messages > u->target.undo_done;
    if (open) {
        printf("#%" PRIu64 " removed %" PRIu64 " %s from %s. The undo appends %s\n", u->job->undo,
               u->lost.groups, u->lost.unit, u->stream,
               strcmp(u->lost.unit, "messages") == 0
                   ? "those that have not expired since"
                   : "those that were not written again and have not expired");
    }
    if (open && u->lost.outdated != 0)
        printf("  %" PRIu64 " were written again, and removed by the operations up to #%" PRIu64
               ". Undo those to get them\n",
               u->lost.outdated, undo_later_changed(&u->later, u->lost.stream));
    for (size_t i = 0; i < u->reader_count; i++) {
        if (open) print_reader(u, &u->readers[i]);
        consumer_config_free(&u->readers[i].config);
    }
    map_free(&u->by_name);
    free(u->readers);
    return rc == 0 ? 0 : backup_fail(rc, "the backup of %s is damaged", u->stream);
}

/* ---- sending ---- */

static int send_message(struct undo_lost *lost, const struct backup_lost *m)
{
    struct undo *u = CONTAINER_OF(lost, struct undo, lost);
    struct restore_job *j = u->job;
    if (m->number <= u->target.undo_done) return restore_client_keep_alive(&j->restore);
    backup_put_lost(&j->restore.out, m);
    progress_add(&j->progress, store_msg_bytes(&m->message));
    return restore_client_flush(&j->restore);
}

/* Returns E_AGAIN if the target has to be asked again. */
static int send_once(struct undo *u)
{
    struct restore_job *j = u->job;
    u->lost.take = send_message;
    int rc = restore_job_begin_undo(j, u->lost.stream, u->lost.live_created_ns);
    if (rc == 0) rc = undo_lost_each(&u->lost);
    if (rc == 0) rc = restore_client_end(&j->restore);
    restore_client_free(&j->restore);
    if (rc == 0) return 0;
    if (strstr(j->client.error, RESTORE_RULES_BUSY) != NULL) return E_AGAIN;
    return backup_fail(E_DENIED, "the undo in %s has stopped: %s. The same command continues it",
                       u->stream, j->client.error[0] != '\0' ? j->client.error : err_text(rc));
}

static int send_lost(struct undo *u)
{
    struct restore_job *j = u->job;
    uint64_t added = u->target.undo_added;
    uint64_t left = u->lost.messages - u->target.undo_done;
    uint64_t all = u->lost.messages;
    int rc = E_AGAIN;
    for (int tries = 0; rc == E_AGAIN && tries < BUSY_TRIES; tries++) {
        if (tries != 0) (void)usleep(BUSY_PAUSE_US);
        rc = restore_job_connect(j); /* The plan may have taken long. */
        if (rc == 0) rc = restore_job_ask(j, u->lost.stream, u->lost.id, &u->target);
        if (rc == 0) rc = send_once(u);
    }
    if (rc == 0) rc = restore_job_ask(j, u->lost.stream, u->lost.id, &u->target);
    if (rc != 0 && rc != E_AGAIN) return rc;
    if (u->target.undo_done != all)
        return backup_fail(E_DENIED, "%s has not taken all messages; run this command again",
                           u->stream);
    added = u->target.undo_added - added;
    printf("Put back %" PRIu64 " messages into %s", added, u->stream);
    if (added != left) printf("; %" PRIu64 " are outdated, expired or still there", left - added);
    printf("\n");
    return 0;
}

static int send_whole(struct undo *u)
{
    struct restore_job *j = u->job;
    struct stream *s = u->lost.stream;
    if (u->lost.removal->kind != REMOVAL_DELETE)
        return backup_fail(
            E_NOTFOUND, "the target has no %s. Undo its deletion first, or create it", u->stream);
    log_index later = undo_later_changed(&u->later, s);
    if (later != 0)
        return backup_fail(E_DENIED,
                           "%s had newer values later. Undo #%" PRIu64 " first; or, for the older "
                           "stream alone, use --until %" PRIu64 " with --stream",
                           u->stream, later, j->undo);
    printf("#%" PRIu64 " deleted %s. The undo restores it with %" PRIu64
           " messages and %zu consumers, "
           "which continue where they were\n",
           j->undo, u->stream, stream_counts(s).msgs, s->consumers.count);
    int rc = restore_job_check_limits(j, &s, 1);
    if (rc != 0 || j->dry_run) return rc;
    rc = restore_job_send(j, s, u->lost.id);
    if (rc == 0) printf("Restored %s\n", u->stream);
    return rc;
}

/* Version 0.4.0 has listed the deletion of an object at its purge, after the description was gone.
 */
static int report_nothing(const struct undo *u)
{
    if (u->lost.marked_before && u->chosen == 1)
        return backup_fail(E_NOTFOUND,
                           "#%" PRIu64
                           " removed only the data of an object of %s that was marked as deleted "
                           "before. Restore an earlier time with --until and --as",
                           u->job->undo, u->stream);
    printf("#%" PRIu64 " removed no current %s from %s\n", u->job->undo, u->lost.unit, u->stream);
    return 0;
}

static int undo_operation(struct undo *u)
{
    struct restore_job *j = u->job;
    struct restore_target *t = &u->target;
    j->progress = progress_start("Putting back");
    j->progress.total = store_stream_bytes(u->lost.stream->store);
    int rc = restore_job_connect(j);
    if (rc == 0) rc = restore_job_ask(j, u->lost.stream, u->lost.id, t);
    if (rc != 0) return rc;
    if (t->created == 0) return send_whole(u);
    u->lost.live_created_ns = t->created;
    if (t->closed && !t->undo_whole) {
        /* A replaced mirror copies the messages again when they are back in its origin. */
        if (u->lost.removal->kind == REMOVAL_REPLACE && u->lost.stream->config.mirror_count != 0)
            return 0;
        return backup_fail(
            E_DENIED,
            "%s is sealed or a mirror, and takes no messages. Restore it with --until %" PRIu64
            " and --as or --replace",
            u->stream, j->undo);
    }
    rc = t->undo_whole ? 0 : announce(u);
    if (rc != 0) return rc;
    if (!t->undo_whole && u->lost.messages == 0) return report_nothing(u);
    if (!t->undo_whole && u->lost.messages > t->undo_done) return j->dry_run ? 0 : send_lost(u);
    printf("#%" PRIu64 " is already undone in %s\n", j->undo, u->stream);
    return 0;
}

static void on_removing(void *ctx, struct stream *s, const struct state_removal *removal)
{
    struct undo *u = ctx;
    struct restore_job *j = u->job;
    if (!undo_lost_is_loss(s, removal)) return;
    const uint64_t identity[] = {j->undo, (uint64_t)s->created_ns, u->operations++};
    if (!command_line_selects(&j->accounts, s->account) ||
        !command_line_selects(&j->streams, s->config.name))
        return;
    u->chosen++;
    u->lost = (struct undo_lost){.stream = s, .removal = removal, .later = &u->later};
    u->lost.id = XXH3_64bits(identity, sizeof identity) >> 1 | 1; /* JSON has 63 bits. */
    u->stream =
        arena_print(&j->folder.arena, "stream %.*s of account %.*s", (int)s->config.name.bytes,
                    s->config.name.at, (int)s->account.bytes, s->account.at);
    int rc = undo_operation(u);
    if (rc != 0) u->rc = rc;
}

static void on_watched(void *ctx, struct stream *s, const struct state_removal *removal)
{
    if (undo_lost_is_loss(s, removal)) undo_later_watch(&((struct undo *)ctx)->later, s);
}

static void on_later(void *ctx, struct stream *s, const struct state_removal *removal)
{
    struct undo *u = ctx;
    if (u->rc == 0 && undo_later_note(&u->later, s, removal) != 0)
        u->rc = backup_fail(E_CORRUPT, "the backup of stream %.*s is damaged",
                            (int)s->config.name.bytes, s->config.name.at);
}

int restore_undo_run(struct restore_job *j)
{
    struct undo u = {.job = j};
    int rc = restore_job_connect(j);
    if (rc == 0) rc = restore_job_ask(j, NULL, 0, &u.target);
    if (rc != 0) return rc;
    j->level = u.target.level;
    if (j->level < LEVEL_UNDO)
        return backup_fail(E_VERSION,
                           "--undo needs feature level %d; upgrade all nodes, or use --until",
                           LEVEL_UNDO);
    const struct follow_watchers watchers = {.first = {.removing = on_watched, .ctx = &u},
                                             .later = {.removing = on_later, .ctx = &u},
                                             .last = {.removing = on_removing, .ctx = &u},
                                             .rc = &u.rc};
    rc = follow_replay_operation(&j->replay, j->undo, &watchers);
    undo_later_free(&u.later);
    if (rc == 0 && u.chosen == 0)
        return backup_fail(
            E_NOTFOUND, "#%" PRIu64 " %s", j->undo,
            u.operations != 0
                ? "changed none of the chosen streams"
                : "removed nothing by itself: the cluster refused it, or it began a "
                  "replacement of version 0.4.0. --until restores the state before it");
    if (rc == 0 && j->dry_run) printf("Nothing was written\n");
    return rc != 0 ? rc : u.rc;
}
