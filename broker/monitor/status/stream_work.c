/* stream_work.c - see stream_work.h. */
#include "broker/monitor/status/stream_work.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/js/api/js_info.h"
#include "broker/js/stream/copy.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/standstill.h"

#define SAMPLE_ITEMS_MAX 2048 /* Accounts, streams and consumers in one event-loop iteration. */

/* Arguments for "%.*s". */
#define SHOWN(text) (int)(text).bytes, (text).at

struct timed_work {
    struct progress_clock clock;
    uint64_t still_ns; /* As of its last sample. */
};

/* A consumer's key is its id. No stream has the id 0. */
static uint64_t copy_key(const struct stream *s, size_t nth)
{
    return (uint64_t)s->id << 32 | nth;
}

static void free_clocks(struct map *clocks)
{
    struct timed_work *t;
    for (size_t at = 0; (t = map_next(clocks, &at)) != NULL;)
        free(t);
    map_free(clocks);
    *clocks = (struct map){0};
}

void stream_work_close(struct stream_work *w)
{
    free_clocks(&w->previous);
    free_clocks(&w->current);
}

static void sample(struct stream_work *w, uint64_t key, bool has_work, uint64_t position)
{
    struct timed_work *t = map_take_u64(&w->previous, key);
    if (t == NULL) t = map_take_u64(&w->current, key);
    if (!has_work) {
        free(t);
        return;
    }
    if (t == NULL) t = check_alloc(sizeof *t);
    t->still_ns = progress_clock_sample(&t->clock, true, position, w->sampled);
    map_put_u64(&w->current, key, t);
}

static uint64_t still_ns(const struct stream_work *w, uint64_t key)
{
    const struct timed_work *t = w == NULL ? NULL : map_get_u64(&w->current, key);
    if (t == NULL && w != NULL) t = map_get_u64(&w->previous, key);
    return t == NULL ? 0 : t->still_ns;
}

static void sample_copies(struct stream_work *w, const struct stream *s)
{
    for (size_t i = 0; s->engine != NULL && !s->config.sealed && i < stream_source_count(s); i++) {
        struct stream_source_info info = copy_info(s->engine, i);
        bool failed = js_info_source_error(s->engine, i).code != JS_OK;
        sample(w, copy_key(s, i), info.lag != 0 || failed, info.position);
    }
}

/* Returns true while the consumer's rate limit can explain the time since its last delivery. */
static bool rate_holds_back(const struct monitor *m, const struct consumer *c, int64_t now_ns)
{
    int64_t bits = c->config.rate_limit_bps;
    int64_t seconds = (now_ns - c->delivered.last_ns) / (int64_t)NS_PER_S;
    return bits > 0 && seconds <= 8 * (int64_t)m->o->max_payload / bits;
}

/* Some settings hold messages back on purpose. A redelivery is no progress. */
static void sample_consumer(struct stream_work *w,
                            const struct monitor *m,
                            const struct consumer *c,
                            int64_t now_ns)
{
    const struct consumer_config *o = &c->config;
    bool held_back = o->pause_until_ns > now_ns || o->replay_policy == REPLAY_ORIGINAL ||
                     rate_holds_back(m, c, now_ns) || o->priority_policy == PRIORITY_OVERFLOW;
    sample(w, c->id, c->num_pending != 0 && !held_back,
           c->delivered.sseq + (uint64_t)c->ack_floor.last_ns);
}

/* Samples the next item of the pass. Returns false at its end. */
static bool sample_next(struct stream_work *w, struct monitor *m, int64_t now_ns)
{
    const struct consumer *c = w->account == NULL ? NULL : asset_walk_consumer(&w->walk);
    const struct stream *s = w->account == NULL || c != NULL ? NULL : asset_walk_stream(&w->walk);
    if (c != NULL) sample_consumer(w, m, c, now_ns);
    if (s != NULL) sample_copies(w, s);
    if (c != NULL || s != NULL) return true;
    w->account = monitor_js_account_next(m->o->accounts, w->account);
    if (w->account != NULL) asset_walk_init(&w->walk, m->parts->state, w->account->name);
    return w->account != NULL;
}

void stream_work_sample(struct stream_work *w, struct monitor *m)
{
    int64_t now_ns = env_wall_ns(m->env);
    if (m->engine == NULL) return;
    w->sampled = env_mono(m->env);
    for (size_t i = 0; i < SAMPLE_ITEMS_MAX; i++) {
        if (sample_next(w, m, now_ns)) continue;
        free_clocks(&w->previous); /* Their streams and consumers are deleted. */
        w->previous = w->current;
        w->current = (struct map){0};
        return;
    }
}

static void check_skipped(struct findings *f, const struct stream *s, size_t nth, int64_t now_ns)
{
    struct stream_source_info info = stream_source_info(s, nth, NULL);
    if (info.skipped.count == 0 || now_ns - info.skipped.last_ns > FINDINGS_LOSS_NS) return;
    findings_add(f, CONDITION_COPY_SKIPPED,
                 "%.*s (account %.*s) skipped %" PRIu64 " messages of %.*s, the last at sequence "
                 "%" PRIu64 ".",
                 SHOWN(s->config.name), SHOWN(s->account), info.skipped.count,
                 SHOWN(info.config->name), info.skipped.last);
}

void stream_work_check_copies(const struct stream_work *w,
                              struct findings *f,
                              const struct stream *s,
                              int64_t now_ns)
{
    for (size_t i = 0; s->engine != NULL && i < stream_source_count(s); i++) {
        check_skipped(f, s, i, now_ns);
        uint64_t ns = still_ns(w, copy_key(s, i));
        if (!standstill_is(PROGRESS_COPY, ns)) continue;
        struct js_info_error error = js_info_source_error(s->engine, i);
        struct stream_source_info info = copy_info(s->engine, i);
        char name[3 * LIMIT_NAME_BYTES + 80];
        char text[300] = "";
        if (error.code != JS_OK) (void)js_errors_text(error.code, error.detail, text, sizeof text);
        /* With an error, a lag of 0 means that the number is unknown. */
        char lag[48] = "";
        if (info.lag != 0) (void)snprintf(lag, sizeof lag, "; %" PRIu64 " messages wait", info.lag);
        (void)snprintf(name, sizeof name, "%.*s (account %.*s) copies nothing of %.*s%s",
                       SHOWN(s->config.name), SHOWN(s->account), SHOWN(info.config->name), lag);
        standstill_check(f, &(struct progress_report){PROGRESS_COPY, name, ns, text});
    }
}

uint64_t stream_work_still_ns(const struct stream_work *w, const struct consumer *c)
{
    return still_ns(w, c->id);
}
