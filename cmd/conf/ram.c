#include "cmd/conf/ram.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store/base/file.h"

#define PATH_BYTES 4096

static uint64_t read_limit(const char *path)
{
    char text[32] = "";
    uint64_t bytes;
    (void)file_read_external(path, text, sizeof text - 1);
    return text_to_u64(text_trim(text_of(text), " \n"), &bytes) ? bytes : UINT64_MAX; /* "max" */
}

uint64_t ram_limit(const char *mount, const char *group, const char *file)
{
    char at[PATH_BYTES], path[2 * PATH_BYTES];
    uint64_t least = UINT64_MAX;
    snprintf(at, sizeof at, "%s", group);
    for (;;) {
        snprintf(path, sizeof path, "%s%s/%s", mount, at, file);
        uint64_t bytes = read_limit(path);
        if (bytes < least) least = bytes;
        char *slash = strrchr(at, '/');
        if (slash == NULL) return least;
        *slash = 0;
    }
}

/* A line is "number:controllers:path"; the second version has no controllers. */
uint64_t ram_group_limit(const char *mount, char *line)
{
    char old_mount[PATH_BYTES];
    line[strcspn(line, "\n")] = 0;
    char *controllers = strchr(line, ':');
    char *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
    if (group == NULL) return UINT64_MAX;
    *group++ = 0;
    controllers++;
    if (controllers[0] == 0) {
        /* Above memory.high the kernel stalls the process instead of killing it. */
        uint64_t high = ram_limit(mount, group, "memory.high");
        uint64_t max = ram_limit(mount, group, "memory.max");
        return high < max ? high : max;
    }
    if (strcmp(controllers, "memory") != 0) return UINT64_MAX;
    (void)snprintf(old_mount, sizeof old_mount, "%s/memory", mount);
    return ram_limit(old_mount, group, "memory.limit_in_bytes");
}

uint64_t ram_bytes(void)
{
    long pages = sysconf(_SC_PHYS_PAGES), page_bytes = sysconf(_SC_PAGESIZE);
    uint64_t least = pages <= 0 || page_bytes <= 0 ? 0 : (uint64_t)pages * (uint64_t)page_bytes;
    char line[PATH_BYTES];
    FILE *f = fopen("/proc/self/cgroup", "re");
    if (f == NULL) return least;
    while (fgets(line, sizeof line, f) != NULL) {
        uint64_t bytes = ram_group_limit("/sys/fs/cgroup", line);
        if (bytes < least) least = bytes;
    }
    fclose(f);
    return least;
}
