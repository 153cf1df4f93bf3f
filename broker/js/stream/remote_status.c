/* remote_status.c - the lag and the error that a stream's info shows for a copy across domains. */
#include <stdio.h>

#include "broker/js/stream/remote_copy_impl.h"

#define STALLS_MAX 4 /* Heartbeats come every second. */
#define NO_FLOW                                                                                    \
    "flow control does not reach the origin: check the import and the permissions of $JS.FC.>"

void remote_status_set(struct remote_copy *r, int code, struct text detail)
{
    r->status.code = code;
    (void)snprintf(r->status.detail, sizeof r->status.detail, "%.*s", (int)detail.bytes, detail.at);
}

int remote_status_setup_error(const struct remote_copy *r)
{
    bool mirror = r->js->stream->config.mirror_count != 0;
    return mirror ? JS_MIRROR_CONSUMER_SETUP_FAILED : JS_SOURCE_CONSUMER_SETUP_FAILED;
}

void remote_status_received(struct remote_copy *r, bool stalled)
{
    struct attempt *a = &r->attempt;
    a->received = true;
    a->stalls = stalled ? a->stalls + 1 : 0;
    if (r->blocked) r->status.code = JS_OK;
    r->blocked = a->stalls >= STALLS_MAX;
    if (r->blocked) remote_status_set(r, remote_status_setup_error(r), TEXT(NO_FLOW));
}

const struct remote_copy_status *remote_copy_status(struct remote_copy *r)
{
    if (r == NULL) return NULL;
    const struct attempt *a = &r->attempt;
    if (a->consumer.bytes != 0) r->status.lag = a->pending + a->buffered;
    r->status.silent_ns =
        r->heard.ns == 0 ? -1 : (int64_t)(env_mono(r->js->engine->o.env).ns - r->heard.ns) + 1;
    return &r->status;
}

void remote_copy_put_status(struct remote_copy *r, struct writer *w)
{
    const struct remote_copy_status *status = remote_copy_status(r);
    writer_u64(w, status->lag);
    writer_i64(w, status->silent_ns);
    writer_u32(w, (uint32_t)status->code);
    writer_text16(w, text_of(status->code != JS_OK ? status->detail : ""));
}

void remote_copy_take_status(struct remote_copy *r, struct reader *in)
{
    uint64_t lag = reader_u64(in);
    int64_t silent_ns = reader_i64(in);
    uint32_t code = reader_u32(in);
    struct text detail = reader_text16(in);
    if (in->bad) return;
    r->status.lag = lag;
    if (silent_ns > 0 && (uint64_t)silent_ns < env_mono(r->js->engine->o.env).ns)
        r->heard.ns = env_mono(r->js->engine->o.env).ns - (uint64_t)silent_ns;
    remote_status_set(r, (int)code, detail.bytes != 0 ? detail : TEXT(""));
}
