/* entry.c - the bytes of commands. See entry.h and command.h.
 *
 * The table has the fields that follow a command's u32 length and u8 type. Before the type may come
 * COMMAND_LEVELED and a u8 level. Some commands continue after the fields of the table:
 *
 *   deliver, ahead, next  list fresh, list again; level 5: u64 expected token, u64 token, list passed
 *   ack                   list; level 3, for ACK_UNSENT and (level 6) ACK_QUEUED and
 *                         ACK_LOST: varint cseq
 *   atomic, run           `count` whole publishes
 *   fire                  `count` schedule items
 *   survey                `count` filters, each a text16
 *
 * A list has varints: count, bytes, the first sequence, then distances of at least 1.
 *
 * A publish is coded by hand, for speed: varint stream, varint flags, text16 subject, the fields
 * that the flags name, varints of the header's and the body's bytes, header, body. */
#include "store/state/command/entry.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/state/command/command.h"
#include "store/state/command/level.h"

#define COMMAND_HEAD_BYTES 7 /* u32 length, u8 type; more when it needs a level */
#define SURVEY_HEAD_BYTES 15 /* The command's length, level and type, the stream and the count. */
#define VARINT_BYTES_MAX 10

/* clang-format off */
#define F(kind, member) {WIRE_##kind, offsetof(struct command, member) - offsetof(struct command, publish), sizeof((struct command *)NULL)->member}
#define LIMITS(of) F(U64, of.limits.max_memory), F(U64, of.limits.max_storage), F(U64, of.limits.max_streams), \
                   F(U64, of.limits.max_consumers), F(U64, of.limits.memory_max_stream_bytes), F(U64, of.limits.storage_max_stream_bytes), \
                   F(U64, of.limits.max_ack_pending), F(BOOL, of.limits.max_bytes_required)
#define ATOMIC    WIRE_LIST(F(VARINT, atomic.stream), F(VARINT, atomic.count))
#define STREAM    WIRE_LIST(F(TEXT16, stream.account), F(BOOL, stream.pedantic), F(TEXT32, stream.config))
#define DELIVER   WIRE_LIST(F(VARINT, deliver.stream), F(VARINT, deliver.consumer), F(U64, deliver.target), F(U64, deliver.request), \
                            F(VARINT, deliver.expect_delivered), F(VARINT, deliver.skip_to))

static const struct format {
    const struct wire_field *fields;
    const struct wire_field *more; /* Fields that were added later. They are left out if the first is zero. */
    uint8_t more_level;            /* The level that a command with those needs. */
} formats[COMMAND_TYPES] = {
    [COMMAND_ATOMIC]          = {ATOMIC},
    [COMMAND_RUN]             = {ATOMIC},
    [COMMAND_FIRE]            = {WIRE_LIST(F(VARINT, fire.stream), F(VARINT, fire.count))},
    [COMMAND_COPY]            = {WIRE_LIST(F(VARINT, copy.stream), F(VARINT, copy.source), F(VARINT, copy.max)),
                                 WIRE_LIST(F(VARINT, copy.origin)), LEVEL_EXTERNAL},
    [COMMAND_COPY_REMOTE]     = {WIRE_LIST(F(U32, copy_remote.stream), F(U32, copy_remote.source), F(U64, copy_remote.identity),
                                           F(U32, copy_remote.after.origin), F(U64, copy_remote.after.seq), F(U32, copy_remote.origin),
                                           F(U64, copy_remote.start), F(FLAG, copy_remote.only_copy), F(REST, copy_remote.messages))},
    [COMMAND_EXPIRE]          = {WIRE_LIST(F(VARINT, expire.stream), F(VARINT, expire.max)),
                                 WIRE_LIST(F(U64, expire.horizon_ns), F(VARINT, expire.horizon_seq)), LEVEL_PAGED},
    [COMMAND_STREAM_CREATE]   = {STREAM},
    [COMMAND_STREAM_UPDATE]   = {STREAM},
    [COMMAND_STREAM_DELETE]   = {WIRE_LIST(F(VARINT, stream_delete.stream))},
    [COMMAND_STREAM_PURGE]    = {WIRE_LIST(F(VARINT, purge.stream), F(TEXT16, purge.filter), F(VARINT, purge.below), F(VARINT, purge.keep))},
    [COMMAND_PURGE_ON]        = {WIRE_LIST(F(VARINT, purge.stream), F(TEXT16, purge.filter), F(VARINT, purge.below), F(VARINT, purge.from),
                                           F(VARINT, purge.left)),
                                 WIRE_LIST(F(VARINT, purge.keep)), LEVEL_PURGE_BOUND},
    [COMMAND_MSG_DELETE]      = {WIRE_LIST(F(VARINT, msg_delete.stream), F(VARINT, msg_delete.seq), F(BOOL, msg_delete.erase)),
                                 WIRE_LIST(F(TEXT16, msg_delete.redrive)), LEVEL_DEAD_LETTERS},
    [COMMAND_RESTORE]         = {WIRE_LIST(F(U8, restore.step), F(VARINT, restore.stream), F(TEXT16, restore.account),
                                           F(TEXT32, restore.config), F(TEXT32, restore.records)),
                                 WIRE_LIST(F(U8, restore.flags))},
    [COMMAND_UNDO]            = {WIRE_LIST(F(VARINT, restore.stream), F(TEXT32, restore.records))},
    [COMMAND_BACKUP_NOTE]     = {WIRE_LIST(F(VARINT, backup_note.archived), F(U64, backup_note.time_ns))},
    [COMMAND_CONSUMER_CREATE] = {WIRE_LIST(F(VARINT, consumer.stream), F(U8, consumer.action), F(BOOL, consumer.deliver_interest),
                                           F(VARINT, consumer.seen), F(TEXT32, consumer.config))},
    [COMMAND_CONSUMER_DELETE] = {WIRE_LIST(F(VARINT, consumer_delete.stream), F(VARINT, consumer_delete.consumer))},
    [COMMAND_CONSUMER_PAUSE]  = {WIRE_LIST(F(VARINT, pause.stream), F(VARINT, pause.consumer), F(U64, pause.until_ns))},
    [COMMAND_CONSUMER_RESET]  = {WIRE_LIST(F(VARINT, reset.stream), F(VARINT, reset.consumer), F(VARINT, reset.seq))},
    [COMMAND_DELIVER]         = {DELIVER},
    [COMMAND_DELIVER_AHEAD]   = {DELIVER},
    [COMMAND_DELIVER_NEXT]    = {DELIVER},
    [COMMAND_ACK]             = {WIRE_LIST(F(VARINT, ack.stream), F(VARINT, ack.consumer), F(U8, ack.kind), F(U64, ack.delay_ns),
                                           F(TEXT16, ack.reason))},
    [COMMAND_ACCOUNT_LIMITS]  = {WIRE_LIST(F(TEXT16, account_limits.account), LIMITS(account_limits))},
    [COMMAND_ACCOUNT_JWT]     = {WIRE_LIST(F(TEXT16, account_jwt.account), F(TEXT32, account_jwt.token), F(U64, account_jwt.issued_s),
                                           F(FLAG, account_jwt.only_newer), LIMITS(account_jwt)),
                                 WIRE_LIST(F(BOOL, account_jwt.restored)), LEVEL_RESTORE_DELETION},
    [COMMAND_SERVER_LIMITS]   = {WIRE_LIST(F(U64, server_limits.memory_bytes), F(U64, server_limits.file_bytes))},
    [COMMAND_POLICIES]        = {WIRE_LIST(F(U64, policies.node), F(TEXT16, policies.members), F(TEXT32, policies.rules))},
    [COMMAND_SUSPEND]         = {WIRE_LIST(F(VARINT, suspend.stream), F(VARINT, suspend.consumer), F(U8, suspend.kind), F(VARINT, suspend.resumes))},
    [COMMAND_LEVEL]           = {WIRE_LIST(F(VARINT, level.level))},
    [COMMAND_SESSION]         = {WIRE_LIST(F(U64, session.id), F(VARINT, session.epoch), F(VARINT, session.known), F(VARINT, session.floor),
                                           F(U64, session.node), F(TEXT16, session.account)),
                                 WIRE_LIST(F(TEXT16, session.front), F(TEXT16, session.host), F(U64, session.place)), LEVEL_FRONT_NAMES},
    [COMMAND_SESSION_USES]    = {WIRE_LIST(F(U64, session_uses.id), F(VARINT, session_uses.epoch), F(VARINT, session_uses.consumer),
                                           F(BOOL, session_uses.uses))},
    [COMMAND_ANSWER_PARK]     = {WIRE_LIST(F(TEXT16, answer_park.account), F(TEXT16, answer_park.subject), F(TEXT32, answer_park.header),
                                           F(TEXT32, answer_park.body))},
    [COMMAND_ANSWER_TAKE]     = {WIRE_LIST(F(U64, answer_take.id))},
    [COMMAND_REPLY]           = {WIRE_LIST(F(TEXT16, reply.account), F(TEXT16, reply.to), F(TEXT16, reply.about), F(VARINT, reply.answered))},
    [COMMAND_SURVEY]          = {WIRE_LIST(F(U32, survey.stream), F(U32, survey.count))},
};

static const struct wire_field *const schedule_fields = WIRE_LIST(
    WIRE(VARINT, schedule_item, seq), WIRE(U64, schedule_item, due_ns), WIRE(U64, schedule_item, next_ns), WIRE(BOOL, schedule_item, move));
/* clang-format on */

const struct wire_field *entry_fields(enum command_type type)
{
    return formats[type].fields;
}

/* ---- encoding ---- */

/* Writes a command as far as the table has it. The caller passes the result to writer_close32. */
static size_t begin(struct writer *w, enum command_type type, uint8_t level, const void *c)
{
    const struct format *f = &formats[type];
    bool more = f->more != NULL && !wire_is_zero(f->more, c);
    size_t at = writer_open32(w);
    if (more && level < f->more_level) level = f->more_level;
    if (level < level_build.commands[type]) level = level_build.commands[type];
    if (level > LEVEL_FIRST) {
        writer_u8(w, COMMAND_LEVELED);
        writer_u8(w, level);
    }
    writer_u8(w, (uint8_t)type);
    if (f->fields != NULL) wire_put(w, f->fields, c);
    if (more) wire_put(w, f->more, c);
    return at;
}

void entry_put_fields(struct writer *w, enum command_type type, uint8_t level, const void *c)
{
    writer_close32(w, begin(w, type, level, c));
}

size_t entry_publish_bytes(const struct command_publish *c)
{
    return COMMAND_HEAD_BYTES + 6 * VARINT_BYTES_MAX + sizeof c->ttl_ns + sizeof c->due_ns +
           6 * sizeof(uint16_t) + c->subject.bytes + c->msg_id.bytes + c->expect_msg_id.bytes +
           c->expect_subject.bytes + c->incr.bytes + c->scheduler.bytes + c->header.bytes +
           c->body.bytes;
}

void entry_put_publish(struct writer *w, const struct command_publish *c)
{
    uint8_t level = (c->flags & PUBLISH_WITHDRAWAL) != 0 ? LEVEL_WITHDRAWALS : LEVEL_FIRST;
    size_t at = begin(w, COMMAND_PUBLISH, level, c);
    writer_varint(w, c->stream);
    writer_varint(w, c->flags);
    writer_text16(w, c->subject);
    if (c->flags & PUBLISH_MSG_ID) writer_text16(w, c->msg_id);
    if (c->flags & PUBLISH_EXPECT_MSG_ID) writer_text16(w, c->expect_msg_id);
    if (c->flags & PUBLISH_EXPECT_SEQ) writer_varint(w, c->expect_seq);
    if (c->flags & PUBLISH_EXPECT_SUBJECT_SEQ) {
        writer_varint(w, c->expect_subject_seq);
        writer_text16(w, c->expect_subject);
    }
    if (c->flags & PUBLISH_TTL) writer_i64(w, c->ttl_ns);
    if (c->flags & PUBLISH_INCR) writer_text16(w, c->incr);
    if (c->flags & PUBLISH_SCHEDULE) writer_i64(w, c->due_ns);
    if (c->flags & PUBLISH_UNSCHEDULE) writer_text16(w, c->scheduler);
    writer_varint(w, c->header.bytes);
    writer_varint(w, c->body.bytes);
    writer_put(w, c->header.at, c->header.bytes);
    writer_put(w, c->body.at, c->body.bytes);
    writer_close32(w, at);
}

void entry_put_atomic(struct writer *w, const struct command_atomic *c)
{
    size_t at = begin(w, c->run ? COMMAND_RUN : COMMAND_ATOMIC, LEVEL_FIRST, c);
    writer_put(w, c->members.at, reader_left(&c->members));
    writer_close32(w, at);
}

void entry_put_stream(struct writer *w, enum command_type type, const struct command_stream *c)
{
    CHECK(type == COMMAND_STREAM_CREATE || type == COMMAND_STREAM_UPDATE);
    entry_put_fields(w, type, c->level, c);
}

void entry_put_purge(struct writer *w, const struct command_purge *c)
{
    entry_put_fields(w, c->from != 0 ? COMMAND_PURGE_ON : COMMAND_STREAM_PURGE, LEVEL_FIRST, c);
}

void entry_put_consumer(struct writer *w, const struct command_consumer *c)
{
    entry_put_fields(w, COMMAND_CONSUMER_CREATE, c->level, c);
}

static size_t varint_bytes(uint64_t v)
{
    size_t bytes = 1;
    for (; v >= 0x80; v >>= 7)
        bytes++;
    return bytes;
}

static void put_seqs(struct writer *w, const stream_seq *seqs, uint32_t count)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        CHECK(seqs[i] > (i == 0 ? 0 : seqs[i - 1]));
        bytes += varint_bytes(seqs[i] - (i == 0 ? 0 : seqs[i - 1]));
    }
    writer_varint(w, count);
    writer_varint(w, bytes);
    for (uint32_t i = 0; i < count; i++)
        writer_varint(w, seqs[i] - (i == 0 ? 0 : seqs[i - 1]));
}

void entry_put_deliver(struct writer *w,
                       const struct command_deliver *c,
                       const stream_seq *fresh,
                       const stream_seq *again)
{
    enum command_type type = COMMAND_DELIVER;
    if (c->next) type = COMMAND_DELIVER_NEXT;
    if (c->ahead) type = COMMAND_DELIVER_AHEAD;
    uint8_t level = c->token != 0 ? LEVEL_KEY_ORDER : LEVEL_FIRST;
    size_t at = begin(w, type, c->holder != 0 ? LEVEL_HOLDERS : level, c);
    put_seqs(w, fresh, c->fresh_count);
    put_seqs(w, again, c->again_count);
    if (c->token != 0) {
        writer_u64(w, c->expect_token);
        writer_u64(w, c->token);
        put_seqs(w, c->passed_seqs, c->passed_count);
    }
    if (c->holder != 0) writer_u64(w, c->holder);
    writer_close32(w, at);
}

void entry_put_ack(struct writer *w, const struct command_ack *c, const stream_seq *seqs)
{
    uint8_t level = c->kind == ACK_UNSENT ? LEVEL_UNSENT : LEVEL_FIRST;
    if (c->kind == ACK_QUEUED) level = LEVEL_POLICIES;
    if (c->kind == ACK_LOST) level = LEVEL_LOSS;
    size_t at = begin(w, COMMAND_ACK, c->kind == ACK_DEAD ? LEVEL_DEAD_LETTERS : level, c);
    put_seqs(w, seqs, c->seq_count);
    if (c->kind == ACK_UNSENT || c->kind >= ACK_QUEUED) writer_varint(w, c->cseq);
    writer_close32(w, at);
}

void entry_put_fire(struct writer *w,
                    uint32_t stream,
                    const struct schedule_item *items,
                    uint32_t count)
{
    struct command_fire c = {.stream = stream, .count = count};
    size_t at = begin(w, COMMAND_FIRE, LEVEL_FIRST, &c);
    for (uint32_t i = 0; i < count; i++)
        wire_put(w, schedule_fields, &items[i]);
    writer_close32(w, at);
}

void entry_put_restore(struct writer *w, const struct command_restore *c)
{
    entry_put_fields(w, COMMAND_RESTORE, c->level, c);
}

void entry_put_limits(struct writer *w, const struct account_limits *l)
{
    const struct wire_field *after_name = entry_fields(COMMAND_ACCOUNT_LIMITS) + 1;
    wire_put(w, after_name, &(struct command_account_limits){.limits = *l});
}

size_t entry_survey_bytes(const struct command_survey *c)
{
    size_t bytes = SURVEY_HEAD_BYTES;
    for (size_t i = 0; i < c->count; i++)
        bytes += sizeof(uint16_t) + c->filters[i].bytes;
    return bytes;
}

void entry_put_survey(struct writer *w, const struct command_survey *c)
{
    size_t at = begin(w, COMMAND_SURVEY, LEVEL_FIRST, c);
    for (size_t i = 0; i < c->count; i++)
        writer_text16(w, c->filters[i]);
    writer_close32(w, at);
}

/* The stream comes first in each, a varint that keeps its length. A batch's members must name the
 * same as the batch. */
static void void_publish(struct reader fields)
{
    uint8_t type = reader_u8(&fields);
    if (type == COMMAND_LEVELED) {
        (void)reader_u8(&fields);
        type = reader_u8(&fields);
    }
    bool many = type == COMMAND_ATOMIC || type == COMMAND_RUN;
    if (type != COMMAND_PUBLISH && !many) return;
    uint8_t *stream = (uint8_t *)(uintptr_t)fields.at;
    (void)reader_varint(&fields);
    for (; stream + 1 < fields.at; stream++)
        *stream = 0x80;
    *stream = 0;
    if (!many) return;
    (void)reader_varint(&fields); /* count */
    entry_void_publishes((uint8_t *)(uintptr_t)fields.at, reader_left(&fields));
}

void entry_void_publishes(uint8_t *commands, size_t bytes)
{
    struct reader r = reader_of(commands, bytes);
    while (reader_left(&r) > 0) {
        uint32_t command_bytes = reader_u32(&r);
        void_publish(reader_sub(&r, command_bytes));
        CHECK(!r.bad); /* we wrote them */
    }
}

/* ---- decoding ---- */

static uint32_t get_u32(struct reader *r)
{
    uint64_t value = reader_varint(r);
    if (value > UINT32_MAX) r->bad = true;
    return (uint32_t)value;
}

/* A field too many is as wrong as one too few: both ends must agree on the format. */
static int finished(const struct reader *r)
{
    return r->bad || r->at != r->end ? E_MALFORMED : 0;
}

static void get_expectations(struct reader *r, struct command_publish *out)
{
    if (out->flags & PUBLISH_MSG_ID) out->msg_id = reader_text16(r);
    if (out->flags & PUBLISH_EXPECT_MSG_ID) out->expect_msg_id = reader_text16(r);
    if (out->flags & PUBLISH_EXPECT_SEQ) out->expect_seq = reader_varint(r);
    if (out->flags & PUBLISH_EXPECT_SUBJECT_SEQ) {
        out->expect_subject_seq = reader_varint(r);
        out->expect_subject = reader_text16(r);
    }
    if (out->flags & PUBLISH_TTL) out->ttl_ns = reader_i64(r);
    if (out->flags & PUBLISH_INCR) out->incr = reader_text16(r);
    if (out->flags & PUBLISH_SCHEDULE) out->due_ns = reader_i64(r);
    if (out->flags & PUBLISH_UNSCHEDULE) out->scheduler = reader_text16(r);
}

int entry_get_publish(struct reader r, struct command_publish *out)
{
    *out = (struct command_publish){.stream = get_u32(&r)};
    out->flags = get_u32(&r);
    out->subject = reader_text16(&r);
    if (out->flags & ~(uint32_t)PUBLISH_FLAGS) r.bad = true;
    if (out->flags != 0) get_expectations(&r, out);
    uint64_t header_bytes = reader_varint(&r), body_bytes = reader_varint(&r);
    out->header = reader_text(&r, header_bytes);
    out->body = reader_text(&r, body_bytes);
    if (out->subject.bytes == 0) r.bad = true;
    return finished(&r);
}

int entry_get_atomic(struct reader r, struct command_atomic *out)
{
    *out = (struct command_atomic){0};
    wire_get(&r, entry_fields(COMMAND_ATOMIC), out);
    out->members = reader_sub(&r, reader_left(&r));
    struct command_atomic walk = *out;
    struct command_publish c;
    for (uint32_t i = 0; i < out->count && !r.bad; i++) {
        if (entry_next_member(&walk, &c) != 0 || c.stream != out->stream) r.bad = true;
        if (!r.bad) out->flags |= c.flags;
    }
    if (out->count == 0 || reader_left(&walk.members) != 0) r.bad = true;
    return finished(&r);
}

int entry_next_member(struct command_atomic *c, struct command_publish *out)
{
    uint32_t bytes = reader_u32(&c->members);
    struct reader fields = reader_sub(&c->members, bytes);
    uint8_t type = reader_u8(&fields);
    if (c->members.bad || fields.bad || type != COMMAND_PUBLISH) return E_MALFORMED;
    return entry_get_publish(fields, out);
}

/* Walked once here, so that whoever uses the list later meets ascending sequences only. */
static struct reader get_seqs(struct reader *r, uint32_t *count)
{
    *count = get_u32(r);
    uint64_t bytes = reader_varint(r);
    if (bytes > reader_left(r) || *count > bytes) r->bad = true;
    struct reader list = reader_sub(r, r->bad ? 0 : (size_t)bytes), walk = list;
    stream_seq last = 0;
    for (uint32_t i = 0; i < *count && !r->bad; i++) {
        if (entry_next_seq(&walk, &last) == 0) r->bad = true;
    }
    if (reader_left(&walk) != 0) r->bad = true;
    return list;
}

stream_seq entry_next_seq(struct reader *list, stream_seq *last)
{
    if (reader_left(list) == 0) return 0;
    uint64_t distance = reader_varint(list);
    if (list->bad || distance == 0 || distance > UINT64_MAX - *last) {
        list->bad = true;
        return 0;
    }
    return *last += distance;
}

static void get_deliver_lists(struct reader *r, struct command_deliver *out)
{
    out->fresh = get_seqs(r, &out->fresh_count);
    out->again = get_seqs(r, &out->again_count);
    if (reader_left(r) > sizeof out->holder) {
        out->expect_token = reader_u64(r);
        out->token = reader_u64(r);
        out->passed = get_seqs(r, &out->passed_count);
        if (out->token == 0) r->bad = true;
    }
    if (reader_left(r) == 0) return;
    out->holder = reader_u64(r);
    if (out->holder == 0) r->bad = true;
}

int entry_next_schedule(struct command_fire *c, struct schedule_item *out)
{
    wire_get(&c->items, schedule_fields, out);
    return c->items.bad ? E_MALFORMED : 0;
}

static bool get_schedules(struct reader *r, struct command_fire *out)
{
    struct schedule_item item;
    out->items = reader_sub(r, reader_left(r));
    struct command_fire walk = *out;
    for (uint32_t i = 0; i < out->count; i++) {
        if (entry_next_schedule(&walk, &item) != 0) return false;
    }
    return reader_left(&walk.items) == 0;
}

static bool get_filters(struct reader *r, struct command_survey *out)
{
    if (r->bad || out->count > reader_left(r) / sizeof(uint16_t)) return false;
    struct text *filters = check_alloc((out->count + 1) * sizeof *filters);
    for (size_t i = 0; i < out->count; i++)
        filters[i] = reader_text16(r);
    out->filters = filters;
    if (finished(r) != 0) free(filters);
    return true;
}

static bool remote_valid(const struct command_copy_remote *c)
{
    struct reader messages = reader_of(c->messages.at, c->messages.bytes);
    struct store_msg m;
    while (entry_next_remote_message(&messages, &m)) {
    }
    return !messages.bad && c->start < ENTRY_REMOTE_SEQ_MAX;
}

/* Reads what follows the fields of the table, and returns false if the command is not valid. `more`
 * says whether the command had the table's later fields. */
static bool get_rest(struct reader *r, struct command *c, bool more)
{
    switch (c->type) {
    case COMMAND_DELIVER:
    case COMMAND_DELIVER_AHEAD:
    case COMMAND_DELIVER_NEXT:
        get_deliver_lists(r, &c->deliver);
        return true;
    case COMMAND_ACK:
        c->ack.seqs = get_seqs(r, &c->ack.seq_count);
        if (c->ack.kind == ACK_UNSENT || c->ack.kind >= ACK_QUEUED) c->ack.cseq = reader_varint(r);
        return c->ack.kind <= ACK_LOST;
    case COMMAND_FIRE:
        return get_schedules(r, &c->fire);
    case COMMAND_SURVEY:
        return get_filters(r, &c->survey);
    case COMMAND_COPY_REMOTE:
        return remote_valid(&c->copy_remote);
    case COMMAND_PURGE_ON:
        return c->purge.from != 0 && (!more || c->purge.keep != 0);
    case COMMAND_EXPIRE:
        return !more || c->expire.horizon_ns != 0;
    case COMMAND_CONSUMER_CREATE:
        return c->consumer.action <= CONSUMER_UPDATE;
    case COMMAND_RESTORE:
        return c->restore.step <= RESTORE_ABORT && c->restore.flags <= RESTORE_FLAGS;
    case COMMAND_SESSION:
        return c->session.id != 0 && (!more || c->session.front.bytes != 0);
    default:
        return true;
    }
}

int command_decode(struct command *c)
{
    struct reader r = c->fields;
    if (c->type == COMMAND_PUBLISH) return entry_get_publish(r, &c->publish);
    if (c->type == COMMAND_ATOMIC || c->type == COMMAND_RUN) return entry_get_atomic(r, &c->atomic);
    if (c->type >= COMMAND_TYPES || formats[c->type].fields == NULL) return E_MALFORMED;
    const struct format *f = &formats[c->type];
    size_t union_at = offsetof(struct command, publish);
    void *members = memset((char *)c + union_at, 0, sizeof *c - union_at);
    wire_get(&r, f->fields, members);
    bool more = f->more != NULL && reader_left(&r) != 0;
    if (more) wire_get(&r, f->more, members);
    return get_rest(&r, c, more) ? finished(&r) : E_MALFORMED;
}

int command_next(struct reader *batch, struct command *out)
{
    uint32_t bytes = reader_u32(batch);
    out->fields = reader_sub(batch, bytes);
    out->level_needed = LEVEL_FIRST;
    out->type = entry_get_tag(&out->fields, &out->tag);
    if (out->type == COMMAND_LEVELED) {
        out->level_needed = reader_u8(&out->fields);
        out->type = reader_u8(&out->fields);
    }
    if (batch->bad || out->fields.bad) return E_MALFORMED;
    out->decoded = command_decode(out) == 0;
    return 0;
}

void command_free(struct command *c)
{
    if (c->decoded && c->type == COMMAND_SURVEY) free((void *)(uintptr_t)c->survey.filters);
}
