/* json_members.h - cuts a JSON object into its members without parsing their values.
 *
 * jansson takes about ten times a text's size in memory, so a very large object is parsed member by
 * member. Only the object's own punctuation is checked here. Thread: any. */
#pragma once

#include <stdbool.h>

#include "store/base/slice.h"

struct json_members {
    struct text rest;
    bool started;
    bool ended; /* The closing brace was reached. Otherwise the text is malformed. */
};
struct json_member {
    struct text name; /* Without its quotes. Escapes are not decoded. */
    struct text value;
};

static inline struct json_members json_members_of(struct text object)
{
    return (struct json_members){.rest = object};
}
/* Returns false after the last member, and at the first fault. */
bool json_members_next(struct json_members *m, struct json_member *out);
/* Returns the value of the first member of that name, or an empty text. */
struct text json_members_find(struct text object, struct text name);
