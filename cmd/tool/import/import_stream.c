/* import_stream.c - see import_stream.h.
 *
 * The tool starts a restore at the target, and sends it the messages as records
 * (store/state/stream/backup.h). Sequences, times and headers are kept. It then asks the source's
 * leader for the stream's state again, and has the target drop the messages that the source has
 * deleted. Only if the target then has as many messages as the source does the tool send the
 * consumers and the end record, which makes the stream usable.
 *
 * A resumable restore continues after the last message that the target has.
 *
 * The target's policies apply only to a finished stream. So with --follow, or if a policy will
 * delete messages, the tool compares them while the stream is unfinished. */
#include "cmd/tool/import/import_stream.h"

#include <inttypes.h>
#include <stdio.h>

#include "cmd/tool/import/import_bodies.h"
#include "cmd/tool/import/import_consumers.h"
#include "cmd/tool/import/import_limits.h"
#include "cmd/tool/import/import_messages.h"
#include "cmd/tool/import/import_sources.h"
#include "store/base/err.h"
#include "store/base/levels.h"
#include "store/state/config/js_errors.h"
#include "store/state/stream/backup.h"

#define ROUNDS_MAX 8 /* Of copying and counting, while the source changes. */

struct copy {
    struct import *import;
    const struct import_info *listed;
    const char *name;
    struct import_info stream; /* As the source's leader reported it last. */
    struct arena arena;
    struct restore_client restore;
    struct import_messages messages;
    unsigned consumer_count;
    struct import_known *known;
    struct import_limits limits;
    bool inspectable; /* The target answers questions about an unfinished stream. */
};

void import_say(const char *stream, const char *what)
{
    char line[1400];
    (void)snprintf(line, sizeof line, "%s%s%s", stream, *stream == 0 ? "" : ": ", what);
    for (char *at = line; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ') *at = '?'; /* The source's text stays on its line. */
    }
    (void)fprintf(stderr, "%s\n", line);
}

static int ask_source(struct copy *c, bool deleted)
{
    return import_info_stream(&c->import->from, &c->arena, c->name, deleted, &c->stream);
}

/* Replaces the JSON with which the target has refused the restore by a sentence. */
static void explain_refusal(struct copy *c)
{
    struct js_answer_error error = {0};
    if (json_in_decode(&c->arena, c->restore.refusal, &js_answer_error_table, &error, NULL) == 0)
        (void)import_server_refused(&c->import->to, &error);
}

static int ask_limits(struct copy *c, const struct import_info *stream)
{
    int rc = import_limits_ask(&c->import->to, stream, &c->limits);
    const char *text = import_limits_text(&c->arena, &c->limits);
    c->inspectable = rc == 0;
    c->known->trimmed = text[0] != '\0';
    if (c->known->trimmed && !c->known->announced)
        printf("%s: the target's policies will delete the messages beyond %s\n", c->name, text);
    c->known->announced |= c->known->trimmed;
    return rc == E_VERSION ? 0 : rc;
}

static int copy_begin(struct copy *c, const struct import_info *stream, bool resume)
{
    int64_t created = stream->created > 0 ? stream->created : 1;
    struct restore_request request = {
        .stream = c->name, .config = stream->config, .resume = resume ? created : 0};
    int rc = restore_client_begin(&c->restore, &c->import->to.client, &request);
    if (c->restore.refusal.bytes != 0) explain_refusal(c);
    if (rc != 0) return rc;
    if (c->restore.last_seq == 0 && (resume || c->restore.level >= LEVEL_SOURCE_HISTORY))
        backup_put_created(&c->restore.out, created);
    if (c->known->created != stream->created || c->restore.last_seq < c->known->compared)
        c->known->compared = 0;
    c->known->created = stream->created;
    c->import->from.restore = &c->restore;
    c->messages = (struct import_messages){.from = &c->import->from,
                                           .restore = &c->restore,
                                           .progress = progress_start(c->name),
                                           .last = c->restore.last_seq};
    return 0;
}

/* ---- messages ---- */

/* An interest stream has its limit per subject while it is unfinished too. */
static bool loses_early(const struct copy *c, const struct import_info *stream)
{
    return stream->interest && c->limits.max_msgs_per_subject != 0;
}

/* A source that loses its newest messages in a crash uses their sequences again. So a comparison
 * includes the newest message that was compared before and that the source still has. */
static int overlap(struct copy *c, const struct import_info *stream, stream_seq *after)
{
    stream_seq compared = *after;
    stream_seq first = stream->state->first_seq > 1 ? stream->state->first_seq : 1;
    for (stream_seq from = compared + 1, step = 1; from > first; step *= 4) {
        struct store_msg m;
        from = from - first > step ? from - step : first;
        int rc = import_info_message(&c->import->from, &c->arena, c->name, from, TEXT(">"), &m);
        if (rc != 0 && rc != E_NOTFOUND) return rc;
        if (rc == 0 && m.seq <= compared) {
            *after = m.seq - 1;
            break;
        }
    }
    return 0;
}

static int compare_copied(struct copy *c, const struct import_info *stream)
{
    struct import *im = c->import;
    struct import_range range = {c->known->compared, c->messages.last, loses_early(c, stream)};
    stream_seq seq = 0;
    if (!c->inspectable || (!im->follows && !c->known->trimmed)) return 0;
    int rc = overlap(c, stream, &range.after);
    if (rc != 0 || range.last <= range.after) return rc;
    rc = restore_client_sync(&c->restore);
    if (rc == 0)
        rc = import_bodies_compare((struct import_side){&im->from, stream},
                                   (struct import_side){&im->to, NULL}, range, &seq);
    if (rc == 0 && seq == 0) c->known->compared = range.last;
    if (rc != 0 || seq == 0) return rc;
    return import_server_fail(
        &im->to, "message %" PRIu64 " differs at the target; delete the stream there to start over",
        seq);
}

/* Waits until the target has applied all records, and has removed the messages before `first`. */
static int ask_target(struct copy *c, stream_seq first, struct js_answer_state *out)
{
    struct import_server *to = &c->import->to;
    for (int64_t progress_ms = 0;;) {
        struct import_info info = {0};
        int rc = restore_client_sync(&c->restore);
        if (rc == 0) rc = import_info_stream(to, &c->arena, c->name, false, &info);
        if (rc != 0) return rc;
        if (progress_ms == 0 || info.state->first_seq != out->first_seq)
            progress_ms = progress_now_ms();
        *out = *info.state;
        if (out->messages == 0 || out->first_seq >= first) return 0;
        backup_put_gone(&c->restore.out, first, NULL, 0); /* It is ignored during a removal. */
        if (!import_server_retry(to, progress_ms))
            return import_server_fail(to, "the target does not remove the deleted messages");
    }
}

/* A million gaps take seconds to read, and the target ends a restore that is silent for 5 s. So
 * the list from before the restore began is kept if the source has not changed. */
static int ask_source_again(struct copy *c, bool deleted)
{
    const struct js_answer_state was = *c->stream.state;
    int rc = ask_source(c, false);
    struct js_answer_state *now = c->stream.state;
    if (rc != 0 || !deleted || now->num_deleted == 0) return rc;
    if (now->first_seq != was.first_seq || now->last_seq != was.last_seq ||
        now->num_deleted != was.deleted.count)
        return ask_source(c, true);
    now->deleted = was.deleted;
    return 0;
}

/* Copies up to the source's last message, and compares the counts. Returns E_AGAIN if the source
 * has changed or the counts differ. With `prune`, the target first drops the deleted messages. */
static int copy_round(struct copy *c, bool prune)
{
    struct import *im = c->import;
    struct js_answer_state there = {0};
    stream_seq last = c->stream.state->last_seq;
    int64_t created = c->stream.created;
    int rc = import_messages_copy(&c->messages, &c->stream);
    if (rc == 0) rc = ask_source_again(c, prune);
    if (rc != 0) return rc;
    const struct js_answer_state *state = c->stream.state;
    if (c->stream.created != created)
        return import_server_fail(&im->from, "was deleted and created again during the import");
    if (state->last_seq != last) {
        (void)import_server_fail(&im->from, "still receives messages; stop its publishers, or "
                                            "copy it with --follow until they stop");
        return E_AGAIN;
    }
    prune = prune && c->messages.last <= last; /* A source that has lost messages is no guide. */
    if (prune)
        backup_put_gone(&c->restore.out, state->first_seq, state->deleted.at, state->deleted.count);
    rc = ask_target(c, prune ? state->first_seq : 0, &there);
    if (rc != 0) return rc;
    /* Messages with a TTL expire during a restore too. import_compare allows for that. */
    bool expired =
        (c->stream.message_ttls || loses_early(c, &c->stream)) && there.messages < state->messages;
    if (there.last_seq <= last && (there.messages == state->messages || expired)) return 0;
    (void)import_server_fail(&im->from,
                             "the copy has %" PRIu64 " messages up to %" PRIu64
                             ", but the source reports %" PRIu64 " up to %" PRIu64 "%s",
                             there.messages, there.last_seq, state->messages, last,
                             im->resumable ? "; delete it at the target to start over" : "");
    return E_AGAIN;
}

static int copy_messages(struct copy *c)
{
    int rc = copy_round(c, c->restore.last_seq != 0);
    for (int round = 1; rc == E_AGAIN && round < ROUNDS_MAX; round++) {
        if (round > 1) (void)import_server_retry(&c->import->from, progress_now_ms());
        c->import->from.client.error[0] = '\0';
        rc = copy_round(c, true);
    }
    return rc;
}

/* ---- consumers ---- */

/* A consumer whose config is refused is left out here, and fails the comparison later. */
static int copy_consumer(struct copy *c, const struct import_info *s)
{
    struct consumer out = {.created_ns = s->created};
    struct import_position floor = {0};
    struct config_error error;
    char why[600];
    if (consumer_config_decode(s->config, NULL, &out.config, &error) != 0) {
        import_say(c->name, arena_print(&c->arena, "consumer %s is left out: %s", s->name.at,
                                        js_errors_text(error.code, error.detail, why, sizeof why)));
        return 0;
    }
    int rc = import_consumers_floor(&c->import->from, &c->stream, s, &out.config, &floor);
    out.delivered.cseq = out.ack_floor.cseq = floor.consumer_seq;
    out.delivered.sseq = out.ack_floor.sseq = floor.stream_seq;
    if (rc == 0 && s->num_ack_pending != 0) {
        import_say(c->name, arena_print(&c->arena,
                                        "consumer %s: %" PRIu64 " messages aren't acknowledged; "
                                        "it gets all after %" PRIu64 " again",
                                        s->name.at, s->num_ack_pending, floor.stream_seq));
    }
    if (rc == 0) backup_put_consumer(&c->restore.out, &out);
    c->consumer_count++;
    consumer_config_free(&out.config);
    return rc;
}

static int copy_positions(struct copy *c)
{
    struct writer pairs = {0};
    if (c->restore.level < LEVEL_SOURCE_HISTORY) return 0;
    int rc = import_sources_positions(&c->import->from, &c->arena, &c->stream, &pairs);
    if (rc == 0 && pairs.bytes != 0) backup_put_positions(&c->restore.out, 0, writer_all(&pairs));
    writer_free(&pairs);
    return rc;
}

/* ---- steps ---- */

static int copy_preview(struct copy *c)
{
    uint64_t deleted = 0;
    int rc = import_limits_ask(&c->import->to, c->listed, &c->limits);
    if (rc == E_VERSION)
        return import_server_fail(&c->import->to,
                                  "the target does not tell its policies for this stream");
    if (rc != 0 || import_limits_text(&c->arena, &c->limits)[0] == '\0') return rc;
    return import_limits_preview(&c->import->from, c->listed, &c->limits, &deleted);
}

static int copy_follow(struct copy *c)
{
    int rc = ask_limits(c, c->listed);
    if (rc == 0) rc = copy_begin(c, c->listed, true);
    if (rc == 0) rc = import_messages_copy(&c->messages, c->listed);
    if (rc == 0) rc = compare_copied(c, c->listed);
    return rc == 0 ? restore_client_end(&c->restore) : rc;
}

/* The target allows a resumable restore only of a stream that is absent or unfinished. */
static int copy_forget(struct copy *c)
{
    struct import_server *from = &c->import->from;
    struct text answer;
    int rc = ask_source(c, false);
    if (from->error_code != JS_STREAM_NOT_FOUND) return rc;
    from->client.error[0] = '\0';
    struct import_info gone = *c->listed;
    if (gone.config.bytes == 0)
        gone.config = text_of(arena_print(&c->arena, "{\"name\":\"%s\"}", c->name));
    rc = copy_begin(c, &gone, true);
    if (rc != 0) return rc == E_EXISTS ? 0 : rc;
    const char *subject = arena_print(&c->arena, "$JS.API.STREAM.DELETE.%s", c->name);
    return tool_client_request(&c->import->to.client, subject, TEXT(""), &answer);
}

static int copy_compare(struct copy *c)
{
    return import_compare(&c->import->from, &c->import->to, c->name, c->known, &c->import->totals);
}

/* An earlier run has finished the stream, so only a count shows that the policies, and nothing
 * else, have deleted what the target lacks. */
static int check_trimmed(struct copy *c)
{
    struct import *im = c->import;
    struct import_info there = {0};
    uint64_t deleted = 0;
    int rc = import_info_stream(&im->to, &c->arena, c->name, false, &there);
    if (rc == 0) rc = ask_source(c, false);
    if (rc != 0 || there.state->messages >= c->stream.state->messages) return rc;
    c->stream.ts = there.ts; /* The target's clock decides what has expired. */
    rc = import_limits_preview(&im->from, &c->stream, &c->limits, &deleted);
    if (rc != 0 || there.state->messages + deleted >= c->stream.state->messages) return rc;
    return import_server_fail(
        &im->to,
        "the target has %" PRIu64 " of %" PRIu64 " messages, and its policies "
        "explain the lack of only %" PRIu64 "; delete the stream at the target "
        "and import it again",
        there.state->messages, c->stream.state->messages, deleted);
}

static int accept_existing(struct copy *c)
{
    struct import_totals ignored = {0};
    c->known->compared = 0;
    int rc = import_compare(&c->import->from, &c->import->to, c->name, c->known, &ignored);
    if (rc == 0 && c->known->trimmed) rc = check_trimmed(c);
    if (rc == 0)
        printf("%s: already imported up to %" PRIu64 "\n", c->name, c->stream.state->last_seq);
    return rc;
}

static int copy_finish(struct copy *c)
{
    struct import *im = c->import;
    struct import_list consumers;
    int rc = c->listed->known ? 0 : ask_source(c, false);
    /* A consumer that cannot be reached should fail the stream before the long copy. */
    if (rc == 0) rc = import_consumers_list(&im->from, &c->arena, c->name, &consumers);
    if (rc == 0) rc = ask_source(c, im->resumable);
    if (rc == 0) rc = ask_limits(c, &c->stream);
    if (rc != 0) return rc;
    bool gaps_listed = c->stream.state->deleted.count == c->stream.state->num_deleted;
    rc = copy_begin(c, &c->stream, im->resumable && gaps_listed);
    if (rc == E_EXISTS && im->resumable) return accept_existing(c);
    if (rc == 0) rc = copy_messages(c);
    if (rc == 0) rc = compare_copied(c, &c->stream);
    if (rc == 0) rc = copy_positions(c);
    if (rc == 0) rc = import_consumers_list(&im->from, &c->arena, c->name, &consumers);
    for (size_t i = 0; rc == 0 && i < consumers.count; i++) {
        rc = copy_consumer(c, &consumers.at[i]);
    }
    if (rc != 0) return rc;
    const struct js_answer_state *state = c->stream.state;
    backup_put_end(&c->restore.out, state->last_seq,
                   c->stream.message_ttls || loses_early(c, &c->stream) ? BACKUP_UNCOUNTED
                                                                        : state->messages);
    rc = restore_client_end(&c->restore);
    if (rc != 0) return rc;
    printf("%s: %" PRIu64 " messages up to %" PRIu64 ", %u consumers", c->name, state->messages,
           c->messages.last, c->consumer_count);
    if (c->restore.last_seq != 0) {
        printf(", resumed after %" PRIu64 " with %" PRIu64 " new messages", c->restore.last_seq,
               c->messages.count);
    }
    printf("\n");
    return 0;
}

/* Both connections are new for each stream, so that a failure cannot affect the next one. */
bool import_stream(struct import *im, const struct import_info *listed, enum import_step step)
{
    static int (*const steps[])(struct copy * c) = {[IMPORT_PREVIEW] = copy_preview,
                                                    [IMPORT_FOLLOW] = copy_follow,
                                                    [IMPORT_FORGET] = copy_forget,
                                                    [IMPORT_FINISH] = copy_finish,
                                                    [IMPORT_COMPARE] = copy_compare};
    struct copy c = {.import = im, .listed = listed, .name = listed->name.at};
    uint64_t key = map_hash(0, listed->name);
    c.known = map_get_u64(&im->known, key);
    if (c.known == NULL)
        map_put_u64(&im->known, key, c.known = arena_alloc(&im->arena, sizeof *c.known));
    im->from.client = (struct tool_client){.fd = -1}; /* The first request connects. */
    int rc = import_server_open(&im->to);
    if (rc == 0) rc = steps[step](&c);
    const char *why = im->to.client.error[0] != '\0' ? im->to.client.error : im->from.client.error;
    if (rc != 0) import_say(c.name, why);
    import_server_close(&im->from);
    import_server_close(&im->to);
    restore_client_free(&c.restore);
    arena_free(&c.arena);
    return rc == 0;
}

bool import_list(struct import *im, struct source_list *out)
{
    *out = (struct source_list){0};
    int rc = import_server_open(&im->from);
    if (rc == 0) rc = import_info_list(&im->from, &out->arena, NULL, &out->streams);
    if (rc != 0) {
        import_say("", im->from.client.error);
        arena_free(&out->arena);
        out->streams.count = 0;
    }
    import_server_close(&im->from);
    return rc == 0;
}

/* The target refuses to read a message of an unfinished stream, with an error of its own. */
static bool
check_not_unfinished(struct import_server *to, struct arena *a, const struct import_info *s)
{
    struct store_msg next;
    int rc = import_info_message(to, a, s->name.at, s->state->last_seq + 1, TEXT(">"), &next);
    if (rc == 0 || rc == E_NOTFOUND || to->error_code == JS_STREAM_NOT_FOUND) return true;
    if (to->error_code == JS_STREAM_RESTORE) {
        (void)import_server_fail(to, "is unfinished at the target, and the source does not have "
                                     "it; delete it at the target, unless another import or "
                                     "restore is filling it");
    }
    import_say(s->name.at, to->client.error);
    return false;
}

unsigned import_leftovers(struct import *im, const struct import_list *source)
{
    struct arena arena = {0};
    struct import_list target = {0};
    unsigned errors = 0;
    int rc = import_server_open(&im->to);
    if (rc == 0) rc = import_info_list(&im->to, &arena, NULL, &target);
    if (rc != 0) {
        import_say("cannot list the target's streams", im->to.client.error);
        errors++;
    }
    for (size_t i = 0; rc == 0 && i < target.count; i++) {
        struct text name = target.at[i].name;
        if (name.bytes == 0 || import_info_find(source, name) != NULL) continue;
        if (!check_not_unfinished(&im->to, &arena, &target.at[i])) errors++;
    }
    import_server_close(&im->to);
    arena_free(&arena);
    return errors;
}
