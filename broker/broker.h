/* broker.h - the NATS front end and the JetStream engine: start, lame duck, stop. The face of broker/.
 * Wired by cmd/node/node.c. Thread: loop. */
#pragma once

#include "broker/account/account.h"
#include "broker/core/broker_options.h"
#include "broker/core/router.h"
#include "broker/monitor/common/broker_parts.h"
#include "cluster/cluster.h"
#include "raft/group.h"
#include "store/state/state.h"

struct broker;

/* Fills in what the options leave open: server_id, and the defaults of nats-server for limits and times. Opens
 * monitoring, not the client listener. On an error *out is set all the same and wants broker_close. E_ADDRINUSE, E_NET. */
NODISCARD int broker_open(struct broker_options *o, const struct broker_parts *p, struct broker **out);
/* E_ADDRINUSE; E_CANCELED: it is a lame duck, which lets nobody in. */
NODISCARD int broker_listen(struct broker *b);
/* Judges as /readyz and /livez do, and writes a line for the operator. */
enum broker_health broker_health(struct broker *b, char *line, size_t bytes);
struct router *broker_router(struct broker *b);
/* Records the time for monitoring. */
void broker_backup_completed(struct broker *b);
/* The real ports; 0: off. */
struct broker_ports {
    int clients, http, https, websocket, leafnodes;
};
struct broker_ports broker_ports(const struct broker *b);
/* The options were changed in place: users (permissions of before still exist during the call), limits, advertising.
 * Clients that may no longer be here are closed, subscriptions that are denied now end. */
void broker_reload(struct broker *b);
void broker_lame_duck(struct broker *b, void (*done)(void *ctx), void *ctx);
void broker_close(struct broker *b, void (*done)(void *ctx), void *ctx);
/* Fills in what JetStream wants to hear from the state (engine_watcher). */
void broker_watcher(struct broker *b, struct state_watcher *w);
/* Reports whether the disks are full, so that publishes are refused, and this node's free bytes
 * above its reserve. */
void broker_disk_space(struct broker *b, bool full, uint64_t free_bytes);
/* The others go on, and this node soon can't: its clients are sent to them; or may come again. */
void broker_apart(struct broker *b, bool apart);
/* The others serve, and this node lacks much of what they have; or not any more. */
void broker_behind(struct broker *b, bool behind);
/* Disconnects all clients for good, because this node's state is wrong. */
void broker_unfit(struct broker *b);
void broker_leadership(struct broker *b, node_id leader, bool self);
/* As leader: batches on their way into the log; then, before an entry is made of them (group.h). */
void broker_gathered(struct broker *b, struct text commands, bool calm);
void broker_gathered_all(struct broker *b);
void broker_peer_up(struct broker *b);
void broker_peer_info(struct broker *b); /* a peer came, went or is found elsewhere: clients hear it */
