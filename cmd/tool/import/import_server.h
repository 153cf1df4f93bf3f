/* import_server.h - the import's connection to a server whose cluster may be electing a leader or
 * may have a node down. A request is repeated until it is answered or the patience is used up.
 * A call that fails leaves the reason in client.error. */
#pragma once

#include "cmd/tool/js_answer.h"
#include "cmd/tool/progress.h"
#include "cmd/tool/restore_client.h"
#include "cmd/tool/tool_client.h"

struct import_server {
    const char *side; /* "source" or "target". */
    struct tool_login login;
    struct tool_client client;
    int64_t patience_ms; /* How long one request is repeated. */
    bool gave_up; /* A request has used up the patience, so later ones get only a short time. */
    struct restore_client *restore; /* A restore to keep alive during waits, or NULL. */
    unsigned readers;    /* The number of temporary consumers so far, which names the next. */
    uint64_t error_code; /* JetStream's code, if it refused the latest request. */
};

/* The struct that an answer is decoded into begins with a pointer to this. */
struct import_request {
    const char *subject, *body;
    const struct json_in_table *table;
    bool once; /* It is not repeated, and gets a short time. */
};

NODISCARD int import_server_open(struct import_server *s);
void import_server_close(struct import_server *s);
/* Connects again if need be. Errors: E_DENIED, JetStream refused; E_CANCELED, the restore failed,
 * whose client has the reason; and those of tool_client. */
NODISCARD int import_server_ask(struct import_server *s,
                                struct arena *a,
                                const struct import_request *request,
                                void *out);
/* Waits for a message until the given time. Errors: E_BUSY, none came; E_CANCELED, as above. Any
 * other error closes the connection. */
NODISCARD int import_server_next(struct import_server *s, int64_t until_ms, struct tool_message *m);
/* Pauses before another attempt at something that began at since_ms. Returns false, and keeps the
 * error, if the patience is used up. */
bool import_server_retry(struct import_server *s, int64_t since_ms);
/* Sets the error and its code from JetStream's answer, and returns E_DENIED. */
int import_server_refused(struct import_server *s, const struct js_answer_error *error);
/* Sets the error, and returns E_DENIED. */
int import_server_fail(struct import_server *s, const char *format, ...) PRINTF_LIKE(2, 3);
