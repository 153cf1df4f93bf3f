#include "cmd/conf/conf_policies.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/conf/conf_value.h"
#include "store/base/duration.h"
#include "store/base/json_in.h"
#include "store/base/limits.h"
#include "store/state/config/policy.h"

#define KEY_SHOWN_BYTES 100
#define STREAM_BYTES_LIKELY 10000
#define MESSAGE_BYTES_LIKELY 100

/* No rule of a profile may delete an event or a live value. */
/* clang-format off */
static const char profile_ocis[] =
    "policies: [\n"
    "  # A service that is gone leaves the registry at once.\n"
    "  { stream: \"KV_service-registry\", set { gannet.owned_keys: true } }\n"
    "  # A slow worker gets each event once, and the events of a lost one go to the others.\n"
    "  { stream: \"main-queue\", consumer: \"*\", set { gannet.extend_ack_wait: true, gannet.redeliver_on_loss: true } }\n"
    "  # Earlier versions of ocis leave a durable consumer behind at each start of the sse service.\n"
    "  { stream: \"main-queue\", consumer: \"sse-*\", durable: true, set { inactive_threshold: \"1h\" } }\n"
    "  # Each upload leaves a delete marker in the bucket of postprocessing.\n"
    "  { stream: \"KV_*\", set { gannet.delete_marker_age: \"24h\" } }\n"
    "]\n";
/* clang-format on */

const char *conf_policies_profile(const char *name)
{
    return strcmp(name, "ocis") == 0 ? profile_ocis : NULL;
}

struct rules {
    struct conf *conf;
    struct policy_rule at[POLICY_RULES_MAX];
    size_t count;
};

/* ---- settings ---- */

/* Refuses a bare number: taken as seconds, a `720` meant as hours would delete data. */
static bool check_unit(struct conf *c, const struct conf_node *n)
{
    char *unit = NULL;
    double number = strtod(n->text, &unit);
    if (unit == n->text || number == 0) return true;
    if (*unit != '\0' && n->kind != CONF_INT) return true;
    conf_value_error(c, n, "policies: %s must be a duration with a unit, such as 720h or 30s",
                     n->key);
    return false;
}

/* A size this small has probably lost its unit. Releases have accepted it, so it is no error. */
static void check_size(struct conf *c, const struct conf_node *n, int64_t bytes)
{
    int64_t least = strcmp(n->key, "max_bytes") == 0 ? STREAM_BYTES_LIKELY : MESSAGE_BYTES_LIKELY;
    if (bytes <= 0 || bytes >= least || strpbrk(n->text, "kKmMgG") != NULL) return;
    conf_value_warn(c, n, "policies: %s is only %" PRId64 " bytes; add a unit, as in %" PRId64 "MB",
                    n->key, bytes, bytes);
}

/* Returns the value as policy.c reads it, which knows no days, no bare seconds and no units of
 * size. A value that can't be converted stays as it is, and policy.c says what is wrong with it. */
static const char *value_text(struct conf *c, const struct conf_node *n, enum setting_kind kind)
{
    int64_t number = 0;
    char duration[DURATION_BYTES];
    if (n->text[0] == '\0' || kind == SETTING_SUBJECT) return n->text;
    if (n->kind == CONF_BOOL) return n->number != 0 ? "true" : "false";
    if (kind == SETTING_FLAG) return n->text;
    if (kind == SETTING_DURATION || kind == SETTING_TIMEOUT) {
        bool plain = duration_parse(text_of(n->text), &number);
        if (plain && n->text[0] == '+') return n->text;
        if ((!plain && !check_unit(c, n)) || !conf_value_ns(c, n, &number)) return NULL;
        return plain ? n->text
                     : arena_string(&c->arena, text_of(duration_format(number, duration)));
    }
    if (!(kind == SETTING_BYTES ? conf_value_size : conf_value_i64)(c, n, &number)) return NULL;
    if (kind == SETTING_BYTES) check_size(c, n, number);
    return arena_print(&c->arena, "%" PRId64, number);
}

static void read_setting(struct conf *c, const struct conf_node *n, struct policy_rule *rule)
{
    struct policy_setting setting = {.key = text_of(n->key)};
    struct setting_refusal refusal;
    const struct setting_key *k = setting_keys_find(
        rule->consumer.bytes == 0 ? SETTING_OF_STREAM : SETTING_OF_CONSUMER, setting.key);
    const char *value = "";
    if (k != NULL && !conf_value_text(c, n, &value)) return;
    if (k != NULL && (value = value_text(c, n, k->kind)) == NULL) return;
    setting.value = text_of(value);
    if (!policy_setting_read(rule, &setting, &refusal)) {
        conf_value_error(c, n, "policies: %.*s %s", KEY_SHOWN_BYTES, n->key, refusal.why);
    } else if (!json_in_is_utf8(setting.value)) {
        conf_value_error(c, n, "policies: %s is not UTF-8", n->key);
    } else if (rule->set_count < SETTING_KEYS_MAX) {
        rule->set[rule->set_count++] = setting;
    }
}

/* The `gannet.` keys may also stand in a map `metadata`, as in a client's config. */
static void read_settings(struct conf *c, const struct conf_node *set, struct policy_rule *rule)
{
    rule->set = arena_alloc(&c->arena, SETTING_KEYS_MAX * sizeof *rule->set);
    for (const struct conf_node *n = set->first; n != NULL; n = n->next) {
        if (n->kind != CONF_MAP || strcmp(n->key, "metadata") != 0) {
            read_setting(c, n, rule);
            continue;
        }
        for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
            if (text_starts(text_of(m->key), TEXT("gannet."))) {
                read_setting(c, m, rule);
            } else {
                conf_value_error(c, m, "policies: only the `gannet.` keys of metadata can be set");
            }
        }
    }
}

/* ---- rules ---- */

/* Reads a name or a pattern. `banned` has the characters that no such name contains. */
static void
read_name(struct conf *c, const struct conf_node *n, const char *banned, struct text *out)
{
    const char *text = NULL;
    if (!conf_value_text(c, n, &text)) return;
    *out = text_of(text);
    if (out->bytes == 0 || out->bytes > LIMIT_NAME_BYTES || !json_in_is_utf8(*out)) {
        conf_value_error(c, n, "policies: %s needs 1 to %d bytes of UTF-8", n->key,
                         (int)LIMIT_NAME_BYTES);
    } else if (strpbrk(text, banned) != NULL) {
        conf_value_error(c, n,
                         "policies: %s has a character that no name has; `*` is the only wildcard",
                         n->key);
    }
}

static void read_member(struct conf *c, const struct conf_node *n, struct policy_rule *rule)
{
    static const char not_in_names[] = " \t\r\n\f.>/\\";
    if (conf_text_among(n->key, "account")) {
        read_name(c, n, "\r\n", &rule->account);
    } else if (conf_text_among(n->key, "stream")) {
        read_name(c, n, not_in_names, &rule->stream);
    } else if (conf_text_among(n->key, "consumer")) {
        read_name(c, n, not_in_names, &rule->consumer);
    } else if (conf_text_among(n->key, "name")) {
        read_name(c, n, "\r\n", &rule->origin);
    } else if (conf_text_among(n->key, "durable")) {
        if (conf_value_bool(c, n, &rule->durable) && !rule->durable)
            conf_value_error(c, n, "policies: durable can only be true; leave it out to match all");
    } else if (!conf_text_among(n->key, "set")) {
        conf_value_error(c, n,
                         "policies: unknown field \"%.*s\"; a rule has account, stream, consumer, "
                         "durable, name and set",
                         KEY_SHOWN_BYTES, n->key);
    }
}

/* A pattern without a star that names no account is a mistake, unless a resolver brings more. */
static void check_account(struct conf *c, const struct conf_node *n, struct text account)
{
    bool open = c->operators.count + c->trusted_keys.count != 0;
    if (account.bytes == 0 || open || memchr(account.at, '*', account.bytes) != NULL) return;
    if (!text_equal(account, TEXT("$G")) && !conf_value_is_account(c, account.at))
        conf_value_warn(c, n, "policies: the rule has no effect: there is no account \"%s\"",
                        account.at);
}

static void read_rule(struct conf *c, const struct conf_node *n, struct policy_rule *rule)
{
    const struct conf_node *set = conf_tree_get(n, "set");
    unsigned errors = c->errors;
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        read_member(c, m, rule);
    }
    if (c->errors != errors) return;
    if (rule->account.bytes + rule->stream.bytes + rule->consumer.bytes == 0)
        conf_value_error(c, n, "policies: the rule needs an account, a stream or a consumer");
    if (rule->durable && rule->consumer.bytes == 0)
        conf_value_error(c, n, "policies: durable needs a consumer");
    check_account(c, n, rule->account);
    if (rule->account.bytes == 0) rule->account = TEXT("*");
    if (rule->stream.bytes == 0) rule->stream = TEXT("*");
    if (set != NULL && set->kind == CONF_MAP) read_settings(c, set, rule);
    if (rule->set_count == 0 && c->errors == errors)
        conf_value_error(c, n, "policies: the rule needs a block `set` with at least one key");
}

/* The rules of a profile all have its name. The others have their numbers, unless they are named.
 */
static void read_rules(struct rules *all, const struct conf_node *list, const char *profile)
{
    struct conf *c = all->conf;
    size_t number = 0;
    if (list == NULL || !conf_value_expect(c, list, CONF_ARRAY)) return;
    for (const struct conf_node *n = list->first; n != NULL; n = n->next) {
        if (all->count == POLICY_RULES_MAX) {
            conf_value_error(c, n, "policies: more than %d rules", POLICY_RULES_MAX);
            return;
        }
        struct policy_rule *rule = &all->at[all->count++];
        rule->origin = text_of(profile != NULL ? arena_print(&c->arena, "profile %s", profile)
                                               : arena_print(&c->arena, "rule %zu", ++number));
        if (conf_value_expect(c, n, CONF_MAP)) read_rule(c, n, rule);
    }
}

static void read_profile(struct rules *all, struct conf_tree *tree)
{
    struct conf *c = all->conf;
    const char *name = "";
    if (c->profile == NULL || !conf_value_text(c, c->profile, &name) || name[0] == '\0') return;
    const char *text = conf_policies_profile(name);
    if (text == NULL) {
        conf_value_error(c, c->profile, "profile: the only profile is \"ocis\"");
        return;
    }
    CHECK_EQ(conf_tree_parse(tree, name, text_of(text)), 0);
    read_rules(all, conf_tree_get(tree->root, "policies"), name);
}

/* A variable gives the list as one text, with or without its brackets. */
static const struct conf_node *list_in(struct conf *c, struct conf_tree *tree)
{
    const struct conf_node *n = c->policies;
    if (n == NULL || n->kind != CONF_STRING) return n;
    bool brackets = n->text[strspn(n->text, " \t\r\n")] == '[';
    const char *text = arena_print(&c->arena, "policies: %s%s\n%s", brackets ? "" : "[", n->text,
                                   brackets ? "" : "]");
    if (conf_tree_parse(tree, n->file, text_of(text)) != 0) {
        conf_value_error(c, n, "policies: %s", tree->error);
    } else if (tree->root->count != 1) {
        conf_value_error(c, n, "policies: expected nothing after the list");
    }
    return conf_tree_get(tree->root, "policies");
}

void conf_policies_finish(struct conf *c)
{
    struct conf_tree profile = {0};
    struct conf_tree variable = {0};
    struct rules *all = arena_alloc(&c->arena, sizeof *all);
    struct json_out j;
    all->conf = c;
    read_profile(all, &profile);
    read_rules(all, list_in(c, &variable), NULL);
    json_out_begin(&j);
    policy_rules_write(all->at, all->count, &j);
    struct text json = json_out_end(&j);
    if (json.bytes > POLICY_BYTES_MAX)
        conf_value_error(c, c->policies, "policies: the rules take more than 256 KiB");
    c->node.broker.policies = all->count == 0 ? NULL : arena_string(&c->arena, json);
    if (all->count != 0 && !c->jetstream.enabled)
        conf_value_warn(c, NULL,
                        "profile and policies have no effect on a node without JetStream; set them "
                        "on the nodes that store the streams");
    json_out_free(&j);
    conf_tree_free(&profile);
    conf_tree_free(&variable);
}
