/* shares_test.c - two accounts publish into a model of the log's queue, on a fake clock. */
#include "tests/unit/broker/client/conn_world.h"

#define WINDOW KIB(256)
#define BODY_BYTES 1000
#define MANY 50
#define TICKS 1000
#define TICK_NS NS_PER_MS
#define TICK_MESSAGES 32 /* The log stores so many in a tick. */

struct tenant {
    struct sub sub;
    struct fake_sock *socks[MANY];
    size_t count;
    unsigned burst; /* Messages that a connection sends at a time. */
    uint64_t taken;
};

static struct broker_user users[2];
static struct tenant tenants[2];
static uint64_t queued, queued_most;
static bool crowded;

static bool on_message(struct sub *sub, const struct message *m)
{
    ((struct tenant *)sub->owner)->taken++;
    queued += m->body.bytes;
    if (queued > queued_most) queued_most = queued;
    crowded |= queued > WINDOW;
    sender_logged(m->from, m->body.bytes, WINDOW, crowded);
    return true;
}

static void join(struct fixture *f, size_t index, size_t count, unsigned burst)
{
    static char names[2][2] = {"a", "b"};
    struct tenant *t = &tenants[index];
    struct account *account = accounts_add(f->o.accounts, text_of(names[index]));
    users[index] = (struct broker_user){.name = names[index], .account = account};
    f->o.users = users;
    f->o.user_count = index + 1;
    *t = (struct tenant){.count = count, .burst = burst};
    t->sub =
        (struct sub){.account = account, .subject = TEXT("s"), .deliver = on_message, .owner = t};
    router_subscribe(f->router, &t->sub);
    for (size_t i = 0; i < count; i++) {
        t->socks[i] = client(f, index == 0 ? QUIET ",\"user\":\"a\",\"pass\":\"\""
                                           : QUIET ",\"user\":\"b\",\"pass\":\"\"");
    }
}

static void send_bursts(struct tenant *t)
{
    char message[BODY_BYTES + 32];
    int bytes =
        snprintf(message, sizeof message, "PUB s %d\r\n%*s\r\n", BODY_BYTES, BODY_BYTES, "");
    for (size_t i = 0; i < t->count; i++) {
        for (unsigned k = 0; k < t->burst; k++) {
            if (!fake_feed(t->socks[i], message, (size_t)bytes, SIZE_MAX)) break;
        }
    }
}

/* Runs for a second. The first account always gets to send first. */
static void run(struct fixture *f, uint64_t tick_bytes)
{
    queued = queued_most = 0;
    crowded = false;
    for (unsigned tick = 0; tick < TICKS; tick++) {
        send_bursts(&tenants[0]);
        send_bursts(&tenants[1]);
        queued -= queued < tick_bytes ? queued : tick_bytes;
        if (crowded && queued <= WINDOW / 4 * 3) {
            crowded = false;
            listener_hold(f->listener, false);
        }
        fake_advance(&f->env, TICK_NS);
    }
    router_unsubscribe(f->router, &tenants[0].sub);
    router_unsubscribe(f->router, &tenants[1].sub);
    f->o.user_count = 0;
}

static void one_connection_gets_as_much_as_fifty(void **state)
{
    join(*state, 0, MANY, 64);
    join(*state, 1, 1, 256);
    run(*state, TICK_MESSAGES * BODY_BYTES);
    uint64_t half = TICKS * TICK_MESSAGES / 2;
    assert_in_range(tenants[0].taken, half * 9 / 10, half * 11 / 10);
    assert_in_range(tenants[1].taken, half * 9 / 10, half * 11 / 10);
    assert_true(queued_most < WINDOW + MIB(1));
}

static void a_quiet_account_is_never_held(void **state)
{
    join(*state, 0, MANY, 64);
    join(*state, 1, 1, 1);
    run(*state, TICK_MESSAGES * BODY_BYTES);
    assert_int_equal(tenants[1].taken, TICKS);
    assert_int_equal(users[1].account->log_holds, 0);
    assert_true(tenants[0].taken > TICKS * (TICK_MESSAGES - 2));
}

static void rate_limits_hold_for_all_connections_together(void **state)
{
    join(*state, 0, MANY, 4);
    join(*state, 1, 1, 64);
    users[0].account->rate.msgs = 2000;
    users[1].rate.bytes = 3000 * BODY_BYTES;
    run(*state, WINDOW);
    /* A tenth of a second is allowed ahead, and each connection's last message. */
    assert_in_range(tenants[0].taken, 2000, 2200 + MANY);
    assert_in_range(tenants[1].taken, 3000, 3300 + 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(one_connection_gets_as_much_as_fifty),
        TEST(a_quiet_account_is_never_held),
        TEST(rate_limits_hold_for_all_connections_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
