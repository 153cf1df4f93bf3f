/* commands.c - see commands.h. A new subcommand is one row of command_rows. */
#include "cmd/commands.h"

#include <stdio.h>
#include <string.h>

#include "cmd/common/systemd.h"
#include "cmd/common/version.h"
#include "cmd/conf/conf_keys.h"
#include "cmd/flags.h"
#include "cmd/ocis/ocis.h"
#include "cmd/program.h"
#include "cmd/settings.h"
#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/import/tool_import.h"
#include "cmd/tool/plain_output.h"
#include "cmd/tool/tool_signal.h"
#include "cmd/tool/tools.h"
#include "store/base/levels.h"
#include "store/base/text.h"

static int refuse(const struct flags *f, const char *why)
{
    fprintf(stderr, "%s: %s\n", f->program, why);
    return EXIT_USAGE;
}

/* Runs the server, or with -t only checks its settings. */
static int serve(const struct flags *f, struct ocis *ocis)
{
    if (f->watch_config && (f->config == NULL || ocis != NULL))
        return refuse(f, "--watch_config needs -c, and does not apply to `server`");
    return f->action == FLAGS_TEST ? settings_test(f, ocis) : program_run(f, ocis);
}

static int ask_health(const struct flags *f, struct ocis *ocis)
{
    return ocis_health(ocis) == 0 ? 0 : refuse(f, ocis->error);
}

static int with_ocis(const struct flags *f, int (*then)(const struct flags *f, struct ocis *ocis))
{
    static struct ocis ocis;
    if (ocis_settings_read(&ocis) == 0) return then(f, &ocis);
    (void)refuse(f, ocis.error);
    return then == serve ? systemd_bad_config(ocis.error) : EXIT_USAGE;
}

/* Answers a word after `server` or `health`, whose settings come from the environment. */
static int take_no_options(const struct flags *f, const char *usage)
{
    const char *word = f->command_argv[f->command_argc - 1];
    if (text_same_string(word, "-h") || text_same_string(word, "--help")) {
        printf("usage: %s %s   (settings: environment variables, see deploy/docs/ocis.md)\n",
               f->program, usage);
        return 0;
    }
    fprintf(stderr, "%s: %s takes no options: \"%s\"\n", f->program, f->command,
            f->command_argv[1]);
    return EXIT_USAGE;
}

static int run_server(const struct flags *f)
{
    const char *word = f->command_argc == 2 ? f->command_argv[1] : NULL;
    if (text_same_string(word, "-t")) return with_ocis(f, settings_test);
    if (text_same_string(word, "config")) return with_ocis(f, settings_show);
    return f->command_argc == 1 ? with_ocis(f, serve) : take_no_options(f, "server [-t]");
}

static int run_health(const struct flags *f)
{
    return f->command_argc == 1 ? with_ocis(f, ask_health) : take_no_options(f, "health");
}

static int run_config(const struct flags *before)
{
    struct flags f = *before;
    int rc = flags_parse_rest(&f);
    bool server = text_same_string(f.command, "server");
    if (rc == 0 && server) rc = flags_parse_rest(&f);
    if (rc != 0) return refuse(&f, f.error);
    if (f.action == FLAGS_HELP) {
        printf("usage: %s config [options]   Show the settings that these options give\n"
               "       %s config server      Show those of `server`\n"
               "Each line has a value and its origin; secrets are hidden. Nothing is started.\n",
               f.program, f.program);
        return 0;
    }
    if (f.command != NULL || (f.action != FLAGS_RUN && f.action != FLAGS_TEST))
        return refuse(&f, "config takes the options of a start, or the word `server`");
    if (server || settings_seem_meant_for_ocis(&f)) return with_ocis(&f, settings_show);
    return settings_show(&f, NULL);
}

/* Prints the line of -v, which depends on the name that the program was called by. */
static int show_version(const struct flags *f)
{
    if (strcmp(f->program, "gannet") == 0) {
        printf("gannet: v%s, as nats-server v%s\n", VERSION_GANNET, VERSION_NATS);
    } else {
        printf("nats-server: v%s\n", VERSION_NATS);
    }
    return 0;
}

static int run_version(const struct flags *f)
{
    (void)show_version(f);
    printf("version: %s\ncommit: %s\nfeature level: %d\n", VERSION_GANNET, version_commit(),
           LEVEL_NEWEST);
    return 0;
}

/* A row has one of the two functions; each returns the exit status. */
static const struct command {
    const char *name;
    int (*tool)(int argc, char **argv); /* gets the words after the name, and has its own --help */
    int (*run)(const struct flags *f);  /* gets the whole command line */
    const char *summary;
} command_rows[] = {
    /* clang-format off */
    {"server",  NULL,         run_server,  "Run in place of the nats service of ocis or OpenCloud, with its settings"},
    {"health",  NULL,         run_health,  "Exit with status 0 if that service accepts clients"},
    {"config",  NULL,         run_config,  "Show the effective settings and the origin of each"},
    {"doctor",  tool_doctor,  NULL,        "Say what is wrong with a running cluster or a stopped node, and what to do"},
    {"policy",  tool_policy,  NULL,        "Show the policies in effect and their values, or what those of a file would delete"},
    {"backup",  tool_backup,  NULL,        "Copy all accounts of a running cluster into a folder; verify or list such copies"},
    {"restore", tool_restore, NULL,        "Restore such a backup into an empty cluster"},
    {"import",  tool_import,  NULL,        "Take over streams and consumers of a running nats-server"},
    {"salvage", tool_salvage, NULL,        "Save what is left of a corrupt store that has no other copy"},
    {"redrive", tool_redrive, NULL,        "Send dead letters back to the streams that they came from"},
    {"resume",  tool_resume,  NULL,        "Resume the work of a stream that was suspended after crashes"},
    {"failover", tool_failover, NULL,      "Make the remote node the cluster, after the loss of the main site"},
    {"raise-level", tool_level, NULL,      "End the trial of a new version: raise the feature level that max_feature_level holds"},
    {"version", NULL,         run_version, "Show the version and the commit"},
    /* clang-format on */
};

static int show_help(const struct flags *f)
{
    printf("\nUsage: %s [options]\n       %s COMMAND\n", f->program, f->program);
    printf("\nCommands (`%s help COMMAND` tells more):\n", f->program);
    for (const struct command *c = command_rows; c < ARRAY_END(command_rows); c++)
        printf("    %-12s %s\n", c->name, c->summary);
    flags_usage(stdout);
    printf("\n");
    return 0;
}

static int send_signal(const struct flags *f)
{
    char error[1024];
    return tool_signal_send(f->signal, error, sizeof error) == 0 ? 0 : refuse(f, error);
}

static int run_command(const struct flags *f)
{
    struct text meant = {0};
    for (const struct command *c = command_rows; c < ARRAY_END(command_rows); c++) {
        conf_keys_suggest(text_of(f->command), text_of(c->name), &meant);
        if (strcmp(c->name, f->command) != 0) continue;
        if (c->tool == NULL) return c->run(f);
        if (f->action == FLAGS_TEST) return refuse(f, "-t checks settings and runs no command");
        plain_output_start();
        return c->tool(f->command_argc - 1, f->command_argv + 1);
    }
    fprintf(stderr, "%s: unrecognized command: \"%s\"\n", f->program, f->command);
    if (meant.bytes != 0) fprintf(stderr, "Did you mean %s?\n", meant.at);
    return EXIT_USAGE;
}

int commands_main(int argc, char **argv)
{
    static struct flags f;
    static char help[] = "--help";
    if (argc == 3 && strcmp(argv[1], "help") == 0) {
        argv[1] = argv[2];
        argv[2] = help;
    }
    if (flags_parse(argc, argv, &f) != 0) {
        fprintf(stderr, "%s: %s\n%s --help lists the options\n", f.program, f.error, argv[0]);
        return EXIT_USAGE;
    }
    switch (f.action) {
    case FLAGS_HELP:
        return show_help(&f);
    case FLAGS_HELP_TLS:
        flags_usage_tls(stdout, f.program);
        return 0;
    case FLAGS_VERSION:
        return show_version(&f);
    case FLAGS_SIGNAL:
        return send_signal(&f);
    case FLAGS_RUN:
    case FLAGS_TEST:
        break;
    }
    return f.command != NULL ? run_command(&f) : serve(&f, NULL);
}
