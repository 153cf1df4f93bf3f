/* tool_client.c - see tool_client.h. */
#include "cmd/tool/tool_client.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/auth/creds.h"
#include "cluster/net/tls_blocking.h"
#include "cmd/common/dial.h"
#include "cmd/tool/progress.h"
#include "store/base/codec/url.h"
#include "store/base/err.h"
#include "store/base/json_out.h"
#include "store/base/limits.h"
#include "store/base/units.h"

#define OUT_BYTES KIB(64)  /* gathered before they go out */
#define READ_BYTES KIB(64) /* at most, at once */
#define LINE_BYTES_MAX KIB(64)
#define ARGS_MAX 5
#define DIAL_WAIT_S 5
#define SOCKET_WAIT_S 60 /* For a call that blocks in the socket. */

static int client_fail(struct tool_client *c, int rc, const char *what, const char *detail)
{
    (void)snprintf(c->error, sizeof c->error, "%s: %s%s%.300s", c->host, what,
                   *detail == 0 ? "" : ": ", detail);
    return rc;
}

/* ---- bytes ---- */

int tool_client_flush(struct tool_client *c)
{
    if (c->tls != NULL && c->out.bytes != 0) {
        int rc = tls_blocking_write(c->tls, c->out.base, c->out.bytes);
        c->out.bytes = 0;
        return rc == 0 ? 0 : client_fail(c, rc, tls_blocking_error(c->tls), "");
    }
    for (size_t at = 0; at < c->out.bytes;) {
        ssize_t n = send(c->fd, c->out.base + at, c->out.bytes - at, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return client_fail(c, E_NET, "can't send", strerror(errno));
        at += (size_t)n;
    }
    c->out.bytes = 0;
    return 0;
}

/* What was handed out is dropped; more is read. */
static int client_read(struct tool_client *c, int64_t until_ms)
{
    int rc = tool_client_flush(c);
    if (rc != 0) return rc;
    if (c->taken != 0) {
        c->in.bytes -= c->taken;
        memmove(c->in.base, c->in.base + c->taken, c->in.bytes);
        c->taken = 0;
    }
    int64_t left = until_ms - progress_now_ms();
    struct pollfd p = {.fd = c->fd, .events = POLLIN};
    bool pending = c->tls != NULL && tls_blocking_pending(c->tls);
    int ready = pending ? 1 : poll(&p, 1, left < 0 ? 0 : (int)left);
    if (ready < 0 && errno == EINTR) return 0;
    if (ready == 0) return client_fail(c, E_BUSY, "no answer in time", "");
    uint8_t *room = writer_room(&c->in, READ_BYTES);
    if (c->tls != NULL) {
        size_t got = 0;
        rc = tls_blocking_read(c->tls, room, READ_BYTES, &got);
        c->in.bytes -= READ_BYTES - got;
        return rc == 0 ? 0 : client_fail(c, rc, tls_blocking_error(c->tls), "");
    }
    ssize_t n = recv(c->fd, room, READ_BYTES, 0);
    c->in.bytes -= READ_BYTES - (n > 0 ? (size_t)n : 0);
    if (n > 0) return 0;
    return client_fail(c, E_NET, "connection closed", n < 0 ? strerror(errno) : "");
}

static struct text client_rest(const struct tool_client *c)
{
    return (struct text){.at = (const char *)c->in.base + c->taken,
                         .bytes = c->in.bytes - c->taken};
}

/* A line without its end; false: not all there. Nothing is taken yet. */
static bool client_line(const struct tool_client *c, struct text *line)
{
    struct text rest = client_rest(c);
    const char *end = memmem(rest.at, rest.bytes, "\r\n", 2);
    if (end == NULL) return false;
    *line = (struct text){.at = rest.at, .bytes = (size_t)(end - rest.at)};
    return true;
}

/* ---- operations of the server ---- */

static size_t split(struct text line, struct text *args, size_t max)
{
    size_t count = 0;
    while (line.bytes != 0 && count < max) {
        args[count] = text_cut(&line, ' ');
        count += args[count].bytes != 0;
    }
    return count;
}

static int header_status(struct text header)
{
    uint64_t status;
    if (header.bytes < 12 || memcmp(header.at, "NATS/1.0 ", 9) != 0) return 0;
    return text_to_u64((struct text){.at = header.at + 9, .bytes = 3}, &status) ? (int)status : 0;
}

/* MSG subject sid [reply] bytes; HMSG subject sid [reply] header bytes. E_AGAIN: not all there. */
static int
take_message(struct tool_client *c, struct text line, bool headed, struct tool_message *m)
{
    struct text args[ARGS_MAX];
    uint64_t header = 0, total = 0;
    size_t head = headed ? 5 : 4, fixed = headed ? 4 : 3;
    struct text words = {.at = line.at + head, .bytes = line.bytes - head};
    size_t count = split(words, args, ARGS_MAX), numbers = headed ? 2 : 1;
    if (count < fixed || count > fixed + 1) return E_MALFORMED;
    *m = (struct tool_message){.subject = args[0]};
    bool good = text_to_u64(args[1], &m->sid) && text_to_u64(args[count - 1], &total);
    if (headed) good = good && text_to_u64(args[count - numbers], &header);
    if (!good || header > total || total > LIMIT_PAYLOAD_BYTES + LIMIT_HEADER_BYTES)
        return E_MALFORMED;
    if (count > fixed) m->reply = args[2];
    struct text rest = client_rest(c);
    size_t at = line.bytes + 2;
    if (rest.bytes < at + total + 2) return E_AGAIN;
    m->header = (struct text){.at = rest.at + at, .bytes = header};
    m->body = (struct text){.at = rest.at + at + header, .bytes = total - header};
    if (m->body.bytes == 0) m->status = header_status(m->header);
    c->taken += at + total + 2;
    return 0;
}

/* 0: a message; E_AGAIN: none is whole. */
static int client_take(struct tool_client *c, struct tool_message *m)
{
    struct text line;
    while (client_line(c, &line)) {
        bool headed = text_starts(line, TEXT("HMSG "));
        if (headed || text_starts(line, TEXT("MSG "))) {
            int rc = take_message(c, line, headed, m);
            return rc == E_MALFORMED ? client_fail(c, rc, "not NATS", "") : rc;
        }
        if (text_starts(line, TEXT("-ERR"))) {
            char text[256];
            (void)snprintf(text, sizeof text, "%.*s", (int)(line.bytes < 200 ? line.bytes : 200),
                           line.at);
            return client_fail(c, E_DENIED, "refused", text);
        }
        if (text_starts(line, TEXT("PING"))) writer_put(&c->out, "PONG\r\n", 6);
        c->taken += line.bytes + 2;
    }
    if (client_rest(c).bytes > LINE_BYTES_MAX && !text_starts(client_rest(c), TEXT("MSG ")) &&
        !text_starts(client_rest(c), TEXT("HMSG ")))
        return client_fail(c, E_MALFORMED, "not NATS", "a line without end");
    return E_AGAIN;
}

int tool_client_next(struct tool_client *c, int wait_ms, struct tool_message *m)
{
    int64_t until = progress_now_ms() + wait_ms;
    for (;;) {
        int rc = client_take(c, m);
        if (rc != E_AGAIN) return rc;
        rc = client_read(c, until);
        if (rc != 0) return rc;
    }
}

/* ---- operations of ours ---- */

void tool_client_subscribe(struct tool_client *c, const char *subject, uint64_t sid)
{
    char line[512];
    int n = snprintf(line, sizeof line, "SUB %s %llu\r\n", subject, (unsigned long long)sid);
    CHECK(n > 0 && (size_t)n < sizeof line);
    writer_put(&c->out, line, (size_t)n);
}

void tool_client_unsubscribe(struct tool_client *c, uint64_t sid)
{
    char line[64];
    int n = snprintf(line, sizeof line, "UNSUB %llu\r\n", (unsigned long long)sid);
    writer_put(&c->out, line, (size_t)n);
}

int tool_client_publish(struct tool_client *c,
                        struct text subject,
                        struct text reply,
                        struct text body)
{
    char bytes[32];
    int n = snprintf(bytes, sizeof bytes, " %zu\r\n", body.bytes);
    writer_put(&c->out, "PUB ", 4);
    writer_put(&c->out, subject.at, subject.bytes);
    if (reply.bytes != 0) writer_put(&c->out, " ", 1);
    writer_put(&c->out, reply.at, reply.bytes);
    writer_put(&c->out, bytes, (size_t)n);
    writer_put(&c->out, body.at, body.bytes);
    writer_put(&c->out, "\r\n", 2);
    return c->out.bytes < OUT_BYTES ? 0 : tool_client_flush(c);
}

int tool_client_request(struct tool_client *c,
                        const char *subject,
                        struct text body,
                        struct text *answer)
{
    char reply[128];
    struct tool_message m;
    (void)snprintf(reply, sizeof reply, "%s.%llu", c->inbox, (unsigned long long)++c->last_request);
    int rc = tool_client_publish(c, text_of(subject), text_of(reply), body);
    while (rc == 0) {
        rc = tool_client_next(c, c->wait_ms, &m);
        if (rc != 0) break;
        if (m.sid != TOOL_CLIENT_ANSWERS)
            return client_fail(c, E_AGAIN, "a message instead of an answer", "");
        if (!text_equal(m.subject, text_of(reply))) continue; /* late, of a request given up */
        if (m.status == 503)
            return client_fail(c, E_NOTFOUND, "JetStream isn't enabled here", subject);
        *answer = m.body;
        return 0;
    }
    return rc;
}

int tool_client_ask(struct tool_client *c,
                    struct arena *a,
                    const char *subject,
                    struct text body,
                    const struct json_in_table *table,
                    void *out)
{
    struct text answer;
    struct json_in_result result = {0};
    int rc = tool_client_request(c, subject, body, &answer);
    if (rc != 0) return rc;
    rc = json_in_decode(a, arena_text(a, answer), table, out, &result);
    if (rc != 0) (void)snprintf(c->error, sizeof c->error, "%.200s: %.280s", subject, result.error);
    return rc;
}

/* ---- connecting ---- */

struct server {
    const char *user, *password, *host, *port;
    bool tls;
};

/* A URL without a login keeps the one that `s` has from the URL before it. */
static bool server_parse(struct arena *a, struct text text, struct server *s)
{
    const struct url u = url_split(text);
    s->tls |= url_has_scheme(&u, "tls");
    if (u.scheme.at != NULL && !url_has_scheme(&u, "nats") && !url_has_scheme(&u, "tls"))
        return false;
    if (u.login.at != NULL) {
        s->user = url_decoded(a, u.user);
        s->password = u.password.at == NULL ? "" : url_decoded(a, u.password);
    }
    s->host = url_decoded(a, u.host);
    s->port = u.port.at == NULL ? "4222" : url_decoded(a, u.port);
    return u.host.bytes != 0;
}

static int client_dial(struct tool_client *c, const struct server *u)
{
    int unknown = 0;
    c->fd = dial_tcp(u->host, u->port, DIAL_WAIT_S, SOCKET_WAIT_S, &unknown);
    if (c->fd >= 0) return 0;
    if (unknown != 0) return client_fail(c, E_NET, "unknown", gai_strerror(unknown));
    return client_fail(c, E_NET, "can't connect",
                       errno == EINPROGRESS ? "no answer in time" : strerror(errno));
}

struct info {
    uint64_t max_payload;
    bool tls_required, tls_available;
    struct text nonce, cluster, server_name;
};
static const struct json_in_field info_fields[] = {
    JSON_IN(info, max_payload, U64),    JSON_IN(info, tls_required, BOOL),
    JSON_IN(info, tls_available, BOOL), JSON_IN(info, cluster, TEXT),
    JSON_IN(info, server_name, TEXT),   JSON_IN(info, nonce, TEXT),
};
static const struct json_in_table info_table = JSON_IN_TABLE(info, info_fields);

static int await_line(struct tool_client *c, int64_t until_ms, struct text *line)
{
    int rc = 0;
    while (rc == 0 && !client_line(c, line))
        rc = client_read(c, until_ms);
    return rc;
}

static int client_info(struct tool_client *c, struct arena *a, struct info *info)
{
    struct text line;
    int rc = await_line(c, progress_now_ms() + TOOL_CLIENT_WAIT_MS, &line);
    if (rc != 0) return rc;
    if (!text_starts(line, TEXT("INFO "))) return client_fail(c, E_MALFORMED, "not NATS", "");
    struct text json = {.at = line.at + 5, .bytes = line.bytes - 5};
    if (json_in_decode(a, json, &info_table, info, NULL) != 0)
        return client_fail(c, E_MALFORMED, "not NATS", "INFO");
    c->max_payload = info->max_payload;
    struct text name = info->cluster.bytes != 0 ? info->cluster : info->server_name;
    (void)snprintf(c->cluster, sizeof c->cluster, "%s", name.bytes != 0 ? name.at : "");
    c->taken += line.bytes + 2;
    return 0;
}

static int client_start_tls(struct tool_client *c, const struct tool_login *l, const struct server *u)
{
    struct tls_blocking_options o = {
        .host = u->host, .alias = l->tlsname, .ca = l->tlsca, .cert = l->tlscert, .key = l->tlskey};
    c->in.bytes = c->taken = 0;     /* Bytes that came before the handshake are not trusted. */
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL does not use MSG_NOSIGNAL. */
    int rc = tls_blocking_open(c->fd, &o, &c->tls);
    return rc == 0 ? 0 : client_fail(c, rc, tls_blocking_error(c->tls), "");
}

static int client_connect(struct tool_client *c,
                          const struct tool_login *l,
                          const struct server *u,
                          struct text nonce)
{
    const char *user = l->user != NULL ? l->user : u->user;
    const char *password = l->password != NULL ? l->password : u->password;
    struct json_out j;
    writer_put(&c->out, "CONNECT ", 8);
    json_out_init(&j, &c->out, false);
    json_out_object(&j, NULL);
    json_out_bool(&j, "verbose", false);
    json_out_bool(&j, "pedantic", false);
    json_out_bool(&j, "tls_required", c->tls != NULL);
    json_out_string(&j, "name", l->name);
    json_out_string(&j, "lang", "c");
    json_out_string(&j, "version", "1");
    json_out_i64(&j, "protocol", 1);
    json_out_bool(&j, "headers", true);
    json_out_bool(&j, "no_responders", true);
    if (l->token != NULL || (user[0] != 0 && password[0] == 0)) {
        json_out_string(&j, "auth_token", l->token != NULL ? l->token : user);
    } else if (password[0] != 0) {
        json_out_string(&j, "user", user);
        json_out_string(&j, "pass", password);
    }
    const char *file = l->creds != NULL ? l->creds : l->nkey;
    const char *why = l->creds != NULL && l->nkey != NULL ? "an nkey file was given too" : NULL;
    if (file != NULL && why == NULL) why = creds_sign_file(file, l->creds != NULL, nonce, &j);
    json_out_object_end(&j);
    writer_put(&c->out, "\r\nPING\r\n", 8);
    if (why == NULL) return 0;
    (void)snprintf(c->error, sizeof c->error, "%s: cannot log in with %.400s: %s", c->host, file,
                   why);
    return E_DENIED;
}

/* Reads INFO, starts TLS if either side asks for it, and queues CONNECT. */
static int client_handshake(struct tool_client *c, const struct tool_login *l, const struct server *u)
{
    struct arena a = {0};
    struct info info = {.max_payload = MIB(1)};
    int rc = l->tlsfirst ? client_start_tls(c, l, u) : 0;
    if (rc == 0) rc = client_info(c, &a, &info);
    bool wants_tls = u->tls || l->tlsca != NULL || l->tlscert != NULL || l->tlskey != NULL ||
                     l->tlsname != NULL;
    if (rc == 0 && c->tls == NULL && (info.tls_required || wants_tls)) {
        rc = info.tls_required || info.tls_available
                 ? client_start_tls(c, l, u)
                 : client_fail(c, E_DENIED, "the server does not offer TLS", "");
    }
    if (rc == 0) rc = client_connect(c, l, u, info.nonce);
    arena_free(&a);
    return rc;
}

/* Until the PONG: wrong credentials are told here. */
static int client_greet(struct tool_client *c)
{
    struct text line;
    struct tool_message m;
    int64_t until = progress_now_ms() + TOOL_CLIENT_WAIT_MS;
    do {
        int rc = await_line(c, until, &line);
        if (rc != 0) return rc;
        if (text_starts(line, TEXT("-ERR"))) return client_take(c, &m);
        c->taken += line.bytes + 2;
    } while (!text_starts(line, TEXT("PONG")));
    return 0;
}

static int login_at(struct tool_client *c, const struct tool_login *login, const struct server *u)
{
    uint64_t id = 0;
    char subject[80];
    *c = (struct tool_client){.fd = -1, .wait_ms = TOOL_CLIENT_WAIT_MS};
    writer_init(&c->in, READ_BYTES);
    writer_init(&c->out, OUT_BYTES);
    (void)snprintf(c->host, sizeof c->host, "%.200s:%.15s", u->host, u->port);
    if (getrandom(&id, sizeof id, 0) != sizeof id) return client_fail(c, E_IO, "no random", "");
    (void)snprintf(c->inbox, sizeof c->inbox, "%s%016llx",
                   login->inbox_prefix != NULL ? login->inbox_prefix : "_INBOX.",
                   (unsigned long long)id);
    int rc = client_dial(c, u);
    if (rc == 0) rc = client_handshake(c, login, u);
    if (rc != 0) return rc;
    rc = client_greet(c);
    (void)snprintf(subject, sizeof subject, "%s.*", c->inbox);
    tool_client_subscribe(c, subject, TOOL_CLIENT_ANSWERS);
    return rc;
}

size_t tool_client_address_count(const struct tool_login *login)
{
    size_t count = 1;
    struct text rest = text_of(login->url);
    while (tool_options_next_url(&rest).bytes != 0 && rest.bytes != 0) {
        count++;
    }
    return count;
}

static bool server_at(struct arena *a, const char *urls, size_t place, struct server *out)
{
    struct text rest = text_of(urls);
    *out = (struct server){.user = "", .password = ""};
    for (size_t i = 0; i <= place; i++) {
        if (!server_parse(a, tool_options_next_url(&rest), out)) return false;
    }
    return true;
}

static int
login_at_any(struct tool_client *c, const struct tool_login *login, size_t first, struct arena *a)
{
    size_t count = tool_client_address_count(login);
    char errors[sizeof c->error] = "";
    for (size_t i = 0;; i++) {
        struct server server;
        size_t used = strlen(errors);
        if (!server_at(a, login->url, (first + i) % count, &server)) {
            *c = (struct tool_client){.fd = -1, .host = "the address"};
            return client_fail(c, E_INVAL, "not nats://[user:password@]host:port", "");
        }
        int rc = login_at(c, login, &server);
        c->address = (first + i) % count;
        if (rc == 0) return 0;
        (void)snprintf(errors + used, sizeof errors - used, "%s%.1000s", used == 0 ? "" : "; ",
                       c->error);
        memcpy(c->error, errors, sizeof errors);
        if (i + 1 == count) return rc;
        tool_client_close(c);
    }
}

int tool_client_login_from(struct tool_client *c, const struct tool_login *login, size_t first)
{
    struct arena a = {0};
    int rc = login_at_any(c, login, first, &a);
    arena_free(&a);
    return rc;
}

int tool_client_login(struct tool_client *c, const struct tool_login *login)
{
    return tool_client_login_from(c, login, 0);
}

void tool_client_close(struct tool_client *c)
{
    tls_blocking_free(c->tls);
    c->tls = NULL;
    if (c->fd >= 0) close(c->fd);
    writer_free(&c->in);
    writer_free(&c->out);
    c->fd = -1;
}
