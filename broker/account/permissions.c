#include "broker/account/permissions.h"

#include <stdlib.h>

#include "broker/account/subject.h"
#include "store/base/check.h"

struct permissions *permissions_new(void)
{
    struct permissions *p = check_alloc(sizeof *p);
    p->responses_max = 1;
    return p;
}

const struct permissions *permissions_none(void)
{
    static const struct permissions none = {
        .lists = {[PERMISSIONS_PUB_ALLOW].given = true, [PERMISSIONS_SUB_ALLOW].given = true}};
    return &none;
}

void permissions_free(struct permissions *p)
{
    if (p == NULL) return;
    for (size_t l = 0; l < PERMISSIONS_LISTS; l++) {
        for (size_t i = 0; i < p->lists[l].count; i++) {
            struct permissions_entry *e = &p->lists[l].entries[i];
            free((void *)(uintptr_t)e->subject.at);
            free((void *)(uintptr_t)e->queue.at);
        }
        free(p->lists[l].entries);
    }
    free(p);
}

static void
list_append(struct permissions *p, enum permissions_list list, struct permissions_entry e)
{
    size_t count = p->lists[list].count;
    struct permissions_entry *entries = p->lists[list].entries;
    entries = check_realloc(entries, (count + 1) * sizeof *entries);
    entries[count] = (struct permissions_entry){
        .subject = {text_dup(e.subject), e.subject.bytes},
        .queue = {text_dup(e.queue), e.queue.bytes},
    };
    p->lists[list].entries = entries;
    p->lists[list].count = count + 1;
    p->lists[list].given = true;
}

struct permissions *permissions_copy_publish(const struct permissions *p)
{
    if (p == NULL) return NULL;
    struct permissions *copy = permissions_new();
    for (enum permissions_list l = PERMISSIONS_PUB_ALLOW; l <= PERMISSIONS_PUB_DENY; l++) {
        for (size_t i = 0; i < p->lists[l].count; i++) {
            list_append(copy, l, p->lists[l].entries[i]);
        }
        copy->lists[l].given = p->lists[l].given;
    }
    return copy;
}

struct permissions *permissions_copy(const struct permissions *p)
{
    struct permissions *copy = permissions_new();
    if (p == NULL) return copy;
    *copy = *p;
    for (enum permissions_list l = 0; l < PERMISSIONS_LISTS; l++) {
        copy->lists[l].entries = NULL;
        copy->lists[l].count = 0;
        for (size_t i = 0; i < p->lists[l].count; i++)
            list_append(copy, l, p->lists[l].entries[i]);
    }
    return copy;
}

bool permissions_add(struct permissions *p, enum permissions_list list, struct text entry)
{
    struct permissions_entry e = {.subject = entry};
    const char *blank = entry.bytes == 0 ? NULL : memchr(entry.at, ' ', entry.bytes);
    if (blank != NULL) {
        if (list != PERMISSIONS_SUB_ALLOW && list != PERMISSIONS_SUB_DENY) return false;
        const char *end = entry.at + entry.bytes;
        e.subject.bytes = (size_t)(blank - entry.at);
        while (blank < end && *blank == ' ')
            blank++;
        e.queue = (struct text){.at = blank, .bytes = (size_t)(end - blank)};
        if (!subject_valid_word(e.queue)) return false;
    }
    if (!subject_valid(e.subject) || subject_has_account_function(e.subject)) return false;
    list_append(p, list, e);
    return true;
}

void permissions_give(struct permissions *p, enum permissions_list list)
{
    p->lists[list].given = true;
}

bool permissions_equal(const struct permissions *a, const struct permissions *b)
{
    if (a == NULL || b == NULL) return a == b;
    for (size_t l = 0; l < PERMISSIONS_LISTS; l++) {
        if (a->lists[l].count != b->lists[l].count) return false;
        if (a->lists[l].given != b->lists[l].given) return false;
        for (size_t i = 0; i < a->lists[l].count; i++) {
            const struct permissions_entry *x = &a->lists[l].entries[i];
            const struct permissions_entry *y = &b->lists[l].entries[i];
            if (!text_equal(x->subject, y->subject) || !text_equal(x->queue, y->queue))
                return false;
        }
    }
    return true;
}

static bool list_has(const struct permissions *p, enum permissions_list list, struct text subject)
{
    for (size_t i = 0; i < p->lists[list].count; i++) {
        const struct permissions_entry *e = &p->lists[list].entries[i];
        if (e->queue.bytes == 0 && subject_subset(subject, e->subject)) return true;
    }
    return false;
}

/* A message's subject has no wildcards: what looks like one is a word, and is delivered as one. */
static bool
list_matches(const struct permissions *p, enum permissions_list list, struct text subject)
{
    for (size_t i = 0; i < p->lists[list].count; i++) {
        if (subject_match(p->lists[list].entries[i].subject, subject)) return true;
    }
    return false;
}

bool permissions_denies(const struct permissions *p, struct text subject)
{
    return list_matches(p, PERMISSIONS_PUB_DENY, subject);
}

bool permissions_publish(const struct permissions *p, struct text subject)
{
    if (p == NULL) return true;
    bool allow_listed = p->lists[PERMISSIONS_PUB_ALLOW].given;
    /* Who may only answer may publish nothing else. */
    if (!allow_listed && p->responses && !p->lists[PERMISSIONS_PUB_DENY].given) return false;
    if (allow_listed && !list_matches(p, PERMISSIONS_PUB_ALLOW, subject)) return false;
    return !permissions_denies(p, subject);
}

enum queue_verdict { QUEUE_NOT_NAMED, QUEUE_MATCHES, QUEUE_DIFFERS };

/* Entries with a queue that cover the subject: is this queue one of theirs? */
static enum queue_verdict list_queue(const struct permissions *p,
                                     enum permissions_list list,
                                     struct text subject,
                                     struct text queue)
{
    enum queue_verdict verdict = QUEUE_NOT_NAMED;
    if (queue.bytes == 0) return verdict;
    for (size_t i = 0; i < p->lists[list].count; i++) {
        const struct permissions_entry *e = &p->lists[list].entries[i];
        if (e->queue.bytes == 0 || !subject_subset(subject, e->subject)) continue;
        if (subject_match(e->queue, queue)) return QUEUE_MATCHES;
        verdict = QUEUE_DIFFERS;
    }
    return verdict;
}

static bool sub_allowed(const struct permissions *p, struct text subject, struct text queue)
{
    if (!p->lists[PERMISSIONS_SUB_ALLOW].given) return true;
    enum queue_verdict verdict = list_queue(p, PERMISSIONS_SUB_ALLOW, subject, queue);
    if (verdict != QUEUE_NOT_NAMED) return verdict == QUEUE_MATCHES;
    return list_has(p, PERMISSIONS_SUB_ALLOW, subject);
}

/* An entry with a queue speaks about its members alone. */
static bool entry_concerns(const struct permissions_entry *e, struct text queue)
{
    return e->queue.bytes == 0 || (queue.bytes != 0 && subject_match(e->queue, queue));
}

bool permissions_subscribe(const struct permissions *p,
                           struct text subject,
                           struct text queue,
                           bool *filtered)
{
    if (filtered != NULL) *filtered = false;
    if (p == NULL) return true;
    if (!sub_allowed(p, subject, queue)) return false;
    if (list_has(p, PERMISSIONS_SUB_DENY, subject)) return false;
    if (list_queue(p, PERMISSIONS_SUB_DENY, subject, queue) == QUEUE_MATCHES) return false;
    if (filtered == NULL || subject_is_literal(subject)) return true;
    for (size_t i = 0; i < p->lists[PERMISSIONS_SUB_DENY].count && !*filtered; i++) {
        const struct permissions_entry *e = &p->lists[PERMISSIONS_SUB_DENY].entries[i];
        *filtered = entry_concerns(e, queue) && subject_overlap(e->subject, subject);
    }
    return true;
}

bool permissions_deliver(const struct permissions *p, struct text subject, struct text queue)
{
    if (p == NULL) return true;
    for (size_t i = 0; i < p->lists[PERMISSIONS_SUB_DENY].count; i++) {
        const struct permissions_entry *e = &p->lists[PERMISSIONS_SUB_DENY].entries[i];
        if (entry_concerns(e, queue) && subject_match(e->subject, subject)) return false;
    }
    return true;
}

bool permissions_hear(const struct permissions *p, struct text subject, struct text queue)
{
    return permissions_subscribe(p, subject, queue, NULL) && permissions_deliver(p, subject, queue);
}
