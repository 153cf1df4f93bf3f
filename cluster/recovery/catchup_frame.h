/* catchup_frame.h - what the two ends of a checkpoint's transfer say to each other (FRAME_CATCHUP,
 * data lane). The fetching side asks, the source answers each READ with one CHUNK, in order.
 *
 *   u8 version (1)  u8 kind  u8 status  u8 0  u64 id  u32 file  u64 offset  u32 bytes  u64 check
 *   LIST: then the manifest; CHUNK: then the bytes; check is XXH3 of what follows
 *
 * Bytes come from a peer: decoding is bounded. Thread: loop. */
#pragma once

#include "store/base/check.h"
#include "store/base/limits.h"
#include "store/base/slice.h"

/* With its head it is one piece of the data lane. */
#define CATCHUP_CHUNK_BYTES (LIMIT_STREAM_CHUNK_BYTES - KIB(4))

enum catchup_kind {
    CATCHUP_OPEN = 1, /* of which files does it consist? */
    CATCHUP_LIST,
    CATCHUP_READ, /* file (its place in the list), offset, bytes */
    CATCHUP_CHUNK,
    CATCHUP_KINDS
};
enum catchup_status { CATCHUP_OK, CATCHUP_GONE, CATCHUP_STATUSES };

struct catchup_frame {
    enum catchup_kind kind;
    enum catchup_status status;
    uint64_t id; /* of the checkpoint */
    uint32_t file, bytes;
    uint64_t offset, check;
};

/* One reference is the caller's. */
struct slice catchup_frame_encode(const struct catchup_frame *f);
/* rest: what follows, a new reference. E_MALFORMED, E_VERSION. */
NODISCARD int
catchup_frame_decode(struct slice body, struct catchup_frame *out, struct slice *rest);
