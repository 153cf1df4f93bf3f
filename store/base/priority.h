/* priority.h - the CPU priority of threads that no client waits for. */
#pragma once

#include <sys/resource.h>

/* Under contention such a thread gets a third of the time of another. With less, other processes
 * could starve the store until apply has to wait for it. */
#define PRIORITY_BACKGROUND_NICE 5

/* On Linux this affects only the calling thread and the threads that it starts. It may fail. */
static inline void priority_lower(void)
{
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + PRIORITY_BACKGROUND_NICE);
}
