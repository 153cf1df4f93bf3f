/* request_info.c - see request_info.h. */
#include "broker/core/request_info.h"

#include "broker/core/message_header.h"
#include "store/base/json_out.h"

struct slice request_info_set(struct message *m, struct text info)
{
    return message_header_set(m, REQUEST_INFO_HEADER, info);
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
