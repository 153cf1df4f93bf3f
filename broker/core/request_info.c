/* request_info.c - see request_info.h. */
#include "broker/core/request_info.h"

#include "store/base/codec/header.h"
#include "store/base/json_out.h"

/* The bytes are new ones: what is kept by reference must lie in one chunk. */
struct slice request_info_set(struct message *m, struct text info)
{
    struct writer w;
    writer_init(&w, m->header.bytes + m->body.bytes + info.bytes + 64);
    header_extend_without(&w, m->header, REQUEST_INFO_HEADER);
    header_put_line(&w, REQUEST_INFO_HEADER, info);
    writer_put(&w, "\r\n", 2);
    size_t header_bytes = w.bytes, body_bytes = m->body.bytes;
    if (body_bytes != 0) writer_put(&w, m->body.at, body_bytes);
    struct slice all = writer_take(&w);
    m->header = (struct text){.at = (const char *)all.at, .bytes = header_bytes};
    m->body = (struct text){.at = (const char *)all.at + header_bytes, .bytes = body_bytes};
    m->owner = all;
    return all;
}

struct slice request_info_bind(struct message *m)
{
    struct json_out j;
    const struct text name = TEXT(REQUEST_INFO_HEADER ":");
    if (memmem(m->header.at, m->header.bytes, name.at, name.bytes) == NULL)
        return (struct slice){0};
    json_out_begin(&j);
    json_out_string(&j, "acc", m->account->name);
    struct slice all = request_info_set(m, json_out_end(&j));
    json_out_free(&j);
    return all;
}
