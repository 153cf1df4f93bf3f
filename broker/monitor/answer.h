/* answer.h - runs an endpoint whose answer is written in parts, so that no client waits for it.
 *
 * An endpoint writes what is cheap and leaves a struct answer_rest in its query for the remainder.
 * All answers of a node share one budget of work per event-loop iteration and take turns. The state
 * changes between two parts, so a long answer is not a snapshot of one instant. Thread: loop. */
#pragma once

#include "store/base/env.h"
#include "store/base/json_out.h"

/* Work is counted in bytes written, or the equivalent. This much takes about a millisecond. */
#define ANSWER_ITERATION_WORK KIB(256)
#define ANSWER_STEP_WORK 64 /* Charged for each step, also for one that writes nothing. */

/* The unwritten remainder of an answer. It keeps no pointer to a stream, consumer or connection. */
struct answer_rest {
    /* Handles one item, such as one consumer. Returns false when the answer is complete. */
    bool (*step)(struct answer_rest *rest, struct json_out *j);
    void (*free)(struct answer_rest *rest);
    uint64_t work; /* Extra work of the current step. ANSWER_ITERATION_WORK ends the part. */
};

/* The unfinished answers of one node. */
struct answer_queue {
    struct list waiting; /* struct answer, next first */
    struct env_timer timer;
    bool timer_started;
    uint64_t work; /* Work done in this iteration. */
};

struct answer {
    struct list_node node;
    struct answer_queue *queue;
    struct answer_rest *rest; /* NULL: the answer is complete. */
    struct writer body;       /* The owner may take bytes away between parts. */
    struct json_out json;
    void (*resume)(struct answer *a); /* Called after answer_wait; calls answer_write again. */
};

void answer_queue_init(struct answer_queue *q, struct env *env);
/* All answers must be closed before. */
void answer_queue_close(struct answer_queue *q);

void answer_init(struct answer *a, struct answer_queue *q, bool indent);
/* Writes as much as this iteration's budget allows. Returns true when the answer is complete. */
bool answer_write(struct answer *a);
/* Requests a call of a->resume in a later iteration. */
void answer_wait(struct answer *a);
/* Discards the remainder. The body stays. */
void answer_cancel(struct answer *a);
void answer_close(struct answer *a);
