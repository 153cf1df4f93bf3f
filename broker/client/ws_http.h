/* ws_http.h - the request that turns an HTTP connection into a WebSocket: read, judged, answered.
 * Pure. Parsing by libhttp-parser. Source: RFC 6455, 4.2; protocol reference, 3.3. */
#pragma once

#include "broker/core/broker_options.h"
#include "store/base/slice.h"
#include "store/base/writer.h"

#define WS_COOKIE_LINES_MAX 256 /* A proxy that speaks HTTP/2 may send one line for each cookie. */

/* Texts lie in the head; at == NULL: not given. */
struct ws_request {
    bool get, websocket, upgrade, version;
    struct text path, host, key, origin;
    struct text cookies[WS_COOKIE_LINES_MAX];
    size_t cookie_count; /* The number of Cookie lines, also of those that did not fit. */
};
struct ws_refusal {
    int status; /* 0: welcome */
    const char *why;
};

/* head: a whole one, with its blank line. E_MALFORMED. */
NODISCARD int ws_http_parse(struct text head, struct ws_request *out);
struct ws_refusal ws_http_judge(const struct ws_request *r, const struct broker_websocket *o);
/* Applies same_origin and allowed_origins. It reads only r->origin and r->host. */
bool ws_http_origin_allowed(const struct ws_request *r, const struct broker_websocket *o);
void ws_http_welcome(const struct ws_request *r, const char *headers, struct writer *w);
void ws_http_refuse(struct ws_refusal refusal, struct writer *w);
/* The value of a cookie; at == NULL: it isn't there, or the name is NULL. */
struct text ws_http_cookie(const struct ws_request *r, const char *name);
