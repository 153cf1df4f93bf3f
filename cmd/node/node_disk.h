/* node_disk.h - what a node does about a full disk: joins disk_watch.h with store, quarantine,
 * group and broker. Thread: loop. */
#pragma once

#include "cluster/recovery/disk_watch.h"

struct node;

struct node_disk {
    struct disk_watch *watch; /* NULL: the disk is not watched. */
    struct reserve *reserve;
    uint64_t free_bytes; /* Above the reserve. */
    bool full;
    bool exhausted; /* The store's next write will take space from its reserve. */
    bool aims; /* The last handover named its target. */
};

void node_disk_start(struct node *n);
/* Before broker, group and store are closed. */
void node_disk_stop(struct node *n);
/* After so many bytes of log a state flush is due: the log goes only as far as the state is
 * durable, so on a small disk that must be more often. 0: the store's own default. */
uint64_t node_disk_flush_bytes(struct env *env, const char *dir);
