#include "cmd/tool/policy_trial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/conf/conf_policies.h"
#include "cmd/tool/policy_text.h"

#define MARKER_AGE "gannet.delete_marker_age"

/* ---- the file ---- */

static size_t age_index(const struct policy_trial *t, int64_t age_ns)
{
    size_t i = 0;
    while (i < t->age_count && t->ages_ns[i] != age_ns) {
        i++;
    }
    return i;
}

/* An age for which there is no place is not counted; the report then gives an upper bound. */
static void add_age(struct policy_trial *t, const struct policy_setting *s)
{
    int64_t age_ns = s->parsed.number;
    bool deletes = strcmp(s->row->name, "max_age") == 0 || strcmp(s->row->name, MARKER_AGE) == 0;
    if (!deletes || age_ns == 0 || age_index(t, age_ns) < t->age_count ||
        t->age_count == ARRAY_COUNT(t->ages_ns))
        return;
    size_t used = strlen(t->ages);
    (void)snprintf(t->ages + used, sizeof t->ages - used, "%s%" PRId64 "ms", used == 0 ? "" : ",",
                   age_ns / (int64_t)NS_PER_MS);
    t->ages_ns[t->age_count++] = age_ns;
}

bool policy_trial_read(const char *file, struct policy_trial *out)
{
    struct conf *c = check_alloc(sizeof *c);
    *out = (struct policy_trial){0};
    conf_init(c);
    if (conf_read(c, file) == 0) conf_policies_finish(c);
    bool valid = c->errors == 0;
    if (valid) CHECK_EQ(policy_set_read(text_of(c->node.broker.policies), &out->set), 0);
    if (!valid) (void)fprintf(stderr, "gannet policy: %s\n", c->error);
    conf_free(c);
    free(c);
    for (size_t i = 0; i < out->set.count; i++) {
        for (size_t k = 0; k < out->set.rules[i].set_count; k++) {
            add_age(out, &out->set.rules[i].set[k]);
        }
    }
    return valid;
}

/* ---- deletions ---- */

/* What the new values would delete of one stream or consumer. */
struct loss {
    int64_t messages; /* The most that one limit deletes. */
    bool consumer, markers;
};

static int64_t figure(const json_t *asset, const char *name)
{
    return json_integer_value(json_object_get(asset, name));
}

/* Returns -1 if the node has not counted them. */
static int64_t older_than(const struct policy_trial *t, const json_t *asset, int64_t age_ns)
{
    const json_t *count = json_array_get(json_object_get(asset, "older"), age_index(t, age_ns));
    return count == NULL ? -1 : json_integer_value(count);
}

static void say_messages(const char *precision, int64_t count, const json_t *asset, struct loss *l)
{
    if (count <= 0) return;
    printf("    would delete %s%" PRId64 " of %" PRId64 " messages\n", precision, count,
           figure(asset, "messages"));
    if (count > l->messages) l->messages = count;
}

static void say_per_subject(const json_t *asset, int64_t limit, struct loss *loss)
{
    int64_t messages = figure(asset, "messages");
    int64_t subjects = figure(asset, "subjects");
    /* The most is deleted if all subjects but one have a single message. */
    int64_t most = limit < messages ? messages - (subjects - 1) - limit : 0;
    say_messages(subjects == 1 || limit == 1 ? "" : "up to ", most, asset, loss);
}

static void say_idle(const json_t *asset, struct loss *loss)
{
    if (json_is_true(json_object_get(asset, "in_use"))) return;
    printf("    would delete the consumer after that time, unless a client uses it; it has %" PRId64
           " unprocessed messages\n",
           figure(asset, "unprocessed"));
    loss->consumer = true;
}

/* Says what a limit that is lower than before deletes. */
static void say_loss(const struct policy_trial *t,
                     const json_t *asset,
                     const struct policy_setting *s,
                     struct loss *loss)
{
    const char *key = s->row->name;
    int64_t limit = s->parsed.number;
    int64_t messages = figure(asset, "messages");
    int64_t bytes = figure(asset, "bytes");
    int64_t older = older_than(t, asset, limit);
    bool counts = strcmp(key, "max_msgs") == 0;
    if ((counts || strcmp(key, "max_bytes") == 0) &&
        json_is_true(json_object_get(asset, "discards_new"))) {
        if ((counts ? messages : bytes) >= limit)
            printf("    would keep its messages and refuse new ones: the stream is full\n");
    } else if (counts) {
        say_messages("", messages - limit, asset, loss);
    } else if (strcmp(key, "max_bytes") == 0 && bytes > limit) {
        double kept = (double)messages * (double)limit / (double)bytes;
        say_messages("about ", messages - (int64_t)kept, asset, loss);
    } else if (strcmp(key, "max_age") == 0) {
        say_messages(older < 0 ? "up to " : "", older < 0 ? messages : older, asset, loss);
    } else if (strcmp(key, "max_msgs_per_subject") == 0) {
        say_per_subject(asset, limit, loss);
    } else if (strcmp(key, "inactive_threshold") == 0) {
        say_idle(asset, loss);
    } else if (strcmp(key, MARKER_AGE) == 0 && older != 0) {
        printf("    would delete the markers and history of deleted keys among %" PRId64
               " older messages\n",
               older < 0 ? messages : older);
        loss->markers = true;
    }
}

/* ---- changes ---- */

static void choose(const struct policy_set *set, const json_t *asset, struct policy_choice *out)
{
    struct text acks = policy_text_in(asset, "ack_policy");
    struct stream_config stream = {.name = policy_text_in(asset, "stream"),
                                   .sealed = json_is_true(json_object_get(asset, "exempt"))};
    stream.source_count = json_is_true(json_object_get(asset, "copies"));
    struct consumer_config consumer = {.name = policy_text_in(asset, "consumer"),
                                       .sourcing =
                                           json_is_true(json_object_get(asset, "sourcing"))};
    if (json_is_true(json_object_get(asset, "durable"))) consumer.durable_name = consumer.name;
    if (text_equal(acks, TEXT("explicit"))) consumer.ack_policy = ACK_POLICY_EXPLICIT;
    if (text_equal(acks, TEXT("all"))) consumer.ack_policy = ACK_POLICY_ALL;
    policy_choose(set, policy_text_in(asset, "account"), &stream,
                  consumer.name.bytes == 0 ? NULL : &consumer, out);
}

/* Returns a new reference to the value, in the form that /policyz has. */
static json_t *value_of(const struct policy_setting *s)
{
    if (s->row->kind == SETTING_FLAG) return json_boolean(s->parsed.number);
    if (s->row->kind != SETTING_SUBJECT) return json_integer(s->parsed.number);
    return json_stringn(s->parsed.text.bytes == 0 ? "" : s->parsed.text.at, s->parsed.text.bytes);
}

/* Returns false if nothing would change. */
static bool print_asset(const struct policy_trial *t, const json_t *asset, struct loss *loss)
{
    struct policy_choice choice;
    bool changes = false;
    choose(&t->set, asset, &choice);
    for (size_t row = 0; row < setting_keys_count; row++) {
        const struct setting_key *k = &setting_keys[row];
        const struct policy_setting *rule = choice.keys[row].setting;
        json_t *client = json_object_get(json_object_get(asset, "client"), k->name);
        const json_t *laid = json_object_get(json_object_get(asset, "policy"), k->name);
        const json_t *now = laid != NULL ? json_object_get(laid, "value") : client;
        if (client == NULL) continue;
        json_t *then = rule != NULL ? value_of(rule) : json_incref(client);
        if (!json_equal(now, then)) {
            if (!changes) policy_text_asset(asset);
            changes = true;
            printf("  %s: ", k->name);
            policy_text_value(k, now);
            printf(" -> ");
            policy_text_value(k, then);
            printf(" (");
            policy_text_print(rule != NULL ? choice.keys[row].rule->origin : TEXT("the client's"));
            printf(")\n");
            /* The client's own limit deletes too, if a rule had raised it. */
            struct policy_setting next = {.row = k, .parsed.number = json_integer_value(then)};
            int64_t was = json_integer_value(now);
            if (next.parsed.number > 0 && (was <= 0 || next.parsed.number < was))
                say_loss(t, asset, &next, loss);
        }
        json_decref(then);
    }
    return changes;
}

/* A rule that matches nothing may have a mistyped name. Those of a profile have none. */
static void say_if_unmatched(struct policy_rule *rule, const json_t *assets)
{
    const struct policy_set alone = {.rules = rule, .count = 1};
    if (text_starts(rule->origin, TEXT("profile "))) return;
    for (size_t i = 0; i < json_array_size(assets); i++) {
        struct policy_choice choice;
        choose(&alone, json_array_get(assets, i), &choice);
        if (choice.digest != 0) return;
    }
    policy_text_print(rule->origin);
    printf(" matches no %s now.\n", rule->consumer.bytes == 0 ? "stream" : "consumer");
}

void policy_trial_print(const struct policy_trial *t, const json_t *assets)
{
    size_t changed = 0;
    size_t consumers = 0;
    size_t buckets = 0;
    int64_t messages = 0;
    for (size_t i = 0; i < t->set.count; i++) {
        say_if_unmatched(&t->set.rules[i], assets);
    }
    for (size_t i = 0; i < json_array_size(assets); i++) {
        struct loss loss = {0};
        changed += print_asset(t, json_array_get(assets, i), &loss);
        messages += loss.messages;
        consumers += loss.consumer;
        buckets += loss.markers;
    }
    if (changed == 0) {
        printf("No stream or consumer would change.\n");
    } else if (messages == 0 && consumers + buckets == 0) {
        printf("\nThe change would delete nothing now.\n");
    } else {
        printf("\nIn all, the change would delete about %" PRId64
               " messages, %zu idle consumers, and the old delete markers of %zu buckets.\n",
               messages, consumers, buckets);
    }
}
