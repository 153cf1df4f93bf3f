/* boots.h - a second witness beside the log's meta file, in the store's folder: which incarnation
 * of the disk this is, how often it was started, how many members had what it holds (itself and
 * the other voters; one that is still to get the log has no copy), and how far the state was durable.
 *
 * A meta file that an older copy has replaced looks sound, but would make this process number its
 * batches as a former one did: they would be passed over as repeats; or make it somebody whom the
 * others have removed long ago. And a node that is alone must
 * know so without its log, since what it holds is the only copy. Losing this file costs nothing:
 * it is written again at each start. Calls block; during start-up and every ten seconds.
 *
 * A state that can't be read any more can't say whether its log still reaches as far.
 *
 *   u32 magic "GNB2"  u32 members  u64 boots  u64 incarnation  u64 flushed
 *   u64 XXH3-64 of the bytes before */
#pragma once

#include "raft/group.h"
#include "store/base/env.h"
#include "store/base/units.h"

struct boots {
    uint64_t count, incarnation;
    log_index flushed; /* the state was durable here, or further; 0: not known */
    uint32_t members;  /* 0: not known */
};

/* Gives all zeros if the file is missing or corrupt. Returns the error of a failed call. */
NODISCARD int boots_load(struct env *env, const char *dir, struct boots *out);
NODISCARD int boots_store(struct env *env, const char *dir, const struct boots *b);
/* One more start: facts and b agree on which it is and whose, and b is durable. A disk's first
 * start gets an incarnation. E_CORRUPT, with a line: facts are of another life of this disk. */
struct log_facts;
NODISCARD int
boots_count(struct env *env, const char *dir, struct boots *b, struct log_facts *facts);
/* Grows over the lives of one node name; two nodes that are born at once still differ. */
uint64_t boots_new_incarnation(struct env *env);
/* A Raft id is a digest of its disk's incarnation: an empty disk is somebody new (design 3.5). */
node_id boots_node_id(uint64_t incarnation);
/* What `flushed` says of a state that is durable at `at`: one that never was needs the whole log, so
 * its first entry at least. */
log_index boots_flushed(log_index at);
/* How many have what self holds: self and the other voters. */
uint32_t boots_holders(const struct group_member *members, size_t count, node_id self);
