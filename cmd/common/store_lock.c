/* store_lock.c - see store_lock.h. */
#include "cmd/common/store_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

/* Nodes before version 0.3.0 hold only the lock of RocksDB. */
static bool database_is_open(const char *dir)
{
    char path[PATH_MAX];
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    (void)snprintf(path, sizeof path, "%s/data/LOCK", dir);
    int fd = openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    bool locked = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    (void)close(fd);
    return locked;
}

bool store_lock_take(const char *dir, enum store_lock_mode mode)
{
    if (database_is_open(dir)) return false;
    int fd = openat(AT_FDCWD, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int how = mode == STORE_LOCK_WRITE ? LOCK_EX : LOCK_SH;
    if (fd < 0 || flock(fd, how | LOCK_NB) == 0 || errno != EWOULDBLOCK) return true;
    (void)close(fd);
    return false;
}
