/* s2_frames.h - the framing that Snappy and S2 share, without compression. The command line tool
 * unpacks a backup while it comes, to show its progress, and gives up when it can't.
 *
 *   stream   chunks: u8 type, u24 bytes, that many bytes; the first is ff, 6 bytes, "S2sTwO"
 *   01       u32 CRC-32C of the data, rotated and added to (s2_frames.c), then the data: <= 64 KiB
 *   80..fe   may be passed over
 */
#pragma once

#include "store/base/writer.h"

#define S2_FRAMES_MARK 0xff /* the first byte of a stream */

void s2_frames_begin(struct writer *w);
void s2_frames_put(struct writer *w, const void *at, size_t bytes);
/* Moves the data of all whole chunks from one to the other; what is left is the beginning of the
 * next. E_MALFORMED: damaged, or compressed. */
NODISCARD int s2_frames_take(struct writer *from, struct writer *to);
