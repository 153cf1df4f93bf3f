/* headers_fuzz.c - the headers of a published message: what was read lies within them, a value that
 * is found by its name is the one that was read, and durations survive being written. */
#include "broker/js/stream/publish_headers.h"
#include "store/base/codec/header.h"
#include "store/base/duration.h"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes);

static void within(struct text part, struct text all)
{
    if (part.at == NULL) return;
    CHECK(part.at >= all.at && part.bytes <= all.bytes);
    CHECK((size_t)(part.at - all.at) <= all.bytes - part.bytes);
}

static void same_as_found(struct text read, struct text all, const char *name)
{
    within(read, all);
    if (read.bytes != 0) CHECK(text_equal(read, header_find(all, name)));
}

static void try_duration(struct text text)
{
    int64_t ns, again;
    char out[32];
    if (!duration_parse(text, &ns)) return;
    size_t bytes = strlen(duration_format(ns, out));
    CHECK(bytes <= sizeof out);
    CHECK(duration_parse((struct text){.at = out, .bytes = bytes}, &again));
    CHECK_EQ(again, ns);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes)
{
    const struct text all = {.at = (const char *)at, .bytes = bytes};
    struct publish_headers h;
    if (bytes == 0) return 0;
    publish_headers_parse(all, &h);
    CHECK(h.line_bytes <= bytes);
    same_as_found(h.expect_stream, all, "Nats-Expected-Stream");
    same_as_found(h.batch_id, all, "Nats-Batch-Id");
    same_as_found(h.schedule.pattern, all, "Nats-Schedule");
    same_as_found(h.schedule.zone, all, "Nats-Schedule-Time-Zone");
    const struct text others[] = {
        h.msg_id,          h.expect_msg_id, h.expect_subject,    h.bad_rollup,      h.batch_seq,
        h.batch_commit,    h.incr,          h.schedule.target,   h.schedule.source, h.schedule.ttl,
        h.schedule.rollup, h.schedule.next, h.schedule.scheduler};
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        within(others[i], all);
    if ((h.flags & PUBLISH_TTL) != 0 && !h.bad_ttl) CHECK(h.ttl_ns >= -1);
    try_duration(all);
    return 0;
}
