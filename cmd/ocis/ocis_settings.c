/* ocis_settings.c - see ocis_settings.h. A new setting is one row. */
#include "cmd/ocis/ocis_settings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cmd/common/variable.h"
#include "cmd/conf/conf_text.h"
#include "cmd/ocis/ocis_folders.h"
#include "cmd/ocis/ocis_yaml.h"
#include "store/base/err.h"

/* clang-format off */
const struct ocis_row ocis_settings_rows[OCIS_VALUES] = {
    [OCIS_HOST]              = {"NATS_NATS_HOST",                                                                  "nats.host",                        OCIS_TEXT,      "127.0.0.1",      "host"},
    [OCIS_PORT]              = {"NATS_NATS_PORT",                                                                  "nats.port",                        OCIS_TEXT,      "9233",           "port"},
    [OCIS_CLUSTER_ID]        = {"NATS_NATS_CLUSTER_ID",                                                            "nats.clusterid",                   OCIS_TEXT,      "ocis-cluster",   "cluster.name"},
    [OCIS_STORE_DIR]         = {"NATS_NATS_STORE_DIR",                                                             "nats.store_dir",                   OCIS_DATA_PATH, "nats",           "jetstream.store_dir"},
    [OCIS_TLS_CERT]          = {"NATS_TLS_CERT",                                                                   "nats.tls_cert",                    OCIS_DATA_PATH, "nats/tls.crt",   NULL},
    [OCIS_TLS_KEY]           = {"NATS_TLS_KEY",                                                                    "nats.tls_key",                     OCIS_DATA_PATH, "nats/tls.key",   NULL},
    [OCIS_TLS_SKIP_VERIFY]   = {"OC_INSECURE OCIS_INSECURE NATS_TLS_SKIP_VERIFY_CLIENT_CERT",                      "nats.tls_skip_verify_client_cert", OCIS_BOOL,      "false",          NULL},
    [OCIS_ENABLE_TLS]        = {"OC_EVENTS_ENABLE_TLS OCIS_EVENTS_ENABLE_TLS NATS_EVENTS_ENABLE_TLS",              "nats.enable_tls",                  OCIS_BOOL,      "false",          NULL},
    [OCIS_AUTH_USER]         = {"OC_EVENTS_AUTH_USERNAME OCIS_EVENTS_AUTH_USERNAME NATS_EVENTS_AUTH_USERNAME",     "nats.auth_username",               OCIS_TEXT,      "",               "authorization.user"},
    [OCIS_AUTH_PASSWORD]     = {"OC_EVENTS_AUTH_PASSWORD OCIS_EVENTS_AUTH_PASSWORD NATS_EVENTS_AUTH_PASSWORD",     "nats.auth_password",               OCIS_SECRET,    "",               "authorization.password"},
    [OCIS_LOG_LEVEL]         = {"OC_LOG_LEVEL OCIS_LOG_LEVEL NATS_LOG_LEVEL",                                      "log.level",                        OCIS_TEXT,      "error",          NULL},
    [OCIS_LOG_PRETTY]        = {"OC_LOG_PRETTY OCIS_LOG_PRETTY NATS_LOG_PRETTY",                                   "log.pretty",                       OCIS_BOOL,      "false",          NULL},
    [OCIS_LOG_COLOR]         = {"OC_LOG_COLOR OCIS_LOG_COLOR NATS_LOG_COLOR",                                      "log.color",                        OCIS_BOOL,      "false",          NULL},
    [OCIS_LOG_FILE]          = {"OC_LOG_FILE OCIS_LOG_FILE NATS_LOG_FILE",                                         "log.file",                         OCIS_TEXT,      "",               "log_file"},
    [OCIS_DEBUG_ADDR]        = {"NATS_DEBUG_ADDR",                                                                 "debug.addr",                       OCIS_TEXT,      "127.0.0.1:9234", "http"},
    [OCIS_DEBUG_TOKEN]       = {"NATS_DEBUG_TOKEN",                                                                "debug.token",                      OCIS_SECRET,    "",               NULL},
    [OCIS_MONITORING]        = {"NATS_MONITORING_ENABLED",                                                         "monitoring.enabled",               OCIS_BOOL,      "false",          NULL},
    [OCIS_MONITORING_HOST]   = {"NATS_MONITORING_HTTP_HOST",                                                       "monitoring.http_host",             OCIS_TEXT,      "127.0.0.1",      NULL},
    [OCIS_MONITORING_PORT]   = {"NATS_MONITORING_HTTP_PORT",                                                       "monitoring.http_port",             OCIS_TEXT,      "8222",           NULL},
    [OCIS_MONITORING_TLS]    = {"NATS_MONITORING_ENABLE_TLS",                                                      "monitoring.enable_tls",            OCIS_BOOL,      "false",          NULL},
    [OCIS_PROFILE]           = {"GANNET_PROFILE",                                                                  "gannet.profile",                   OCIS_TEXT,      "",               "profile"},
    [OCIS_POLICIES]          = {"GANNET_POLICIES",                                                                 "gannet.policies",                  OCIS_TEXT,      "",               "policies"},
    [OCIS_SERVER_NAME]       = {"GANNET_SERVER_NAME",                                                              "gannet.server_name",               OCIS_TEXT,      "",               "server_name"},
    [OCIS_CLUSTER_LISTEN]    = {"GANNET_CLUSTER_LISTEN",                                                           "gannet.cluster_listen",            OCIS_TEXT,      "",               "cluster.listen"},
    [OCIS_CLUSTER_ROUTES]    = {"GANNET_CLUSTER_ROUTES",                                                           "gannet.cluster_routes",            OCIS_TEXT,      "",               "cluster.routes"},
    [OCIS_CLUSTER_EXPECTED]  = {"GANNET_CLUSTER_EXPECTED_NODES",                                                   "gannet.cluster_expected_nodes",    OCIS_TEXT,      "",               "cluster.expected_nodes"},
    [OCIS_CLUSTER_REMOTE]    = {"GANNET_CLUSTER_REMOTE",                                                           "gannet.cluster_remote",            OCIS_TEXT,      "",               "cluster.remote"},
    [OCIS_CLUSTER_ADVERTISE] = {"GANNET_CLUSTER_ADVERTISE",                                                        "gannet.cluster_advertise",         OCIS_TEXT,      "",               "cluster.advertise"},
    [OCIS_CLUSTER_USER]      = {"GANNET_CLUSTER_USER",                                                             "gannet.cluster_user",              OCIS_TEXT,      "",               "cluster.authorization.user"},
    [OCIS_CLUSTER_PASSWORD]  = {"GANNET_CLUSTER_PASSWORD",                                                         "gannet.cluster_password",          OCIS_SECRET,    "",               "cluster.authorization.password"},
    [OCIS_CLUSTER_TLS_CERT]  = {"GANNET_CLUSTER_TLS_CERT",                                                         "gannet.cluster_tls_cert",          OCIS_TEXT,      "",               "cluster.tls.cert_file"},
    [OCIS_CLUSTER_TLS_KEY]   = {"GANNET_CLUSTER_TLS_KEY",                                                          "gannet.cluster_tls_key",           OCIS_TEXT,      "",               "cluster.tls.key_file"},
    [OCIS_CLUSTER_TLS_CA]    = {"GANNET_CLUSTER_TLS_CA",                                                           "gannet.cluster_tls_ca",            OCIS_TEXT,      "",               "cluster.tls.ca_file"},
    [OCIS_CLUSTER_VOTER_WAIT]= {"GANNET_CLUSTER_VOTER_WAIT",                                                       "gannet.cluster_voter_wait",        OCIS_TEXT,      "",               "jetstream.voter_wait"},
    [OCIS_READ_LEASES]       = {"GANNET_READ_LEASES",                                                              "gannet.read_leases",               OCIS_BOOL,      "false",          "jetstream.read_leases"},
    [OCIS_DEFERRED_SYNC]     = {"GANNET_DEFERRED_SYNC",                                                            "gannet.deferred_sync",             OCIS_TEXT,      "",               "jetstream.deferred_sync"},
    [OCIS_SAFE_MODE]         = {"GANNET_SAFE_MODE",                                                                "gannet.safe_mode",                 OCIS_BOOL,      "false",          "jetstream.safe_mode"},
    [OCIS_ALLOW_NON_TLS]     = {"GANNET_ALLOW_NON_TLS",                                                            "gannet.allow_non_tls",             OCIS_BOOL,      "false",          "allow_non_tls"},
    [OCIS_MEMORY_BUDGET]     = {"GANNET_MEMORY_BUDGET",                                                            "gannet.memory_budget",             OCIS_TEXT,      "",               "jetstream.memory_budget"},
    [OCIS_MAX_PAYLOAD]       = {"GANNET_MAX_PAYLOAD",                                                              "gannet.max_payload",               OCIS_TEXT,      "",               "max_payload"},
    [OCIS_ADMIN_PASSWORD]    = {"GANNET_ADMIN_PASSWORD",                                                           "gannet.admin_password",            OCIS_SECRET,    "",               NULL},
    [OCIS_FRONT_LISTEN]      = {"GANNET_FRONT_LISTEN",                                                             "gannet.front_listen",              OCIS_TEXT,      "",               "leafnodes.listen"},
    [OCIS_HUB]               = {"GANNET_HUB",                                                                      "gannet.hub",                       OCIS_SECRET,    "",               NULL},
    [OCIS_HUB_USER]          = {"GANNET_HUB_USER",                                                                 "gannet.hub_user",                  OCIS_TEXT,      "",               NULL},
    [OCIS_HUB_PASSWORD]      = {"GANNET_HUB_PASSWORD",                                                             "gannet.hub_password",              OCIS_SECRET,    "",               NULL},
    [OCIS_HUB_CREDS]         = {"GANNET_HUB_CREDS",                                                                "gannet.hub_creds",                 OCIS_TEXT,      "",               NULL},
    [OCIS_HUB_TOKEN_FILE]    = {"GANNET_HUB_TOKEN_FILE",                                                           "gannet.hub_token_file",            OCIS_TEXT,      "",               NULL},
    [OCIS_HUB_TLS_CA]        = {"GANNET_HUB_TLS_CA",                                                               "gannet.hub_tls_ca",                OCIS_TEXT,      "",               NULL},
    [OCIS_HUB_TLS_CERT]      = {"GANNET_HUB_TLS_CERT",                                                             "gannet.hub_tls_cert",              OCIS_TEXT,      "",               NULL},
    [OCIS_HUB_TLS_KEY]       = {"GANNET_HUB_TLS_KEY",                                                              "gannet.hub_tls_key",               OCIS_TEXT,      "",               NULL},
    [OCIS_STORE_KEY]         = {"GANNET_STORE_KEY",                                                                "gannet.store_key",                 OCIS_SECRET,    "",               "jetstream.key"},
    [OCIS_STORE_KEY_FILE]    = {"GANNET_STORE_KEY_FILE",                                                           "gannet.store_key_file",            OCIS_TEXT,      "",               "jetstream.key_file"},
    [OCIS_STORE_PREV_KEY]    = {"GANNET_STORE_PREV_KEY",                                                           "gannet.store_prev_key",            OCIS_SECRET,    "",               "jetstream.prev_key"},
    [OCIS_STORE_PREV_KEY_FILE]= {"GANNET_STORE_PREV_KEY_FILE",                                                      "gannet.store_prev_key_file",       OCIS_TEXT,      "",               "jetstream.prev_key_file"},
};
/* clang-format on */

static int fail(struct ocis *o, const char *fmt, ...) PRINTF_LIKE(2, 3);
static int fail(struct ocis *o, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(o->error, sizeof o->error, fmt, args);
    va_end(args);
    return E_MALFORMED;
}

static void warn(struct ocis *o, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void warn(struct ocis *o, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (o->warning_count < OCIS_WARNINGS_MAX)
        o->warnings[o->warning_count++] = arena_string(&o->arena, text_of(text));
}

/* Returns "true" or "false"; NULL if the text is neither. An empty text is false, as in ocis. */
static const char *bool_text(const char *text)
{
    if (conf_text_among(text, "true|1|t|yes|on|1.0")) return "true";
    return conf_text_among(text, "|false|0|f|no|off") ? "false" : NULL;
}

/* Tells whether an empty value of this setting would leave something open. */
static bool protects(size_t value)
{
    return ocis_settings_rows[value].type == OCIS_SECRET || value == OCIS_AUTH_USER ||
           value == OCIS_ENABLE_TLS || value == OCIS_HOST || value == OCIS_STORE_DIR ||
           strncmp(ocis_settings_rows[value].yaml, "gannet.cluster_", 15) == 0 ||
           strncmp(ocis_settings_rows[value].yaml, "gannet.hub", 10) == 0 ||
           value == OCIS_STORE_KEY_FILE || value == OCIS_POLICIES || value == OCIS_MONITORING_HOST;
}

/* Returns true for addresses, numbers and words. Passwords, names and paths may contain anything.
 */
static bool excludes_comments(size_t value)
{
    static const enum ocis_value plain[] = {
        OCIS_HOST,
        OCIS_PORT,
        OCIS_LOG_LEVEL,
        OCIS_DEBUG_ADDR,
        OCIS_CLUSTER_LISTEN,
        OCIS_CLUSTER_ROUTES,
        OCIS_CLUSTER_EXPECTED,
        OCIS_CLUSTER_REMOTE,
        OCIS_MEMORY_BUDGET,
        OCIS_MAX_PAYLOAD,
        OCIS_CLUSTER_ADVERTISE,
        OCIS_FRONT_LISTEN,
        OCIS_HUB,
        OCIS_CLUSTER_VOTER_WAIT,
        OCIS_MONITORING_HOST,
        OCIS_MONITORING_PORT,
        OCIS_PROFILE,
        OCIS_DEFERRED_SYNC,
    };
    for (size_t i = 0; i < ARRAY_COUNT(plain); i++) {
        if (plain[i] == value) return true;
    }
    return ocis_settings_rows[value].type == OCIS_BOOL;
}

/* ---- YAML ---- */

struct yaml_file {
    const char *name;
    bool shared;       /* The file of all services: ours are below `nats`. */
    bool by_opencloud; /* Only OpenCloud has it. */
};

/* Returns an entry's path within the service's settings; NULL for the section itself. */
static const char *service_path(const struct yaml_file *file, const struct ocis_yaml_entry *e)
{
    if (file->shared && strcasecmp(e->path, "nats") == 0) return NULL;
    const char *path =
        file->shared && strncasecmp(e->path, "nats.", 5) == 0 ? e->path + 5 : e->path;
    return strcasecmp(path, "loglevel") == 0 ? "log.level" : path; /* OpenCloud's newer name. */
}

/* Returns the setting of a path, or OCIS_VALUES. ocis ignores the case of keys. */
static size_t value_of(const char *path)
{
    size_t value = 0;
    while (value < OCIS_VALUES &&
           (path == NULL || strcasecmp(ocis_settings_rows[value].yaml, path) != 0))
        value++;
    return value;
}

/* Tells whether ocis would turn this scalar without quotes into another text: 007 into 7. */
static bool is_rewritten(const char *text)
{
    char *end = NULL;
    if (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0) return true;
    (void)strtod(text, &end);
    bool number = end != text && *end == 0 && strchr("+-.0123456789", text[0]) != NULL;
    return number && (text[0] == '0' ? text[1] != 0 : text[strspn(text, "0123456789")] != 0);
}

static int take_setting(struct ocis *o,
                        const struct yaml_file *file,
                        const struct ocis_yaml_entry *e,
                        size_t value)
{
    if (e->text == NULL)
        return fail(o, "%s: %s: expected one value, but got a %s; put text with brackets in quotes",
                    e->place, e->path, e->is_map ? "map" : "list");
    struct ocis_yaml_expansion x = ocis_yaml_expand(&o->arena, e->text);
    if (x.required != NULL)
        return fail(o, "%s: %s needs the variable %s, which is not set", e->place, e->path,
                    x.required);
    if (excludes_comments(value)) { /* A variable or a block of lines may bring one. */
        const char *text = variable_without_comment(&o->arena, x.text);
        if (text == NULL && strpbrk(x.text, "#;") != NULL)
            return fail(o, "%s: %s has only a comment; remove the key", e->place, e->path);
        if (text != NULL) x.text = text;
    }
    const char *suspicion = conf_text_suspicion(e->text, !e->plain);
    bool login = ocis_settings_rows[value].type == OCIS_SECRET || value == OCIS_AUTH_USER;
    if (login && e->plain && is_rewritten(e->text))
        suspicion = "is taken as written, but is a number or boolean to ocis; put it in quotes";
    if (suspicion != NULL) warn(o, "%s: %s: the value %s", e->place, e->path, suspicion);
    o->values[value] = (struct ocis_setting){
        .text = x.text,
        .written = arena_string(&o->arena, text_of(e->text)),
        .origin =
            x.variable == NULL ? e->place : arena_print(&o->arena, "%s, $%s", e->place, x.variable),
        .given = true,
        .by_opencloud = file->by_opencloud,
        .missing = x.missing,
    };
    return 0;
}

/* Tells whether another entry makes this one harmless: one that overrides a flawed entry, or one
 * that uses an unknown key's value through an alias. */
static bool is_covered(const struct yaml_file *file,
                       const struct ocis_yaml_entry *e,
                       const struct ocis_yaml_entry *all)
{
    for (const struct ocis_yaml_entry *other = all; other != NULL; other = other->next) {
        if (other->flaw != NULL || other->document != e->document ||
            value_of(service_path(file, other)) == OCIS_VALUES)
            continue;
        if (e->flaw == NULL ? other->node == e->node : strcasecmp(other->path, e->path) == 0)
            return true;
    }
    return false;
}

/* ocis passes over a key that it doesn't know; a misplaced password would leave the server open. */
static int check_unknown(struct ocis *o, const struct ocis_yaml_entry *e, const char *path)
{
    static const char *const without_effect[] = {"tracing.", "debug.pprof", "debug.zpages"};
    if (e->is_map) return 0;
    if (path == NULL || conf_text_among(path, "nats|log|debug|monitoring|gannet"))
        return fail(o, "%s: %s: expected keys below it", e->place, e->path);
    for (size_t i = 0; i < ARRAY_COUNT(without_effect); i++) {
        if (strncasecmp(path, without_effect[i], strlen(without_effect[i])) == 0) return 0;
    }
    if (strncasecmp(path, "gannet.", 7) == 0)
        return fail(o, "%s: %s: there is no such setting", e->place, path);
    warn(o, "%s: %s has no effect: there is no such setting; check its spelling and indentation",
         e->place, e->path);
    return 0;
}

static int take_entry(struct ocis *o,
                      const struct yaml_file *file,
                      const struct ocis_yaml_entry *e,
                      const struct ocis_yaml_entry *all)
{
    const char *path = service_path(file, e);
    size_t value = value_of(path);
    if (value < OCIS_VALUES && e->flaw == NULL) return take_setting(o, file, e, value);
    if (is_covered(file, e, all)) return 0;
    return value < OCIS_VALUES ? fail(o, "%s: %s: %s", e->place, e->path, e->flaw)
                               : check_unknown(o, e, path);
}

/* Entries come by depth, so the `log` of all services precedes `nats.log`, which overrides it. */
static int read_file(struct ocis *o, const char *folder, const struct yaml_file *file)
{
    static const char *const shared_roots[] = {"nats", "log", NULL};
    struct ocis_yaml y = {.arena = &o->arena, .roots = file->shared ? shared_roots : NULL};
    const char *path = arena_print(&o->arena, "%s/%s", folder, file->name);
    int rc = ocis_yaml_read(&y, path);
    if (rc != 0) return rc == E_NOTFOUND ? 0 : fail(o, "%s", y.error);
    if (y.entries == NULL && !file->shared) warn(o, "%s has no values or is empty", path);
    for (const struct ocis_yaml_entry *e = y.entries; e != NULL && rc == 0; e = e->next)
        rc = take_entry(o, file, e, y.entries);
    return rc;
}

static int read_files(struct ocis *o, const struct ocis_folders *f)
{
    static const struct yaml_file files[] = {
        {"opencloud.yaml", true, true}, {"ocis.yaml", true, false}, {"nats.yaml", false, false}};
    int rc = 0;
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        for (size_t k = 0; k < ARRAY_COUNT(f->config) && rc == 0; k++) {
            struct yaml_file file = files[i];
            file.by_opencloud = file.by_opencloud || f->config[k] != f->ocis_config;
            if (f->config[k] != NULL) rc = read_file(o, f->config[k], &file);
        }
    }
    return rc;
}

/* ---- the environment ---- */

static const char *const folders[] = {"OCIS_BASE_DATA_PATH", "OCIS_CONFIG_DIR", "OC_BASE_DATA_PATH",
                                      "OC_CONFIG_DIR"};

/* Tells whether an entry of the environment, NAME=value, sets one of the settings. */
static bool is_setting(const char *entry)
{
    struct text name = {entry, strcspn(entry, "=")};
    for (size_t value = 0; value < OCIS_VALUES; value++) {
        if (text_has_word(text_of(ocis_settings_rows[value].variables), name)) return true;
    }
    return false;
}

bool ocis_settings_reads(const struct ocis *o, struct text variable)
{
    if (is_setting(variable.at) || text_starts(variable, TEXT("NATS_TRACING_")) ||
        text_has_word(TEXT("NATS_DEBUG_PPROF NATS_DEBUG_ZPAGES"), variable))
        return true;
    for (size_t value = 0; value < OCIS_VALUES; value++) {
        struct text written = text_of(o->values[value].written);
        if (written.bytes != 0 &&
            memmem(written.at, written.bytes, variable.at, variable.bytes) != NULL)
            return true;
    }
    return false;
}

static bool is_for_any_start(const char *entry)
{
    return strncmp(entry, "GANNET_PROFILE=", 15) == 0 ||
           strncmp(entry, "GANNET_POLICIES=", 16) == 0;
}

static bool has_setting(const char *prefix)
{
    for (char **at = environ; *at != NULL; at++) {
        const char *value = strchr(*at, '=');
        if (value != NULL && value[1] != 0 && strncmp(*at, prefix, strlen(prefix)) == 0 &&
            is_setting(*at) && !is_for_any_start(*at))
            return true;
    }
    return false;
}

bool ocis_settings_in_environment(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        if (variable_value(folders[i]) != NULL) return true;
    }
    return has_setting("");
}

/* Refuses a misspelt variable of ours: without its routes a node would be a cluster of its own.
 * Kubernetes sets similar variables for a service of that name. */
static int check_names(struct ocis *o)
{
    for (char **at = environ; *at != NULL; at++) {
        bool ours =
            strncmp(*at, "GANNET_CLUSTER_", 15) == 0 || strncmp(*at, "GANNET_SERVER_", 14) == 0;
        bool kubernetes = strstr(*at, "_SERVICE_") != NULL || strstr(*at, "_PORT_") != NULL ||
                          strstr(*at, "_PORT=tcp://") != NULL;
        if (ours && !kubernetes && !is_setting(*at))
            return fail(o, "%.*s: there is no such setting", (int)strcspn(*at, "="), *at);
    }
    return 0;
}

static void warn_of_remnant(struct ocis *o, const char *name, const char *text)
{
    const char *suspicion = variable_suspicion(text);
    if (suspicion != NULL) warn(o, "%s %s", name, suspicion);
}

static void take_variable(struct ocis *o, size_t value, const char *name)
{
    struct ocis_setting *s = &o->values[value];
    const char *text = variable_value(name);
    if (excludes_comments(value)) {
        text = variable_without_comment(&o->arena, text);
    } else if (text != NULL && (value == OCIS_STORE_KEY || value == OCIS_STORE_PREV_KEY)) {
        /* Line ends after a key do not count. */
        warn_of_remnant(o, name, arena_string(&o->arena, text_trim(text_of(text), "\r\n")));
    } else if (value != OCIS_POLICIES) { /* Its language has comments. */
        warn_of_remnant(o, name, text);
    }
    /* Kubernetes sets NATS_NATS_PORT so for a service named nats-nats; ocis skips it, too. */
    if (text == NULL || (value == OCIS_PORT && strncmp(text, "tcp://", 6) == 0)) return;
    bool same = strcmp(s->text, text) == 0 || (ocis_settings_rows[value].type == OCIS_BOOL &&
                                               bool_text(s->text) == bool_text(text));
    bool rival = strcmp(s->origin, "ENABLE_TLS") == 0 ||
                 (strncmp(s->origin, "OC_", 3) == 0 && strncmp(name, "OCIS_", 5) == 0);
    if (rival && !same)
        warn(o, "%s has no effect: %s has another value and wins; remove one", s->origin, name);
    *s = (struct ocis_setting){.text = text, .origin = name, .given = true};
}

static void read_environment(struct ocis *o)
{
    /* The service's README names ENABLE_TLS, but its code does not read it. So this name can ask
     * for TLS, and cannot switch off what another source asks for. */
    const char *enable = variable_without_comment(&o->arena, variable_value("ENABLE_TLS"));
    if (enable != NULL && bool_text(enable) != bool_text("false"))
        take_variable(o, OCIS_ENABLE_TLS, "ENABLE_TLS");
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++)
        warn_of_remnant(o, folders[i], variable_value(folders[i]));
    for (size_t value = 0; value < OCIS_VALUES; value++) {
        char *rest = arena_string(&o->arena, text_of(ocis_settings_rows[value].variables));
        for (const char *name = NULL; (name = strsep(&rest, " ")) != NULL;)
            take_variable(o, value, name);
    }
}

/* ---- all sources together ---- */

static void set_data_paths(struct ocis *o, const char *base, const char *origin)
{
    for (size_t value = 0; value < OCIS_VALUES; value++) {
        struct ocis_setting *s = &o->values[value];
        if (ocis_settings_rows[value].type != OCIS_DATA_PATH || s->given) continue;
        s->text = arena_print(&o->arena, "%s/%s", base, ocis_settings_rows[value].initial);
        s->origin = origin;
    }
}

/* Keeps using a store that an earlier start made in another default folder. An empty store would
 * look as if all data were lost. */
static void keep_store(struct ocis *o, const struct ocis_folders *f)
{
    struct ocis_setting *store = &o->values[OCIS_STORE_DIR];
    if (f->data_in_use == NULL || (store->given && !store->by_opencloud) ||
        ocis_folders_has_store(&o->arena, store->text))
        return;
    warn(o,
         "the store stays in %s/nats, where an earlier start made it. To use %s, stop the server "
         "and move the folder's contents there",
         f->data_in_use, store->text);
    store->given = false;
    set_data_paths(o, f->data_in_use, "an existing store");
}

static int check_value(struct ocis *o, size_t value)
{
    const struct ocis_row *row = &ocis_settings_rows[value];
    struct ocis_setting *s = &o->values[value];
    if (s->missing != NULL && protects(value))
        return fail(
            o, "%s: %s needs the variable %s, which is not set; write ${%s|} if it may be empty",
            s->origin, row->yaml, s->missing, s->missing);
    if (s->missing != NULL)
        warn(o, "%s: %s names the variable %s, which is not set", s->origin, row->yaml, s->missing);
    if (strchr(s->text, '\r') != NULL && row->type == OCIS_BOOL)
        return fail(
            o, "%s: the value has a carriage return; save the file that sets it with LF line ends",
            s->origin);
    if (value == OCIS_LOG_LEVEL &&
        !conf_text_among(s->text, "|panic|fatal|error|warn|warning|info|debug|trace"))
        warn(o, "%s: '%.50s' is no log level, so the level is error", s->origin, s->text);
    if (row->type != OCIS_BOOL) return 0;
    if (bool_text(s->text) == NULL)
        return fail(o, "%s: '%.200s' is neither true nor false", s->origin, s->text);
    s->text = bool_text(s->text);
    return 0;
}

int ocis_settings_read(struct ocis *o)
{
    *o = (struct ocis){0};
    bool opencloud = has_setting("OC_") || variable_value("OC_URL") != NULL;
    const struct ocis_folders f = ocis_folders_find(&o->arena, opencloud);
    for (size_t value = 0; value < OCIS_VALUES; value++)
        o->values[value] =
            (struct ocis_setting){.text = ocis_settings_rows[value].initial, .origin = "default"};
    int rc = read_files(o, &f);
    if (rc == 0) rc = check_names(o);
    if (rc != 0) return rc;
    read_environment(o);
    set_data_paths(o, f.data, f.data_origin);
    keep_store(o, &f);
    /* All nodes of a cluster need one name, whatever their version and their variables. */
    if (f.opencloud && !o->values[OCIS_CLUSTER_ID].given && !ocis_settings_clustered(o))
        o->values[OCIS_CLUSTER_ID].text = "opencloud-cluster";
    for (size_t value = 0; value < OCIS_VALUES && rc == 0; value++)
        rc = check_value(o, value);
    return rc;
}

bool ocis_settings_on(const struct ocis *o, enum ocis_value value)
{
    return strcmp(o->values[value].text, "true") == 0;
}

bool ocis_settings_clustered(const struct ocis *o)
{
    return o->values[OCIS_CLUSTER_LISTEN].text[0] != 0 ||
           o->values[OCIS_CLUSTER_ROUTES].text[0] != 0;
}
