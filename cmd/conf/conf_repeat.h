/* conf_repeat.h - keys that a map gives more than once, and keys whose value is null.
 *
 * As in nats-server, the last value of a key replaces the earlier ones whole: blocks are not
 * merged. Unlike there, a replacement is reported, and it is refused if it would drop a protection,
 * the routes or the store's folder. */
#pragma once

#include "cmd/conf/conf_tree.h"

/* Leaves one member per key in a map that is complete, and none whose value is null.
 * E_MALFORMED with t->error. */
NODISCARD int conf_repeat_settle(struct conf_tree *t, struct conf_node *map);
/* Tells whether null may stand for "not given" at this key of the top level, jetstream or cluster.
 * It may not where a value that a template failed to fill in would open the server. */
bool conf_repeat_may_be_null(const char *key);
