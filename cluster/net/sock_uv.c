/* sock_uv.c - TCP for sock.h. The descriptors are ours, libuv only watches them (uv_poll): so a
 * write is one sendmsg from the caller's own buffers, a read one recv into the owner's, and nothing
 * is allocated for either.
 *
 * Life of a connection: made by accept or dial, reading as soon as its owner is known; `closing`
 * from the first of close(), the peer's end, and an error (which may wait for the input before it);
 * closed() from libuv's close callback; then freed.
 * A dial: resolve (lookup_uv.h), then one address after the other; each gets its
 * share of what is left of the time, so that a first address that swallows packets doesn't cost the
 * others theirs. */
#include "cluster/net/sock.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "cluster/net/address.h"
#include "cluster/net/listen_fd.h"
#include "cluster/net/lookup_uv.h"
#include "store/base/err.h"
#include "store/base/list.h"
#include "store/base/scheduler.h"

#define PARTS_MAX 64   /* of one sendmsg */
#define READS_MAX 8    /* in one turn: a fast peer must not starve the others */
#define ACCEPTS_MAX 64 /* in one turn */
#define DROPS_MAX 32   /* reads of what comes after the end; a peer that goes on is reset */
#define KEEPALIVE_S 15
/* The kernel buffers megabytes for a peer that doesn't read. That counts towards a container's
 * memory, and at the machine's limit for TCP all sockets stall. So only a few sockets get that. */
#define ROOMY_SOCKETS 24
#define UNSENT_BYTES (64 << 10) /* What the kernel holds for each further one, beyond its window. */
#define CONNECT_NS NS_PER_S

struct net_uv {
    struct net net; /* first */
    struct env *env;
    uv_loop_t *loop;
    size_t refs;       /* itself, and each handle that is not closed yet */
    struct list dials; /* under way */
    struct lookups_uv lookups;
    bool freed;
    int spare_fd; /* given up to accept and close a connection when descriptors are out */
    struct early_port {
        int fd, port;
    } early[2]; /* net_uv_listen_early */
    size_t early_count;
};

struct sock_uv {
    struct sock sock; /* first */
    struct net_uv *net;
    uv_poll_t poll;
    int fd;
    int watched; /* UV_READABLE, UV_WRITABLE: what the poll waits for */
    bool closing, reset;
    int rc;
    char peer[NET_ADDRESS_BYTES];
    bool owner_busy; /* It is processing a read, or has paused. */
    bool told_broken, input_wanted;
    bool output_ended;
    int failure;     /* The errno of a failure that is not reported yet, or 0. */
};

struct sock_listener {
    struct net_uv *net;
    uv_poll_t poll;
    int fd;
    bool closing;
    void (*accepted)(void *ctx, struct sock *s);
    void *ctx;
};

struct dial {
    struct net_uv *net;
    struct list_node node; /* in dials */
    struct net_lookup *lookup; /* NULL unless the name is being resolved. */
    uv_timer_t timer;
    char service[16];
    struct net_addresses found;
    size_t next; /* The address to try next. */
    struct sock_uv *sock;          /* the attempt; NULL: none */
    uint64_t end_ns;
    int rc;
    bool refused, over;
    void (*connected)(void *ctx, int rc, bool refused, struct sock *s);
    void *ctx;
};

static void net_unref(struct net_uv *n)
{
    if (--n->refs > 0) return;
    if (n->spare_fd >= 0) close(n->spare_fd);
    free(n);
}

/* ---- a connection ---- */

static struct sock_uv *sock_self(struct sock *s)
{
    return (struct sock_uv *)(void *)s;
}

/* A close with unread bytes is a reset, and a reset can overtake our last words: an -ERR that tells
 * a client why. So the stream is ended first, and what has come in until now is taken and dropped.
 */
static void close_politely(int fd)
{
    char dropped[16 << 10];
    shutdown(fd, SHUT_WR);
    for (int i = 0; i < DROPS_MAX; i++) {
        if (recv(fd, dropped, sizeof dropped, MSG_DONTWAIT) <= 0) break;
    }
    close(fd);
}

static void sock_closed(uv_handle_t *handle)
{
    struct sock_uv *s = handle->data;
    struct net_uv *net = s->net;
    close_politely(s->fd);
    if (s->sock.events != NULL) s->sock.events->closed(&s->sock, s->rc, s->reset);
    free(s);
    net_unref(net);
}

static void sock_end(struct sock_uv *s, int rc, bool reset)
{
    if (s->closing) return;
    s->closing = true;
    s->rc = rc;
    s->reset = reset;
    uv_close((uv_handle_t *)&s->poll, sock_closed);
}

static void sock_fail(struct sock_uv *s, int number)
{
    sock_end(s, E_NET, number == ECONNRESET || number == EPIPE);
}

static void sock_event(uv_poll_t *poll, int status, int events);

static void watch(struct sock_uv *s, int events)
{
    if (s->closing || s->watched == events) return;
    s->watched = events;
    int rc = events == 0 ? uv_poll_stop(&s->poll) : uv_poll_start(&s->poll, events, sock_event);
    if (rc != 0) sock_fail(s, 0);
}

/* Returns NULL if the owner has paused. Nothing is read then until it resumes. */
static void *sock_room(struct sock_uv *s, size_t *bytes)
{
    void *to = s->sock.events->room(&s->sock, bytes);
    if (*bytes == 0) watch(s, s->watched & ~UV_READABLE);
    return *bytes == 0 || s->closing ? NULL : to;
}

/* Returns true if more may be waiting. */
static bool sock_receive(struct sock_uv *s, void *to, size_t room)
{
    ssize_t n = recv(s->fd, to, room, 0);
    if (n > 0) {
        s->sock.events->data(&s->sock, (size_t)n);
        return (size_t)n == room;
    }
    if (n < 0 && errno == EINTR) return true;
    if (n == 0 && (s->failure == 0 || s->failure == EPIPE)) {
        sock_end(s, 0, s->failure != 0); /* With EPIPE the peer closed before we wrote. */
    } else if (s->failure != 0) {
        sock_fail(s, s->failure);
    } else if (errno != EAGAIN) {
        sock_fail(s, errno);
    }
    return false;
}

static void sock_read(struct sock_uv *s)
{
    size_t room = 0;
    void *to = NULL;
    bool more = true;
    s->owner_busy = true;
    (void)scheduler_spend(s->net->env, 0); /* The first read of an iteration starts its time. */
    for (int i = 1; !s->closing && (to = sock_room(s, &room)) != NULL && more; i++) {
        more = sock_receive(s, to, room) && i < READS_MAX &&
               scheduler_spend(s->net->env, SCHEDULER_CLOCK_WORK);
    }
    s->owner_busy = to == NULL;
}

/* A client may send a burst and close at once, which resets the connection if it has left anything
 * unread. What it sent still counts, so the failure is reported only after the owner has taken
 * that. Until then writes are dropped, as they would be if the reset were still on its way. */
static void sock_fail_later(struct sock_uv *s, int number)
{
    if (s->failure == 0) s->failure = number != 0 ? number : EIO;
    watch(s, UV_READABLE);
}

/* Returns false if the connection has ended now. */
static bool sock_write_failed(struct sock_uv *s, int number)
{
    int unread = 0;
    bool input = s->owner_busy || (ioctl(s->fd, FIONREAD, &unread) == 0 && unread != 0);
    bool later =
        input && s->sock.events->broken != NULL && (number == ECONNRESET || number == EPIPE);
    (later ? sock_fail_later : sock_fail)(s, number);
    return later;
}

static void sock_read_failed(struct sock_uv *s)
{
    if (!s->told_broken) {
        s->told_broken = true;
        s->input_wanted = sock_tell_broken(&s->sock);
        if (s->input_wanted && !s->closing) s->sock.events->drained(&s->sock);
    }
    sock_read(s);
    if (!s->input_wanted) sock_fail(s, s->failure);
}

/* status < 0: the kernel reports an error on the socket; libuv has stopped watching. */
static void sock_event(uv_poll_t *poll, int status, int events)
{
    struct sock_uv *s = poll->data;
    if (status < 0) {
        int number = 0;
        socklen_t bytes = sizeof number;
        s->watched = 0;
        getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &number, &bytes);
        sock_fail_later(s, number);
    }
    if (s->failure != 0) {
        sock_read_failed(s);
        return;
    }
    if (events & UV_WRITABLE) {
        watch(s, s->watched & ~UV_WRITABLE);
        s->sock.events->drained(&s->sock);
    }
    if (!s->closing && (events & UV_READABLE)) sock_read(s);
}

/* One sendmsg over the next parts, from `skip` bytes into the first. */
static ssize_t send_parts(int fd, const struct sock_part *parts, size_t count, size_t skip)
{
    struct iovec iov[PARTS_MAX];
    size_t used = 0;
    for (size_t i = 0; i < count && used < PARTS_MAX; i++) {
        if (parts[i].bytes == skip) {
            skip = 0;
            continue;
        }
        iov[used++] = (struct iovec){.iov_base = (uint8_t *)(uintptr_t)parts[i].at + skip,
                                     .iov_len = parts[i].bytes - skip};
        skip = 0;
    }
    if (used == 0) return 0;
    struct msghdr message = {.msg_iov = iov, .msg_iovlen = used};
    ssize_t n;
    do {
        n = sendmsg(fd, &message, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    return n;
}

static ptrdiff_t uv_sock_write(struct sock *sock, const struct sock_part *parts, size_t count)
{
    struct sock_uv *s = sock_self(sock);
    size_t total = 0, taken = 0, at = 0, skip = 0;
    if (s->closing) return E_NET;
    for (size_t i = 0; i < count; i++)
        total += parts[i].bytes;
    if (s->failure != 0 || s->output_ended) return (ptrdiff_t)total;
    while (taken < total) {
        ssize_t n = send_parts(s->fd, parts + at, count - at, skip);
        if (n < 0 && errno != EAGAIN) return sock_write_failed(s, errno) ? (ptrdiff_t)total : E_NET;
        if (n <= 0) {
            watch(s, s->watched | UV_WRITABLE);
            break;
        }
        taken += (size_t)n;
        for (skip += (size_t)n; at < count && skip >= parts[at].bytes; at++)
            skip -= parts[at].bytes;
    }
    return (ptrdiff_t)taken;
}

static void uv_sock_resume(struct sock *sock)
{
    struct sock_uv *s = sock_self(sock);
    s->owner_busy = false;
    watch(s, s->watched | UV_READABLE);
}

static void uv_sock_close(struct sock *sock)
{
    sock_end(sock_self(sock), E_CANCELED, false);
}

static bool uv_sock_end_output(struct sock *sock)
{
    struct sock_uv *s = sock_self(sock);
    s->output_ended = !s->closing && shutdown(s->fd, SHUT_WR) == 0;
    return s->output_ended;
}

static const struct sock_ops sock_uv_ops = {
    .end_output = uv_sock_end_output,
    .write = uv_sock_write,
    .resume = uv_sock_resume,
    .close = uv_sock_close,
};

/* Options that can't be had (a unix socket in a test, an odd kernel) don't end the connection. */
static void tune(const struct net_uv *net, int fd)
{
    static const struct {
        int level, name, value;
    } rows[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S},
        {IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_S},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        setsockopt(fd, rows[i].level, rows[i].name, &rows[i].value, sizeof rows[i].value);
    if (net->refs > ROOMY_SOCKETS)
        setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){UNSENT_BYTES}, sizeof(int));
}

/* Takes over fd. NULL: libuv doesn't want it; fd is then closed. */
static struct sock_uv *sock_new(struct net_uv *net, int fd)
{
    struct sock_uv *s = check_alloc(sizeof *s);
    s->sock.ops = &sock_uv_ops;
    s->net = net;
    s->fd = fd;
    if (uv_poll_init(net->loop, &s->poll, fd) != 0) {
        close(fd);
        free(s);
        return NULL;
    }
    s->poll.data = s;
    net->refs++;
    tune(net, fd);
    return s;
}

static void learn_peer(struct sock_uv *s)
{
    union address peer = {0};
    socklen_t bytes = sizeof peer;
    getpeername(s->fd, &peer.any, &bytes);
    if (peer.any.sa_family == AF_INET6)
        address_text(AF_INET6, &peer.v6.sin6_addr, ntohs(peer.v6.sin6_port), s->peer);
    else
        address_text(peer.any.sa_family, &peer.v4.sin_addr, ntohs(peer.v4.sin_port), s->peer);
    s->sock.peer = s->peer;
}

/* ---- listening ---- */

static void accept_one(struct sock_listener *l, int fd)
{
    struct sock_uv *s = sock_new(l->net, fd);
    if (s == NULL) return;
    learn_peer(s);
    l->accepted(l->ctx, &s->sock);
    if (s->closing) return;
    CHECK(s->sock.events != NULL);
    watch(s, s->watched | UV_READABLE);
}

/* Without a descriptor a waiting connection would make the poll spin: it is taken and closed. */
static void shed(struct sock_listener *l)
{
    if (l->net->spare_fd < 0) return;
    close(l->net->spare_fd);
    int fd = accept(l->fd, NULL, NULL);
    if (fd >= 0) close(fd);
    l->net->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void listener_event(uv_poll_t *poll, int status, int events)
{
    struct sock_listener *l = poll->data;
    (void)status;
    (void)events;
    for (int i = 0; i < ACCEPTS_MAX && !l->closing; i++) {
        int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            accept_one(l, fd);
        } else if (errno == EMFILE || errno == ENFILE) {
            shed(l);
            return;
        } else if (errno != EINTR && errno != ECONNABORTED) {
            return;
        }
    }
}

void net_uv_listen_early(struct net *net, const char *host, int port)
{
    struct net_uv *n = (struct net_uv *)(void *)net;
    if (port <= 0 || port > UINT16_MAX) return;
    int fd = listen_fd(host, port);
    if (fd < 0) return; /* whoever listens in earnest hears why */
    CHECK(n->early_count < ARRAY_COUNT(n->early));
    n->early[n->early_count++] = (struct early_port){fd, port};
}

/* Returns the socket that already listens on the port, or -1. */
static int take_early(struct net_uv *n, int port)
{
    for (size_t i = 0; i < n->early_count; i++) {
        int fd = n->early[i].fd;
        if (n->early[i].port != port) continue;
        n->early[i] = n->early[--n->early_count];
        return fd;
    }
    return -1;
}

static int net_uv_listen(struct net *net,
                         const char *host,
                         int *port,
                         void (*accepted)(void *ctx, struct sock *s),
                         void *ctx,
                         struct sock_listener **out)
{
    struct net_uv *n = (struct net_uv *)(void *)net;
    if (*port < 0 || *port > UINT16_MAX) return E_INVAL;
    int fd = take_early(n, *port);
    if (fd < 0) fd = listen_fd(host, *port);
    if (fd < 0) return fd;
    struct sock_listener *l = check_alloc(sizeof *l);
    *l = (struct sock_listener){.net = n, .fd = fd, .accepted = accepted, .ctx = ctx};
    if (uv_poll_init(n->loop, &l->poll, fd) != 0) {
        close(fd);
        free(l);
        return E_NET;
    }
    l->poll.data = l;
    n->refs++;
    int rc = uv_poll_start(&l->poll, UV_READABLE, listener_event);
    CHECK(rc == 0);
    *port = listen_fd_port(fd);
    *out = l;
    return 0;
}

static void listener_closed(uv_handle_t *handle)
{
    struct sock_listener *l = handle->data;
    close(l->fd);
    net_unref(l->net);
    free(l);
}

static void net_uv_unlisten(struct sock_listener *l)
{
    if (l == NULL || l->closing) return;
    l->closing = true;
    uv_close((uv_handle_t *)&l->poll, listener_closed);
}

/* ---- dialing ---- */

static void dial_release(struct dial *d)
{
    struct net_uv *net = d->net;
    list_remove(&d->node);
    free(d);
    net_unref(net);
}

static void dial_timer_closed(uv_handle_t *handle)
{
    struct dial *d = handle->data;
    struct sock_uv *s = d->sock;
    d->sock = NULL;
    if (!d->net->freed) d->connected(d->ctx, d->rc, d->refused, s == NULL ? NULL : &s->sock);
    if (s != NULL && !s->closing) {
        CHECK(s->sock.events != NULL);
        watch(s, s->watched | UV_READABLE);
    }
    dial_release(d);
}

static void dial_over(struct dial *d, int rc)
{
    if (d->over) return;
    d->over = true;
    d->rc = rc;
    if (d->lookup != NULL) lookup_uv_cancel(d->lookup);
    d->lookup = NULL;
    uv_close((uv_handle_t *)&d->timer, dial_timer_closed);
}

static void dial_next(struct dial *d);

/* Gives up the attempt at one address. */
static void attempt_drop(struct dial *d)
{
    if (d->sock == NULL) return;
    sock_end(d->sock, E_NET, false);
    d->sock = NULL;
}

static void attempt_event(uv_poll_t *poll, int status, int events)
{
    struct sock_uv *s = poll->data;
    struct dial *d = s->sock.owner;
    int number = 0;
    socklen_t bytes = sizeof number;
    (void)events;
    if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &number, &bytes) != 0) number = errno;
    if (number == 0 && status < 0) number = ECONNREFUSED;
    if (number != 0) {
        d->refused = number == ECONNREFUSED;
        attempt_drop(d);
        dial_next(d);
        return;
    }
    uv_poll_stop(&s->poll);
    s->watched = 0;
    s->sock.owner = NULL;
    learn_peer(s);
    d->refused = false;
    dial_over(d, 0);
}

static void attempt_timeout(uv_timer_t *timer)
{
    struct dial *d = timer->data;
    d->refused = false;
    attempt_drop(d);
    dial_next(d);
}

/* The share of the time that the next address gets, in ms; 0: time is up. */
static uint64_t attempt_ms(const struct dial *d)
{
    uint64_t now_ns = uv_hrtime();
    if (now_ns >= d->end_ns) return 0;
    return (d->end_ns - now_ns) / (d->found.count - d->next) / NS_PER_MS + 1;
}

static bool attempt(struct dial *d, struct addrinfo *at, uint64_t ms)
{
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    struct sock_uv *s = sock_new(d->net, fd);
    if (s == NULL) return false;
    s->sock.owner = d;
    d->sock = s;
    if (connect(fd, at->ai_addr, at->ai_addrlen) != 0 && errno != EINPROGRESS) {
        d->refused = errno == ECONNREFUSED;
        attempt_drop(d);
        return false;
    }
    s->watched = UV_WRITABLE;
    int rc = uv_poll_start(&s->poll, UV_WRITABLE, attempt_event);
    CHECK(rc == 0);
    uv_timer_start(&d->timer, attempt_timeout, ms, 0);
    return true;
}

/* Returns NULL unless the host is an address, which needs no resolver. */
static struct addrinfo *parse_address(const char *host, const char *service)
{
    static const struct addrinfo hints = {.ai_family = AF_UNSPEC,
                                          .ai_socktype = SOCK_STREAM,
                                          .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *address = NULL;
    return getaddrinfo(host, service, &hints, &address) == 0 ? address : NULL;
}

static void dial_next(struct dial *d)
{
    uv_timer_stop(&d->timer);
    while (d->next < d->found.count && !d->over) {
        uint64_t ms = attempt_ms(d);
        if (ms == 0) break;
        struct addrinfo *at = parse_address(d->found.texts[d->next++], d->service);
        bool started = at != NULL && attempt(d, at, ms);
        if (at != NULL) freeaddrinfo(at);
        if (started) return;
    }
    dial_over(d, E_NET);
}

static void address_known(uv_timer_t *timer)
{
    struct dial *d = timer->data;
    d->end_ns = uv_hrtime() + CONNECT_NS;
    dial_next(d);
}

static void dial_resolved(void *dial, const struct net_addresses *found)
{
    struct dial *d = dial;
    d->lookup = NULL;
    d->found = *found;
    address_known(&d->timer);
}

/* A resolver that doesn't come back must not hold the caller longer than it asked for. */
static void resolve_timeout(uv_timer_t *timer)
{
    dial_over(timer->data, E_NET);
}

static bool dial_address(struct dial *d, const char *host)
{
    struct addrinfo *address = parse_address(host, d->service);
    if (address == NULL) return false;
    freeaddrinfo(address);
    snprintf(d->found.texts[d->found.count++], NET_ADDRESS_BYTES, "%s", host);
    uv_timer_start(&d->timer, address_known, 0, 0);
    return true;
}

static void net_uv_dial(struct net *net,
                        const char *host,
                        int port,
                        uint64_t timeout_ns,
                        void (*connected)(void *ctx, int rc, bool refused, struct sock *s),
                        void *ctx)
{
    struct net_uv *n = (struct net_uv *)(void *)net;
    struct dial *d = check_alloc(sizeof *d);
    *d = (struct dial){.net = n, .connected = connected, .ctx = ctx};
    n->refs++;
    list_push_back(&n->dials, &d->node);
    uv_timer_init(n->loop, &d->timer);
    d->timer.data = d;
    snprintf(d->service, sizeof d->service, "%d", port);
    if (dial_address(d, host)) return;
    uv_timer_start(&d->timer, resolve_timeout, timeout_ns / NS_PER_MS + 1, 0);
    d->lookup = lookup_uv_start(&n->lookups, host, dial_resolved, d);
    if (d->lookup == NULL) dial_over(d, E_NET);
}

static struct net_lookup *
net_uv_lookup(struct net *net, const char *host, net_lookup_cb found, void *ctx)
{
    return lookup_uv_start(&((struct net_uv *)(void *)net)->lookups, host, found, ctx);
}

/* ---- the factory ---- */

static const struct net_ops net_uv_ops = {
    .listen = net_uv_listen,
    .unlisten = net_uv_unlisten,
    .dial = net_uv_dial,
    .lookup = net_uv_lookup,
    .lookup_cancel = lookup_uv_cancel,
};

struct net *net_uv_new(struct env *env)
{
    struct net_uv *n = check_alloc(sizeof *n);
    n->net.ops = &net_uv_ops;
    n->env = env;
    n->loop = env_uv_loop(env);
    n->refs = 1;
    list_init(&n->dials);
    lookup_uv_init(&n->lookups, n->loop);
    n->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    signal(SIGPIPE, SIG_IGN);
    return &n->net;
}

/* Dials under way end without a word to their callers. */
void net_uv_free(struct net *net)
{
    struct net_uv *n = (struct net_uv *)(void *)net;
    if (n == NULL) return;
    n->freed = true;
    while (n->early_count != 0)
        close(n->early[--n->early_count].fd);
    LIST_FOREACH (struct dial, d, &n->dials, node) {
        attempt_drop(d);
        dial_over(d, E_CANCELED);
    }
    lookup_uv_close(&n->lookups);
    net_unref(n);
}
