/* dial.h - blocking TCP connections and HTTP requests, for commands that ask a running node. */
#pragma once

#include "store/base/writer.h"

/* Returns a connected socket, or -1 with errno set. `unknown` gets getaddrinfo's result. Connecting
 * may take connect_s for each address of the host, and every later call wait_s. */
int dial_tcp(const char *host, const char *port, int connect_s, int wait_s, int *unknown);
/* Sends an HTTP/1.0 request, whose answer has no chunks and ends with the connection. Appends the
 * body and returns the status; 0 if no HTTP answer came, and -1 if no connection was made. */
int dial_http(const char *host, const char *port, const char *request, struct writer *body);
