/* subject_shortcuts.h - remembers, by hash, the page in which a subject was last found. A hit saves
 * the directory search. An answer may be any resident page of the stream, so the caller checks it.
 * Thread: loop. */
#pragma once

#include "store/subjects/subject_page.h"

/* A zeroed table is empty. */
struct subject_shortcuts {
    uint16_t *handles;           /* By hash: an index into `pages`. */
    struct subject_page **pages; /* A page's own index is its page.at. */
    uint32_t hash_mask, page_mask;
    uint32_t handle_next;
};

static inline struct subject_page *subject_shortcuts_get(const struct subject_shortcuts *t,
                                                         uint64_t hash)
{
    return t->handles == NULL ? NULL : t->pages[t->handles[hash & t->hash_mask]];
}
void subject_shortcuts_put(struct subject_shortcuts *t, uint64_t hash, struct subject_page *p);
/* Replaces a page by its clone, or forgets it if `to` is NULL. */
void subject_shortcuts_replace(struct subject_shortcuts *t,
                               const struct subject_page *from,
                               struct subject_page *to);
/* Starts over with an empty table if this one is far too small or too large for that many subjects.
 * With 0 subjects it frees the table. The memory is charged to the store. */
void subject_shortcuts_fit(struct subject_shortcuts *t, struct store *s, uint64_t subjects);
