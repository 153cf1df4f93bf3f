/* store_model.h - a stream as a plain array, which store_model_test.c compares the store with. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "store/base/check.h"
#include "store/base/slice.h"

#define SUBJECTS_MAX 1500

enum kind { OP_APPEND, OP_REMOVE, OP_BELOW, OP_SKIP, OP_NEW, OP_DELETE, OP_UPGRADE };
struct op {
    enum kind kind;
    uint32_t stream, subject, bytes;
    uint64_t seq;
    bool told; /* remove_below with a callback */
};
struct model_msg {
    bool live;
    uint32_t subject, bytes;
    int64_t time;
};
struct model_stream {
    bool exists;
    uint32_t id, history, subjects;
    uint64_t first, last;
    int64_t last_ns;
    struct model_msg *msgs; /* by sequence */
};

static inline struct text subject_name(char *buf, size_t bytes, uint32_t subject)
{
    int n = snprintf(buf, bytes, "s.%u.%u%s", subject % 3, subject,
                     subject % 7 == 0 ? ".with.a.longer.tail.than.the.others" : "");
    return (struct text){.at = buf, .bytes = (size_t)n};
}

static inline uint8_t body_byte(uint32_t id, uint64_t seq, uint32_t at)
{
    return (uint8_t)((uint64_t)id * 31 + seq * 7 + at);
}

static inline uint64_t model_bytes(const struct model_msg *m)
{
    char name[64];
    uint64_t header = m->bytes % 3 == 0 ? 4 + m->bytes / 2 : 0;
    uint64_t body = m->bytes % 3 == 0 ? m->bytes - m->bytes / 2 : m->bytes;
    if (header == 4) header = 0;
    return 30 + subject_name(name, sizeof name, m->subject).bytes + header + body;
}

static inline void model_first(struct model_stream *m)
{
    while (m->first <= m->last && !m->msgs[m->first].live)
        m->first++;
}

static const uint32_t subject_counts[] = {1, 201, SUBJECTS_MAX, 12, SUBJECTS_MAX};

static inline void model_apply(struct model_stream *m, const struct op *op, int64_t now)
{
    switch (op->kind) {
    case OP_APPEND:
        m->last++;
        m->msgs[m->last] = (struct model_msg){
            .live = true, .subject = op->subject, .bytes = op->bytes, .time = now};
        m->last_ns = now;
        break;
    case OP_REMOVE:
        m->msgs[op->seq].live = false;
        break;
    case OP_BELOW:
        for (uint64_t seq = m->first; seq < op->seq && seq <= m->last; seq++)
            m->msgs[seq].live = false;
        break;
    case OP_SKIP:
        for (uint64_t seq = m->last + 1; seq <= op->seq; seq++)
            m->msgs[seq].live = false;
        m->last = op->seq;
        break;
    case OP_NEW:
        m->exists = true;
        m->id = op->subject;
        m->history = op->bytes;
        m->subjects = subject_counts[op->subject % ARRAY_COUNT(subject_counts)];
        m->first = op->seq;
        m->last = op->seq - 1;
        m->last_ns = 0;
        break;
    case OP_DELETE:
        m->exists = false;
        break;
    case OP_UPGRADE:
        return;
    }
    model_first(m);
}

static inline uint64_t model_oldest(const struct model_stream *m, uint32_t subject, uint32_t *count)
{
    uint64_t oldest = 0;
    *count = 0;
    for (uint64_t seq = m->first; seq <= m->last; seq++) {
        if (!m->msgs[seq].live || m->msgs[seq].subject != subject) continue;
        if (oldest == 0) oldest = seq;
        ++*count;
    }
    return oldest;
}
