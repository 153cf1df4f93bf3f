/* republish.c - what a stream stored goes out again under another subject (6.8).
 *
 * The leader alone sends, when it applies: it sees a stream's messages in their order, so
 * subscribers do too. The node that a client published to would send it before the PubAck, but two
 * such nodes would interleave, and messages that came from a source or are markers have no such
 * node. Like any message without an ack it may be lost when the leader dies at that moment. */

#include "broker/js/stream/republish.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/publish_headers.h"
#include "store/base/codec/header.h"

void republish_send(void *engine, struct stream *s, const struct state_republish *r)
{
    struct engine *e = engine;
    const struct js_stream *js = s->engine;
    struct writer w = {0};
    struct text none = {0};
    if (!e->leads) return;
    bool bare = s->config.republish->headers_only;
    header_extend(&w, r->msg->header);
    publish_headers_put_origin(&w, s->config.name, r->msg);
    header_put_number(&w, "Nats-Last-Sequence", r->before);
    if (bare) header_put_number(&w, "Nats-Msg-Size", r->msg->body.bytes);
    writer_put(&w, "\r\n", 2);
    (void)engine_send(e, js->account, r->to, none, writer_all(&w), bare ? none : r->msg->body);
    writer_free(&w);
}
