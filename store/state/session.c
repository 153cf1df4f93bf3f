/* session.c - see session.h.
 *
 *   row      'f' u64 id: text16 account, u64 epoch, u64 node, i64 active, text32 results;
 *            level 6, if it names a front: text16 front, text16 host, u64 place;
 *            level 7, if it lists consumers: those three in any case, u32 count, u32 ids
 *   result   a text32 with kept_fields
 *
 * Results are kept in the order of the log, which is nearly that of their numbers, and are dropped
 * from the front. */
#include "store/state/session.h"

#include <stdlib.h>

#include "store/base/array.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/state/command/command.h"
#include "store/state/common/row_access.h"

enum result_flag {
    RESULT_DUPLICATE = 1,
    RESULT_CREATED = 2,
    RESULT_DEFERRED = 4,
    RESULT_REMOVING = 8, /* A rollup was not complete. */
    RESULT_STREAM = 16,  /* apply_result.stream was set. */
};

/* A result as it is kept. */
struct kept {
    struct session_result of;
    uint8_t flags; /* enum result_flag */
    uint32_t consumer;
    struct text detail; /* With its NUL. */
};

/* clang-format off */
static const struct wire_field *const kept_fields = WIRE_LIST(
    WIRE(VARINT, kept, of.number), WIRE(VARINT, kept, of.span), WIRE(U8, kept, of.type), WIRE(U8, kept, flags),
    WIRE(VARINT, kept, of.result.error), WIRE(VARINT, kept, of.result.seq), WIRE(VARINT, kept, of.result.count),
    WIRE(VARINT, kept, of.stream), WIRE(VARINT, kept, consumer), WIRE(VARINT, kept, of.result.rest.from),
    WIRE(VARINT, kept, of.result.rest.below), WIRE(VARINT, kept, of.result.rest.left), WIRE(VARINT, kept, of.result.rest.keep),
    WIRE(TEXT16, kept, of.stream_name), WIRE(TEXT16, kept, detail), WIRE(TEXT32, kept, of.result.val));
/* clang-format on */

static struct text account_name(const void *account)
{
    return ((const struct session_account *)account)->name;
}

static int64_t age_now(const struct state *s)
{
    return age_clock_of(&s->age, s->now_ns);
}

static struct session *session_new(struct state *s, uint64_t id, struct text name)
{
    struct session_account *account = map_get(&s->sessions.accounts, name);
    if (account == NULL) {
        account = check_alloc(sizeof *account + name.bytes);
        char *at = (char *)(account + 1);
        account->name = text_copy_to(&at, name);
        map_put(&s->sessions.accounts, account);
    }
    struct session *session = check_alloc(sizeof *session);
    session->id = id;
    session->account = account;
    account->session_count++;
    map_put_u64(&s->sessions.by_id, id, session);
    return session;
}

static void name_front(struct session *session, struct text front, struct text host, uint64_t place)
{
    free(session->front);
    free(session->host);
    session->front = front.bytes == 0 ? NULL : text_dup(front);
    session->host = front.bytes == 0 ? NULL : text_dup(host);
    session->place = place;
}

static void session_free(struct state *s, struct session *session)
{
    struct session_account *account = session->account;
    CHECK(account->session_count != 0 && account->result_bytes >= session_results(session).bytes);
    account->result_bytes -= session_results(session).bytes;
    if (--account->session_count == 0) free(map_take(&s->sessions.accounts, account->name));
    (void)map_take_u64(&s->sessions.by_id, session->id);
    rows_charge(s, &session->charged, 0);
    list_remove(&session->by_age);
    list_remove(&session->dirty);
    writer_free(&session->results);
    free(session->front);
    free(session->host);
    free(session->consumers);
    free(session);
}

static void mark_dirty(struct state *s, struct session *session)
{
    if (!list_linked(&session->dirty)) list_push_back(&s->sessions.dirty, &session->dirty);
}

/* ---- consumers ---- */

/* Sets *at to the place of the id in the list. Returns false if the list lacks it. */
static bool find_consumer(const struct session *session, uint32_t id, size_t *at)
{
    size_t first = 0, end = session->consumer_count;
    ARRAY_SEARCH(first, end, middle, session->consumers[middle] < id);
    *at = first;
    return first < session->consumer_count && session->consumers[first] == id;
}

bool session_may_list(const struct consumer *c)
{
    return !c->local && (c->config.inactive_threshold_ns > 0 || c->config.durable_name.bytes == 0);
}

bool session_may_add(const struct state *s, const struct session *session, const struct consumer *c)
{
    return s->level >= LEVEL_FRONT_INTEREST && session_may_list(c) &&
           session->consumer_count < LIMIT_SESSION_CONSUMERS &&
           !find_consumer(session, c->id, &(size_t){0});
}

bool session_any_lists(const struct state *s, uint32_t consumer)
{
    LIST_FOREACH (const struct session, session, &s->sessions.by_age, by_age) {
        if (find_consumer(session, consumer, &(size_t){0})) return true;
    }
    return false;
}

static void add_consumer(struct state *s, struct session *session, const struct consumer *c)
{
    size_t at = 0;
    if (c == NULL || !session_may_add(s, session, c)) return;
    (void)find_consumer(session, c->id, &at);
    ARRAY_ROOM(session->consumers, session->consumer_max, session->consumer_count + 1, 8);
    uint32_t *place = session->consumers + at;
    memmove(place + 1, place, (session->consumer_count++ - at) * sizeof *place);
    *place = c->id;
    mark_dirty(s, session);
}

void session_apply_uses(struct apply *a, struct command_session_uses *c)
{
    struct session *session = map_get_u64(&a->state->sessions.by_id, c->id);
    size_t at = 0;
    if (session == NULL || session->epoch != c->epoch) return;
    if (c->uses) {
        add_consumer(a->state, session, state_consumer_by_id(a->state, c->consumer));
    } else if (find_consumer(session, c->consumer, &at)) {
        uint32_t *place = session->consumers + at;
        memmove(place, place + 1, (--session->consumer_count - at) * sizeof *place);
        mark_dirty(a->state, session);
    }
    a->result.count = session->consumer_count;
}

/* ---- results ---- */

const struct sessions *session_all(const struct state *s)
{
    return &s->sessions;
}

struct text session_results(const struct session *session)
{
    if (session->results.bytes == 0) return TEXT("");
    return (struct text){(const char *)session->results.base + session->dropped,
                         session->results.bytes - session->dropped};
}

/* Looks up the objects that a result names. They may have been deleted since. */
static void resolve(struct state *s, struct session_result *out, uint8_t flags, uint32_t consumer)
{
    struct apply_result *r = &out->result;
    struct stream *stream = state_stream_by_id(s, out->stream);
    r->duplicate = (flags & RESULT_DUPLICATE) != 0;
    r->created = (flags & RESULT_CREATED) != 0;
    r->deferred = (flags & RESULT_DEFERRED) != 0;
    /* Each replica numbers its removals by itself, so the result waits for all that it has. */
    if ((flags & RESULT_REMOVING) != 0 && stream != NULL && bulk_removing(stream))
        r->removal = stream->apply->bulk.recorded;
    if (r->error != JS_OK) return;
    r->stream = (flags & RESULT_STREAM) != 0 ? stream : NULL;
    r->consumer = state_consumer_by_id(s, consumer);
    if ((flags & RESULT_STREAM) != 0 && stream == NULL) r->error = JS_STREAM_NOT_FOUND;
    if (consumer != 0 && r->consumer == NULL) r->error = JS_CONSUMER_NOT_FOUND;
}

bool session_next_result(struct state *s, struct reader *results, struct session_result *out)
{
    if (reader_left(results) == 0) return false;
    struct reader r = reader_sub(results, reader_u32(results));
    struct kept k = {0};
    wire_get(&r, kept_fields, &k);
    *out = k.of;
    out->result.detail = k.detail.at;
    results->bad |= r.bad || k.detail.bytes == 0 || k.detail.at[k.detail.bytes - 1] != '\0';
    if (!results->bad) resolve(s, out, k.flags, k.consumer);
    return !results->bad;
}

static uint8_t result_flags(const struct apply_result *r)
{
    return (r->duplicate ? RESULT_DUPLICATE : 0) | (r->created ? RESULT_CREATED : 0) |
           (r->deferred ? RESULT_DEFERRED : 0) | (r->removal != 0 ? RESULT_REMOVING : 0) |
           (r->stream != NULL ? RESULT_STREAM : 0);
}

void session_keep_result(struct session *session, const struct command_tag *tag, struct apply *a)
{
    const struct apply_result *r = &a->result;
    const struct stream *stream = state_stream_by_id(a->state, a->stream);
    if (a->type == COMMAND_CONSUMER_CREATE && session->front != NULL)
        add_consumer(a->state, session, r->consumer);
    /* The engine publishes such a message again, to the stream that has its subject now. */
    if (tag->span == 0 || (a->type == COMMAND_PUBLISH && stream == NULL)) return;
    bool names_consumer = r->consumer != NULL && a->type != COMMAND_ACK;
    struct kept k = {
        .of = {.number = tag->number, .span = tag->span, .type = a->type, .result = *r},
        .flags = result_flags(r),
        .consumer = names_consumer ? r->consumer->id : 0,
        .detail = {r->detail, strlen(r->detail) + 1}};
    k.of.stream = r->stream != NULL ? r->stream->id : a->stream;
    if (stream != NULL) k.of.stream_name = stream->config.name;
    struct writer *w = &session->results;
    size_t at = writer_open32(w);
    wire_put(w, kept_fields, &k);
    writer_close32(w, at);
    session->account->result_bytes += w->bytes - at;
}

/* Drops the first results while the front has confirmed all of their requests. */
static void drop_confirmed(struct session *session, uint64_t floor)
{
    struct writer *w = &session->results;
    while (session->dropped < w->bytes) {
        struct reader r = reader_of(w->base + session->dropped, w->bytes - session->dropped);
        size_t bytes = sizeof(uint32_t) + reader_u32(&r);
        uint64_t number = reader_varint(&r);
        if (number + reader_varint(&r) - 1 > floor) break;
        CHECK(!r.bad && bytes <= w->bytes - session->dropped);
        CHECK(bytes <= session->account->result_bytes);
        session->dropped += bytes;
        session->account->result_bytes -= bytes;
    }
    if (session->dropped == 0 || session->dropped < w->bytes / 2) return;
    w->bytes -= session->dropped;
    memmove(w->base, w->base + session->dropped, w->bytes);
    session->dropped = 0;
    if (w->bytes == 0 && w->bytes_max > LIMIT_SESSION_OWN_BYTES) writer_free(w);
}

/* ---- commands ---- */

static void renew(struct state *s, struct session *session, uint64_t floor)
{
    drop_confirmed(session, floor);
    session->active_ns = age_now(s);
    list_remove(&session->by_age);
    list_push_back(&s->sessions.by_age, &session->by_age);
    mark_dirty(s, session);
}

/* A front that is still alive gets its name back with its next renewal. */
static void replace_fronts(struct state *s, const struct command_session *c)
{
    LIST_FOREACH (struct session, old, &s->sessions.by_age, by_age) {
        if (old->front == NULL || !text_equal(old->account->name, c->account)) continue;
        if (old->place != c->place && !text_equal(text_of(old->front), c->front)) continue;
        name_front(old, TEXT(""), TEXT(""), 0);
        mark_dirty(s, old);
    }
}

static enum session_outcome open_epoch(struct state *s, const struct command_session *c)
{
    struct session *session = map_get_u64(&s->sessions.by_id, c->id);
    if (session == NULL) {
        const struct session_account *account = map_get(&s->sessions.accounts, c->account);
        if (c->known != 0) return SESSION_EXPIRED;
        if (account != NULL && account->session_count >= LIMIT_SESSIONS) return SESSION_TOO_MANY;
        if (c->front.bytes != 0) replace_fronts(s, c);
        session = session_new(s, c->id, c->account);
    }
    /* A delayed first command may have created the session again after it expired. */
    if (!text_equal(session->account->name, c->account) || session->epoch < c->known)
        return SESSION_EXPIRED;
    bool current = c->epoch == session->epoch && c->node == session->node;
    if (c->epoch <= session->epoch && !current) return SESSION_SUPERSEDED;
    CHECK(c->epoch >= session->epoch); /* A node that the front has left stays fenced. */
    session->epoch = c->epoch;
    session->node = c->node;
    name_front(session, c->front, c->host, c->place);
    if (c->front.bytes == 0) session->consumer_count = 0; /* A goodbye. */
    renew(s, session, c->floor);
    if (!current) WATCH(s, epoch_ended, c->id, c->epoch - 1);
    return SESSION_OPENED;
}

void session_apply(struct apply *a, struct command_session *c)
{
    a->result.count = c->epoch == 0 ? SESSION_SUPERSEDED : open_epoch(a->state, c);
}

struct session *session_admit(struct state *s, const struct command_tag *tag)
{
    struct session *session = map_get_u64(&s->sessions.by_id, tag->session);
    if (session != NULL && tag->epoch < session->epoch && BUG(FRONT_OLD_EPOCH)) return session;
    if (session != NULL && tag->epoch == session->epoch && session->node != 0) {
        renew(s, session, tag->floor);
        bool shares = session->account->result_bytes <= LIMIT_SESSION_SHARED_BYTES;
        if (session_results(session).bytes <=
            (shares ? LIMIT_SESSION_BYTES : LIMIT_SESSION_OWN_BYTES))
            return session;
        /* Ending the epoch keeps the order. The front confirms its results when it returns. */
        session->node = 0;
    }
    WATCH(s, epoch_ended, tag->session, tag->epoch);
    return NULL;
}

static bool has_expired(const struct session *session, int64_t age_ns)
{
    return age_ns - session->active_ns > LIMIT_SESSION_IDLE_S * (int64_t)NS_PER_S;
}

bool session_any_is_due(const struct state *s, int64_t entry_ns)
{
    int64_t age_ns = age_clock_of(&s->age, entry_ns);
    struct list_node *first = list_first(&s->sessions.by_age);
    return parked_answers_are_due(s, age_ns) ||
           (first != NULL && has_expired(CONTAINER_OF(first, struct session, by_age), age_ns));
}

void session_expire(struct state *s)
{
    for (struct list_node *n; (n = list_first(&s->sessions.by_age)) != NULL;) {
        struct session *session = CONTAINER_OF(n, struct session, by_age);
        if (!has_expired(session, age_now(s))) return;
        WATCH(s, epoch_ended, session->id, session->epoch);
        rows_delete(s, row_key_id('f', session->id, 8));
        session_free(s, session);
    }
}

/* ---- rows ---- */

void session_save(struct state *s)
{
    struct writer w = {0};
    LIST_DRAIN (struct session, session, &s->sessions.dirty, dirty) {
        struct key key = row_key_id('f', session->id, 8);
        w.bytes = 0;
        writer_u8(&w, ROW_FORMAT);
        writer_text16(&w, session->account->name);
        writer_u64(&w, session->epoch);
        writer_u64(&w, session->node);
        writer_i64(&w, session->active_ns);
        writer_text32(&w, session_results(session));
        size_t unnamed = w.bytes;
        if (session->front != NULL || session->consumer_count != 0) {
            writer_text16(&w, text_of(session->front != NULL ? session->front : ""));
            writer_text16(&w, text_of(session->host != NULL ? session->host : ""));
            writer_u64(&w, session->place);
        }
        if (session->consumer_count != 0) writer_u32(&w, (uint32_t)session->consumer_count);
        for (size_t i = 0; i < session->consumer_count; i++)
            writer_u32(&w, session->consumers[i]);
        store_put(s->store, key_text(&key), writer_all(&w));
        rows_charge(s, &session->charged,
                    sizeof *session + session->results.bytes_max + w.bytes - unnamed);
    }
    writer_free(&w);
}

static void load_consumers(struct session *session, struct reader *value)
{
    size_t count = reader_u32(value);
    value->bad |= count > LIMIT_SESSION_CONSUMERS;
    if (value->bad) return;
    ARRAY_ROOM(session->consumers, session->consumer_max, count, 8);
    while (session->consumer_count < count)
        session->consumers[session->consumer_count++] = reader_u32(value);
}

int session_load(struct state *s, struct text key, struct reader *value)
{
    struct session *session = session_new(s, key_number(key, 1, 8), reader_text16(value));
    session->epoch = reader_u64(value);
    session->node = reader_u64(value);
    session->active_ns = reader_i64(value);
    struct text results = reader_text32(value);
    writer_put(&session->results, results.at, results.bytes);
    session->account->result_bytes += results.bytes;
    if (reader_left(value) != 0) {
        struct text front = reader_text16(value);
        struct text host = reader_text16(value);
        name_front(session, front, host, reader_u64(value));
    }
    if (reader_left(value) != 0) load_consumers(session, value);
    struct list_node *later = &s->sessions.by_age.head;
    while (later->prev != &s->sessions.by_age.head &&
           CONTAINER_OF(later->prev, struct session, by_age)->active_ns > session->active_ns)
        later = later->prev;
    list_insert_before(later, &session->by_age);
    struct reader r = reader_of(results.at, results.bytes);
    for (struct session_result each; session_next_result(s, &r, &each);)
        continue;
    return r.bad ? E_CORRUPT : 0;
}

void session_init(struct state *s)
{
    map_init(&s->sessions.accounts, 0, account_name);
    list_init(&s->sessions.by_age);
    list_init(&s->sessions.dirty);
}

void session_free_all(struct state *s)
{
    for (struct list_node *n; (n = list_first(&s->sessions.by_age)) != NULL;)
        session_free(s, CONTAINER_OF(n, struct session, by_age));
    map_free(&s->sessions.by_id);
    map_free(&s->sessions.accounts);
}
