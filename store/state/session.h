/* session.h - the sessions of fronts (broker/front/README.md), a part of the replicated state.
 *
 * A front numbers its requests, and the commands for them carry a tag with its session and epoch.
 * Apply refuses a command of any other epoch than the current one, and keeps the result of the
 * rest until the front has confirmed it. So a node that has applied the start of a new epoch knows
 * for good which requests were carried out, and how. */
#pragma once

#include "store/state/command/entry_session.h"
#include "store/state/state.h"

/* The `count` of a COMMAND_SESSION's result. */
enum session_outcome {
    SESSION_OPENED,
    SESSION_SUPERSEDED, /* A later epoch has started. */
    SESSION_EXPIRED,
    SESSION_TOO_MANY,
};

struct session {
    uint64_t id, epoch;
    node_id node;      /* The node that serves this epoch; 0 if apply has ended the epoch. */
    int64_t active_ns; /* The time of its last command, on the age clock. */
    struct session_account *account;
    /* As in struct command_session. NULL: the front has said goodbye, was replaced, or is of a
     * release that says no goodbye. Nobody misses such a front. */
    char *front, *host;
    uint64_t place;
    uint32_t *consumers; /* The ids of those that the front's clients use, ascending. */
    size_t consumer_count, consumer_max;
    struct writer results; /* Each is a text32; see session.c. */
    size_t dropped;        /* Bytes at the start of `results` that are confirmed. */
    uint64_t charged;      /* Its bytes in the memory budget. */
    struct list_node by_age, dirty;
};

struct session_account {
    struct text name;
    uint64_t session_count, result_bytes;
};

struct sessions {
    struct map by_id, accounts;
    struct list by_age, dirty;
};

/* A kept result. Its texts lie in the bytes that it was read from. */
struct session_result {
    uint64_t number, span; /* As in struct command_tag. */
    uint8_t type;          /* enum command_type */
    uint32_t stream;
    struct text stream_name;
    /* `stream` and `consumer` are set if they were set then; a deleted one makes it an error. */
    struct apply_result result;
};

/* ---- for the engine and for monitoring ---- */

const struct sessions *session_all(const struct state *s);
/* Returns the results that the front has not confirmed, valid until the next command. */
struct text session_results(const struct session *session);
/* Reads the next of those results. Returns false at the end, and for malformed bytes. */
bool session_next_result(struct state *s, struct reader *results, struct session_result *out);
/* Returns whether sessions list this consumer: it is replicated, and expires when it is unused. */
bool session_may_list(const struct consumer *c);
/* Returns whether COMMAND_SESSION_USES would add the consumer. */
bool session_may_add(const struct state *s,
                     const struct session *session,
                     const struct consumer *c);
/* Returns whether any session lists the consumer. */
bool session_any_lists(const struct state *s, uint32_t consumer);
/* Returns whether an entry of this time would drop a parked answer or delete a session. */
bool session_any_is_due(const struct state *s, int64_t entry_ns);

/* ---- for apply ---- */

struct apply;

void session_init(struct state *s);
void session_free_all(struct state *s);
/* Returns the session if the tagged command may run, and NULL if it must be refused. */
struct session *session_admit(struct state *s, const struct command_tag *tag);
void session_keep_result(struct session *session, const struct command_tag *tag, struct apply *a);
/* Deletes the sessions that have had no command for LIMIT_SESSION_IDLE_S. */
void session_expire(struct state *s);
/* Writes the rows of the sessions that have changed. */
void session_save(struct state *s);
NODISCARD int session_load(struct state *s, struct text key, struct reader *value);
