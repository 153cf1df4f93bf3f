/* quarantine_space.h - the disk space that quarantined stores take, and deleting them.
 * The calls block for as long as a store takes to delete. Thread: a worker; the loop only during
 * start-up. */
#pragma once

#include "cluster/recovery/quarantine.h"

#define QUARANTINE_KEPT 2 /* The number of quarantined stores that are kept. */

/* Returns the size of one entry of the folder, such as "data". */
uint64_t quarantine_space_of(const struct quarantine *q, const char *name);
/* Returns the size of the quarantined stores that the calls below may delete: all that are not
 * marked `salvaged`. */
uint64_t quarantine_space_spare(const struct quarantine *q);
/* Deletes one entry of the folder, if it is there. */
void quarantine_space_delete(const struct quarantine *q, const char *name);
/* Deletes quarantined stores, oldest first, until they have freed `bytes` or none is left. */
void quarantine_space_free(const struct quarantine *q, uint64_t bytes);
/* Deletes all but the newest QUARANTINE_KEPT, and those too while less than a quarter of the disk
 * is free, unless they are smaller than a hundredth of the free space. Only for a node that has all
 * data: otherwise they may hold the last copy. */
void quarantine_space_trim(const struct quarantine *q);
