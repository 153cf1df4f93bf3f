#include "broker/auth/issuers/https_get.h"

#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "store/base/check.h"

#define HTTPS_PORT 443
#define REDIRECTS_MAX 3
#define ABANDON_CHECK_US 100000
#define HEAD_BYTES_MAX (64L * 1024)

struct transfer {
    const struct https_get_request *request;
    struct arena *arena;
    SSL_CTX *tls;
    const char *url, *bearer; /* The request's, until a redirect changes them. */
    const char *host, *host_header, *target;
    uint16_t port;
    /* The attempt at one address. */
    struct event_base *events;
    const char *failure;
    int status;           /* 0 until an answer has come. */
    const char *location; /* The target of a redirect; NULL: the answer is none. */
    struct text body;
};

static void *allocated(void *object)
{
    if (object == NULL) FATAL(EXIT_MEMORY, "out of memory");
    return object;
}

static bool parse_url(struct transfer *t)
{
    struct evhttp_uri *uri = evhttp_uri_parse(t->url);
    if (uri == NULL) return false;
    const char *host = evhttp_uri_get_host(uri), *path = evhttp_uri_get_path(uri);
    const char *query = evhttp_uri_get_query(uri);
    int port = evhttp_uri_get_port(uri);
    bool good = text_equal(text_of(evhttp_uri_get_scheme(uri)), TEXT("https")) && host != NULL;
    if (good) {
        t->port = port < 0 ? HTTPS_PORT : (uint16_t)port;
        t->host = arena_string(t->arena, text_trim(text_of(host), "[]"));
        t->host_header = t->port == HTTPS_PORT ? arena_string(t->arena, text_of(host))
                                               : arena_print(t->arena, "%s:%d", host, port);
        t->target = arena_print(t->arena, "%s%s%s", path[0] == '\0' ? "/" : path,
                                query == NULL ? "" : "?", query == NULL ? "" : query);
    }
    evhttp_uri_free(uri);
    return good;
}

static void on_error(enum evhttp_request_error error, void *ctx)
{
    struct transfer *t = ctx;
    if (error == EVREQ_HTTP_DATA_TOO_LONG) t->failure = "the answer is too large";
    if (error == EVREQ_HTTP_INVALID_HEADER) t->failure = "the answer is no valid HTTP";
}

static void on_answer(struct evhttp_request *answer, void *ctx)
{
    struct transfer *t = ctx;
    (void)event_base_loopbreak(t->events);
    if (t->failure == NULL && answer != NULL) t->status = evhttp_request_get_response_code(answer);
    if (t->status == 0) {
        if (t->failure == NULL) t->failure = "the connection failed";
        return;
    }
    const char *location = evhttp_find_header(evhttp_request_get_input_headers(answer), "Location");
    if (t->status / 100 == 3 && location != NULL)
        t->location = arena_string(t->arena, text_of(location));
    struct evbuffer *input = evhttp_request_get_input_buffer(answer);
    size_t bytes = evbuffer_get_length(input);
    char *at = arena_alloc(t->arena, bytes + 1);
    (void)evbuffer_remove(input, at, bytes);
    t->body = (struct text){.at = at, .bytes = bytes};
}

static struct evhttp_request *request_new(struct transfer *t)
{
    struct evhttp_request *request = allocated(evhttp_request_new(on_answer, t));
    struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
    evhttp_request_set_error_cb(request, on_error);
    (void)evhttp_add_header(headers, "Host", t->host_header);
    (void)evhttp_add_header(headers, "User-Agent", "gannet");
    (void)evhttp_add_header(headers, "Accept", "application/json, */*");
    (void)evhttp_add_header(headers, "Connection", "close");
    if (t->bearer != NULL)
        (void)evhttp_add_header(headers, "Authorization",
                                arena_print(t->arena, "Bearer %s", t->bearer));
    return request;
}

/* An IP address is matched as such, and is not sent as the server's name. */
static bool expect_host(SSL *ssl, const char *host)
{
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1) return true;
    return SSL_set1_host(ssl, host) == 1 &&
           SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)host) == 1;
}

/* Runs the request until on_answer breaks the loop, the time is over, or it is abandoned. */
static void await_answer(struct transfer *t)
{
    const struct https_get_patience *patience = t->request->patience;
    const struct timeval step = {.tv_usec = ABANDON_CHECK_US};
    unsigned steps = patience->seconds * (1000000 / ABANDON_CHECK_US);
    for (unsigned i = 0; i < steps && !patience->abandoned; i++) {
        if (event_base_loopexit(t->events, &step) != 0 || event_base_dispatch(t->events) != 0 ||
            event_base_got_break(t->events))
            return;
    }
}

/* Sets t->status, or else t->failure. */
static void ask_address(struct transfer *t, const char *address)
{
    SSL *ssl = allocated(SSL_new(t->tls));
    t->failure = NULL;
    t->events = expect_host(ssl, t->host) ? event_base_new() : NULL;
    if (t->events == NULL) {
        t->failure = "cannot start the request";
        SSL_free(ssl);
        return;
    }
    struct bufferevent *stream = allocated(bufferevent_openssl_socket_new(
        t->events, -1, ssl, BUFFEREVENT_SSL_CONNECTING, BEV_OPT_CLOSE_ON_FREE));
    struct evhttp_connection *connection = allocated(
        evhttp_connection_base_bufferevent_new(t->events, NULL, stream, address, t->port));
    evhttp_connection_set_max_headers_size(connection, HEAD_BYTES_MAX);
    evhttp_connection_set_max_body_size(connection, (ev_ssize_t)t->request->body_bytes_max);
    if (evhttp_make_request(connection, request_new(t), EVHTTP_REQ_GET, t->target) == 0 &&
        t->failure == NULL)
        await_answer(t);
    long verified = SSL_get_verify_result(ssl);
    if (verified != X509_V_OK) t->failure = X509_verify_cert_error_string(verified);
    if (t->status == 0 && t->failure == NULL) t->failure = "no answer in time";
    evhttp_connection_free(connection);
    event_base_free(t->events);
}

/* libevent tries only a host's first address, so this function resolves the name. */
static void ask_host(struct transfer *t)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all = NULL;
    int rc = getaddrinfo(t->host, NULL, &hints, &all);
    if (rc != 0) {
        t->failure = gai_strerror(rc);
        return;
    }
    t->failure = "the host has no address";
    for (const struct addrinfo *a = all; a != NULL && t->status == 0; a = a->ai_next) {
        char address[NI_MAXHOST];
        if (getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0,
                        NI_NUMERICHOST) == 0)
            ask_address(t, address);
    }
    freeaddrinfo(all);
}

/* Returns the whole URL for a redirect's target, which may be relative to the current one. */
static const char *resolve(const struct transfer *t, const char *to)
{
    if (to[strcspn(to, ":/?")] == ':') return to;
    if (to[0] == '/' && to[1] == '/') return arena_print(t->arena, "https:%s", to);
    size_t kept = to[0] == '/' ? 0 : strcspn(t->target, "?");
    while (to[0] != '?' && kept != 0 && t->target[kept - 1] != '/')
        kept--;
    return arena_print(t->arena, "https://%s%.*s%s", t->host_header, (int)kept, t->target, to);
}

static void follow_redirects(struct transfer *t)
{
    for (int i = 0; i < REDIRECTS_MAX && t->failure == NULL && t->location != NULL; i++) {
        const char *from = t->host_header, *to = t->location;
        t->location = NULL;
        t->status = 0;
        t->url = resolve(t, to);
        if (!parse_url(t)) {
            t->failure = "the answer redirects to an address that is no https:// URL";
            return;
        }
        if (strcmp(from, t->host_header) != 0) t->bearer = NULL;
        ask_host(t);
    }
}

const char *https_get(const struct https_get_request *request, struct arena *a, struct text *body)
{
    struct transfer t = {
        .request = request, .arena = a, .url = request->url, .bearer = request->bearer};
    if (!parse_url(&t)) return arena_print(a, "\"%.200s\" is no https:// URL", request->url);
    t.tls = allocated(SSL_CTX_new(TLS_client_method()));
    SSL_CTX_set_verify(t.tls, SSL_VERIFY_PEER, NULL);
    /* An answer may end with the connection. A truncated one is no valid JSON. */
    SSL_CTX_set_options(t.tls, SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_min_proto_version(t.tls, TLS1_2_VERSION);
    if ((request->ca_file != NULL ? SSL_CTX_load_verify_file(t.tls, request->ca_file)
                                  : SSL_CTX_set_default_verify_paths(t.tls)) == 1)
        ask_host(&t);
    else
        t.failure = "cannot load the certificate authorities";
    follow_redirects(&t);
    SSL_CTX_free(t.tls);
    ERR_clear_error();
    if (t.failure != NULL) return arena_print(a, "%.200s: %s", request->url, t.failure);
    if (t.status != HTTP_OK)
        return arena_print(a, "%.200s: the answer has the status %d", request->url, t.status);
    *body = t.body;
    return NULL;
}
