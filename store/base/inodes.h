/* inodes.h - a volume without inodes counts as full. The call may block. Thread: any. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define INODES_SPARE 16 /* For the log segments and tables that deletes need. */

/* Returns whether the folder's volume has almost no inodes left. Some file systems report none
 * because they do not count them, so only an attempt proves that. */
static inline bool inodes_are_out(const char *dir, const struct statvfs *volume)
{
    if (volume->f_files == 0 || volume->f_favail >= INODES_SPARE) return false;
    if (volume->f_favail != 0) return true;
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0) (void)close(fd);
    return fd < 0 && (errno == ENOSPC || errno == EDQUOT);
}
