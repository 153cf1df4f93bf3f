/* front_queue.c - see front_queue.h.
 *
 * A request with progress, such as a waiting pull, can stay for minutes. It holds neither the floor
 * nor space in the queue: the hub's own limits bound such requests. */
#include "broker/front/front_queue.h"

#include <stdlib.h>

#define SENT_BYTES MIB(8)       /* Of open requests on the link. */
#define ARRIVED_BYTES MIB(256)  /* Far more than a hub node writes in one loop iteration. */
#define AGE_NS (20 * NS_PER_MS) /* A JetStream request that waited for longer says so. */

struct queued {
    struct list_node node, in_open;
    struct leaf_message lm; /* Its texts follow the struct. */
    size_t bytes;
    uint64_t number;
    uint64_t flags; /* enum front_flag, for the next time that it is sent. */
    uint64_t count, position;
    struct mono since;
    bool sent; /* On the present link. */
};

/* A client that is not read until the queue has space. */
struct held_client {
    struct list_node node;
    struct sender *sender;
};

static struct queued *queued_new(const struct leaf_message *lm)
{
    const struct message *m = &lm->m;
    size_t bytes = sizeof(struct queued) + m->subject.bytes + m->reply.bytes + m->deliver.bytes +
                   m->header.bytes + m->body.bytes + lm->groups.bytes;
    struct queued *r = check_alloc(bytes);
    char *at = (char *)(r + 1);
    r->bytes = bytes;
    r->lm.m.account = m->account;
    r->lm.m.subject = text_copy_to(&at, m->subject);
    r->lm.m.reply = text_copy_to(&at, m->reply);
    r->lm.m.deliver = text_copy_to(&at, m->deliver);
    r->lm.m.header = text_copy_to(&at, m->header);
    r->lm.m.body = text_copy_to(&at, m->body);
    r->lm.groups = text_copy_to(&at, lm->groups);
    r->lm.alone = lm->alone;
    return r;
}

static void close_request(struct front_queue *q, struct queued *r)
{
    if (!list_linked(&r->in_open)) return;
    list_remove(&r->in_open);
    q->bytes -= r->bytes;
    if (r->sent) q->bytes_sent -= r->bytes;
}

static void remove_request(struct front_queue *q, struct queued *r)
{
    close_request(q, r);
    if (q->unsent == &r->node) q->unsent = r->node.next;
    (void)map_take_u64(&q->by_number, r->number);
    list_remove(&r->node);
    free(r);
}

/* ---- to the hub ---- */

uint64_t front_queue_floor(const struct front_queue *q)
{
    struct list_node *first = list_first(&q->open);
    return first == NULL ? q->number_last : CONTAINER_OF(first, struct queued, in_open)->number - 1;
}

void front_queue_send_floor(struct front_queue *q)
{
    q->floor_sent = front_queue_floor(q);
    front_wire_send(q->link, TEXT("FLOOR"), &q->floor_sent, 1);
}

static void send_request(struct front_queue *q, struct queued *r)
{
    uint64_t age_ns = env_mono(q->listener->o.env).ns - r->since.ns;
    bool aged = age_ns > AGE_NS && text_starts(r->lm.m.subject, TEXT("$JS."));
    if (r->number != q->number_sent + 1 || r->flags != 0 || aged) {
        const uint64_t next[] = {r->number, r->flags, age_ns, r->count, r->position};
        front_wire_send(q->link, TEXT("NEXT"), next, ARRAY_COUNT(next));
    }
    q->resent += (r->flags & FRONT_AGAIN) != 0;
    if (leaf_may_send(q->link, message_route(&r->lm.m), (struct text){0}) &&
        leaf_send_message(q->link, &r->lm)) {
        q->number_sent = r->number;
        q->unsent = r->node.next;
        q->bytes_sent += list_linked(&r->in_open) ? r->bytes : 0;
        r->sent = true;
        r->flags |= FRONT_AGAIN;
    } else if (q->link->state == LEAF_ACTIVE) { /* It is too large, or not permitted. */
        remove_request(q, r);
    }
}

static void send_more(struct front_queue *q)
{
    while (q->link != NULL && q->link->state == LEAF_ACTIVE && q->unsent != &q->requests.head) {
        struct queued *r = CONTAINER_OF(q->unsent, struct queued, node);
        uint64_t floor = front_queue_floor(q);
        if (r->number > floor + FRONT_WINDOW || q->bytes_sent > SENT_BYTES) break;
        if (floor != q->floor_sent) front_queue_send_floor(q);
        send_request(q, r);
    }
}

static void release_clients(struct front_queue *q)
{
    while (q->bytes <= FRONT_QUEUE_BYTES / 2 && !list_empty(&q->held)) {
        struct held_client *h = CONTAINER_OF(list_pop_front(&q->held), struct held_client, node);
        sender_resume(h->sender);
        free(h);
    }
}

void front_queue_add(struct front_queue *q, const struct leaf_message *lm, bool any_group)
{
    struct queued *r = queued_new(lm);
    r->number = ++q->number_last;
    r->flags = any_group ? FRONT_ANY_GROUP : 0;
    r->since = env_mono(q->listener->o.env);
    list_push_back(&q->requests, &r->node);
    list_push_back(&q->open, &r->in_open);
    map_put_u64(&q->by_number, r->number, r);
    q->bytes += r->bytes;
    if (q->unsent == &q->requests.head) q->unsent = &r->node;
    send_more(q);
    if (q->bytes <= FRONT_QUEUE_BYTES || !sender_pause(lm->m.from)) return;
    struct held_client *h = check_alloc(sizeof *h);
    h->sender = lm->m.from;
    list_push_back(&q->held, &h->node);
}

void front_queue_attach(struct front_queue *q, struct leaf_link *link)
{
    LIST_FOREACH (struct queued, queued, &q->requests, node)
        queued->sent = false;
    q->link = link;
    q->unsent = q->requests.head.next;
    q->number_sent = q->bytes_sent = 0;
    front_queue_send_floor(q);
    send_more(q);
    release_clients(q);
}

void front_queue_detach(struct front_queue *q)
{
    LIST_DRAIN (struct queued, queued, &q->arrived, node)
        free(queued);
    q->arrived_bytes = 0;
    q->link = NULL;
}

uint64_t front_queue_drop_sent(struct front_queue *q)
{
    size_t before = q->by_number.count;
    LIST_FOREACH_SAFE (struct queued, r, &q->requests, node) {
        if ((r->flags & FRONT_AGAIN) != 0) remove_request(q, r);
    }
    return before - q->by_number.count;
}

void front_queue_flush(struct front_queue *q, struct leaf_link *link)
{
    (void)front_queue_drop_sent(q);
    LIST_FOREACH_SAFE (struct queued, r, &q->requests, node) {
        if (link != NULL && leaf_may_send(link, message_route(&r->lm.m), (struct text){0}))
            (void)leaf_send_message(link, &r->lm);
        remove_request(q, r);
    }
    release_clients(q);
}

/* ---- from the hub ---- */

bool front_queue_arrived(struct front_queue *q, const struct leaf_message *lm)
{
    struct queued *r = queued_new(lm);
    list_push_back(&q->arrived, &r->node);
    q->arrived_bytes += r->bytes;
    return q->arrived_bytes <= ARRIVED_BYTES;
}

static void take_report(struct front_queue *q, struct reader *reports)
{
    uint64_t kind = reader_varint(reports);
    uint64_t number = reader_varint(reports);
    uint64_t count = reader_varint(reports);
    uint64_t position = reader_varint(reports);
    for (uint64_t i = 0; !reports->bad && i < (kind == FRONT_COMPLETED ? count : 1); i++) {
        struct queued *r = map_get_u64(&q->by_number, number + i);
        if (r == NULL || !r->sent) {
            reports->bad = true;
        } else if (kind == FRONT_COMPLETED) {
            remove_request(q, r);
        } else {
            close_request(q, r);
            r->flags |= FRONT_CONTINUED;
            r->count = count;
            r->position = position;
        }
    }
}

void front_queue_turn(struct front_queue *q, struct leaf_link *link, struct reader *reports)
{
    while (reader_left(reports) != 0 && !reports->bad)
        take_report(q, reports);
    LIST_DRAIN (struct queued, r, &q->arrived, node) {
        leaf_receive_message(link, &r->lm);
        free(r);
    }
    q->arrived_bytes = 0;
    send_more(q);
    release_clients(q);
}

/* ---- life ---- */

void front_queue_init(struct front_queue *q, struct listener *listener)
{
    *q = (struct front_queue){.listener = listener, .unsent = &q->requests.head};
    list_init(&q->requests);
    list_init(&q->open);
    list_init(&q->arrived);
    list_init(&q->held);
}

void front_queue_free(struct front_queue *q)
{
    front_queue_detach(q);
    front_queue_flush(q, NULL);
    map_free(&q->by_number);
}
