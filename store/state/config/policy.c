#include "store/state/config/policy.h"

#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"

/* ---- rules as JSON ---- */

/* clang-format off */
static const struct json_in_field setting_rows[] = {
    JSON_IN(policy_setting, key, TEXT),
    JSON_IN(policy_setting, value, TEXT),
};
static const struct json_in_table setting_table = JSON_IN_TABLE(policy_setting, setting_rows);
static const struct json_in_field rule_rows[] = {
    JSON_IN(policy_rule, origin, TEXT),
    JSON_IN(policy_rule, account, TEXT),
    JSON_IN(policy_rule, stream, TEXT),
    JSON_IN(policy_rule, consumer, TEXT, .omit = true),
    JSON_IN(policy_rule, durable, BOOL, .omit = true),
    JSON_IN(policy_rule, set, OBJECTS, .count_at = offsetof(struct policy_rule, set_count), .table = &setting_table),
};
static const struct json_in_table rule_table = JSON_IN_TABLE(policy_rule, rule_rows);
static const struct json_in_field set_rows[] = {
    JSON_IN(policy_set, rules, OBJECTS, .count_at = offsetof(struct policy_set, count), .table = &rule_table),
};
static const struct json_in_table set_table = JSON_IN_TABLE(policy_set, set_rows);
/* clang-format on */

bool policy_setting_read(const struct policy_rule *rule,
                         struct policy_setting *setting,
                         struct setting_refusal *refusal)
{
    bool streams = rule->consumer.bytes == 0;
    enum setting_owner owner = streams ? SETTING_OF_STREAM : SETTING_OF_CONSUMER;
    setting->row = setting_keys_find(owner, setting->key);
    setting->parsed = (struct setting_value){0};
    if (setting->row != NULL) {
        /* A rule can switch off what a client or an earlier rule has asked for. */
        bool off = setting->value.bytes == 0 || text_equal(setting->value, TEXT("0"));
        return (off && setting_keys_in_metadata(setting->row)) ||
               setting_keys_parse(setting->row, setting->value, &setting->parsed, refusal);
    }
    if (setting_keys_find(streams ? SETTING_OF_CONSUMER : SETTING_OF_STREAM, setting->key) ==
        NULL) {
        setting_keys_unknown(owner, false, refusal);
    } else {
        (void)snprintf(refusal->why, sizeof refusal->why, "%s",
                       streams ? "is a setting of consumers; add consumer: \"*\" to the rule"
                               : "is a setting of streams; put it in a rule without `consumer`");
    }
    return false;
}

void policy_rules_write(const struct policy_rule *rules, size_t count, struct json_out *j)
{
    json_out_array(j, "rules");
    for (size_t i = 0; i < count; i++) {
        fields_encode(&rule_table, &rules[i], j, NULL, NULL);
    }
    json_out_array_end(j);
}

static bool read_settings(struct policy_set *set)
{
    struct setting_refusal refusal;
    set->level = LEVEL_POLICIES;
    for (size_t i = 0; i < set->count; i++) {
        const struct policy_rule *rule = &set->rules[i];
        for (size_t k = 0; k < rule->set_count; k++) {
            if (!policy_setting_read(rule, &rule->set[k], &refusal)) return false;
            if (rule->set[k].row->level > set->level) set->level = rule->set[k].row->level;
        }
    }
    return true;
}

int policy_set_read(struct text json, struct policy_set *out)
{
    *out = (struct policy_set){0};
    if (json.bytes == 0) return 0;
    bool sound = json.bytes <= POLICY_BYTES_MAX &&
                 json_in_decode(&out->arena, json, &set_table, out, NULL) == 0 &&
                 out->count <= POLICY_RULES_MAX && read_settings(out);
    if (!sound || out->count == 0) {
        policy_set_free(out);
        return sound ? 0 : E_MALFORMED;
    }
    out->json = arena_text(&out->arena, json);
    out->digest = XXH3_64bits(json.at, json.bytes) | 1;
    return 0;
}

void policy_set_free(struct policy_set *set)
{
    arena_free(&set->arena);
    *set = (struct policy_set){0};
}

/* ---- choosing ---- */

/* A `*` stands for any characters, also for none. */
static bool name_matches(struct text pattern, struct text name)
{
    size_t p = 0;
    size_t after_star = 0; /* The place in the pattern after its latest star; 0 before the first. */
    size_t star_end = 0;   /* The place in the name up to which that star reaches. */
    for (size_t n = 0; n < name.bytes;) {
        if (p < pattern.bytes && pattern.at[p] == '*') {
            after_star = ++p;
            star_end = n;
            if (p == pattern.bytes) return true;
        } else if (p < pattern.bytes && pattern.at[p] == name.at[n]) {
            p++;
            n++;
        } else if (after_star != 0) {
            p = after_star;
            n = ++star_end;
        } else {
            return false;
        }
    }
    while (p < pattern.bytes && pattern.at[p] == '*') {
        p++;
    }
    return p == pattern.bytes;
}

/* A sealed stream must keep its messages. A consumer that feeds a copy belongs to the server. */
static bool rule_matches(const struct policy_rule *rule,
                         struct text account,
                         const struct stream_config *stream,
                         const struct consumer_config *consumer)
{
    if ((rule->consumer.bytes != 0) != (consumer != NULL)) return false;
    if (!name_matches(rule->stream, stream->name) || !name_matches(rule->account, account))
        return false;
    if (consumer == NULL) return !stream->sealed;
    return !consumer->sourcing && (!rule->durable || consumer->durable_name.bytes != 0) &&
           name_matches(rule->consumer, consumer_config_name(consumer));
}

static bool any_matches(const struct text *filters, size_t count, struct text subject)
{
    for (size_t i = 0; i < count; i++) {
        if (subject_match(filters[i], subject)) return true;
    }
    return false;
}

/* A mirror or source would skip a message that is too large, and never copy it again.
 * A rule for all consumers also matches those that read the dead letters. A loop there would stop
 * the dead letters of all the others. */
static bool setting_fits(const struct policy_setting *setting,
                         const struct stream_config *stream,
                         const struct consumer_config *consumer)
{
    struct text subject = setting->parsed.text;
    if (consumer == NULL) {
        return stream->mirror_count + stream->source_count == 0 ||
               setting->row->at != offsetof(struct stream_config, max_msg_size);
    }
    if (!setting_keys_fits(setting->row, consumer->ack_policy)) return false;
    if (subject.bytes == 0 || !any_matches(stream->subjects, stream->subject_count, subject))
        return true;
    return consumer->filter_count != 0 &&
           !any_matches(consumer->filters, consumer->filter_count, subject);
}

void policy_choose(const struct policy_set *set,
                   struct text account,
                   const struct stream_config *stream,
                   const struct consumer_config *consumer,
                   struct policy_choice *out)
{
    *out = (struct policy_choice){0};
    for (size_t i = 0; i < set->count; i++) {
        const struct policy_rule *rule = &set->rules[i];
        if (!rule_matches(rule, account, stream, consumer)) continue;
        for (size_t k = 0; k < rule->set_count; k++) {
            if (!setting_fits(&rule->set[k], stream, consumer)) continue;
            size_t row = (size_t)(rule->set[k].row - setting_keys);
            out->keys[row].rule = rule;
            out->keys[row].setting = &rule->set[k];
        }
    }
    for (size_t row = 0; row < setting_keys_count; row++) {
        const struct policy_setting *s = out->keys[row].setting;
        if (s == NULL) continue;
        out->digest = XXH3_64bits_withSeed(s->value.at, s->value.bytes, out->digest + 2 * row) | 1;
    }
}

/* ---- laying ---- */

static void keep_own(struct config_laid *laid, const void *config, size_t at)
{
    CHECK(laid->count < ARRAY_COUNT(laid->at));
    laid->at[laid->count] = (uint16_t)at;
    memcpy(&laid->own[laid->count++], (const char *)config + at, sizeof laid->own[0]);
}

static bool lay(const struct policy_choice *choice,
                enum setting_owner owner,
                void *config,
                struct config_laid *laid)
{
    if (choice->digest == laid->digest) return false;
    config_laid_lift(laid, config);
    setting_keys_read(owner, config);
    for (size_t row = 0; row < setting_keys_count; row++) {
        const struct policy_setting *s = choice->keys[row].setting;
        if (s == NULL) continue;
        CHECK(s->row->owner == owner);
        if (!setting_keys_in_metadata(s->row)) keep_own(laid, config, s->row->at);
        setting_keys_put(s->row, s->parsed, config);
    }
    laid->digest = choice->digest;
    return true;
}

bool policy_lay_stream(const struct policy_choice *choice, struct stream_config *c)
{
    return lay(choice, SETTING_OF_STREAM, c, &c->decoded.laid);
}

bool policy_lay_consumer(const struct policy_choice *choice, struct consumer_config *c)
{
    _Static_assert(sizeof c->backoff_count == sizeof c->decoded.laid.own[0], "keep_own copies it");
    if (!lay(choice, SETTING_OF_CONSUMER, c, &c->decoded.laid)) return false;
    const struct setting_key *wait = setting_keys_find(SETTING_OF_CONSUMER, TEXT("ack_wait"));
    if (choice->keys[wait - setting_keys].rule != NULL) { /* A backoff would take its place. */
        keep_own(&c->decoded.laid, c, offsetof(struct consumer_config, backoff_count));
        c->backoff_count = 0;
    }
    return true;
}
