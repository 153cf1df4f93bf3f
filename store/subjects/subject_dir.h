/* subject_dir.h - the resident pages of one stream's subject index, ordered by their low bounds.
 * Two levels of sorted arrays, so that an insert moves a few KiB at most. Thread: loop. */
#pragma once

#include "store/subjects/subject_page.h"

struct dir_entry;

/* One sorted array. A search compares 8 bytes per entry, and the whole bound only on a tie. */
struct dir_node {
    uint64_t *heads; /* The 8 bytes of each bound after `shared`, as a big-endian number. */
    struct dir_entry *entries;
    uint32_t count, max;
    uint32_t shared; /* Leading bytes that the bounds of all entries but the first share. */
};

/* A zeroed directory is empty. */
struct subject_dir {
    struct dir_node top; /* Its entries are nodes, whose entries are pages. */
};

/* Frees the directory, and passes each page to `each`. */
void subject_dir_close(struct subject_dir *d, void (*each)(struct subject_page *p));
/* Returns the last page whose low bound is at most `subject`, or NULL. */
struct subject_page *subject_dir_floor(const struct subject_dir *d, struct text subject);
/* Returns the last page whose low bound is less than `subject`, or NULL. */
struct subject_page *subject_dir_below(const struct subject_dir *d, struct text subject);
/* Returns the first page whose low bound is greater than `subject`, or NULL. */
struct subject_page *subject_dir_above(const struct subject_dir *d, struct text subject);
/* A page's low bound must not change while the page is in the directory. */
void subject_dir_insert(struct subject_dir *d, struct subject_page *p);
/* Replaces a page by its clone, or removes it if `to` is NULL. */
void subject_dir_replace(struct subject_dir *d, struct subject_page *from, struct subject_page *to);
