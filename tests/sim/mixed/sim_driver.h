/* sim_driver.h - runs the rounds of one workload: sends the planned operations through connections
 * of their own, audits the streams, and fails the seed if the model rejects the round. The world
 * calls these functions. Each only starts its work, which is complete when the driver is idle. */
#pragma once

#include "tests/sim/mixed/sim_plan.h"
#include "tests/sim/node/sim_js.h"

struct driver;

struct driver_counts {
    unsigned rounds, ops;
    unsigned between_orders; /* Rounds that no single order explains (sim_history.h). */
};

struct driver *sim_driver_new(struct js_world *w, unsigned workload, struct driver_counts *counts);
bool sim_driver_idle(const struct driver *d);
/* Connects each of its clients to a random node. */
void sim_driver_connect(struct driver *d);
/* Creates the streams in a random order. */
void sim_driver_create(struct driver *d);
void sim_driver_run(struct driver *d, enum plan_mode mode, unsigned rounds);
/* Makes the driver idle at once, before nodes crash during a round of PLAN_CRASH. */
void sim_driver_interrupt(struct driver *d);
/* Repeats the operations of that round that had no answer, and audits it. */
void sim_driver_resume(struct driver *d);
/* Audits a restored cluster against the latest round, during which the backup was made. */
void sim_driver_audit_restored(struct driver *d, uint64_t backup_from_ns, uint64_t backup_to_ns);
/* Returns how many acks the latest round of PLAN_IDLE_ACKS sent, and sets *work to the work that
 * their node did until it had answered them. */
uint32_t sim_driver_idle_acks(const struct driver *d, uint64_t *work);
/* Prints the operations of the latest round and fails the seed. */
_Noreturn void sim_driver_fail(const struct driver *d, const char *why);
/* Returns true if one of its streams is too full to copy, so that the leader keeps trying. */
bool sim_driver_copy_is_blocked(struct driver *d);
