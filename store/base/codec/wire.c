#include "store/base/codec/wire.h"

static bool is_text(const struct wire_field *f)
{
    return f->kind >= WIRE_TEXT16;
}

static uint64_t number_of(const struct wire_field *f, const void *from)
{
    const void *member = (const char *)from + f->at;
    if (f->bytes == sizeof(uint64_t)) return *(const uint64_t *)member;
    if (f->bytes == sizeof(uint32_t)) return *(const uint32_t *)member;
    CHECK_EQ(f->bytes, 1);
    return *(const uint8_t *)member;
}

static struct text text_at(const struct wire_field *f, const void *from)
{
    CHECK_EQ(f->bytes, sizeof(struct text));
    return *(const struct text *)(const void *)((const char *)from + f->at);
}

void wire_put(struct writer *w, const struct wire_field *fields, const void *from)
{
    for (const struct wire_field *f = fields; f->kind != WIRE_END; f++) {
        switch (f->kind) {
        case WIRE_U32:
            writer_u32(w, (uint32_t)number_of(f, from));
            break;
        case WIRE_U64:
            writer_u64(w, number_of(f, from));
            break;
        case WIRE_VARINT:
            writer_varint(w, number_of(f, from));
            break;
        case WIRE_TEXT16:
            writer_text16(w, text_at(f, from));
            break;
        case WIRE_TEXT32:
            writer_text32(w, text_at(f, from));
            break;
        case WIRE_REST:
            writer_put(w, text_at(f, from).at, text_at(f, from).bytes);
            break;
        default:
            writer_u8(w, (uint8_t)number_of(f, from));
        }
    }
}

static uint64_t get_number(struct reader *r, enum wire_kind kind)
{
    if (kind == WIRE_VARINT) return reader_varint(r);
    if (kind == WIRE_U64) return reader_u64(r);
    if (kind == WIRE_U32) return reader_u32(r);
    uint8_t byte = reader_u8(r);
    if (kind == WIRE_BOOL && byte > 1) r->bad = true;
    return kind == WIRE_U8 ? byte : byte != 0;
}

static struct text get_text(struct reader *r, enum wire_kind kind)
{
    if (kind == WIRE_REST) return reader_text(r, reader_left(r));
    return kind == WIRE_TEXT16 ? reader_text16(r) : reader_text32(r);
}

void wire_get(struct reader *r, const struct wire_field *fields, void *to)
{
    for (const struct wire_field *f = fields; f->kind != WIRE_END; f++) {
        void *member = (char *)to + f->at;
        if (is_text(f)) {
            *(struct text *)member = get_text(r, f->kind);
            continue;
        }
        uint64_t number = get_number(r, f->kind);
        memcpy(member, &number, f->bytes);
        if (number_of(f, to) != number) r->bad = true;
    }
}

bool wire_is_zero(const struct wire_field *field, const void *from)
{
    return is_text(field) ? text_at(field, from).bytes == 0 : number_of(field, from) == 0;
}
