/* volume.h - what some file systems need when they fill up. The calls may block. Thread: any. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define VOLUME_SPARE_INODES 16 /* For the log segments and tables that deletes need. */

/* Returns whether the folder's volume has almost no inodes left. Some file systems report none
 * because they do not count them, so only an attempt proves that. */
static inline bool volume_lacks_inodes(const char *dir, const struct statvfs *volume)
{
    if (volume->f_files == 0 || volume->f_favail >= VOLUME_SPARE_INODES) return false;
    if (volume->f_favail != 0) return true;
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0) (void)close(fd);
    return fd < 0 && (errno == ENOSPC || errno == EDQUOT);
}

/* Asks btrfs to overwrite a new, empty file in place, so that writing to its prepared blocks needs
 * no free space. Other file systems refuse or ignore that. */
static inline void volume_overwrite_in_place(int fd)
{
    int flags = 0;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
    flags |= FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}
