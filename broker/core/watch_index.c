#include "broker/core/watch_index.h"

#include <stdlib.h>

#include "broker/account/subject.h"
#include "store/base/map.h"

#define SLOTS_MIN 16
#define SLOTS_MAX 4096
#define WATCHES_PER_SLOT 4

struct watch_slot {
    struct list whole;
    struct list prefixed[ROUTER_WATCH_PREFIXES];
};

void watch_index_free(struct watch_index *x)
{
    free(x->slots);
}

static struct watch_slot *slot(const struct watch_index *x, struct text t)
{
    return &x->slots[map_hash(x->seed, t) & (x->slot_count - 1)];
}

/* Finds the prefixes of one, two and three literal tokens that another token follows. Returns how
 * many of them exist. */
static size_t prefixes_of(struct text subject, struct text *out)
{
    struct text rest = subject;
    struct text token;
    size_t count = 0;
    while (count < ROUTER_WATCH_PREFIXES && subject_token(&rest, &token) && rest.at != NULL) {
        if (subject_is_star(token) || subject_is_rest(token)) break;
        out[count++] = (struct text){subject.at, (size_t)(rest.at - subject.at)};
    }
    return count;
}

static void link_watch(struct watch_index *x, struct router_watch *w)
{
    struct text prefixes[ROUTER_WATCH_PREFIXES];
    size_t count = prefixes_of(w->subject, prefixes);
    list_push_back(&slot(x, w->subject)->whole, &w->node);
    for (size_t depth = 0; depth < ROUTER_WATCH_PREFIXES; depth++)
        w->prefixed[depth] = (struct list_node){0};
    for (size_t depth = 0; depth < count; depth++)
        list_push_back(&slot(x, prefixes[depth])->prefixed[depth], &w->prefixed[depth]);
}

/* Each account has an index, so it starts small. */
static void grow(struct watch_index *x)
{
    struct watch_slot *old = x->slots;
    size_t old_count = x->slot_count;
    x->slot_count = old_count == 0 ? SLOTS_MIN : 2 * old_count;
    x->slots = check_alloc(x->slot_count * sizeof *x->slots);
    for (size_t i = 0; i < x->slot_count; i++) {
        list_init(&x->slots[i].whole);
        for (size_t depth = 0; depth < ROUTER_WATCH_PREFIXES; depth++)
            list_init(&x->slots[i].prefixed[depth]);
    }
    for (size_t i = 0; i < old_count; i++) {
        LIST_DRAIN (struct router_watch, watch, &old[i].whole, node)
            link_watch(x, watch);
    }
    free(old);
}

void watch_index_add(struct watch_index *x, struct router_watch *w)
{
    if (x->count >= x->slot_count * WATCHES_PER_SLOT && x->slot_count < SLOTS_MAX) grow(x);
    link_watch(x, w);
    x->count++;
}

void watch_index_remove(struct watch_index *x, struct router_watch *w)
{
    list_remove(&w->node);
    for (size_t depth = 0; depth < ROUTER_WATCH_PREFIXES; depth++)
        list_remove(&w->prefixed[depth]);
    x->count--;
}

bool watch_index_has(const struct watch_index *x, struct text subject)
{
    if (x->count == 0) return false;
    LIST_FOREACH (struct router_watch, watch, &slot(x, subject)->whole, node) {
        if (text_equal(watch->subject, subject)) return true;
    }
    return false;
}

static void
compare(struct watch_index *x, struct router_watch *w, struct text filter, struct list *due)
{
    x->compared++;
    if (!list_linked(&w->due) && subject_match(filter, w->subject)) list_push_back(due, &w->due);
}

static void
compare_whole(struct watch_index *x, struct watch_slot *s, struct text filter, struct list *due)
{
    LIST_FOREACH (struct router_watch, watch, &s->whole, node) {
        compare(x, watch, filter, due);
    }
}

void watch_index_collect(struct watch_index *x, struct text filter, struct list *due)
{
    struct text prefixes[ROUTER_WATCH_PREFIXES];
    if (x->count == 0) return;
    if (subject_valid_literal(filter)) {
        compare_whole(x, slot(x, filter), filter, due);
        return;
    }
    size_t count = prefixes_of(filter, prefixes);
    if (count == 0) {
        for (size_t i = 0; i < x->slot_count; i++)
            compare_whole(x, &x->slots[i], filter, due);
        return;
    }
    size_t depth = count - 1;
    const struct list *watches = &slot(x, prefixes[depth])->prefixed[depth];
    LIST_FOREACH (struct router_watch, watch, watches, prefixed[depth]) {
        compare(x, watch, filter, due);
    }
}
