/* account_conns.h - an account's connection limit, which holds for the whole cluster.
 *
 * Each node reports its count for every account that has a limit, and a login is refused when the
 * sum has reached the limit. The counts travel as interest rows with a subject that is not valid,
 * so they are sent again when a link opens, are forgotten when it closes, and are ignored by older
 * releases. Nodes that admit clients at the same moment, or during a partition, can exceed the
 * limit together. Then the nodes with the highest ids close their newest connections. Thread: loop.
 */
#pragma once

#include "broker/client/listener.h"
#include "cluster/interest.h"

#define ACCOUNT_CONNS_ROW " connections" /* The subject of those rows. */

struct account_conns {
    struct listener *listener;
    node_id self;
    struct wheel_entry trim; /* Runs while some account is over its limit. */
};

void account_conns_init(struct account_conns *c, struct listener *l, node_id self);
void account_conns_close(struct account_conns *c);
/* Returns the account's connections on all nodes. */
uint64_t account_conns_total(const struct account *a);
/* Reports this node's count to the peers, if the account has a limit. i may be NULL. */
void account_conns_report(struct interest *i, const struct account *a);
/* Takes the count of a peer's row. */
void account_conns_take(struct account_conns *c, node_id peer, struct account *a, uint32_t count);
void account_conns_forget(struct account_conns *c, node_id peer);
