/* front_fuzz.c - all that a hub may send to a front that has requests in flight. The front's client
 * must stay connected unless the hub has it closed, and nothing may leak. The first byte is the
 * size of a read; if it is odd, the hub has channels.
 * Words: broker/front/front_session.c broker/client/parser.c */
#include "broker/client/conn.h"
#include "broker/front/front.h"
#include "store/base/logger.h"
#include "tests/unit/broker/fake.h"

#define HELLO(version)                                                                             \
    "\"client_id\":1,\"info_on_connect\":true,\"gannet\":{\"sessions\":" #version "}"
#define GREETING(version)                                                                          \
    "INFO {" HELLO(version) "}\r\nINFO {" HELLO(version) ",\"connect_info\":true}\r\n"

static struct fake_env env;
static struct fake_net net;
static struct fake_sock *dialled;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void no_log(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static struct text no_urls(void *ctx, bool websocket)
{
    (void)ctx, (void)websocket;
    return (struct text){0};
}

static void no_tell(void *ctx, const struct interest_row *row)
{
    (void)ctx, (void)row;
}

static void on_empty(void *ctx)
{
    (void)ctx;
}

static struct fake_sock *sock_new(void)
{
    struct fake_sock *s = check_alloc(sizeof *s);
    s->sock.ops = &fake_sock_ops;
    s->sock.peer = FAKE_ADDRESS;
    s->window = SIZE_MAX;
    list_push_back(&net.socks, &s->node);
    return s;
}

static void dial(struct net *n,
                 const char *host,
                 int port,
                 uint64_t timeout_ns,
                 void (*connected)(void *ctx, int rc, bool refused, struct sock *s),
                 void *ctx)
{
    (void)n, (void)host, (void)port, (void)timeout_ns;
    dialled = sock_new();
    connected(ctx, 0, false, &dialled->sock);
}

static void feed(struct fake_sock *s, struct text t, size_t piece)
{
    (void)fake_feed(s, t.at, t.bytes, piece);
    fake_work(&env);
    fake_advance(&env, 30 * NS_PER_MS);
}

static void run(struct listener *listener, const struct front *f, struct text input, size_t piece)
{
    const struct text requests =
        TEXT("PUB a r 1\r\nx\r\nPUB b 0\r\n\r\nPUB $JS.API.INFO r 0\r\n\r\n");
    struct fake_sock *client = sock_new();
    conn_accept(listener, &client->sock);
    feed(client, TEXT("CONNECT {\"headers\":true,\"no_responders\":true}\r\nSUB r 1\r\n"),
         SIZE_MAX);
    feed(client, requests, SIZE_MAX);
    struct fake_sock *hub = dialled;
    bool channels = piece != SIZE_MAX && piece % 2 == 1;
    feed(hub, channels ? TEXT(GREETING(2)) : TEXT(GREETING(1)), SIZE_MAX);
    feed(hub, channels ? TEXT("EXT READY 4\r\n\1\1\1\1\r\n") : TEXT("EXT READY 2\r\n\1\1\r\n"),
         SIZE_MAX);
    feed(hub, TEXT("EXT OPENED 1\r\n\0\r\n"), SIZE_MAX);
    CHECK_EQ(front_figures(f).served, 1);
    feed(hub, input, piece);
    feed(client, requests, SIZE_MAX);
    fake_hangup(hub);
    feed(client, requests, SIZE_MAX);
    CHECK(!client->closing || channels);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static const struct net_ops ops = {.dial = dial};
    if (bytes == 0) return 0;
    logger_redirect(no_log);
    fake_env_init(&env);
    fake_net_init(&net);
    net.base.ops = &ops;
    const struct leaf_url url = {.host = "hub", .port = 1};
    const struct leaf_remote_options remote = {.urls = &url, .url_count = 1};
    struct broker_options o = {.env = &env.base,
                               .net = &net.base,
                               .version = "2.12.0",
                               .accounts = accounts_new(),
                               .leaf = {.remotes = &remote, .remote_count = 1}};
    broker_options_complete(&o);
    struct router *router = router_new(&(struct router_options){.env = o.env, .self = 1});
    const struct ingress ingress = {.o = &o, .router = router};
    const struct listener_options parts = {.env = o.env,
                                           .net = o.net,
                                           .router = router,
                                           .ingress = &ingress,
                                           .broker = &o,
                                           .urls = no_urls};
    struct listener *listener = listener_new(&parts);
    struct leaf *l =
        leaf_links_new(&(struct leaf_parts){.listener = listener, .self = 1, .tell = no_tell});
    struct front *f = front_new(&(struct front_parts){.leaf = l, .listener = listener});
    CHECK(leaf_open(l) == 0);
    run(listener, f, (struct text){(const char *)data + 1, bytes - 1},
        data[0] == 0 ? SIZE_MAX : data[0]);
    leaf_stop(l);
    listener_close(listener, on_empty, NULL);
    LIST_FOREACH_SAFE (struct fake_sock, sock, &net.socks, node)
        fake_sock_free(sock);
    fake_work(&env);
    front_free(f);
    leaf_links_free(l);
    listener_free(listener);
    router_free(router);
    accounts_free(o.accounts);
    return 0;
}
