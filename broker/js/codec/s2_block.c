#include "broker/js/codec/s2_block.h"

#include "store/base/err.h"
#include "store/base/reader.h"
#include "store/base/units.h"

#define PLAIN_BYTES_MAX MIB(4)
#define SHORT_LITERAL_MAX 59 /* A higher code gives the number of length bytes that follow. */

enum element { LITERAL, COPY_11, COPY_16, COPY_32 };

static size_t number_of(struct reader *r, size_t bytes)
{
    size_t value = 0;
    for (size_t i = 0; i < bytes; i++) {
        value |= (size_t)reader_u8(r) << (8 * i);
    }
    return value;
}

/* Reads the rest of a copy, updates *offset and returns the number of bytes to copy. */
static size_t read_copy(struct reader *r, uint8_t first, size_t *offset)
{
    static const size_t repeat_base[] = {8, 260, 65540};
    size_t code = first >> 2;
    if ((first & 3) != COPY_11) {
        *offset = number_of(r, (first & 3) == COPY_16 ? 2 : 4);
        return code + 1;
    }
    size_t near = (code >> 3) << 8 | reader_u8(r);
    code &= 7;
    if (near != 0) *offset = near;
    return near != 0 || code < 5 ? code + 4 : repeat_base[code - 5] + number_of(r, code - 4);
}

/* A copy may overlap its own output. Each round doubles the repeated part. */
static void copy_back(uint8_t *to, size_t offset, size_t bytes)
{
    const uint8_t *from = to - offset;
    while (bytes != 0) {
        size_t part = (size_t)(to - from) < bytes ? (size_t)(to - from) : bytes;
        memcpy(to, from, part);
        to += part;
        bytes -= part;
    }
}

int s2_block_decode(const uint8_t *at, size_t bytes, struct writer *to)
{
    struct reader r = reader_of(at, bytes);
    uint64_t size = reader_varint(&r);
    size_t done = 0;
    size_t offset = 0;
    if (r.bad || size > PLAIN_BYTES_MAX) return E_MALFORMED;
    uint8_t *out = writer_room(to, size);
    while (reader_left(&r) != 0) {
        uint8_t first = reader_u8(&r);
        size_t count = first >> 2;
        if ((first & 3) == LITERAL) {
            if (count > SHORT_LITERAL_MAX) count = number_of(&r, count - SHORT_LITERAL_MAX);
            const uint8_t *literal = reader_bytes(&r, ++count);
            if (literal == NULL || count > size - done) return E_MALFORMED;
            memcpy(out + done, literal, count);
        } else {
            count = read_copy(&r, first, &offset);
            if (r.bad || offset == 0 || offset > done || count > size - done) return E_MALFORMED;
            copy_back(out + done, offset, count);
        }
        done += count;
    }
    return done == size ? 0 : E_MALFORMED;
}
