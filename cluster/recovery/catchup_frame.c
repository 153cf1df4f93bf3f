/* catchup_frame.c - see catchup_frame.h. */
#include "cluster/recovery/catchup_frame.h"

#include "store/base/err.h"
#include "store/base/reader.h"
#include "store/base/writer.h"

#define VERSION 1
#define HEAD_BYTES 36

struct slice catchup_frame_encode(const struct catchup_frame *f)
{
    struct slice s = slice_alloc(HEAD_BYTES);
    struct writer w = writer_over(s.at, s.bytes);
    writer_u8(&w, VERSION);
    writer_u8(&w, (uint8_t)f->kind);
    writer_u8(&w, (uint8_t)f->status);
    writer_u8(&w, 0);
    writer_u64(&w, f->id);
    writer_u32(&w, f->file);
    writer_u64(&w, f->offset);
    writer_u32(&w, f->bytes);
    writer_u64(&w, f->check);
    return s;
}

int catchup_frame_decode(struct slice body, struct catchup_frame *out, struct slice *rest)
{
    struct reader r = reader_of(body.at, body.bytes);
    uint8_t version = reader_u8(&r), kind = reader_u8(&r), status = reader_u8(&r);
    (void)reader_u8(&r);
    *out = (struct catchup_frame){.kind = (enum catchup_kind)kind,
                                  .status = (enum catchup_status)status,
                                  .id = reader_u64(&r)};
    out->file = reader_u32(&r);
    out->offset = reader_u64(&r);
    out->bytes = reader_u32(&r);
    out->check = reader_u64(&r);
    if (r.bad) return E_MALFORMED;
    if (version != VERSION) return E_VERSION;
    if (kind == 0 || kind >= CATCHUP_KINDS || status >= CATCHUP_STATUSES) return E_MALFORMED;
    *rest = body.chunk == NULL ? slice_copy(r.at, reader_left(&r))
                               : slice_part(body, HEAD_BYTES, reader_left(&r));
    return 0;
}
