/* subject_list.h - the subjects of a stream that match some filters, by name. There may be
 * millions, so they are looked at, and put in order, part by part while the stream changes: each is
 * told as it was when it was looked at. Thread: loop. */
#pragma once

#include "broker/core/subject_trie.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/js.h"
#include "store/base/arena.h"

struct subject_listed {
    const char *name;
    uint64_t count; /* of its messages */
};
/* A zeroed one is empty. */
struct subject_list {
    uint64_t most;   /* set by the owner: more aren't looked for; 0: all are */
    uint32_t stream; /* its id; 0: nothing was looked at */
    uint32_t bucket; /* where that goes on */
    struct subject_trie filters; /* until all are looked at: there may be thousands, too */
    struct arena names;
    struct subject_listed *all;
    size_t count, max, sorted; /* some may be there twice */
    struct subject_run *runs;  /* each in order; when all are there, a heap by what comes next */
    size_t run_count, run_max;
    const char *last; /* given by subject_list_next */
};

/* Looks at the next part, for a read that calls it with the same filters until it is through.
 * False: the read is done again. */
bool subject_list_find(struct subject_list *l,
                       struct js_read *r,
                       struct stream *s,
                       const struct text *filters,
                       size_t count);
/* Then: the next one, each once; NULL: no more. */
const struct subject_listed *subject_list_next(struct subject_list *l);
void subject_list_free(struct subject_list *l); /* empty again */
