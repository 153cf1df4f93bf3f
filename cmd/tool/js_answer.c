/* js_answer.c - see js_answer.h. */
#include "cmd/tool/js_answer.h"

#include "store/base/units.h"

static const struct json_in_field error_rows[] = {
    JSON_IN(js_answer_error, err_code, U64),
    JSON_IN(js_answer_error, description, TEXT),
};
const struct json_in_table js_answer_error_table = JSON_IN_TABLE(js_answer_error, error_rows);

static const struct json_in_field state_rows[] = {
    JSON_IN(js_answer_state, messages, U64),  JSON_IN(js_answer_state, bytes, U64),
    JSON_IN(js_answer_state, first_seq, U64), JSON_IN(js_answer_state, first_ts, TIME),
    JSON_IN(js_answer_state, last_seq, U64),  JSON_IN(js_answer_state, num_deleted, U64),
    JSON_IN(js_answer_state, deleted, I64S),  JSON_IN(js_answer_state, last_ts, TIME),
};
const struct json_in_table js_answer_state_table = JSON_IN_TABLE(js_answer_state, state_rows);

static const struct json_in_field message_rows[] = {
    JSON_IN(store_msg, seq, U64),
    JSON_IN_AS("time", store_msg, time_ns, JSON_IN_TIME),
    JSON_IN(store_msg, subject, TEXT),
    JSON_IN_AS("hdrs", store_msg, header, JSON_IN_BASE64),
    JSON_IN_AS("data", store_msg, body, JSON_IN_BASE64),
};
static const struct json_in_table message_table = {
    "got_message", message_rows, ARRAY_COUNT(message_rows), sizeof(struct store_msg)};
static const struct json_in_field answer_rows[] = {
    JSON_IN(js_answer, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(js_answer, message, OBJECT, .table = &message_table),
    JSON_IN(js_answer, state, OBJECT, .table = &js_answer_state_table),
};
const struct json_in_table js_answer_table = JSON_IN_TABLE(js_answer, answer_rows);
