/* tool_options.c - see tool_options.h. The texts of a context stay in memory until the tool exits.
 */
#include "cmd/tool/tool_options.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/variable.h"
#include "cmd/conf/conf_keys.h"
#include "store/base/arena.h"
#include "store/base/codec/url.h"
#include "store/base/file.h"

#define AT(field) offsetof(struct tool_login, field)

/* clang-format off */
static const struct option_row {
    const char *flag, *value, *gannet_variable, *nats_variable, *member;
    size_t at;
    bool credential;
    const char *help;
} option_rows[] = {
    {"server",   "URLS",     "GANNET_URL",      "NATS_URL",      "url",      AT(url),      false, "nats://[user:password@]host:port or tls://..., with commas between"},
    {"user",     "NAME",     "GANNET_USER",     "NATS_USER",     "user",     AT(user),     true,  "the user"},
    {"password", "PASSWORD", "GANNET_PASSWORD", "NATS_PASSWORD", "password", AT(password), true,  "the user's password"},
    {"token",    "TOKEN",    "GANNET_TOKEN",    "NATS_TOKEN",    "token",    AT(token),    true,  "log in with a token"},
    {"creds",    "FILE",     "GANNET_CREDS",    "NATS_CREDS",    "creds",    AT(creds),    true,  "log in with a credentials file"},
    {"nkey",     "FILE",     "GANNET_NKEY",     "NATS_NKEY",     "nkey",     AT(nkey),     true,  "log in with the nkey seed in a file"},
    {"tlsca",    "FILE",     "GANNET_TLSCA",    "NATS_CA",       "ca",       AT(tlsca),    false, "authorities to trust, in place of the system's"},
    {"tlscert",  "FILE",     "GANNET_TLSCERT",  "NATS_CERT",     "cert",     AT(tlscert),  false, "client certificate"},
    {"tlskey",   "FILE",     "GANNET_TLSKEY",   "NATS_KEY",      "key",      AT(tlskey),   false, "its key"},
    {"tlsname",  "NAME",     "GANNET_TLSNAME",  NULL,            NULL,       AT(tlsname),  false, "a name that the certificate may have in place of the host"},
    {"context",  "NAME",     "GANNET_CONTEXT",  "NATS_CONTEXT",  NULL,       AT(context),  false, "a context of the nats program"},
};
/* clang-format on */

/* A tool that ignored these members would connect or log in differently than `nats` does. */
static const char *const unsupported_members[] = {"socks_proxy", "nsc", "user_jwt", "user_seed"};

static struct arena texts;

static const char **field_of(struct tool_login *l, const struct option_row *row)
{
    return (const char **)((char *)l + row->at);
}

static const char *unless_empty(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

int tool_options_take(struct tool_login *l, const char *prefix, int count, char **words)
{
    if (strncmp(words[0], prefix, strlen(prefix)) != 0) return 0;
    const char *name = words[0] + strlen(prefix);
    if (strcmp(name, "tlsfirst") == 0) {
        l->tlsfirst = true;
        return 1;
    }
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        if (count < 2 || strcmp(name, row->flag) != 0) continue;
        *field_of(l, row) = words[1];
        return 2;
    }
    return 0;
}

void tool_options_suggest(struct text name, struct text *best)
{
    conf_keys_suggest(name, TEXT("tlsfirst"), best);
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++)
        conf_keys_suggest(name, text_of(row->flag), best);
}

bool tool_options_reads(struct text variable)
{
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        if (text_equal(variable, text_of(row->gannet_variable)) ||
            (row->nats_variable != NULL && text_equal(variable, text_of(row->nats_variable))))
            return true;
    }
    return text_has_word(TEXT("GANNET_IMPORT_FROM GANNET_IMPORT_TO GANNET_WAIT"), variable);
}

void tool_options_help(FILE *to)
{
    (void)fputs("Address and login; a flag wins over a variable, and -s is short for --server:\n",
                to);
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        (void)fprintf(to, "  --%s %-*s %s\n%23s%s", row->flag, 17 - (int)strlen(row->flag),
                      row->value, row->help, "", row->gannet_variable);
        if (row->nats_variable != NULL) (void)fprintf(to, ", %s", row->nats_variable);
        (void)fputc('\n', to);
    }
    (void)fprintf(to, "  %-20s start with the TLS handshake\n", "--tlsfirst");
}

struct text tool_options_next_url(struct text *list)
{
    struct text url = *list;
    const char *sign = url.bytes == 0 ? NULL : memchr(url.at, '@', url.bytes);
    for (url.bytes = 0; url.bytes < list->bytes; url.bytes++) {
        const char *at = url.at + url.bytes;
        if (*at != ',') continue;
        struct text next = text_trim((struct text){at + 1, list->bytes - url.bytes - 1}, " ");
        bool scheme = text_starts(next, TEXT("nats://")) || text_starts(next, TEXT("tls://"));
        if (scheme || sign == NULL || sign < at) break;
    }
    if (url.bytes != 0) *list = (struct text){url.at + url.bytes, list->bytes - url.bytes};
    while (list->bytes != 0 && (list->at[0] == ',' || list->at[0] == ' '))
        *list = (struct text){list->at + 1, list->bytes - 1};
    return url;
}

/* Takes from a weaker source what is still open. It never mixes two logins: only a user's name may
 * get its password from elsewhere. As in 0.2.0, GANNET_USER and GANNET_PASSWORD also go with a
 * file, which an auth callout may need. `gannet`: the source is the GANNET_ variables. */
static void fill(struct tool_login *l, struct tool_login *weaker, bool gannet)
{
    struct url u = {0};
    for (struct text urls = text_of(l->url); urls.bytes != 0 && u.login.at == NULL;)
        u = url_split(tool_options_next_url(&urls));
    bool named = l->user != NULL || u.login.at != NULL;
    bool complete = l->token != NULL || (named && l->password != NULL) || u.password.at != NULL;
    bool has_file = l->creds != NULL || l->nkey != NULL;
    /* A name without a password in a URL may be a token. */
    complete |= !gannet && (has_file || (u.login.at != NULL && l->user == NULL));
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        bool is_open = row->at == AT(password) || (!named && (row->at == AT(user) || !has_file));
        if (row->credential && (complete || !is_open)) continue;
        if (*field_of(l, row) == NULL) *field_of(l, row) = *field_of(weaker, row);
    }
    l->tlsfirst |= weaker->tlsfirst;
}

static void fill_from_variables(struct tool_login *l, bool gannet)
{
    struct tool_login given = {0};
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        const char *name = gannet ? row->gannet_variable : row->nats_variable;
        const char *value = name != NULL ? variable_value(name) : NULL;
        if (row->at == AT(url)) value = variable_without_comment(&texts, value);
        const char *suspicion = variable_suspicion(value);
        if (suspicion != NULL) (void)fprintf(stderr, "gannet: warning: %s %s\n", name, suspicion);
        *field_of(&given, row) = value;
    }
    /* With NATS_URL, the other variables of `nats` are meant for that server. */
    if (!gannet && l->url != NULL && given.url != NULL && strcmp(l->url, given.url) != 0) return;
    fill(l, &given, gannet);
}

/* ---- contexts ---- */

static const char *below_home(const char *path)
{
    const char *home = getenv("HOME");
    bool relative = home != NULL && strncmp(path, "~/", 2) == 0;
    return arena_print(&texts, "%s%s", relative ? home : "", path + relative);
}

static const char *contexts_folder(void)
{
    const char *config = variable_value("XDG_CONFIG_HOME");
    return arena_print(&texts, "%s/nats", config != NULL ? config : below_home("~/.config"));
}

static const char *selected_context(void)
{
    char name[256] = "";
    const char *path = arena_print(&texts, "%s/context.txt", contexts_folder());
    (void)file_read_external(path, name, sizeof name - 1);
    return unless_empty(arena_string(&texts, text_trim(text_of(name), " \t\r\n")));
}

static bool context_fails(const char *name, const char *why, const char *detail)
{
    (void)fprintf(stderr, "gannet: the context \"%s\" %s%s\n", name, why, detail);
    return false;
}

static bool take_context(struct tool_login *l, const char *name, const json_t *context)
{
    struct tool_login saved = {.tlsfirst = json_is_true(json_object_get(context, "tls_first"))};
    for (size_t i = 0; i < ARRAY_COUNT(unsupported_members); i++) {
        const char *member = unsupported_members[i];
        if (unless_empty(json_string_value(json_object_get(context, member))) != NULL)
            return context_fails(name, "has a setting that Gannet's tools lack: ", member);
    }
    for (const struct option_row *row = option_rows; row < ARRAY_END(option_rows); row++) {
        const char *value =
            row->member == NULL ? NULL : json_string_value(json_object_get(context, row->member));
        if (unless_empty(value) == NULL) continue;
        bool is_file = strcmp(row->value, "FILE") == 0;
        *field_of(&saved, row) = is_file ? below_home(value) : arena_string(&texts, text_of(value));
    }
    fill(l, &saved, false);
    return true;
}

/* As for `nats`, a name with a slash is the path of the context's file. */
static bool fill_from_context(struct tool_login *l, const char *name)
{
    if (name == NULL) return true;
    const char *path = strchr(name, '/') != NULL
                           ? name
                           : arena_print(&texts, "%s/context/%s.json", contexts_folder(), name);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return context_fails(name, arena_print(&texts, "cannot be read from %s: ", path),
                             strerror(errno));
    json_error_t error;
    json_t *context = json_loadf(file, 0, &error);
    (void)fclose(file);
    if (context == NULL) /* The library's own text may quote a password. */
        return context_fails(name, "is no JSON object: ",
                             arena_print(&texts, "%s:%d:%d", path, error.line, error.column));
    bool taken = json_is_object(context) ? take_context(l, name, context)
                                         : context_fails(name, "is no JSON object: ", path);
    json_decref(context);
    return taken;
}

bool tool_options_finish(struct tool_login *l, bool environment)
{
    /* A context names a server, and the login in the variables may be meant for another one. */
    if (l->context != NULL || !environment) return fill_from_context(l, l->context);
    fill_from_variables(l, true);
    if (l->context == NULL) fill_from_variables(l, false);
    if (l->url != NULL) return true;
    return fill_from_context(l, l->context != NULL ? l->context : selected_context());
}
