/* delay_line.c - a TCP proxy on the loopback address that delays every byte, like a network.
 *
 *   delay_line PORT TARGET_PORT MICROSECONDS
 *
 * Each direction of a connection has a thread that reads and one that writes, so the delay does not
 * limit the rate. It runs until it is killed. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SLOTS 256
#define SLOT_BYTES (256 << 10)
#define NS_PER_S 1000000000L

struct slot {
    struct timespec due;
    ssize_t bytes; /* 0 or less: the sender has ended. */
    char data[SLOT_BYTES];
};

struct line {
    int from, to;
    sem_t filled, empty;
    struct slot slots[SLOTS];
};

static long delay_ns;

static void *take(void *arg)
{
    struct line *l = arg;
    for (size_t i = 0;; i++) {
        struct slot *s = &l->slots[i % SLOTS];
        sem_wait(&l->empty);
        ssize_t bytes = recv(l->from, s->data, SLOT_BYTES, 0);
        s->bytes = bytes;
        clock_gettime(CLOCK_MONOTONIC, &s->due);
        s->due.tv_sec += (s->due.tv_nsec + delay_ns) / NS_PER_S;
        s->due.tv_nsec = (s->due.tv_nsec + delay_ns) % NS_PER_S;
        sem_post(&l->filled);
        if (bytes <= 0) return NULL;
    }
}

static void *give(void *arg)
{
    struct line *l = arg;
    for (size_t i = 0;; i++) {
        const struct slot *s = &l->slots[i % SLOTS];
        sem_wait(&l->filled);
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &s->due, NULL);
        if (s->bytes <= 0 || send(l->to, s->data, (size_t)s->bytes, MSG_NOSIGNAL) < 0) break;
        sem_post(&l->empty);
    }
    shutdown(l->to, SHUT_RDWR);
    return NULL;
}

/* A benchmark opens a few connections, so their memory and descriptors are never released. */
static void start_line(int from, int to)
{
    const int on = 1;
    pthread_t thread = 0;
    struct line *l = calloc(1, sizeof *l);
    if (l == NULL) abort();
    l->from = from;
    l->to = to;
    sem_init(&l->filled, 0, 0);
    sem_init(&l->empty, 0, SLOTS);
    setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (pthread_create(&thread, NULL, take, l) != 0 || pthread_create(&thread, NULL, give, l) != 0)
        abort();
}

static struct sockaddr_in loopback(const char *port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)strtol(port, NULL, 10)),
                                .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        (void)fputs("usage: delay_line PORT TARGET_PORT MICROSECONDS\n", stderr);
        return 2;
    }
    struct sockaddr_in own = loopback(argv[1]);
    struct sockaddr_in target = loopback(argv[2]);
    delay_ns = strtol(argv[3], NULL, 10) * 1000;
    prctl(PR_SET_TIMERSLACK, 1);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&own, sizeof own) != 0 || listen(listener, 64) != 0) {
        perror("delay_line");
        return 1;
    }
    for (;;) {
        int near = accept(listener, NULL, NULL);
        int far = socket(AF_INET, SOCK_STREAM, 0);
        if (near < 0 || connect(far, (struct sockaddr *)&target, sizeof target) != 0) {
            close(near);
            close(far);
            continue;
        }
        start_line(near, far);
        start_line(far, near);
    }
}
