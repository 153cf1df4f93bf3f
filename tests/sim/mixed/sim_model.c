#include "tests/sim/mixed/sim_model.h"

#include <stddef.h>
#include <string.h>

#include "store/base/check.h"

void sim_model_copy(struct model *to, const struct model *from)
{
    to->count = from->count;
    for (unsigned i = 0; i < from->count; i++) {
        const struct model_stream *s = &from->streams[i];
        memcpy(&to->streams[i], s,
               offsetof(struct model_stream, messages) + (s->last + 1) * sizeof s->messages[0]);
    }
}

bool sim_model_matches(struct model_filter filter, unsigned key)
{
    return (filter.item == MODEL_ANY || filter.item == (int)key / MODEL_KINDS) &&
           (filter.kind == MODEL_ANY || filter.kind == (int)key % MODEL_KINDS);
}

struct model_filter sim_model_filter_of(unsigned key)
{
    return (struct model_filter){(int)key / MODEL_KINDS, (int)key % MODEL_KINDS};
}

bool sim_model_is_read(const struct model_op *op)
{
    return op->type == OP_FETCH || op->type == OP_GET_BATCH || op->type == OP_GET_LASTS;
}

uint32_t sim_model_stored(const struct model_stream *s)
{
    uint32_t count = 0;
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        count += s->messages[seq].stored;
    }
    return count;
}

uint32_t sim_model_undelivered(const struct model_stream *s, unsigned consumer)
{
    uint32_t count = 0;
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        count += s->messages[seq].stored && (s->messages[seq].undelivered >> consumer & 1);
    }
    return count;
}

uint32_t sim_model_unacked(const struct model_stream *s, unsigned consumer)
{
    uint32_t count = 0;
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        count += s->messages[seq].stored && (s->messages[seq].unacked >> consumer & 1);
    }
    return count;
}

static bool stored_match(const struct model_stream *s, uint32_t seq, struct model_filter filter)
{
    return s->messages[seq].stored && sim_model_matches(filter, s->messages[seq].key);
}

uint32_t sim_model_last(const struct model_stream *s, struct model_filter filter)
{
    uint32_t seq = s->last;
    while (seq > 0 && !stored_match(s, seq, filter))
        seq--;
    return seq;
}

/* Sets lasts[seq] for the newest message of each matching subject. */
static void mark_lasts(const struct model_stream *s, struct model_filter filter, bool *lasts)
{
    bool seen[MODEL_KEYS] = {0};
    for (uint32_t seq = s->last; seq > 0; seq--) {
        lasts[seq] = stored_match(s, seq, filter) && !seen[s->messages[seq].key];
        if (lasts[seq]) seen[s->messages[seq].key] = true;
    }
}

static const struct model_stream *origin_of(const struct model *m, const struct model_stream *s)
{
    for (unsigned i = 0; s->config->origin != NULL && i < m->count; i++) {
        if (strcmp(m->streams[i].config->name, s->config->origin) == 0) return &m->streams[i];
    }
    return NULL;
}

/* ---- limits and retention ---- */

/* Removes the matching messages below a sequence, except the newest `keep`. Returns how many. */
static uint32_t
remove_matching(struct model_stream *s, struct model_filter filter, uint32_t below, uint32_t keep)
{
    uint32_t found = 0;
    for (uint32_t seq = below > s->last ? s->last : below - 1; seq > 0; seq--) {
        if (stored_match(s, seq, filter) && ++found > keep) s->messages[seq].stored = false;
    }
    return found > keep ? found - keep : 0;
}

static void enforce_limits(struct model_stream *s)
{
    int64_t per_subject = s->limits[MODEL_MAX_PER_SUBJECT];
    int64_t max_msgs = s->limits[MODEL_MAX_MSGS];
    uint16_t newer[MODEL_KEYS] = {0};
    for (uint32_t seq = s->last; per_subject > 0 && seq > 0; seq--) {
        struct model_message *msg = &s->messages[seq];
        if (msg->stored && ++newer[msg->key] > per_subject) msg->stored = false;
    }
    if (max_msgs < 0 || s->config->discard_new) return;
    if (s->limit_waits) max_msgs = 2 * max_msgs + 1; /* The server halves the count. */
    (void)remove_matching(s, (struct model_filter){MODEL_ANY, MODEL_ANY}, UINT32_MAX,
                          (uint32_t)max_msgs);
}

/* Removes the messages of an interest stream that no consumer and no copy needs. */
static void enforce_interest(const struct model *m, struct model_stream *s)
{
    uint32_t copied = s->last;
    if (s->config->retention != MODEL_INTEREST) return;
    for (unsigned i = 0; i < m->count; i++) {
        const struct model_stream *copy = &m->streams[i];
        if (origin_of(m, copy) == s && copy->copied < copied) copied = copy->copied;
    }
    for (uint32_t seq = 1; seq <= copied; seq++) {
        struct model_message *msg = &s->messages[seq];
        if ((msg->undelivered | msg->unacked) == 0) msg->stored = false;
    }
}

static bool is_full(const struct model_stream *s)
{
    int64_t max_msgs = s->limits[MODEL_MAX_MSGS];
    return s->config->discard_new && max_msgs > 0 && sim_model_stored(s) >= max_msgs;
}

/* ---- publishing ---- */

static struct model_message *append(struct model_stream *s, uint32_t value, uint16_t key)
{
    CHECK(s->last + 1 < MODEL_SEQS);
    struct model_message *msg = &s->messages[++s->last];
    *msg = (struct model_message){.value = value, .key = key, .stored = true};
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        const struct model_consumer *c = &s->consumers[i];
        if (c->exists && sim_model_matches(c->filter, key)) msg->undelivered |= (uint8_t)(1U << i);
    }
    return msg;
}

static uint32_t find_id(const struct model_stream *s, uint32_t value)
{
    uint32_t seq = s->last;
    while (seq > 0 && !(s->messages[seq].has_id && s->messages[seq].value == value))
        seq--;
    return seq;
}

static bool refuses_publish(const struct model_stream *s, const struct model_op *op)
{
    int64_t max_bytes = s->limits[MODEL_MAX_MSG_SIZE];
    if (op->expects && sim_model_last(s, sim_model_filter_of(op->list[0])) != op->seq) return true;
    return (max_bytes > 0 && op->bytes > max_bytes) || is_full(s);
}

static bool publish(struct model_stream *s, const struct model_op *op, struct model_outcome *out)
{
    uint32_t original = op->has_id ? find_id(s, op->value) : 0;
    if (original != 0 || op->answer.duplicate)
        return op->answer.duplicate && op->answer.seq == original;
    out->refused = refuses_publish(s, op);
    if (op->answer.refused) return true;
    for (uint32_t i = 0; i < op->count; i++) {
        struct model_message *msg = append(s, op->value + i, op->list[i]);
        msg->has_id = op->has_id;
        msg->has_ttl = op->has_ttl;
    }
    return op->answer.seq == s->last;
}

void sim_model_roll_up(struct model *m, const struct model_op *op)
{
    struct model_filter replaced = {MODEL_ANY, MODEL_ANY};
    if (op->rollup == MODEL_NO_ROLLUP || op->answer.refused || op->answer.duplicate) return;
    if (op->rollup == MODEL_ROLLUP_SUBJECT) replaced = sim_model_filter_of(op->list[0]);
    (void)remove_matching(&m->streams[op->stream], replaced, op->answer.seq, 0);
}

static void expire(struct model_stream *s)
{
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        if (s->messages[seq].has_ttl) s->messages[seq].stored = false;
    }
}

/* ---- streams ---- */

static bool
refuses_update(const struct model *m, const struct model_stream *s, const struct model_op *op)
{
    const struct model_stream *origin = origin_of(m, s);
    int64_t size =
        op->limit == MODEL_MAX_MSG_SIZE ? op->limit_value : s->limits[MODEL_MAX_MSG_SIZE];
    return origin != NULL && size > 0 && size < origin->limits[MODEL_MAX_MSG_SIZE];
}

/* ---- consumers ---- */

static bool refuses_consumer(const struct model_stream *s)
{
    int64_t count = 0;
    for (unsigned i = 0; i < MODEL_CONSUMERS; i++) {
        count += s->consumers[i].exists;
    }
    return s->limits[MODEL_MAX_CONSUMERS] > 0 && count >= s->limits[MODEL_MAX_CONSUMERS];
}

static uint32_t consumer_start(const struct model_stream *s, const struct model_op *op)
{
    bool filtered = op->filter.item != MODEL_ANY || op->filter.kind != MODEL_ANY;
    if (op->deliver == MODEL_NEW) return s->last + 1;
    if (op->deliver == MODEL_FROM_SEQ || op->deliver == MODEL_FROM_TIME) return op->seq;
    if (op->deliver != MODEL_LAST) return 1;
    /* Without a filter it starts at the last sequence, even if that message was removed. */
    return filtered ? sim_model_last(s, op->filter) : s->last;
}

static void create_consumer(struct model_stream *s, const struct model_op *op)
{
    static bool lasts[MODEL_SEQS];
    bool listed = op->deliver == MODEL_LAST_PER_SUBJECT;
    s->consumers[op->consumer] = (struct model_consumer){.exists = true,
                                                         .filter = op->filter,
                                                         .deliver = op->deliver,
                                                         .ack_policy = op->ack_policy,
                                                         .per_subject = op->per_subject,
                                                         .dead_letters = op->dead_letters,
                                                         .max_deliver = op->max_deliver};
    if (listed) mark_lasts(s, op->filter, lasts);
    for (uint32_t seq = consumer_start(s, op); seq <= s->last; seq++) {
        if (stored_match(s, seq, op->filter) && (!listed || lasts[seq]))
            s->messages[seq].undelivered |= (uint8_t)(1U << op->consumer);
    }
}

static void forget(struct model_message *msg, unsigned consumer)
{
    uint8_t others = (uint8_t) ~(1U << consumer);
    msg->undelivered &= others;
    msg->unacked &= others;
    msg->due &= others;
    msg->spent &= others;
}

static void delete_consumer(struct model_stream *s, unsigned consumer)
{
    s->consumers[consumer] = (struct model_consumer){0};
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        forget(&s->messages[seq], consumer);
    }
}

static void fetch(struct model_stream *s, const struct model_op *op, struct model_outcome *out)
{
    bool needs_ack = s->consumers[op->consumer].ack_policy != MODEL_ACK_NONE;
    unsigned limit = s->consumers[op->consumer].per_subject;
    uint16_t earlier[MODEL_KEYS] = {0}; /* Unsettled messages of each key. */
    for (uint32_t seq = 1; seq <= s->last; seq++) {
        const struct model_message *msg = &s->messages[seq];
        out->readable[seq] = msg->stored && ((msg->undelivered | msg->due) >> op->consumer & 1);
        if (!msg->stored || ((msg->undelivered | msg->unacked) >> op->consumer & 1) == 0) continue;
        if (limit != 0 && earlier[msg->key]++ >= limit) out->readable[seq] = false;
    }
    for (uint32_t i = 0; i < op->answer.count && op->answer.seqs[i] <= s->last; i++) {
        struct model_message *msg = &s->messages[op->answer.seqs[i]];
        uint8_t bit = (uint8_t)(1U << op->consumer);
        unsigned deliveries = (msg->unacked & bit) != 0 ? 2 : 1;
        forget(msg, op->consumer);
        if (needs_ack) msg->unacked |= bit;
        if (deliveries == s->consumers[op->consumer].max_deliver) msg->spent |= bit;
    }
}

static void ack(struct model_stream *s, const struct model_op *op)
{
    uint8_t bit = (uint8_t)(1U << op->consumer);
    bool all = s->consumers[op->consumer].ack_policy == MODEL_ACK_ALL;
    uint32_t acked_upto = 0;
    for (uint32_t i = 0; i < op->count; i++) {
        struct model_message *msg = &s->messages[op->list[i]];
        bool unacked = msg->stored && (msg->unacked & bit) != 0;
        bool exhausted = unacked && op->type == OP_NAK && (msg->spent & bit) != 0;
        if (exhausted) msg->letters[MODEL_EXHAUSTED]++;
        if (unacked && op->type == OP_TERM && s->consumers[op->consumer].dead_letters)
            msg->letters[MODEL_TERMINATED]++;
        if (all && (op->type == OP_ACK || (op->type == OP_TERM && unacked))) {
            acked_upto = op->list[i];
        } else if (unacked && op->type == OP_NAK && !exhausted) {
            msg->due |= bit;
        } else if (unacked && op->type == OP_PROGRESS) {
            msg->due &= (uint8_t)~bit;
        } else if (unacked) {
            forget(msg, op->consumer);
            if (s->config->retention == MODEL_WORKQUEUE) msg->stored = false;
        }
    }
    for (uint32_t seq = 1; seq <= acked_upto; seq++) {
        if (s->messages[seq].unacked & bit) forget(&s->messages[seq], op->consumer);
    }
}

/* ---- one operation ---- */

static bool carry_out(struct model *m, const struct model_op *op, struct model_outcome *out)
{
    struct model_stream *s = &m->streams[op->stream];
    bool accepted = !op->answer.refused, possible = true;
    out->refused = false;
    out->purged = 0;
    if (sim_model_is_read(op)) memset(out->readable, 0, sizeof out->readable);
    switch (op->type) {
    case OP_PUBLISH:
    case OP_BATCH:
    case OP_FILL:
        possible = publish(s, op, out);
        break;
    case OP_EXPIRE:
        expire(s);
        break;
    case OP_PURGE:
        out->purged =
            remove_matching(s, op->filter, op->seq != 0 ? op->seq : UINT32_MAX, op->count);
        break;
    case OP_DELETE:
        out->refused = !s->messages[op->seq].stored;
        if (accepted) s->messages[op->seq].stored = false;
        break;
    case OP_UPDATE:
        out->refused = refuses_update(m, s, op);
        if (accepted) s->limits[op->limit] = op->limit_value;
        break;
    case OP_CREATE_CONSUMER:
        out->refused = refuses_consumer(s);
        if (accepted) create_consumer(s, op);
        break;
    case OP_DELETE_CONSUMER:
        delete_consumer(s, op->consumer);
        break;
    case OP_FETCH:
        fetch(s, op, out);
        break;
    case OP_GET_BATCH:
        for (uint32_t seq = op->seq; seq <= s->last; seq++) {
            out->readable[seq] = stored_match(s, seq, op->filter);
        }
        break;
    case OP_GET_LASTS:
        mark_lasts(s, op->filter, out->readable);
        break;
    default:
        ack(s, op);
    }
    return possible;
}

static void enforce(struct model *m, const struct model_op *op)
{
    struct model_stream *s = &m->streams[op->stream];
    enforce_limits(s);
    enforce_interest(m, s);
}

bool sim_model_begin(struct model *m, const struct model_op *op, struct model_outcome *out)
{
    if (!carry_out(m, op, out)) return false;
    enforce(m, op);
    return true;
}

bool sim_model_apply(struct model *m, const struct model_op *op, struct model_outcome *out)
{
    if (!carry_out(m, op, out)) return false;
    sim_model_roll_up(m, op);
    enforce(m, op);
    return true;
}

void sim_model_let_limit_wait(struct model *m, bool waits)
{
    for (struct model_stream *s = m->streams; s < m->streams + m->count; s++) {
        s->limit_waits = waits;
        enforce_limits(s);
    }
}

/* Origins come before their copies in m->streams, so one pass is enough. */
void sim_model_settle(struct model *m)
{
    for (struct model_stream *s = m->streams; s < m->streams + m->count; s++) {
        const struct model_stream *origin = origin_of(m, s);
        expire(s);
        while (origin != NULL && s->copied < origin->last && !is_full(s)) {
            const struct model_message *msg = &origin->messages[s->copied + 1];
            if (msg->stored) (void)append(s, msg->value, msg->key);
            s->copied++;
            CHECK(!s->config->mirror || s->last == s->copied); /* Its origin has no gaps. */
        }
        enforce_limits(s);
    }
    for (unsigned i = 0; i < m->count; i++) {
        enforce_interest(m, &m->streams[i]);
    }
}

bool sim_model_copy_is_blocked(struct model *m)
{
    for (struct model_stream *s = m->streams; s < m->streams + m->count; s++) {
        const struct model_stream *origin = origin_of(m, s);
        if (origin != NULL && s->copied < origin->last) return true;
    }
    return false;
}
