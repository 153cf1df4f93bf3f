#include "cmd/common/dial.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "store/base/codec/http_answer.h"
#include "store/base/units.h"

#define HTTP_WAIT_S 10 /* The probe of the chart waits as long. */
#define HTTP_BYTES_MAX MIB(64)

static void limit_wait(int fd, int option, int seconds)
{
    const struct timeval wait = {.tv_sec = seconds};
    (void)setsockopt(fd, SOL_SOCKET, option, &wait, sizeof wait);
}

/* On a socket with a timeout, every blocking call fails with EINTR when the process is stopped and
 * continued, even without a signal handler. A repeated connect waits for the first attempt. */
static int connect_to(int fd, const struct addrinfo *a)
{
    while (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
        if (errno != EINTR) return errno == EALREADY ? EINPROGRESS : errno;
    }
    return 0;
}

int dial_tcp(const char *host, const char *port, int connect_s, int wait_s, int *unknown)
{
    const int on = 1;
    struct addrinfo *found = NULL;
    int fd = -1;
    int failure = 0;
    *unknown = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (*unknown != 0) return -1;
    for (const struct addrinfo *a = found; a != NULL && fd < 0; a = a->ai_next) {
        fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
        if (fd < 0) continue;
        limit_wait(fd, SO_RCVTIMEO, wait_s);
        limit_wait(fd, SO_SNDTIMEO, connect_s);
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        failure = connect_to(fd, a);
        if (failure == 0) break;
        (void)close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    if (fd >= 0) limit_wait(fd, SO_SNDTIMEO, wait_s);
    errno = failure;
    return fd;
}

static const char *request_for(struct arena *a,
                               const char *host,
                               struct text base,
                               const char *path,
                               const char *token)
{
    bool bearer = token != NULL && strpbrk(token, "\r\n") == NULL;
    base = text_trim(base, "/");
    return arena_print(a, "GET %s%s%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n",
                       base.bytes != 0 ? "/" : "", arena_string(a, base), path, host,
                       bearer ? arena_print(a, "Authorization: Bearer %s\r\n", token) : "");
}

static ssize_t receive(int fd, char *buffer, size_t bytes)
{
    for (;;) {
        ssize_t got = recv(fd, buffer, bytes, 0);
        if (got >= 0 || errno != EINTR) return got;
    }
}

/* Sends the request and reads until the server closes the connection. */
static int exchange(int fd, const char *request, struct writer *body)
{
    struct writer all = {0};
    struct http_answer answer = {.body = body};
    char buffer[KIB(16)];
    ssize_t got = 0;
    do {
        got = send(fd, request, strlen(request), MSG_NOSIGNAL);
    } while (got < 0 && errno == EINTR);
    while (got > 0 && all.bytes < HTTP_BYTES_MAX &&
           (got = receive(fd, buffer, sizeof buffer)) > 0) {
        writer_put(&all, buffer, (size_t)got);
        if (all.base[0] != 'H') break; /* A client port greets with INFO and stays open. */
    }
    bool whole = got == 0 && http_answer_parse(writer_all(&all), &answer) == 0;
    writer_free(&all);
    return whole ? answer.status : 0;
}

int dial_http(const struct url *u, const char *path, const char *token, struct writer *body)
{
    struct arena a = {0};
    int unknown = 0;
    bool any = u->host.bytes == 0 || text_equal(u->host, TEXT("0.0.0.0"));
    const char *host = any ? "127.0.0.1" : arena_string(&a, u->host);
    int fd = dial_tcp(host, arena_string(&a, u->port), HTTP_WAIT_S, HTTP_WAIT_S, &unknown);
    int status = fd < 0 ? -1 : exchange(fd, request_for(&a, host, u->path, path, token), body);
    if (fd >= 0) (void)close(fd);
    arena_free(&a);
    return status;
}
