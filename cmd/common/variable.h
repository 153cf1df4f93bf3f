/* variable.h - environment variables, of which an empty one counts as not set. */
#pragma once

#include <stdlib.h>

/* Returns NULL if the variable is not set or empty. */
static inline const char *variable_value(const char *name)
{
    const char *value = getenv(name);
    return value == NULL || value[0] == 0 ? NULL : value;
}
