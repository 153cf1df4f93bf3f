#include "store/base/output/line_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define QUEUE_BYTES ((size_t)4 << 20)

struct queued_line {
    struct queued_line *next;
    size_t bytes;
    char text[];
};

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t filled, emptied;
    void (*on_dropped)(uint64_t lines); /* NULL until line_queue_enable. */
    int fd;      /* The thread's descriptor. Its number never changes; -1 before the thread runs. */
    bool active; /* The log goes to that descriptor. */
    struct queued_line *first, *last;
    size_t bytes; /* With the line that is being written. */
    uint64_t dropped, reported;
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER,
           .filled = PTHREAD_COND_INITIALIZER,
           .emptied = PTHREAD_COND_INITIALIZER,
           .fd = -1};

/* One write for each line keeps lines whole in a pipe that other programs write to as well. */
static void write_whole(int fd, const struct queued_line *line)
{
    for (size_t done = 0; done < line->bytes;) {
        ssize_t n = write(fd, line->text + done, line->bytes - done);
        if (n > 0) {
            done += (size_t)n;
        } else if (n < 0 && errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        } else if (n == 0 || errno != EINTR) {
            return;
        }
    }
}

/* The caller holds the mutex, which this function releases meanwhile. */
static void write_first(void)
{
    struct queued_line *line = queue.first;
    int fd = queue.fd;
    pthread_mutex_unlock(&queue.mutex);
    write_whole(fd, line);
    pthread_mutex_lock(&queue.mutex);
    queue.first = line->next;
    queue.bytes -= sizeof *line + line->bytes;
    free(line);
}

static void *write_lines(void *unused)
{
    (void)unused;
    pthread_mutex_lock(&queue.mutex);
    for (;;) {
        uint64_t unreported = queue.dropped - queue.reported;
        if (queue.first != NULL) {
            write_first();
        } else if (unreported != 0) {
            queue.reported = queue.dropped;
            pthread_mutex_unlock(&queue.mutex);
            queue.on_dropped(unreported);
            pthread_mutex_lock(&queue.mutex);
        } else {
            pthread_cond_broadcast(&queue.emptied);
            pthread_cond_wait(&queue.filled, &queue.mutex);
        }
    }
    return NULL;
}

static void flush_at_exit(void)
{
    (void)line_queue_flush();
}

/* The thread takes no signals. Returns false if it cannot start; lines are then written at once. */
static bool start_thread(int fd)
{
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    queue.fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (queue.fd < 0) return false;
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&thread, NULL, write_lines, NULL);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0) {
        (void)close(queue.fd);
        queue.fd = -1;
        return false;
    }
    (void)pthread_detach(thread);
    (void)atexit(flush_at_exit);
    return true;
}

void line_queue_enable(void (*dropped)(uint64_t lines))
{
    pthread_mutex_lock(&queue.mutex);
    queue.on_dropped = dropped;
    pthread_mutex_unlock(&queue.mutex);
}

void line_queue_use(int fd)
{
    struct stat info;
    pthread_mutex_lock(&queue.mutex);
    queue.active = queue.on_dropped != NULL && fstat(fd, &info) == 0 && !S_ISREG(info.st_mode) &&
                   (queue.fd < 0 ? start_thread(fd) : dup3(fd, queue.fd, O_CLOEXEC) >= 0);
    pthread_mutex_unlock(&queue.mutex);
}

static void append(const char *text, size_t bytes)
{
    struct queued_line *line = NULL;
    if (queue.bytes + sizeof *line + bytes <= QUEUE_BYTES) line = malloc(sizeof *line + bytes);
    if (line == NULL) {
        queue.dropped++;
        return;
    }
    *line = (struct queued_line){.bytes = bytes};
    memcpy(line->text, text, bytes);
    *(queue.first == NULL ? &queue.first : &queue.last->next) = line;
    queue.last = line;
    queue.bytes += sizeof *line + bytes;
    pthread_cond_signal(&queue.filled);
}

bool line_queue_take(const char *line, size_t bytes)
{
    pthread_mutex_lock(&queue.mutex);
    bool active = queue.active;
    if (active) append(line, bytes);
    pthread_mutex_unlock(&queue.mutex);
    return active;
}

bool line_queue_flush(void)
{
    struct timespec until;
    int rc = 0;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec++;
    pthread_mutex_lock(&queue.mutex);
    while (queue.first != NULL && rc == 0)
        rc = pthread_cond_clockwait(&queue.emptied, &queue.mutex, CLOCK_MONOTONIC, &until);
    bool empty = queue.first == NULL;
    pthread_mutex_unlock(&queue.mutex);
    return empty;
}

uint64_t line_queue_dropped(void)
{
    pthread_mutex_lock(&queue.mutex);
    uint64_t dropped = queue.dropped;
    pthread_mutex_unlock(&queue.mutex);
    return dropped;
}
