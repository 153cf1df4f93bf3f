/* settings.c - see settings.h. */
#include "cmd/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/variable.h"
#include "cmd/conf/conf.h"
#include "cmd/conf/conf_apply.h"
#include "cmd/conf/conf_keys.h"
#include "cmd/conf/conf_show.h"
#include "cmd/conf/conf_value.h"
#include "cmd/flags.h"
#include "cmd/ocis/ocis.h"
#include "cmd/tool/tool_options.h"

#define HELD_LEVEL "GANNET_MAX_FEATURE_LEVEL"

bool settings_seem_meant_for_ocis(const struct flags *f)
{
    return f->config == NULL && f->setting_count == 0 && ocis_settings_in_environment();
}

/* Returns the setting's variable that the name nearly is, or no bytes. */
static struct text nearest_variable(struct text name)
{
    struct text meant = {0};
    size_t least = name.bytes / 8 + 1;
    for (size_t i = 0; i <= OCIS_VALUES; i++) {
        struct text all = text_of(i < OCIS_VALUES ? ocis_settings_rows[i].variables : HELD_LEVEL);
        while (all.bytes != 0) {
            struct text known = text_cut(&all, ' ');
            size_t distance = conf_keys_distance(name, known);
            if (distance >= least) continue;
            least = distance;
            meant = known;
        }
    }
    return meant;
}

/* Kubernetes sets such variables for each Service whose name begins with nats or gannet. */
static bool is_service_link(const char *entry, struct text name)
{
    static const char *const parts[] = {"_SERVICE_HOST", "_SERVICE_PORT", "_TCP", "_UDP"};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        if (memmem(name.at, name.bytes, parts[i], strlen(parts[i])) != NULL) return true;
    }
    return strstr(entry, "_PORT=tcp://") != NULL || strstr(entry, "_PORT=udp://") != NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): a tree has at most CONF_TREE_DEPTH_MAX levels. */
static bool uses_variable(const struct conf_node *n, struct text name)
{
    if (n == NULL) return false;
    if (n->variable != NULL && text_equal(text_of(n->variable), name)) return true;
    if (n->file != NULL && n->file[0] == '$' && text_equal(text_of(n->file + 1), name)) return true;
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        if (uses_variable(m, name)) return true;
    }
    return false;
}

/* Warns if one of the two values that a variable and the file give for a key is lost. */
static void warn_if_overridden(struct conf *c, const struct conf_origin *by_variable)
{
    const struct conf_node *variable = by_variable->node;
    bool later = true;
    for (const struct conf_origin *o = c->origins; o != NULL; o = o->earlier) {
        later = later && o != by_variable;
        if (o->key != by_variable->key || o->node->line == 0) continue;
        if (text_same_string(o->node->text, variable->text)) return;
        if (later) {
            conf_value_warn(c, o->node, "the variable %s has no effect: this key overrides it",
                            variable->file);
        } else {
            conf_value_warn(c, o->node, "%s has no effect: the variable %s overrides it",
                            o->node->key, variable->file);
        }
        return;
    }
}

/* Checks a variable of `gannet server` beside a config file or flags. */
static void warn_if_unused(struct conf *c, struct text name)
{
    const char *variable = arena_string(&c->arena, name);
    if (variable_without_comment(&c->arena, variable_value(variable)) == NULL ||
        uses_variable(c->tree.root, name))
        return;
    for (const struct conf_origin *o = c->origins; o != NULL; o = o->earlier) {
        if (o->node->line != 0 || strcmp(o->node->file, variable) != 0) continue;
        warn_if_overridden(c, o);
        return;
    }
    conf_value_warn(c, NULL,
                    "the variable %s has no effect on this node: only `gannet server` reads it, "
                    "or a config file that names $%s",
                    variable, variable);
}

/* `entry` is NAME=value. A config file may use any variable, so without `server` only near misses
 * are reported. */
static void warn_if_unknown(struct conf *c, const struct ocis *ocis, const char *entry)
{
    struct text name = {entry, strcspn(entry, "=")};
    bool ours =
        text_starts(name, TEXT("GANNET_")) || (ocis != NULL && text_starts(name, TEXT("NATS_")));
    if (!ours || tool_options_reads(name) || (ocis != NULL && ocis_settings_reads(ocis, name)))
        return;
    struct text meant = nearest_variable(name);
    if (text_equal(meant, name)) {
        if (ocis == NULL) warn_if_unused(c, name);
    } else if (meant.bytes != 0) {
        conf_value_warn(c, NULL, "the variable %.*s has no effect; did you mean %.*s?",
                        (int)name.bytes, name.at, (int)meant.bytes, meant.at);
    } else if (ocis != NULL && entry[name.bytes] != 0 && entry[name.bytes + 1] != 0 &&
               !is_service_link(entry, name)) {
        conf_value_warn(c, NULL, "the variable %.*s has no effect: there is no such setting",
                        (int)name.bytes, name.at);
    }
}

/* These two variables also work with a config file, whose keys win. */
static int set_policies(struct conf *c)
{
    const char *profile = variable_without_comment(&c->arena, variable_value("GANNET_PROFILE"));
    const char *policies = variable_value("GANNET_POLICIES");
    int rc = profile == NULL ? 0 : conf_set(c, "profile", profile, "GANNET_PROFILE");
    return rc != 0 || policies == NULL ? rc : conf_set(c, "policies", policies, "GANNET_POLICIES");
}

int settings_read(const struct flags *f, struct ocis *ocis, struct conf **out)
{
    struct conf *c = *out = check_alloc(sizeof *c);
    conf_init(c);
    int rc = ocis == NULL ? set_policies(c) : ocis_conf(ocis, c);
    if (rc == 0 && f->config != NULL) rc = conf_read(c, f->config);
    /* As a variable, the setting is no error for the earlier version that a node goes back to. */
    const char *held = variable_without_comment(&c->arena, variable_value(HELD_LEVEL));
    if (rc == 0 && held != NULL) rc = conf_set(c, "max_feature_level", held, HELD_LEVEL);
    if (rc == 0) rc = flags_apply(f, c);
    if (rc == 0) rc = conf_finish(c);
    for (char **at = environ; rc == 0 && *at != NULL; at++)
        warn_if_unknown(c, ocis, *at);
    if (rc == 0 && ocis != NULL) ocis_warn(ocis, c);
    if (rc == 0 && ocis == NULL && settings_seem_meant_for_ocis(f))
        conf_value_warn(c, NULL,
                        "the variables of ocis or OpenCloud have no effect, and the server is "
                        "open: only `%s server` reads them",
                        f->program);
    return rc;
}

/* As settings_read, but prints an error to stderr and then returns NULL. */
static struct conf *settings_load(const struct flags *f, struct ocis *ocis)
{
    struct conf *c = NULL;
    if (settings_read(f, ocis, &c) == 0) return c;
    fprintf(stderr, "%s: %s\n", f->program, c->error);
    settings_free(c);
    return NULL;
}

void settings_free(struct conf *c)
{
    conf_free(c);
    free(c);
}

static void print_warnings(const struct flags *f, const struct conf *c)
{
    for (size_t i = 0; i < c->warnings.count; i++)
        fprintf(stderr, "%s: warning: %s\n", f->program, c->warnings.at[i]);
    for (size_t i = 0; i < c->notes.count; i++)
        fprintf(stderr, "%s: note: %s\n", f->program, c->notes.at[i]);
}

int settings_test(const struct flags *f, struct ocis *ocis)
{
    if (f->config == NULL && ocis == NULL) {
        fprintf(stderr,
                "%s: must specify [-c, --config] option to check configuration file syntax\n",
                f->program);
        return EXIT_USAGE;
    }
    struct conf *c = settings_load(f, ocis);
    if (c == NULL) return EXIT_USAGE;
    if (ocis != NULL && ocis_lacks_certificate(ocis)) c->tls.given = false; /* A start makes it. */
    int rc = conf_tls_check(c);
    if (rc != 0) fprintf(stderr, "%s: %s\n", f->program, c->error);
    if (rc == 0) print_warnings(f, c);
    if (rc == 0 && ocis != NULL) printf("%s: the settings of `server` are valid\n", f->program);
    if (rc == 0 && ocis == NULL)
        printf("%s: configuration file %s is valid\n", f->program, f->config);
    settings_free(c);
    return rc == 0 ? 0 : EXIT_USAGE;
}

int settings_show(const struct flags *f, struct ocis *ocis)
{
    struct conf *c = settings_load(f, ocis);
    if (c == NULL) return EXIT_USAGE;
    print_warnings(f, c);
    printf(ocis != NULL ? "# The settings of `%s server` in this environment.\n"
                        : "# The settings of `%s` with these options.\n",
           f->program);
    conf_apply_derived(c);
    conf_show(c, stdout);
    if (ocis != NULL) ocis_show(ocis, stdout);
    settings_free(c);
    return fflush(stdout) == 0 && !ferror(stdout) ? 0 : EXIT_USAGE;
}
