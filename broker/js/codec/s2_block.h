/* s2_block.h - decompresses one block of S2, which extends Snappy. Debian has no C library for S2.
 *
 * A block is a varint with its plain size, then elements. The low two bits of an element's first
 * byte select a literal, or a copy of earlier output with an offset of 11, 16 or 32 bits. An 11-bit
 * offset of 0 repeats the previous offset. Source: klauspost/compress, s2/README.md. Thread: any.
 */
#pragma once

#include "store/base/writer.h"

/* Appends the plain bytes. Errors: E_MALFORMED, after which the appended bytes are undefined. */
NODISCARD int s2_block_decode(const uint8_t *at, size_t bytes, struct writer *to);
