/* http.h - the monitoring port: serves GET for the endpoints in monitor.h. The number of
 * connections, the size of a request and the idle time are limited. Thread: loop. */
#pragma once

#include "broker/monitor/monitor.h"
#include "cluster/net/sock.h"

struct http;

/* Listens on http_port, or with `secure` on https_port over TLS, and stores the bound port in m.
 * m must outlive the listener. */
NODISCARD int http_open(struct monitor *m, struct net *net, bool secure, struct http **out);
/* Closes all connections and frees h, then calls `gone`, possibly before returning. */
void http_close(struct http *h, void (*gone)(void *ctx), void *ctx);
