#include "broker/js/codec/s2_frames.h"

#include "broker/js/codec/s2_block.h"
#include "store/base/err.h"
#include "store/base/units.h"

#define COMPRESSED 0x00
#define DATA 0x01
#define TAKE_BYTES MIB(1)
#define SKIPPED 0x80 /* from here on */
#define HEAD_BYTES 4
#define SUM_BYTES 4
#define DATA_BYTES_MAX KIB(64)
#define POLYNOMIAL 0x82f63b78u /* Castagnoli's, reversed */

static uint32_t crc32c(const uint8_t *at, size_t bytes)
{
    static uint32_t table[256];
    uint32_t crc = UINT32_MAX;
    for (uint32_t i = 0; table[255] == 0 && i < 256; i++) {
        uint32_t row = i;
        for (int bit = 0; bit < 8; bit++)
            row = (row >> 1) ^ ((row & 1) != 0 ? POLYNOMIAL : 0);
        table[i] = row;
    }
    for (size_t i = 0; i < bytes; i++)
        crc = (crc >> 8) ^ table[(crc ^ at[i]) & 0xff];
    return ~crc;
}

/* As the format wants it: a sum of bytes that hold their own sum would be of little worth. */
static uint32_t checksum(const uint8_t *at, size_t bytes)
{
    uint32_t crc = crc32c(at, bytes);
    return ((crc >> 15) | (crc << 17)) + 0xa282ead8u;
}

static void put_head(struct writer *w, uint8_t type, size_t bytes)
{
    writer_u32(w, (uint32_t)type | (uint32_t)bytes << 8);
}

void s2_frames_begin(struct writer *w)
{
    put_head(w, S2_FRAMES_MARK, 6);
    writer_put(w, "S2sTwO", 6);
}

void s2_frames_put(struct writer *w, const void *at, size_t bytes)
{
    const uint8_t *from = at;
    while (bytes != 0) {
        size_t n = bytes < DATA_BYTES_MAX ? bytes : DATA_BYTES_MAX;
        put_head(w, DATA, n + SUM_BYTES);
        writer_u32(w, checksum(from, n));
        writer_put(w, from, n);
        from += n;
        bytes -= n;
    }
}

static int take_one(uint8_t type, const uint8_t *at, size_t bytes, struct writer *to)
{
    uint32_t sum;
    if (type >= SKIPPED) return 0;
    if (type > DATA || bytes < SUM_BYTES) return E_MALFORMED;
    size_t before = to->bytes;
    memcpy(&sum, at, sizeof sum);
    int rc = type == COMPRESSED ? s2_block_decode(at + SUM_BYTES, bytes - SUM_BYTES, to) : 0;
    if (type == DATA) writer_put(to, at + SUM_BYTES, bytes - SUM_BYTES);
    if (rc == 0 && sum == checksum(to->base + before, to->bytes - before)) return 0;
    to->bytes = before;
    return E_MALFORMED;
}

/* Returns the size of the frame at an offset, or 0 if it is incomplete. */
static size_t frame_bytes(const struct writer *from, size_t at)
{
    uint32_t head;
    if (from->bytes - at < HEAD_BYTES) return 0;
    memcpy(&head, from->base + at, sizeof head);
    size_t bytes = HEAD_BYTES + (head >> 8);
    return from->bytes - at < bytes ? 0 : bytes;
}

bool s2_frames_ready(const struct writer *from)
{
    return frame_bytes(from, 0) != 0;
}

int s2_frames_take(struct writer *from, struct writer *to)
{
    size_t done = 0;
    size_t enough = to->bytes + TAKE_BYTES;
    int rc = 0;
    while (rc == 0 && to->bytes < enough) {
        size_t bytes = frame_bytes(from, done);
        if (bytes == 0) break;
        rc = take_one(from->base[done], from->base + done + HEAD_BYTES, bytes - HEAD_BYTES, to);
        done += bytes;
    }
    from->bytes -= done;
    if (done != 0) memmove(from->base, from->base + done, from->bytes);
    return rc;
}
