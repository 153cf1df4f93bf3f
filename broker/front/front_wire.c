/* front_wire.c - see front_wire.h. */
#include "broker/front/front_wire.h"

#define NUMBERS_MAX 48

void front_wire_send(struct leaf_link *link,
                     struct text word,
                     const uint64_t *numbers,
                     size_t count)
{
    uint8_t room[10 * NUMBERS_MAX];
    struct writer w = writer_over(room, sizeof room);
    CHECK(count <= NUMBERS_MAX);
    for (size_t i = 0; i < count; i++)
        writer_varint(&w, numbers[i]);
    leaf_send_extension(link, word, writer_all(&w));
}

void front_wire_send_full(struct leaf_link *link, uint64_t channel, bool full)
{
    front_wire_send(link, TEXT("FULL"), (const uint64_t[]){channel, full}, 2);
}

size_t front_wire_bytes(const struct leaf_message *lm)
{
    const struct message *m = &lm->m;
    return m->subject.bytes + m->reply.bytes + m->deliver.bytes + m->header.bytes + m->body.bytes +
           lm->groups.bytes;
}

struct leaf_message front_wire_copy(const struct leaf_message *lm, void *room)
{
    const struct message *m = &lm->m;
    struct leaf_message copy = {.m.account = m->account, .m.member = m->member, .alone = lm->alone};
    char *at = room;
    copy.m.subject = text_copy_to(&at, m->subject);
    copy.m.reply = text_copy_to(&at, m->reply);
    copy.m.deliver = text_copy_to(&at, m->deliver);
    copy.m.header = text_copy_to(&at, m->header);
    copy.m.body = text_copy_to(&at, m->body);
    copy.groups = text_copy_to(&at, lm->groups);
    return copy;
}
