#include "cmd/common/variable.h"

#include <string.h>

#include "store/base/text.h"

#define WHITE_SPACE " \t\r\n"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool starts_comment(const char *value, const char *at)
{
    return (at == value || is_blank(at[-1])) &&
           (at[0] == '#' || at[0] == ';' || (at[0] == '/' && at[1] == '/' && at != value));
}

const char *variable_suspicion(const char *value)
{
    if (value == NULL) return NULL;
    for (const char *at = value + (value[0] != '\0'); *at != '\0'; at++) {
        if (starts_comment(value, at))
            return "seems to end in a comment, which is taken as part of the value; put it on a "
                   "line of its own";
    }
    if (text_trim(text_of(value), WHITE_SPACE).bytes == strlen(value)) return NULL;
    return "begins or ends with a blank or a line end, which is taken as part of the value";
}

/* Outside the password of a URL, a `#` needs no blank before it. */
static bool ends_address(const char *line, const char *at)
{
    if (at[0] != '#') return false;
    size_t bytes = strcspn(at, "@ \t,");
    return (at != line && at[-1] == ',') || at[bytes] != '@' || memmem(at, bytes, "://", 3) != NULL;
}

static struct text line_without_comment(const char *line)
{
    const char *end = line;
    while (*end != '\0' && !starts_comment(line, end) && !ends_address(line, end)) {
        end++;
    }
    return text_trim((struct text){line, (size_t)(end - line)}, WHITE_SPACE);
}

const char *variable_without_comment(struct arena *a, const char *value)
{
    const char *all = NULL;
    for (struct text rest = text_of(value); rest.bytes != 0;) {
        struct text kept = line_without_comment(arena_string(a, text_cut(&rest, '\n')));
        if (kept.bytes == 0) continue;
        bool separated = all == NULL || text_ends(text_of(all), TEXT(","));
        all = arena_print(a, "%s%s%.*s", all == NULL ? "" : all, separated ? "" : ",",
                          (int)kept.bytes, kept.at);
    }
    return all;
}
