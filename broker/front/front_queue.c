/* front_queue.c - see front_queue.h.
 *
 * A request with progress, such as a waiting pull, can stay for minutes. It holds neither the floor
 * nor space in the queue: the hub's own limits bound such requests. */
#include "broker/front/front_queue.h"

#include <stdlib.h>

#include "broker/core/unacked/slow_report.h"
#include "broker/core/unacked/unacked.h"
#include "broker/front/front_stale.h"

/* A client with few open requests may use all of these, and a busy one a part. */
#define SENT_BYTES MIB(12) /* Of open requests on the link. */
#define BUSY_SENT_BYTES MIB(8)
#define BUSY_WINDOW (FRONT_WINDOW / 4 * 3)
#define FEW_REQUESTS 64
#define FEW_BYTES KIB(64)

#define WAITING_BYTES KIB(512)  /* While the hub serves, a client with more is not read. */
#define TURN_BYTES KIB(16)      /* A client's turn ends after so many. */
#define LINE_BYTES 32           /* About what a message needs on the link beside its texts. */
#define ARRIVED_BYTES MIB(256)  /* Far more than a hub node writes in one loop iteration. */
#define AGE_NS (20 * NS_PER_MS) /* A JetStream request that waited for longer says so. */

struct queued {
    struct list_node node, in_open;
    struct leaf_message lm;      /* Its texts follow the struct. */
    struct front_client *client; /* NULL once it has progress. */
    uint64_t channel;
    size_t bytes;
    uint64_t number; /* 0 while it waits. */
    uint64_t flags;  /* enum front_flag, for the next time that it is sent. */
    uint64_t count, position;
    struct mono since;
    bool sent;   /* On the present link. */
    bool closes; /* It is a CLOSE, and its body is the payload. */
};

static struct queued *queued_new(const struct leaf_message *lm)
{
    size_t bytes = sizeof(struct queued) + front_wire_bytes(lm);
    struct queued *r = check_alloc(bytes);
    r->bytes = bytes;
    r->lm = front_wire_copy(lm, r + 1);
    return r;
}

static struct queued *first_waiting(const struct front_client *c)
{
    return list_empty(&c->waiting) ? NULL
                                   : CONTAINER_OF(list_first(&c->waiting), struct queued, node);
}

static bool has_left(const struct front_client *c)
{
    return c->id != 0 && c->conn == NULL;
}

/* ---- a request's states ---- */

static struct queued *
add_waiting(struct front_queue *q, struct front_client *c, const struct leaf_message *lm)
{
    struct queued *r = queued_new(lm);
    CHECK(!c->closing);
    r->client = c;
    r->channel = c->id;
    r->since = env_mono(q->listener->o.env);
    list_push_back(&c->waiting, &r->node);
    if (!list_linked(&c->in_turns)) list_push_back(&q->turns, &c->in_turns);
    c->waiting_bytes += r->bytes;
    q->bytes += r->bytes;
    q->count++;
    return r;
}

static void end_waiting(struct queued *r)
{
    struct front_client *c = r->client;
    CHECK(r->number == 0 && c->waiting_bytes >= r->bytes);
    list_remove(&r->node);
    c->waiting_bytes -= r->bytes;
    if (list_empty(&c->waiting)) list_remove(&c->in_turns);
}

static void drop_waiting(struct front_queue *q, struct queued *r)
{
    end_waiting(r);
    q->bytes -= r->bytes;
    q->count--;
    free(r);
}

/* Ends the channel of a client that has left, once all its requests are complete. So the hub has
 * applied the client's last puts and acks when it hears of the end. May free the client. */
static void retire_if_done(struct front_queue *q, struct front_client *c)
{
    if (!has_left(c) || !list_empty(&c->waiting) || c->open != 0) return;
    if (c->closing || !c->known) {
        CHECK(q->leaving >= c->left_by_itself);
        q->leaving -= c->left_by_itself;
        front_clients_remove(&q->clients, c);
        return;
    }
    struct writer w = {0};
    writer_varint(&w, c->left_by_itself);
    writer_put(&w, c->deliveries.base, c->deliveries.bytes);
    add_waiting(q, c, &(struct leaf_message){.m.body = writer_all(&w)})->closes = true;
    c->closing = true;
    writer_free(&w);
}

static void open_request(struct front_queue *q, struct queued *r)
{
    end_waiting(r);
    r->number = ++q->number_last;
    r->client->open++;
    r->client->open_bytes += r->bytes;
    list_push_back(&q->requests, &r->node);
    list_push_back(&q->open, &r->in_open);
    map_put_u64(&q->by_number, r->number, r);
}

static void close_request(struct front_queue *q, struct queued *r)
{
    struct front_client *c = r->client;
    if (!list_linked(&r->in_open)) return;
    CHECK(c->open != 0 && c->open_bytes >= r->bytes && q->bytes >= r->bytes);
    list_remove(&r->in_open);
    q->bytes -= r->bytes;
    if (r->sent) q->bytes_sent -= r->bytes;
    r->client = NULL;
    c->open--;
    c->open_bytes -= r->bytes;
    retire_if_done(q, c);
}

static void remove_request(struct front_queue *q, struct queued *r)
{
    close_request(q, r);
    if (q->unsent == &r->node) q->unsent = r->node.next;
    (void)map_take_u64(&q->by_number, r->number);
    list_remove(&r->node);
    q->count--;
    free(r);
}

/* ---- backpressure ---- */

/* `part`: 1 to pause a client, and 2 to keep it paused. */
static bool must_pause(const struct front_queue *q, const struct front_client *c, uint64_t part)
{
    /* The link of another account's session would lose its beats. */
    if (q->served && !c->conn->dialled && c->waiting_bytes > WAITING_BYTES / part) return true;
    return q->bytes > FRONT_QUEUE_BYTES / part && c->waiting_bytes + c->open_bytes > TURN_BYTES;
}

static void resume_client(struct front_client *c)
{
    list_remove(&c->in_paused);
    sender_resume(c->conn->sender);
}

/* A client that resumes may publish at once, and be paused again. */
static void resume_clients(struct front_queue *q)
{
    struct list paused;
    list_init(&paused);
    list_splice(&paused, &q->paused);
    LIST_DRAIN (struct front_client, c, &paused, in_paused) {
        if (must_pause(q, c, 2)) {
            list_push_back(&q->paused, &c->in_paused);
        } else {
            resume_client(c);
        }
    }
}

/* ---- to the hub ---- */

uint64_t front_queue_floor(const struct front_queue *q)
{
    struct list_node *first = list_first(&q->open);
    return first == NULL ? q->number_last : CONTAINER_OF(first, struct queued, in_open)->number - 1;
}

void front_queue_send_floor(struct front_queue *q)
{
    uint64_t floor = front_queue_floor(q);
    CHECK(floor >= q->floor_sent);
    q->floor_sent = floor;
    front_wire_send(q->link, TEXT("FLOOR"), &q->floor_sent, 1);
}

static bool link_takes(const struct front_queue *q)
{
    return q->link != NULL && q->link->state == LEAF_ACTIVE;
}

static void send_preamble(struct front_queue *q, const struct queued *r)
{
    const struct front_client *c = map_get_u64(&q->clients.by_id, r->channel);
    bool channels = q->clients.link != NULL;
    uint64_t channel = channels && c != NULL && (r->closes || !c->closing) ? c->id : 0;
    uint64_t flags = channels ? r->flags : r->flags & ~(uint64_t)FRONT_PARK;
    uint64_t age_ns = env_mono(q->listener->o.env).ns - r->since.ns;
    bool aged = age_ns > AGE_NS && text_starts(r->lm.m.subject, TEXT("$JS."));
    CHECK(r->number > q->number_sent && r->number <= front_queue_floor(q) + FRONT_WINDOW);
    if (front_queue_floor(q) != q->floor_sent) front_queue_send_floor(q);
    if (channel != q->channel_sent) front_wire_send(q->link, TEXT("FROM"), &channel, 1);
    q->channel_sent = channel;
    if (r->number == q->number_sent + 1 && flags == 0 && !aged) return;
    const uint64_t next[] = {r->number, flags, age_ns, r->count, r->position};
    front_wire_send(q->link, TEXT("NEXT"), next, ARRAY_COUNT(next));
}

/* A hub of version 2 takes only FRONT_MARKS runs. */
static struct text close_payload(const struct front_queue *q, struct text payload)
{
    struct reader r = reader_of(payload.at, payload.bytes);
    if (q->clients.hub_names_workers) return payload;
    for (size_t i = 0; i < 1 + 3 * (size_t)FRONT_MARKS && reader_left(&r) != 0; i++)
        (void)reader_varint(&r);
    return (struct text){payload.at, payload.bytes - reader_left(&r)};
}

/* Returns false if the request is too large, is not permitted, or means nothing to this hub. */
static bool write_request(struct front_queue *q, const struct queued *r)
{
    const struct message *m = &r->lm.m;
    uint64_t most = q->link->payload_bytes_max;
    if (r->closes) {
        if (q->clients.link == NULL) return false;
        send_preamble(q, r);
        leaf_send_extension(q->link, TEXT("CLOSE"), close_payload(q, m->body));
        q->channel_sent = 0;
        return true;
    }
    if (!leaf_may_send(q->link, message_route(m), (struct text){0})) return false;
    struct conn *conn = r->client == NULL ? NULL : r->client->conn;
    if (most != 0 && m->header.bytes + m->body.bytes > most && conn != NULL && conn->kind == NULL)
        conn_end(conn, PROTO_MAX_PAYLOAD, CLOSE_MAX_PAYLOAD); /* As the hub would. */
    send_preamble(q, r);
    return leaf_send_message(q->link, &r->lm);
}

/* May free the request and its client. */
static void send_request(struct front_queue *q, struct queued *r)
{
    size_t bytes = r->bytes - sizeof *r + LINE_BYTES;
    CHECK(!r->sent && q->unsent == &r->node);
    if (!write_request(q, r)) {
        if (link_takes(q)) remove_request(q, r);
        return;
    }
    front_window_count(&q->window, bytes);
    if (r->client != NULL) front_window_charge(&q->window, &r->client->flow, bytes);
    q->resent += (r->flags & FRONT_AGAIN) != 0;
    q->number_sent = r->number;
    q->unsent = r->node.next;
    q->bytes_sent += list_linked(&r->in_open) ? r->bytes : 0;
    r->sent = true;
    r->flags |= FRONT_AGAIN;
}

static bool may_send(struct front_queue *q, struct front_client *c, const struct queued *r)
{
    bool few = c->open < FEW_REQUESTS && c->open_bytes < FEW_BYTES;
    if (!link_takes(q) || c->stopped) return false;
    if (!q->served && front_stale_applies(&r->lm.m)) return false;
    if (q->number_last - front_queue_floor(q) >= (few ? FRONT_WINDOW : BUSY_WINDOW)) return false;
    if (q->bytes_sent > (few ? SENT_BYTES : BUSY_SENT_BYTES)) return false;
    return front_window_admits(&q->window, &c->flow);
}

/* Gives a client one turn. Returns false if it could send nothing. May free the client. */
static bool send_turn(struct front_queue *q, struct front_client *c)
{
    size_t bytes = 0;
    bool more = true;
    while (more && bytes < TURN_BYTES && may_send(q, c, first_waiting(c))) {
        struct queued *r = first_waiting(c);
        CHECK(q->unsent == &q->requests.head);
        bytes += r->bytes;
        open_request(q, r);
        q->unsent = &r->node;
        more = !list_empty(&c->waiting);
        if (more) { /* Its next turn comes after those of the others. */
            list_remove(&c->in_turns);
            list_push_back(&q->turns, &c->in_turns);
        }
        send_request(q, r);
    }
    return bytes != 0;
}

static void send_more(struct front_queue *q)
{
    while (link_takes(q) && q->unsent != &q->requests.head)
        send_request(q, CONTAINER_OF(q->unsent, struct queued, node));
    for (bool any = link_takes(q); any;) {
        any = false;
        LIST_FOREACH_SAFE (struct front_client, c, &q->turns, in_turns)
            any |= send_turn(q, c);
    }
}

void front_queue_add(struct front_queue *q, const struct leaf_message *lm, uint64_t flags)
{
    struct front_client *c = front_clients_of(&q->clients, sender_conn(lm->m.from));
    bool first = list_empty(&c->waiting);
    /* A newer report follows soon, and no pause would stop them from piling up. */
    if ((!q->served || c->waiting_bytes > WAITING_BYTES) && slow_report_is(&lm->m)) return;
    add_waiting(q, c, lm)->flags = flags;
    if (first) (void)send_turn(q, c);
    if (c->conn == NULL || list_linked(&c->in_paused) || !must_pause(q, c, 1)) return;
    if (sender_pause(c->conn->sender)) list_push_back(&q->paused, &c->in_paused);
}

/* ---- stale requests ---- */

/* Drops the requests of a client that were never sent and are stale. May free the client. */
static void drop_stale(struct front_queue *q, struct front_client *c)
{
    uint64_t now_ns = env_mono(q->listener->o.env).ns;
    /* A client that a stopping front has closed still wants its requests carried out. */
    bool gave_up = has_left(c) && !q->listener->lame_duck;
    LIST_FOREACH_SAFE (struct queued, r, &c->waiting, node) {
        if (!gave_up && now_ns - r->since.ns < FRONT_STALE_NS) break;
        if (!front_stale_applies(&r->lm.m)) continue;
        if (!has_left(c) && front_stale_may_wait(&r->lm.m)) continue;
        if (c->conn != NULL) front_stale_refuse(c->conn->sender, &r->lm.m);
        q->stale++;
        drop_waiting(q, r);
    }
    retire_if_done(q, c);
}

static void drop_all_stale(struct front_queue *q)
{
    LIST_FOREACH_SAFE (struct front_client, c, &q->turns, in_turns)
        drop_stale(q, c);
}

void front_queue_left(struct front_queue *q, const struct conn *conn)
{
    struct front_client *c = map_get_u64(&q->clients.by_id, conn->cid);
    if (c == NULL) return;
    if (list_linked(&c->in_paused)) resume_client(c);
    c->conn = NULL;
    /* The end of a leaf link shows nothing about the clients behind it. */
    c->left_by_itself = !q->listener->lame_duck && conn->kind == NULL &&
                        (conn->reason == CLOSE_CLIENT_CLOSED || conn->reason == CLOSE_READ_ERROR ||
                         conn->reason == CLOSE_WRITE_ERROR);
    if (c->left_by_itself) unacked_write_runs(conn->sender, &c->deliveries, FRONT_CLOSE_RUNS);
    q->leaving += c->left_by_itself;
    (q->served ? retire_if_done : drop_stale)(q, c);
    send_more(q);
}

void front_queue_serve(struct front_queue *q, bool served)
{
    bool changes = served != q->served;
    CHECK(!served || q->link != NULL);
    if (!q->served) drop_all_stale(q);
    q->served = served;
    if (!changes && served) return;
    send_more(q);
    resume_clients(q);
}

/* ---- epochs ---- */

static void reset_client(struct front_client *c)
{
    c->flow = (struct front_flow){0};
    c->stopped = false;
}

void front_queue_attach(struct front_queue *q, struct leaf_link *link)
{
    CHECK(q->link == NULL && !q->served);
    CHECK(q->clients.link == NULL || q->clients.link == link);
    LIST_FOREACH (struct queued, queued, &q->requests, node)
        queued->sent = false;
    reset_client(&q->clients.own);
    LIST_FOREACH (struct front_client, c, &q->clients.all, node)
        reset_client(c);
    q->link = link;
    q->unsent = q->requests.head.next;
    q->number_sent = q->bytes_sent = q->channel_sent = 0;
    front_window_init(&q->window, q->clients.link);
    front_queue_send_floor(q);
    front_queue_serve(q, true);
}

void front_queue_detach(struct front_queue *q)
{
    LIST_DRAIN (struct queued, queued, &q->arrived, node)
        free(queued);
    q->arrived_bytes = q->next_member = 0;
    q->link = NULL;
    q->served = false;
    front_clients_attach(&q->clients, NULL);
}

uint64_t front_queue_drop_sent(struct front_queue *q)
{
    uint64_t count = 0;
    LIST_FOREACH_SAFE (struct queued, r, &q->requests, node) {
        count += !r->closes;
        remove_request(q, r);
    }
    return count;
}

void front_queue_flush(struct front_queue *q, struct leaf_link *link)
{
    (void)front_queue_drop_sent(q);
    if (link != NULL) drop_all_stale(q);
    while (!list_empty(&q->turns)) {
        struct front_client *c = CONTAINER_OF(list_first(&q->turns), struct front_client, in_turns);
        struct queued *r = first_waiting(c);
        if (link != NULL && !r->closes &&
            leaf_may_send(link, message_route(&r->lm.m), (struct text){0}))
            (void)leaf_send_message(link, &r->lm);
        drop_waiting(q, r);
        retire_if_done(q, c);
    }
    CHECK(q->count == 0 && q->bytes == 0);
    resume_clients(q);
}

/* ---- from the hub ---- */

bool front_queue_confirm(struct front_queue *q, uint64_t offset)
{
    if (q->link == NULL || !front_window_confirm(&q->window, offset)) return false;
    send_more(q);
    resume_clients(q);
    return true;
}

void front_queue_stop(struct front_queue *q, uint64_t channel, bool stopped)
{
    struct front_client *c = map_get_u64(&q->clients.by_id, channel);
    if (c == NULL) return;
    c->stopped = stopped;
    send_more(q);
    resume_clients(q);
}

bool front_queue_arrived(struct front_queue *q, const struct leaf_message *lm)
{
    struct queued *r = queued_new(lm);
    r->lm.m.member = q->next_member;
    q->next_member = 0;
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
        if (r == NULL || !r->sent || (r->closes && kind != FRONT_COMPLETED)) {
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

/* The deliveries of one TURN that have found no client, as the payload of UNHEARD. */
struct unheard {
    struct writer runs;
    size_t count;
};

static void send_unheard(struct front_queue *q, struct unheard *u)
{
    if (u->count != 0 && q->clients.link != NULL && link_takes(q))
        leaf_send_extension(q->link, TEXT("UNHEARD"), writer_all(&u->runs));
    writer_free(&u->runs);
    *u = (struct unheard){0};
}

static void add_unheard(struct front_queue *q, struct unheard *u, struct front_delivery d)
{
    writer_varint(&u->runs, d.consumer);
    writer_varint(&u->runs, d.cseq);
    writer_varint(&u->runs, 1);
    if (++u->count == FRONT_MARKS) send_unheard(q, u);
}

/* The hub delivers to a client until it hears that the client has left. At other times no delivery
 * is reported as unheard, since the hub might then repeat it without end. */
void front_queue_turn(struct front_queue *q, struct leaf_link *link, struct reader *reports)
{
    struct unheard unheard = {0};
    bool someone_left = q->leaving != 0 || q->listener->lame_duck;
    reports->bad |= q->link == NULL && reader_left(reports) != 0;
    while (reader_left(reports) != 0 && !reports->bad)
        take_report(q, reports);
    LIST_DRAIN (struct queued, r, &q->arrived, node) {
        struct front_delivery delivery;
        if (r->lm.m.deliver.bytes != 0 && front_marks_parse(r->lm.m.reply, &delivery)) {
            front_marks_add(&q->marks, delivery);
            if (!front_clients_deliver(&q->clients, link, &r->lm) && someone_left)
                add_unheard(q, &unheard, delivery);
        } else {
            leaf_receive_message(link, &r->lm);
        }
        free(r);
    }
    send_unheard(q, &unheard);
    q->arrived_bytes = 0;
    send_more(q);
    resume_clients(q);
}

/* ---- life ---- */

void front_queue_init(struct front_queue *q, struct listener *listener, struct account *account)
{
    *q = (struct front_queue){.listener = listener, .unsent = &q->requests.head};
    front_clients_init(&q->clients, listener, account);
    front_marks_init(&q->marks);
    list_init(&q->turns);
    list_init(&q->paused);
    list_init(&q->requests);
    list_init(&q->open);
    list_init(&q->arrived);
}

void front_queue_free(struct front_queue *q)
{
    front_queue_detach(q);
    front_queue_flush(q, NULL);
    front_clients_free(&q->clients);
    front_marks_free(&q->marks);
    map_free(&q->by_number);
}
