#include "cmd/common/dial.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "store/base/units.h"

#define HTTP_WAIT_S 10 /* The probe of the chart waits as long. */
#define HTTP_BYTES_MAX MIB(64)

static void limit_wait(int fd, int option, int seconds)
{
    const struct timeval wait = {.tv_sec = seconds};
    (void)setsockopt(fd, SOL_SOCKET, option, &wait, sizeof wait);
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
        if (connect(fd, a->ai_addr, a->ai_addrlen) == 0) break;
        failure = errno;
        (void)close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    if (fd >= 0) limit_wait(fd, SO_SNDTIMEO, wait_s);
    errno = failure;
    return fd;
}

int dial_http(const char *host, const char *port, const char *request, struct writer *body)
{
    struct writer all;
    char buffer[KIB(16)];
    int unknown = 0;
    int status = 0;
    int fd = dial_tcp(host, port, HTTP_WAIT_S, HTTP_WAIT_S, &unknown);
    if (fd < 0) return -1;
    writer_init(&all, sizeof buffer);
    ssize_t got = send(fd, request, strlen(request), MSG_NOSIGNAL);
    while (got > 0 && all.bytes < HTTP_BYTES_MAX &&
           (got = recv(fd, buffer, sizeof buffer, 0)) > 0) {
        writer_put(&all, buffer, (size_t)got);
        if (all.base[0] != 'H') break; /* A client port greets with INFO and stays open. */
    }
    (void)close(fd);
    const uint8_t *end = memmem(all.base, all.bytes, "\r\n\r\n", 4);
    if (got == 0 && end != NULL && end - all.base >= 12 && memcmp(all.base, "HTTP/1.", 7) == 0) {
        status = (int)strtoul((const char *)all.base + 9, NULL, 10);
        writer_put(body, end + 4, all.bytes - (size_t)(end + 4 - all.base));
    }
    writer_free(&all);
    return status < 0 ? 0 : status;
}
