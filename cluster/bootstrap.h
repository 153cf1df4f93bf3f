/* bootstrap.h - what a node has learned from its peers' views (bootstrap.c). Thread: loop. */
#pragma once

#include "cluster/cluster.h"

/* Returns true if the peer is up and has data of this node's cluster, or has not said so far. */
bool bootstrap_peer_may_have_data(struct cluster *c, const struct cluster_peer *p);
