/* js_info.h - streams and consumers as JSON objects in answers. Thread: loop. */
#pragma once

#include "broker/js/api/subject_list.h"
#include "broker/js/common/engine_read.h"
#include "store/base/json_out.h"

/* The subjects that a stream's info tells: found and put in order over several turns. */
struct js_info_subjects {
    struct subject_list list;
    struct json_out json; /* an object with those asked for */
    uint64_t total;
};

/* The members only, into an object that is open. */
struct js_info_state {
    bool deleted;
    const struct js_info_subjects *subjects;
    uint64_t offset; /* among these */
};
void js_info_stream_members(struct engine *e,
                            struct stream *s,
                            struct json_out *j,
                            const struct js_info_state *how);
/* False: the read is done again, and goes on with what is in i. */
bool js_info_subjects(struct js_info_subjects *i,
                      struct js_read *r,
                      struct stream *s,
                      struct text filter,
                      uint64_t offset);
void js_info_subjects_free(struct js_info_subjects *i); /* empty again */
/* Returns why the stream's mirror or nth source does not copy. The code is JS_OK if it does. */
struct js_info_error {
    int code;
    const char *detail;
};
struct js_info_error js_info_source_error(const struct js_stream *js, size_t nth);
/* The leader of a single server's streams: INFO tells it, and the monitor; no other answer does. */
void js_info_alone(struct engine *e, struct json_out *j);
void js_info_consumer(struct engine *e, struct consumer *c, struct json_out *j);
void js_info_consumer_members(struct engine *e, struct consumer *c, struct json_out *j);
/* Returns the number of waiting pull requests: all on the leader, its own clients' on a follower.
 */
uint64_t js_info_waiting(const struct consumer *c);
/* Eight characters that stand for a server's name, and a zero. */
void js_info_peer_id(const char *name, char *out);
/* Writes the members of the answer to a pause request. */
void js_info_pause(struct engine *e, int64_t until, struct json_out *j);
