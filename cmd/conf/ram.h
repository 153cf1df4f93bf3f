/* ram.h - how much memory this process may take: all of the machine's, or what its control group (a
 * container's, a systemd service's) leaves it. Source: Linux, cgroups(7), memory.max, memory.high
 * and memory.limit_in_bytes. */
#pragma once

#include <stdint.h>

/* 0: unknown. */
uint64_t ram_bytes(void);
/* The smallest limit in `file` of a group or of those above it, up to the mount itself; UINT64_MAX:
 * none. In a container the path may be the host's: then only the mount has a file. */
uint64_t ram_limit(const char *mount, const char *group, const char *file);
/* Returns the limit of the group in a line of /proc/self/cgroup, and changes the line. */
uint64_t ram_group_limit(const char *mount, char *line);
