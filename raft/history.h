/* history.h - the facts by which nodes decide whose history counts (raft.md 11), and their bytes.
 *
 *   record   u32 refused, u8 count, then for each fork: u64 id, from, node, kept, index, term;
 *            u32 epoch, u8 failover
 *   witness  u64 index, term; u8 count, then for each term: u64 index, term, hash
 *   history  u64 process, last, last term; u32 epoch; u8 flags; record; witness
 *
 * Nothing here does I/O. Thread: any. */
#pragma once

#include "store/base/reader.h"
#include "store/base/units.h"
#include "store/base/writer.h"

#define HISTORY_FORKS 4
#define HISTORY_TERMS 16
#define HISTORY_EPOCH_BITS                                                                         \
    32 /* An epoch is the high half of a term. Elections never get there.                          \
        */

/* The place where a salvage or a failover left the history before it. */
struct history_fork {
    uint64_t id;    /* Random; it names the new history. */
    uint64_t from;  /* The id of the earlier history; 0: the first one, or not known. */
    node_id node;   /* The member of the earlier history that forked. */
    log_index kept; /* The last entry that the new history has. */
    /* The last entry that the node's log once had. It is later than `kept` only if the salvage has
     * reported the entries between as unreadable. */
    log_index index;
    log_term term;
    uint32_t epoch; /* Of the new history. */
    bool failover;
};

/* The stored facts that all members of a history share. */
struct history_record {
    struct history_fork forks[HISTORY_FORKS]; /* Oldest first. */
    uint8_t count;
    uint32_t refused; /* The highest generation of another history that this one has refused. */
};

/* Committed entries, by which two nodes of one epoch can prove that their histories differ. */
struct history_witness {
    log_index index; /* The newest entry that the node has applied. */
    log_term term;
    /* The first entry of each recent term, oldest first. */
    struct history_term {
        log_index index;
        log_term term;
        uint64_t hash; /* Of the term's first command; 0: not known. */
    } terms[HISTORY_TERMS];
    uint8_t count;
};

/* What a node says about its store. */
struct history_facts {
    uint64_t process; /* Random for each start. 0: the node's version sends none of these facts. */
    log_index last;   /* The end of its log. */
    log_term last_term;
    uint32_t epoch; /* See group_epoch. */
    bool leads;
    bool works;     /* It leads, or is connected to its leader. */
    bool used;      /* Since its first fork, it has applied a command that may be a client's. */
    bool outranked; /* The history that it forked from has refused it. */
    bool copy;      /* Its routes name another process in its place, so it runs on a copy. */
    struct history_record record;
    struct history_witness witness;
};

void history_encode_record(struct writer *w, const struct history_record *record);
void history_encode_witness(struct writer *w, const struct history_witness *witness);
void history_encode(struct writer *w, const struct history_facts *h);
/* These make the reader bad if the bytes do not fit. */
void history_decode_record(struct reader *r, struct history_record *out);
void history_decode_witness(struct reader *r, struct history_witness *out);
void history_decode(struct reader *r, struct history_facts *out);

static inline uint32_t history_epoch_of(log_term term)
{
    return 1 + (uint32_t)(term >> HISTORY_EPOCH_BITS);
}

/* Returns the fork that began this epoch; NULL if the record has none. */
const struct history_fork *history_fork_of(const struct history_record *record, uint32_t epoch);
/* Appends a fork, sets its `from`, and forgets the forks that came after its place. */
void history_add_fork(struct history_record *record, struct history_fork fork);
/* Returns the number by which fronts choose between histories: the epoch, or one more than the
 * generation that was refused. */
uint32_t history_generation(const struct history_record *record, uint32_t epoch);
/* Returns the fork at which the peer's history left this node's; NULL if it names none. */
const struct history_fork *history_fork_from(const struct history_facts *peer,
                                             const struct history_facts *self);

/* Returns true if two nodes with data began in different salvages or failovers. */
bool history_forked(const struct history_facts *a, const struct history_facts *b);
/* Returns true if one of two members has committed an entry that the other cannot have. */
bool history_contradicts(const struct history_facts *a, const struct history_facts *b);

/* What only this node knows when it meets another history. */
struct history_view {
    bool related; /* The peer's history has, or had, a member of this node's. */
    bool beyond;  /* This node's log may have a command that the peer's history lacks. */
    bool cold;    /* This node has seen no leader since its start. */
};

enum history_step {
    HISTORY_STAY,      /* The peer has to decide, or nothing can be decided. */
    HISTORY_REFUSED,   /* This history has refused the peer's. */
    HISTORY_OUTRANKED, /* The peer's history has refused this one. */
    HISTORY_CONTEST,   /* Refuse the peer's history as soon as a majority answers. */
    HISTORY_WAIT,      /* The same, but start no election. */
    HISTORY_GIVE_WAY,  /* Set the store aside, and join the peer's history. */
};

/* The rule, for two nodes of which history_forked is true. */
enum history_step history_step(const struct history_facts *self,
                               const struct history_facts *peer,
                               struct history_view view);
