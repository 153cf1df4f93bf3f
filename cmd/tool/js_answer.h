/* js_answer.h - the parts of JetStream's answers that several tools decode. */
#pragma once

#include "store/base/json_in.h"
#include "store/store.h"

struct js_answer_error {
    uint64_t err_code;
    struct text description;
};
struct js_answer_state {
    uint64_t messages, bytes, first_seq, last_seq, num_deleted;
    int64_t first_ts, last_ts;
    struct json_in_list deleted; /* int64_t */
};
/* The answer to a request about a stream or one of its messages. A missing member is NULL. */
struct js_answer {
    struct js_answer_error *error;
    struct store_msg *message;
    struct js_answer_state *state;
};
extern const struct json_in_table js_answer_error_table, js_answer_state_table, js_answer_table;
