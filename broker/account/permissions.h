/* permissions.h - allow and deny: the one matcher, at subscribe, at publish and at delivery.
 *
 * Deny beats allow. A wildcard subscription that reaches further than what is denied is allowed;
 * the denied part is then held back at delivery (filtered). Filled by the config; read only
 * afterwards. Source: protocol reference, section 3.1. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "store/base/slice.h"
#include "store/base/units.h"

#define PERMISSIONS_RESPONSES_NS (120 * NS_PER_S) /* for an answer, when nothing is said */

enum permissions_list {
    PERMISSIONS_PUB_ALLOW,
    PERMISSIONS_PUB_DENY,
    PERMISSIONS_SUB_ALLOW,
    PERMISSIONS_SUB_DENY,
    PERMISSIONS_LISTS
};

struct permissions_entry {
    struct text subject, queue; /* owned; queue may hold wildcards; empty: none */
};
struct permissions {
    struct {
        struct permissions_entry *entries;
        size_t count;
        bool given; /* an allow list that is given and empty allows nothing */
    } lists[PERMISSIONS_LISTS];
    bool responses;                /* may answer what it was sent, whatever the publish lists say */
    int64_t responses_max;         /* answers to one message; -1: any number */
    uint64_t responses_expires_ns; /* 0: never */
};

struct permissions *permissions_new(void);
/* Returns rights that allow no subject. They deny none by name. */
const struct permissions *permissions_none(void);
/* Returns an equal one that the caller owns. For NULL it allows everything. */
struct permissions *permissions_copy(const struct permissions *p);
void permissions_free(struct permissions *p); /* NULL is harmless */
/* One entry as the config has it: "subject" or "subject queue" (subscribe lists only). False: not
 * valid. */
bool permissions_add(struct permissions *p, enum permissions_list list, struct text entry);
/* The list is there, even when nothing is added. */
void permissions_give(struct permissions *p, enum permissions_list list);
/* Returns a copy of the rights to publish, or NULL if p is NULL. */
struct permissions *permissions_copy_publish(const struct permissions *p);
/* Do both have the same lists, in the same order? Either may be NULL. */
bool permissions_equal(const struct permissions *a, const struct permissions *b);

/* NULL: everything is allowed. */
bool permissions_publish(const struct permissions *p, struct text subject);
/* Checks only the list of subjects that are denied for publishing. p must not be NULL. */
bool permissions_denies(const struct permissions *p, struct text subject);
/* *filtered: some of what the subscription matches is denied: ask permissions_deliver for each
 * message. It may be NULL. */
bool permissions_subscribe(const struct permissions *p,
                           struct text subject,
                           struct text queue,
                           bool *filtered);
/* queue: that of the subscription; empty: none. */
bool permissions_deliver(const struct permissions *p, struct text subject, struct text queue);
/* Returns whether a subscription to just this subject would be allowed, and get the message. */
bool permissions_hear(const struct permissions *p, struct text subject, struct text queue);
