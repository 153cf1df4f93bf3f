/* crash_note.c - see crash_note.h. A record has 32 bytes: i64 Unix time, u64 number, and a u32 each
 * for kind, stream, consumer and a zero. */
#include "store/base/crash_note.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "store/base/reader.h"
#include "store/base/units.h"
#include "store/base/writer.h"

#define RECORD_BYTES ((size_t)32)
#define RECORDS_READ ((size_t)2 * CRASH_NOTE_REPEATED_MAX) /* From the end of the file. */

static const int crash_signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};

static _Thread_local struct work current;
static struct {
    bool started;
    char path[PATH_MAX]; /* Empty if no file is written. */
    struct sigaction before[ARRAY_COUNT(crash_signals)];
    char stack[KIB(64)]; /* For the handler, since the crash may be a stack overflow. */
} note;

struct work crash_note_set(struct work work)
{
    struct work previous = current;
    current = work;
    return previous;
}

static void path_of(const char *store_dir, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/jetstream/log/crashes", store_dir);
}

/* ---- reading ---- */

static bool contains(const struct work *all, size_t count, struct work w)
{
    for (const struct work *other = all; other < all + count; other++) {
        if (other->kind == w.kind && other->stream == w.stream && other->consumer == w.consumer &&
            other->number == w.number)
            return true;
    }
    return false;
}

/* Returns the number of bytes that it has read. */
static size_t read_last_records(const char *path, uint8_t *out)
{
    struct stat info;
    ssize_t bytes = 0;
    int fd = openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    if (fstat(fd, &info) == 0) {
        size_t count = (size_t)info.st_size / RECORD_BYTES;
        size_t skipped = count > RECORDS_READ ? count - RECORDS_READ : 0;
        bytes = pread(fd, out, RECORDS_READ * RECORD_BYTES, (off_t)(skipped * RECORD_BYTES));
    }
    (void)close(fd);
    return bytes < 0 ? 0 : (size_t)bytes;
}

void crash_note_read(const char *store_dir, int64_t now_s, struct crash_history *out)
{
    char path[PATH_MAX];
    uint8_t bytes[RECORDS_READ * RECORD_BYTES];
    struct work recent[RECORDS_READ];
    size_t count = 0;
    *out = (struct crash_history){0};
    path_of(store_dir, path);
    struct reader r = reader_of(bytes, read_last_records(path, bytes));
    while (reader_left(&r) >= RECORD_BYTES) {
        int64_t time_s = reader_i64(&r);
        struct work w = {.number = reader_u64(&r)};
        uint32_t kind = reader_u32(&r);
        w.stream = reader_u32(&r);
        w.consumer = reader_u32(&r);
        if (reader_u32(&r) != 0 || kind == WORK_NONE || kind >= WORK_KINDS) continue;
        w.kind = (enum work_kind)kind;
        out->last = w;
        if (time_s < now_s - CRASH_NOTE_WINDOW_S) continue;
        if (contains(recent, count, w) && !contains(out->repeated, out->repeated_count, w))
            out->repeated[out->repeated_count++] = w;
        recent[count++] = w;
    }
}

/* ---- writing ---- */

static void write_all(int fd, const struct writer *w)
{
    ssize_t written = writev(fd, &(struct iovec){w->base, w->bytes}, 1);
    (void)written; /* The process is about to exit, and has no other place to report to. */
}

static void name_entry(uint64_t index)
{
    static const char text[] = "gannet: crashed while applying log entry ";
    char line[sizeof text + 24];
    char digits[24];
    struct writer w = writer_over(line, sizeof line);
    writer_put(&w, text, sizeof text - 1);
    writer_put(&w, digits, text_put_u64(digits, index));
    writer_u8(&w, '\n');
    write_all(STDERR_FILENO, &w);
}

int64_t crash_note_now_s(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec;
}

void crash_note_write(void)
{
    uint8_t record[RECORD_BYTES];
    struct work work = crash_note_set((struct work){0}); /* One crash gets one record. */
    if (!note.started || work.kind == WORK_NONE) return;
    if (work.kind == WORK_APPLY) name_entry(work.number);
    int fd = openat(AT_FDCWD, note.path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) return;
    struct writer w = writer_over(record, sizeof record);
    writer_i64(&w, crash_note_now_s());
    writer_u64(&w, work.number);
    writer_u32(&w, work.kind);
    writer_u32(&w, work.stream);
    writer_u32(&w, work.consumer);
    writer_u32(&w, 0);
    write_all(fd, &w);
    (void)close(fd);
}

/* Leaves the signal to the earlier handler, which dumps core or is a sanitizer's. A fault happens
 * again when this one returns; a signal that was sent must be sent again. */
static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    bool sent = info->si_code <= 0;
    if (!sent || info->si_pid == getpid()) crash_note_write();
    for (size_t i = 0; i < ARRAY_COUNT(crash_signals); i++) {
        (void)sigaction(crash_signals[i], &note.before[i], NULL);
    }
    if (sent) (void)raise(number);
}

void crash_note_start(const char *store_dir)
{
    const struct sigaction action = {.sa_sigaction = on_signal,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};
    stack_t stack;
    CHECK(!note.started);
    note.started = true;
    if (store_dir != NULL) path_of(store_dir, note.path);
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0)
        (void)sigaltstack(&(stack_t){.ss_sp = note.stack, .ss_size = sizeof note.stack}, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(crash_signals); i++) {
        (void)sigaction(crash_signals[i], &action, &note.before[i]);
    }
}
