/* import_server.c - see import_server.h.
 *
 * A nats-server drops a request that arrives while the stream has no leader, or answers that it is
 * unavailable. Every repetition has the same reply subject, so a slow answer still counts. */
#include "cmd/tool/import/import_server.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/units.h"
#include "store/state/config/js_errors.h"

#define KEEP_ALIVE_MS 500
#define PAUSE_NS (250 * NS_PER_MS)
#define RESEND_MS 2000
#define ANSWER_MIN_MS 6000 /* A nats-server's list waits 4 s for a node that is down. */

int import_server_open(struct import_server *s)
{
    int rc = tool_client_login(&s->client, &s->login);
    if (rc != 0) tool_client_close(&s->client);
    return rc;
}

void import_server_close(struct import_server *s)
{
    if (s->client.fd >= 0) tool_client_close(&s->client);
    s->restore = NULL;
}

int import_server_fail(struct import_server *s, const char *format, ...)
{
    char text[sizeof s->client.error]; /* The arguments may include the previous error. */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    memcpy(s->client.error, text, sizeof text);
    return E_DENIED;
}

int import_server_refused(struct import_server *s, const struct js_answer_error *error)
{
    const char *why = error->description.at == NULL ? "refused" : error->description.at;
    s->error_code = error->err_code;
    if (s->error_code == JS_NOT_ENABLED_FOR_ACCOUNT) {
        return import_server_fail(s,
                                  "the %s at %s: %.300s; log in as a user of the account that is "
                                  "moved, not of the system account",
                                  s->side, s->client.host, why);
    }
    if (s->error_code == JS_STREAM_NAME_EXIST_RESTORE_FAILED) {
        return import_server_fail(s, "exists at the target; delete it there, or use --resume "
                                     "without --follow to skip complete streams");
    }
    return import_server_fail(s, "%.300s", why);
}

static bool keep_alive(struct import_server *s)
{
    return s->restore == NULL || restore_client_keep_alive(s->restore) == 0;
}

static int64_t patience_ms(const struct import_server *s)
{
    return s->gave_up ? 0 : s->patience_ms;
}

bool import_server_retry(struct import_server *s, int64_t since_ms)
{
    s->gave_up = progress_now_ms() - since_ms >= patience_ms(s);
    if (s->gave_up || !keep_alive(s)) return false;
    (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    s->client.error[0] = '\0';
    return true;
}

int import_server_next(struct import_server *s, int64_t until_ms, struct tool_message *m)
{
    for (;;) {
        int64_t left = until_ms - progress_now_ms();
        if (!keep_alive(s)) return E_CANCELED;
        s->client.error[0] = '\0';
        int rc = tool_client_next(&s->client, left < KEEP_ALIVE_MS ? (int)left : KEEP_ALIVE_MS, m);
        if (rc != 0 && rc != E_BUSY) tool_client_close(&s->client);
        if (rc != E_BUSY || left <= KEEP_ALIVE_MS) return rc;
    }
}

/* Sends the request once, and waits for its answer. Other messages are dropped. */
static int exchange(struct import_server *s,
                    const struct import_request *r,
                    int64_t until_ms,
                    struct tool_message *m)
{
    struct tool_client *c = &s->client;
    char reply[128];
    (void)snprintf(reply, sizeof reply, "%s.%" PRIu64, c->inbox, c->last_request);
    int rc = tool_client_publish(c, text_of(r->subject), text_of(reply), text_of(r->body));
    if (rc != 0) tool_client_close(c);
    while (rc == 0) {
        rc = import_server_next(s, until_ms, m);
        if (rc == 0 && text_equal(m->subject, text_of(reply))) break;
    }
    return rc;
}

static int await_answer(struct import_server *s,
                        const struct import_request *r,
                        int64_t since_ms,
                        struct tool_message *m)
{
    int64_t end_ms = since_ms + patience_ms(s);
    int64_t now_ms = progress_now_ms();
    if (end_ms < now_ms + ANSWER_MIN_MS) end_ms = now_ms + ANSWER_MIN_MS;
    s->client.last_request++;
    for (;;) {
        int64_t until_ms = progress_now_ms() + RESEND_MS;
        int rc = exchange(s, r, until_ms < end_ms ? until_ms : end_ms, m);
        if (rc != E_BUSY || r->once || until_ms >= end_ms) return rc;
    }
}

static int decode(struct import_server *s,
                  struct arena *a,
                  const struct import_request *r,
                  const struct tool_message *m,
                  void *out)
{
    struct json_in_result result = {0};
    if (m->status == 503)
        return import_server_fail(s, "%s: JetStream isn't enabled here", s->client.host);
    memset(out, 0, r->table->bytes);
    if (json_in_decode(a, m->body, r->table, out, &result) != 0)
        return import_server_fail(s, "%.200s: %.280s", r->subject, result.error);
    const struct js_answer_error *error = *(struct js_answer_error **)out;
    return error == NULL ? 0 : import_server_refused(s, error);
}

static bool temporary(const struct import_server *s, int rc)
{
    uint64_t code = s->error_code;
    return rc == E_NET || rc == E_BUSY || code == JS_CLUSTER_NOT_AVAILABLE ||
           code == JS_CLUSTER_NOT_LEADER || code == JS_STREAM_OFFLINE;
}

int import_server_ask(struct import_server *s,
                      struct arena *a,
                      const struct import_request *request,
                      void *out)
{
    int64_t since_ms = progress_now_ms();
    int rc = 0;
    do {
        struct tool_message m;
        s->error_code = 0;
        rc = s->client.fd < 0 ? import_server_open(s) : 0;
        if (rc == 0) rc = await_answer(s, request, since_ms, &m);
        if (rc == 0) rc = decode(s, a, request, &m, out);
    } while (!request->once && temporary(s, rc) && import_server_retry(s, since_ms));
    return rc;
}
