/* engine_options.h - what the JetStream engine is made with. */
#pragma once

#include "broker/core/router.h"
#include "cluster/cluster.h"
#include "raft/group.h"
#include "store/base/crash_note.h"
#include "store/base/writer.h"
#include "store/state/state.h"

struct engine_options {
    struct env *env;
    struct router *router;
    struct accounts *accounts;
    struct group *group;
    struct state *state;
    struct cluster *cluster; /* NULL: single node */
    node_id self;
    const char *server_name, *server_id, *version, *cluster_name, *domain;
    uint64_t max_payload, max_pending;
    bool safe;                    /* Safe mode; see broker/js/common/suspend.h. */
    struct crash_history crashes; /* Of this node's earlier processes. */
    uint64_t front_silence_ns;    /* After so long, a silent front counts as lost (broker/loss/). */
    bool lenient;   /* members of a config that nobody knows are ignored, not refused */
    bool long_acks; /* ack and flow-control subjects name the domain and the account */
    /* The configured max_memory_store and max_file_store, which a reload changes; NULL for none. */
    const struct server_limits *storage_limits;
    struct engine_limits {
        int64_t ack_pending, request_batch, duplicates_ns; /* of consumers and streams; 0: none */
        int64_t default_consumers; /* for a stream where it and its account set no limit; 0: none */
    } limits;
    /* Hold all publishers back (true), or let all go, also those that sender_logged has held. */
    void (*pressure)(void *ctx, bool hold);
    /* Apply has stored or deleted the JWT of an account. May be NULL. */
    void (*account_jwt)(void *ctx, struct text account);
    /* Writes the array "replicas" of a stream's or consumer's info. NULL: it is left out. */
    void (*write_replicas)(void *ctx, struct json_out *j);
    /* Writes the sender of a client's message as a JSON object, with all details or only its
     * account. NULL: advisories name the account only. */
    uint64_t (*client_info)(void *ctx, const struct message *m, bool details, struct writer *w);
    void *ctx;
};
