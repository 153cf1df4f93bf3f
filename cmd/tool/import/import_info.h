/* import_info.h - what a server's leaders report: streams, consumers and single messages.
 * Calls fail as those of import_server.h do. All results are allocated from the arena. */
#pragma once

#include "cmd/tool/import/import_server.h"
#include "store/store.h"

struct import_position {
    uint64_t consumer_seq, stream_seq;
};
struct import_cluster {
    struct text name, leader;
};
/* A stream or a consumer. No pointer but `error` is NULL. */
struct import_info {
    struct js_answer_error *error;
    struct text name; /* Ends in NUL. Empty if it is not a valid name. */
    bool known;       /* Its leader has answered. Otherwise only the name is reliable. */
    struct text config;
    int64_t created, ts; /* ts: the server's time at its answer; 0 if it gives none. */
    struct import_cluster *cluster;
    /* Members of a stream. */
    struct js_answer_state *state;
    bool work_queue, interest, message_ttls, max_age;
    /* Members of a consumer. */
    struct import_position *delivered, *ack_floor;
    uint64_t num_ack_pending, num_redelivered, num_pending;
    bool durable;
};
struct import_list {
    struct import_info *at; /* Sorted by name. */
    size_t count;
};
extern const struct json_in_table import_info_table;

/* Lists the streams, or with a stream's name its consumers. Those on a node that is down, or
 * without a leader, are listed too. */
NODISCARD int import_info_list(struct import_server *s,
                               struct arena *a,
                               const char *stream,
                               struct import_list *out);
struct import_info *import_info_find(const struct import_list *l, struct text name);
/* Waits for the stream's leader. With `deleted`, it asks for the deleted sequences too, unless
 * they are too many. */
NODISCARD int import_info_stream(struct import_server *s,
                                 struct arena *a,
                                 const char *stream,
                                 bool deleted,
                                 struct import_info *out);
/* Reads the first message at or after `from` that matches the filter. E_NOTFOUND: there is none. */
NODISCARD int import_info_message(struct import_server *s,
                                  struct arena *a,
                                  const char *stream,
                                  stream_seq from,
                                  struct text filter,
                                  struct store_msg *out);
