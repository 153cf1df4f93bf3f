/* advisory_cluster.h - advisories about leaders, quorum and servers.
 *
 * nats-server has a Raft group for each stream and consumer. Gannet has one for all, so a new
 * leader or a lost quorum is reported for every stream and every replicated consumer. Thread: loop.
 */
#pragma once

#include "broker/js/common/js.h"

/* Reports that this node has become the leader of the cluster and of its streams. Each consumer
 * follows in its own turn, through advisory_cluster_consumer. */
void advisory_cluster_elected(struct engine *e);
/* Reports this node as the leader of one stream or consumer. */
void advisory_cluster_stream(struct js_stream *js);
void advisory_cluster_consumer(struct js_consumer *jc);
/* Runs every second: reports a lost quorum, a full disk and dropped API requests. */
void advisory_cluster_tick(struct engine *e);
void advisory_cluster_removed(struct engine *e, const char *server_name);
/* Counts an API request that was dropped because too many wait. */
void advisory_cluster_dropped(struct engine *e);
void advisory_cluster_init(struct engine *e);
