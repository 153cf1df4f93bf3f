/* answers.c - see answers.h. */
#include "broker/core/answers.h"

struct message answers_no_responders(const struct message *request, char *room)
{
    char *to = room;
    (void)text_copy_to(&to, TEXT("NATS/1.0 503\r\nNats-Subject: "));
    if (request->subject.bytes <= LIMIT_SUBJECT_BYTES) (void)text_copy_to(&to, request->subject);
    (void)text_copy_to(&to, TEXT("\r\n\r\n"));
    return (struct message){.account = request->account,
                            .subject = request->reply,
                            .header = {.at = room, .bytes = (size_t)(to - room)},
                            .answer = true};
}
