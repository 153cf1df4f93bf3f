/* upkeep_space.h - keeps rewrites from filling the disk. Source: store.md 5.
 *
 * A rewrite takes space before a flush deletes the old file, so it asks here before it starts.
 * Several may be unflushed at once while they fit above the limit at which publishes are refused.
 * Below the limit there is one at a time. Thread: loop. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct store;

struct upkeep_space {
    uint64_t free_bytes;      /* On the disk. */
    uint64_t limit_bytes;     /* Publishes are refused when less is free. */
    uint64_t reserve_bytes;   /* The part of the store's reserve file that a rewrite may use. */
    uint64_t unwritten_bytes; /* See store_unwritten. */
    bool full;                /* Publishes are refused now. */
};

/* The store's part. Until the first measurement every rewrite fits. */
struct upkeep_budget {
    bool measured;
    struct upkeep_space disk;
    uint64_t kick_due_ns;
};

enum upkeep_gain {
    UPKEEP_REPLACES, /* The new file is as large as the old. It may use half of the limit. */
    UPKEEP_FREES,    /* The new file is smaller. It may use all free space, and the reserve. */
};

void upkeep_space_measured(struct store *s, struct upkeep_space disk);
/* Returns the bytes that the store needs on a full disk to complete a flush or a rewrite. */
uint64_t upkeep_space_needed(const struct store *s);
/* Returns true if a rewrite that writes so many bytes may start. */
bool upkeep_space_fits(const struct store *s, uint64_t bytes, enum upkeep_gain gain);
/* Returns true if space is so short that even a small gain is worth a rewrite. */
bool upkeep_space_short(const struct store *s);
