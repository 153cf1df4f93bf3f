/* rocks_error.c - see rocks_error.h. */
#include "store/kv/rocks_error.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/check.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"
#include "store/kv/rocks_cipher.h"

#define PATH_BYTES 4096
#define NAME_CHARACTERS "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-."

static bool contains(const char *text, const char *part)
{
    return strstr(text, part) != NULL;
}

/* Copies the path of the first file in `dir` that the text names. */
static bool named_file(const char *dir, const char *text, char path[PATH_BYTES])
{
    size_t dir_bytes = strlen(dir);
    for (const char *at = strstr(text, dir); at != NULL; at = strstr(at + 1, dir)) {
        if (at[dir_bytes] != '/') continue;
        const char *name = at + dir_bytes + strspn(at + dir_bytes, "/");
        int name_bytes = (int)strspn(name, NAME_CHARACTERS);
        int bytes = snprintf(path, PATH_BYTES, "%s/%.*s", dir, name_bytes, name);
        return name_bytes > 0 && bytes < PATH_BYTES;
    }
    return false;
}

/* A file that was about to be created is missing, too; that is no loss. */
static bool file_is_lost(const char *dir, const char *text)
{
    char path[PATH_BYTES];
    struct stat info;
    bool reads = contains(text, "for random read") || contains(text, "sequentially reading") ||
                 contains(text, "stat a file for size");
    if (!reads || !named_file(dir, text, path)) return false;
    /* After a table fails to open, RocksDB tries its LevelDB name, and reports only that. */
    char *suffix = strrchr(path, '.');
    if (suffix != NULL && strcmp(suffix, ".ldb") == 0) memcpy(suffix, ".sst", sizeof ".sst");
    if (!contains(path, ".sst") && !contains(path, "/MANIFEST-")) return false;
    return lstat(path, &info) != 0 && errno == ENOENT && stat(dir, &info) == 0;
}

static bool names_a_failed_call(const char *text)
{
    static const char *const parts[] = {"IO error", "NotFound: ", "Can't list files",
                                        "Operation timed out", "Resource busy"};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        if (contains(text, parts[i])) return true;
    }
    return false;
}

int rocks_error_code(const char *dir, const char *text)
{
    bool locked = contains(text, "lock file") && contains(text, "temporarily unavailable");
    if (locked || contains(text, "lock hold by")) return E_BUSY;
    if (contains(text, ROCKS_CIPHER_NO_KEY)) return E_KEY;
    if (contains(text, "No space left") || contains(text, "Disk quota exceeded")) return E_FULL;
    if (contains(text, "Permission denied")) return E_DENIED;
    if (contains(text, "No such file")) return file_is_lost(dir, text) ? E_CORRUPT : E_IO;
    return contains(text, "Corruption") && !names_a_failed_call(text) ? E_CORRUPT : E_IO;
}

void rocks_error_uncache(const char *dir, const char *text)
{
    char path[PATH_BYTES];
    int fd = named_file(dir, text, path) ? openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) return;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
}

int rocks_error_check_folder(const char *dir, bool *fresh)
{
    bool current = false;
    bool tables = false;
    DIR *d = opendir(dir);
    if (d != NULL) errno = 0;
    for (struct dirent *found; d != NULL && (found = readdir(d)) != NULL; errno = 0) {
        current |= strcmp(found->d_name, "CURRENT") == 0;
        tables |= contains(found->d_name, ".sst") && !file_is_litter(found->d_name);
    }
    int number = errno;
    if (d != NULL) closedir(d);
    *fresh = !current && !tables;
    if (number != 0) {
        LOG_CODE(ERR, LOG_DISK,
                 "Cannot list %s: %s. Check the volume and the limits of the process", dir,
                 strerror(number));
        return number == EACCES ? E_DENIED : E_IO;
    }
    if (current || !tables) return 0;
    LOG_CODE(ERR, LOG_STORE_CORRUPT,
             "The store in %s has tables but no CURRENT file; nothing was changed", dir);
    return E_CORRUPT;
}
