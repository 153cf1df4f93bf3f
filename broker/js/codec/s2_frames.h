/* s2_frames.h - the framing that Snappy and S2 share. Gannet writes uncompressed frames, and reads
 * both kinds.
 *
 *   stream   frames: u8 type, u24 bytes, that many bytes; the first is ff, 6 bytes, "S2sTwO"
 *   00       u32 masked CRC-32C of the plain data, then a compressed block (s2_block.h)
 *   01       u32 masked CRC-32C, then the plain data
 *   80..fe   are skipped
 */
#pragma once

#include "store/base/writer.h"

#define S2_FRAMES_MARK 0xff /* The first byte of a stream. */

void s2_frames_begin(struct writer *w);
void s2_frames_put(struct writer *w, const void *at, size_t bytes);
/* Returns whether `from` starts with a complete frame. */
bool s2_frames_ready(const struct writer *from);
/* Removes complete frames from `from` and appends their data to `to`. It stops after about 1 MiB,
 * because a few bytes can expand to gigabytes. Errors: E_MALFORMED. */
NODISCARD int s2_frames_take(struct writer *from, struct writer *to);
