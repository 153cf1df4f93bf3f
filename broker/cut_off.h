/* cut_off.h - a node that can't reach a majority of the nodes any more, or whose disk alone is full
 * or hangs, sends its clients away: libraries stay where they are as long as the connection does,
 * and wait for answers that can't come, while the others may well serve. It lets nobody in as long
 * as they do; where that isn't known, for a minute: who found nobody else until then may stay. So
 * does one that starts and lacks much, and a follower that has fallen behind (lag.h).
 * Thread: loop. */
#pragma once

#include "broker/client/listener.h"
#include "broker/monitor/status/lag.h"
#include "cluster/cluster.h"
#include "raft/group.h"

struct cut_off {
    struct env *env;
    struct listener *listener;
    struct group *group; /* NULL, or no cluster: nothing is watched */
    struct cluster *cluster;
    node_id self;
    const struct lag *lag;
    struct env_timer timer;
    bool apart;        /* the disk here keeps it from serving, theirs don't; set by whoever knows */
    bool behind;       /* it lacks much of what they have */
    struct mono since; /* 0: all is well */
    struct mono stepped; /* Time of the last check. */
    bool sent;
};

/* All above the timer is set. */
void cut_off_start(struct cut_off *c);
void cut_off_stop(struct cut_off *c);
void cut_off_behind(struct cut_off *c, bool behind);
/* Sends the clients away at once, and admits none again. */
void cut_off_unfit(struct cut_off *c);
/* No majority of the nodes is in reach: it may be elsewhere. */
bool cut_off_alone(const struct cut_off *c);
