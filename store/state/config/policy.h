/* policy.h - the operator's rules, and how they are laid over the configs that clients gave.
 *
 * A stream's or consumer's config holds the effective values, which all code obeys. The values that
 * a policy has replaced are kept beside them (struct config_laid), and stream_config_own and
 * consumer_config_own put them back. Only those own values are stored, compared and shown to
 * clients, so a client sees no difference, and without the policy its values hold again.
 *
 * The rules travel and are stored as JSON, with values as an operator writes them:
 *
 *   {"rules":[{"origin":"rule 1","account":"*","stream":"main-*","consumer":"sse-*","durable":true,
 *              "set":[{"key":"inactive_threshold","value":"1h"}]}]}
 *
 * Thread: any. */
#pragma once

#include "store/state/config/setting_keys.h"

#define POLICY_RULES_MAX 256
#define POLICY_BYTES_MAX KIB(256)

struct policy_setting {
    struct text key, value;
    const struct setting_key *row; /* policy_setting_read derives this and the next. */
    struct setting_value parsed;
};
struct policy_rule {
    struct text origin;                    /* The rule's name in reports. */
    struct text account, stream, consumer; /* Patterns; a rule for streams has no consumer. */
    bool durable;                          /* It matches only durable consumers. */
    struct policy_setting *set;
    size_t set_count;
};
/* A zeroed struct is a set without rules. */
struct policy_set {
    struct policy_rule *rules;
    size_t count;
    struct text json;
    uint64_t digest; /* Equal for equal rules, and 0 only for none. */
    uint8_t level;   /* The feature level that the rules need. */
    struct arena arena;
};

/* Checks one setting of a rule, and fills in the rest of it. */
bool policy_setting_read(const struct policy_rule *rule,
                         struct policy_setting *setting,
                         struct setting_refusal *refusal);
/* Writes the member "rules". */
void policy_rules_write(const struct policy_rule *rules, size_t count, struct json_out *j);
/* An empty text has no rules. Errors: E_MALFORMED; the set is then empty. */
NODISCARD int policy_set_read(struct text json, struct policy_set *out);
void policy_set_free(struct policy_set *set);

/* The settings that apply to one stream or consumer, by their rows in setting_keys. Of two rules
 * that set the same key, the later one wins. It points into the set. */
struct policy_choice {
    struct {
        const struct policy_rule *rule; /* NULL if no rule sets the key. */
        const struct policy_setting *setting;
    } keys[SETTING_KEYS_MAX];
    uint64_t digest; /* Equal for equal values, and 0 only for none. */
};
/* Chooses for the consumer, or for the stream if consumer is NULL. */
void policy_choose(const struct policy_set *set,
                   struct text account,
                   const struct stream_config *stream,
                   const struct consumer_config *consumer,
                   struct policy_choice *out);
/* Each replaces the choice that the config had. It returns false if the values are the same. */
bool policy_lay_stream(const struct policy_choice *choice, struct stream_config *c);
bool policy_lay_consumer(const struct policy_choice *choice, struct consumer_config *c);
