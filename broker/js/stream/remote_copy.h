/* remote_copy.h - a mirror or source whose origin is in another domain. Every node has the object,
 * for the stream's info; only the leader's is active. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

#define REMOTE_COPY_UNREACHABLE "no account exports it to this one, and no leaf link leads to it"
#define REMOTE_COPY_RECREATED                                                                      \
    "the origin stream was recreated and reuses sequences that this mirror already has: delete "   \
    "the mirror and create it again"

struct remote_copy_status {
    uint64_t lag;
    int64_t silent_ns; /* The time since the origin was last heard; -1: never. */
    int code;          /* An enum js_error, with its detail. */
    char detail[200];
};

void remote_copy_init(struct engine *e);
/* Returns the object for the stream's nth source, and links it into js->remotes. It is taken from
 * `former` if the source was there before. */
struct remote_copy *remote_copy_find(struct js_stream *js, size_t nth, struct list *former);
/* Ends the copies in the list. A running leader also deletes their consumers. */
void remote_copy_end_all(struct js_stream *js, struct list *copies);
/* On the leader: starts the stream's copies that may start, and proposes what they have received.
 */
void remote_copy_turn(struct js_stream *js);
/* Checks the timeouts of the stream's copies. Runs once a second. */
void remote_copy_tick(struct js_stream *js);

/* Returns NULL for NULL. */
const struct remote_copy_status *remote_copy_status(struct remote_copy *r);
/* Write and read the status, as ENGINE_COPIES has it. */
void remote_copy_put_status(struct remote_copy *r, struct writer *w);
void remote_copy_take_status(struct remote_copy *r, struct reader *in);
