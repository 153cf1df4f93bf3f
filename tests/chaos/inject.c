/* inject.c - a library that is preloaded into a server to slow its syncs or fail its file calls.
 *
 * $FAULT_CONTROL names a file that holds `struct control`. The test changes it while the server
 * runs (tests/lib/injection.py). Only calls on the store, which $FAULT_STORE names, are
 * affected. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): libc's name
#endif
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved

enum call {
    CALL_NONE,
    CALL_OPEN,
    CALL_READ,
    CALL_WRITE,
    CALL_SYNC,
    CALL_RENAME,
    CALL_LOCK,
    CALL_LIST,
    CALL_READDIR
};

struct control {
    int32_t sync_ms;
    int32_t call;
    int32_t number; /* The errno. */
    int32_t skip;   /* Calls that pass first. */
    int32_t count;  /* Calls that fail then. */
    int32_t failed; /* Calls that have failed so far. */
};

static struct control idle;
static volatile struct control *control = &idle;
static const char *store = "/nonexistent";

#define NEXT(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

__attribute__((constructor)) static void attach(void)
{
    const char *path = getenv("FAULT_CONTROL");
    const char *dir = getenv("FAULT_STORE");
    if (path == NULL || dir == NULL) return;
    int fd = NEXT(openat)(AT_FDCWD, path, O_RDWR | O_CLOEXEC);
    void *at = mmap(NULL, sizeof idle, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED) abort();
    close(fd);
    control = at;
    store = dir;
}

static bool fails(enum call call, const char *path)
{
    if (control->call != (int32_t)call || strncmp(path, store, strlen(store)) != 0) return false;
    if (__sync_sub_and_fetch(&control->skip, 1) >= 0) return false;
    if (__sync_sub_and_fetch(&control->count, 1) < 0) return false;
    __sync_add_and_fetch(&control->failed, 1);
    if (control->number == EINTR) usleep(10000); /* Callers retry at once, for minutes. */
    errno = control->number;
    return true;
}

static bool fails_on(enum call call, int fd)
{
    char link[64];
    char path[1024] = "";
    if (control->call != (int32_t)call) return false;
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && fails(call, path);
}

/* Versions up to 0.3.0 call this for RocksDB's open, write and pwrite. */
long syscall(long number, ...)
{
    static long (*next)(long, ...);
    long a[6];
    va_list args;
    va_start(args, number);
    for (size_t i = 0; i < 6; i++) {
        a[i] = va_arg(args, long);
    }
    va_end(args);
    if (next == NULL) next = NEXT(syscall);
    // NOLINTNEXTLINE(performance-no-int-to-ptr): system calls pass pointers as numbers
    if (number == SYS_openat && fails(CALL_OPEN, (const char *)a[1])) return -1;
    if ((number == SYS_write || number == SYS_pwrite64) && fails_on(CALL_WRITE, (int)a[0]))
        return -1;
    return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

int openat(int dir, const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    unsigned mode = (flags & O_CREAT) != 0 ? va_arg(args, unsigned) : 0;
    va_end(args);
    return (int)syscall(SYS_openat, dir, path, flags, mode);
}

int open(const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    unsigned mode = (flags & O_CREAT) != 0 ? va_arg(args, unsigned) : 0;
    va_end(args);
    return openat(AT_FDCWD, path, flags, mode);
}

ssize_t write(int fd, const void *from, size_t bytes)
{
    return syscall(SYS_write, fd, from, bytes);
}

FILE *fopen(const char *path, const char *mode)
{
    return fails(CALL_OPEN, path) ? NULL : NEXT(fopen)(path, mode);
}

int access(const char *path, int mode)
{
    return fails(CALL_OPEN, path) ? -1 : NEXT(access)(path, mode);
}

ssize_t pread(int fd, void *to, size_t bytes, off_t at)
{
    return fails_on(CALL_READ, fd) ? -1 : syscall(SYS_pread64, fd, to, bytes, at);
}

/* RocksDB reads CURRENT and its manifest through this. */
#undef fread_unlocked
size_t fread_unlocked(void *to, size_t size, size_t count, FILE *file)
{
    return fails_on(CALL_READ, fileno(file)) ? 0 : NEXT(fread_unlocked)(to, size, count, file);
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t at)
{
    return fails_on(CALL_WRITE, fd) ? -1 : syscall(SYS_pwritev, fd, parts, count, at, 0);
}

static int sync_slowly(long call, int fd)
{
    if (control->sync_ms != 0) usleep((useconds_t)control->sync_ms * 1000);
    return fails_on(CALL_SYNC, fd) ? -1 : (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

int rename(const char *from, const char *to)
{
    return fails(CALL_RENAME, from) ? -1 : NEXT(rename)(from, to);
}

int fcntl(int fd, int command, ...)
{
    va_list args;
    va_start(args, command);
    long argument = va_arg(args, long);
    va_end(args);
    if (command == F_SETLK && fails_on(CALL_LOCK, fd)) return -1;
    return (int)syscall(SYS_fcntl, fd, command, argument);
}

DIR *opendir(const char *path)
{
    return fails(CALL_LIST, path) ? NULL : NEXT(opendir)(path);
}

/* Each listing gets two names first, so that its caller is left with an incomplete list. */
struct dirent *readdir(DIR *dir)
{
    static __thread unsigned names;
    struct dirent *found = NULL;
    if (names < 2 || !fails_on(CALL_READDIR, dirfd(dir))) found = NEXT(readdir)(dir);
    names = found == NULL ? 0 : names + 1;
    return found;
}

// NOLINTEND(readability-inconsistent-declaration-parameter-name)
