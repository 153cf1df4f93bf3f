/* tool_policy.c - `gannet policy`: prints the policies in effect and the values that they set, what
 * the rules of a file would delete, or the rules of a profile. */
#include <stdio.h>

#include "cmd/conf/conf_policies.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/doctor_remote.h"
#include "cmd/tool/policy_text.h"
#include "cmd/tool/policy_trial.h"
#include "cmd/tool/tools.h"

struct policy_words {
    struct tool_login login;
    const char *file, *profile;
    bool json;
};

static const char usage[] =
    "usage: gannet policy [URL] [--try FILE | --json]\n"
    "       gannet policy --profile ocis\n"
    "Shows the policies in effect, and each value that they set with its rule. Changes nothing.\n";

static bool read_words(struct policy_words *w, int argc, char **argv)
{
    /* clang-format off */
    const struct command_line_option options[] = {
        {"URL", NULL, "a node with JetStream, as for `gannet doctor`: http://HOST:PORT for its "
         "monitoring or debug port, or nats://USER:PASSWORD@HOST:PORT for the system account",
         .text = &w->login.url, .once = true},
        {"--try", "FILE", "says what the `profile` and `policies` of this config file would change "
         "and delete, in place of those in effect", .text = &w->file, .once = true},
        {"--profile", "NAME", "prints the rules of a built-in profile, and asks no node",
         .text = &w->profile, .once = true},
        {"--json", NULL, "prints the policies and values as JSON", .on = &w->json},
        {"--", .login = &w->login},
    };
    /* clang-format on */
    const struct command_line line = {w->login.name, usage, options, ARRAY_COUNT(options),
                                      "http://node1:8222 --try gannet.conf"};
    if (!command_line_read(&line, argc, argv)) return false;
    return (w->file != NULL) + (w->profile != NULL) + w->json <= 1 ||
           command_line_refuse(&line, "give only one of --try, --profile and --json");
}

static void print_member(const char *before, const json_t *object, const char *key)
{
    if (json_object_get(object, key) == NULL) return;
    printf("%s", before);
    policy_text_print(policy_text_in(object, key));
}

static void print_rule(const json_t *rule)
{
    const json_t *set = json_object_get(rule, "set");
    print_member("", rule, "origin");
    print_member(": account ", rule, "account");
    print_member(", stream ", rule, "stream");
    bool durable = json_is_true(json_object_get(rule, "durable"));
    print_member(durable ? ", durable consumer " : ", consumer ", rule, "consumer");
    for (size_t i = 0; i < json_array_size(set); i++) {
        print_member("\n  ", json_array_get(set, i), "key");
        print_member(": ", json_array_get(set, i), "value");
    }
    printf("\n");
}

static void print_asset(const json_t *asset)
{
    const char *key = NULL;
    json_t *laid = NULL;
    policy_text_asset(asset);
    json_object_foreach(json_object_get(asset, "policy"), key, laid)
    {
        printf("  %s: ", key);
        policy_text_value(policy_text_key(asset, key), json_object_get(laid, "value"));
        print_member(" (", laid, "origin");
        printf("; the client's: ");
        policy_text_value(policy_text_key(asset, key), json_object_get(laid, "client"));
        printf(")\n");
    }
}

static void print_status(const json_t *status)
{
    const json_t *rules = json_object_get(json_object_get(status, "policies"), "rules");
    const json_t *nodes = json_object_get(json_object_get(status, "policies"), "differing_nodes");
    const json_t *assets = json_object_get(status, "assets");
    printf(json_array_size(rules) == 0 ? "No policies are in effect.\n" : "Rules in effect\n\n");
    for (size_t i = 0; i < json_array_size(rules); i++) {
        print_rule(json_array_get(rules, i));
    }
    if (json_array_size(assets) != 0) printf("\nEffective values\n\n");
    for (size_t i = 0; i < json_array_size(assets); i++) {
        print_asset(json_array_get(assets, i));
    }
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        printf("%sThe config of ", i == 0 ? "\n" : "");
        policy_text_print(text_of(json_string_value(json_array_get(nodes, i))));
        printf(" has other policies. They take effect when the cluster is at feature level 6 and a "
               "majority of the voters has them.\n");
    }
}

static int report(const struct policy_words *w, const struct policy_trial *t, struct text answer)
{
    json_t *root = json_loadb(answer.at, answer.bytes, JSON_ALLOW_NUL, NULL);
    const json_t *data = json_object_get(root, "data"); /* A $SYS reply wraps the answer. */
    const json_t *status = data != NULL ? data : root;
    const json_t *assets = json_object_get(status, "assets");
    bool valid = json_is_array(assets);
    if (!valid) {
        (void)fprintf(stderr, "gannet policy: the answer has no policies; ask a node that has "
                              "JetStream, and version 0.4.0 or later\n");
    } else if (w->file != NULL) {
        policy_trial_print(t, assets);
    } else if (w->json) {
        (void)json_dumpf(status, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
        (void)putchar('\n');
    } else {
        print_status(status);
    }
    json_decref(root);
    return valid ? 0 : EXIT_USAGE;
}

static int print_profile(const char *name)
{
    const char *text = conf_policies_profile(name);
    if (text == NULL) {
        (void)fprintf(stderr, "gannet policy: the only profile is \"ocis\"\n");
        return EXIT_USAGE;
    }
    printf("%s", text);
    return 0;
}

int tool_policy(int argc, char **argv)
{
    static struct policy_words w = {.login.name = "gannet policy"};
    struct policy_trial trial = {0};
    struct writer answer = {0};
    char path[sizeof trial.ages + 64];
    char body[sizeof trial.ages + 64];
    if (!read_words(&w, argc, argv)) return EXIT_USAGE;
    if (w.profile != NULL) return print_profile(w.profile);
    if (w.file != NULL && !policy_trial_read(w.file, &trial)) return EXIT_USAGE;
    const char *all = w.file != NULL ? "true" : "false";
    (void)snprintf(path, sizeof path, "/policyz?all=%s&ages=%s", all, trial.ages);
    (void)snprintf(body, sizeof body, "{\"all\":%s,\"ages\":\"%s\"}", all, trial.ages);
    const struct doctor_question question = {&w.login, path, "$SYS.REQ.SERVER.PING.POLICYZ", body};
    bool asked = doctor_remote_ask(&question, &answer);
    int status = asked ? report(&w, &trial, writer_all(&answer)) : EXIT_USAGE;
    writer_free(&answer);
    policy_set_free(&trial.set);
    return status;
}
