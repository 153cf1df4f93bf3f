#include "store/subjects/subject_shortcuts.h"

#include <stdlib.h>

#define SLOTS_MIN 128
#define SLOTS_MAX (UINT64_C(1) << 22)
#define SLOTS_PER_SUBJECT 4 /* At least; then about one look-up in eight collides. */
#define SLOTS_PER_PAGE 64   /* SLOTS_MAX divided by this fits a handle. */
#define SHRINK_FACTOR 16

static uint64_t slots_of(const struct subject_shortcuts *t)
{
    return t->handles == NULL ? 0 : (uint64_t)t->hash_mask + 1;
}

static int64_t bytes_of(uint64_t slots)
{
    return (int64_t)(slots * sizeof(uint16_t) + slots / SLOTS_PER_PAGE * sizeof(void *));
}

void subject_shortcuts_put(struct subject_shortcuts *t, uint64_t hash, struct subject_page *p)
{
    if (t->handles == NULL) return;
    if (t->pages[p->page.at & t->page_mask] != p) {
        p->page.at = t->handle_next++ & t->page_mask;
        t->pages[p->page.at] = p;
    }
    t->handles[hash & t->hash_mask] = (uint16_t)p->page.at;
}

void subject_shortcuts_replace(struct subject_shortcuts *t,
                               const struct subject_page *from,
                               struct subject_page *to)
{
    if (t->handles != NULL && t->pages[from->page.at & t->page_mask] == from)
        t->pages[from->page.at] = to;
}

void subject_shortcuts_fit(struct subject_shortcuts *t, struct store *s, uint64_t subjects)
{
    uint64_t have = slots_of(t), need = subjects * SLOTS_PER_SUBJECT, slots = SLOTS_MIN;
    bool enough = need <= have || have == SLOTS_MAX;
    if (enough && subjects != 0 && (have <= need * SHRINK_FACTOR || have == SLOTS_MIN)) return;
    free(t->handles);
    free(t->pages);
    store_charge(s, -bytes_of(have));
    *t = (struct subject_shortcuts){0};
    if (subjects == 0) return;
    while (slots < need && slots < SLOTS_MAX)
        slots *= 2;
    t->hash_mask = (uint32_t)(slots - 1);
    t->page_mask = (uint32_t)(slots / SLOTS_PER_PAGE - 1);
    t->handles = check_alloc(slots * sizeof *t->handles);
    t->pages = check_alloc(slots / SLOTS_PER_PAGE * sizeof(struct subject_page *));
    store_charge(s, bytes_of(slots));
}
