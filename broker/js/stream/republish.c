/* republish.c - what a stream stored goes out again under another subject (6.8).
 *
 * The leader alone sends, when it applies: it sees a stream's messages in their order, so
 * subscribers do too. The node that a client published to would send it before the PubAck, but two
 * such nodes would interleave, and messages that came from a source or are markers have no such
 * node. Like any message without an ack it may be lost when the leader dies at that moment.
 *
 * Streams may republish into each other, also through sources, imports and links, so no config shows
 * the loop. Each republish adds a Nats-Stream line to the header, and those lines end the loop. */

#include "broker/js/stream/republish.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/publish_headers.h"
#include "broker/js/stream/republish_codes.h"
#include "store/base/codec/header.h"
#include "store/base/logger.h"

/* Up to so many hops a message may return to a name, since streams of other accounts and domains may
 * share it, and a client may publish a message again with the headers that it has received. The
 * limit is low because a loop with several ways back multiplies the message at each hop. */
#define FREE_HOPS 6

/* Returns true if the message has used up its free hops, and has passed this stream before. */
static bool has_circled(const struct stream *s, struct text header)
{
    struct text rest = header_fields(header);
    unsigned hops = 0;
    bool passed = false;
    for (struct header_field f; header_next(&rest, &f);) {
        if (!text_equal(f.name, TEXT("Nats-Stream"))) continue;
        hops++;
        passed = passed || text_equal(f.value, s->config.name);
    }
    return passed && hops >= FREE_HOPS;
}

/* Logs the 1st, 2nd, 4th such message of a stream, and so on. */
static void report_loop(struct js_stream *js)
{
    uint64_t count = ++js->circled;
    if ((count & (count - 1)) != 0) return;
    LOG_CODE(WRN, LOG_REPUBLISH_LOOP,
             "JetStream: stream %s of account %s does not republish a message that keeps returning "
             "to it (%llu so far)",
             js->name, js->account->name, (unsigned long long)count);
}

void republish_send(void *engine, struct stream *s, const struct state_republish *r)
{
    struct engine *e = engine;
    struct js_stream *js = s->engine;
    struct writer w = {0};
    struct text none = {0};
    if (!e->leads) return;
    if (has_circled(s, r->msg->header)) {
        report_loop(js);
        return;
    }
    bool bare = s->config.republish->headers_only;
    header_extend(&w, r->msg->header);
    publish_headers_put_origin(&w, s->config.name, r->msg);
    header_put_number(&w, "Nats-Last-Sequence", r->before);
    if (bare) header_put_number(&w, "Nats-Msg-Size", r->msg->body.bytes);
    writer_put(&w, "\r\n", 2);
    (void)engine_send(e, js->account, r->to, none, writer_all(&w), bare ? none : r->msg->body);
    writer_free(&w);
}
