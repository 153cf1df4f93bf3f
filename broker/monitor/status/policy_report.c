#include "broker/monitor/status/policy_report.h"

#include "broker/js/common/policy_vote.h"
#include "broker/monitor/monitor.h"
#include "store/state/common/policies.h"

#define SUGGESTIONS_MAX 4

/* ---- streams and consumers ---- */

/* Writes the value that the setting has without any policy. */
static void write_client_value(const struct setting_key *k,
                               const struct stream *s,
                               const struct consumer *c,
                               struct json_out *j,
                               const char *member)
{
    struct stream_config stream = stream_config_own(&s->config);
    struct consumer_config consumer = {0};
    if (c != NULL) consumer = consumer_config_own(&c->config);
    void *config = c != NULL ? (void *)&consumer : (void *)&stream;
    consumer.decoded.arena = (struct arena){0}; /* The copy must not add to the original's. */
    if (setting_keys_in_metadata(k)) setting_keys_read(k->owner, config);
    setting_keys_show(k, config, j, member);
    arena_free(&consumer.decoded.arena);
}

void policy_report_asset(const struct stream *s, const struct consumer *c, struct json_out *j)
{
    struct policy_choice choice;
    policies_choose(s, c == NULL ? NULL : &c->config, &choice);
    if (choice.digest == 0) return;
    json_out_object(j, "policy");
    for (size_t row = 0; row < setting_keys_count; row++) {
        const struct setting_key *k = &setting_keys[row];
        if (choice.keys[row].rule == NULL) continue;
        json_out_object(j, k->name);
        setting_keys_show(k, c != NULL ? (const void *)&c->config : &s->config, j, "value");
        json_out_text(j, "text", choice.keys[row].setting->value);
        json_out_text(j, "origin", choice.keys[row].rule->origin);
        write_client_value(k, s, c, j, "client");
        json_out_object_end(j);
    }
    json_out_object_end(j);
}

void policy_report_client(const struct stream *s, const struct consumer *c, struct json_out *j)
{
    enum setting_owner owner = c == NULL ? SETTING_OF_STREAM : SETTING_OF_CONSUMER;
    json_out_object(j, "client");
    for (const struct setting_key *k = setting_keys; k < setting_keys + setting_keys_count; k++) {
        if (k->owner == owner) write_client_value(k, s, c, j, k->name);
    }
    json_out_object_end(j);
}

/* ---- members ---- */

/* This node may be unable to log its own policies, as below their feature level. */
static bool differs(const struct monitor *m, const struct roster_node *n)
{
    const struct state *state = m->parts->state;
    uint64_t digest = n->self ? policy_vote_digest(m->engine) : policies_vote_of(state, n->id);
    return digest != policies_in_effect(state)->digest;
}

void policy_report_rules(const struct monitor *m, const struct roster *r, struct json_out *j)
{
    if (m->engine == NULL) return;
    const struct policy_set *set = policies_in_effect(m->parts->state);
    json_out_object(j, "policies");
    policy_rules_write(set->rules, set->count, j);
    json_out_array(j, "differing_nodes");
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->members; n++) {
        if (differs(m, n)) json_out_string(j, NULL, n->name);
    }
    json_out_array_end(j);
    json_out_object_end(j);
}

void policy_report_members(struct findings *f, const struct monitor *m, const struct roster *r)
{
    if (m->engine == NULL) return;
    bool early = state_level(m->parts->state) < LEVEL_POLICIES;
    for (const struct roster_node *n = r->nodes; n < r->nodes + r->members; n++) {
        if (!n->up || !differs(m, n)) continue;
        findings_add(f, CONDITION_POLICIES_DIFFER,
                     early ? "The policies of %s wait for feature level 6."
                           : "The policies of %s are not those in effect.",
                     n->name);
    }
}

/* ---- ocis ---- */

/* An operator whose own rules cover the groups needs no profile. */
static bool has_profile(const struct stream *queue)
{
    const struct setting_key *k = setting_keys_find(SETTING_OF_CONSUMER, TEXT(METADATA_EXTEND));
    const struct consumer_config group = {.name = TEXT("postprocessing"),
                                          .durable_name = TEXT("postprocessing"),
                                          .ack_policy = ACK_POLICY_EXPLICIT};
    struct policy_choice choice;
    policies_choose(queue, &group, &choice);
    return choice.keys[k - setting_keys].rule != NULL;
}

static bool only_grows(const struct stream_config *c)
{
    return c->retention == RETENTION_LIMITS && c->max_age_ns <= 0 && c->max_bytes <= 0 &&
           c->max_msgs <= 0 && c->max_msgs_per_subject <= 0 && !c->sealed;
}

void policy_report_suggestions(const struct monitor *m, struct json_out *j)
{
    struct arena texts = {0};
    struct account *a = NULL;
    size_t count = 0;
    json_out_array(j, "suggestions");
    while (m->engine != NULL && count < SUGGESTIONS_MAX &&
           (a = monitor_js_account_next(m->o->accounts, a)) != NULL) {
        const struct stream *s =
            state_stream(m->parts->state, text_of(a->name), TEXT("main-queue"));
        if (s == NULL || stream_restoring(s)) continue;
        if (!has_profile(s)) {
            json_out_string(j, NULL,
                            arena_print(&texts,
                                        "Account %s has the event stream of ocis. `profile: ocis` "
                                        "(`GANNET_PROFILE=ocis`) prevents redelivery storms, and "
                                        "removes orphaned consumers and old delete markers.",
                                        a->name));
            count++;
        }
        if (only_grows(&s->config)) {
            json_out_string(
                j, NULL,
                arena_print(&texts,
                            "main-queue of account %s only grows. Give it a retention "
                            "with `policies` (`GANNET_POLICIES`), for example `{ stream: "
                            "main-queue, set { max_age: 720h } }`.",
                            a->name));
            count++;
        }
    }
    json_out_array_end(j);
    arena_free(&texts);
}
