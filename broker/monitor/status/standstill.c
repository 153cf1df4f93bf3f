/* standstill.c - see standstill.h. The texts in findings.c state these thresholds. */
#include "broker/monitor/status/standstill.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/js/api/js_info.h"
#include "broker/js/stream/copy.h"
#include "store/state/stream/dead_letters.h"

#define SAMPLE_NS NS_PER_S
#define DELIVERIES_MAX 10
#define OLDEST_MESSAGES 32 /* Of each consumer, a survey looks at so many unacknowledged ones. */
#define LOSS_NS (15 * 60 * (int64_t)NS_PER_S)

/* Arguments for "%.*s". */
#define SHOWN(text) (int)(text).bytes, (text).at

struct waiting_work {
    uint64_t key, position;
    struct mono since;
};

void standstill_close(struct standstills *p)
{
    struct waiting_work *w;
    for (size_t at = 0; (w = map_next(&p->waiting, &at)) != NULL;)
        free(w);
    map_free(&p->waiting);
}

/* Moves a piece of work from the last sample into the new one. */
static void
note_waiting(struct standstills *last, struct standstills *next, uint64_t key, uint64_t position)
{
    struct waiting_work *w = map_take_u64(&last->waiting, key);
    bool advanced = w == NULL || w->position != position;
    if (w == NULL) w = check_alloc(sizeof *w);
    if (advanced) *w = (struct waiting_work){key, position, next->sampled};
    map_put_u64(&next->waiting, key, w);
}

static uint64_t still_ns(const struct standstills *p, uint64_t key)
{
    const struct waiting_work *w = map_get_u64(&p->waiting, key);
    return w == NULL ? 0 : p->sampled.ns - w->since.ns;
}

/* ---- mirrors and sources ---- */

static uint64_t copy_key(const struct stream *s, size_t nth)
{
    return (uint64_t)s->id << 32 | nth;
}

void standstill_sample(struct standstills *p, struct engine *e, struct mono now)
{
    if (e == NULL || now.ns - p->sampled.ns < SAMPLE_NS) return;
    struct standstills next = {.sampled = now};
    LIST_FOREACH (struct js_stream, js, &e->streams, node) {
        if (!copy_any(e)) break;
        for (size_t i = 0; !js->stream->config.sealed && i < stream_source_count(js->stream); i++) {
            struct stream_source_info info = copy_info(js, i);
            if (info.lag != 0 || js_info_source_error(js, i).code != JS_OK)
                note_waiting(p, &next, copy_key(js->stream, i), info.position);
        }
    }
    standstill_close(p);
    *p = next;
}

void standstill_check_copies(const struct standstills *p,
                             struct findings *f,
                             const struct stream *s)
{
    for (size_t i = 0; p != NULL && s->engine != NULL && i < stream_source_count(s); i++) {
        uint64_t ns = still_ns(p, copy_key(s, i));
        if (ns < STANDSTILL_NS) continue;
        struct js_info_error error = js_info_source_error(s->engine, i);
        struct stream_source_info info = copy_info(s->engine, i);
        char text[300] = "none";
        if (error.code != JS_OK) (void)js_errors_text(error.code, error.detail, text, sizeof text);
        findings_add(f, CONDITION_COPY_STALLED,
                     "%.*s (account %.*s) has copied nothing of %.*s for %" PRIu64 " s; %" PRIu64
                     " messages wait. Last error: %s.",
                     SHOWN(s->config.name), SHOWN(s->account), SHOWN(info.config->name),
                     ns / NS_PER_S, info.lag, text);
    }
}

/* ---- consumers ---- */

/* Reads no page: a page that is not in memory is fetched for the next survey. */
static struct consumer_pending most_delivered(const struct consumer *c)
{
    struct consumer_pending most = {0}, p = {0};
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
    if (most.deliveries < DELIVERIES_MAX) return false;
    findings_add(f, CONDITION_CONSUMER_REPEATS,
                 "%.*s of stream %.*s (account %.*s): message %" PRIu64 " was delivered %" PRIu32
                 " times; %" PRIu64 " messages have come again.",
                 SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                 most.sseq, most.deliveries, c->pending.redelivered);
    return true;
}

static bool check_loss(struct findings *f, const struct consumer *c, int64_t now_ns)
{
    if (c->given_up.count == 0 || dead_letters_wanted(c) ||
        now_ns - c->counted.gave_up_ns > LOSS_NS)
        return false;
    findings_add(f, CONDITION_CONSUMER_GAVE_UP,
                 "%.*s of stream %.*s (account %.*s): %" PRIu64 " messages, from sequence %" PRIu64
                 " on.",
                 SHOWN(c->name), SHOWN(c->stream->config.name), SHOWN(c->stream->account),
                 c->given_up.count, pending_first(&c->given_up, NULL));
    return true;
}

bool standstill_check_deliveries(struct findings *f, const struct consumer *c, int64_t now_ns)
{
    bool repeats = check_repeats(f, c);
    return check_loss(f, c, now_ns) || repeats;
}
