/* dial.h - blocking TCP connections and HTTP requests, for commands that ask a running node. */
#pragma once

#include "store/base/codec/url.h"
#include "store/base/writer.h"

/* Returns a connected socket, or -1 with errno set. `unknown` gets getaddrinfo's result. Connecting
 * may take connect_s for each address of the host, and every later call wait_s. */
int dial_tcp(const char *host, const char *port, int connect_s, int wait_s, int *unknown);
/* Gets `path` below the URL's own path, with a bearer token unless that is NULL. An empty host is
 * this machine. Appends the body and returns the status; 0 if no whole HTTP answer came, and -1 if
 * no connection was made. */
int dial_http(const struct url *u, const char *path, const char *token, struct writer *body);
