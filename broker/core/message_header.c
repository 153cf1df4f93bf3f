/* message_header.c - see message_header.h. */
#include "broker/core/message_header.h"

#include "store/base/codec/header.h"

/* The body is copied too: code that keeps a message by reference needs it in one chunk. */
struct slice message_header_set(struct message *m, const char *name, struct text value)
{
    struct writer w;
    writer_init(&w, m->header.bytes + m->body.bytes + value.bytes + 64);
    header_extend_without(&w, m->header, name);
    header_put_line(&w, name, value);
    writer_put(&w, "\r\n", 2);
    size_t header_bytes = w.bytes;
    if (m->body.bytes != 0) writer_put(&w, m->body.at, m->body.bytes);
    struct slice all = writer_take(&w);
    m->header = (struct text){.at = (const char *)all.at, .bytes = header_bytes};
    m->body.at = (const char *)all.at + header_bytes;
    m->owner = all;
    return all;
}
