#include "broker/js/common/policy_vote.h"

#include "broker/js/common/runtime.h"
#include "raft/propose.h"
#include "store/base/logger.h"
#include "store/state/common/policies.h"

#define MEMBERS_MAX 64

struct policy_voter {
    struct proposal proposal;
    struct engine *engine;
    struct text rules; /* The configuration's policies. */
    uint64_t digest;   /* Of those. */
    uint64_t reported; /* Of the policies in effect when the log last said so. */
    uint8_t level;     /* The feature level that the configuration's policies need. */
    bool repeat, in_flight;
    bool joining; /* This node's vote does not count yet, so it votes again as a voter. */
};

void policy_vote_init(struct engine *e)
{
    e->policies = arena_alloc(&e->parts, sizeof *e->policies);
    e->policies->engine = e;
}

void policy_vote_configure(struct engine *e, const char *rules, bool reload)
{
    struct policy_voter *v = e->policies;
    struct policy_set set;
    CHECK_EQ(policy_set_read(text_of(rules), &set), 0);
    v->rules = text_of(rules);
    v->digest = set.digest;
    v->level = set.count == 0 ? LEVEL_POLICIES : set.level;
    v->repeat = reload && set.digest != policies_in_effect(e->o.state)->digest;
    policy_set_free(&set);
    engine_wake(e);
}

uint64_t policy_vote_digest(const struct engine *e)
{
    return e->policies->digest;
}

static bool is_voter(const struct engine *e)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = group_members(e->o.group, members, ARRAY_COUNT(members));
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == e->o.self) return members[i].voter;
    }
    return false;
}

/* Returns true if this node has policies that are not in effect. */
static bool wants_change(const struct engine *e)
{
    uint64_t digest = e->policies->digest;
    return digest != 0 && digest != policies_in_effect(e->o.state)->digest;
}

static bool must_vote(const struct engine *e)
{
    const struct policy_voter *v = e->policies;
    if (v->in_flight || e->leader == 0 || state_level(e->o.state) < v->level) return false;
    if (v->joining && wants_change(e) && is_voter(e)) return true;
    return v->repeat || policies_vote_of(e->o.state, e->o.self) != v->digest;
}

bool policy_vote_due(const struct engine *e)
{
    return must_vote(e) || e->policies->reported != policies_in_effect(e->o.state)->digest;
}

static void vote_done(struct proposal *p, const void *result)
{
    struct policy_voter *v = CONTAINER_OF(p, struct policy_voter, proposal);
    (void)result;
    v->in_flight = false;
    engine_drop(v->engine);
}

/* Returns false if this node is no member yet. */
static bool write_members(const struct engine *e, struct writer *w)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = group_members(e->o.group, members, ARRAY_COUNT(members));
    bool member = false;
    for (size_t i = 0; i < count; i++) {
        writer_u64(w, members[i].id);
        writer_u8(w, members[i].voter);
        member |= members[i].id == e->o.self;
    }
    return member;
}

static void vote(struct engine *e)
{
    struct policy_voter *v = e->policies;
    struct writer members = {0};
    if (write_members(e, &members)) {
        struct command_policies c = {e->o.self, writer_all(&members), v->rules};
        v->proposal = (struct proposal){.done = vote_done};
        v->in_flight = true;
        v->repeat = false;
        v->joining = !is_voter(e);
        engine_hold(e);
        entry_put_fields(propose_open(e->o.group, c.members.bytes + c.rules.bytes + 64),
                         COMMAND_POLICIES, v->level, &c);
        propose_close(e->o.group, &v->proposal);
    }
    writer_free(&members);
}

void policy_vote_turn(struct engine *e)
{
    const struct policy_set *set = policies_in_effect(e->o.state);
    if (e->policies->reported != set->digest)
        LOG(INF, "Policies in effect: %zu rule%s", set->count, set->count == 1 ? "" : "s");
    e->policies->reported = set->digest;
    /* The vote may be from before a restart. */
    if (e->leader != 0 && wants_change(e) && !is_voter(e)) e->policies->joining = true;
    if (must_vote(e)) vote(e);
}
