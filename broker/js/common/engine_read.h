/* engine_read.h - linearizable reads. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "store/messages/store_prepare.h"

/* A linearizable read: done runs when this node's state holds all that was acknowledged before. One
 * round serves all reads of a turn. */
struct js_read {
    struct list_node node;
    struct js_account *account; /* set by engine_read */
    void (*done)(struct js_read *r);
    size_t bytes; /* held by it: it may wait for more than its round */
    /* It also sees the earlier writes of this sender, answered or not. The read's owner keeps the
     * reference. May be NULL. */
    const struct sender *after;
    log_index index; /* The commit index that its round has found. */
    unsigned tries;  /* times it met a damaged message */
    uint64_t block;  /* that must be read first; 0: any */
    uint8_t block_tries;
    stream_seq resume;            /* where its scan goes on; 0: it begins */
    struct store_prepare prepare; /* See api_prepare.h. */
    bool surveys;                 /* It waits for a survey that takes several loop iterations. */
};
void engine_read_init(struct engine *e);
void engine_read(struct js_account *ja, struct js_read *r);
/* Adds to the bytes of a read that has not ended. */
void engine_read_grow(struct js_read *r, size_t bytes);
/* Returns the number of the round that a new read would join. That round has not started yet. */
uint64_t engine_read_round(const struct engine *e);
/* Notes that a command of this sender is proposed in this event-loop iteration. NULL is harmless.
 */
void engine_read_note_write(struct engine *e, const struct sender *from);
/* While nobody leads, all who ask wait: is that enough? Then who comes is not answered. */
bool engine_read_full(const struct js_account *ja);
/* r goes, with all that it holds. Harmless for one that never began. */
void engine_read_end(struct js_read *r);
/* Runs done again in a later event-loop iteration: r has looked at much. */
void engine_read_later(struct engine *e, struct js_read *r);
/* The consumer's turn comes when this node's state holds all that was acknowledged until now. */
void engine_read_consumer(struct js_consumer *jc);
/* For one that will hold much memory while it goes on, or a command that takes every node long.
 * False: another one of the account does; r is done again when its turn comes. */
bool engine_read_alone(struct js_read *r, enum js_alone kind);
/* That is given back before r goes; harmless for any other. */
void engine_read_alone_end(struct js_read *r);
void engine_read_turn(struct engine *e); /* starts a round for those of this turn */
/* Continues reads that waited for the disk. Those left at the deadline are queued. */
void engine_read_resume(struct engine *e, struct list *reads);
void engine_read_free(struct engine *e);
