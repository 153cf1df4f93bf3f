/* log_pack.h - payloads as the log's files hold them: packed by LZ4 where that saves enough. What a
 * busy node waits for is a disk that syncs each batch, and events are mostly text. On the writer's
 * thread, so that neither the loop nor peers know of it. */
#pragma once

#include "raft/log/log_record.h"
#include "store/base/slice.h"

/* Room for one packed payload, used again and again. Zeroed at first; free(room) ends it. */
struct log_packer {
    uint8_t *room;
    size_t bytes_max;
};

/* What goes behind the entry's head: payload, or the packer's room until the next call, and then
 * the record says so. */
const void *
log_pack(struct log_packer *p, const struct slice *payload, struct log_record *record);
/* The payload's size, of a record whose `stored` bytes were read; 0 also when they are malformed. */
uint32_t log_pack_bytes(const struct log_record *record, const uint8_t *stored);
/* Into `to`, which has room for `bytes`, as told by log_pack_bytes; the record is as if it had never
 * been packed then. E_CORRUPT. */
NODISCARD int
log_unpack(struct log_record *record, const uint8_t *stored, uint8_t *to, uint32_t bytes);
