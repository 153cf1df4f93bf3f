/* front_session.h - a front's side: the session of one account, and the choice of the hub node that
 * serves it. Thread: loop. */
#pragma once

#include "broker/front/front.h"
#include "broker/front/front_queue.h"
#include "broker/front/front_watchers.h"
#include "store/base/limits.h"

/* A cluster, and how often it was replaced by a failover or a salvage. */
struct front_lineage {
    uint64_t generation;            /* 0: not known. */
    node_id origins[FRONT_ORIGINS]; /* Two generations of one cluster share one of these. */
    size_t count;
};

struct front_session {
    struct list_node node; /* For front.c. */
    struct env *env;
    struct account *account;
    struct list links;         /* struct session_link: to hub nodes that offer sessions. */
    struct session_link *used; /* NULL: none. */
    bool plain;                /* The hub offers no sessions: its link is an ordinary one. */
    bool no_inboxes;           /* `used` was told NO_INBOXES. */
    struct front_queue queue;
    struct front_watchers watchers;
    struct slice subjects; /* The last SUBJECTS. */

    uint64_t id, epoch, known;    /* As in struct command_session. */
    node_id former[LIMIT_VOTERS]; /* With `lost_after`, as in struct front_epoch. */
    size_t former_count;
    log_index lost_after;
    struct front_lineage newest; /* The front uses no earlier generation of this cluster. */

    struct env_timer timer;
    struct mono due;         /* When the timer should fire. */
    uint64_t beat;           /* The last one of the node in use. */
    struct mono heard;       /* When that arrived. */
    uint64_t gap_ns;         /* A moving average of the time between beats. */
    uint64_t turn_bytes;     /* Of the incomplete TURN at the last check. */
    struct mono first_ready; /* The first READY since the beats stopped; 0: none. */
    struct mono kept_alive, served, warned;
    const char *obstacle; /* Why the hub did not serve when it last answered; NULL: not known. */
    uint64_t switches, lost;
};

struct front_session *front_session_new(struct listener *listener, struct account *account);
void front_session_free(struct front_session *s);
/* Takes on a link to a node that offers sessions. The functions below take only such links. */
void front_session_add(struct front_session *s, struct leaf_link *link, uint64_t version);
void front_session_remove(struct leaf_link *link);
/* Takes a message that went to no link, if the hub may want it. See leaf_extension.unsent. */
bool front_session_unsent(struct front_session *s, const struct message *m, bool alone);
void front_session_goodbye(const struct front_session *s);
void front_session_figures(const struct front_session *s, struct front_figures *out);
/* Reports the session if no hub node serves it. `dial_error` is the last error of its remote. */
void front_session_report(const struct front_session *s,
                          const char *dial_error,
                          struct progress_sink *sink);
void front_session_describe(const struct front_session *s, struct json_out *j);
