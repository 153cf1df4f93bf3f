#include "store/base/codec/json_repair.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define REPLACEMENT "\xef\xbf\xbd"
#define REPLACEMENT_BYTES 3
#define ESCAPE_BYTES ((size_t)6)

/* Returns the value of a \uXXXX at the start, or -1. */
static long escape_value(const uint8_t *at, size_t left)
{
    char digits[5] = "";
    if (left < ESCAPE_BYTES || at[0] != '\\' || at[1] != 'u') return -1;
    for (size_t i = 0; i < 4; i++) {
        if (!isxdigit(at[2 + i])) return -1;
        digits[i] = (char)at[2 + i];
    }
    return strtol(digits, NULL, 16);
}

static size_t escape_bytes(const uint8_t *at, size_t left, bool *good)
{
    long value = escape_value(at, left);
    if (value < 0) return left > 1 && at[1] == '\\' ? 2 : 1;
    if (value >= 0xd800 && value < 0xdc00) {
        long low = escape_value(at + ESCAPE_BYTES, left - ESCAPE_BYTES);
        if (low >= 0xdc00 && low < 0xe000) return 2 * ESCAPE_BYTES;
    }
    *good = value != 0 && (value < 0xd800 || value >= 0xe000);
    return ESCAPE_BYTES;
}

/* Returns the length of the UTF-8 sequence at the start, or 0 if it is invalid (RFC 3629). */
static size_t sequence_bytes(const uint8_t *at, size_t left)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t bytes = at[0] >= 0xf0 ? 4 : at[0] >= 0xe0 ? 3 : 2;
    if (at[0] < 0xc0 || at[0] >= 0xf8 || bytes > left) return 0;
    uint32_t value = at[0] & (0x7fU >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if ((at[i] & 0xc0) != 0x80) return 0;
        value = value << 6 | (at[i] & 0x3fU);
    }
    bool surrogate = value >= 0xd800 && value < 0xe000;
    return value < least[bytes] || value > 0x10ffff || surrogate ? 0 : bytes;
}

/* Returns the length of the next character or escape, and whether it can stay. */
static size_t next_bytes(const uint8_t *at, size_t left, bool *good)
{
    *good = true;
    if (at[0] == '\\') return escape_bytes(at, left, good);
    if (at[0] < 0x80) return 1;
    size_t bytes = sequence_bytes(at, left);
    *good = bytes != 0;
    return *good ? bytes : 1;
}

struct text json_repair(struct arena *a, struct text json)
{
    const uint8_t *from = (const uint8_t *)json.at;
    size_t faults = 0, used = 0;
    bool good = true;
    for (size_t i = 0; i < json.bytes; faults += !good)
        i += next_bytes(from + i, json.bytes - i, &good);
    if (faults == 0) return json;
    char *to = arena_alloc(a, json.bytes + faults * REPLACEMENT_BYTES);
    for (size_t i = 0, bytes = 0; i < json.bytes; i += bytes) {
        bytes = next_bytes(from + i, json.bytes - i, &good);
        size_t written = good ? bytes : REPLACEMENT_BYTES;
        memcpy(to + used, good ? json.at + i : REPLACEMENT, written);
        used += written;
    }
    return (struct text){.at = to, .bytes = used};
}
