/* schedule.c - message schedules (protocol reference 7.7): what a client may ask for, and the
 * leader's part in firing them.
 *
 * The state knows when each schedule is due; patterns are read here, by the node that publishes one
 * and by the leader that fires it. The leader proposes all that are due in a stream, in order, with
 * the time at which each is due next; apply does the rest (apply_schedule.c). While such a command
 * is in flight the stream waits. */
#include <stdlib.h>

#include "broker/core/sender.h"
#include "broker/js/stream/publish_headers.h"
#include "broker/js/stream/schedule.h"
#include "broker/account/subject.h"
#include "broker/js/codec/cron.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "store/base/codec/header.h"
#include "store/base/codec/zone.h"
#include "store/base/err.h"

#define SCHEDULE_ITEMS 256         /* of one command */
#define SCHEDULE_RETRY_NS NS_PER_S /* when one came to nothing */
#define SCHEDULE_DISK_NS (20 * NS_PER_MS) /* The wait for other commands to release disk space. */
#define SCHEDULE_BYTES MIB(4) /* A command ends with the message that passes this size. */
#define SCHEDULE_ZONE_NS (60 * (int64_t)NS_PER_S)
#define SCHEDULE_LOOK_NS (30 * (int64_t)NS_PER_S)
#define ROLLUP_SUBJECT TEXT("sub")

/* ---- what a client may ask for ---- */

static bool schedule_literal(struct text subject)
{
    return subject.bytes != 0 && subject.bytes <= LIMIT_SUBJECT_BYTES &&
           subject_valid_literal(subject);
}

static struct text schedule_own(const struct message *m)
{
    return m->deliver.bytes != 0 ? m->deliver : m->subject;
}

static bool schedule_allows(const struct message *m, struct text subject, bool hears)
{
    return hears ? permissions_hear(sender_rights(m), subject, (struct text){0})
                 : permissions_publish(sender_rights(m), subject);
}

/* Checks a subject that the message names beside its own. Its sender must be allowed to publish
 * there, or with `hears` to subscribe. */
static bool schedule_names(const struct message *m, struct text subject, bool hears)
{
    return schedule_literal(subject) && !text_equal(subject, schedule_own(m)) &&
           schedule_allows(m, subject, hears);
}

bool schedule_exceeds(const struct message *m)
{
    struct publish_headers h = {0};
    if (m->header.bytes == 0 || sender_rights(m) == NULL) return false;
    publish_headers_parse(m->header, &h);
    const struct publish_schedule *p = &h.schedule;
    return (p->target.bytes != 0 && !schedule_allows(m, p->target, false)) ||
           (p->source.bytes != 0 && !schedule_allows(m, p->source, true)) ||
           (p->scheduler.bytes != 0 && !schedule_allows(m, p->scheduler, false));
}

static int schedule_target(const struct js_stream *js,
                           const struct message *m,
                           const struct publish_schedule *p)
{
    const struct stream *s = js->stream;
    if (!schedule_names(m, p->target, false) || !stream_captures(s, p->target))
        return JS_MESSAGE_SCHEDULES_TARGET_INVALID;
    if (p->source.bytes == 0) return 0;
    if (!schedule_names(m, p->source, true) || text_equal(p->source, p->target) ||
        !stream_captures(s, p->source))
        return JS_MESSAGE_SCHEDULES_SOURCE_INVALID;
    return 0;
}

/* What the next entry would be stamped with: while nothing is published, JetStream's clock doesn't
 * hear that the wall clock was set. */
static int64_t schedule_now(const struct engine *e)
{
    int64_t wall = env_wall_ns(e->o.env), now = engine_now(e);
    return wall > now ? wall : now;
}

static int schedule_due(struct engine *e, struct publish_headers *h)
{
    const struct publish_schedule *p = &h->schedule;
    int64_t now = schedule_now(e);
    struct zone *zone = NULL;
    bool repeats;
    if (p->zone.at != NULL && zone_open(p->zone, &zone) != 0)
        return JS_MESSAGE_SCHEDULES_TIME_ZONE_INVALID;
    bool good = cron_next(p->pattern, zone, now, now, &h->due_ns, &repeats);
    zone_free(zone);
    if (!good) return JS_MESSAGE_SCHEDULES_PATTERN_INVALID;
    if (h->due_ns < 1) h->due_ns = 1;
    return 0;
}

static int
schedule_new(struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    const struct publish_schedule *p = &h->schedule;
    const struct stream_config *c = &js->stream->config;
    int64_t ttl_ns;
    if (!c->allow_msg_schedules) return JS_MESSAGE_SCHEDULES_DISABLED;
    int code = schedule_due(js->engine, h);
    if (code != 0) return code;
    if (p->ttl.bytes != 0 && !header_ttl_parse(p->ttl, &ttl_ns))
        return JS_MESSAGE_SCHEDULES_TTL_INVALID;
    if (p->rollup.bytes != 0 && !text_equal(p->rollup, ROLLUP_SUBJECT))
        return JS_MESSAGE_SCHEDULES_ROLLUP_INVALID;
    if (p->ttl.bytes != 0 && !c->allow_msg_ttl) return JS_MESSAGE_TTL_DISABLED;
    code = schedule_target(js, m, p);
    if (code != 0) return code;
    if ((h->flags & PUBLISH_ROLLUP_ALL) || h->bad_rollup.bytes != 0)
        return JS_MESSAGE_SCHEDULES_ROLLUP_INVALID;
    /* One on each subject: it takes the place of the one before. */
    h->add_rollup = (h->flags & PUBLISH_ROLLUP_SUBJECT) == 0;
    h->flags |= PUBLISH_ROLLUP_SUBJECT | PUBLISH_SCHEDULE;
    return 0;
}

/* Clients end a schedule so; all else that these headers say is the server's to say. */
static int
schedule_end(const struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    const struct publish_schedule *p = &h->schedule;
    if (!text_equal(p->next, TEXT("purge")) || !schedule_names(m, p->scheduler, false))
        return JS_MESSAGE_SCHEDULES_SCHEDULER_INVALID;
    if (!js->stream->config.allow_msg_schedules) return JS_MESSAGE_SCHEDULES_DISABLED;
    h->flags |= PUBLISH_UNSCHEDULE;
    return 0;
}

int schedule_refused(struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    const struct publish_schedule *p = &h->schedule;
    int code = p->pattern.bytes != 0 ? schedule_new(js, m, h) : 0;
    if (code == 0 && (p->next.bytes != 0 || p->scheduler.bytes != 0))
        code = schedule_end(js, m, h);
    return code;
}

/* ---- the leader ---- */

struct schedule_flight {
    struct proposal proposal;
    struct js_stream *stream;
    uint64_t epoch;
    uint64_t reserved_bytes;
};

static void schedule_fired(struct proposal *p, const void *result)
{
    struct schedule_flight *f = CONTAINER_OF(p, struct schedule_flight, proposal);
    const struct apply_result *r = result;
    struct js_stream *js = f->stream;
    struct engine *e = js->engine;
    disk_room_release(e, f->reserved_bytes);
    if (e->started && js->stream != NULL && f->epoch == e->epoch) {
        js->firing_in = 0;
        if (r->count == 0 && r->rest.from == 0)
            wheel_start_in(e->wheel, &js->schedule, SCHEDULE_RETRY_NS);
        else
            schedule_arm(js);
    }
    engine_stream_release(js);
    free(f);
}

/* Not for longer than a while: the clock may be set meanwhile. */
void schedule_arm(struct js_stream *js)
{
    struct engine *e = js->engine;
    int64_t due = js->stream == NULL ? INT64_MAX : state_schedule_due(js->stream);
    if (!e->leads || js->firing_in == e->epoch || due == INT64_MAX) return;
    int64_t now = schedule_now(e);
    int64_t wait = due <= now ? 0 : due - now < SCHEDULE_LOOK_NS ? due - now : SCHEDULE_LOOK_NS;
    wheel_start_in(e->wheel, &js->schedule, (uint64_t)wait);
}

/* What this node can't tell, since it knows no such time zone, another leader may: it is looked at
 * again, and meanwhile those behind it have their turn. */
static void schedule_when(const struct store_msg *m, struct schedule_item *item, int64_t now)
{
    struct text name = header_find(m->header, "Nats-Schedule-Time-Zone");
    struct text pattern = header_find(m->header, "Nats-Schedule");
    int64_t after = item->move ? m->time_ns : item->due_ns;
    struct zone *zone = NULL;
    bool repeats = false;
    if (name.bytes != 0 && zone_open(name, &zone) != 0) {
        item->move = true;
        item->next_ns = now + SCHEDULE_ZONE_NS;
        return;
    }
    bool good = cron_next(pattern, zone, after, now, &item->next_ns, &repeats);
    zone_free(zone);
    if (!good || (!repeats && !item->move))
        item->next_ns = 0;
    else if (item->next_ns < 1)
        item->next_ns = 1;
}

/* Returns about the size of the message that the schedule makes. */
static uint64_t schedule_bytes(struct js_stream *js, const struct store_msg *m)
{
    struct text source = header_find(m->header, "Nats-Schedule-Source");
    struct store_subject row;
    uint64_t bytes = store_msg_bytes(m);
    if (!schedule_literal(source) || store_subject_get(js->stream->store, source, &row) != 0)
        return bytes;
    return bytes + (row.last_bytes != 0 ? row.last_bytes : js->engine->o.max_payload);
}

/* When it is due next. A message that can't be read now is tried again: false. Adds the size of its
 * firing to *bytes. */
static bool
schedule_next(struct js_stream *js, struct schedule_item *item, int64_t now, uint64_t *bytes)
{
    struct store_cursor cursor = {0};
    struct store_msg m;
    int rc = store_get(js->stream->store, item->seq, &cursor, &m);
    item->move = item->due_ns == SCHEDULE_UNKNOWN;
    item->next_ns = 0;
    if (rc == 0) schedule_when(&m, item, now);
    if (rc == 0 && !item->move) *bytes += schedule_bytes(js, &m);
    store_cursor_close(&cursor);
    return rc == 0 || rc == E_NOTFOUND;
}

static void schedule_fire(struct js_stream *js)
{
    struct schedule_item items[SCHEDULE_ITEMS];
    struct engine *e = js->engine;
    int64_t now = schedule_now(e);
    uint64_t bytes = 0;
    if (!e->leads || js->firing_in == e->epoch) return;
    if (e->disk_full) {
        wheel_start_in(e->wheel, &js->schedule, SCHEDULE_RETRY_NS);
        return;
    }
    size_t count = state_schedules(js->stream, now, items, SCHEDULE_ITEMS), at = 0;
    while (at < count && bytes < SCHEDULE_BYTES && schedule_next(js, &items[at], now, &bytes))
        at++;
    if (at == 0) {
        if (count != 0)
            wheel_start_in(e->wheel, &js->schedule, SCHEDULE_RETRY_NS);
        else
            schedule_arm(js);
        return;
    }
    if (!disk_room_reserve(e, bytes)) {
        wheel_start_in(e->wheel, &js->schedule, SCHEDULE_DISK_NS);
        return;
    }
    struct schedule_flight *f = check_alloc(sizeof *f);
    f->reserved_bytes = bytes;
    f->proposal.done = schedule_fired;
    f->stream = engine_stream_ref(js);
    f->epoch = e->epoch;
    js->firing_in = e->epoch;
    entry_put_fire(propose_open(e->o.group, 64 + at * 32), js->stream->id, items, (uint32_t)at);
    propose_close(e->o.group, &f->proposal);
}

void schedule_timer(struct wheel_entry *w)
{
    struct js_stream *js = CONTAINER_OF(w, struct js_stream, schedule);
    if (suspend_applies(js->engine, suspend_schedule(js))) return;
    struct work outer = crash_note_set(suspend_schedule(js));
    schedule_fire(js);
    (void)crash_note_set(outer);
}
