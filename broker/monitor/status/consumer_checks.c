/* consumer_checks.c - see consumer_checks.h. The texts in findings.c state these thresholds. */
#include "broker/monitor/status/consumer_checks.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/js/api/js_info.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/redeliver.h"
#include "broker/monitor/status/standstill.h"
#include "store/state/stream/dead_letters.h"

#define UNATTENDED_MESSAGES 10 /* So many don't wait just because they arrived a moment ago. */
#define OLDEST_MESSAGES 32 /* Of each consumer, a survey looks at so many unacknowledged ones. */

/* Arguments for "%.*s". */
#define SHOWN(text) (int)(text).bytes, (text).at

/* ---- progress ---- */

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static uint64_t since(const struct checks_moment *at, int64_t then_ns)
{
    return then_ns < at->now_ns ? (uint64_t)(at->now_ns - then_ns) : 0;
}

/* A waiting pull request would be served at once, so silence means that there is none. That also
 * holds on a follower, which doesn't know the requests of other nodes' clients. Two settings
 * let requests wait: an overflow group, and the original pace after the first message. */
static bool has_subscriber(const struct consumer *c)
{
    if (c->config.deliver_subject.bytes != 0) return push_bound(c->engine);
    if (c->config.replay_policy == REPLAY_ORIGINAL && c->delivered.cseq != 0) return true;
    if (c->config.priority_policy == PRIORITY_OVERFLOW && !engine_decides(c->engine)) return true;
    return js_info_waiting(c) != 0;
}

/* Returns for how long the redelivery of the oldest unacknowledged message has been due. */
static uint64_t overdue_ns(const struct consumer *c, const struct checks_moment *at)
{
    struct consumer_pending p = {0};
    stream_seq first = pending_first(&c->pending, NULL);
    if (first == 0 || !pending_fetch(&c->pending, first) || !pending_find(&c->pending, first, &p))
        return 0;
    uint64_t age_ns = since(at, p.time_ns), wait_ns = (uint64_t)redeliver_wait(&c->config, &p);
    return age_ns > wait_ns ? age_ns - wait_ns : 0;
}

/* Returns what the consumer waits for, and for how long; 0 ns if it has nothing to do. */
static struct progress_report progress_of(const struct consumer *c, const struct checks_moment *at)
{
    int64_t acked_ns = later(c->ack_floor.last_ns, c->created_ns);
    uint64_t idle_ns = since(at, later(acked_ns, c->delivered.last_ns));
    bool full =
        c->config.max_ack_pending > 0 && c->pending.count >= (uint64_t)c->config.max_ack_pending;
    /* A busy consumer is at its limit all the time. Redeliveries are no progress. */
    if (full && consumer_backlog(c) != 0) {
        uint64_t ns = c->pending.redelivered == 0 ? idle_ns : since(at, acked_ns);
        return (struct progress_report){.kind = PROGRESS_ACKS, .still_ns = ns};
    }
    if (at->work == NULL || c->engine == NULL)
        return (struct progress_report){.kind = PROGRESS_DELIVERIES};
    uint64_t ns = stream_work_still_ns(at->work, c);
    bool silent = standstill_is(PROGRESS_SUBSCRIBER, idle_ns);
    if (silent && ns < WORK_PATIENCE_NS) ns = overdue_ns(c, at);
    if (!silent || has_subscriber(c))
        return (struct progress_report){.kind = PROGRESS_DELIVERIES, .still_ns = ns};
    /* The stored times also cover what happened before this node began to sample. */
    bool waiting = c->num_pending != 0 || (c->held.count != 0 && c->pending.count == 0);
    bool settled = c->config.deliver_subject.bytes != 0 || c->num_pending >= UNATTENDED_MESSAGES ||
                   since(at, at->last_message_ns) > NS_PER_S;
    return (struct progress_report){.kind = PROGRESS_SUBSCRIBER,
                                    .still_ns = waiting && settled ? idle_ns : ns};
}

static enum checks_state
check_progress(struct findings *f, const struct consumer *c, const struct checks_moment *at)
{
    char name[3 * LIMIT_NAME_BYTES + 100];
    struct progress_report report = progress_of(c, at);
    if (!standstill_is(report.kind, report.still_ns))
        return consumer_backlog(c) == 0 ? CHECKS_OK : CHECKS_BACKLOG;
    (void)snprintf(name, sizeof name,
                   "%.*s of stream %.*s (account %.*s): %" PRIu64 " unacknowledged, %" PRIu64
                   " waiting",
                   SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                   c->pending.count, consumer_backlog(c));
    report.name = name;
    standstill_check(f, &report);
    if (report.kind == PROGRESS_ACKS) return CHECKS_BLOCKED;
    return report.kind == PROGRESS_SUBSCRIBER ? CHECKS_UNATTENDED : CHECKS_FAILING;
}

/* ---- repeats and losses ---- */

/* Reads no page: a page that is not in memory is fetched for the next survey. */
static struct consumer_pending most_delivered(const struct consumer *c)
{
    struct consumer_pending most = {0}, p = {0};
    stream_seq repeated = c->counted.repeated;
    if (repeated != 0 && pending_fetch(&c->pending, repeated) &&
        pending_find(&c->pending, repeated, &p))
        most = p;
    for (size_t i = 0; i < OLDEST_MESSAGES; i++) {
        stream_seq next = i == 0 ? pending_first(&c->pending, NULL) : p.sseq + 1;
        if (!pending_fetch(&c->pending, next) || !pending_after(&c->pending, next - 1, &p)) break;
        if (p.deliveries > most.deliveries) most = p;
    }
    return most;
}

static bool check_repeats(struct findings *f, const struct consumer *c)
{
    if (c->pending.redelivered == 0) return false;
    struct consumer_pending most = most_delivered(c);
    if (most.deliveries < CONSUMER_MANY_DELIVERIES) return false;
    findings_add(f, CONDITION_CONSUMER_REPEATS,
                 "%.*s of stream %.*s (account %.*s): message %" PRIu64 " was delivered %" PRIu32
                 " times; %" PRIu64 " messages have come again.",
                 SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                 most.sseq, most.deliveries, c->pending.redelivered);
    return true;
}

static bool check_loss(struct findings *f, const struct consumer *c, int64_t now_ns)
{
    bool stored = c->given_up.count != 0;
    int64_t then_ns = stored ? c->counted.gave_up_ns : c->counted.gave_up_removed_ns;
    if (dead_letters_wanted(c) || now_ns - then_ns > FINDINGS_LOSS_NS) return false;
    if (!stored) {
        findings_add(f, CONDITION_CONSUMER_GAVE_UP,
                     "%.*s of stream %.*s (account %.*s): the stream no longer has those messages.",
                     SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account));
        return true;
    }
    findings_add(f, CONDITION_CONSUMER_GAVE_UP,
                 "%.*s of stream %.*s (account %.*s): %" PRIu64 " messages, from sequence %" PRIu64
                 " on.",
                 SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                 c->given_up.count, pending_first(&c->given_up, NULL));
    return true;
}

static bool check_dead_letters(struct findings *f, const struct consumer *c)
{
    const char *why = NULL;
    if (c->given_up.count == 0 || !dead_letters_wanted(c)) return false;
    if (dead_letters_target(c, &why) != NULL) {
        if (c->counted.dead_refusal == JS_OK) return false;
        why = "the stream of that subject refuses them";
    }
    findings_add(f, CONDITION_DEAD_LETTERS_WAITING,
                 "%.*s of stream %.*s (account %.*s): %" PRIu64 " for %.*s, but %s.",
                 SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                 c->given_up.count, SHOWN(c->config.dead_letter), why);
    return true;
}

enum checks_state
consumer_checks_run(struct findings *f, const struct consumer *c, const struct checks_moment *at)
{
    enum checks_state state = CHECKS_PAUSED;
    if (c->config.pause_until_ns <= at->now_ns) {
        state = check_progress(f, c, at);
        bool repeats = check_repeats(f, c);
        bool lost = check_loss(f, c, at->now_ns);
        if ((repeats || lost) && state != CHECKS_BLOCKED) state = CHECKS_FAILING;
    }
    return check_dead_letters(f, c) && state != CHECKS_BLOCKED ? CHECKS_DEAD_LETTERS : state;
}
