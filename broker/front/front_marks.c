/* front_marks.c - see front_marks.h. */
#include "broker/front/front_marks.h"

#include <stdlib.h>

#include "broker/account/ack_subject.h"

struct mark {
    struct list_node node;
    uint64_t consumer;
    uint64_t cseq, latest; /* They differ while the marks are frozen. */
};

bool front_marks_parse(struct text subject, struct front_delivery *out)
{
    struct ack_subject ack;
    if (!text_starts(subject, TEXT("$JS.ACK.")) || !ack_subject_parse(subject, &ack)) return false;
    *out = (struct front_delivery){ack_subject_consumer_key(ack.stream, ack.consumer), ack.cseq};
    return ack.cseq != 0;
}

void front_marks_init(struct front_marks *m)
{
    *m = (struct front_marks){0};
    list_init(&m->by_age);
}

void front_marks_free(struct front_marks *m)
{
    LIST_DRAIN (struct mark, mark, &m->by_age, node)
        free(mark);
    map_free(&m->by_consumer);
}

void front_marks_add(struct front_marks *m, struct front_delivery d)
{
    struct mark *mark = map_get_u64(&m->by_consumer, d.consumer);
    if (mark == NULL) {
        if (m->by_consumer.count == FRONT_MARKS) {
            struct mark *oldest = CONTAINER_OF(list_pop_front(&m->by_age), struct mark, node);
            free(map_take_u64(&m->by_consumer, oldest->consumer));
        }
        mark = check_alloc(sizeof *mark);
        mark->consumer = d.consumer;
        map_put_u64(&m->by_consumer, d.consumer, mark);
    }
    list_remove(&mark->node);
    list_push_back(&m->by_age, &mark->node);
    mark->latest = d.cseq;
    if (!m->frozen) mark->cseq = d.cseq;
}

void front_marks_send(struct front_marks *m, struct leaf_link *link)
{
    struct writer w = {0};
    CHECK(m->by_consumer.count <= FRONT_MARKS);
    front_marks_freeze(m);
    LIST_FOREACH (const struct mark, mark, &m->by_age, node) {
        writer_varint(&w, mark->consumer);
        writer_varint(&w, mark->cseq);
    }
    if (w.bytes != 0) leaf_send_extension(link, TEXT("MARKS"), writer_all(&w));
    writer_free(&w);
}

void front_marks_freeze(struct front_marks *m)
{
    m->frozen = true;
}

void front_marks_thaw(struct front_marks *m)
{
    if (!m->frozen) return;
    m->frozen = false;
    LIST_FOREACH (struct mark, mark, &m->by_age, node)
        mark->cseq = mark->latest;
}
