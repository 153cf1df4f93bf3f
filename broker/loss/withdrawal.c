#include "broker/loss/withdrawal.h"

#include <stdlib.h>

#include "broker/js/common/advisory.h"
#include "broker/js/common/runtime.h"
#include "store/base/array.h"
#include "store/base/base64.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"

#define SCAN_MAX 256
#define IN_FLIGHT_MAX 256
#define FULL_DISK_REST_NS (100 * NS_PER_MS)
#define FULL_DISK_BYTES KIB(256) /* Full disks still take so much from their reserve. */
/* The closed clients of an account that may wait for disk space. */
#define FULL_DISK_CLOSED_MAX 65536
#define KEPT_VALUE_BYTES_MAX (LIMIT_HEADER_BYTES / 4 * 3 - 512)
#define REASON_CLOSED "closed"
#define REASON_SILENT "silent"

struct withdrawal_pass {
    struct list_node node, in_task;
    struct withdrawals *all; /* NULL once the pass has ended. */
    struct account *account;
    struct map closed; /* A set of the clients that have closed, by client_key. */
    struct front_request **requests;
    size_t request_count, request_max;
    char done[LIMIT_NAME_BYTES + 1]; /* The last stream that it has finished, in name order. */
    uint32_t stream;                 /* The id of the stream that it is reading. */
    stream_seq next;
    struct store_cursor cursor;
    size_t in_flight;
    int64_t due_ns; /* The earliest entry time at which a value that was put back expires, or 0. */
    struct wheel_entry due;
};

/* A marker or a value on its way through the log. */
struct withdrawal_change {
    struct proposal proposal;
    struct list_node node;
    struct withdrawals *all; /* NULL after withdrawal_stop. */
    struct withdrawal_pass *pass;
    struct js_stream *stream;
    const char *reason; /* NULL for a value that is put back. */
    char *subject, *machine;
    uint64_t process, client;
    bool races; /* It replaces a marker whose value may be on its way back. */
};

static uint64_t client_key(uint64_t process, uint64_t client)
{
    return map_hash(process, (struct text){(const char *)&client, sizeof client});
}

static bool waits_for_disk(struct withdrawals *w)
{
    if (!w->engine->disk_full) w->full_disk_bytes = 0;
    return w->full_disk_bytes >= FULL_DISK_BYTES;
}

static bool passes_limits(const struct engine *e)
{
    return state_level(e->o.state) >= LEVEL_WITHDRAWALS;
}

static void release_requests(struct withdrawal_pass *p)
{
    while (p->request_count != 0)
        front_request_release(p->requests[--p->request_count]);
}

/* Frees a pass that has ended, once all its changes are applied. */
static void pass_settle(struct withdrawal_pass *p)
{
    if (p->in_flight != 0 || list_linked(&p->in_task)) return;
    release_requests(p);
    if (p->all != NULL) return;
    map_free(&p->closed);
    free((void *)p->requests);
    free(p);
}

static void pass_end(struct withdrawal_pass *p)
{
    store_cursor_close(&p->cursor);
    wheel_stop(&p->due);
    list_remove(&p->node);
    list_remove(&p->in_task);
    p->all = NULL;
    pass_settle(p);
}

/* ---- changes ---- */

static void send_advisory(const struct withdrawal_change *c, stream_seq seq)
{
    struct js_stream *js = c->stream;
    struct advisory a;
    if (!advisory_open(&a, js->engine, js->account, "io.gannet.advisory.v1.owned_key",
                       "ADVISORY.KEY.%s.%s", c->reason != NULL ? "WITHDRAWN" : "RETURNED",
                       js->name))
        return;
    json_out_string(&a.j, "stream", js->name);
    json_out_string(&a.j, "subject", c->subject);
    json_out_u64(&a.j, "stream_seq", seq);
    json_out_string(&a.j, "machine", c->machine);
    if (c->reason != NULL) json_out_string(&a.j, "reason", c->reason);
    advisory_close(&a);
}

/* Returns the request with which a front has reported that the key's owner closed, or NULL. */
static struct front_request *request_of(const struct withdrawal_change *c)
{
    for (size_t i = 0; i < c->pass->request_count; i++) {
        struct front_request *r = c->pass->requests[i];
        if (r->epoch->holder == c->process && (r->channel ^ r->epoch->salt) == c->client) return r;
    }
    return NULL;
}

/* Starts another pass, which judges the key of a refused change anew. */
static void look_again(const struct withdrawal_change *c)
{
    if (c->reason != NULL && strcmp(c->reason, REASON_CLOSED) == 0) {
        withdrawal_closed(c->all, c->pass->account, c->process, c->client, request_of(c));
    } else {
        withdrawal_look(c->all, c->pass->account);
    }
}

static void change_applied(struct proposal *proposal, const void *result)
{
    struct withdrawal_change *c = CONTAINER_OF(proposal, struct withdrawal_change, proposal);
    const struct apply_result *r = result;
    struct engine *e = c->stream->engine;
    if (e->started && r->error == JS_OK && !c->races) {
        e->withdrawn_keys += c->reason != NULL;
        send_advisory(c, r->seq);
    }
    /* A publish that waits for a leader for too long finds no stream (entry_void_publishes). */
    bool voided = r->error == JS_STREAM_NOT_FOUND;
    bool overtaken = c->races && r->error == JS_STREAM_WRONG_LAST_SEQUENCE;
    if (c->all != NULL && (voided || overtaken)) look_again(c);
    list_remove(&c->node);
    c->pass->in_flight--;
    pass_settle(c->pass);
    engine_stream_release(c->stream);
    free(c->subject);
    free(c->machine);
    free(c);
}

/* One key as the pass has found it. */
struct owned_key {
    struct js_stream *stream;
    const struct store_msg *m;
    struct key_owner owner;
    int64_t written_ns;
    int64_t ttl_ns; /* The rest of its own TTL, in whole seconds; 0 for none, -1 for never. */
    bool put_back;  /* The value has come back, or the marker keeps one that may. */
    bool withdrawn; /* The message is a marker of ours. */
};

static int64_t ttl_left_ns(const struct js_stream *js, const struct store_msg *m)
{
    const int64_t second_ns = NS_PER_S;
    int64_t ttl_ns = js->stream->config.allow_msg_ttl ? header_read_ttl(m->header) : 0;
    if (ttl_ns <= 0) return ttl_ns;
    int64_t age_ns = engine_now(js->engine) - m->time_ns;
    if (age_ns > 0) ttl_ns -= age_ns / second_ns * second_ns;
    return ttl_ns > second_ns ? ttl_ns : second_ns;
}

/* Writes the lines that say how long the value lives. */
static void put_lifetime(struct writer *w, const struct owned_key *k)
{
    header_put_number(w, KEY_OWNER_WRITTEN, (uint64_t)k->written_ns);
    if (k->ttl_ns > 0) header_put_number(w, "Nats-TTL", (uint64_t)k->ttl_ns / NS_PER_S);
    if (k->ttl_ns < 0) header_put_line(w, "Nats-TTL", TEXT("never"));
}

static void start_header(struct writer *w, const struct owned_key *k)
{
    struct text line = header_line(k->m->header, KEY_OWNER_HEADER);
    writer_put(w, "NATS/1.0\r\n", 10);
    writer_put(w, line.at, line.bytes);
}

/* Ends the header, proposes the message and frees the header. */
static void propose(struct withdrawal_pass *p,
                    const struct owned_key *k,
                    struct writer *header,
                    struct text body,
                    const char *reason)
{
    struct engine *e = p->all->engine;
    writer_put(header, "\r\n", 2);
    int64_t ttl_ns = header_read_ttl(writer_all(header));
    const struct command_publish command = {.stream = k->stream->stream->id,
                                            .flags = PUBLISH_EXPECT_SUBJECT_SEQ |
                                                     (passes_limits(e) ? PUBLISH_WITHDRAWAL : 0) |
                                                     (ttl_ns != 0 ? PUBLISH_TTL : 0),
                                            .subject = k->m->subject,
                                            .header = writer_all(header),
                                            .body = body,
                                            .expect_subject_seq = k->m->seq,
                                            .ttl_ns = ttl_ns};
    struct withdrawal_change *c = check_alloc(sizeof *c);
    *c = (struct withdrawal_change){.proposal.done = change_applied,
                                    .all = p->all,
                                    .pass = p,
                                    .stream = engine_stream_ref(k->stream),
                                    .reason = reason,
                                    .subject = text_dup(k->m->subject),
                                    .machine = text_dup(k->owner.machine),
                                    .process = k->owner.process,
                                    .client = k->owner.client,
                                    .races = k->withdrawn && reason != NULL};
    list_push_back(&p->all->changes, &c->node);
    p->in_flight++;
    if (e->disk_full) p->all->full_disk_bytes += entry_publish_bytes(&command);
    entry_put_publish(propose_open(e->o.group, entry_publish_bytes(&command)), &command);
    propose_close(e->o.group, &c->proposal);
    writer_free(header);
}

static bool fits(const struct owned_key *k, const struct writer *header, size_t body_bytes)
{
    const struct engine *e = k->stream->engine;
    size_t bytes = header->bytes + 2;
    if (!passes_limits(e)) return key_owner_fits(k->stream, bytes, body_bytes);
    return bytes <= LIMIT_HEADER_BYTES && bytes + body_bytes <= e->o.max_payload;
}

/* A `Nats-` header was an instruction for the original put, and would be carried out again. */
static void put_kept_headers(struct writer *w, const struct owned_key *k)
{
    struct header_field field;
    for (struct text rest = header_fields(k->m->header); header_next(&rest, &field);) {
        if (text_starts(field.name, TEXT("Nats-")) || key_owner_is_header(field.name)) continue;
        writer_put(w, KEY_OWNER_KEPT ": ", sizeof KEY_OWNER_KEPT + 1);
        writer_put(w, field.line.at, field.line.bytes);
    }
}

/* Adds all that a return needs to a marker, and sets its body. Returns false, and adds nothing, if
 * the marker would be too large. */
static bool put_kept_value(struct writer *w, const struct owned_key *k, struct text *body)
{
    struct text value = k->m->body;
    bool whole = passes_limits(k->stream->engine);
    size_t before = w->bytes;
    put_lifetime(w, k);
    if (whole) put_kept_headers(w, k);
    size_t without_value = w->bytes;
    if (value.bytes <= KEPT_VALUE_BYTES_MAX) {
        char *encoded = check_alloc(base64_chars(value.bytes) + 1);
        base64_encode(value.at, value.bytes, encoded);
        header_put_line(w, KEY_OWNER_VALUE, text_of(encoded));
        free(encoded);
        if (fits(k, w, 0)) return true;
    }
    w->bytes = without_value;
    if (whole && fits(k, w, value.bytes)) {
        *body = value;
        return true;
    }
    w->bytes = before;
    return false;
}

static void withdraw(struct withdrawal_pass *p, const struct owned_key *k, const char *reason)
{
    struct writer w = {0};
    struct text body = {0};
    start_header(&w, k);
    header_put_line(&w, "KV-Operation", TEXT("DEL"));
    header_put_line(&w, KEY_OWNER_WITHDRAWN, text_of(reason));
    if (strcmp(reason, REASON_SILENT) == 0 && !put_kept_value(&w, k, &body)) {
        writer_free(&w); /* The owner may be alive, and its value could not come back. */
        return;
    }
    if (!fits(k, &w, body.bytes)) {
        w.bytes = 0;
        writer_put(&w, "NATS/1.0\r\nKV-Operation: DEL\r\n", 29);
    }
    propose(p, k, &w, body, reason);
}

static void put_back(struct withdrawal_pass *p, const struct owned_key *k)
{
    struct text encoded = header_find(k->m->header, KEY_OWNER_VALUE);
    uint8_t *value = check_alloc(encoded.bytes);
    size_t bytes = 0;
    if (encoded.bytes == 0 || base64_decode(encoded, value, encoded.bytes, &bytes)) {
        struct writer w = {0};
        struct header_field field;
        start_header(&w, k);
        put_lifetime(&w, k);
        for (struct text rest = header_fields(k->m->header); header_next(&rest, &field);) {
            if (!text_equal(field.name, TEXT(KEY_OWNER_KEPT))) continue;
            writer_put(&w, field.value.at, field.value.bytes);
            writer_put(&w, "\r\n", 2);
        }
        struct text decoded = {(const char *)value, bytes};
        propose(p, k, &w, encoded.bytes == 0 ? k->m->body : decoded, NULL);
    }
    free(value);
}

/* ---- the pass ---- */

static bool is_latest(const struct owned_key *k)
{
    const struct stream *s = k->stream->stream;
    stream_seq last = 0;
    return s->config.max_msgs_per_subject == 1 ||
           (store_last_seq(s->store, k->m->subject, &last) == 0 && last == k->m->seq);
}

/* Returns true if the key has reached max_age. Otherwise it notes when that will be. */
static bool has_expired(struct withdrawal_pass *p, const struct owned_key *k)
{
    int64_t age_ns = k->stream->stream->config.max_age_ns;
    if (age_ns <= 0 || k->ttl_ns < 0 || k->written_ns > INT64_MAX - age_ns) return false;
    int64_t due_ns = k->written_ns + age_ns;
    if (due_ns <= engine_now(p->all->engine)) return true;
    if (p->due_ns == 0 || due_ns < p->due_ns) p->due_ns = due_ns;
    return false;
}

bool withdrawal_owner_is_back(const struct withdrawals *w, const struct key_owner *owner)
{
    const struct front_epoch *epoch = map_get_u64(&w->engine->holders, owner->process);
    return epoch != NULL && presence_hears(w->presence, owner->process) &&
           epoch->ops->has_channel(epoch, owner->client ^ epoch->salt);
}

static void visit_key(struct withdrawal_pass *p, struct js_stream *js, const struct store_msg *m)
{
    const struct withdrawals *w = p->all;
    struct owned_key k = {.stream = js, .m = m, .written_ns = m->time_ns};
    uint64_t written_ns = 0;
    if (!key_owner_read(m->header, &k.owner)) return;
    k.put_back = text_to_u64(header_find(m->header, KEY_OWNER_WRITTEN), &written_ns);
    /* The original put has the later time if a leader has set the log's time back. */
    if (k.put_back && written_ns < (uint64_t)m->time_ns) k.written_ns = (int64_t)written_ns;
    bool closed = map_get_u64(&p->closed, client_key(k.owner.process, k.owner.client)) != NULL;
    bool silent = map_get_u64(&w->engine->silent, k.owner.process) != NULL;
    k.withdrawn = header_find(m->header, KEY_OWNER_WITHDRAWN).bytes != 0;
    k.ttl_ns = ttl_left_ns(js, m);
    if (k.withdrawn && !k.put_back) return;
    if (k.withdrawn && !closed) {
        bool back = !silent && withdrawal_owner_is_back(w, &k.owner);
        if (back && !has_expired(p, &k) && is_latest(&k)) put_back(p, &k);
    } else if (closed || silent) {
        if (is_latest(&k)) withdraw(p, &k, closed ? REASON_CLOSED : REASON_SILENT);
    } else if (k.put_back && has_expired(p, &k) && is_latest(&k)) {
        withdraw(p, &k, "expired");
    }
}

/* Returns false at the end of the stream. */
static bool step_stream(struct withdrawal_pass *p, const struct stream *s)
{
    struct store_msg m;
    if (!key_owner_applies(s) || s->engine == NULL) return false;
    if (s->id != p->stream) {
        store_cursor_close(&p->cursor);
        p->stream = s->id;
        p->next = 0;
    }
    p->cursor.patient = true;
    int rc = store_next(s->store, &p->next, NULL, 0, SCAN_MAX, &p->cursor, &m);
    if (rc == 0) visit_key(p, s->engine, &m);
    if (rc == E_BUSY) scheduler_rest(&p->all->task, NS_PER_MS);
    return rc == 0 || rc == E_AGAIN || rc == E_BUSY;
}

static void on_due(struct wheel_entry *e)
{
    struct withdrawal_pass *p = CONTAINER_OF(e, struct withdrawal_pass, due);
    withdrawal_look(p->all, p->account);
    pass_end(p);
}

/* A pass that has found a later deadline stays until then. It replaces those that wait already. */
static void pass_finish(struct withdrawal_pass *p)
{
    struct engine *e = p->all->engine;
    struct withdrawal_pass *next = map_get_u64(&p->all->waiting, (uintptr_t)p->account);
    (void)map_take_u64(&p->all->running, (uintptr_t)p->account);
    if (next != NULL) scheduler_push(&p->all->task, &next->in_task);
    if (p->due_ns == 0) {
        pass_end(p);
        return;
    }
    LIST_FOREACH_SAFE (struct withdrawal_pass, other, &p->all->all, node) {
        if (other->account == p->account && wheel_pending(&other->due)) pass_end(other);
    }
    int64_t left_ns = p->due_ns - engine_now(e);
    store_cursor_close(&p->cursor);
    wheel_start_in(e->wheel, &p->due, (uint64_t)(left_ns > 0 ? left_ns : 0) + 10 * NS_PER_MS);
    pass_settle(p);
}

static void step(struct scheduler_task *task, struct list_node *item)
{
    struct withdrawal_pass *p = CONTAINER_OF(item, struct withdrawal_pass, in_task);
    struct engine *e = p->all->engine;
    struct withdrawal_pass *next = map_get_u64(&p->all->waiting, (uintptr_t)p->account);
    if (e->started && waits_for_disk(p->all)) {
        /* An open request would keep its front's window from advancing, also for reads. */
        release_requests(p);
        if (next != NULL) release_requests(next);
        store_cursor_close(&p->cursor);
        scheduler_rest(task, FULL_DISK_REST_NS);
        scheduler_push(task, item);
        return;
    }
    if (next == p) {
        (void)map_take_u64(&p->all->waiting, (uintptr_t)p->account);
        map_put_u64(&p->all->running, (uintptr_t)p->account, p);
    }
    const struct stream *s =
        state_stream_after(e->o.state, text_of(p->account->name), text_of(p->done));
    if (s == NULL || !e->started) {
        pass_finish(p);
        return;
    }
    if (p->in_flight >= IN_FLIGHT_MAX) {
        scheduler_rest(task, NS_PER_MS);
    } else if (!step_stream(p, s)) {
        CHECK(s->config.name.bytes < sizeof p->done);
        memcpy(p->done, s->config.name.at, s->config.name.bytes);
        p->done[s->config.name.bytes] = '\0';
    }
    scheduler_count(e->o.env, 4);
    scheduler_push(task, item);
}

static struct withdrawal_pass *next_pass(struct withdrawals *w, struct account *account)
{
    struct withdrawal_pass *p = map_get_u64(&w->waiting, (uintptr_t)account);
    if (p != NULL) return p;
    p = check_alloc(sizeof *p);
    p->all = w;
    p->account = account;
    p->due.cb = on_due;
    map_put_u64(&w->waiting, (uintptr_t)account, p);
    list_push_back(&w->all, &p->node);
    if (map_get_u64(&w->running, (uintptr_t)account) == NULL) scheduler_push(&w->task, &p->in_task);
    return p;
}

static bool is_linked(const struct account *a)
{
    return a->links.import_count + a->links.export_count != 0;
}

/* Returns whether the stream is a bucket that a client of another, linked account may write. */
static bool may_be_imported(const struct js_stream *js, const struct account *writer)
{
    return js->stream != NULL && key_owner_applies(js->stream) && js->account != writer &&
           is_linked(js->account);
}

void withdrawal_look(struct withdrawals *w, struct account *account)
{
    (void)next_pass(w, account);
    if (!is_linked(account)) return;
    LIST_FOREACH (const struct js_stream, js, &w->engine->streams, node) {
        if (may_be_imported(js, account)) (void)next_pass(w, js->account);
    }
}

static void add_closed(struct withdrawal_pass *p, uint64_t key, struct front_request *request)
{
    bool waits = waits_for_disk(p->all);
    if (waits && p->closed.count >= FULL_DISK_CLOSED_MAX) return;
    if (map_get_u64(&p->closed, key) == NULL) map_put_u64(&p->closed, key, p);
    if (request == NULL || waits) return;
    ARRAY_ROOM(p->requests, p->request_max, p->request_count + 1, 8);
    p->requests[p->request_count++] = front_request_ref(request);
}

void withdrawal_closed(struct withdrawals *w,
                       struct account *account,
                       uint64_t process,
                       uint64_t client,
                       struct front_request *request)
{
    add_closed(next_pass(w, account), client_key(process, client), request);
    if (!is_linked(account)) return;
    LIST_FOREACH (const struct js_stream, js, &w->engine->streams, node) {
        if (may_be_imported(js, account))
            add_closed(next_pass(w, js->account), client_key(process, client), request);
    }
}

void withdrawal_start(struct withdrawals *w)
{
    list_init(&w->all);
    list_init(&w->changes);
    scheduler_task_init(w->engine->o.env, &w->task, step);
}

void withdrawal_stop(struct withdrawals *w)
{
    LIST_FOREACH_SAFE (struct withdrawal_pass, p, &w->all, node) {
        pass_end(p);
    }
    LIST_DRAIN (struct withdrawal_change, c, &w->changes, node) {
        c->all = NULL;
    }
    scheduler_task_close(&w->task);
    map_free(&w->waiting);
    map_free(&w->running);
}
