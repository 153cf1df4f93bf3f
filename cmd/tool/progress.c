#include "cmd/tool/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "store/base/units.h"

#define EVERY_S 2

static int64_t now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return now.tv_sec;
}

struct progress progress_start(const char *what)
{
    return (struct progress){.what = what, .printed_s = now_s()};
}

void progress_add(struct progress *p, uint64_t bytes)
{
    int64_t now = now_s();
    p->done += bytes;
    if (now - p->printed_s < EVERY_S || p->done >= p->total) return;
    p->printed_s = now;
    (void)fprintf(stderr, "%s: %" PRIu64 " %% of %" PRIu64 " MiB\n", p->what,
                  p->done * 100 / p->total, (p->total + MIB(1) - 1) / MIB(1));
}
