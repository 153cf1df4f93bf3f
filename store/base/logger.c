/* logger.c - see logger.h. One mutex, one writev(2) a line; a line that doesn't fit LINE_BYTES is
 * cut. */
#include "store/base/logger.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "store/base/err.h"
#include "store/base/json_out.h"
#include "store/base/output/line_queue.h"

#define CODE_BYTES 80
#define LINE_BYTES 8192
#define PATH_BYTES 4096
#define CODES_MAX 128

static struct {
    pthread_mutex_t mutex;
    struct logger_options options;
    char file[PATH_BYTES]; /* empty: stderr */
    int fd;
    uint64_t bytes; /* of the file */
    void (*redirect)(enum logger_level level, const char *line);
    struct code_count {
        const char *word;
        uint64_t count;
    } counts[CODES_MAX];
} logger = {
    .mutex = PTHREAD_MUTEX_INITIALIZER,
    .options = {.time = true},
    .fd = STDERR_FILENO,
};

static const struct level_row {
    const char *mark, *name;
} level_rows[] = {
    [LOGGER_FTL] = {"FTL", "fatal"}, [LOGGER_ERR] = {"ERR", "error"},
    [LOGGER_WRN] = {"WRN", "warn"},  [LOGGER_INF] = {"INF", "info"},
    [LOGGER_DBG] = {"DBG", "debug"}, [LOGGER_TRC] = {"TRC", "trace"},
};

/* Continues the log in this file, or on stderr if the path is empty. Returns false if the file can't
 * be opened; the old one then stays. */
static bool use_file(const char *path)
{
    struct stat info;
    int fd = path[0] == 0 ? STDERR_FILENO
                          : openat(AT_FDCWD, path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    if (fd < 0) return false;
    if (logger.fd != STDERR_FILENO) close(logger.fd);
    logger.fd = fd;
    line_queue_use(fd);
    logger.bytes = path[0] != 0 && fstat(fd, &info) == 0 ? (uint64_t)info.st_size : 0;
    return true;
}

int logger_open(const struct logger_options *options)
{
    const char *file = options->file == NULL ? "" : options->file;
    pthread_mutex_lock(&logger.mutex);
    int rc = strlen(file) < sizeof logger.file && use_file(file) ? 0 : E_IO;
    if (rc == 0) {
        snprintf(logger.file, sizeof logger.file, "%s", file);
        logger.options = *options;
        logger.options.file = NULL; /* the caller's text; ours is the copy */
    }
    pthread_mutex_unlock(&logger.mutex);
    return rc;
}

void logger_reopen(void)
{
    pthread_mutex_lock(&logger.mutex);
    if (logger.file[0] != 0) (void)use_file(logger.file);
    pthread_mutex_unlock(&logger.mutex);
}

void logger_redirect(void (*to)(enum logger_level level, const char *line))
{
    pthread_mutex_lock(&logger.mutex);
    logger.redirect = to;
    pthread_mutex_unlock(&logger.mutex);
}

bool logger_wants(enum logger_level level)
{
    if (logger.options.capped && level > logger.options.least) return false;
    if (level == LOGGER_TRC) return logger.options.trace;
    if (level == LOGGER_DBG) return logger.options.debug;
    return true;
}

static bool is_rotated(const char *name, const char *base, size_t base_bytes)
{
    if (strncmp(name, base, base_bytes) != 0 || name[base_bytes] != '.') return false;
    return name[base_bytes + strspn(name + base_bytes, ".0123456789")] == 0;
}

/* Deletes the oldest rotated file, by name, until there are files_max with the one that is written. */
static void prune_rotated(const char *dir, const char *base)
{
    for (;;) {
        char oldest[256] = "", path[PATH_BYTES + 300];
        unsigned count = 0;
        DIR *d = opendir(dir);
        if (d == NULL) return;
        for (struct dirent *entry; (entry = readdir(d)) != NULL;) {
            if (!is_rotated(entry->d_name, base, strlen(base))) continue;
            count++;
            if (oldest[0] == 0 || strcmp(entry->d_name, oldest) < 0)
                snprintf(oldest, sizeof oldest, "%s", entry->d_name);
        }
        closedir(d);
        if (count < logger.options.files_max) return;
        snprintf(path, sizeof path, "%s/%s", dir, oldest);
        if (unlink(path) != 0) return;
    }
}

/* The file gets the time as its suffix, as nats-server names it, and a new one begins. */
static void rotate(void)
{
    char to[PATH_BYTES + 64], stamp[32], dir[PATH_BYTES];
    struct timespec now;
    struct tm tm;
    clock_gettime(CLOCK_REALTIME, &now);
    localtime_r(&now.tv_sec, &tm);
    strftime(stamp, sizeof stamp, "%Y.%m.%d.%H.%M.%S", &tm);
    snprintf(to, sizeof to, "%s.%s.%09ld", logger.file, stamp, now.tv_nsec);
    if (rename(logger.file, to) != 0) return;
    (void)use_file(logger.file);
    if (logger.options.files_max == 0) return;
    snprintf(dir, sizeof dir, "%s", logger.file);
    char *slash = strrchr(dir, '/');
    const char *base = slash == NULL ? logger.file : logger.file + (slash - dir) + 1;
    if (slash != NULL) *slash = 0;
    prune_rotated(slash == NULL ? "." : dir, base);
}

static size_t plain_prefix(char *line, size_t bytes_max, enum logger_level level)
{
    char stamp[64] = "";
    if (logger.options.time) {
        struct timespec now;
        struct tm tm;
        clock_gettime(CLOCK_REALTIME, &now);
        if (logger.options.time_utc)
            gmtime_r(&now.tv_sec, &tm);
        else
            localtime_r(&now.tv_sec, &tm);
        size_t at = strftime(stamp, sizeof stamp, " %Y/%m/%d %H:%M:%S", &tm);
        snprintf(stamp + at, sizeof stamp - at, ".%06ld", now.tv_nsec / 1000);
    }
    return (size_t)snprintf(line, bytes_max, "[%ld]%s [%s] ", (long)getpid(), stamp,
                            level_rows[level].mark);
}

static void write_line(const char *line, size_t bytes)
{
    if (line_queue_take(line, bytes)) return;
    if (logger.fd != STDERR_FILENO && logger.options.bytes_max != 0 &&
        logger.bytes + bytes > logger.options.bytes_max && logger.bytes != 0)
        rotate();
    for (size_t done = 0; done < bytes;) {
        struct iovec part = {.iov_base = (void *)(uintptr_t)(line + done), .iov_len = bytes - done};
        ssize_t n = writev(logger.fd, &part, 1);
        if (n <= 0) return; /* a full disk must not stop the node for its log */
        done += (size_t)n;
    }
    logger.bytes += bytes;
}

static void write_json(enum logger_level level, const char *text)
{
    /* Escaping makes a byte at most six; the rest is the frame. */
    static uint8_t room[6 * LINE_BYTES + 256];
    struct writer w = writer_over(room, sizeof room);
    struct json_out j;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    json_out_init(&j, &w, false);
    json_out_object(&j, NULL);
    json_out_string(&j, "level", level_rows[level].name);
    json_out_string(&j, "service", "nats");
    json_out_time(&j, "time", (int64_t)now.tv_sec * 1000000000 + now.tv_nsec);
    json_out_string(&j, "message", text);
    json_out_object_end(&j);
    writer_u8(&w, '\n');
    write_line((const char *)w.base, w.bytes);
}

/* Formats into line from `at` on; returns the bytes in all, with room left for the newline. */
static size_t
format(char *line, size_t at, const struct logger_code *code, const char *fmt, va_list args)
{
    const size_t end = LINE_BYTES - 2;
    int n = vsnprintf(line + at, end - at, fmt, args);
    at += n < 0 ? 0 : (size_t)n < end - at ? (size_t)n : end - at - 1;
    if (code == NULL) return at;
    char words[CODE_BYTES];
    n = code->wider == NULL ? snprintf(words, sizeof words, " (%s)", code->word)
                            : snprintf(words, sizeof words, " (%s) (%s)", code->word, code->wider);
    size_t word_bytes = (size_t)n < sizeof words ? (size_t)n : sizeof words - 1;
    if (at + word_bytes > end) at = end - word_bytes;
    memcpy(line + at, words, word_bytes);
    return at + word_bytes;
}

/* What a client calls itself may stand in a line: it must not begin another one, nor steer a
 * terminal, as U+0080 to U+009F do, too. */
static void make_plain(char *line, const char *end)
{
    uint8_t before = 0;
    for (uint8_t *at = (uint8_t *)line; at < (const uint8_t *)end; at++) {
        bool second = before == 0xc2 && *at < 0xa0;
        before = *at;
        if ((*at < ' ' && *at != '\t') || *at == 0x7f || second) *at = '?';
    }
}

/* Returns the word's entry, or else the first free one. The caller holds the mutex. */
static struct code_count *count_of(const char *word)
{
    struct code_count *c = logger.counts;
    while (c < ARRAY_END(logger.counts) - 1 && c->word != NULL && strcmp(c->word, word) != 0)
        c++;
    return c;
}

void logger_note(const struct logger_code *code)
{
    pthread_mutex_lock(&logger.mutex);
    struct code_count *c = count_of(code->word);
    *c = (struct code_count){.word = code->word, .count = c->count + 1};
    pthread_mutex_unlock(&logger.mutex);
}

uint64_t logger_count(const char *word)
{
    pthread_mutex_lock(&logger.mutex);
    uint64_t count = count_of(word)->count;
    pthread_mutex_unlock(&logger.mutex);
    return count;
}

void logger_line(enum logger_level level, const struct logger_code *code, const char *fmt, ...)
{
    char line[LINE_BYTES];
    va_list args;
    pthread_mutex_lock(&logger.mutex);
    bool bare = logger.redirect != NULL || logger.options.json;
    const size_t from = bare ? 0 : plain_prefix(line, sizeof line, level);
    va_start(args, fmt);
    size_t at = format(line, from, code, fmt, args);
    va_end(args);
    if (!logger.options.json) make_plain(line + from, line + at);
    line[at] = 0;
    if (logger.redirect != NULL) {
        logger.redirect(level, line);
    } else if (logger.options.json) {
        write_json(level, line);
    } else {
        line[at++] = '\n';
        write_line(line, at);
    }
    pthread_mutex_unlock(&logger.mutex);
}
