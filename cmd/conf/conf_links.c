/* conf_links.c - see conf_links.h. */
#include "cmd/conf/conf_links.h"

#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "cmd/conf/conf_mappings.h"

static bool response_parse(const char *name, enum response_kind *out)
{
    *out = RESPONSE_SINGLE;
    if (conf_text_among(name, "stream")) *out = RESPONSE_STREAM;
    if (conf_text_among(name, "chunked|chunk")) *out = RESPONSE_CHUNKED;
    return name == NULL || *out != RESPONSE_SINGLE || conf_text_among(name, "single|singleton");
}

/* A subject, or a map with one; `sampling` is a percentage. NULL: fine. */
static const char *sampled_parse(const struct conf_node *n, const char **subject, uint32_t *percent)
{
    *subject = n->kind == CONF_STRING ? n->text : NULL;
    *percent = 100;
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        if (conf_text_among(m->key, "subject|dest")) *subject = m->text;
        if (!conf_text_among(m->key, "sampling")) continue;
        char *end = "";
        if (conf_text_among(m->text, "headers")) return "sampling by headers is not supported";
        unsigned long number = m->text == NULL ? 0 : strtoul(m->text, &end, 10);
        if (number == 0 || number > 100 || (*end != 0 && strcmp(end, "%") != 0))
            return "sampling is a percentage, from 1 to 100";
        *percent = (uint32_t)number;
    }
    return *subject != NULL && subject_valid_literal(text_of(*subject)) ? NULL
                                                                        : "it needs a subject";
}

static void links_exports(const struct conf_account *a, struct arena *arena, struct account *to)
{
    to->links.exports = arena_alloc(arena, (a->export_count + 1) * sizeof *to->links.exports);
    for (size_t i = 0; i < a->export_count; i++) {
        const struct conf_export *e = &a->exports[i];
        const char *subject = e->service != NULL ? e->service : e->stream;
        enum response_kind kind;
        (void)response_parse(e->response_type, &kind);
        const char **accounts = arena_alloc(arena, (e->accounts.count + 1) * sizeof *accounts);
        for (size_t k = 0; k < e->accounts.count; k++)
            accounts[k] = arena_string(arena, text_of(e->accounts.at[k]));
        struct account_export *out = &to->links.exports[to->links.export_count++];
        *out = (struct account_export){
            .service = e->service != NULL,
            .subject = arena_string(arena, text_of(subject)),
            .response = kind,
            .threshold_ns = (uint64_t)e->response_threshold_ns,
            .token_position = (uint32_t)e->account_token_position,
            .is_private = e->accounts.count != 0,
            .accounts = accounts,
            .account_count = e->accounts.count,
            .allow_trace = e->allow_trace,
        };
        const char *told = NULL;
        if (e->latency == NULL || !out->service) continue;
        if (sampled_parse(e->latency, &told, &out->latency_percent) == NULL)
            out->latency_subject = arena_string(arena, text_of(told));
        else
            out->latency_percent = 0;
    }
}

/* Whom messages with a sampled traceparent tell where they went. */
static void links_trace(const struct conf_account *a, struct arena *arena, struct account *to)
{
    const char *told = NULL;
    if (a->msg_trace == NULL) return;
    if (sampled_parse(a->msg_trace, &told, &to->links.trace_percent) == NULL)
        to->links.trace_dest = arena_string(arena, text_of(told));
}

static const char *local_subject(const struct conf_import *i, struct arena *arena)
{
    if (i->to != NULL) return arena_string(arena, text_of(i->to));
    if (i->prefix == NULL || i->is_service) return NULL;
    size_t bytes = strlen(i->prefix);
    const char *dot = bytes != 0 && i->prefix[bytes - 1] == '.' ? "" : ".";
    return arena_print(arena, "%s%s%s", i->prefix, dot, i->subject);
}

static void links_imports(const struct conf_account *a,
                          struct arena *arena,
                          struct accounts *accounts,
                          struct account *to)
{
    to->links.imports = arena_alloc(arena, (a->import_count + 1) * sizeof *to->links.imports);
    for (size_t i = 0; i < a->import_count; i++) {
        const struct conf_import *from = &a->imports[i];
        to->links.imports[to->links.import_count++] = (struct account_import){
            .service = from->is_service,
            .from = accounts_get(accounts, text_of(from->account)),
            .subject = arena_string(arena, text_of(from->subject)),
            .local = local_subject(from, arena),
            .share = from->share,
            .allow_trace = from->allow_trace,
        };
    }
}

void conf_links_apply(const struct conf *c, struct arena *arena, struct accounts *accounts)
{
    for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;)
        a->links = (struct account_links){0};
    conf_mappings_read(NULL, c->mappings, arena, &accounts_global(accounts)->links);
    for (size_t i = 0; i < c->account_count; i++) {
        const struct conf_account *a = &c->accounts[i];
        struct account *to = accounts_get(accounts, text_of(a->name));
        links_exports(a, arena, to);
        links_trace(a, arena, to);
        conf_mappings_read(NULL, a->mappings, arena, &to->links);
    }
    for (size_t i = 0; i < c->account_count; i++) {
        const struct conf_account *a = &c->accounts[i];
        links_imports(a, arena, accounts, accounts_get(accounts, text_of(a->name)));
    }
}

/* ---- checks ---- */

static void check_no_function(struct conf *c, const char *account, const char *subject)
{
    if (subject != NULL && subject_has_account_function(text_of(subject)))
        conf_value_error(c, NULL, "account %s: \"%s\": {{account-hash()}} is not supported",
                         account, subject);
}

/* Warns of keys that are for the other kind: streams or services. */
static void check_kind(struct conf *c, const char *account, const char *subject, const char *unused)
{
    if (unused == NULL) return;
    conf_value_warn(c, NULL, "account %s: %s has no effect on \"%s\"", account, unused, subject);
}

static const char *export_unused_key(const struct conf_export *e)
{
    if (e->service != NULL) return NULL;
    if (e->response_type != NULL) return "response_type";
    if (e->response_threshold_ns != 0) return "response_threshold";
    return e->allow_trace ? "allow_trace" : NULL;
}

static const char *import_unused_key(const struct conf_import *i)
{
    if (i->prefix != NULL && (i->is_service || i->to != NULL)) return "prefix";
    if (i->is_service) return i->allow_trace ? "allow_trace" : NULL;
    return i->share ? "share" : NULL;
}

static void check_export(struct conf *c, const struct conf_account *a, const struct conf_export *e)
{
    const char *subject = e->service != NULL ? e->service : e->stream;
    enum response_kind kind;
    if (subject == NULL || (e->service != NULL && e->stream != NULL)) {
        conf_value_error(c, NULL, "account %s: an export needs a stream or a service", a->name);
        return;
    }
    check_no_function(c, a->name, subject);
    check_kind(c, a->name, subject, export_unused_key(e));
    conf_value_check_members(c, "export.latency", e->latency);
    if (!subject_valid(text_of(subject)))
        conf_value_error(c, NULL, "account %s: export subject \"%s\" is not valid", a->name,
                         subject);
    if (!response_parse(e->response_type, &kind))
        conf_value_error(c, NULL, "account %s: unknown response type \"%s\" of export \"%s\"",
                         a->name, e->response_type, subject);
    if (e->account_token_position > 0 &&
        !subject_is_star(subject_token_at(text_of(subject), (size_t)e->account_token_position - 1)))
        conf_value_error(c, NULL,
                         "account %s: account_token_position of export \"%s\" is not that of a *",
                         a->name, subject);
    const char *told = NULL, *why = NULL;
    uint32_t percent;
    if (e->latency != NULL) why = sampled_parse(e->latency, &told, &percent);
    if (e->latency != NULL && e->service == NULL) why = "a stream has none";
    if (why != NULL)
        conf_value_warn(c, NULL, "account %s: latency of export \"%s\" has no effect: %s", a->name,
                        subject, why);
}

static void check_trace(struct conf *c, const struct conf_account *a)
{
    const char *told = NULL;
    uint32_t percent;
    const char *why = a->msg_trace == NULL ? NULL : sampled_parse(a->msg_trace, &told, &percent);
    conf_value_check_members(c, "account.msg_trace", a->msg_trace);
    if (why != NULL) conf_value_error(c, a->msg_trace, "account %s: msg_trace: %s", a->name, why);
}

static void check_import(struct conf *c, const struct account *importer, struct account_import *i)
{
    char source[EXPORTS_SUBJECT_BYTES], dest[EXPORTS_SUBJECT_BYTES];
    const char *why = NULL;
    if (exports_check(importer, i, &why) == 0) {
        if (exports_mapping(i, source, dest) != 0)
            why = "subject and `to` don't fit each other";
        else if (exports_cycle(importer, i))
            why = "it forms a cycle";
    }
    if (why == NULL) return;
    conf_value_error(c, NULL, "account %s: import of %s \"%s\" from account %s: %s", importer->name,
                     i->service ? "service" : "stream", i->subject, i->from->name, why);
}

static void check_names(struct conf *c, const struct conf_account *a, struct accounts *accounts)
{
    for (size_t i = 0; i < a->import_count; i++) {
        const struct conf_import *from = &a->imports[i];
        if (from->account == NULL || from->subject == NULL)
            conf_value_error(c, NULL, "account %s: an import needs an account and a subject",
                             a->name);
        else if (accounts_get(accounts, text_of(from->account)) == NULL)
            conf_value_error(c, NULL, "account %s: import of \"%s\": account \"%s\" is not defined",
                             a->name, from->subject, from->account);
        else
            check_kind(c, a->name, from->subject, import_unused_key(from));
        check_no_function(c, a->name, from->subject);
        check_no_function(c, a->name, from->to);
        check_no_function(c, a->name, from->prefix);
    }
    for (size_t i = 0; i < a->export_count; i++)
        check_export(c, a, &a->exports[i]);
    check_trace(c, a);
}

static void
check_mappings(struct conf *c, struct arena *arena, const char *account, const struct conf_node *n)
{
    struct account_links links = {0};
    conf_mappings_read(c, n, arena, &links);
    conf_mappings_check(c, account, links.mappings, links.mapping_count);
}

void conf_links_check(struct conf *c)
{
    struct accounts *accounts = accounts_new();
    struct arena arena = {0};
    for (size_t i = 0; i < c->account_count; i++) {
        if (strlen(c->accounts[i].name) < sizeof((struct account *)0)->name)
            (void)accounts_add(accounts, text_of(c->accounts[i].name));
    }
    for (size_t i = 0; i < c->account_count; i++)
        check_names(c, &c->accounts[i], accounts);
    check_mappings(c, &arena, "$G", c->mappings);
    for (size_t i = 0; i < c->account_count; i++)
        check_mappings(c, &arena, c->accounts[i].name, c->accounts[i].mappings);
    if (c->errors == 0) {
        conf_links_apply(c, &arena, accounts);
        for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;) {
            for (size_t i = 0; i < a->links.import_count; i++)
                check_import(c, a, &a->links.imports[i]);
        }
    }
    arena_free(&arena);
    accounts_free(accounts);
}
