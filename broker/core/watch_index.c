#include "broker/core/watch_index.h"

#include <stdlib.h>

#include "broker/account/subject.h"
#include "store/base/map.h"

#define LISTS 256

struct watch_lists {
    struct list whole[LISTS];
    struct list prefixed[ROUTER_WATCH_PREFIXES][LISTS];
};

void watch_index_free(struct watch_index *x)
{
    free(x->lists);
}

static size_t slot(const struct watch_index *x, struct text t)
{
    return map_hash(x->seed, t) % LISTS;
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

static struct watch_lists *lists_new(void)
{
    struct watch_lists *lists = check_alloc(sizeof *lists);
    for (size_t i = 0; i < LISTS; i++) {
        list_init(&lists->whole[i]);
        for (size_t depth = 0; depth < ROUTER_WATCH_PREFIXES; depth++)
            list_init(&lists->prefixed[depth][i]);
    }
    return lists;
}

void watch_index_add(struct watch_index *x, struct router_watch *w)
{
    struct text prefixes[ROUTER_WATCH_PREFIXES];
    size_t count = prefixes_of(w->subject, prefixes);
    if (x->lists == NULL) x->lists = lists_new();
    list_push_back(&x->lists->whole[slot(x, w->subject)], &w->node);
    for (size_t depth = 0; depth < ROUTER_WATCH_PREFIXES; depth++)
        w->prefixed[depth] = (struct list_node){0};
    for (size_t depth = 0; depth < count; depth++)
        list_push_back(&x->lists->prefixed[depth][slot(x, prefixes[depth])], &w->prefixed[depth]);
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
    LIST_FOREACH (struct router_watch, watch, &x->lists->whole[slot(x, subject)], node) {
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

static void compare_whole(struct watch_index *x, size_t list, struct text filter, struct list *due)
{
    LIST_FOREACH (struct router_watch, watch, &x->lists->whole[list], node) {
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
        for (size_t i = 0; i < LISTS; i++)
            compare_whole(x, i, filter, due);
        return;
    }
    size_t depth = count - 1;
    const struct list *watches = &x->lists->prefixed[depth][slot(x, prefixes[depth])];
    LIST_FOREACH (struct router_watch, watch, watches, prefixed[depth]) {
        compare(x, watch, filter, due);
    }
}
