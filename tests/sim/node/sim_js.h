/* sim_js.h - scenario: whole nodes (cmd/node/node.c) on the simulated network, disk and map, with
 * clients that publish, read and consume, under faults, then calm. */
#pragma once

#include "cmd/node/node.h"
#include "tests/sim/world/sim_env.h"
#include "tests/sim/world/sim_faults.h"
#include "tests/sim/node/sim_kv.h"
#include "tests/sim/node/sim_nats.h"
#include "tests/sim/world/sim_net.h"

#define JS_NODES 5
#define JS_CLIENT_PORT 4222
#define JS_DEADLINE_NS (3 * NS_PER_S)
#define JS_VOTER_WAIT_NS (4 * NS_PER_S)

/* The operator's keys in the runs with encryption. */
#define JS_KEY "one key"
#define JS_OTHER_KEY "another key"

struct js_node {
    struct js_world *world;
    unsigned number; /* from 1: also its machine */
    char name[4];
    struct sim_disk disk;
    struct sim_kv *kv;
    struct sim_env *env; /* NULL: down */
    struct node *node;
    struct node_options options;
    unsigned starts;
    bool stopping, restarting, dies_in_flush;
    bool counted;              /* The node had a state when this loop iteration began. */
    uint64_t work, loop_reads; /* Its counts at that time. */
    log_index applied;         /* Its applied index, */
    uint64_t advanced_ns;      /* and when that last grew or had no entry to wait for. */
};
/* What clients know of one value: the number in its payload. */
struct js_value {
    stream_seq seq; /* 0: not acknowledged */
    bool delivered;
    bool consumed; /* its double ack was answered, then: */
    uint64_t consumed_ns;
    uint64_t consumer_seq, delivered_count; /* of its newest delivery */
};
struct js_world {
    struct sim *sim;
    struct sim_net *net;
    unsigned nodes, adopted;
    bool bulk;          /* Scenario `bulk`: much data and no faults. */
    bool idle;          /* Scenario `idle`: one message, and no writes after it. */
    bool leases;        /* The nodes run with read leases. */
    uint64_t work_most; /* Of one loop iteration of any node. */
    bool fills;      /* disks may be full */
    unsigned rotten; /* the node with the bad disk; 0: none has one */
    uint64_t log_bytes_max;
    void (*configure)(struct js_node *n); /* Changes its options before each start; may be NULL. */
    struct js_node node[JS_NODES + 1];
    struct sim_env *client_env; /* machine 0, never down */
    struct net *client_net;
    bool calm, publishing, patient;
    uint64_t acked_before;   /* the calm */
    struct js_value *values; /* by number */
    uint64_t values_count, values_max;
    uint64_t *by_seq; /* value + 1 */
    stream_seq seqs_max, last_seq;
    uint64_t acked, delivered, consumed, reads, swaps, timeouts;
};

void sim_js_run(struct sim *s, unsigned nodes);
void sim_js_bulk_run(struct sim *s, unsigned nodes);
void sim_js_deferred_run(struct sim *s, unsigned nodes); /* sim_js_deferred.c */
void sim_js_idle_run(struct sim *s, unsigned nodes); /* sim_js_idle.c */
void sim_js_history_run(struct sim *s, unsigned nodes); /* sim_js_history.c */
/* Returns true for the seeds of `node` and `front` that run with read leases. */
bool sim_js_seed_has_leases(const struct sim *s);
/* Creates the network and the clients' machine, and starts the nodes. */
void sim_js_build(struct js_world *w);
void sim_js_crash(struct js_node *n, enum sim_crash how);
void sim_js_start(struct js_node *n);
struct fault_target sim_js_fault_target(struct js_world *w);
/* Cuts a node's power and starts it again. */
void sim_js_restart(struct js_node *n);
/* Stops all nodes and starts them with empty disks, so that they form a new cluster. */
void sim_js_replace_disks(struct js_world *w);
/* sim_js_bound.c: returns the work that a running node has done since its start. */
uint64_t sim_js_bound_work(const struct js_node *n);
/* sim_js_bound.c: call them before and after each loop iteration of a node. */
void sim_js_bound_begin(struct js_node *n);
void sim_js_bound_check(struct js_node *n);
/* sim_rot.c: the bad disk damages something */
void sim_js_rot(struct js_world *w);
/* sim_js_actor.c: clients on a machine of their own */
void sim_js_work_start(struct js_world *w);
bool sim_js_work_idle(void); /* nothing published waits for its answer */
/* sim_js_publish.c: the value with that sequence; UINT64_MAX: nobody was told of it. */
uint64_t sim_js_value_at(const struct js_world *w, stream_seq seq);
/* sim_js_check.c: reads everything through each node, then w->sim stops */
void sim_js_check_start(struct js_world *w);
