/* tool_import.c - `gannet import`: streams, buckets and consumers' positions from a running
 * nats-server into a running Gannet, as a client of both.
 *
 * An import lists the source's streams, finishes each at the target, and then compares each with
 * the source. With --follow it first repeats a pass that copies and compares new messages. SIGUSR1 starts
 * the cut-over: the passes end as soon as one finds nothing new, so little is left to copy while
 * the clients are down. */
#include "cmd/tool/import/tool_import.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cmd/common/variable.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/import/import_stream.h"
#include "cmd/tool/tools.h"

#define WAIT_DEFAULT_S 20 /* A nats-server's election takes up to 9 s. */
#define WAIT_MAX_S 86400
#define PASS_PAUSE_NS 500000000L

static const char usage[] =
    "usage: gannet import --from URL --to URL [--stream NAME]... [--dry-run] [--resume] "
    "[--follow]\n"
    "GANNET_IMPORT_FROM and GANNET_IMPORT_TO may hold the URLs, so that no password is among the\n"
    "arguments. The login flags begin with --from- for the source and --to- for the target, as in\n"
    "--from-creds. Their variables count for the target, if nothing else names it.\n";

struct job {
    struct import import;
    struct command_line_list names; /* If there are any, only these streams are imported. */
    bool dry_run, follow;
    struct source_list seen; /* By the latest pass. */
    unsigned failed;
};

/* Returns whether the stream is to be imported, and is new or has new messages since the last pass.
 */
static bool moved(const struct job *j, const struct import_info *s)
{
    const struct import_info *before = import_info_find(&j->seen.streams, s->name);
    if (s->name.bytes == 0 || !s->known || !command_line_selects(&j->names, s->name)) return false;
    return before == NULL || before->created != s->created ||
           before->state->last_seq != s->state->last_seq;
}

/* Replaces j->seen. Unfinished copies of streams that the source has deleted are deleted too. */
static void remember(struct job *j, const struct source_list *now)
{
    for (size_t i = 0; i < j->seen.streams.count; i++) {
        const struct import_info *s = &j->seen.streams.at[i];
        if (s->name.bytes == 0 || !command_line_selects(&j->names, s->name)) continue;
        if (import_info_find(&now->streams, s->name) == NULL)
            (void)import_stream(&j->import, s, IMPORT_FORGET);
    }
    arena_free(&j->seen.arena);
    j->seen = *now;
}

/* ---- following ---- */

static void note_unreachable(const struct job *j, const struct import_info *s)
{
    const struct import_info *before = import_info_find(&j->seen.streams, s->name);
    if (!s->known && command_line_selects(&j->names, s->name) && (before == NULL || before->known))
        import_say(s->name.at, "no leader answers for it; it is copied when one does");
}

/* Returns the name of a stream that had new messages, or NULL. A stream that fails is tried again
 * when it changes, and at the cut-over. */
static const char *follow_pass(struct job *j, bool *failed)
{
    struct source_list now;
    const char *busy = NULL;
    j->import.from.gave_up = j->import.to.gave_up = false;
    *failed = !import_list(&j->import, &now);
    if (*failed) return NULL;
    for (size_t i = 0; i < now.streams.count; i++) {
        const struct import_info *s = &now.streams.at[i];
        note_unreachable(j, s);
        if (!moved(j, s)) continue;
        busy = s->name.at;
        if (!import_stream(&j->import, s, IMPORT_FOLLOW)) *failed = true;
    }
    remember(j, &now);
    return busy;
}

/* Returns false if the first pass fails: then the command line or the target is probably wrong. */
static bool follow(struct job *j)
{
    const struct timespec pause = {.tv_nsec = PASS_PAUSE_NS};
    sigset_t cut_over;
    bool failed = false;
    (void)sigemptyset(&cut_over);
    (void)sigaddset(&cut_over, SIGUSR1);
    (void)sigprocmask(SIG_BLOCK, &cut_over, NULL);
    (void)follow_pass(j, &failed);
    if (failed) return false;
    (void)follow_pass(j, &failed); /* The first pass may have taken long. */
    printf("Following the source. To cut over, stop its clients, then run: kill -USR1 %d\n",
           (int)getpid());
    while (sigtimedwait(&cut_over, NULL, &pause) != SIGUSR1) {
        (void)follow_pass(j, &failed);
    }
    (void)follow_pass(j, &failed);
    for (;;) {
        (void)nanosleep(&pause, NULL);
        const char *busy = follow_pass(j, &failed);
        if (busy == NULL) return true;
        import_say(busy, "still receives messages; the cut-over waits until its publishers stop");
    }
}

/* ---- finishing ---- */

static bool finish_stream(struct job *j, const struct import_info *s)
{
    if (s->name.bytes == 0) {
        import_say("", "a stream is left out: its name isn't one");
        return false;
    }
    if (!j->dry_run) return import_stream(&j->import, s, IMPORT_FINISH);
    if (s->known) {
        printf("%s: %" PRIu64 " messages, %" PRIu64 " bytes\n", s->name.at, s->state->messages,
               s->state->bytes);
        if (j->import.to.login.url != NULL) (void)import_stream(&j->import, s, IMPORT_PREVIEW);
    } else {
        import_say(s->name.at, "no leader answers for it");
    }
    return s->known;
}

/* Compares last, because the source may change while later streams are copied. */
static void finish_streams(struct job *j)
{
    const struct import_list *all = &j->seen.streams;
    bool *finished = arena_alloc(&j->seen.arena, all->count + 1);
    for (size_t i = 0; i < all->count; i++) {
        if (!command_line_selects(&j->names, all->at[i].name)) continue;
        finished[i] = finish_stream(j, &all->at[i]);
        if (!finished[i]) j->failed++;
    }
    for (size_t i = 0; i < all->count && !j->dry_run; i++) {
        if (finished[i] && !import_stream(&j->import, &all->at[i], IMPORT_COMPARE)) j->failed++;
    }
}

static void check_no_stream_is_new(struct job *j)
{
    struct source_list now;
    if (!import_list(&j->import, &now)) j->failed++;
    for (size_t i = 0; i < now.streams.count; i++) {
        struct text name = now.streams.at[i].name;
        if (import_info_find(&j->seen.streams, name) != NULL) continue;
        import_say(name.at, "was created during the import; run it again with --resume");
        j->failed++;
    }
    arena_free(&now.arena);
}

static bool finish_all(struct job *j)
{
    const struct import_totals *totals = &j->import.totals;
    struct source_list now;
    j->import.from.gave_up = j->import.to.gave_up = false;
    if (!import_list(&j->import, &now)) return false;
    remember(j, &now);
    finish_streams(j);
    for (size_t i = 0; i < j->names.count; i++) {
        if (import_info_find(&now.streams, text_of(j->names.at[i])) != NULL) continue;
        import_say(j->names.at[i], "there is no such stream");
        j->failed++;
    }
    if (j->dry_run) return j->failed == 0;
    if (j->names.count == 0) check_no_stream_is_new(j);
    if (j->names.count == 0 && j->import.resumable)
        j->failed += import_leftovers(&j->import, &j->seen.streams);
    printf("%u streams, %" PRIu64 " messages, %u consumers; %u streams failed\n", totals->streams,
           totals->messages, totals->consumers, j->failed);
    return j->failed == 0;
}

/* ---- options ---- */

static bool finish_login(struct tool_login *l, const char *variable, bool usual_variables)
{
    static struct arena texts;
    if (l->url == NULL && l->context == NULL)
        l->url = variable_without_comment(&texts, getenv(variable));
    return tool_options_finish(l, usual_variables && l->url == NULL);
}

static bool read_words(struct job *j, int argc, char **argv)
{
    struct import *im = &j->import;
    uint64_t wait_s = WAIT_DEFAULT_S;
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--from", "URL", "a running nats-server with JetStream: nats://[user:password@]host:port, "
         "or tls://...", .text = &im->from.login.url},
        {"--to", "URL", "a running Gannet", .text = &im->to.login.url},
        {"--stream", "NAME", "only this one; may be repeated", .list = &j->names},
        {"--dry-run", NULL, "lists the source's streams, and with --to what the target's policies will delete", .on = &j->dry_run},
        {"--resume", NULL, "keeps an unfinished stream at the target, continues one that an earlier "
         "run kept, and skips those that are complete", .on = &im->resumable},
        {"--follow", NULL, "keeps copying new messages until SIGUSR1; continues unfinished streams "
         "and refuses complete ones", .on = &j->follow},
        {"--wait", "SECONDS", "how long to wait for a leader or a node that is down; default 20",
         .number = &wait_s, .most = WAIT_MAX_S},
        {"--from-", .login = &im->from.login},
        {"--to-", .login = &im->to.login},
    };
    /* clang-format on */
    const struct command_line line = {im->to.login.name, usage, options, ARRAY_COUNT(options), "--from nats://old:4222 --to nats://node1:4222 --dry-run"};
    if (!command_line_read(&line, argc, argv) ||
        !finish_login(&im->from.login, "GANNET_IMPORT_FROM", false) ||
        !finish_login(&im->to.login, "GANNET_IMPORT_TO", !j->dry_run))
        return false;
    im->from.patience_ms = im->to.patience_ms = (long)wait_s * 1000;
    if (im->from.login.url == NULL) return command_line_refuse(&line, "give --from");
    return im->to.login.url != NULL || j->dry_run || command_line_refuse(&line, "give --to");
}

int tool_import(int argc, char **argv)
{
    static struct job j;
    struct import *im = &j.import;
    im->from.login.name = im->to.login.name = "gannet import";
    im->from.side = "source";
    im->to.side = "target";
    if (!read_words(&j, argc, argv)) return EXIT_USAGE;
    im->resumable |= j.follow;
    im->follows = j.follow;
    bool done = (!j.follow || j.dry_run || follow(&j)) && finish_all(&j);
    arena_free(&j.seen.arena);
    map_free(&im->known);
    arena_free(&im->arena);
    return done ? 0 : EXIT_USAGE;
}
