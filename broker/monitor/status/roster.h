/* roster.h - the nodes of the cluster as this node sees them now. Every report about nodes and
 * replicas is made from it, so they all agree. It points to figures that later samples overwrite.
 * Thread: loop. */
#pragma once

#include "broker/monitor/status/reports.h"
#include "store/base/json_out.h"

#define ROSTER_NODES_MAX 32

enum roster_role {
    ROSTER_LEADER,
    ROSTER_FOLLOWER, /* A voter that does not lead. */
    ROSTER_JOINING,  /* A member that gets its vote when it has caught up. */
    ROSTER_STANDBY,  /* A member without a vote. */
    ROSTER_REMOTE,   /* A member at a second site. */
    ROSTER_OUTSIDE, /* Not a member of the Raft group: JetStream is off, or it waits to be added. */
};

struct roster_node {
    node_id id;
    char name[256];
    enum roster_role role;
    bool self, up;
    bool current;            /* It is up and keeps up with the leader. */
    uint64_t lag;            /* Committed entries that it lacks. */
    uint64_t remote_lag_ns;  /* Of a remote node: see reports.h. */
    uint64_t silent_ns;      /* Time since it was last heard; 0: unknown. */
    uint32_t level;          /* The highest feature level that it speaks; 0: unknown. */
    const char *version;     /* "": unknown. */
    const uint64_t *figures; /* Indexed by enum vital; NULL: it has sent no report. */
    const struct standstill_texts *standstills; /* Set with `figures`. */
    bool clock_known;
    int64_t clock_offset_ns; /* Its wall clock minus this node's. */
};

struct roster {
    struct roster_node nodes[ROSTER_NODES_MAX]; /* The group's members first. */
    size_t count, members, voters, voters_up;
    const struct roster_node *self;
    const struct roster_node *leader; /* NULL: none is known. */
};

void roster_read(struct monitor *m, struct roster *out);
const char *roster_role_name(enum roster_role role);
/* Writes the array "replicas": all members but the leader, as nats-server's PeerInfo. */
void roster_write_replicas(const struct roster *r, struct json_out *j);
