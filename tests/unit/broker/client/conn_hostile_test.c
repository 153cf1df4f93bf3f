/* What a client can do to others, or get, that it shouldn't. */
#include <crypt.h>

#include "tests/unit/broker/client/conn_world.h"

static char *test_hash(const char *password)
{
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    struct crypt_data data = {0};
    assert_non_null(crypt_gensalt_rn("$2a$", 4, "0123456789abcdef", 16, salt, sizeof salt));
    return check_strdup(crypt_r(password, salt, &data));
}

/* Each answer to its own words is memory here, until it is read. */
static void who_talks_and_does_not_read_is_a_slow_consumer(void **state)
{
    struct fixture *f = *state;
    f->o.max_pending = 100000;
    struct fake_sock *s = client(f, QUIET), *other = client(f, QUIET);
    s->window = 0;
    for (int i = 0; i < 100 && !s->closing; i++) {
        char pings[600 * 6 + 1];
        for (size_t k = 0; k < 600; k++)
            memcpy(pings + k * 6, "PING\r\n", 7);
        feed(f, s, pings);
    }
    assert_true(s->closing);
    assert_int_equal(f->listener->stats.slow_consumers, 1);
    feed(f, other, "PING\r\n");
    expect(f, other, "PONG\r\n");
}

/* Its answer waits; nobody else would free it. */
static void a_client_that_leaves_while_its_refusal_waits_is_forgotten(void **state)
{
    struct fixture *f = *state;
    f->o.token = "secret";
    for (int i = 0; i < THROTTLE_FREE + 1; i++) {
        struct fake_sock *s = fake_connect(&f->net, &f->env);
        feed(f, s, "CONNECT {\"auth_token\":\"guess\"}\r\n");
        fake_sock_free(s);
    }
    assert_int_equal(f->listener->conn_count, 0);
    f->o.token = NULL;
}

/* One address must not keep the others waiting with passwords that take their time. */
static void hashes_of_one_address_wait_behind_each_other(void **state)
{
    struct fixture *f = *state;
    char *name = check_strdup("h"), *hash = test_hash("foo");
    struct broker_user user = {.name = name, .password = hash};
    struct fake_sock *crowd[20], *other;
    static const char login[] =
        "CONNECT {\"user\":\"h\",\"pass\":\"foo\",\"verbose\":false}\r\nPING\r\n";
    f->o.users = &user;
    f->o.user_count = 1;
    for (size_t i = 0; i < ARRAY_COUNT(crowd); i++) {
        crowd[i] = fake_connect(&f->net, &f->env);
        feed(f, crowd[i], login);
    }
    fake_address = "10.9.9.9:6000";
    other = fake_connect(&f->net, &f->env);
    fake_address = FAKE_ADDRESS;
    (void)fake_got(other);
    feed(f, other, login);
    for (int i = 0; i < 2; i++)
        fake_work_one(&f->env);
    expect(f, other, "PONG\r\n");
    /* Nobody is hashed for who is gone. */
    for (size_t i = 1; i < ARRAY_COUNT(crowd); i++)
        fake_hangup(crowd[i]);
    fake_work_one(&f->env);
    assert_int_equal(f->listener->conn_count, 2);
    assert_true(list_empty(&f->env.jobs));
    f->o.user_count = 0;
    free(name);
    free(hash);
}

/* In order of arrival, each hash of a long queue would end just after its client has given up. */
static void the_newest_client_of_an_address_is_hashed_next(void **state)
{
    struct fixture *f = *state;
    char *name = check_strdup("h"), *hash = test_hash("foo");
    struct broker_user user = {.name = name, .password = hash};
    struct fake_sock *crowd[3];
    f->o.users = &user;
    f->o.user_count = 1;
    for (size_t i = 0; i < ARRAY_COUNT(crowd); i++) {
        crowd[i] = fake_connect(&f->net, &f->env);
        (void)fake_got(crowd[i]);
        feed(f, crowd[i], "CONNECT {\"user\":\"h\",\"pass\":\"foo\"," QUIET "}\r\nPING\r\n");
    }
    fake_work_one(&f->env);
    fake_work_one(&f->env);
    expect(f, crowd[2], "PONG\r\n");
    expect(f, crowd[1], "");
    fake_work_one(&f->env);
    expect(f, crowd[1], "PONG\r\n");
    f->o.user_count = 0;
    free(name);
    free(hash);
}

static void a_second_login_counts_in_its_account(void **state)
{
    struct fixture *f = *state;
    struct account *a = accounts_add(f->o.accounts, TEXT("A")),
                   *b = accounts_add(f->o.accounts, TEXT("B"));
    struct broker_user users[] = {{.name = check_strdup("a"), .account = a},
                                  {.name = check_strdup("b"), .account = b}};
    b->max_conns = 0;
    f->o.users = users;
    f->o.user_count = 2;
    struct fake_sock *s = client(f, QUIET ",\"user\":\"a\",\"pass\":\"\"");
    feed(f, s, "CONNECT {" QUIET ",\"user\":\"b\",\"pass\":\"\"}\r\nPING\r\n");
    expect(f, s, "-ERR 'maximum account active connections exceeded'\r\n");
    fake_advance(&f->env, 50 * NS_PER_MS);
    assert_true(s->closing);
    f->o.user_count = 0;
    free(users[0].name);
    free(users[1].name);
}

/* Whoever it was before could only answer; now a message with a reply subject comes. */
static void a_second_login_keeps_no_right_to_answer(void **state)
{
    struct fixture *f = *state;
    struct permissions *answers = permissions_new(), *listens = permissions_new();
    struct broker_user users[] = {{.name = "a", .permissions = answers},
                                  {.name = "b"},
                                  {.name = "c", .permissions = listens}};
    answers->responses = true;
    permissions_give(listens, PERMISSIONS_PUB_ALLOW);
    f->o.users = users;
    f->o.user_count = 3;
    struct fake_sock *s = client(f, QUIET ",\"user\":\"a\",\"pass\":\"\"");
    struct fake_sock *other = client(f, QUIET ",\"user\":\"b\",\"pass\":\"\"");
    feed(f, s, "CONNECT {" QUIET ",\"user\":\"b\",\"pass\":\"\"}\r\nSUB x 1\r\n");
    feed(f, other, "PUB x r 0\r\n\r\n");
    expect(f, s, "MSG x 1 r 0\r\n\r\n");
    feed(f, s, "CONNECT {" QUIET ",\"user\":\"c\",\"pass\":\"\"}\r\n");
    feed(f, other, "PUB x r 0\r\n\r\n");
    feed(f, s, "PUB r 0\r\n\r\n");
    expect(f, s, "MSG x 1 r 0\r\n\r\n-ERR 'Permissions Violation for Publish to \"r\"'\r\n");
    f->o.user_count = 0;
    permissions_free(answers);
    permissions_free(listens);
}

/* The link of a peer that is too slow, or a client that is too quick, for a while. */
static bool link_full;

static bool on_full(void *ctx, node_id peer)
{
    (void)ctx;
    assert_int_equal(peer, 7);
    return link_full;
}

static bool on_relayed(struct sub *s, const struct message *m)
{
    ++*(int *)s->owner;
    if (link_full) sender_stall(m->from, 7);
    return true;
}

static void who_fills_a_peers_link_waits_for_it(void **state)
{
    struct fixture *f = *state;
    int relayed = 0;
    struct sub far = {.account = accounts_global(f->o.accounts),
                      .subject = TEXT("far"),
                      .deliver = on_relayed,
                      .owner = &relayed};
    f->listener->o.full = on_full;
    router_subscribe(f->router, &far);
    struct fake_sock *s = client(f, QUIET), *other = client(f, QUIET);
    link_full = true;
    feed(f, s, "PUB far 1\r\na\r\nPUB far 1\r\nb\r\nPUB far 1\r\nc\r\nPING\r\n");
    assert_int_equal(relayed, 1); /* not all that one read brought */
    fake_advance(&f->env, NS_PER_S);
    listener_hold(f->listener, false);
    assert_int_equal(relayed, 1);
    feed(f, other, "PING\r\n");
    expect(f, other, "PONG\r\n");
    link_full = false;
    fake_advance(&f->env, 20 * NS_PER_MS);
    assert_int_equal(relayed, 3);
    expect(f, s, "PONG\r\n");
    router_unsubscribe(f->router, &far);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(who_talks_and_does_not_read_is_a_slow_consumer),
        TEST(a_client_that_leaves_while_its_refusal_waits_is_forgotten),
        TEST(hashes_of_one_address_wait_behind_each_other),
        TEST(the_newest_client_of_an_address_is_hashed_next),
        TEST(a_second_login_counts_in_its_account),
        TEST(a_second_login_keeps_no_right_to_answer),
        TEST(who_fills_a_peers_link_waits_for_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
