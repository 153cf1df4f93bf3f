/* log_record_file.c - see log_record_file.h. */
#include "cmd/tool/backup/log_record_file.h"

#include <sys/stat.h>
#include <xxhash.h>

#include "store/base/codec/wire.h"
#include "store/base/err.h"

#define HEAD_BYTES 30
#define CHECK_BYTES 8

/* clang-format off */
static const struct wire_field *const head_fields = WIRE_LIST(
    WIRE(U8, archived, kind), WIRE(BOOL, archived, sealed), WIRE(U64, archived, index),
    WIRE(U64, archived, term), WIRE(U64, archived, time_ns));
/* clang-format on */

void log_record_file_put(struct writer *w, struct record_sealer *s, const struct archived *a)
{
    static const uint8_t seal[CIPHER_SEAL_BYTES];
    struct archived head = *a;
    size_t start = w->bytes;
    head.sealed = a->payload.bytes != 0 && cipher_current(s->keys) != 0;
    wire_put(w, head_fields, &head);
    writer_u32(w, (uint32_t)(a->payload.bytes + (head.sealed ? sizeof seal : 0)));
    CHECK_EQ(w->bytes - start, HEAD_BYTES);
    if (head.sealed) writer_put(w, seal, sizeof seal);
    if (a->payload.bytes != 0) writer_put(w, a->payload.at, a->payload.bytes);
    uint8_t *record = w->base + start;
    if (head.sealed)
        cipher_seal(&s->sealer, s->keys, record, HEAD_BYTES, record + HEAD_BYTES, a->payload.bytes);
    writer_u64(w, XXH3_64bits(record, w->bytes - start));
}

int log_record_file_open(struct record_file *f, const char *path)
{
    struct stat info;
    *f = (struct record_file){.file = fopen(path, "rbe")};
    if (f->file == NULL || fstat(fileno(f->file), &info) != 0) return E_IO;
    f->left = (uint64_t)info.st_size;
    return 0;
}

static int short_read(const struct record_file *f)
{
    return feof(f->file) ? E_CORRUPT : E_IO;
}

int log_record_file_next(struct record_file *f, struct archived *out)
{
    uint8_t head[HEAD_BYTES];
    if (f->left < HEAD_BYTES + CHECK_BYTES) return f->left == 0 ? E_NOTFOUND : E_AGAIN;
    if (fread(head, sizeof head, 1, f->file) != 1) return short_read(f);
    struct reader r = reader_of(head, sizeof head);
    wire_get(&r, head_fields, out);
    size_t bytes = reader_u32(&r);
    if (r.bad) return E_CORRUPT;
    if (bytes > f->left - HEAD_BYTES - CHECK_BYTES) return E_AGAIN;
    slice_release(&f->bytes);
    f->bytes = slice_alloc(HEAD_BYTES + bytes + CHECK_BYTES);
    f->left -= f->bytes.bytes;
    memcpy(f->bytes.at, head, sizeof head);
    if (fread(f->bytes.at + HEAD_BYTES, bytes + CHECK_BYTES, 1, f->file) != 1) return short_read(f);
    r = reader_of(f->bytes.at + HEAD_BYTES, bytes + CHECK_BYTES);
    out->payload = reader_text(&r, bytes);
    return reader_u64(&r) == XXH3_64bits(f->bytes.at, HEAD_BYTES + bytes) ? 0 : E_CORRUPT;
}

int log_record_file_unseal(struct record_file *f,
                           const struct cipher_keys *keys,
                           struct archived *a)
{
    if (!a->sealed) return 0;
    if (a->payload.bytes < CIPHER_SEAL_BYTES) return E_CORRUPT;
    if (keys->count == 0) return E_KEY;
    a->payload =
        (struct text){a->payload.at + CIPHER_SEAL_BYTES, a->payload.bytes - CIPHER_SEAL_BYTES};
    int rc = cipher_open(keys, f->bytes.at, HEAD_BYTES, f->bytes.at + HEAD_BYTES, a->payload.bytes);
    a->sealed = false;
    return rc;
}

void log_record_file_close(struct record_file *f)
{
    if (f->file != NULL) (void)fclose(f->file);
    slice_release(&f->bytes);
    f->file = NULL;
}
