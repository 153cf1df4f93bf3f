/* sim_front.h - scenario `front`: a cluster under faults, and clients that reach it only through
 * two fronts and never repeat a request. */
#pragma once

#include "tests/sim/node/sim_js.h"

#define FRONT_COUNT 2
#define FRONT_MACHINE 6 /* Of the first front. */

void sim_front_run(struct sim *s, unsigned nodes);

/* ---- sim_front_clients.c ---- */

/* Call it as a turn of the clients' machine, with the struct js_world. */
void sim_front_clients_start(void *ctx);
/* Returns whether the streams exist and the clients have begun. */
bool sim_front_clients_ready(void);
/* Returns a description of a client that still waits for something; NULL if none does. */
const char *sim_front_clients_waiting(void);

/* ---- sim_front_channels.c ---- */

/* As sim_front_clients_start, once the streams exist. */
void sim_front_channels_start(void *ctx);

/* ---- sim_front_owners.c ---- */

/* The same. */
void sim_front_owners_start(void *ctx);
const char *sim_front_owners_waiting(void);

/* ---- sim_front_workers.c ---- */

/* The same. */
void sim_front_workers_start(void *ctx);
/* Call it once the other clients have everything. The first call starts the workers' probes. */
const char *sim_front_workers_waiting(void);
