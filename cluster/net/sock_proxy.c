/* sock_proxy.c - see sock_proxy.h. It reads no byte beyond the header, so it never holds input
 * back.
 *
 *   version 1   PROXY TCP4|TCP6 source destination source-port destination-port CRLF
 *               PROXY UNKNOWN anything CRLF
 *   version 2   12 fixed bytes, 0x20 (local) or 0x21 (proxied), family and protocol, 16 bits of
 *               length; then both addresses, both ports and extensions */
#include "cluster/net/sock_proxy.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/net/address.h"
#include "store/base/err.h"
#include "store/base/reader.h"

#define V1_MARK TEXT("PROXY ")
#define V1_BYTES_MAX 107
#define V2_MARK TEXT("\r\n\r\n\0\r\nQUIT\n")
#define V2_HEAD_BYTES 16
#define DECIDING_BYTES 2 /* No client begins with the first two bytes of either mark. */

/* ---- headers ---- */

static bool parse_host(int family, struct text word, uint8_t *raw)
{
    char host[V1_BYTES_MAX];
    (void)snprintf(host, sizeof host, "%.*s", (int)word.bytes, word.at);
    return strlen(host) == word.bytes && inet_pton(family, host, raw) == 1;
}

static int parse_v1(struct text in, char *address)
{
    if (!text_ends(in, TEXT("\r\n"))) return in.bytes < V1_BYTES_MAX ? 1 : E_MALFORMED;
    struct text words[6] = {0}, rest = {.at = in.at, .bytes = in.bytes - 2};
    size_t count = 0;
    while (count < ARRAY_COUNT(words) && rest.at != NULL)
        words[count++] = text_cut(&rest, ' ');
    if (text_equal(words[1], TEXT("UNKNOWN"))) return 0;
    int family = text_equal(words[1], TEXT("TCP4")) ? AF_INET : AF_INET6;
    uint8_t source[16], destination[16];
    uint64_t port, own_port;
    if (count != ARRAY_COUNT(words) || rest.at != NULL ||
        (family == AF_INET6 && !text_equal(words[1], TEXT("TCP6"))) ||
        !parse_host(family, words[2], source) || !parse_host(family, words[3], destination) ||
        !text_to_u64(words[4], &port) || !text_to_u64(words[5], &own_port) || port > UINT16_MAX ||
        own_port > UINT16_MAX)
        return E_MALFORMED;
    address_text(family, source, (unsigned)port, address);
    return 0;
}

static int parse_v2(struct text in, char *address)
{
    if (in.bytes < V2_HEAD_BYTES) return (int)(V2_HEAD_BYTES - in.bytes);
    struct reader r = reader_of(in.at + V2_MARK.bytes, in.bytes - V2_MARK.bytes);
    uint8_t command = reader_u8(&r), protocol = reader_u8(&r);
    size_t bytes = V2_HEAD_BYTES + (size_t)ntohs(reader_u16(&r));
    if ((command != 0x20 && command != 0x21) || bytes > SOCK_PROXY_HEADER_BYTES_MAX)
        return E_MALFORMED;
    if (in.bytes < bytes) return (int)(bytes - in.bytes);
    /* A health check, or a client without an IP address. */
    if (command == 0x20 || protocol == 0x00 || protocol == 0x31) return 0;
    if (protocol != 0x11 && protocol != 0x21) return E_MALFORMED;
    struct reader addresses = reader_sub(&r, protocol == 0x11 ? 2 * 4 : 2 * 16);
    unsigned port = ntohs(reader_u16(&r));
    (void)reader_u16(&r);
    if (r.bad) return E_MALFORMED;
    address_text(protocol == 0x11 ? AF_INET : AF_INET6, addresses.at, port, address);
    return 0;
}

int sock_proxy_parse(struct text in, char *address)
{
    if (text_starts(in, V1_MARK)) return parse_v1(in, address);
    if (text_starts(in, V2_MARK)) return parse_v2(in, address);
    if (text_starts(V1_MARK, in) || text_starts(V2_MARK, in)) return 1;
    return in.bytes <= DECIDING_BYTES ? E_NOTFOUND : E_MALFORMED;
}

/* ---- the sock ---- */

struct sock_proxy {
    struct sock sock; /* first */
    struct sock *below;
    char *head; /* The bytes of the header so far; NULL after it. */
    size_t head_bytes, needed;
    bool malformed;
    char address[NET_ADDRESS_BYTES];
    void (*named)(void *ctx, const char *address);
    void *ctx;
};

static void *on_room(struct sock *below, size_t *bytes)
{
    struct sock_proxy *p = below->owner;
    if (p->head == NULL) return p->sock.events->room(&p->sock, bytes);
    *bytes = p->needed;
    return p->head + p->head_bytes;
}

/* Hands over the one or two bytes that turned out to be the client's own. */
static void hand_over(struct sock_proxy *p, struct text first)
{
    for (size_t i = 0; i < first.bytes; i++) {
        size_t room_bytes;
        char *room = p->sock.events->room(&p->sock, &room_bytes);
        if (room_bytes == 0) return; /* So early, only an owner that is closing has no room. */
        *room = first.at[i];
        p->sock.events->data(&p->sock, 1);
    }
}

static void on_data(struct sock *below, size_t bytes)
{
    struct sock_proxy *p = below->owner;
    if (p->head == NULL) {
        p->sock.events->data(&p->sock, bytes);
        return;
    }
    p->head_bytes += bytes;
    struct text head = {.at = p->head, .bytes = p->head_bytes};
    int rc = sock_proxy_parse(head, p->address);
    p->needed = rc > 0 ? (size_t)rc : 0;
    p->malformed = rc == E_MALFORMED;
    if (p->malformed) below->ops->close(below);
    if (rc > 0 || p->malformed) return;
    if (rc == E_NOTFOUND) hand_over(p, head);
    if (rc == 0 && p->named != NULL) p->named(p->ctx, p->address);
    free(p->head);
    p->head = NULL;
}

static void on_drained(struct sock *below)
{
    struct sock_proxy *p = below->owner;
    p->sock.events->drained(&p->sock);
}

static bool on_broken(struct sock *below)
{
    struct sock_proxy *p = below->owner;
    return sock_tell_broken(&p->sock);
}

static void on_closed(struct sock *below, int rc, bool reset)
{
    struct sock_proxy *p = below->owner;
    p->sock.events->closed(&p->sock, p->malformed ? E_MALFORMED : rc, reset);
    free(p->head);
    free(p);
}

static struct sock *below_of(struct sock *s)
{
    return CONTAINER_OF(s, struct sock_proxy, sock)->below;
}

static ptrdiff_t proxy_write(struct sock *s, const struct sock_part *parts, size_t count)
{
    return below_of(s)->ops->write(below_of(s), parts, count);
}

static void proxy_resume(struct sock *s)
{
    below_of(s)->ops->resume(below_of(s));
}

static bool proxy_end_output(struct sock *s)
{
    return sock_end_output(below_of(s));
}

static void proxy_close(struct sock *s)
{
    below_of(s)->ops->close(below_of(s));
}

struct sock *
sock_proxy_new(struct sock *below, void (*named)(void *ctx, const char *address), void *ctx)
{
    static const struct sock_ops ops = {.write = proxy_write,
                                        .resume = proxy_resume,
                                        .close = proxy_close,
                                        .end_output = proxy_end_output};
    static const struct sock_events events = {.data = on_data,
                                              .room = on_room,
                                              .drained = on_drained,
                                              .closed = on_closed,
                                              .broken = on_broken};
    struct sock_proxy *p = check_alloc(sizeof *p);
    *p = (struct sock_proxy){.sock = {.ops = &ops, .peer = p->address},
                             .below = below,
                             .head = check_alloc(SOCK_PROXY_HEADER_BYTES_MAX),
                             .needed = 1,
                             .named = named,
                             .ctx = ctx};
    (void)snprintf(p->address, sizeof p->address, "%s", below->peer);
    below->owner = p;
    below->events = &events;
    return &p->sock;
}
