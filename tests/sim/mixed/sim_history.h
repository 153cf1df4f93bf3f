/* sim_history.h - decides whether the model allows what the clients saw in one round.
 *
 * A round is a few concurrent operations and then an audit of the whole state. An order of them is
 * possible if it respects real time and gives each publish the sequence in its answer. The round is
 * accepted if one possible order gives every answer and the audit exactly.
 *
 * An operation that runs in steps can be seen half done by one that overlaps it. Only such a round
 * has a second chance, in which each fact is judged alone: a message must be there if all possible
 * orders have it, and must be gone if none has it. A purge counts no more than in one of them, and
 * multi_last must have every key that has a value in all of them. Whether a message is there and
 * which dead letters it has is one fact, since one command must change both. A list of
 * terminations or NAKs is many requests, so the possible orders include those that interrupt it. */
#pragma once

#include "tests/sim/mixed/sim_model.h"

#define HISTORY_OPS 5

/* A stream as STREAM.INFO, CONSUMER.LIST and a read of all its dead letters show it. */
struct history_audit {
    uint32_t last;
    int64_t limits[MODEL_LIMIT_COUNT];
    bool stored[MODEL_SEQS];
    uint8_t letters[MODEL_SEQS][MODEL_DEATHS];
    uint32_t letter_values[MODEL_SEQS];
    struct {
        bool exists;
        uint32_t undelivered, unacked;
    } consumers[MODEL_CONSUMERS];
};

struct history {
    struct model before;
    unsigned count;
    struct model_op ops[HISTORY_OPS];
    bool restored;
    /* The audit shows the state at some instant between these two. For a restored cluster they are
     * the start and the end of the backup. */
    uint64_t audit_from_ns, audit_to_ns;
    struct history_audit audits[MODEL_STREAMS];
};

enum history_verdict { HISTORY_EXACT, HISTORY_BETWEEN_ORDERS, HISTORY_REJECTED };

/* Sets *after to the state at the audit. After a rejection only its configs are valid. */
enum history_verdict sim_history_check(const struct history *h, struct model *after);
/* Returns the reason for the latest rejection. */
const char *sim_history_reason(void);
