#include "broker/account/ack_subject.h"

#include "broker/account/subject.h"
#include "store/base/check.h"

#define ACK_TOKENS_MAX 11 /* of the long form; later versions may add more */
#define BLANKS " \t\r\n"

bool ack_subject_parse(struct text subject, struct ack_subject *out)
{
    struct text tokens[ACK_TOKENS_MAX], rest = subject;
    size_t count = 0;
    *out = (struct ack_subject){0};
    while (count < ACK_TOKENS_MAX && subject_token(&rest, &tokens[count]))
        count++;
    size_t at = count == 9 ? 2 : 4;
    if (count != 9 && count != ACK_TOKENS_MAX) return false;
    if (count == ACK_TOKENS_MAX) out->account_hash = tokens[3];
    out->stream = tokens[at];
    out->consumer = tokens[at + 1];
    if (!text_to_u64(tokens[at + 2], &out->deliveries)) out->deliveries = 0;
    if (!text_to_u64(tokens[at + 3], &out->sseq)) out->sseq = 0;
    if (!text_to_u64(tokens[at + 4], &out->cseq)) out->cseq = 0;
    if (!text_to_u64(tokens[at + 5], &out->time_ns)) out->time_ns = 0;
    if (!text_to_u64(tokens[at + 6], &out->pending)) out->pending = 0;
    return true;
}

static const struct ack_word {
    struct text word;
    enum ack_payload kind;
} ack_words[] = {
    {{"+ACK", 4}, ACK_PAYLOAD_ACK},  {{"+OK", 3}, ACK_PAYLOAD_ACK},
    {{"-NAK", 4}, ACK_PAYLOAD_NAK},  {{"+WPI", 4}, ACK_PAYLOAD_PROGRESS},
    {{"+NXT", 4}, ACK_PAYLOAD_NEXT}, {{"+TERM", 5}, ACK_PAYLOAD_TERM},
};

enum ack_payload ack_payload_parse(struct text body, struct text *argument)
{
    *argument = (struct text){0};
    if (text_trim(body, BLANKS).bytes == 0) return ACK_PAYLOAD_ACK;
    for (const struct ack_word *w = ack_words; w < ARRAY_END(ack_words); w++) {
        if (!text_starts(body, w->word)) continue;
        struct text rest = {.at = body.at + w->word.bytes, .bytes = body.bytes - w->word.bytes};
        *argument = text_trim(rest, BLANKS);
        return w->kind;
    }
    return ACK_PAYLOAD_UNKNOWN;
}
