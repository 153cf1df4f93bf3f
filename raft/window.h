/* window.h - how many bytes of proposals keep the disks busy without making others wait.
 *
 * Each proposal waits behind all bytes that were proposed before it. The window shrinks while
 * commits take much longer than the fastest recent one, which means that they queue up for a
 * saturated disk or link. A disk that is slow for any size of write leaves it wide. */
#pragma once

#include "store/base/units.h"

#define WINDOW_BYTES_MIN KIB(512)
#define WINDOW_BYTES_MAX MIB(2)

/* Starts zeroed. */
struct window {
    uint64_t cut_bytes;           /* By how much it is narrower than WINDOW_BYTES_MAX. */
    uint64_t began_ns;            /* Of the current round. */
    uint64_t sum_ns, count;       /* Of the commit times in that round. */
    uint64_t period_began_ns;     /* A period is many rounds. */
    uint64_t least_ns, before_ns; /* The fastest commit of this period, and of the last one. */
};

/* Takes the time that one batch needed from its proposal until it was applied. */
void window_commit(struct window *w, struct mono now, uint64_t took_ns);
uint64_t window_bytes(const struct window *w);
