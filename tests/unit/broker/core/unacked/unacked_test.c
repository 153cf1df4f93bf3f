#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/core/sender.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/core/unacked/unacked.h"
#include "tests/lib/step_env.h"

#define WORKERS 4
#define DELIVERIES 3000
#define CONSUMER 7

static const struct sender_ops no_ops;

static struct {
    struct env *env;
    struct account accounts[2];
    struct unacked_lists *all;
    struct unacked *list;
    struct sender *senders[WORKERS];
    struct writer report; /* The payload of the last one. */
} t;

static size_t keep_report(struct router *r, const struct message *m)
{
    (void)r;
    assert_true(slow_report_is(m));
    t.report.bytes = 0;
    writer_put(&t.report, m->body.at, m->body.bytes);
    return 1;
}

static struct sender *new_sender(void)
{
    struct sender *s = sender_new(SENDER_CLIENT, &no_ops, NULL);
    sender_login(s, &t.accounts[0], NULL);
    return s;
}

static int setup(void **state)
{
    (void)state;
    t.env = step_env_new(1);
    step_env_advance(t.env, NS_PER_S);
    t.all = unacked_lists_new(t.env, NULL, keep_report, 0);
    t.list = unacked_new(t.all, &t.accounts[0], CONSUMER);
    for (size_t i = 0; i < WORKERS; i++)
        t.senders[i] = new_sender();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (size_t i = 0; i < WORKERS; i++)
        sender_close(t.senders[i]);
    unacked_free(t.list);
    assert_int_equal(unacked_lists_bytes(t.all), 0);
    unacked_lists_free(t.all);
    step_env_free(t.env);
    writer_free(&t.report);
    t.report = (struct writer){0};
    return 0;
}

static struct worker worker_at(size_t index)
{
    return (struct worker){.sender = t.senders[index], .key = 2, .rank = WORKER_MEMBER};
}

static void deliver(size_t worker, uint64_t first, uint64_t last)
{
    const struct worker to = worker_at(worker);
    for (uint64_t cseq = first; cseq <= last; cseq++)
        unacked_add(t.list, &to, 1000 + cseq, cseq);
}

static struct unacked_look look(bool extends)
{
    struct unacked_look found = {.extends = extends};
    step_env_advance(t.env, NS_PER_S);
    (void)unacked_look(t.list, &found);
    return found;
}

/* Returns the first of the deliveries 1 to 20 that waits, or 0. */
static uint64_t first_waiting(void)
{
    for (uint64_t cseq = 1; cseq <= 20; cseq++) {
        if (unacked_waits(t.list, cseq)) return cseq;
    }
    return 0;
}

/* ---- against a plain array ---- */

static struct {
    struct {
        size_t worker;
        bool open; /* It is not acknowledged, and its sender lives. */
    } at[DELIVERIES + 1];
    uint64_t count;
    uint64_t acked[WORKERS];
    uint64_t turn[WORKERS];
    uint64_t looks;
    uint64_t heard[WORKERS][DELIVERIES + 1]; /* The last look that counts an ack of the delivery. */
} model;

static uint64_t model_open_from(size_t worker, uint64_t from)
{
    for (uint64_t cseq = from; cseq <= model.count; cseq++) {
        if (model.at[cseq].worker == worker && model.at[cseq].open) return cseq;
    }
    return 0;
}

static uint64_t model_oldest(size_t worker)
{
    return model_open_from(worker, model.acked[worker] + 1);
}

static void model_heard(size_t worker, uint64_t cseq)
{
    model.heard[worker][cseq] = model.looks + 1 + UNACKED_LOOKS_PER_WAIT;
}

/* Each worker keeps its first delivery open, so that the list never drops an idle worker. */
static void model_deliver(size_t worker)
{
    if (model_oldest(worker) == 0) model_heard(worker, model.count + 1);
    model.count++;
    model.at[model.count].worker = worker;
    model.at[model.count].open = true;
    deliver(worker, model.count, model.count);
}

static void model_ack(uint64_t cseq)
{
    size_t worker = model.at[cseq].worker;
    if (cseq == 0 || !model.at[cseq].open || cseq == model_open_from(worker, 1)) return;
    assert_true(unacked_acked(t.list, t.senders[worker], cseq, false));
    model.at[cseq].open = false;
    model_heard(worker, cseq);
    if (cseq > model.acked[worker]) model.acked[worker] = cseq;
}

static void model_look(void)
{
    const struct unacked_look found = look(true);
    model.looks++;
    for (size_t worker = 0; worker < WORKERS; worker++) {
        uint64_t lowest = 1;
        while (lowest <= model.count && model.heard[worker][lowest] < model.looks)
            lowest++;
        bool alive = lowest <= model.count;
        for (uint64_t cseq = 1; cseq <= model.count; cseq++) {
            if (model.at[cseq].worker != worker || !model.at[cseq].open) continue;
            bool waits = alive && cseq > model.turn[worker];
            assert_int_equal(unacked_waits(t.list, cseq), waits);
            assert_true(!waits || (found.first <= 1000 + cseq && 1000 + cseq <= found.last));
        }
        uint64_t turn = model_open_from(worker, lowest);
        if (alive) model.turn[worker] = turn != 0 ? turn : model.count;
    }
}

/* The runs of a closed sender have all its open deliveries, and none of another sender. */
static void model_close(size_t worker)
{
    struct writer w = {0};
    unacked_write_runs(t.senders[worker], &w, SIZE_MAX);
    for (struct reader r = reader_of(w.base, w.bytes); reader_left(&r) != 0;) {
        assert_int_equal(reader_varint(&r), CONSUMER);
        uint64_t first = reader_varint(&r);
        for (uint64_t cseq = first, end = first + reader_varint(&r); cseq < end; cseq++) {
            assert_int_equal(model.at[cseq].worker, worker);
            model.at[cseq].open = false;
        }
    }
    for (uint64_t cseq = 1; cseq <= model.count; cseq++)
        assert_false(model.at[cseq].worker == worker && model.at[cseq].open);
    writer_free(&w);
    sender_close(t.senders[worker]);
    t.senders[worker] = new_sender();
    model.turn[worker] = 0;
    memset(model.heard[worker], 0, sizeof model.heard[worker]);
}

static void the_list_agrees_with_a_plain_array(void **state)
{
    (void)state;
    size_t worker = 0;
    while (model.count < DELIVERIES) {
        uint64_t draw = env_random(t.env) % 1000;
        if (env_random(t.env) % 4 == 0) worker = env_random(t.env) % WORKERS;
        bool hangs = worker == model.count / 200 % WORKERS;
        if (draw < 450) {
            model_deliver(worker);
        } else if (draw < 900 && !hangs) {
            uint64_t next = model_oldest(worker);
            model_ack(next == model_open_from(worker, 1) ? model_open_from(worker, next + 1)
                                                         : next);
        } else if (draw < 930 && !hangs) {
            model_ack(env_random(t.env) % (model.count + 1));
        } else if (draw >= 997) {
            model_close(worker);
        } else if (draw >= 930) {
            model_look();
        }
    }
}

/* ---- single rules ---- */

static void a_message_in_progress_keeps_the_queue_behind_it_waiting(void **state)
{
    (void)state;
    deliver(0, 1, 5);
    (void)look(true);
    for (int i = 0; i < 3 * UNACKED_LOOKS_PER_WAIT; i++) {
        assert_true(unacked_acked(t.list, t.senders[0], 1, true));
        (void)look(true);
        assert_int_equal(first_waiting(), 2);
    }
}

static void an_early_ack_leaves_the_queue_waiting(void **state)
{
    (void)state;
    deliver(0, 1, 20);
    assert_true(unacked_acked(t.list, t.senders[0], 20, false));
    for (uint64_t cseq = 1; cseq < 18; cseq++) {
        assert_true(unacked_acked(t.list, t.senders[0], cseq, false));
        (void)look(true);
        (void)look(true);
        assert_true(!unacked_waits(t.list, cseq + 1) && unacked_waits(t.list, cseq + 2));
    }
}

static void a_second_ack_settles_nothing(void **state)
{
    (void)state;
    struct writer w = {0};
    deliver(0, 1, 300);
    for (uint64_t i = 0; i < 600; i++) {
        uint64_t cseq = 1 + i * 7 % 300;
        if (cseq != 1 && cseq != 200) (void)unacked_acked(t.list, t.senders[0], cseq, false);
    }
    unacked_write_runs(t.senders[0], &w, SIZE_MAX);
    assert_int_not_equal(w.bytes, 0);
    assert_true(unacked_acked(t.list, t.senders[0], 200, false));
    assert_true(unacked_acked(t.list, t.senders[0], 1, false));
    w.bytes = 0;
    unacked_write_runs(t.senders[0], &w, SIZE_MAX);
    assert_int_equal(w.bytes, 0);
    writer_free(&w);
}

static void a_stray_stands_for_its_sender_and_for_unlisted_deliveries(void **state)
{
    (void)state;
    deliver(0, 11, 12);
    deliver(1, 13, 14);
    for (int i = 0; i <= UNACKED_LOOKS_PER_WAIT; i++)
        (void)look(true);
    assert_false(unacked_acked(t.list, t.senders[0], 3, false));
    unacked_stray(t.list, &(struct unacked_stray){t.senders[0], 3, true, false, 15});
    unacked_stray(t.list, &(struct unacked_stray){t.senders[0], 4, true, true, 16});
    (void)look(true);
    assert_int_equal(first_waiting(), 4);
    assert_true(unacked_waits(t.list, 11) && unacked_waits(t.list, 15));
    assert_false(unacked_waits(t.list, 14) || unacked_waits(t.list, 16));
}

static uint64_t first_waiting_above(uint64_t floor_cseq, bool acks_all)
{
    struct unacked_look found = {.extends = true, .acks_all = acks_all, .floor_cseq = floor_cseq};
    (void)unacked_look(t.list, &found);
    return first_waiting();
}

static void settled_duplicates_keep_their_place_in_the_queue(void **state)
{
    (void)state;
    deliver(0, 1, 20);
    assert_true(unacked_acked(t.list, t.senders[0], 1, false));
    (void)first_waiting_above(10, false);
    assert_int_equal(first_waiting_above(10, false), 3);
    (void)first_waiting_above(10, true);
    assert_int_equal(first_waiting_above(10, true), 12);
}

static void strays_give_the_oldest_pending_delivery_its_turn(void **state)
{
    (void)state;
    for (uint64_t cseq = 1; cseq <= 5; cseq++)
        unacked_stray(t.list, &(struct unacked_stray){t.senders[0], cseq, true, false, 20});
    assert_int_equal(first_waiting_above(5, false), 2);
    assert_int_equal(first_waiting_above(5, false), 7);
    unacked_stray(t.list, &(struct unacked_stray){t.senders[0], 2, false, false, 20});
    assert_int_equal(first_waiting_above(5, false), 2);
}

static void a_disputed_delivery_is_nobodys_loss(void **state)
{
    (void)state;
    struct worker_search search = {0};
    struct writer w = {0};
    worker_offer(&search, (struct worker){.rank = WORKER_ONLOOKER});
    assert_true(worker_only_watched(&search));
    worker_offer(&search, worker_at(0));
    unacked_add(t.list, &search.best, 1, 1);
    worker_offer(&search, worker_at(1));
    unacked_add(t.list, &search.best, 2, 2);
    assert_true(!unacked_is_disputed(t.list, 1) && unacked_is_disputed(t.list, 2));
    unacked_write_runs(t.senders[0], &w, SIZE_MAX);
    assert_int_equal(w.bytes, 3);
    assert_memory_equal(w.base, ((uint8_t[]){CONSUMER, 1, 1}), 3);
    writer_free(&w);
}

static void deliver_foreign(unsigned consumer, uint64_t cseq)
{
    char reply[64];
    struct worker_search search = {.wanted = true, .best = worker_at(0)};
    snprintf(reply, sizeof reply, "$JS.ACK.S.c%u.1.%u.%u.0.0", consumer, (unsigned)cseq,
             (unsigned)cseq);
    unacked_foreign_delivered(t.all, &(struct message){.reply = text_of(reply), .search = &search});
}

static void a_slowed_workers_report_makes_its_deliveries_wait(void **state)
{
    (void)state;
    for (uint64_t cseq = 5; cseq <= 8; cseq++)
        deliver_foreign(1, cseq);
    unacked_foreign_acked(t.all, &(struct message){.account = &t.accounts[0],
                                                   .subject = TEXT("$JS.ACK.S.c1.1.5.5.0.0")});
    t.senders[0]->slowed_until.ns = env_mono(t.env).ns + NS_PER_S;
    unacked_foreign_slowed(t.all);
    assert_true(step_env_fire(t.env));
    unacked_reported(t.list, writer_all(&t.report));
    (void)look(false);
    assert_int_equal(first_waiting(), 6);
    assert_false(unacked_waits(t.list, 9));
    (void)look(false);
    assert_int_equal(first_waiting(), 0);
}

static void a_watcher_and_its_successors_take_bounded_memory(void **state)
{
    (void)state;
    deliver_foreign(0, 1);
    uint64_t bytes = unacked_lists_bytes(t.all);
    for (uint64_t cseq = 2; cseq < 10000; cseq++)
        deliver_foreign(0, cseq);
    assert_int_equal(unacked_lists_bytes(t.all), bytes);
    for (unsigned consumer = 1; consumer < 2 * UNACKED_FOREIGN_MAX; consumer++)
        deliver_foreign(consumer, 1);
    assert_in_range(unacked_lists_bytes(t.all), bytes, UNACKED_FOREIGN_MAX * bytes);
}

static void one_account_leaves_memory_to_the_next(void **state)
{
    (void)state;
    struct unacked *other = unacked_new(t.all, &t.accounts[1], CONSUMER);
    const struct worker to = worker_at(2);
    unacked_add(other, &to, 1, 1);
    for (uint64_t cseq = 1; cseq < 500000; cseq++) {
        deliver(cseq % 2, cseq, cseq);
        assert_true(unacked_lists_bytes(t.all) <= UNACKED_BUDGET_BYTES_MIN / 4 * 3 + KIB(4));
    }
    assert_true(unacked_acked(other, t.senders[2], 1, false));
    assert_false(unacked_acked(t.list, t.senders[1], 1, false));
    unacked_free(other);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_list_agrees_with_a_plain_array),
        TEST(a_message_in_progress_keeps_the_queue_behind_it_waiting),
        TEST(an_early_ack_leaves_the_queue_waiting),
        TEST(a_second_ack_settles_nothing),
        TEST(a_stray_stands_for_its_sender_and_for_unlisted_deliveries),
        TEST(settled_duplicates_keep_their_place_in_the_queue),
        TEST(strays_give_the_oldest_pending_delivery_its_turn),
        TEST(a_disputed_delivery_is_nobodys_loss),
        TEST(a_slowed_workers_report_makes_its_deliveries_wait),
        TEST(a_watcher_and_its_successors_take_bounded_memory),
        TEST(one_account_leaves_memory_to_the_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
