/* tool_doctor.c - `gannet doctor`: prints the findings (broker/monitor/status/findings.h) of a
 * running cluster or of a stopped node's store. Both sources give the JSON of /statusz. */
#include <jansson.h>
#include <stdio.h>

#include "broker/monitor/status/findings.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/doctor_remote.h"
#include "cmd/tool/doctor_store.h"
#include "cmd/tool/tool_wait.h"
#include "cmd/tool/tools.h"

#define COLUMNS 100
#define INDENT 10
#define NOTABLE_SYNC_MS 5.0
#define RENAME_WRITES 800 /* OpenCloud's id cache, for a folder of 200 files. */

/* The exit statuses of a Nagios plugin. */
enum verdict { VERDICT_OK, VERDICT_WARNING, VERDICT_CRITICAL, VERDICT_UNKNOWN };

struct doctor {
    struct tool_login login;
    const char *store, *key_file;
    bool json, list;
    struct command_line_list ignore;
    bool ignored[CONDITIONS];
};

static const char usage[] =
    "usage: gannet doctor [URL | --store DIR] [--ignore CONDITION].. [--json]\n"
    "exit status: 0 all is well, 1 warning, 2 critical, 3 could not examine\n"
    "With GANNET_WAIT=SECONDS it first waits for an answer and a quorum.\n";

/* Returns CONDITIONS if no condition has this id. */
static size_t condition_named(const char *id)
{
    size_t c = 0;
    while (c < CONDITIONS && strcmp(findings_conditions[c].id, id) != 0) {
        c++;
    }
    return c;
}

static bool read_words(struct doctor *d, int argc, char **argv)
{
    /* clang-format off */
    const struct command_line_option options[] = {
        {"URL", NULL, "any node of a running cluster: http://HOST:PORT for its monitoring or debug "
         "port, or nats://USER:PASSWORD@HOST:PORT for the system account. The default is the debug "
         "port in NATS_DEBUG_ADDR, else ports 8222 and 9234 of this machine, else the variables "
         "below. NATS_DEBUG_TOKEN is sent if it is set", .text = &d->login.url, .once = true},
        {"--store", "DIR", "store_dir of a stopped node, which holds jetstream/; it is only read",
         .text = &d->store},
        {"--key-file", "FILE", COMMAND_LINE_KEY_HELP, .text = &d->key_file},
        {"--ignore", "CONDITION", "leaves this condition out, also of the exit status",
         .list = &d->ignore},
        {"--json", NULL, "prints the findings as JSON", .on = &d->json},
        {"--list", NULL, "prints all conditions as JSON, and examines nothing", .on = &d->list},
        {"--", .login = &d->login},
    };
    /* clang-format on */
    const struct command_line line = {d->login.name, usage, options, ARRAY_COUNT(options),
                                      "http://node1:8222"};
    if (!command_line_read(&line, argc, argv)) return false;
    for (size_t i = 0; i < d->ignore.count; i++) {
        size_t c = condition_named(d->ignore.at[i]);
        if (c == CONDITIONS) {
            (void)fprintf(stderr, "gannet doctor: there is no condition \"%s\"; see --list\n",
                          d->ignore.at[i]);
            return false;
        }
        d->ignored[c] = true;
    }
    return d->login.url == NULL || d->store == NULL ||
           command_line_refuse(&line, "give a URL or --store, not both");
}

static void list_conditions(void)
{
    struct writer w = {0};
    struct json_out j;
    json_out_init(&j, &w, true);
    json_out_array(&j, NULL);
    for (size_t c = 0; c < CONDITIONS; c++) {
        const struct condition_row *row = &findings_conditions[c];
        json_out_object(&j, NULL);
        findings_write_condition(row, &j);
        if (row->alert_for != NULL) json_out_string(&j, "alert_for", row->alert_for);
        json_out_object_end(&j);
    }
    json_out_array_end(&j);
    printf("%.*s\n", (int)w.bytes, (const char *)w.base);
    writer_free(&w);
}

/* ---- printing ---- */

static const char *text_in(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

/* A line end in a name could forge a finding. plain_output.h replaces the other controls. */
static void print_safely(const char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        (void)putchar(text[i] == '\n' || text[i] == '\t' ? '?' : text[i]);
    }
}

/* Prints a label and a text that is wrapped at blanks. */
static void print_paragraph(const char *label, const char *text)
{
    size_t column = INDENT;
    printf("  %-*s", INDENT - 2, label);
    while (*text != '\0') {
        size_t bytes = strcspn(text, " ");
        if (column > INDENT && column + 1 + bytes > COLUMNS) {
            printf("\n%*s", INDENT, "");
            column = INDENT;
        } else if (column > INDENT) {
            (void)putchar(' ');
            column++;
        }
        print_safely(text, bytes);
        column += bytes;
        text += bytes + (text[bytes] == ' ');
    }
    (void)putchar('\n');
}

static void print_member(const json_t *object, const char *key, const char *after)
{
    print_safely(text_in(object, key), strlen(text_in(object, key)));
    printf("%s", after);
}

static void print_finding(const json_t *finding)
{
    const json_t *details = json_object_get(finding, "details");
    size_t shown = json_array_size(details);
    json_int_t count = json_integer_value(json_object_get(finding, "count"));
    print_member(finding, "severity", ": ");
    print_member(finding, "title", " (");
    print_member(finding, "condition", ")\n");
    for (size_t i = 0; i < shown; i++) {
        const char *detail = json_string_value(json_array_get(details, i));
        print_paragraph(i == 0 ? "Found:" : "", detail != NULL ? detail : "");
    }
    if (count > (json_int_t)shown) {
        printf("%*sAnd %lld more.\n", INDENT, "", (long long)(count - (json_int_t)shown));
    }
    print_paragraph("Cause:", text_in(finding, "cause"));
    print_paragraph("Action:", text_in(finding, "action"));
    (void)putchar('\n');
}

/* A member that is down has reported nothing, so nothing is said about the cluster then. */
static bool all_encrypted(const json_t *nodes)
{
    size_t encrypted = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (strcmp(text_in(node, "encryption"), "on") == 0) {
            encrypted++;
        } else if (strcmp(text_in(node, "role"), "none") != 0) {
            return false;
        }
    }
    return encrypted != 0;
}

/* Explains a sync time that users notice, also below the threshold of `disk_slow`. */
static void print_syncs(const json_t *nodes)
{
    char text[800];
    const char *slowest = "";
    double sync_ms = 0;
    double deferred_s = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        double ms = json_number_value(json_object_get(node, "sync_ns")) / 1e6;
        if (ms > sync_ms) {
            sync_ms = ms;
            slowest = text_in(node, "name");
        }
        deferred_s += json_number_value(json_object_get(node, "deferred_sync_ns")) / 1e9;
    }
    if (deferred_s != 0) {
        (void)snprintf(text, sizeof text,
                       "jetstream.deferred_sync is set, so acks do not wait for the disk. A power "
                       "cut loses the writes of the last %g s.",
                       deferred_s);
    } else if (sync_ms >= NOTABLE_SYNC_MS) {
        (void)snprintf(text, sizeof text,
                       "A sync takes %.0f ms, and ocis waits for one with each event and cache "
                       "entry. At that pace, renaming a folder of 200 files takes %.0f s. Move the "
                       "store of %s to an SSD%s.",
                       sync_ms, sync_ms * RENAME_WRITES / 1e3, slowest,
                       json_array_size(nodes) != 1
                           ? ""
                           : ", or set jetstream.deferred_sync (GANNET_DEFERRED_SYNC) and accept "
                             "that a power cut loses the last writes");
    } else {
        return;
    }
    print_paragraph("Disk:", text);
}

static void print_text(const json_t *status, const json_t *findings)
{
    size_t count = json_array_size(findings);
    for (size_t i = 0; i < count; i++) {
        print_finding(json_array_get(findings, i));
    }
    const json_t *suggestions = json_object_get(status, "suggestions");
    for (size_t i = 0; i < json_array_size(suggestions); i++) {
        const char *text = json_string_value(json_array_get(suggestions, i));
        print_paragraph("Hint:", text != NULL ? text : "");
        (void)putchar('\n');
    }
    if (all_encrypted(json_object_get(status, "nodes")))
        printf("All nodes are encrypted, and no unencrypted data is left.\n");
    if (count == 0) {
        printf("All is well");
    } else {
        printf("%zu finding%s", count, count == 1 ? "" : "s");
    }
    bool stopped = json_object_get(status, "scope") != NULL;
    printf("%s", stopped ? ". " : ", as seen from ");
    print_member(status, stopped ? "scope" : "server_name", ".\n");
    if (json_object_get(status, "front") != NULL)
        printf("This is a front, so its cluster was not examined. Run doctor on a node too.\n");
    print_syncs(json_object_get(status, "nodes"));
}

static void print_json(json_t *findings, enum verdict verdict)
{
    static const char *const names[] = {"ok", "warning", "critical"};
    json_t *out = json_pack("{sssO}", "status", names[verdict], "findings", findings);
    (void)json_dumpf(out, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
    (void)putchar('\n');
    json_decref(out);
}

/* Removes the ignored findings and judges the rest. A newer node may name unknown conditions. */
static enum verdict judge(const struct doctor *d, json_t *findings)
{
    enum verdict verdict = VERDICT_OK;
    for (size_t i = json_array_size(findings); i-- > 0;) {
        const json_t *finding = json_array_get(findings, i);
        size_t c = condition_named(text_in(finding, "condition"));
        if (c != CONDITIONS && d->ignored[c]) {
            (void)json_array_remove(findings, i);
        } else if (strcmp(text_in(finding, "severity"), "critical") == 0) {
            verdict = VERDICT_CRITICAL;
        } else if (verdict == VERDICT_OK) {
            verdict = VERDICT_WARNING;
        }
    }
    return verdict;
}

/* Returns a new reference; NULL if the answer is no JSON. */
static json_t *status_of(struct text answer)
{
    json_t *root = json_loadb(answer.at, answer.bytes, JSON_ALLOW_NUL, NULL);
    json_t *data = json_incref(json_object_get(root, "data")); /* A $SYS reply wraps the answer. */
    if (data == NULL) return root;
    json_decref(root);
    return data;
}

static bool cannot_serve(struct text answer)
{
    json_t *status = status_of(answer);
    const json_t *findings = json_object_get(status, "findings");
    bool found = false;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        size_t c = condition_named(text_in(json_array_get(findings, i), "condition"));
        found |= c == CONDITION_NO_QUORUM || c == CONDITION_FRONT_WAITS;
    }
    json_decref(status);
    return found;
}

/* Asks until the cluster serves or the wait ends. Returns true if the last try got an answer. */
static bool ask_cluster(struct doctor *d, struct writer *answer)
{
    const struct doctor_question question = {&d->login, "/statusz", "$SYS.REQ.SERVER.PING.STATUSZ",
                                             ""};
    const struct tool_login given = d->login;
    struct tool_wait wait;
    bool answered = false;
    if (!tool_wait_start(&wait)) return false;
    do {
        d->login = given; /* A try fills it in from the variables. */
        answer->bytes = 0;
        answered = doctor_remote_ask(&question, answer);
    } while ((!answered || cannot_serve(writer_all(answer))) && tool_wait_again(&wait));
    return answered;
}

static enum verdict report(const struct doctor *d, struct text answer)
{
    json_t *status = status_of(answer);
    json_t *findings = json_object_get(status, "findings");
    enum verdict verdict = json_is_array(findings) ? judge(d, findings) : VERDICT_UNKNOWN;
    if (verdict == VERDICT_UNKNOWN) {
        (void)fprintf(stderr,
                      "gannet doctor: the answer has no findings: the server is not Gannet, "
                      "or its version has no doctor\n");
    } else if (d->json) {
        print_json(findings, verdict);
    } else {
        print_text(status, findings);
    }
    json_decref(status);
    return verdict;
}

int tool_doctor(int argc, char **argv)
{
    static struct doctor d = {.login.name = "gannet doctor"};
    if (!read_words(&d, argc, argv)) return VERDICT_UNKNOWN;
    if (d.list) {
        list_conditions();
        return VERDICT_OK;
    }
    struct writer answer = {0};
    bool examined = d.store != NULL ? doctor_store_examine(d.store, d.key_file, &answer)
                                    : ask_cluster(&d, &answer);
    enum verdict verdict = examined ? report(&d, writer_all(&answer)) : VERDICT_UNKNOWN;
    writer_free(&answer);
    return (int)verdict;
}
