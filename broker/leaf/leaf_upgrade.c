/* leaf_upgrade.c - the HTTP request that turns a dialled connection into a WebSocket.
 * Source: RFC 6455, 4.1. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/leaf/leaf_impl.h"
#include "cluster/net/sock_ws.h"
#include "store/base/base64.h"
#include "store/base/codec/http_answer.h"
#include "store/base/err.h"

#define HEAD_BYTES_MAX KIB(16)

void leaf_upgrade_start(struct leaf_link *link, const struct leaf_url *url, const char *host)
{
    const uint64_t random[] = {env_random(link->leaf->env), env_random(link->leaf->env)};
    char key[32], accept[SOCK_WS_ACCEPT_BYTES], request[2048];
    base64_encode(random, sizeof random, key);
    sock_ws_accept(key, accept);
    link->upgrade = check_strdup(accept);
    bool v6 = strchr(host, ':') != NULL;
    (void)snprintf(request, sizeof request,
                   "GET %.1024s/leafnode HTTP/1.1\r\nHost: %s%s%s:%d\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Key: %s\r\n"
                   "Sec-WebSocket-Version: 13\r\n\r\n",
                   url->path == NULL ? "" : url->path, v6 ? "[" : "", host, v6 ? "]" : "",
                   url->port, key);
    conn_send(link->conn, text_of(request));
}

enum parser_result leaf_upgrade_parse(struct leaf_link *link, struct text in, struct parser_op *op)
{
    struct leaf *l = link->leaf;
    struct http_answer head = {.field = "Sec-WebSocket-Accept"};
    int rc = http_answer_parse(in, &head);
    op->need = in.bytes + 1;
    if (rc == E_AGAIN && in.bytes < HEAD_BYTES_MAX) return PARSER_MORE;
    if (rc != 0 || head.status != 101 || !text_equal(head.value, text_of(link->upgrade))) {
        char text[160];
        struct text status = text_cut(&in, '\r');
        (void)snprintf(text, sizeof text, "it refused the WebSocket upgrade: %.*s",
                       (int)(status.bytes < 80 ? status.bytes : 80), status.at);
        leaf_link_end(link, CLOSE_LINK_REFUSED, text);
        return PARSER_UNKNOWN;
    }
    free(link->upgrade);
    link->upgrade = NULL;
    if (l->ws_buffer == NULL) l->ws_buffer = check_alloc(SOCK_WS_IN_BYTES);
    const struct sock_ws_options o = {.env = l->env,
                                      .buffer = l->ws_buffer,
                                      .client = true,
                                      .first = in.at + head.bytes,
                                      .first_bytes = in.bytes - head.bytes};
    link->conn->websocket = true;
    conn_take(link->conn, sock_ws_new(link->conn->sock, &o));
    /* The new socket has taken what followed the head, so all input is done with. */
    *op = (struct parser_op){.verb = PARSER_PLUS_OK, .line = TEXT("HTTP 101"), .bytes = in.bytes};
    return PARSER_OP;
}
