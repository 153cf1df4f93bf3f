/* unreadable.h - waits for messages that are on disk or corrupt. Thread: loop. */
#pragma once

#include "broker/js/common/engine_read.h"
#include "broker/js/common/js.h"

void unreadable_init(struct engine *e);
/* A block was read. */
void unreadable_loaded(void *ctx, uint64_t block);
/* E_BUSY by this cursor: the read is done again when its block is in memory. */
void unreadable_read(struct engine *e, struct js_read *r, const struct store_cursor *c);
void unreadable_free(struct engine *e); /* those who wait are reads again */
/* From a read's done: it met a damaged message. True: it is done again soon; false: it has waited
 * long enough, or nobody could mend it. */
NODISCARD bool unreadable_wait(struct engine *e, struct js_read *r);
/* The same for what isn't damaged, but not ready. */
NODISCARD bool unreadable_again(struct engine *e, struct js_read *r);
/* The consumer's next message can't be read: its turn comes again. */
void unreadable_consumer(struct js_consumer *jc);
/* Returns true if the consumer may use the page of `set` that has this sequence: it is in memory,
 * or STORE_READ_TRIES waits have not brought it. Otherwise the consumer gets a turn after the next
 * read. The caller sets *waits to 0 when it goes on to another page. */
bool unreadable_page(struct js_consumer *jc,
                     const struct pending *set,
                     stream_seq seq,
                     unsigned *waits);
/* Items of a committed delivery from this one on wait. False: too many do. */
NODISCARD bool unreadable_hold(struct js_consumer *jc, const struct state_delivery *d, size_t from);
void unreadable_release(struct js_consumer *jc); /* tries them again */
void unreadable_end(struct js_consumer *jc);
/* Restarts the ack_wait of the deliveries that wait for room at their receiver. Returns whether
 * there are any. */
bool unreadable_report_held(struct js_consumer *jc);
/* Returns the number of messages in the deliveries that are held. */
uint64_t unreadable_held_count(const struct js_consumer *jc);
