/* cluster_test.c - two and three nodes over TCP on 127.0.0.1: up, frames, ends, strangers. */
#include "tests/lib/cluster_world.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/frame.h"
#include "cluster/handshake.h"

/* ---- coming up ---- */

static void three_nodes_find_each_other_and_ignore_themselves(void **state)
{
    struct world *w = *state;
    world_start_all(w);
    REACH(w, world_all_up);
    world_run(w, world_never, 300 * NS_PER_MS);
    assert_true(world_all_up(w));
    for (int i = 0; i < NODES; i++) {
        assert_int_equal(w->m[i].ups, 2); /* crossed dials don't flap */
        assert_int_equal(w->m[i].downs, 0);
    }
    struct cluster_peer *p = cluster_peer(w->m[0].c, 12);
    assert_non_null(p);
    assert_string_equal(p->name, "n2");
    assert_string_equal(p->client_urls, "n2");
}

static void a_pair_comes_up_whoever_dials(void **state)
{
    struct world *w = *state;
    static const unsigned rows[][2] = {{2, 0}, {0, 1}, {2, 1}, {3, 3}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        world_start_pair(w, rows[i][0], rows[i][1]);
        world_stop(w, 0);
        world_stop(w, 1);
        REACH(w, world_closed);
    }
}

static bool mesh(struct world *w)
{
    for (int i = 0; i < NODES; i++) {
        if (world_ups(&w->m[i]) != NODES - 1) return false;
    }
    return true;
}

static void one_seed_makes_a_full_mesh(void **state)
{
    struct world *w = *state;
    for (int i = 0; i < NODES; i++) {
        struct start s = world_plain[i];
        s.routes = i == 0 ? 0 : 1;
        world_start(w, i, &s);
    }
    REACH(w, mesh);
    assert_int_equal(cluster_expected(w->m[1].c), 1); /* what is learned counts nowhere */
    world_stop(w, 0);                                 /* the mesh needs the seed no more */
    world_run(w, world_never, 300 * NS_PER_MS);
    assert_int_equal(world_ups(&w->m[1]), 1);
    assert_int_equal(world_ups(&w->m[2]), 1);
}

static bool first_server_is_dead;

/* In the place of the C library's. */
int getaddrinfo(const char *host,
                const char *service,
                const struct addrinfo *hints,
                struct addrinfo **out)
{
    static int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    unsigned char address[4];
    if (real == NULL) *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    bool name = inet_pton(AF_INET, host, address) != 1 && (hints->ai_flags & AI_NUMERICHOST) == 0;
    if (name && __atomic_load_n(&first_server_is_dead, __ATOMIC_RELAXED)) usleep(2500000);
    return real(host, service, hints, out);
}

static void names_that_take_long_are_waited_for(void **state)
{
    struct world *w = *state;
    struct start one = world_plain[0], other = world_plain[1];
    one.host = "localhost";
    one.routes = 2;
    other.routes = 0;
    __atomic_store_n(&first_server_is_dead, true, __ATOMIC_RELAXED);
    world_start(w, 0, &one);
    world_start(w, 1, &other);
    bool up = world_run(w, world_pair_up, 20 * NS_PER_S);
    __atomic_store_n(&first_server_is_dead, false, __ATOMIC_RELAXED);
    assert_true(up);
}

static void client_urls_are_told_to_peers(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    cluster_set_client_urls(w->m[0].c, "10.0.0.1:4222");
    world_run(w, world_never, 50 * NS_PER_MS);
    assert_int_equal(w->m[1].infos, 1);
    assert_string_equal(cluster_peer(w->m[1].c, 11)->client_urls, "10.0.0.1:4222");
}

/* ---- frames ---- */

static void send_frame(struct world *w, enum cluster_lane lane, unsigned number, size_t bytes)
{
    struct slice body = slice_alloc(bytes);
    memcpy(body.at, &number, sizeof number);
    for (size_t i = sizeof number; i < bytes; i++)
        body.at[i] = (uint8_t)(number + i);
    struct slice parts[] = {slice_part(body, 0, bytes / 2),
                            slice_part(body, bytes / 2, bytes - bytes / 2)};
    slice_release(&body);
    cluster_send(w->m[0].c, 12, lane, FRAME_ENGINE, parts, 2);
}
static bool frames_there(struct world *w)
{
    return w->m[1].next[0] == 300 && w->m[1].next[1] == 300 && w->m[1].next[2] == 300;
}

static void lanes_arrive_in_order_and_whole(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    for (unsigned i = 0; i < 300; i++) {
        send_frame(w, CLUSTER_DATA, i, i % 50 == 7 ? MIB(1) : 4 + i * 13);
        send_frame(w, CLUSTER_STREAM, i, i % 30 == 7 ? KIB(200) : 4 + i);
        send_frame(w, CLUSTER_CONTROL, i, 4 + i);
    }
    assert_true(cluster_queued(w->m[0].c, 12, CLUSTER_DATA) > MIB(6));
    REACH(w, frames_there);
    assert_false(w->m[1].disorder);
    assert_true(w->m[1].bytes[2] > MIB(6));
    assert_int_equal(cluster_queued(w->m[0].c, 12, CLUSTER_DATA), 0);
}

static bool dropped(struct world *w)
{
    return w->m[0].downs == 1 && w->m[0].ups == 2 && world_pair_up(w);
}

static void a_full_lane_drops_the_links_instead_of_growing(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    struct slice body = slice_alloc(MIB(16));
    memset(body.at, 0, body.bytes);
    for (int i = 0; i < 12; i++) {
        struct slice part = slice_ref(body);
        cluster_send(w->m[0].c, 12, CLUSTER_DATA, FRAME_INTEREST, &part, 1);
        assert_true(cluster_queued(w->m[0].c, 12, CLUSTER_DATA) <= MIB(130));
    }
    assert_int_equal(w->m[0].downs, 0); /* world_never from inside a send */
    slice_release(&body);
    REACH(w, dropped);
    assert_int_equal(w->m[0].deaths, 0);
}

/* ---- ends ---- */

static bool n2_gone(struct world *w)
{
    return w->closing == 0 && w->m[0].deaths >= 1 && w->m[2].deaths >= 1;
}

static void a_stopped_node_is_dead_at_once_and_comes_back(void **state)
{
    struct world *w = *state;
    world_start_all(w);
    REACH(w, world_all_up);
    world_stop(w, 1);
    assert_true(world_run(w, n2_gone, NS_PER_S / 2));
    struct start again = world_plain[1];
    again.boots = 2;
    world_start(w, 1, &again);
    assert_true(world_run(w, world_all_up, 2 * NS_PER_S));
    assert_int_equal(w->m[0].downs, 1);
}

static void an_older_start_of_a_name_is_fenced(void **state)
{
    struct world *w = *state;
    struct start s = world_plain[1];
    struct start witness = world_plain[0];
    s.boots = 5;
    witness.has_data = true;
    world_start(w, 0, &witness);
    world_start(w, 1, &s);
    REACH(w, world_pair_up);
    world_stop(w, 1);
    REACH(w, world_closed);
    s.boots = 4;
    world_start(w, 1, &s);
    assert_false(world_run(w, world_pair_up, 400 * NS_PER_MS));
}

static bool n4_fenced(struct world *w)
{
    return w->m[3].fenced > 0;
}

static void a_second_node_of_a_name_is_kept_out(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    struct start twin = {.name = "n2", .id = 99, .incarnation = 0, .boots = 9, .routes = 3};
    world_start(w, 3, &twin);
    REACH(w, n4_fenced); /* it meets its successor */
    world_run(w, world_never, 300 * NS_PER_MS);
    assert_int_equal(world_ups(&w->m[3]), 0);
    assert_int_equal(w->m[0].downs, 0);
    assert_int_equal(cluster_peer(w->m[0].c, 12)->id, 12);
    assert_null(cluster_peer(w->m[0].c, 99));
}

static void a_copy_of_a_store_is_kept_out_under_any_name(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    const node_id ids[] = {world_plain[0].id, world_plain[1].id}; /* its own to the one it dials */
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
        struct start copy = {.name = "n4", .id = ids[i], .incarnation = 9, .boots = 9, .routes = 1};
        world_start(w, 3, &copy);
        world_run(w, world_never, 300 * NS_PER_MS);
        assert_int_equal(world_ups(&w->m[3]), 0);
        assert_int_equal(w->m[0].downs, 0);
        assert_string_equal(cluster_peer(w->m[0].c, 12)->name, "n2");
        world_stop(w, 3);
        REACH(w, world_closed);
    }
}

static bool renamed_up(struct world *w)
{
    const struct cluster_peer *p = cluster_peer(w->m[0].c, 12);
    return p != NULL && p->up && world_ups(&w->m[0]) == 1;
}

static void a_node_with_a_new_name_is_reached_by_its_id(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 2, 1);
    world_stop(w, 1);
    REACH(w, world_closed);
    struct start renamed = {.name = "n9", .id = 12, .incarnation = 1, .boots = 2, .routes = 1};
    world_start(w, 1, &renamed);
    REACH(w, renamed_up);
    assert_string_equal(cluster_peer(w->m[0].c, 12)->name, "n9");
}

/* Nodes without a configured name have another one after each start. */
static void a_node_outlives_more_names_than_it_remembers(void **state)
{
    struct world *w = *state;
    char name[8];
    struct start s = {.name = name, .incarnation = 1, .boots = 1, .routes = 1};
    world_start(w, 0, &world_plain[0]);
    world_start(w, 2, &world_plain[2]);
    for (unsigned k = 0; k < 70; k++) {
        snprintf(name, sizeof name, "x%u", k);
        s.id = 100 + k;
        w->m[1].port = 0; /* any: n3 must learn it from n1 */
        world_start(w, 1, &s);
        REACH(w, mesh);
        world_stop(w, 1);
        REACH(w, world_closed);
    }
}

static void strangers_stay_out(void **state)
{
    struct world *w = *state;
    static const struct start rows[] = {
        {.name = "n2", .id = 12, .incarnation = 1, .boots = 1, .routes = 1, .password = "wrong"},
        {.name = "n2", .id = 12, .incarnation = 1, .boots = 1, .routes = 1, .cluster = "c2"},
    };
    world_start(w, 0, &world_plain[0]);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        world_start(w, 1, &rows[i]);
        assert_false(world_run(w, world_pair_up, 300 * NS_PER_MS));
        assert_int_equal(world_ups(&w->m[0]), 0);
        world_stop(w, 1);
        REACH(w, world_closed);
    }
}

static int raw_connect(int port)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    a.sin_port = htons((uint16_t)port);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

static void send_hello(int fd, const struct hello *h)
{
    struct writer w;
    writer_init(&w, 64);
    handshake_encode(&w, h);
    struct slice body = writer_take(&w);
    uint8_t header[FRAME_HEADER_BYTES];
    frame_header(header, &(struct frame){.type = FRAME_HELLO}, &body, 1);
    assert_int_equal(write(fd, header, sizeof header), sizeof header);
    assert_int_equal(write(fd, body.at, body.bytes), body.bytes);
    slice_release(&body);
}

/* Sends a refusal or a goodbye without a greeting. */
static void send_bare(int port, enum hello_kind kind, enum hello_reason reason)
{
    int fd = raw_connect(port);
    send_hello(fd, &(struct hello){.kind = kind, .reason = reason});
    close(fd);
}

static int dialer;

static bool n1_dropped_the_link(struct world *w)
{
    char ignored[512];
    (void)w;
    return recv(dialer, ignored, sizeof ignored, MSG_DONTWAIT) == 0;
}

/* Returns how often n1 was told to give up its store. The order of the names decides whether the
 * link is open when the refusal arrives, so both orders are tried. */
static int greet_and_call_outdated(struct world *w, const char *password)
{
    struct start s = world_plain[0];
    s.password = password;
    s.routes = 0;
    world_start(w, 0, &s);
    const char *const names[] = {"a", "z"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        dialer = raw_connect(w->m[0].port);
        send_hello(dialer, &(struct hello){.kind = HELLO_GREET,
                                       .id = 70 + i,
                                       .epoch = 1,
                                       .cluster = TEXT("c1"),
                                       .name = text_of(names[i]),
                                       .user = TEXT("u"),
                                       .password = text_of(password)});
        send_hello(dialer, &(struct hello){.kind = HELLO_REFUSE, .reason = REASON_OUTDATED});
        REACH(w, n1_dropped_the_link);
        close(dialer);
    }
    return w->m[0].left;
}

static void a_dialer_with_the_password_may_call_a_store_outdated(void **state)
{
    assert_int_equal(greet_and_call_outdated(*state, "p"), 2);
}

static void without_a_password_no_dialer_may_call_a_store_outdated(void **state)
{
    assert_int_equal(greet_and_call_outdated(*state, ""), 0);
}

static void a_stranger_refuses_nobody(void **state)
{
    struct world *w = *state;
    world_start_pair(w, 0, 1);
    for (int reason = 0; reason < HELLO_REASONS; reason++) {
        send_bare(w->m[0].port, HELLO_REFUSE, (enum hello_reason)reason);
        send_bare(w->m[0].port, HELLO_BYE, (enum hello_reason)reason);
        world_run(w, world_never, 10 * NS_PER_MS);
    }
    assert_int_equal(w->m[0].left, 0);
    assert_int_equal(w->m[0].fenced, 0);
    assert_int_equal(w->m[0].downs, 0);
}

static void a_nats_server_is_told_that_the_protocols_differ(void **state)
{
    struct world *w = *state;
    static const char line[] = "CONNECT {\"verbose\":false}\r\n";
    world_start(w, 0, &world_plain[0]);
    int talks = raw_connect(w->m[0].port), waits = raw_connect(w->m[0].port);
    assert_int_equal(write(talks, line, sizeof line - 1), sizeof line - 1);
    world_run(w, world_never, 100 * NS_PER_MS);
    char text[200] = "";
    assert_true(read(talks, text, sizeof text - 1) > 0);
    assert_non_null(strstr(text, "-ERR 'this is a Gannet cluster port"));
    world_run(w, world_never, 2400 * NS_PER_MS); /* the other one waits for an INFO */
    memset(text, 0, sizeof text);
    assert_true(read(waits, text, sizeof text - 1) > 0);
    assert_non_null(strstr(text, "-ERR 'this is a Gannet cluster port"));
    assert_int_equal(read(waits, text, sizeof text), 0);
    close(talks);
    close(waits);
}

static void silent_strangers_keep_no_node_out(void **state)
{
    struct world *w = *state;
    int silent[300];
    struct start first = world_plain[0];
    first.routes = 0; /* it dials nobody itself */
    world_start(w, 0, &first);
    for (size_t i = 0; i < ARRAY_COUNT(silent); i++) {
        silent[i] = raw_connect(w->m[0].port);
        if (i % 50 == 0) world_run(w, world_never, 5 * NS_PER_MS);
    }
    world_run(w, world_never, 20 * NS_PER_MS);
    const struct start second = {
        .name = "n2", .id = 12, .incarnation = 1, .boots = 1, .routes = 1 << 0};
    world_start(w, 1, &second);
    assert_true(world_run(w, world_pair_up, NS_PER_S)); /* strangers may stay for two */
    for (size_t i = 0; i < ARRAY_COUNT(silent); i++)
        close(silent[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(three_nodes_find_each_other_and_ignore_themselves),
        WORLD_TEST(a_pair_comes_up_whoever_dials),
        WORLD_TEST(one_seed_makes_a_full_mesh),
        WORLD_TEST(names_that_take_long_are_waited_for),
        WORLD_TEST(client_urls_are_told_to_peers),
        WORLD_TEST(lanes_arrive_in_order_and_whole),
        WORLD_TEST(a_full_lane_drops_the_links_instead_of_growing),
        WORLD_TEST(a_stopped_node_is_dead_at_once_and_comes_back),
        WORLD_TEST(an_older_start_of_a_name_is_fenced),
        WORLD_TEST(a_second_node_of_a_name_is_kept_out),
        WORLD_TEST(a_copy_of_a_store_is_kept_out_under_any_name),
        WORLD_TEST(a_node_with_a_new_name_is_reached_by_its_id),
        WORLD_TEST(a_node_outlives_more_names_than_it_remembers),
        WORLD_TEST(strangers_stay_out),
        WORLD_TEST(a_stranger_refuses_nobody),
        WORLD_TEST(a_dialer_with_the_password_may_call_a_store_outdated),
        WORLD_TEST(without_a_password_no_dialer_may_call_a_store_outdated),
        WORLD_TEST(silent_strangers_keep_no_node_out),
        WORLD_TEST(a_nats_server_is_told_that_the_protocols_differ),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
