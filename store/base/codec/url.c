/* url.c - see url.h. */
#include "store/base/codec/url.h"

#include <stdio.h>

/* Splits *rest in front of `at`, returns the first part, and skips `skip` bytes of the second. */
static struct text take_until(struct text *rest, const char *at, size_t skip)
{
    struct text part = {rest->at, (size_t)(at - rest->at)};
    CHECK(part.bytes + skip <= rest->bytes);
    *rest = (struct text){at + skip, rest->bytes - part.bytes - skip};
    return part;
}

static void split_address(struct url *u)
{
    struct text host = u->address;
    const char *colon = text_ends(host, TEXT("]")) ? NULL : memrchr(host.at, ':', host.bytes);
    if (colon != NULL) {
        u->port = host;
        host = take_until(&u->port, colon, 1);
    }
    bool brackets = text_starts(host, TEXT("[")) && text_ends(host, TEXT("]"));
    u->host = brackets ? (struct text){host.at + 1, host.bytes - 2} : host;
    u->ambiguous = !brackets && memchr(host.at, ':', host.bytes) != NULL;
}

struct url url_split(struct text text)
{
    struct url u = {0};
    if (text.at == NULL) return u;
    const char *at = memmem(text.at, text.bytes, "://", 3);
    if (at != NULL) u.scheme = take_until(&text, at, 3);
    at = memrchr(text.at, '@', text.bytes);
    if (at != NULL) {
        u.password = u.login = take_until(&text, at, 1);
        u.user = text_cut(&u.password, ':');
    }
    u.location = u.address = text;
    at = memchr(text.at, '/', text.bytes);
    if (at != NULL) {
        u.address = take_until(&text, at, 0);
        u.path = text;
    }
    split_address(&u);
    return u;
}

bool url_has_scheme(const struct url *u, const char *scheme)
{
    return text_equal_any_case(u->scheme, text_of(scheme));
}

char *url_decoded(struct arena *a, struct text part)
{
    if (part.at == NULL) return NULL;
    char *decoded = arena_alloc(a, part.bytes + 1);
    char *to = decoded;
    for (size_t i = 0; i < part.bytes; i++) {
        struct text digits = {part.at + i + 1, part.bytes - i - 1};
        int byte = part.at[i] == '%' ? text_hex_byte(digits) : -1;
        *to++ = (char)(byte > 0 ? byte : part.at[i]);
        if (byte > 0) i += 2;
    }
    return decoded;
}

char *url_encoded(struct arena *a, struct text text)
{
    char *encoded = arena_alloc(a, 3 * text.bytes + 1);
    for (size_t i = 0; i < text.bytes; i++) {
        (void)snprintf(encoded + 3 * i, 4, "%%%02X", (uint8_t)text.at[i]);
    }
    return encoded;
}
