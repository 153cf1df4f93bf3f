/* history_file.h - the two files beside the log that keep the facts of history.h.
 *
 *   history  a record; u32 generation, u8 waits and text16 name of the rival; u8 used; u64 XXH3
 *   applied  a witness, zeros up to a fixed size, u64 XXH3 of all that
 *
 * A corrupt file counts as missing. The calls on files block. Thread: any; a group's: loop. */
#pragma once

#include "raft/history.h"
#include "store/base/env.h"

struct history_file {
    struct history_record record;
    /* A node of another history, which has a higher generation than this one. */
    struct history_rival {
        uint32_t generation; /* 0: there is none. */
        bool waits;          /* This node starts no election (HISTORY_WAIT). */
        char name[256];
    } rival;
    bool used; /* See struct history_facts. */
};

NODISCARD int history_file_load(struct env *env, const char *dir, struct history_file *out);
NODISCARD int history_file_store(struct env *env, const char *dir, const struct history_file *f);
/* Returns the epoch for a fork, which is above every generation that this node has met. */
uint32_t history_file_next_epoch(const struct history_file *f, uint32_t epoch);

NODISCARD int
history_file_load_witness(struct env *env, const char *dir, struct history_witness *w);
/* Does not sync: an older witness is as true as a newer one. */
NODISCARD int
history_file_store_witness(struct env *env, const char *dir, const struct history_witness *w);

struct group;
/* Returns the group's file, as loaded by group_open and changed since. */
const struct history_file *group_history(const struct group *g);
/* Stores the file. A failure is logged, and the facts hold until the process ends. */
void group_history_store(struct group *g, const struct history_file *f);
/* Returns history_generation of the group. */
uint32_t group_generation(const struct group *g);
/* Returns the last entry of the log, and sets its term. */
log_index group_log_end(const struct group *g, log_term *term);
/* Returns true if the log has, or may have had, a command entry that a history which ends with the
 * given entry lacks and that may be committed. */
bool group_has_commands_after(const struct group *g, log_index index, log_term term);
