#include "store/state/common/policies.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/state/common/state_types.h"
#include "store/state/config/stream_rules.h"

#define MEMBER_BYTES 9 /* Of command_policies.members. */
#define VOTE_BYTES 16

const struct policy_set *policies_in_effect(const struct state *s)
{
    return &s->policies.set;
}

/* ---- votes ---- */

uint64_t policies_vote_of(const struct state *s, node_id node)
{
    for (size_t i = 0; i < s->policies.vote_count; i++) {
        if (s->policies.votes[i].node == node) return s->policies.votes[i].digest;
    }
    return 0;
}

/* Records the node's vote and drops those of former members. Returns true if a majority of the
 * voters has that digest. */
static bool record(struct state *s, const struct command_policies *c, uint64_t digest)
{
    struct reader members = reader_of(c->members.at, c->members.bytes);
    struct policy_vote *votes = check_alloc((c->members.bytes / MEMBER_BYTES + 1) * sizeof *votes);
    size_t count = 0;
    size_t voters = 0;
    size_t agreeing = 0;
    while (reader_left(&members) >= MEMBER_BYTES) {
        node_id node = reader_u64(&members);
        bool voter = reader_u8(&members) != 0;
        uint64_t theirs = node == c->node ? digest : policies_vote_of(s, node);
        if (theirs != 0) votes[count++] = (struct policy_vote){node, theirs};
        voters += voter;
        agreeing += voter && theirs == digest;
    }
    free(s->policies.votes);
    s->policies.votes = votes;
    s->policies.vote_count = count;
    s->policies.changed = true;
    return agreeing > voters / 2;
}

bool policies_vote(struct state *s, const struct command_policies *c)
{
    struct policy_set set;
    if (policy_set_read(c->rules, &set) != 0) return false;
    bool changes = record(s, c, set.digest) && set.digest != s->policies.set.digest;
    policy_set_free(changes ? &s->policies.set : &set);
    if (changes) s->policies.set = set;
    return changes;
}

/* ---- effective configs ---- */

static const struct policy_set no_policies;

/* A restore has no limits until it is complete. */
void policies_choose(const struct stream *s,
                     const struct consumer_config *consumer,
                     struct policy_choice *out)
{
    bool exempt = s->apply->restoring || (consumer == NULL && stream_rules_no_input(&s->config));
    policy_choose(exempt ? &no_policies : &s->state->policies.set, s->account, &s->config, consumer,
                  out);
}

bool policies_lay_stream(const struct state *s, struct text account, struct stream_config *c)
{
    struct policy_choice choice;
    policy_choose(stream_rules_no_input(c) ? &no_policies : &s->policies.set, account, c, NULL,
                  &choice);
    return policy_lay_stream(&choice, c);
}

bool policies_lay_consumer(const struct stream *s, struct consumer_config *c)
{
    struct policy_choice choice;
    policies_choose(s, c, &choice);
    return policy_lay_consumer(&choice, c);
}

int64_t policies_subject_limit(const struct state *s, const struct stream_config *c)
{
    return c->sealed && state_level(s) >= LEVEL_POLICIES ? -1 : c->max_msgs_per_subject;
}

/* ---- the row ---- */

void policies_save(const struct policies *p, struct writer *w)
{
    writer_text32(w, p->set.json);
    for (size_t i = 0; i < p->vote_count; i++) {
        writer_u64(w, p->votes[i].node);
        writer_u64(w, p->votes[i].digest);
    }
}

int policies_load(struct state *s, struct text key, struct reader *r)
{
    struct policies *p = &s->policies;
    (void)key;
    if (policy_set_read(reader_text32(r), &p->set) != 0) return E_CORRUPT;
    p->votes = check_alloc((reader_left(r) / VOTE_BYTES + 1) * sizeof *p->votes);
    for (; !r->bad && reader_left(r) >= VOTE_BYTES; p->vote_count++) {
        p->votes[p->vote_count].node = reader_u64(r);
        p->votes[p->vote_count].digest = reader_u64(r);
    }
    return 0;
}

void policies_free(struct policies *p)
{
    policy_set_free(&p->set);
    free(p->votes);
}
