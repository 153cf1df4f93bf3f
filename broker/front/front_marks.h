/* front_marks.h - the last delivery of each consumer that a front has got. A hub node takes back
 * the later ones, which the front has lost (broker/js/consumer/recall.h). Thread: loop. */
#pragma once

#include "broker/front/front_wire.h"

/* One delivery, as its reply subject names it. */
struct front_delivery {
    uint64_t consumer; /* ack_subject_consumer_key */
    uint64_t cseq;
};

/* Returns false if the subject is not that of an ack. */
bool front_marks_parse(struct text subject, struct front_delivery *out);

/* The last delivery of each consumer. Those of one consumer arrive in order. */
struct front_marks {
    struct map by_consumer;
    struct list by_age; /* Beyond FRONT_MARKS, the oldest is forgotten. */
    bool frozen;        /* The hub has yet to take back deliveries that did not arrive. */
};

void front_marks_init(struct front_marks *m);
void front_marks_free(struct front_marks *m);
void front_marks_add(struct front_marks *m, struct front_delivery d);
/* Sends MARKS, and freezes them. */
void front_marks_send(struct front_marks *m, struct leaf_link *link);
/* Until front_marks_thaw, MARKS stays the same, since newer deliveries would hide lost ones. */
void front_marks_freeze(struct front_marks *m);
void front_marks_thaw(struct front_marks *m);
