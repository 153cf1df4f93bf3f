/* front_stale.c - see front_stale.h. */
#include "broker/front/front_stale.h"

/* Returns the tokens after `$JS.API.` or `$JS.<domain>.API.`; empty for any other subject. */
static struct text api_tokens(struct text subject)
{
    if (!text_equal(text_cut(&subject, '.'), TEXT("$JS"))) return (struct text){0};
    struct text second = text_cut(&subject, '.');
    if (text_equal(second, TEXT("API"))) return subject;
    bool domain = !text_equal(second, TEXT("ACK")) && !text_equal(second, TEXT("FC"));
    return domain && text_equal(text_cut(&subject, '.'), TEXT("API")) ? subject : (struct text){0};
}

bool front_stale_applies(const struct message *m)
{
    if (m->deliver.bytes != 0 || !text_starts(m->subject, TEXT("$"))) return false;
    return text_starts(m->subject, TEXT("$KV.")) || text_starts(m->subject, TEXT("$O.")) ||
           api_tokens(m->subject).bytes != 0;
}

bool front_stale_may_wait(const struct message *m)
{
    return text_starts(api_tokens(m->subject), TEXT("CONSUMER.MSG.NEXT."));
}

void front_stale_refuse(struct sender *sender, const struct message *m)
{
    struct message answer = {.account = m->account, .subject = m->reply, .answer = true};
    if (m->reply.bytes == 0 || sender->ops == NULL || sender->ops->answer == NULL) return;
    if (text_starts(api_tokens(m->subject), TEXT("DIRECT."))) { /* A body would pass for a value. */
        answer.header = TEXT("NATS/1.0 408 Request Timeout\r\n\r\n");
    } else {
        answer.body = TEXT("{\"error\":{\"code\":503,\"err_code\":10008,\"description\":"
                           "\"JetStream system temporarily unavailable\"}}");
    }
    sender->ops->answer(sender, &answer);
}
