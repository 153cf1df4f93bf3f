/* policy_vote.h - logs the policies of this node's configuration, so that they take effect when a
 * majority has them (store/state/common/policies.h). Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void policy_vote_init(struct engine *e);
/* Takes the configuration's policies, at the start and after each reload. `rules` may be NULL, and
 * must live until the next call. A reload also repeats the vote: after a change of members, the
 * remaining ones may be a majority now. */
void policy_vote_configure(struct engine *e, const char *rules, bool reload);
/* Returns true if policy_vote_turn has something to do. */
bool policy_vote_due(const struct engine *e);
void policy_vote_turn(struct engine *e);
/* Returns the digest of the configuration's policies. */
uint64_t policy_vote_digest(const struct engine *e);
