/* policies.h - the policies that are in effect (config/policy.h), and the members' votes on them.
 *
 * Each member logs the policies of its configuration when they differ from those that it logged
 * last. They take effect with the command after which a majority of the voters has the same ones.
 * So neither an election nor a change of members alters the policies, and a node with an old or
 * mistaken configuration deletes nothing. Thread: loop. */
#pragma once

#include "store/state/config/policy.h"
#include "store/state/state.h"

struct policy_vote {
    node_id node;
    uint64_t digest;
};
struct policies {
    struct policy_set set;
    struct policy_vote *votes; /* Of the members that have policies. */
    size_t vote_count;
    bool changed; /* Since the last flush. */
};

const struct policy_set *policies_in_effect(const struct state *s);
/* Returns the digest of the policies that the node has logged last; 0 for none. */
uint64_t policies_vote_of(const struct state *s, node_id node);
/* Records a vote. Returns true if other policies are in effect now; the caller then lays them over
 * all configs. */
bool policies_vote(struct state *s, const struct command_policies *c);

/* Finds the settings for a consumer of the stream, or for the stream if `consumer` is NULL. */
void policies_choose(const struct stream *s,
                     const struct consumer_config *consumer,
                     struct policy_choice *out);
/* Each lays the policies over a config, and returns true if its values have changed. */
bool policies_lay_stream(const struct state *s, struct text account, struct stream_config *c);
bool policies_lay_consumer(const struct stream *s, struct consumer_config *c);
/* Returns the limit per subject that removes messages; 0 or less for none. A sealed stream has
 * none, because a policy may have let it keep more than the client's limit. */
int64_t policies_subject_limit(const struct state *s, const struct stream_config *c);

/* The row: text32 rules, then for each vote u64 node, u64 digest. Errors: E_CORRUPT. */
void policies_save(const struct policies *p, struct writer *w);
NODISCARD int policies_load(struct state *s, struct text key, struct reader *r);
void policies_free(struct policies *p);
