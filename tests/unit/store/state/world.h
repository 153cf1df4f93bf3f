/* world.h - what most tests of the state machine begin with: one state_world, opened and closed
 * around each test, and commands that must succeed. Include once, in a test program. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/state_world.h"

static struct state_world w;

static inline int open_world(void **state)
{
    (void)state;
    state_world_open(&w);
    return 0;
}
static inline int close_world(void **state)
{
    (void)state;
    state_world_close(&w);
    return 0;
}

static inline struct stream *stream(const char *json)
{
    struct stream *s = state_world_stream(&w, json);
    if (s == NULL) fail_msg("%d %s", w.result.error, w.detail);
    return s;
}

static inline struct consumer *consumer(struct stream *s, const char *json)
{
    struct consumer *c = state_world_consumer(&w, s, json);
    if (c == NULL) fail_msg("%d %s", w.result.error, w.detail);
    return c;
}

static inline struct consumer_pending pending_of(const struct consumer *c, stream_seq seq)
{
    struct consumer_pending p;
    assert_true(pending_find(&c->pending, seq, &p));
    return p;
}
