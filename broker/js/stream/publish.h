/* publish.h - from a published message to its PubAck. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "broker/js/stream/publish_headers.h"

void publish_init(struct engine *e);
bool publish_deliver(struct sub *s, const struct message *m);
/* Takes a message that need not wait for earlier ones (hold.h). Returns false if it is refused. */
bool publish_receive(struct js_stream *js, const struct message *m);
/* Reserves a place in their senders' order for the publishes whose stream has been deleted. */
void publish_find_orphans(struct engine *e);
void publish_pool_free(struct engine *e);
#define PUBLISH_DETAIL_BYTES 80
/* What can be refused without the state; 0: fine. detail: room for what the error's text takes. */
int publish_refused(struct js_stream *js,
                    const struct message *m,
                    struct publish_headers *h,
                    char detail[PUBLISH_DETAIL_BYTES]);
/* An answer with an error, where one is wanted. */
void publish_error(struct js_stream *js,
                   struct account *a,
                   struct text to,
                   int code,
                   const char *detail);
/* The message as a command; scratch: to be freed when its base isn't NULL. */
struct command_publish publish_command(const struct js_stream *js,
                                       const struct message *m,
                                       const struct publish_headers *h,
                                       struct writer *scratch);
/* Sends the message's PubAck when the proposal is applied; tail: what it says behind the sequence.
 * NULL: nobody waits for it. */
struct proposal *publish_await(struct js_stream *js, const struct message *m, struct text tail);
/* Messages are refused from now on, since the disks are full; or taken again (publish.c). */
void publish_disk_full(struct engine *e, bool full);
/* Closes the open command as propose_close does; `answer` is from publish_await. */
void publish_close(struct engine *e, struct proposal *answer);
/* Writes the PubAck or the error for a result; tail is as in publish_await. */
void publish_result(const struct js_stream *js,
                    const struct apply_result *r,
                    struct text tail,
                    struct writer *w);
/* Answers a front's message with the result that it got on another node; `tail` is as for
 * publish_await. Returns false if it has no result. */
bool publish_replay(struct js_stream *js, const struct message *m, struct text tail);
