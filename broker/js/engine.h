/* engine.h - the JetStream engine: API, publishes, deliveries, acks, on top of the replicated
 * state.
 *
 * It subscribes inside the router like a client: $JS.API.> and $JS.ACK.> in each JetStream account,
 * and every stream's subjects; so no-responders, permissions and routing need no special case. Any
 * node answers any request from its own state (after ReadIndex) and proposes what changes it. The
 * leader alone decides deliveries of replicated consumers (design 6). Thread: loop. */
#pragma once

#include "broker/core/engine_options.h"

struct engine;

struct engine *engine_new(const struct engine_options *o);
void engine_free(struct engine *e);
/* Fills in what the engine wants to hear from the state (all but batch and result, which go to
 * propose_*), from engine_start until engine_free. */
void engine_watcher(struct engine *e, struct state_watcher *w);
/* After the state was loaded: subscriptions for every stream that is there. */
void engine_start(struct engine *e);
void engine_leadership(struct engine *e, node_id leader, bool self);
/* It may be the leader, which forgot this node's clients when the link went. */
void engine_peer_up(struct engine *e);
/* The link to a peer was lost: its clients may come here for their answers. */
void engine_peer_lost(struct engine *e, node_id peer);
/* After a reload: accounts may be new, and have other limits. */
void engine_accounts_again(struct engine *e, bool all); /* Without `all`: see claims_replaced. */
/* This node will stop: tells clients whose pull requests end with it, since no other node has their
 * consumer. Before connections are closed. */
void engine_stopping(struct engine *e);
