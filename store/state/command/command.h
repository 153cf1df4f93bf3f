/* command.h - the table of the log's commands, and a decoded command.
 *
 * A row gives the command's type (entry.h), the feature level that it needs, its member of struct
 * command, and two functions of store/state/stream/. The first names what the command will read
 * from the store (needs.h), and the second applies it. entry.c has the command's bytes. */
#pragma once

#include "store/base/levels.h"
#include "store/state/command/entry.h"
#include "store/state/command/entry_remote.h"
#include "store/state/command/entry_session.h"

/* clang-format off */
#define COMMAND_TABLE(X) \
    X(PUBLISH,         LEVEL_FIRST,          publish,         apply_publish_needs,           apply_publish) \
    X(ATOMIC,          LEVEL_FIRST,          atomic,          apply_publish_members_needs,   apply_atomic) \
    X(RUN,             LEVEL_FIRST,          atomic,          apply_publish_members_needs,   apply_publish_run) \
    X(FIRE,            LEVEL_FIRST,          fire,            apply_schedule_needs,          apply_schedule_fire) \
    X(COPY,            LEVEL_FIRST,          copy,            apply_copy_needs,              apply_copy) \
    X(COPY_REMOTE,     LEVEL_REMOTE_COPY,    copy_remote,     apply_copy_remote_needs,       apply_copy_remote) \
    X(EXPIRE,          LEVEL_FIRST,          expire,          apply_clock_needs,             apply_clock_expire) \
    X(STREAM_CREATE,   LEVEL_FIRST,          stream,          apply_stream_create_needs,     apply_stream_create) \
    X(STREAM_UPDATE,   LEVEL_FIRST,          stream,          apply_stream_update_needs,     apply_stream_update) \
    X(STREAM_DELETE,   LEVEL_FIRST,          stream_delete,   needs_nothing,                 apply_stream_delete) \
    X(STREAM_PURGE,    LEVEL_FIRST,          purge,           purge_needs,                   apply_stream_purge) \
    X(PURGE_ON,        LEVEL_FIRST,          purge,           purge_needs,                   apply_stream_purge_on) \
    X(MSG_DELETE,      LEVEL_FIRST,          msg_delete,      apply_stream_msg_delete_needs, apply_stream_msg_delete) \
    X(RESTORE,         LEVEL_FIRST,          restore,         apply_restore_needs,           apply_restore) \
    X(UNDO,            LEVEL_UNDO,           restore,         needs_nothing,                 apply_undo) \
    X(BACKUP_NOTE,     LEVEL_BACKUP_NOTE,    backup_note,     needs_nothing,                 backup_note_apply) \
    X(CONSUMER_CREATE, LEVEL_FIRST,          consumer,        apply_consumer_create_needs,   apply_consumer_create) \
    X(CONSUMER_DELETE, LEVEL_FIRST,          consumer_delete, apply_consumer_delete_needs,   apply_consumer_delete) \
    X(CONSUMER_PAUSE,  LEVEL_FIRST,          pause,           needs_nothing,                 apply_consumer_pause) \
    X(CONSUMER_RESET,  LEVEL_FIRST,          reset,           apply_consumer_reset_needs,    apply_consumer_reset) \
    X(DELIVER,         LEVEL_FIRST,          deliver,         apply_consumer_deliver_needs,  apply_consumer_deliver) \
    X(DELIVER_AHEAD,   LEVEL_FIRST,          deliver,         needs_nothing,                 apply_consumer_deliver_ahead) \
    X(DELIVER_NEXT,    LEVEL_DELIVER_NEXT,   deliver,         apply_consumer_deliver_needs,  apply_consumer_deliver_next) \
    X(ACK,             LEVEL_FIRST,          ack,             apply_ack_needs,               apply_ack) \
    X(ACCOUNT_LIMITS,  LEVEL_FIRST,          account_limits,  needs_nothing,                 storage_limits_apply_account) \
    X(ACCOUNT_JWT,     LEVEL_ACCOUNT_JWT,    account_jwt,     needs_nothing,                 account_jwt_apply) \
    X(SERVER_LIMITS,   LEVEL_STORAGE_LIMITS, server_limits,   needs_nothing,                 storage_limits_apply_server) \
    X(POLICIES,        LEVEL_POLICIES,       policies,        needs_nothing,                 apply_stream_policies) \
    X(SUSPEND,         LEVEL_SUSPEND,        suspend,         needs_nothing,                 suspension_apply) \
    X(LEVEL,           LEVEL_FIRST,          level,           needs_nothing,                 apply_level) \
    X(SESSION,         LEVEL_SESSIONS,       session,         needs_nothing,                 session_apply) \
    X(SESSION_USES,    LEVEL_FRONT_INTEREST, session_uses,    needs_nothing,                 session_apply_uses) \
    X(ANSWER_PARK,     LEVEL_PARKED_ANSWERS, answer_park,     needs_nothing,                 parked_answers_park) \
    X(ANSWER_TAKE,     LEVEL_PARKED_ANSWERS, answer_take,     needs_nothing,                 parked_answers_take) \
    X(REPLY,           LEVEL_REPLY,          reply,           needs_nothing,                 apply_reply) \
    X(SURVEY,          LEVEL_SURVEY,         survey,          apply_survey_needs,            apply_survey)
/* clang-format on */

struct command {
    uint8_t type;
    uint8_t level_needed;
    bool decoded;         /* False if the type is unknown or the fields are malformed. */
    struct reader fields; /* The bytes after the type. */
    struct command_tag tag;
    union {
        struct command_publish publish;
        struct command_atomic atomic;
        struct command_fire fire;
        struct command_copy copy;
        struct command_copy_remote copy_remote;
        struct command_expire expire;
        struct command_stream stream;
        struct command_stream_delete stream_delete;
        struct command_purge purge;
        struct command_msg_delete msg_delete;
        struct command_restore restore;
        struct command_backup_note backup_note;
        struct command_consumer consumer;
        struct command_consumer_delete consumer_delete;
        struct command_pause pause;
        struct command_reset reset;
        struct command_deliver deliver;
        struct command_ack ack;
        struct command_account_limits account_limits;
        struct command_account_jwt account_jwt;
        struct server_limits server_limits;
        struct command_policies policies;
        struct command_level level;
        struct command_reply reply;
        struct command_session session;
        struct command_session_uses session_uses;
        struct command_answer_park answer_park;
        struct command_answer_take answer_take;
        struct command_survey survey;
        struct command_suspend suspend;
    };
};

/* Declares the function that applies each command. It takes the command's member of the union. */
struct apply;
#define COMMAND_DECLARE(type, level, member, needs, function)                                      \
    void function(struct apply *a, __typeof__(((struct command *)NULL)->member) *c);
COMMAND_TABLE(COMMAND_DECLARE)

/* Decodes the next command of a batch. A command of a later feature level is not `decoded`, and
 * apply refuses it by its level. Errors: E_MALFORMED, for a bad length. */
NODISCARD int command_next(struct reader *batch, struct command *out);
/* Fills the union from `type` and `fields`. Errors: E_MALFORMED. */
NODISCARD int command_decode(struct command *c);
void command_free(struct command *c);
