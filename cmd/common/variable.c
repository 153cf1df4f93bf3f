#include "cmd/common/variable.h"

#include <string.h>

#include "store/base/text.h"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool starts_comment(const char *value, const char *at)
{
    return (at == value || is_blank(at[-1])) &&
           (at[0] == '#' || at[0] == ';' || (at[0] == '/' && at[1] == '/' && at != value));
}

bool variable_has_comment(const char *value)
{
    for (const char *at = value + (value[0] != '\0'); *at != '\0'; at++) {
        if (starts_comment(value, at)) return true;
    }
    return false;
}

/* Outside the password of a URL, a `#` needs no blank before it. */
static bool ends_address(const char *at)
{
    return at[0] == '#' && memchr(at, '@', strcspn(at, " \t")) == NULL;
}

const char *variable_without_comment(struct arena *a, const char *value)
{
    const char *end = value;
    if (value == NULL) return NULL;
    while (*end != '\0' && !starts_comment(value, end) && !ends_address(end)) {
        end++;
    }
    if (*end == '\0') return value;
    struct text kept = text_trim((struct text){value, (size_t)(end - value)}, " \t");
    return kept.bytes == 0 ? NULL : arena_string(a, kept);
}
