/* planted_crash.c - makes gannet_crashing, a server that crashes in one kind of work on a stream
 * named BAD. The linker wraps one function of each kind; GANNET_CRASH_IN names the kind. */
#include <stdlib.h>

#include "broker/js/common/js.h"

static bool planted(const char *kind, const struct stream *s)
{
    return text_same_string(getenv("GANNET_CRASH_IN"), kind) &&
           text_equal(s->config.name, TEXT("BAD"));
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
#define WRAPPED(result, name, ...)                                                                 \
    result __real_##name(__VA_ARGS__);                                                             \
    result __wrap_##name(__VA_ARGS__);                                                             \
    result __wrap_##name(__VA_ARGS__)

WRAPPED(bool, key_order_update, struct js_consumer *jc)
{
    CHECK(!planted("picking", jc->consumer->stream) ||
          stream_counts(jc->consumer->stream).msgs == 0);
    return __real_key_order_update(jc);
}

WRAPPED(void, push_sent, struct js_consumer *jc, int64_t bytes)
{
    if (planted("sending", jc->consumer->stream)) abort();
    __real_push_sent(jc, bytes);
}

WRAPPED(void, remote_copy_turn, struct js_stream *js)
{
    if (planted("copying", js->stream)) __builtin_trap();
    __real_remote_copy_turn(js);
}

WRAPPED(size_t,
        state_schedules,
        const struct stream *s,
        int64_t now,
        struct schedule_item *to,
        size_t max)
{
    CHECK(!planted("scheduling", s));
    return __real_state_schedules(s, now, to, max);
}

/* This one crashes for a message of any stream whose body is "fatal". */
WRAPPED(stream_seq,
        store_append,
        struct store_stream *ss,
        const struct store_msg *m,
        struct slice owner)
{
    CHECK(!text_same_string(getenv("GANNET_CRASH_IN"), "applying") ||
          !text_equal(m->body, TEXT("fatal")));
    return __real_store_append(ss, m, owner);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
