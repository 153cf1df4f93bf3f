/* node_disk.h - what a node does about a full disk: joins disk_watch.h with store, quarantine,
 * group and broker. Thread: loop. */
#pragma once

#include "broker/broker.h"
#include "cluster/recovery/disk_watch.h"
#include "cluster/recovery/node_life.h"
#include "store/store.h"

struct node_disk;

struct node_disk_options {
    struct env *env;
    struct node_life *life;
    int64_t reserve; /* as disk_watch_options */
    struct cluster *cluster;
    struct group *group;
    struct store *store;
    struct broker *broker;
    node_id self;
    void (*flush)(void *ctx); /* starts a state flush, if there is one to be made */
    void *ctx;
};
struct node_disk *node_disk_new(const struct node_disk_options *o);
/* Before broker, group and store are closed. NULL is harmless. */
void node_disk_free(struct node_disk *d);
/* After so many bytes of log a state flush is due: the log goes only as far as the state is
 * durable, so on a small disk that must be more often. 0: the store's own default. */
uint64_t node_disk_flush_bytes(struct env *env, const char *dir);
/* The log was written to. NULL is harmless. */
void node_disk_log_durable(struct node_disk *d);
