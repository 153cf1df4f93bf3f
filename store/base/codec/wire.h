/* wire.h - writes and reads the members of a struct by one list of fields, so that the encoder and
 * the decoder of a format cannot differ. Numbers are little-endian. Thread: any. */
#pragma once

#include "store/base/reader.h"
#include "store/base/writer.h"

enum wire_kind {
    WIRE_END, /* Ends a list. */
    WIRE_U8,
    WIRE_U32,
    WIRE_U64, /* Also for an int64_t. */
    WIRE_VARINT,
    WIRE_BOOL, /* A byte that is 0 or 1. */
    WIRE_FLAG, /* A byte; any other than 0 reads as true. */
    WIRE_TEXT16,
    WIRE_TEXT32,
    WIRE_REST, /* A text that takes all remaining bytes. */
};

struct wire_field {
    enum wire_kind kind;
    size_t at, bytes; /* The offset and the size of the member. */
};

/* clang-format off */
#define WIRE(kind, type, member) {WIRE_##kind, offsetof(struct type, member), sizeof((struct type *)NULL)->member}
#define WIRE_LIST(...) (const struct wire_field[]){__VA_ARGS__, {WIRE_END}}
/* clang-format on */

void wire_put(struct writer *w, const struct wire_field *fields, const void *from);
/* A number that is too large for its member makes the reader bad. Texts point into the reader. */
void wire_get(struct reader *r, const struct wire_field *fields, void *to);
/* Returns true if the member is 0 or an empty text. */
bool wire_is_zero(const struct wire_field *field, const void *from);
