/* front_hub_requests.c - a hub node numbers a front's requests, and routes each as a message of
 * its channel. */
#include "broker/account/subject.h"
#include "broker/core/ingress.h"
#include "broker/core/sender.h"
#include "broker/front/front_hub_impl.h"

static bool take_next(struct hub_link *h, struct reader *r)
{
    h->next.number = reader_varint(r);
    uint64_t flags = reader_varint(r);
    h->next.again = (flags & FRONT_AGAIN) != 0;
    h->next.continued = (flags & FRONT_CONTINUED) != 0;
    h->next_flags = flags;
    h->next.age_ns = reader_varint(r);
    h->next.progress.count = reader_varint(r);
    h->next.progress.position = reader_varint(r);
    return h->next.number > h->number && h->next.progress.count <= INT64_MAX;
}

/* Returns the request that NEXT has described, or else the next one; NULL if it is not valid. */
static struct front_request *next_request(struct hub_link *h)
{
    uint64_t number = h->next.number != 0 ? h->next.number : h->number + 1;
    if (h->state != HUB_OPEN || number > h->epoch->floor + FRONT_WINDOW) return NULL;
    struct front_request *r = front_request_new(h->epoch, number);
    CHECK(number > h->number);
    r->channel = h->from;
    r->again = h->next.again;
    r->continued = h->next.continued;
    r->age_ns = h->next.age_ns;
    r->progress = h->next.progress;
    h->number = number;
    h->next = (struct front_request){0};
    h->next_flags = 0;
    h->silent_beats = 0;
    return r;
}

/* Sends the PubAck for a message that was stored by a stream that no longer has its subject. */
static void
answer_for_stream(struct hub_link *h, const struct message *m, const struct session_result *kept)
{
    struct json_out j;
    json_out_begin(&j);
    if (kept->result.error != JS_OK) api_error(&j, kept->result.error, kept->result.detail);
    json_out_text(&j, "stream", kept->stream_name);
    json_out_u64(&j, "seq", kept->result.error == JS_OK ? kept->result.seq : 0);
    if (kept->result.duplicate) json_out_bool(&j, "duplicate", true);
    (void)engine_send(h->hub->engine, h->link->conn->account, m->reply, (struct text){0},
                      (struct text){0}, json_out_end(&j));
    json_out_free(&j);
}

void front_hub_requests_admit(struct leaf_link *link, const struct leaf_message *lm)
{
    struct front_request *r = lm->m.request;
    struct leaf_message routed = *lm;
    struct session_result kept;
    bool stored = front_request_stored(r, NULL, &kept) && kept.type != COMMAND_RUN;
    routed.m.again = r->again;
    routed.alone = routed.alone && !stored;
    leaf_receive_message(link, &routed);
    if (stored && !r->replayed && lm->m.reply.bytes != 0)
        answer_for_stream(link->extension, &lm->m, &kept);
}

static void park_admitted(void *ctx, const struct message *m)
{
    struct hub_link *h = ctx;
    const struct message answer = {.account = m->account,
                                   .subject = m->subject,
                                   .header = m->header,
                                   .body = m->body,
                                   .answer = true};
    if (router_for_inbox(&answer)) front_answers_park(&h->hub->answers, &answer, m->request);
}

/* Keeps an answer that the front could also have published at once. */
static void park(struct hub_link *h, const struct message *m)
{
    const struct conn *c = h->link->conn;
    const struct ingress_arrival arrival = {.route = park_admitted, .ctx = h};
    const struct message answer = {.account = c->account,
                                   .subject = m->subject,
                                   .header = m->header,
                                   .body = m->body,
                                   .from = c->sender,
                                   .request = m->request};
    if (m->subject.bytes > LIMIT_SUBJECT_BYTES || !subject_valid_literal(m->subject)) return;
    if (m->header.bytes + m->body.bytes > c->limits.payload_bytes) return;
    ingress_publish(c->listener->o.ingress, &answer, &arrival);
}

void front_hub_requests_incoming(struct leaf_link *link, const struct leaf_message *lm)
{
    struct hub_link *h = link->extension;
    struct leaf_message routed = *lm;
    bool parks = (h->next_flags & FRONT_PARK) != 0;
    if ((h->next_flags & FRONT_ANY_GROUP) != 0) routed.groups = ROUTER_ANY_GROUP;
    routed.m.request = next_request(h);
    if (routed.m.request == NULL) {
        leaf_link_end(link, CLOSE_PROTOCOL, "the front sent a request outside its window");
        return;
    }
    if (parks) {
        park(h, &routed.m);
    } else {
        front_channels_receive(front_channels_get(&h->channels, h->from), &routed);
    }
    front_request_release(routed.m.request);
}

/* ---- channels ---- */

/* Returns false if the rest of the payload is no list of runs. */
static bool skip_runs(struct reader *r)
{
    size_t numbers = 0;
    for (; reader_left(r) != 0 && !r->bad && numbers < 3 * (size_t)FRONT_CLOSE_RUNS; numbers++)
        (void)reader_varint(r);
    return !r->bad && reader_left(r) == 0 && numbers % 3 == 0;
}

static bool take_unheard(struct hub_link *h, struct reader *r)
{
    const struct front_observer *observer = h->hub->parts.observer;
    const struct reader runs = *r;
    if (h->state != HUB_OPEN || !skip_runs(r)) return false;
    observer->unheard(observer->ctx, h->holder, runs);
    return true;
}

static bool take_close(struct hub_link *h, struct reader *r)
{
    const struct front_observer *observer = h->hub->parts.observer;
    struct front_channel *channel = front_channels_get(&h->channels, h->from);
    struct front_departure d = {.account = h->link->conn->account,
                                .by_client = reader_varint(r) != 0};
    d.deliveries = *r;
    if (!skip_runs(r)) return false;
    if (h->from == 0 || !list_empty(&channel->held)) return false;
    d.owns_keys = channel->conn->sender->owns_keys;
    d.request = next_request(h);
    if (d.request == NULL) return false;
    front_channels_close(channel);
    h->from = 0;
    observer->client_left(observer->ctx, &d);
    front_request_release(d.request);
    return true;
}

bool front_hub_requests_word(struct hub_link *h, struct text word, struct reader *r)
{
    if (text_equal(word, TEXT("NEXT"))) return h->state == HUB_OPEN && take_next(h, r);
    if (text_equal(word, TEXT("FLOOR"))) {
        uint64_t floor = reader_varint(r);
        if (h->state != HUB_OPEN || floor < h->epoch->floor || floor > INT64_MAX) return false;
        h->epoch->floor = floor;
        front_consumers_heard(h);
        return true;
    }
    if (!h->has_channels || h->state < HUB_ANNOUNCING) return false;
    if (text_equal(word, TEXT("FROM"))) {
        uint64_t id = reader_varint(r);
        if (front_channels_get(&h->channels, id) == NULL) return false;
        h->from = id;
        return true;
    }
    if (text_equal(word, TEXT("SENT"))) {
        front_wire_send(h->link, TEXT("GOT"), &(uint64_t){reader_varint(r)}, 1);
        return true;
    }
    if (text_equal(word, TEXT("SUB"))) return front_channels_sub(&h->channels, r);
    if (text_equal(word, TEXT("UNSUB"))) return front_channels_unsub(&h->channels, r);
    if (text_equal(word, TEXT("RIGHTS"))) return front_channels_rights(&h->channels, r);
    if (text_equal(word, TEXT("CLIENT"))) return front_channels_open(&h->channels, r);
    if (text_equal(word, TEXT("UNHEARD"))) return take_unheard(h, r);
    return text_equal(word, TEXT("CLOSE")) && take_close(h, r);
}
