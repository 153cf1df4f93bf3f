#include "broker/js/common/suspend.h"

#include "broker/js/common/suspend_codes.h"
#include "store/base/logger.h"
#include "store/state/common/suspension.h"

struct suspend {
    uint64_t resumes;                     /* As of the last tick. */
    bool logged[CRASH_NOTE_REPEATED_MAX]; /* By the place in crash_history.repeated. */
};

static struct work work_of(const struct js_stream *js, enum work_kind kind, uint32_t consumer)
{
    return (struct work){kind, js->stream->id, consumer, suspension_resumes(js->engine->o.state)};
}

struct work suspend_delivery(const struct js_consumer *jc)
{
    return work_of(jc->stream, WORK_DELIVERY, jc->consumer->id);
}

struct work suspend_copy(const struct js_stream *js)
{
    return work_of(js, WORK_COPY, 0);
}

struct work suspend_schedule(const struct js_stream *js)
{
    return work_of(js, WORK_SCHEDULE, 0);
}

/* While the log is replayed, the state may have counted fewer resumes than the crash did. */
static bool has_crashed(const struct engine *e, struct work w)
{
    for (size_t i = 0; i < e->o.crashes.repeated_count; i++) {
        const struct work *crash = &e->o.crashes.repeated[i];
        if (crash->kind == w.kind && crash->stream == w.stream && crash->consumer == w.consumer &&
            crash->number >= w.number)
            return true;
    }
    return false;
}

/* Local consumers run in safe mode, since clients read a bucket with them. None survives a start.
 */
bool suspend_applies(const struct engine *e, struct work w)
{
    if (e->o.safe && (w.kind != WORK_DELIVERY || w.consumer != 0)) return true;
    return suspension_has(e->o.state, w) || has_crashed(e, w);
}

void suspend_init(struct engine *e)
{
    e->suspend = arena_alloc(&e->parts, sizeof *e->suspend);
    if (e->o.safe)
        LOG_CODE(WRN, LOG_SAFE_MODE,
                 "Safe mode: deliveries, copies, schedules and expiry are off on this node");
}

static void propose(struct engine *e, struct work w)
{
    const struct command_suspend c = {
        .stream = w.stream, .consumer = w.consumer, .kind = (uint8_t)w.kind, .resumes = w.number};
    entry_put_suspend(propose_open(e->o.group, 64), &c);
    propose_close(e->o.group, NULL);
}

bool suspend_tick(struct engine *e)
{
    struct state *state = e->o.state;
    uint64_t resumes = suspension_resumes(state);
    for (size_t i = 0; i < e->o.crashes.repeated_count; i++) {
        struct work w = e->o.crashes.repeated[i];
        char text[SUSPENSION_TEXT_BYTES];
        if (w.number != resumes || suspension_has(state, w) || !suspension_describe(state, w, text))
            continue;
        if (!e->suspend->logged[i])
            LOG_CODE(ERR, LOG_WORK_SUSPENDED,
                     "This node has crashed twice in %s. That work is suspended until `gannet "
                     "resume`, and its data is kept",
                     text);
        e->suspend->logged[i] = true;
        if (e->leader != 0 && state_level(state) >= LEVEL_SUSPEND) propose(e, w);
    }
    bool resumed = resumes != e->suspend->resumes;
    e->suspend->resumes = resumes;
    return resumed;
}
