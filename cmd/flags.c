/* flags.c - see flags.h. */
#include "cmd/flags.h"

#include <string.h>

#include "cmd/conf/conf.h"
#include "store/base/err.h"

#define HELP_COLUMN 42

enum flag_kind {
    FLAG_KEY,    /* sets keys of the config */
    FLAG_ACTION, /* sets f->action */
    FLAG_CONFIG, /* -c */
    FLAG_SIGNAL, /* -sl */
    FLAG_TLS,    /* --tls */
    FLAG_WATCH,  /* --watch_config */
};

struct flag {
    const char *group; /* a heading before it; NULL: none */
    const char *names; /* "p port" */
    enum flag_kind kind;
    const char *paths; /* of the config, separated by commas */
    enum flags_action action;
    const char *value, *help; /* Without a value, a flag is true or what follows '='. */
};

/* clang-format off */
static const struct flag flag_rows[] = {
    /* group              names                      kind         config                              action          value     help */
    {"Server Options",    "a addr net",              FLAG_KEY,    "host",                             FLAGS_RUN,      "<host>",  "Bind to host address (default: 0.0.0.0)"},
    {NULL,                "p port",                  FLAG_KEY,    "port",                             FLAGS_RUN,      "<port>",  "Use port for clients (default: 4222, -1: any free one)"},
    {NULL,                "n name server_name",      FLAG_KEY,    "server_name",                      FLAGS_RUN,      "<name>",  "Server name (default: made up)"},
    {NULL,                "P pid",                   FLAG_KEY,    "pid_file",                         FLAGS_RUN,      "<file>",  "File to store the process id in"},
    {NULL,                "m http_port",             FLAG_KEY,    "http_port",                        FLAGS_RUN,      "<port>",  "Use port for HTTP monitoring"},
    {NULL,                "ms https_port",           FLAG_KEY,    "https_port",                       FLAGS_RUN,      "<port>",  "Use port for HTTPS monitoring"},
    {NULL,                "c config",                FLAG_CONFIG, NULL,                               FLAGS_RUN,      "<file>",  "Configuration file"},
    {NULL,                "watch_config",            FLAG_WATCH,  NULL,                               FLAGS_RUN,      NULL,      "Reload when the configuration file or a file that it includes changes"},
    {NULL,                "t",                       FLAG_ACTION, NULL,                               FLAGS_TEST,     NULL,      "Test the configuration and exit"},
    {NULL,                "sl signal",               FLAG_SIGNAL, NULL,                               FLAGS_SIGNAL,   "<signal>[=<pid>]", "Send a signal to a running server: ldm, stop, quit, term, reopen, reload"},
    {NULL,                "client_advertise",        FLAG_KEY,    "client_advertise",                 FLAGS_RUN,      "<host:port>", "Address that clients are told"},
    {NULL,                "ports_file_dir",          FLAG_KEY,    "ports_file_dir",                   FLAGS_RUN,      "<dir>",   "Folder for a file that lists the ports in use"},
    {"Logging Options",   "l log",                   FLAG_KEY,    "log_file",                         FLAGS_RUN,      "<file>",  "File to write the log to"},
    {NULL,                "T logtime",               FLAG_KEY,    "logtime",                          FLAGS_RUN,      NULL,      "Timestamp log entries (default: true)"},
    {NULL,                "logtime_utc",             FLAG_KEY,    "logtime_utc",                      FLAGS_RUN,      NULL,      "Timestamps in UTC instead of local time"},
    {NULL,                "s syslog",                FLAG_KEY,    "syslog",                           FLAGS_RUN,      NULL,      "Accepted; lines go to stderr or the log file"},
    {NULL,                "r remote_syslog",         FLAG_KEY,    "remote_syslog",                    FLAGS_RUN,      "<addr>",  "Accepted; lines go to stderr or the log file"},
    {NULL,                "D debug",                 FLAG_KEY,    "debug",                            FLAGS_RUN,      NULL,      "Enable debugging output"},
    {NULL,                "V trace",                 FLAG_KEY,    "trace",                            FLAGS_RUN,      NULL,      "Trace the raw protocol"},
    {NULL,                "VV",                      FLAG_KEY,    "trace,trace_verbose",              FLAGS_RUN,      NULL,      "Verbose trace"},
    {NULL,                "DV",                      FLAG_KEY,    "debug,trace",                      FLAGS_RUN,      NULL,      "Debug and trace"},
    {NULL,                "DVV",                     FLAG_KEY,    "debug,trace,trace_verbose",        FLAGS_RUN,      NULL,      "Debug and verbose trace"},
    {NULL,                "log_size_limit",          FLAG_KEY,    "logfile_size_limit",               FLAGS_RUN,      "<bytes>", "Rotate the log file beyond (default: never)"},
    {NULL,                "max_traced_msg_len",      FLAG_KEY,    "max_traced_msg_len",               FLAGS_RUN,      "<n>",     "Accepted; payloads are never written to the log"},
    {"JetStream Options", "js jetstream",            FLAG_KEY,    "jetstream.enabled",                FLAGS_RUN,      NULL,      "Enable JetStream"},
    {NULL,                "sd store_dir",            FLAG_KEY,    "jetstream.store_dir",              FLAGS_RUN,      "<dir>",   "Folder for its data, below <dir>/jetstream"},
    {NULL,                "safe",                    FLAG_KEY,    "jetstream.safe_mode",              FLAGS_RUN,      NULL,      "Start without deliveries, copies, schedules and expiry"},
    {NULL,                "store_key_file",          FLAG_KEY,    "jetstream.key_file",               FLAGS_RUN,      "<file>",  "Encrypt its data with the key in this file"},
    {NULL,                "store_prev_key_file",     FLAG_KEY,    "jetstream.prev_key_file",          FLAGS_RUN,      "<file>",  "The key before a change"},
    {"Authorization Options", "user",                FLAG_KEY,    "authorization.user",               FLAGS_RUN,      "<user>",  "User required for connections"},
    {NULL,                "pass",                    FLAG_KEY,    "authorization.password",           FLAGS_RUN,      "<password>", "Password required for connections, plain or bcrypt"},
    {NULL,                "auth",                    FLAG_KEY,    "authorization.token",              FLAGS_RUN,      "<token>", "Token required for connections"},
    {"TLS Options",       "tls",                     FLAG_TLS,    NULL,                               FLAGS_RUN,      NULL,      "Enable TLS, do not verify clients"},
    {NULL,                "tlscert",                 FLAG_KEY,    "tls.cert_file",                    FLAGS_RUN,      "<file>",  "Server certificate"},
    {NULL,                "tlskey",                  FLAG_KEY,    "tls.key_file",                     FLAGS_RUN,      "<file>",  "Private key of the certificate"},
    {NULL,                "tlsverify",               FLAG_KEY,    "tls.verify",                       FLAGS_RUN,      NULL,      "Enable TLS, verify client certificates"},
    {NULL,                "tlscacert",               FLAG_KEY,    "tls.ca_file",                      FLAGS_RUN,      "<file>",  "Certificate authority for client certificates"},
    {"Cluster Options",   "routes",                  FLAG_KEY,    "cluster.routes",                   FLAGS_RUN,      "<url, url>", "Nodes to connect to"},
    {NULL,                "cluster cluster_listen",  FLAG_KEY,    "cluster.listen",                   FLAGS_RUN,      "<url>",   "Where to listen for the other nodes"},
    {NULL,                "cluster_name",            FLAG_KEY,    "cluster.name",                     FLAGS_RUN,      "<name>",  "Cluster name"},
    {NULL,                "no_advertise",            FLAG_KEY,    "cluster.no_advertise",             FLAGS_RUN,      NULL,      "Do not tell clients about other nodes"},
    {NULL,                "cluster_advertise",       FLAG_KEY,    "cluster.advertise",                FLAGS_RUN,      "<host:port>", "Address that other nodes are told"},
    {NULL,                "connect_retries",         FLAG_KEY,    "cluster.connect_retries",          FLAGS_RUN,      "<n>",     "Connection attempts to a route"},
    {"Profiling Options", "profile",                 FLAG_KEY,    "prof_port",                        FLAGS_RUN,      "<port>",  "Accepted; there is no profiling port"},
    {"Common Options",    "h help",                  FLAG_ACTION, NULL,                               FLAGS_HELP,     NULL,      "Show this text"},
    {NULL,                "v version",               FLAG_ACTION, NULL,                               FLAGS_VERSION,  NULL,      "Show the version"},
    {NULL,                "help_tls",                FLAG_ACTION, NULL,                               FLAGS_HELP_TLS, NULL,      "TLS help"},
};
/* clang-format on */

static int fail(struct flags *f, const char *text, const char *name, size_t bytes)
{
    snprintf(f->error, sizeof f->error, "%s: -%.*s", text, (int)bytes, name);
    return E_INVAL;
}

static int take(struct flags *f, const struct flag *flag, const char *value, const char *origin)
{
    bool on = value == NULL || text_has_word(TEXT("1 t T TRUE true True"), text_of(value));
    if (flag->value == NULL && !on &&
        !text_has_word(TEXT("0 f F FALSE false False"), text_of(value))) {
        snprintf(f->error, sizeof f->error, "invalid boolean value \"%s\" for %s", value, origin);
        return E_INVAL;
    }
    if (flag->value == NULL) value = on ? "true" : "false";
    switch (flag->kind) {
    case FLAG_KEY:
        if (f->setting_count == FLAGS_SETTINGS_MAX) {
            snprintf(f->error, sizeof f->error, "too many flags");
            return E_INVAL;
        }
        f->settings[f->setting_count++] =
            (struct flags_setting){.path = flag->paths, .value = value, .origin = origin};
        break;
    case FLAG_ACTION:
        if (on) f->action = flag->action;
        break;
    case FLAG_CONFIG:
        f->config = value;
        break;
    case FLAG_SIGNAL:
        f->signal = value;
        f->action = FLAGS_SIGNAL;
        break;
    case FLAG_WATCH:
        f->watch_config = on;
        break;
    case FLAG_TLS:
        f->tls = on;
        break;
    }
    return 0;
}

/* One argument that begins with a dash; *at moves on when it takes the next as its value. */
static int parse_flag(struct flags *f, int argc, char **argv, int *at)
{
    const char *origin = argv[*at];
    const char *name = origin + (origin[1] == '-' ? 2 : 1);
    size_t bytes = strcspn(name, "=");
    const char *value = name[bytes] == '=' ? name + bytes + 1 : NULL;
    const struct flag *flag = flag_rows;
    while (flag < ARRAY_END(flag_rows) &&
           !text_has_word(text_of(flag->names), (struct text){name, bytes}))
        flag++;
    if (flag == ARRAY_END(flag_rows)) return fail(f, "flag provided but not defined", name, bytes);
    if (flag->value != NULL && value == NULL) {
        if (*at + 1 >= argc) return fail(f, "flag needs an argument", name, bytes);
        value = argv[++*at];
    }
    return take(f, flag, value, origin);
}

/* Parses from argv[1] up to the first word that is no flag. */
static int parse_words(struct flags *f, int argc, char **argv)
{
    f->command = NULL;
    for (int at = 1; at < argc; at++) {
        const char *word = argv[at];
        if (word[0] == '-' && word[1] != 0 && strcmp(word, "--") != 0) {
            int rc = parse_flag(f, argc, argv, &at);
            if (rc != 0) return rc;
        } else if (strcmp(word, "help") == 0) {
            f->action = FLAGS_HELP;
        } else {
            /* The rest is the subcommand's. */
            f->command = word;
            f->command_argc = argc - at;
            f->command_argv = argv + at;
            return 0;
        }
    }
    return 0;
}

int flags_parse(int argc, char **argv, struct flags *f)
{
    const char *slash = strrchr(argv[0], '/');
    *f = (struct flags){
        .program = slash == NULL ? argv[0] : slash + 1, .argv = argv, .action = FLAGS_RUN};
    return parse_words(f, argc, argv);
}

int flags_parse_rest(struct flags *f)
{
    return parse_words(f, f->command_argc, f->command_argv);
}

int flags_apply(const struct flags *f, struct conf *c)
{
    for (size_t i = 0; i < f->setting_count; i++) {
        const struct flags_setting *s = &f->settings[i];
        for (struct text rest = text_of(s->path); rest.bytes != 0;) {
            const char *path = arena_string(&c->arena, text_cut(&rest, ','));
            int rc = conf_set(c, path, s->value, s->origin);
            CHECK(rc != E_NOTFOUND); /* the table names a key that there is not */
            if (rc != 0) return rc;
        }
    }
    if (f->tls) c->tls.given = true;
    return 0;
}

void flags_usage(FILE *to)
{
    for (const struct flag *flag = flag_rows; flag < ARRAY_END(flag_rows); flag++) {
        int column = 0;
        if (flag->group != NULL) fprintf(to, "\n%s:\n", flag->group);
        for (struct text rest = text_of(flag->names); rest.bytes != 0;) {
            struct text name = text_cut(&rest, ' ');
            column += fprintf(to, "%s%s%.*s", column == 0 ? "    " : ", ",
                              name.bytes > 2 ? "--" : "-", (int)name.bytes, name.at);
        }
        if (flag->value != NULL) column += fprintf(to, " %s", flag->value);
        fprintf(to, "%*s %s\n", column < HELP_COLUMN ? HELP_COLUMN - column : 0, "", flag->help);
    }
}

void flags_usage_tls(FILE *to, const char *program)
{
    fprintf(to,
            "\nTLS is configured with four flags, or with a tls block in the config file:\n\n"
            "    %s --tls --tlscert=server.pem --tlskey=key.pem\n"
            "    %s --tlsverify --tlscert=server.pem --tlskey=key.pem --tlscacert=ca.pem\n\n"
            "With --tlsverify clients must show a certificate that the authority signed.\n\n",
            program, program);
}
