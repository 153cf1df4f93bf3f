/* tool_client.h - a NATS client for subcommands: blocking, over TCP or TLS, one request at a time.
 *
 * Bytes are read only inside calls, so whoever doesn't ask for more holds the server back. Source:
 * protocol reference, sections 2 and 3. Thread: the caller's. */
#pragma once

#include "cmd/tool/tool_options.h"
#include "store/base/check.h"
#include "store/base/json_in.h"
#include "store/base/writer.h"

#define TOOL_CLIENT_ANSWERS 1     /* the client's own subscription: answers */
#define TOOL_CLIENT_WAIT_MS 15000 /* for an answer: longer than electing a leader takes */

struct tool_client {
    int fd;
    struct tls_blocking *tls; /* NULL without TLS. */
    int wait_ms;              /* The time that a request may take. */
    struct writer in, out;
    size_t taken; /* bytes of `in` that were handed out */
    uint64_t max_payload;
    uint64_t last_request;
    size_t address; /* Its place among the login's addresses. */
    char host[256];
    char cluster[256]; /* The name of the server's cluster, or of a single server. */
    char inbox[64];
    char error[1024];
};

struct tool_message {
    uint64_t sid;
    struct text subject, reply, header, body;
    int status; /* of a header without a message: 100, 503; 0: none */
};

/* Logs in at the first of the login's addresses that accepts it. Like all calls here: E_ codes with
 * c->error; a failed client may only be closed. */
NODISCARD int tool_client_login(struct tool_client *c, const struct tool_login *login);
/* The same, but tries the addresses before the one at place `first` last. */
NODISCARD int
tool_client_login_from(struct tool_client *c, const struct tool_login *login, size_t first);
size_t tool_client_address_count(const struct tool_login *login);
void tool_client_close(struct tool_client *c);
void tool_client_subscribe(struct tool_client *c, const char *subject, uint64_t sid);
void tool_client_unsubscribe(struct tool_client *c, uint64_t sid);
/* Goes out with the next call that waits, or when much has gathered. reply empty: none. */
NODISCARD int tool_client_publish(struct tool_client *c,
                                  struct text subject,
                                  struct text reply,
                                  struct text body);
/* Sends what has gathered. */
NODISCARD int tool_client_flush(struct tool_client *c);
/* The next message; its texts hold until the next call. E_BUSY: none came in time; E_NET. */
NODISCARD int tool_client_next(struct tool_client *c, int wait_ms, struct tool_message *m);
/* One answer; messages to other subscriptions meanwhile are an error (E_AGAIN): don't ask then. */
NODISCARD int tool_client_request(struct tool_client *c,
                                  const char *subject,
                                  struct text body,
                                  struct text *answer);
/* The same for an answer in JSON, decoded into the arena; an error that it tells of is in *out. */
NODISCARD int tool_client_ask(struct tool_client *c,
                              struct arena *a,
                              const char *subject,
                              struct text body,
                              const struct json_in_table *table,
                              void *out);
