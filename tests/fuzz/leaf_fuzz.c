/* leaf_fuzz.c - all that the other side of a leaf link may send, to a link that was accepted or
 * dialled: INFO, CONNECT, interest, messages, the answer to a WebSocket upgrade and its frames; and
 * the rows and relayed names of a peer. A second link and a client must stay open, and when the
 * fuzzed link is gone, no interest of it may be left.
 * The first byte chooses the kind of input, and the second the size of a read.
 * Words: broker/leaf/leaf_handshake.c broker/leaf/leaf_rules.c broker/client/parser.c */
#include <stdio.h>

#include "broker/leaf/leaf_impl.h"
#include "store/base/logger.h"
#include "tests/unit/broker/fake.h"

enum kind { ACCEPTED, LOGGED_IN, DIALLED, DIALLED_UP, UPGRADING, FRAMED, PEER, KINDS };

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

static void no_relay(void *ctx,
                     node_id peer,
                     const struct message *m,
                     bool plain,
                     const struct text *q,
                     size_t n)
{
    (void)ctx, (void)peer, (void)m, (void)plain, (void)q, (void)n;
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
}

static struct leaf_link *last_link(const struct leaf *l)
{
    return CONTAINER_OF(l->links.head.prev, struct leaf_link, in_leaf);
}

/* Each line is a row "subject|queue", or a relayed name if it has no bar. */
static void feed_peer(struct leaf *l, struct account *a, struct text lines)
{
    const struct message m = {.account = a, .subject = TEXT("a.b"), .reply = TEXT("r")};
    for (uint32_t count = 1; lines.bytes != 0; count++) {
        struct interest_row row = {.queue = text_cut(&lines, '\n'), .count = count % 4};
        row.subject = text_cut(&row.queue, '|');
        if (row.queue.at == NULL) leaf_peers_relayed(l, &m, &row.subject, 1);
        if (row.queue.at != NULL) leaf_peers_row(l, 2, a, &row);
    }
}

static struct fake_sock *open_link(struct leaf *l, enum kind kind)
{
    char head[256];
    if (kind <= LOGGED_IN || kind == PEER) {
        struct fake_sock *s = sock_new();
        leaf_accept(l, &s->sock, false);
        if (kind == LOGGED_IN)
            feed(s, TEXT("CONNECT {\"headers\":true,\"gannet\":{\"version\":\"1\"}}\r\n"),
                 SIZE_MAX);
        return s;
    }
    fake_advance(&env, 10 * NS_PER_MS);
    if (kind == DIALLED_UP)
        feed(dialled, TEXT("INFO {\"client_id\":1,\"leafnode_urls\":[\"h:1\"]}\r\n"), SIZE_MAX);
    if (kind != FRAMED) return dialled;
    (void)snprintf(head, sizeof head, "HTTP/1.1 101 OK\r\nSec-WebSocket-Accept: %s\r\n\r\n",
                   last_link(l)->upgrade);
    feed(dialled, text_of(head), SIZE_MAX);
    return dialled;
}

static void run(struct leaf *l, enum kind kind, struct text input, size_t piece)
{
    struct account *a = accounts_global(l->o->accounts);
    struct fake_sock *client = sock_new(), *other = sock_new();
    conn_accept(l->parts.listener, &client->sock);
    feed(client, TEXT("CONNECT {\"headers\":true}\r\nSUB a.* 1\r\nSUB a.b g 2\r\n"), SIZE_MAX);
    leaf_accept(l, &other->sock, false);
    feed(other,
         TEXT("CONNECT {\"cluster\":\"no name that a fuzzer finds\"}\r\nLS+ >\r\nLS+ a.b h 2\r\n"),
         SIZE_MAX);
    const struct leaf_account *la = leaf_account_of(l, a);
    size_t wanted = la->wanted_by_key.count;
    struct fake_sock *s = open_link(l, kind);
    if (kind == PEER) feed_peer(l, a, input);
    if (kind != PEER) feed(s, input, piece);
    feed(client, TEXT("PUB a.b r 1\r\nx\r\nPUB $JS.API.INFO r 0\r\n\r\n"), SIZE_MAX);
    leaf_peers_forget(l, 2);
    fake_hangup(s);
    fake_advance(&env, 10 * NS_PER_MS);
    CHECK(!client->closing && !other->closing);
    CHECK_EQ(la->wanted_by_key.count, wanted);
    CHECK_EQ(la->trie.sub_count, 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static const struct net_ops ops = {
        .listen = fake_listen, .unlisten = fake_unlisten, .dial = dial};
    if (bytes < 2) return 0;
    enum kind kind = data[0] % KINDS;
    logger_redirect(no_log);
    fake_env_init(&env);
    fake_net_init(&net);
    net.base.ops = &ops;
    const struct leaf_url url = {.host = "hub", .port = 1, .websocket = kind >= UPGRADING};
    const struct leaf_remote_options remote = {.urls = &url, .url_count = 1};
    struct broker_options o = {.env = &env.base,
                               .net = &net.base,
                               .version = "2.12.0",
                               .accounts = accounts_new(),
                               .leaf = {.host = "hub",
                                        .remotes = &remote,
                                        .remote_count = kind >= DIALLED && kind != PEER}};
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
    struct leaf *l = leaf_links_new(
        &(struct leaf_parts){.listener = listener, .self = 1, .tell = no_tell, .relay = no_relay});
    CHECK(leaf_open(l) == 0);
    run(l, kind, (struct text){(const char *)data + 2, bytes - 2},
        data[1] == 0 ? SIZE_MAX : data[1]);
    leaf_stop(l);
    listener_close(listener, on_empty, NULL);
    LIST_FOREACH_SAFE (struct fake_sock, sock, &net.socks, node)
        fake_sock_free(sock);
    fake_work(&env);
    leaf_links_free(l);
    listener_free(listener);
    router_free(router);
    accounts_free(o.accounts);
    return 0;
}
