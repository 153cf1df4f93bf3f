/* pending_paging_test.c - pending and given-up messages beyond the memory budget.
 *
 * Random histories are checked against a table with one row for each message.
 * `pending_paging_test SEEDS` runs more of them. */
#include "tests/unit/store/state/paged/replica_pair.h"

#include <stdio.h>
#include <stdlib.h>

#include "store/state/stream/backup.h"

#define SEQS 12000
#define STEPS 400
#define COMMAND_SEQS 256

enum status { SETTLED, UNACKED, GIVEN_UP };

struct model {
    enum status status[SEQS + 1];
    struct consumer_pending items[SEQS + 1];
    bool removed[SEQS + 1];
    stream_seq delivered, floor;
    uint64_t cseq;
    int max_deliver, subject;
};

static struct model model;
static uint64_t seeds = 4;
static bool names_holders;

static struct stream *the_stream(void)
{
    return state_stream(w.state, TEXT("A"), TEXT("S"));
}

static struct consumer *consumer_of(const struct stream *s)
{
    return stream_consumer(s, TEXT("c"));
}

static struct consumer *configure(int max_deliver, int subject)
{
    char json[200];
    (void)snprintf(json, sizeof json,
                   "{\"durable_name\":\"c\",\"ack_policy\":\"explicit\",\"max_ack_pending\":-1,"
                   "\"max_deliver\":%d,\"deliver_subject\":\"d%d\"}",
                   max_deliver, subject);
    const struct consumer *c = consumer_of(the_stream());
    struct command_consumer command = {.config = text_of(json), .seen = c == NULL ? 0 : c->id};
    assert_int_equal(state_world_consumer_as(&w, the_stream(), command), JS_OK);
    return consumer_of(the_stream());
}

/* Returns the front that the next delivery names. */
static uint64_t next_holder(void)
{
    if (!names_holders || state_level(w.state) < LEVEL_HOLDERS) return 0;
    return consumer_of(the_stream())->delivered.cseq % 3 * (UINT64_MAX / 2);
}

static void deliver(const stream_seq *fresh,
                    uint32_t fresh_count,
                    const stream_seq *again,
                    uint32_t again_count)
{
    const struct consumer *c = consumer_of(the_stream());
    struct command_deliver d = {.stream = c->stream->id,
                                .consumer = c->id,
                                .expect_delivered = consumer_stand(c, c->delivered.sseq),
                                .fresh_count = fresh_count,
                                .again_count = again_count,
                                .holder = next_holder()};
    struct writer out;
    writer_init(&out, 0);
    entry_put_deliver(&out, &d, fresh, again);
    state_world_apply(&w, &out);
    assert_int_equal(w.result.error, JS_OK);
    state_world_forget(&w);
}

static void ack(enum ack_kind kind, const stream_seq *seqs, uint32_t count)
{
    const struct consumer *c = consumer_of(the_stream());
    struct command_ack k = {.stream = c->stream->id,
                            .consumer = c->id,
                            .kind = (uint8_t)kind,
                            .delay_ns = 7,
                            .seq_count = count};
    struct writer out;
    writer_init(&out, 0);
    entry_put_ack(&out, &k, seqs);
    state_world_apply(&w, &out);
}

/* Returns the sequences first, first + step and so on, until the next call. */
static const stream_seq *every(stream_seq first, uint64_t step)
{
    static stream_seq seqs[COMMAND_SEQS];
    for (size_t i = 0; i < COMMAND_SEQS; i++) {
        seqs[i] = first + i * step;
    }
    return seqs;
}

static void revive_all(void)
{
    while (consumer_of(the_stream())->revive_from != 0) {
        (void)state_world_expire(&w, the_stream(), 0);
        follow_with_faults();
    }
}

static uint64_t page_rows(void)
{
    assert_int_equal(small_rows('p'), small_rows('q'));
    return small_rows('p');
}

static void small_settle(void)
{
    follow();
    step_env_run_all(small.env);
    state_world_flush(&small);
}

/* ---- random histories ---- */

static void step_deliver(void)
{
    stream_seq seqs[COMMAND_SEQS];
    uint32_t count = 0;
    for (uint64_t n = 1 + random_below(COMMAND_SEQS); n > 0 && model.delivered < SEQS; n--) {
        stream_seq seq = seqs[count++] = ++model.delivered;
        if (model.removed[seq]) continue;
        model.cseq++;
        model.status[seq] = UNACKED;
        model.items[seq] = (struct consumer_pending){seq, model.cseq, model.cseq,   0, w.now_ns, -1,
                                                     1,   false,      next_holder()};
    }
    deliver(seqs, count, NULL, 0);
}

/* Picks neighbours, or messages that are far apart. */
static uint32_t pick(stream_seq *seqs)
{
    uint64_t gap = random_below(3) == 0 ? 60 : 1 + random_below(2);
    uint32_t count = 0;
    stream_seq seq = model.floor + 1 + random_below(model.delivered - model.floor + 1);
    for (; count < COMMAND_SEQS && seq <= model.delivered; seq += 1 + random_below(gap)) {
        seqs[count++] = seq;
    }
    return count;
}

static void step_redeliver(void)
{
    stream_seq seqs[COMMAND_SEQS];
    uint32_t count = pick(seqs);
    for (uint32_t i = 0; i < count; i++) {
        struct consumer_pending *p = &model.items[seqs[i]];
        if (model.status[seqs[i]] != UNACKED) continue;
        *p = (struct consumer_pending){p->sseq,      ++model.cseq, p->first_cseq,     0,
                                       w.now_ns,     -1,           p->deliveries + 1, false,
                                       next_holder()};
    }
    deliver(NULL, 0, seqs, count);
}

static void step_ack(enum ack_kind kind)
{
    stream_seq seqs[COMMAND_SEQS];
    uint32_t count = pick(seqs);
    for (uint32_t i = 0; i < count; i++) {
        enum status *status = &model.status[seqs[i]];
        struct consumer_pending *p = &model.items[seqs[i]];
        if (kind == ACK_ACK || kind == ACK_TERM) *status = SETTLED;
        if (*status != UNACKED) continue;
        if (kind != ACK_EXHAUSTED) {
            p->time_ns = w.now_ns;
            p->delay_ns = kind == ACK_NAK ? 7 : -1;
        } else if (state_level(w.state) < LEVEL_PAGED) {
            *status = SETTLED;
        } else if ((int)p->deliveries >= model.max_deliver) {
            *status = GIVEN_UP;
        }
    }
    if (count != 0) ack(kind, seqs, count);
}

static void step_front(bool purge)
{
    stream_seq upto = model.floor + random_below((model.delivered - model.floor) / 2 + 1);
    if (upto == 0) return;
    for (stream_seq seq = 1; seq <= upto; seq++) {
        if (purge || seq == upto || model.status[seq] == UNACKED) model.status[seq] = SETTLED;
        model.removed[seq] |= purge;
    }
    if (!purge) ack(ACK_ALL, &upto, 1);
    while (purge && stream_counts(the_stream()).first <= upto) {
        (void)state_world_purge(&w, the_stream(), (struct command_purge){.below = upto + 1});
    }
}

static void step_delete_message(void)
{
    stream_seq seq = 1 + random_below(model.delivered + 1);
    if (seq > model.delivered) return;
    (void)state_world_delete(&w, the_stream(), seq);
    model.status[seq] = SETTLED;
    model.removed[seq] = true;
}

static void step_update(void)
{
    bool moves = random_below(2) == 0;
    model.subject += moves;
    model.max_deliver = 1 + (int)random_below(2);
    for (stream_seq seq = 1; seq <= model.delivered; seq++) {
        struct consumer_pending *p = &model.items[seq];
        bool revived = model.status[seq] == GIVEN_UP && (int)p->deliveries < model.max_deliver;
        if (revived) p->cseq = p->first_cseq;
        if (revived) p->holder = 0;
        if (revived) model.status[seq] = UNACKED;
        if (!revived && (!moves || state_level(w.state) < LEVEL_PAGED)) continue;
        p->time_ns = w.now_ns;
        p->delay_ns = 0;
    }
    (void)configure(model.max_deliver, model.subject);
    revive_all();
}

static void delete_consumer(void)
{
    const struct consumer *c = consumer_of(the_stream());
    struct writer out;
    writer_init(&out, 0);
    entry_put_consumer_delete(&out, &(struct command_consumer_delete){c->stream->id, c->id});
    state_world_apply(&w, &out);
}

static void step_start_again(void)
{
    const struct consumer *c = consumer_of(the_stream());
    stream_seq first = stream_counts(c->stream).first;
    if (random_below(2) == 0) {
        delete_consumer();
        (void)configure(model.max_deliver, model.subject);
    } else {
        struct writer out;
        writer_init(&out, 0);
        entry_put_reset(&out, &(struct command_reset){c->stream->id, c->id, first});
        state_world_apply(&w, &out);
    }
    memset(model.status, 0, sizeof model.status);
    model.delivered = model.floor = first - 1;
    model.cseq = 0;
}

static void step(void)
{
    static const enum ack_kind kinds[] = {ACK_ACK, ACK_ACK,      ACK_TERM,      ACK_NAK,
                                          ACK_ACK, ACK_PROGRESS, ACK_EXHAUSTED, ACK_EXHAUSTED};
    uint64_t dice = random_below(200);
    w.now_ns += SECOND;
    if (dice < 45) {
        step_deliver();
    } else if (dice < 65) {
        step_redeliver();
    } else if (dice < 175) {
        step_ack(kinds[random_below(ARRAY_COUNT(kinds))]);
    } else if (dice < 179) {
        step_front(dice % 2 == 0);
    } else if (dice < 189) {
        step_delete_message();
    } else if (dice < 199) {
        step_update();
    } else {
        step_start_again();
    }
    while (model.floor < model.delivered && model.status[model.floor + 1] == SETTLED) {
        model.floor++;
    }
}

static void expect_model(const struct consumer *c)
{
    uint64_t counts[GIVEN_UP + 1] = {0};
    uint64_t redelivered = 0;
    for (stream_seq seq = 1; seq <= SEQS; seq++) {
        const struct consumer_pending *want = &model.items[seq];
        struct consumer_pending p = {0};
        assert_int_equal(pending_find(&c->pending, seq, &p), model.status[seq] == UNACKED);
        assert_int_equal(pending_find(&c->given_up, seq, &p), model.status[seq] == GIVEN_UP);
        counts[model.status[seq]]++;
        if (model.status[seq] == SETTLED) continue;
        if (model.status[seq] == UNACKED) assert_int_equal(p.holder, want->holder);
        assert_int_equal(p.first_cseq, want->first_cseq);
        assert_int_equal(p.deliveries, want->deliveries);
        if (model.status[seq] == GIVEN_UP) continue;
        assert_int_equal(p.cseq, want->cseq);
        assert_int_equal(p.time_ns, want->time_ns);
        assert_int_equal(p.delay_ns, want->delay_ns);
        redelivered += want->deliveries > 1;
    }
    assert_int_equal(c->pending.count, counts[UNACKED]);
    assert_int_equal(c->pending.redelivered, redelivered);
    assert_int_equal(c->given_up.count, counts[GIVEN_UP]);
    assert_in_range(c->ack_floor.sseq, 0, model.floor);
}

static void expect_same_backup(void)
{
    struct writer all;
    struct writer paged;
    writer_init(&all, 1);
    writer_init(&paged, 1);
    backup_put_consumer(&all, consumer_of(the_stream()));
    backup_put_consumer(&paged, consumer_of(small_stream()));
    assert_true(text_equal(writer_all(&all), writer_all(&paged)));
    writer_free(&all);
    writer_free(&paged);
}

/* Returns the number of steps after which pages were evicted. */
static uint64_t history(uint64_t seed)
{
    static const uint64_t budgets[] = {KIB(64), KIB(64), KIB(256), MIB(2)};
    uint64_t evicting = 0;
    random_state = seed;
    memset(&model, 0, sizeof model);
    open_both(budgets[seed % ARRAY_COUNT(budgets)], LEVEL_PAGED - seed % 2);
    state_world_fill(&w, stream("{\"name\":\"S\"}"), SEQS, "S", "S");
    (void)configure(model.max_deliver = 1, 0);
    for (int i = 1; i <= STEPS; i++) {
        if (i == STEPS / 4 && state_level(w.state) < LEVEL_PAGED) {
            assert_int_equal(page_rows() + small_rows('u'), 0);
            set_level(LEVEL_PAGED);
        }
        step();
        follow_with_faults();
        evicting += consumer_of(small_stream())->pending.evicted != 0;
        if (random_below(25) != 0 && i != STEPS) continue;
        expect_model(consumer_of(small_stream()));
        expect_same_backup();
        if (random_below(2) != 0) continue;
        /* A replica with another budget takes the store, as from a checkpoint. */
        small.budget = budgets[random_below(ARRAY_COUNT(budgets))];
        state_world_crash(&small);
    }
    small_settle();
    const struct consumer *c = consumer_of(small_stream());
    assert_int_equal(page_rows(), c->pending.paged + c->given_up.paged);
    if (seed % 3 == 0) delete_stream(the_stream());
    if (seed % 3 != 0) delete_consumer();
    small_settle();
    assert_int_equal(page_rows() + small_rows('u'), 0);
    close_both();
    return evicting;
}

static void random_histories_match_the_model(void **state)
{
    (void)state;
    names_holders = true;
    uint64_t evicting = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        evicting += history(seed);
    }
    assert_in_range(evicting, seeds * STEPS / 4, seeds * STEPS);
    names_holders = false;
}

/* ---- memory and reads ---- */

static void fill_pending(uint64_t count, uint64_t budget)
{
    open_both(budget, LEVEL_PAGED);
    state_world_fill(&w, stream("{\"name\":\"S\"}"), (uint32_t)count, "S", "S");
    (void)configure(1, 0);
    for (stream_seq seq = 1; seq < count; seq += COMMAND_SEQS) {
        deliver(every(seq, 1), COMMAND_SEQS, NULL, 0);
        follow();
        if (state_flush_due(small.state)) state_world_flush(&small);
    }
}

static void scattered_acks_stay_within_the_budget_and_need_no_read_on_the_loop(void **state)
{
    (void)state;
    const uint64_t stride = 401; /* The set takes over five times the page cache. */
    fill_pending(stride * COMMAND_SEQS, MIB(2));
    state_world_flush(&small);
    state_world_crash(&small);
    const struct pages *pages = row_cache_pages(small.store);
    assert_in_range(small_memory(), 0, pages->bytes_max / 8);
    uint64_t reads = store_work(small.store).loop_reads;
    for (stream_seq first = 1; first <= 12; first++) {
        for (uint64_t part = 0; part < 8; part++) {
            ack(first % 2 == 0 ? ACK_ACK : ACK_EXHAUSTED, every(first, stride) + 32 * part, 32);
            follow();
            if (state_flush_due(small.state)) state_world_flush(&small);
        }
    }
    assert_int_equal(consumer_of(small_stream())->given_up.count, 6 * COMMAND_SEQS);
    assert_in_range(memory_peak, 0, pages->bytes_max * 9 / 8);
    assert_int_equal(store_work(small.store).loop_reads, reads);
    close_both();
}

static void a_flush_writes_only_the_pages_that_changed(void **state)
{
    (void)state;
    fill_pending(100 * COMMAND_SEQS, MIB(64));
    state_world_flush(&small);
    ack(ACK_ACK, every(5000, 1), 1);
    follow();
    assert_in_range(row_cache_pages(small.store)->dirty_bytes, 1, KIB(20)); /* One page. */
    assert_in_range(pending_inline_items(&consumer_of(small_stream())->pending), 1, COMMAND_SEQS);
    close_both();
}

static void a_revival_continues_after_a_restart(void **state)
{
    (void)state;
    const uint64_t count = 100 * COMMAND_SEQS;
    fill_pending(count, KIB(256));
    for (stream_seq seq = 1; seq < count; seq += COMMAND_SEQS) {
        ack(ACK_EXHAUSTED, every(seq, 1), COMMAND_SEQS);
    }
    assert_in_range(configure(2, 0)->pending.count, 1, count / 2);
    small_settle();
    state_world_crash(&small);
    uint32_t id = 0;
    while (state_expiry_due(small.state, &id) <= w.now_ns) {
        (void)state_world_expire(&w, the_stream(), 0);
        follow();
    }
    assert_int_equal(consumer_of(small_stream())->pending.count, count);
    expect_same_backup();
    close_both();
}

static void a_backup_during_a_revival_revives_the_rest(void **state)
{
    (void)state;
    const uint64_t count = (uint64_t)40 * COMMAND_SEQS;
    static const char config[] = "{\"name\":\"S\"}";
    struct writer records;
    fill_pending(count, KIB(256));
    for (stream_seq seq = 1; seq < count; seq += COMMAND_SEQS) {
        ack(ACK_EXHAUSTED, every(seq, 1), COMMAND_SEQS);
    }
    writer_init(&records, 1);
    backup_put_consumer(&records, configure(2, 0));
    for (stream_seq seq = 1; seq <= count; seq++) {
        backup_put_message(&records,
                           &(struct store_msg){.seq = seq, .time_ns = 1, .subject = TEXT("S")});
    }
    backup_put_end(&records, count, count);
    delete_stream(the_stream());
    assert_int_equal(state_world_restore(&w, RESTORE_BEGIN, 0, config, TEXT("")), JS_OK);
    uint32_t id = the_stream()->id;
    assert_int_equal(state_world_restore(&w, RESTORE_RECORDS, id, "", writer_all(&records)), JS_OK);
    assert_int_equal(state_world_restore(&w, RESTORE_FINISH, id, config, TEXT("")), JS_OK);
    revive_all();
    small_settle();
    assert_int_equal(consumer_of(small_stream())->pending.count, count);
    expect_same_backup();
    writer_free(&records);
    close_both();
}

/* The store tells these consumers of each removed message while it holds a page of its own. */
static void a_purge_under_many_cold_consumers_evicts_no_page_in_use(void **state)
{
    (void)state;
    open_both(KIB(512), LEVEL_PAGED);
    struct stream *s = stream("{\"name\":\"S\"}");
    state_world_fill(&w, s, 2000, "S", "S");
    (void)configure(1, 0); /* This one lags. */
    for (int i = 0; i < 40; i++) {
        char json[100];
        (void)snprintf(json, sizeof json, "{\"durable_name\":\"c%d\",\"ack_policy\":\"explicit\"}",
                       i);
        struct consumer *c = consumer(s, json);
        for (stream_seq seq = 1; seq < 1000; seq += 250) {
            assert_int_equal(state_world_deliver(&w, c, seq, seq + 249), JS_OK);
            state_world_forget(&w);
        }
    }
    small_settle();
    state_world_crash(&small);
    while (stream_counts(s).first < 700) {
        (void)state_world_purge(&w, s, (struct command_purge){.below = 700});
    }
    follow();
    assert_int_equal(stream_consumer(small_stream(), TEXT("c7"))->pending.count, 301);
    close_both();
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_histories_match_the_model),
        cmocka_unit_test(scattered_acks_stay_within_the_budget_and_need_no_read_on_the_loop),
        cmocka_unit_test(a_flush_writes_only_the_pages_that_changed),
        cmocka_unit_test(a_revival_continues_after_a_restart),
        cmocka_unit_test(a_backup_during_a_revival_revives_the_rest),
        cmocka_unit_test(a_purge_under_many_cold_consumers_evicts_no_page_in_use),
    };
    if (argc > 1) seeds = strtoull(argv[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
