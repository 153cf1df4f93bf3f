#include "raft/window.h"

#include <stdbool.h>

#define ROUND_NS (50 * NS_PER_MS)
#define PERIOD_NS (10 * NS_PER_S)
#define QUEUE_NS (15 * NS_PER_MS) /* Commits may queue for this long. */

uint64_t window_bytes(const struct window *w)
{
    return WINDOW_BYTES_MAX - w->cut_bytes;
}

static void end_round(struct window *w)
{
    uint64_t least = w->least_ns < w->before_ns ? w->least_ns : w->before_ns;
    uint64_t bytes = window_bytes(w);
    /* A batch waits for the write in flight and then for its own, even without a queue. */
    bool queues = w->sum_ns / w->count > 2 * least + QUEUE_NS;
    bytes = queues ? bytes / 2 : bytes + WINDOW_BYTES_MIN / 4;
    if (bytes < WINDOW_BYTES_MIN) bytes = WINDOW_BYTES_MIN;
    if (bytes > WINDOW_BYTES_MAX) bytes = WINDOW_BYTES_MAX;
    w->cut_bytes = WINDOW_BYTES_MAX - bytes;
    w->sum_ns = w->count = 0;
}

void window_commit(struct window *w, struct mono now, uint64_t took_ns)
{
    if (w->period_began_ns == 0 || now.ns - w->period_began_ns >= PERIOD_NS) {
        w->before_ns = w->period_began_ns == 0 ? took_ns : w->least_ns;
        w->least_ns = took_ns;
        w->period_began_ns = now.ns;
    }
    if (took_ns < w->least_ns) w->least_ns = took_ns;
    if (w->count++ == 0) w->began_ns = now.ns;
    w->sum_ns += took_ns;
    if (now.ns - w->began_ns >= ROUND_NS) end_round(w);
}
