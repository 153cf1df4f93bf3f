/* http.c - see http.h.
 *
 * A request's head is read into the connection's own buffer. A short answer is sent whole, with its
 * length. A long one is sent in chunks while it is written (answer.h), and only as fast as the
 * client reads. The connection reads no further request until its answer is complete. */
#include "broker/monitor/http.h"

#include <http_parser.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "broker/client/outq.h"
#include "cluster/net/sock_tls.h"
#include "store/base/logger.h"
#include "store/base/wheel.h"

#define HTTP_CONNS_MAX 128
#define HTTP_HEAD_BYTES_MAX KIB(64) /* A login proxy adds large cookies. They are not kept. */
#define HTTP_URL_BYTES_MAX KIB(4)
#define HTTP_READ_BYTES KIB(2)
#define HTTP_OUT_BYTES_MAX MIB(1) /* Unread output above which a client is disconnected. */
#define HTTP_CHUNK_BYTES KIB(256) /* A longer answer is sent in chunks of about this size. */
#define HTTP_IDLE_NS (30 * NS_PER_S)

struct http {
    struct monitor *m;
    struct net *net;
    struct tls_conf *tls; /* NULL: plain */
    bool debug;           /* It is the debug port of an ocis service. */
    struct sock_listener *sock;
    struct wheel *wheel;
    struct list conns;
    size_t conn_count;
    void (*gone)(void *ctx);
    void *gone_ctx;
};

/* The request that a connection is answering. */
struct http_request {
    struct http_conn *conn;
    const struct monitor_row *row;
    struct monitor_query query;
    struct answer answer;
    bool head_sent;
};

struct http_conn {
    struct http_request *request; /* NULL: none. */
    struct http *http;
    struct sock *sock;
    struct list_node node;
    struct wheel_entry idle;
    http_parser parser;
    struct outq out;
    size_t head_bytes, url_bytes;
    bool ending; /* Close when all output is sent. */
    bool closed;
    bool in_value; /* A header's value is being read. */
    char url[HTTP_URL_BYTES_MAX];
    /* The name of the current header, and the value of Authorization. */
    struct http_text {
        size_t bytes; /* Also counts bytes that did not fit; such a text equals no other. */
        char at[288];
    } field, value;
    uint8_t in[HTTP_READ_BYTES];
    size_t in_from, in_to; /* The bytes of `in` that are not parsed yet. */
};

/* ---- answers ---- */

static void conn_close(struct http_conn *c)
{
    if (c->closed) return;
    c->closed = true;
    if (c->request != NULL) answer_cancel(&c->request->answer);
    wheel_stop(&c->idle);
    c->sock->ops->close(c->sock);
}

/* `framing` is the header line that tells where the body ends, or "". */
static void conn_head(struct http_conn *c, int status, const char *type, const char *framing)
{
    char head[640], debug[200] = "";
    const char *version = c->http->m->o->debug_version;
    if (c->http->debug)
        snprintf(debug, sizeof debug,
                 "X-NATS-VERSION: %.64s\r\nCache-Control: no-cache, no-store, max-age=0\r\n",
                 version);
    /* An offer to upgrade, as to HTTP/2, is ignored, but the parser stops after it. */
    if (http_should_keep_alive(&c->parser) == 0 || c->parser.upgrade != 0) c->ending = true;
    int bytes = snprintf(head, sizeof head,
                         "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n%s"
                         "Access-Control-Allow-Origin: *\r\n%sConnection: %s\r\n\r\n",
                         status, http_status_str((enum http_status)status), type, framing, debug,
                         c->ending ? "close" : "keep-alive");
    outq_put(&c->out, head, (size_t)bytes);
}

static void conn_answer(struct http_conn *c, int status, const char *type, struct text body)
{
    char length[48];
    (void)snprintf(length, sizeof length, "Content-Length: %zu\r\n", body.bytes);
    conn_head(c, status, type, length);
    if (c->parser.method != HTTP_HEAD) outq_put(&c->out, body.at, body.bytes);
}

static void answer_plain(struct http_conn *c, int status, const char *text)
{
    char line[320];
    (void)snprintf(line, sizeof line, "%s\n", text);
    conn_answer(c, status, "text/plain; charset=utf-8", text_of(line));
}

/* ---- answers of endpoints ---- */

static const char *const content_types[] = {
    [MONITOR_JSON] = "application/json",
    [MONITOR_HEALTH] = "application/json",
    [MONITOR_METRICS] = "text/plain; version=0.0.4; charset=utf-8",
    [MONITOR_HTML] = "text/html; charset=utf-8",
};

static bool is_json(const struct monitor_row *row)
{
    return row->format == MONITOR_JSON || row->format == MONITOR_HEALTH;
}

static void request_end(struct http_conn *c)
{
    if (c->request == NULL) return;
    answer_close(&c->request->answer);
    free(c->request);
    c->request = NULL;
}

/* HTTP/1.0 has no chunks: there the end of the connection ends the body. */
static void request_send_part(struct http_request *r, bool last)
{
    struct http_conn *c = r->conn;
    bool chunked = c->parser.http_major == 1 && c->parser.http_minor >= 1;
    if (!r->head_sent) {
        if (!chunked) c->ending = true;
        conn_head(c, 200, content_types[r->row->format],
                  chunked ? "Transfer-Encoding: chunked\r\n" : "");
        r->head_sent = true;
    }
    if (c->parser.method == HTTP_HEAD) return;
    if (r->answer.body.bytes != 0) {
        char size[24];
        int bytes = snprintf(size, sizeof size, "%zx\r\n", r->answer.body.bytes);
        if (chunked) outq_put(&c->out, size, (size_t)bytes);
        outq_slice(&c->out, writer_take(&r->answer.body));
        if (chunked) outq_put(&c->out, "\r\n", 2);
    }
    if (chunked && last) outq_put(&c->out, "0\r\n\r\n", 5);
}

/* Writes the next part, and ends the request if that was the last. */
static void request_advance(struct http_request *r, int status)
{
    struct http_conn *c = r->conn;
    bool complete = answer_write(&r->answer);
    if (complete && is_json(r->row)) json_out_object_end(&r->answer.json);
    if (complete && !r->head_sent) {
        conn_answer(c, status, content_types[r->row->format], writer_all(&r->answer.body));
    } else if (complete || r->answer.body.bytes >= HTTP_CHUNK_BYTES) {
        request_send_part(r, complete);
    }
    if (complete || (r->head_sent && c->parser.method == HTTP_HEAD)) request_end(c);
}

static void request_resume(struct answer *a);

static void request_start(struct http_conn *c, const struct monitor_row *row, struct text query)
{
    struct monitor *m = c->http->m;
    struct http_request *r = check_alloc(sizeof *r);
    struct monitor_query *q = &r->query;
    c->request = r;
    r->conn = c;
    r->row = row;
    answer_init(&r->answer, &m->answers, row->format == MONITOR_JSON);
    r->answer.resume = request_resume;
    if (is_json(row) || row->format == MONITOR_METRICS) monitor_query_url(q, query);
    if (is_json(row)) json_out_object(&r->answer.json, NULL);
    int status = q->bad ? 400 : row->answer(m, q, &r->answer.json);
    r->answer.rest = q->rest;
    if (status == 200 && q->bad) status = 400;
    if (status == 200 || (row->format == MONITOR_HEALTH && !q->bad)) {
        request_advance(r, status);
        return;
    }
    answer_plain(c, status, q->error[0] != '\0' ? q->error : "error decoding query");
    request_end(c);
}

static struct text strip_base(const struct monitor *m, struct text path)
{
    const char *base = m->o->http_base_path;
    size_t bytes = base == NULL ? 0 : strlen(base);
    /* Accepts "//varz", as nats-server does: scrapers append /varz to a URL that ends in a slash.
     */
    while (text_starts(path, TEXT("//")))
        path = (struct text){.at = path.at + 1, .bytes = path.bytes - 1};
    while (bytes != 0 && base[bytes - 1] == '/')
        bytes--;
    if (bytes == 0 || path.bytes < bytes || memcmp(path.at, base, bytes) != 0) return path;
    if (path.bytes == bytes) return TEXT("/");
    if (path.at[bytes] != '/') return path;
    return (struct text){.at = path.at + bytes, .bytes = path.bytes - bytes};
}

/* ---- the debug port of an ocis service ---- */

/* Answers in ocis' words and appends the reason, which a log at level error would not show. */
static void debug_health(struct http_conn *c, monitor_endpoint ask, struct text query)
{
    const struct text failed = TEXT("Internal Server Error: ");
    struct monitor_query *q = check_alloc(sizeof *q);
    struct json_out j;
    struct writer w = {0};
    writer_put(&w, failed.at, failed.bytes);
    json_out_init(&j, &w, false);
    json_out_object(&j, NULL);
    monitor_query_url(q, query);
    int status = ask(c->http->m, q, &j);
    json_out_object_end(&j);
    if (q->bad) {
        answer_plain(c, 400, "error decoding query");
    } else {
        conn_answer(c, status == 200 ? 200 : 500, "text/plain",
                    status == 200 ? TEXT("OK") : writer_all(&w));
    }
    writer_free(&w);
    free(q);
}

static bool debug_authorized(const struct http_conn *c)
{
    const char *token = c->http->m->o->debug_token;
    char wanted[sizeof c->value.at] = "";
    if (token == NULL) return true;
    snprintf(wanted, sizeof wanted, "Bearer %s", token);
    if (c->value.bytes > sizeof c->value.at) return false;
    return text_equal_secret((struct text){c->value.at, c->value.bytes}, text_of(wanted));
}

/* Returns false if the request is left to the endpoint table. A kubelet kills a pod that fails
 * /healthz, so that path only asks whether clients are accepted, as in ocis. */
static bool debug_answered(struct http_conn *c,
                           struct text path,
                           struct text query,
                           const struct monitor_row *row)
{
    if (text_equal(path, TEXT("/healthz"))) {
        debug_health(c, healthz_accepts, query);
    } else if (text_equal(path, TEXT("/readyz"))) {
        debug_health(c, healthz_ready, query);
    } else if (row != NULL && row->debug == DEBUG_TOKEN && !debug_authorized(c)) {
        conn_answer(
            c, 401, "application/json; charset=utf-8",
            TEXT("{\"error\":\"unauthorized\",\"message\":\"the token is missing or wrong\"}\n"));
    } else {
        return false;
    }
    return true;
}

static void conn_route(struct http_conn *c)
{
    struct http_parser_url url;
    http_parser_url_init(&url);
    unsigned method = c->parser.method; /* OPTIONS is the default of HAProxy's health check. */
    if (method != HTTP_GET && method != HTTP_HEAD && method != HTTP_OPTIONS) {
        answer_plain(c, 405, "only GET is answered here");
        return;
    }
    if (http_parser_parse_url(c->url, c->url_bytes, 0, &url) != 0 ||
        (url.field_set & (1u << UF_PATH)) == 0) {
        answer_plain(c, 400, "bad request");
        return;
    }
    /* A field that the URL lacks has the length 0. */
    struct text path = {c->url + url.field_data[UF_PATH].off, url.field_data[UF_PATH].len};
    struct text query = {c->url + url.field_data[UF_QUERY].off, url.field_data[UF_QUERY].len};
    struct monitor *m = c->http->m;
    const struct monitor_row *row = monitor_find(strip_base(m, path), false);
    if (c->http->debug && debug_answered(c, path, query, row)) return;
    if (row == NULL || (c->http->debug && !monitor_serves(m, row))) {
        answer_plain(c, 404, "404 page not found");
        return;
    }
    m->request_counts[row - monitor_rows]++;
    request_start(c, row, query);
}

/* ---- requests ---- */

static int on_begin(http_parser *p)
{
    struct http_conn *c = p->data;
    c->head_bytes = c->url_bytes = 0;
    c->field.bytes = c->value.bytes = 0;
    c->in_value = false;
    return 0;
}

static int on_url(http_parser *p, const char *at, size_t bytes)
{
    struct http_conn *c = p->data;
    if (bytes > sizeof c->url - c->url_bytes) {
        c->ending = true;
        answer_plain(c, 414, "too long");
        return 1;
    }
    memcpy(c->url + c->url_bytes, at, bytes);
    c->url_bytes += bytes;
    return 0;
}

static void http_text_add(struct http_text *t, const char *at, size_t bytes)
{
    if (bytes <= sizeof t->at && t->bytes <= sizeof t->at - bytes)
        memcpy(t->at + t->bytes, at, bytes);
    t->bytes += bytes;
}

static int on_field(http_parser *p, const char *at, size_t bytes)
{
    struct http_conn *c = p->data;
    if (c->in_value) c->field.bytes = 0;
    c->in_value = false;
    http_text_add(&c->field, at, bytes);
    return 0;
}

static int on_value(http_parser *p, const char *at, size_t bytes)
{
    static const char name[] = "authorization";
    struct http_conn *c = p->data;
    c->in_value = true;
    if (c->field.bytes == sizeof name - 1 && strncasecmp(c->field.at, name, sizeof name - 1) == 0)
        http_text_add(&c->value, at, bytes);
    return 0;
}

static int on_complete(http_parser *p)
{
    struct http_conn *c = p->data;
    if (!c->ending) conn_route(c);
    if (c->request != NULL) {
        http_parser_pause(p, 1);
    } else if (c->out.bytes > HTTP_OUT_BYTES_MAX) {
        c->ending = true;
    }
    return 0;
}

static const http_parser_settings http_settings = {.on_message_begin = on_begin,
                                                   .on_url = on_url,
                                                   .on_header_field = on_field,
                                                   .on_header_value = on_value,
                                                   .on_message_complete = on_complete};

/* Restarts the idle timer. The list is ordered by last activity, oldest first. */
static void conn_idle_start(struct http_conn *c)
{
    list_remove(&c->node);
    list_push_back(&c->http->conns, &c->node);
    wheel_start_in(c->http->wheel, &c->idle, HTTP_IDLE_NS);
}

static void on_idle(struct wheel_entry *e)
{
    conn_close(CONTAINER_OF(e, struct http_conn, idle));
}

/* ---- socket ---- */

static void conn_parse(struct http_conn *c)
{
    size_t bytes = c->in_to - c->in_from;
    if (c->ending || bytes == 0) return;
    size_t done =
        http_parser_execute(&c->parser, &http_settings, (const char *)c->in + c->in_from, bytes);
    c->in_from += done;
    if (c->request != NULL) return;
    c->head_bytes += done;
    bool bad = done != bytes || c->parser.upgrade != 0 || c->head_bytes > HTTP_HEAD_BYTES_MAX;
    if (bad && !c->ending) {
        c->ending = true;
        answer_plain(c, 400, "bad request");
    }
}

/* Sends what is queued. Asks for the next part of the answer once the kernel has taken all. */
static void conn_send(struct http_conn *c)
{
    if (c->closed) return;
    bool sent = outq_write(&c->out, c->sock) == 0 && c->out.bytes == 0;
    if (sent && c->ending && c->request == NULL) conn_close(c);
    if (!c->closed && c->request != NULL && c->out.bytes == 0) answer_wait(&c->request->answer);
}

static void request_resume(struct answer *a)
{
    struct http_conn *c = CONTAINER_OF(a, struct http_request, answer)->conn;
    request_advance(c->request, 200);
    if (c->request == NULL) {
        http_parser_pause(&c->parser, 0);
        conn_parse(c);
    }
    conn_idle_start(c);
    conn_send(c);
    if (!c->closed && c->request == NULL) c->sock->ops->resume(c->sock);
}

static void *on_room(struct sock *s, size_t *bytes)
{
    struct http_conn *c = s->owner;
    *bytes = c->request == NULL ? sizeof c->in : 0;
    return c->in;
}

static void on_data(struct sock *s, size_t bytes)
{
    struct http_conn *c = s->owner;
    if (c->ending || c->closed) return;
    c->in_from = 0;
    c->in_to = bytes;
    conn_parse(c);
    conn_idle_start(c);
    conn_send(c);
}

static void on_drained(struct sock *s)
{
    conn_send(s->owner);
}

static void http_gone(struct http *h)
{
    void (*gone)(void *) = h->gone;
    void *ctx = h->gone_ctx;
    wheel_free(h->wheel);
    free(h);
    gone(ctx);
}

static void on_closed(struct sock *s, int rc, bool reset)
{
    struct http_conn *c = s->owner;
    struct http *h = c->http;
    (void)rc;
    (void)reset;
    wheel_stop(&c->idle);
    request_end(c);
    outq_free(&c->out);
    list_remove(&c->node);
    free(c);
    if (--h->conn_count == 0 && h->gone != NULL) http_gone(h);
}

static const struct sock_events http_events = {.data = on_data,
                                               .room = on_room,
                                               .drained = on_drained,
                                               .closed = on_closed};

/* Closes the connection that was idle longest. Otherwise idle connections could keep a liveness
 * probe out, and the node would be killed. */
static void http_make_room(struct http *h)
{
    LIST_FOREACH (struct http_conn, c, &h->conns, node) {
        if (c->closed) continue;
        conn_close(c);
        return;
    }
}

static void on_accepted(void *ctx, struct sock *s)
{
    struct http *h = ctx;
    struct http_conn *c = check_alloc(sizeof *c);
    const struct sock_tls_options tls = {.conf = h->tls};
    if (h->tls != NULL) s = sock_tls_new(s, &tls);
    c->http = h;
    c->sock = s;
    s->owner = c;
    s->events = &http_events;
    c->idle.cb = on_idle;
    http_parser_init(&c->parser, HTTP_REQUEST);
    c->parser.data = c;
    if (h->conn_count >= HTTP_CONNS_MAX) http_make_room(h);
    h->conn_count++;
    conn_idle_start(c);
}

int http_open(struct monitor *m, struct net *net, bool secure, struct http **out)
{
    const char *host = m->o->http_host != NULL ? m->o->http_host : m->o->host;
    struct http *h = check_alloc(sizeof *h);
    *h = (struct http){.m = m, .net = net, .tls = secure ? m->o->http_tls : NULL};
    if (secure && m->o->monitor_host != NULL) host = m->o->monitor_host;
    h->debug = !secure && m->o->debug_version != NULL;
    list_init(&h->conns);
    int port = secure ? m->o->https_port : m->o->http_port;
    int rc = net->ops->listen(net, host, &port, on_accepted, h, &h->sock);
    if (rc != 0) {
        free(h);
        return rc;
    }
    h->wheel = wheel_new(m->env);
    *(h->tls != NULL ? &m->https_port : &m->http_port) = port;
    m->current = (struct current){
        .env = m->env, .group = m->parts->group, .self = m->parts->self, .reports = m->reports};
    LOG(INF, "Starting http%s monitor on %s:%d", h->tls != NULL ? "s" : "", host, port);
    *out = h;
    return 0;
}

void http_close(struct http *h, void (*gone)(void *ctx), void *ctx)
{
    h->net->ops->unlisten(h->sock);
    current_stop(&h->m->current);
    h->gone = gone;
    h->gone_ctx = ctx;
    if (h->conn_count == 0) {
        http_gone(h);
        return;
    }
    LIST_FOREACH (struct http_conn, conn, &h->conns, node) {
        conn_close(conn);
    }
}
