/* conflicts.h - the nodes that this one cannot work with because of whose data they have.
 *
 * Such nodes dial each other again and again. A conflict is logged and reported from its second
 * sighting on, until a link to that node is up or the sightings end. Thread: loop. */
#pragma once

#include "store/base/env.h"
#include "store/base/text.h"

#define CONFLICTS_MAX 16
#define CONFLICT_TEXT_BYTES 900

enum conflict_kind {
    CONFLICT_TWIN,     /* Two processes use one store's identity, or one name. */
    CONFLICT_IS_TWIN,  /* The peer is connected to another process with this node's identity. */
    CONFLICT_DIVERGED, /* The two nodes have committed different entries. */
    CONFLICT_OTHER,    /* A salvage or failover separates the two. */
    CONFLICT_REFUSED,  /* See enum history_step for these three. */
    CONFLICT_OUTRANKED,
    CONFLICT_WAITS,
    CONFLICT_KINDS
};

/* A zeroed struct is an empty list. */
struct conflicts {
    struct conflict {
        char name[256]; /* Empty: the row is free. */
        enum conflict_kind kind;
        struct mono first, last;
        bool confirmed;
    } rows[CONFLICTS_MAX];
};

struct cluster;

void conflicts_note(struct cluster *c, struct text name, enum conflict_kind kind);
void conflicts_end(struct cluster *c, const char *name);
/* Returns true if a conflict of this kind has been sighted lately; of any, for CONFLICT_KINDS. */
bool conflicts_have(struct cluster *c, enum conflict_kind kind);
/* Describes the next conflict, with the steps that end it. *at starts at 0. Returns false at the
 * end. */
bool conflicts_next(struct cluster *c, size_t *at, char out[CONFLICT_TEXT_BYTES]);
