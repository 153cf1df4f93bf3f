/* variable.h - environment variables, of which an empty one counts as not set. */
#pragma once

#include <stdbool.h>
#include <stdlib.h>

#include "store/base/arena.h"

/* Returns NULL if the variable is not set or empty. */
static inline const char *variable_value(const char *name)
{
    const char *value = getenv(name);
    return value == NULL || value[0] == 0 ? NULL : value;
}

/* systemd and Docker keep a comment at the end of a line of an env file in the value. */

#define VARIABLE_COMMENT_WARNING                                                                   \
    "seems to end in a comment, which is taken as part of the value; put it on a line of its own"

/* Returns true if a blank in the value is followed by `#`, `;` or two slashes. */
bool variable_has_comment(const char *value);
/* Cuts such a comment off a value that can't contain one: a word, or a list of addresses. Returns
 * NULL if nothing is left, or if the value is NULL. */
const char *variable_without_comment(struct arena *a, const char *value);
