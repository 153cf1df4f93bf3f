#include "store/base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "store/base/check.h"

bool text_ends(struct text t, struct text end)
{
    return t.bytes >= end.bytes &&
           (end.bytes == 0 || memcmp(t.at + t.bytes - end.bytes, end.at, end.bytes) == 0);
}

bool text_equal_any_case(struct text a, struct text b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || strncasecmp(a.at, b.at, a.bytes) == 0);
}

bool text_equal_secret(struct text a, struct text b)
{
    unsigned differs = a.bytes != b.bytes;
    for (size_t i = 0; i < a.bytes; i++) {
        uint8_t other = i < b.bytes ? (uint8_t)b.at[i] : 0;
        differs |= (unsigned)((uint8_t)a.at[i] ^ other);
    }
    return differs == 0;
}

bool text_same_string(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool blank(char c, const char *blanks)
{
    return c != 0 && strchr(blanks, c) != NULL;
}

struct text text_trim(struct text t, const char *blanks)
{
    while (t.bytes != 0 && blank(t.at[0], blanks)) {
        t.at++;
        t.bytes--;
    }
    while (t.bytes != 0 && blank(t.at[t.bytes - 1], blanks))
        t.bytes--;
    return t;
}

struct text text_skip_byte_order_mark(struct text t)
{
    const struct text mark = TEXT("\xef\xbb\xbf");
    if (!text_starts(t, mark)) return t;
    return (struct text){.at = t.at + mark.bytes, .bytes = t.bytes - mark.bytes};
}

struct text text_cut(struct text *rest, char separator)
{
    const char *at = rest->bytes == 0 ? NULL : memchr(rest->at, separator, rest->bytes);
    struct text head = *rest;
    if (at == NULL) {
        *rest = (struct text){0};
        return head;
    }
    head.bytes = (size_t)(at - rest->at);
    rest->at = at + 1;
    rest->bytes -= head.bytes + 1;
    return head;
}

bool text_has_word(struct text words, struct text word)
{
    while (words.bytes != 0) {
        if (text_equal(text_cut(&words, ' '), word)) return true;
    }
    return false;
}

char *text_dup(struct text t)
{
    char *copy = check_alloc(t.bytes + 1);
    if (t.bytes != 0) memcpy(copy, t.at, t.bytes);
    return copy;
}

void text_keep(char **to, struct text t)
{
    free(*to);
    *to = text_dup(t);
}

struct text text_copy_to(char **to, struct text t)
{
    struct text copy = {.at = *to, .bytes = t.bytes};
    if (t.bytes != 0) memcpy(*to, t.at, t.bytes);
    *to += t.bytes;
    return copy;
}

bool text_to_u64(struct text t, uint64_t *out)
{
    uint64_t v = 0;
    if (t.bytes == 0 || t.bytes > 20) return false;
    for (size_t i = 0; i < t.bytes; i++) {
        unsigned digit = (unsigned)(t.at[i] - '0');
        if (digit > 9 || (i == 19 && v > (UINT64_MAX - digit) / 10)) return false;
        v = v * 10 + digit;
    }
    *out = v;
    return true;
}

int text_hex_byte(struct text t)
{
    if (t.bytes < 2 || !isxdigit((unsigned char)t.at[0]) || !isxdigit((unsigned char)t.at[1]))
        return -1;
    const char digits[] = {t.at[0], t.at[1], 0};
    return (int)strtol(digits, NULL, 16);
}

size_t text_put_u64(char *to, uint64_t v)
{
    char digits[20];
    size_t at = sizeof digits;
    do { /* Two digits at a time, because each division waits for the one before it. */
        digits[--at] = (char)('0' + (unsigned)(v % 100) % 10);
        digits[--at] = (char)('0' + (unsigned)(v % 100) / 10);
        v /= 100;
    } while (v != 0);
    at += digits[at] == '0';
    memcpy(to, digits + at, sizeof digits - at);
    return sizeof digits - at;
}
