/* http_answer.c - see http_answer.h. The parser gets all input at once, so it reports each name and
 * value in one piece. */
#include "store/base/codec/http_answer.h"

#include <http_parser.h>

#include "store/base/err.h"

#define STOP_AFTER_HEAD 2 /* As the result of on_headers_complete. */

struct reading {
    struct http_answer *answer;
    bool wanted; /* The next value is that of the caller's field. */
    bool complete;
};

static int on_field(http_parser *p, const char *at, size_t bytes)
{
    struct reading *r = p->data;
    r->wanted = text_equal_any_case((struct text){at, bytes}, text_of(r->answer->field));
    return 0;
}

static int on_value(http_parser *p, const char *at, size_t bytes)
{
    struct reading *r = p->data;
    if (r->wanted && r->answer->value.at == NULL)
        r->answer->value = text_trim((struct text){at, bytes}, " \t");
    return 0;
}

static int on_head(http_parser *p)
{
    const struct reading *r = p->data;
    r->answer->status = (int)p->status_code;
    return r->answer->body == NULL ? STOP_AFTER_HEAD : 0;
}

static int on_body(http_parser *p, const char *at, size_t bytes)
{
    const struct reading *r = p->data;
    writer_put(r->answer->body, at, bytes);
    return 0;
}

static int on_complete(http_parser *p)
{
    struct reading *r = p->data;
    r->complete = true;
    http_parser_pause(p, 1);
    return 0;
}

int http_answer_parse(struct text in, struct http_answer *a)
{
    static const http_parser_settings settings = {.on_header_field = on_field,
                                                  .on_header_value = on_value,
                                                  .on_headers_complete = on_head,
                                                  .on_body = on_body,
                                                  .on_message_complete = on_complete};
    struct reading r = {.answer = a};
    http_parser parser;
    *a = (struct http_answer){.field = a->field, .body = a->body};
    if (in.bytes == 0) return E_AGAIN;
    http_parser_init(&parser, HTTP_RESPONSE);
    parser.data = &r;
    a->bytes = http_parser_execute(&parser, &settings, in.at, in.bytes);
    if (!r.complete && parser.http_errno != HPE_OK) return E_MALFORMED;
    if (!r.complete && a->body != NULL) (void)http_parser_execute(&parser, &settings, NULL, 0);
    return r.complete ? 0 : E_AGAIN;
}
