/* scratch_dir.c - see scratch_dir.h. */
#include "cmd/tool/backup/scratch_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "store/base/err.h"
#include "store/kv/rocks_room.h"

#define PREFIX "gannet-scratch-"
#define OPEN_MAX_DIRS 4
#define DEPTH_MAX 2
#define TRIES 8
#define OPEN_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static struct {
    char path[BACKUP_PATH_BYTES];
    int lock;
    volatile sig_atomic_t used;
} dirs[OPEN_MAX_DIRS];

static const char *parent(void)
{
    const char *tmp = getenv("TMPDIR");
    return tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp";
}

/* It makes only system calls, because a signal handler calls it. RocksDB's threads may still create
 * files then, so it tries several times. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits the depth. */
static void delete_tree(int at, const char *name, int depth)
{
    for (int tries = 0; tries < TRIES; tries++) {
        _Alignas(struct dirent) char entries[4096];
        long bytes = 0;
        int fd = openat(at, name, OPEN_FLAGS);
        if (fd < 0) return;
        /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): it only enters the kernel. */
        while ((bytes = syscall(SYS_getdents64, fd, entries, sizeof entries)) > 0) {
            for (long i = 0; i < bytes;) {
                const struct dirent *e = (const struct dirent *)(const void *)(entries + i);
                i += e->d_reclen;
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0) continue;
                if (unlinkat(fd, e->d_name, 0) != 0 && depth < DEPTH_MAX)
                    delete_tree(fd, e->d_name, depth + 1);
            }
        }
        (void)close(fd);
        if (unlinkat(at, name, AT_REMOVEDIR) == 0) return;
    }
}

static void delete_all(void)
{
    for (size_t i = 0; i < OPEN_MAX_DIRS; i++) {
        if (dirs[i].used) delete_tree(AT_FDCWD, dirs[i].path, 0);
    }
}

static void on_signal(int number)
{
    delete_all();
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void on_fatal(void *ctx, enum exit_reason reason, const char *what)
{
    (void)ctx;
    (void)what;
    if (reason == EXIT_DISK)
        (void)backup_fail(0, "cannot write to %s; set TMPDIR to a folder with more space",
                          parent());
    delete_all();
}

static void watch_the_end(void)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) {
        struct sigaction was;
        if (sigaction(signals[i], NULL, &was) == 0 && was.sa_handler == SIG_DFL)
            (void)signal(signals[i], on_signal);
    }
    check_on_fatal(on_fatal, NULL);
    rocks_room_never_wait();
}

static void delete_abandoned(void)
{
    DIR *tmp = opendir(parent());
    if (tmp == NULL) return;
    for (const struct dirent *e = NULL; (e = readdir(tmp)) != NULL;) {
        struct stat info;
        if (strncmp(e->d_name, PREFIX, strlen(PREFIX)) != 0) continue;
        int fd = openat(dirfd(tmp), e->d_name, OPEN_FLAGS);
        if (fd < 0) continue;
        if (fstat(fd, &info) == 0 && info.st_uid == geteuid() && flock(fd, LOCK_EX | LOCK_NB) == 0)
            delete_tree(dirfd(tmp), e->d_name, 0);
        (void)close(fd);
    }
    (void)closedir(tmp);
}

/* Returns -1 if another tool has deleted the new directory before this one had its lock. */
static int lock(const char *path)
{
    int fd = open(path, OPEN_FLAGS);
    if (fd < 0) return -1;
    (void)flock(fd, LOCK_EX); /* Where nobody can lock, nobody deletes. */
    if (access(path, F_OK) == 0) return fd;
    (void)close(fd);
    return -1;
}

int scratch_dir_create(char *out)
{
    size_t i = 0;
    while (i < OPEN_MAX_DIRS && dirs[i].used) {
        i++;
    }
    CHECK(i < OPEN_MAX_DIRS);
    watch_the_end();
    delete_abandoned();
    out[0] = '\0';
    for (int tries = 0; tries < TRIES; tries++) {
        (void)snprintf(dirs[i].path, sizeof dirs[i].path, "%s/" PREFIX "XXXXXX", parent());
        if (mkdtemp(dirs[i].path) == NULL) break;
        dirs[i].lock = lock(dirs[i].path);
        if (dirs[i].lock < 0) continue;
        dirs[i].used = true;
        memcpy(out, dirs[i].path, sizeof dirs[i].path);
        return 0;
    }
    return backup_fail(E_IO, "cannot create a directory in %s: %s; set TMPDIR", parent(),
                       strerror(errno));
}

int scratch_dir_check(const char *dir, uint64_t needed_bytes, uint64_t possible_bytes)
{
    struct statvfs disk;
    if (statvfs(dir, &disk) != 0 || disk.f_blocks == 0) return 0;
    uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (free_bytes >= possible_bytes) return 0;
    return backup_fail(free_bytes < needed_bytes ? E_FULL : 0,
                       "%s has %" PRIu64 " MiB free, and this needs %" PRIu64 " to %" PRIu64
                       " MiB. TMPDIR chooses another folder",
                       parent(), free_bytes / MIB(1), needed_bytes / MIB(1) + 1,
                       possible_bytes / MIB(1) + 1);
}

void scratch_dir_delete(char *dir)
{
    for (size_t i = 0; i < OPEN_MAX_DIRS; i++) {
        if (!dirs[i].used || strcmp(dirs[i].path, dir) != 0) continue;
        delete_tree(AT_FDCWD, dir, 0);
        dirs[i].used = false;
        (void)close(dirs[i].lock);
    }
    dir[0] = '\0';
}
