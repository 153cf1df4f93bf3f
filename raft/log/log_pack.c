/* log_pack.c - see log_pack.h. Packed: u32 bytes of the payload, then an LZ4 block. */
#include "raft/log/log_pack.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/limits.h"

#define PACK_BYTES_MIN KIB(4) /* less is one page whatever is done to it */
#define PACK_ACCELERATION 4 /* two thirds of the time, for 2 % more bytes */
#define HEAD_BYTES 4u

static_assert(LIMIT_ENTRY_BYTES <= LZ4_MAX_INPUT_SIZE, "any entry can be packed");

const void *log_pack(struct log_packer *p, const struct slice *payload, struct log_record *record)
{
    if (payload->bytes < PACK_BYTES_MIN) return payload->at;
    size_t max = payload->bytes - payload->bytes / 8; /* less saved isn't worth unpacking */
    if (p->bytes_max < max) {
        free(p->room);
        p->room = check_alloc(max);
        p->bytes_max = max;
    }
    int packed = LZ4_compress_fast((const char *)payload->at, (char *)p->room + HEAD_BYTES,
                                   (int)payload->bytes, (int)(max - HEAD_BYTES), PACK_ACCELERATION);
    if (packed <= 0) return payload->at;
    struct writer w = writer_over(p->room, HEAD_BYTES);
    writer_u32(&w, (uint32_t)payload->bytes);
    record->packed = true;
    record->bytes = HEAD_BYTES + (uint32_t)packed;
    return p->room;
}

uint32_t log_pack_bytes(const struct log_record *record, const uint8_t *stored)
{
    if (!record->packed) return record->bytes;
    struct reader r = reader_of(stored, record->bytes);
    uint32_t bytes = reader_u32(&r);
    return bytes <= LIMIT_ENTRY_BYTES ? bytes : 0;
}

int log_unpack(struct log_record *record, const uint8_t *stored, uint8_t *to, uint32_t bytes)
{
    if (record->packed) {
        if (record->bytes < HEAD_BYTES || log_pack_bytes(record, stored) != bytes) return E_CORRUPT;
        int got = LZ4_decompress_safe((const char *)stored + HEAD_BYTES, (char *)to,
                                      (int)(record->bytes - HEAD_BYTES), (int)bytes);
        if (got < 0 || (uint32_t)got != bytes) return E_CORRUPT;
    } else {
        if (record->bytes != bytes) return E_CORRUPT;
        memcpy(to, stored, bytes);
    }
    record->packed = false;
    record->bytes = bytes;
    return 0;
}
