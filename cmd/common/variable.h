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

/* systemd and Docker keep a comment at the end of a line of an env file in the value. Docker also
 * keeps blanks there, and a value from a YAML block or from a secret may end in a line end. */

/* Returns a warning, to follow the variable's name, if a value that is taken as it is seems to
 * have such a remnant; otherwise NULL. */
const char *variable_suspicion(const char *value);
/* Removes them from a value that can't contain any: a word, or a list of addresses, whose lines it
 * joins with commas. Returns NULL if nothing is left, or if the value is NULL. */
const char *variable_without_comment(struct arena *a, const char *value);
