/* js_config_fuzz.c - configs of streams and consumers: what is taken is shown as JSON that is taken
 * again and is the same config. Also what the origin of a mirror or source sends: the answer to the
 * request for a consumer, and the reply subject of a delivery. Also a report of a slowed receiver.
 * Words: broker/js/codec/remote_consumer.c broker/core/unacked/slow_report.h */
#include "broker/account/ack_subject.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/js/codec/remote_consumer.h"
#include "store/state/command/entry_remote.h"
#include "store/state/consumer/consumer.h"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes);

static void try_stream(struct text json)
{
    struct stream_config c, again;
    struct config_error error;
    struct json_out j;
    struct writer w;
    if (stream_config_decode(json, &c, &error) != 0) return;
    writer_init(&w, 0);
    json_out_init(&j, &w, false);
    stream_config_encode(&c, &j, NULL);
    struct text shown = writer_all(&w);
    int rc = stream_config_decode(shown, &again, &error);
    CHECK(rc == 0);
    CHECK(stream_config_equal(&c, &again));
    stream_config_free(&c);
    stream_config_free(&again);
    writer_free(&w);
}

static void try_consumer(struct text json)
{
    struct consumer_config c, again;
    struct config_error error;
    struct json_out j;
    struct writer w;
    if (consumer_config_decode(json, NULL, &c, &error) != 0) return;
    writer_init(&w, 0);
    json_out_init(&j, &w, false);
    consumer_config_encode(&c, &j, NULL);
    struct text shown = writer_all(&w);
    int rc = consumer_config_decode(shown, NULL, &again, &error);
    CHECK(rc == 0);
    CHECK(consumer_config_equal(&c, &again));
    consumer_config_free(&c);
    consumer_config_free(&again);
    writer_free(&w);
}

static void try_origin(struct text input)
{
    struct arena arena = {0};
    struct remote_answer answer;
    struct ack_subject ack;
    if (remote_consumer_answer(&arena, input, &answer) == 0 && answer.code == 0) {
        CHECK(answer.name.bytes != 0);
        CHECK(answer.delivered < ENTRY_REMOTE_SEQ_MAX);
    }
    if (ack_subject_parse(input, &ack)) CHECK(ack.consumer.bytes < input.bytes);
    arena_free(&arena);
}

static void try_slow_report(struct text input)
{
    struct slow_report_run run, again;
    uint64_t holds_ns, again_ns;
    struct reader r = slow_report_open(input, &holds_ns);
    while (slow_report_next(&r, &run)) {
        struct writer w = {0};
        slow_report_begin(&w, holds_ns);
        slow_report_put(&w, run);
        struct reader written = slow_report_open(writer_all(&w), &again_ns);
        CHECK(slow_report_next(&written, &again) && again_ns == holds_ns);
        CHECK(memcmp(&run, &again, sizeof run) == 0);
        writer_free(&w);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes)
{
    struct text json = {.at = (const char *)at, .bytes = bytes};
    try_stream(json);
    try_consumer(json);
    try_origin(json);
    try_slow_report(json);
    return 0;
}
