/* membership.h - who is a member, as the leader changes it: one change at a time, and only such
 * that leave a majority at work (raft.md 7). Nobody types a command for what heals: a node that
 * asks to join becomes a standby, catches up, and is promoted; one that comes back under its name
 * with another id (its disk was lost) first takes the place of what it was. Thread: loop. */
#pragma once

#include "raft/libraft/members.h"

struct group;
struct peer;
struct rpc;
struct raft_change;

#define MEMBERSHIP_COUNT_MAX 8 /* voters, and some who catch up or wait for a place */

struct membership {
    struct raft_change *change; /* the core has it; memory is kept for the next one */
    bool changing;
    node_id unwanted; /* by command: to be removed as soon as that is safe */
    struct mono unwanted_since;
    log_index proof;   /* who has this entry can commit a removal; 0: none is to come */
    log_index removed; /* this node is no member since that configuration; 0: it is, or never was */
    struct mono look_due, ask_due;
    struct mono leads_since;
    struct mono leaving_since; /* When this node began a planned stop; 0: it has not. */
    size_t voters; /* as of the last look, since: */
    struct mono voters_since;
    node_id absent;  /* a member that our own config doesn't name; 0: none */
    struct mono led; /* a leader was known */
    log_index full;  /* said once: the configuration has no room */
};
/* In struct peer. */
struct membership_peer {
    char name[256]; /* as its handshake proved; "": not known */
    node_id absent; /* a member that its config doesn't name, as it said last */
    struct mono absent_said;
    struct mono leaving_since; /* When it announced a planned stop; 0: not on its latest link. */
    struct mono wants_in;   /* it asked to become a member, last */
    struct mono near_since; /* it has been near the end of our log; 0: it isn't */
    bool apart;             /* said once: it is there, and none of us */
};

/* ---- what to do next: pure ---- */
struct membership_one {
    node_id id;
    const char *name;
    enum core_role role;
    bool self;
    bool live;  /* heard a moment ago */
    bool gone;  /* away for so long that it may never come back */
    bool leaving; /* It has announced a planned stop, and may be down already. */
    bool ready; /* a standby that has caught up */
    bool remote; /* It is at a second site, and stays a standby. */
};
struct membership_view {
    size_t count, candidates_count;
    struct membership_one members[CONF_MEMBERS_MAX];
    struct membership_one candidates[MEMBERSHIP_COUNT_MAX]; /* live, and no members */
    node_id unwanted;                                       /* 0: nobody */
    bool settled; /* as many voters as now for a while: nobody is about to join them */
};
struct membership_move {
    enum membership_step {
        MEMBERSHIP_NONE,
        MEMBERSHIP_ADD,     /* as a spare, which gets nothing yet */
        MEMBERSHIP_STANDBY, /* gets the log, has no vote */
        MEMBERSHIP_PROMOTE, /* has a vote */
        MEMBERSHIP_DEMOTE,  /* has none any more, and still gets the log */
        MEMBERSHIP_REMOVE,
        MEMBERSHIP_HAND_OVER, /* a leader never removes itself */
    } step;
    node_id id;
    const char *name;
};
struct membership_move membership_next(const struct membership_view *v);
/* Are so many standbys enough for one to become a voter? An odd number is made. */
bool membership_grows(size_t voters, size_t standbys);

/* Announces that this node stops on purpose, so that the leader can give up its vote in time. */
void membership_leave(struct group *g);

/* ---- the driver ---- */
void membership_tick(struct group *g);
/* Leadership was gained or lost, or the core starts again. */
void membership_reset(struct group *g);
/* The pump passed a configuration; before has index 0 when it isn't known. */
void membership_applied(struct group *g, const struct conf *before, const struct conf *now);
/* RPC_JOIN, RPC_ABSENT, RPC_LEAVING, RPC_NO_MEMBER. */
void membership_recv(struct group *g, struct peer *p, const struct rpc *m);
