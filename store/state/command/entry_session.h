/* entry_session.h - the parts of the log that belong to fronts' sessions (store/state/session.h).
 *
 *   tagged    u64 id, varints epoch, number, span, number - floor; then another command's type and
 *             fields */
#pragma once

#include "store/state/command/entry.h"

#define ENTRY_SESSION_BYTES 64 /* Of either, without the account's name and the other command. */
#define ENTRY_FRONT_BYTES 12   /* What level 6 adds to a session, without the two texts. */

/* Starts an epoch of a session on a node. With the current epoch it only renews the session. */
struct command_session {
    uint64_t id, epoch;
    uint64_t known; /* The last epoch that the front saw start; 0 creates the session. */
    uint64_t floor; /* The front needs no result of a request up to this number any more. */
    node_id node;
    struct text account;
    /* Level 6, if `front` is not empty: the front's name and address. A command without them
     * removes them from the session, which is how a goodbye is stored. */
    struct text front, host;
    uint64_t place; /* A new session replaces those with the same `front` or `place`. */
};

/* Adds a consumer to those that the front's clients use, or removes it. */
struct command_session_uses {
    uint64_t id, epoch;
    uint32_t consumer;
    bool uses;
};

/* See store/state/parked_answers.h. */
struct command_answer_park {
    struct text account, subject, header, body;
};
struct command_answer_take {
    uint64_t id;
};

/* Names the requests of a front that a command carries out. */
struct command_tag {
    uint64_t session; /* 0: the command has no tag. */
    uint64_t epoch, floor;
    uint64_t number, span; /* The first request and their count. With span 0 no result is kept. */
};

ENTRY_PUT(entry_put_session, command_session, COMMAND_SESSION)
ENTRY_PUT(entry_put_session_uses, command_session_uses, COMMAND_SESSION_USES)
ENTRY_PUT(entry_put_answer_park, command_answer_park, COMMAND_ANSWER_PARK)
ENTRY_PUT(entry_put_answer_take, command_answer_take, COMMAND_ANSWER_TAKE)
/* Adds a tag to the writer's last command, which begins at offset `at`. */
void entry_put_tag(struct writer *w, size_t at, const struct command_tag *tag);
/* Reads a command's tag, if it has one, and returns the type that follows. */
uint8_t entry_get_tag(struct reader *fields, struct command_tag *out);
