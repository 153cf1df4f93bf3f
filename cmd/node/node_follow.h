/* node_follow.h - serves the applied entries of the log to `gannet backup --follow`, as the request
 * LOG of node_backup.h.
 *
 *   request  struct follow_request: follow_request_fields, then u64 durable
 *   result   struct follow_reply. Its `names` are u32 id, text16 account and text16 name for each
 *            stream. Its `entries` are a piece of a sequence of u64 term, u8 1 for a command, and
 *            text32 payload; the piece may end within a payload
 *
 * The node answers at once with what it has in memory, and reads on from the disk meanwhile.
 * Thread: loop. */
#pragma once

#include "raft/log/fetch.h"
#include "store/base/codec/wire.h"

#define NODE_FOLLOW_ENTRY_HEAD_BYTES 13

struct follow_request {
    node_id cluster; /* The archive's cluster id; 0: the tool asks where to begin. */
    log_index index; /* The archive's last entry. */
    log_term term;
    uint64_t offset;     /* The bytes of the next entry that the tool has. */
    int64_t archived_ns; /* The archive has every change up to this time. */
    int64_t latest_ns;   /* If not 0, the node checks that no entry up to `index` is later. */
    uint32_t named;      /* The highest id of a stream whose name the tool has. */
    log_index durable;   /* The last entry that a crash of the tool would keep. 0.4.0 omits it. */
};

enum follow_status {
    FOLLOW_CURRENT, /* These are all entries up to `time_ns`. */
    FOLLOW_MORE,    /* The tool should ask again at once. */
    FOLLOW_WAIT,    /* The node has no leader, or is behind. */
    FOLLOW_BEGIN,   /* The log does not continue the archive. A new one may begin after `index`. */
};

struct follow_reply {
    uint8_t status;
    bool encrypted; /* The node's store is. */
    node_id cluster;
    log_index index;
    log_term term;
    int64_t time_ns;
    struct text names, entries;
};

extern const struct wire_field *const follow_request_fields;
extern const struct wire_field *const follow_reply_fields;

struct node;

struct node_follow {
    struct fetch fetch;
    log_index index;      /* The entry that was asked for last. */
    struct slice payload; /* Its payload, while it is sent in pieces. */
    struct mono noted;    /* The time at which the node last proposed the archive's position. */
};

/* Appends the result. Errors: E_MALFORMED. */
NODISCARD int
node_follow_serve(struct node_follow *f, struct node *n, struct text body, struct writer *out);
/* Gives the log the archive's position from the state. Call it at the start and after each entry.
 */
void node_follow_recall(struct node *n);
/* Proposes a note of backup_note.h, if the feature level has it. */
void node_follow_note(struct node *n, log_index archived, int64_t time_ns);
/* Call it after the log has closed. */
void node_follow_free(struct node_follow *f);
