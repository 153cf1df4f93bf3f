/* conf_diff.c - what a reload would change. Values are compared by the table of keys; lists of
 * users, accounts and routes count as changed when their text in the file differs, which is all
 * that is needed: they are exchanged as a whole. */
#include <stdio.h>
#include <string.h>

#include "cmd/conf/conf_show.h"
#include "cmd/conf/conf_value.h"
#include "store/base/err.h"

static bool lists_equal(const struct conf_texts *a, const struct conf_texts *b)
{
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++) {
        if (strcmp(a->at[i], b->at[i]) != 0) return false;
    }
    return true;
}

static bool nodes_equal(const struct conf_node *a, const struct conf_node *b)
{
    struct writer x = {0}, y = {0};
    if (a == NULL || b == NULL) return a == b;
    conf_tree_dump(a, &x);
    conf_tree_dump(b, &y);
    bool equal = text_equal(writer_all(&x), writer_all(&y));
    writer_free(&x);
    writer_free(&y);
    return equal;
}

static bool fields_equal(const struct conf_key *k, const void *a, const void *b)
{
    switch (k->type) {
    case CONF_T_BOOL:
        return *(const bool *)a == *(const bool *)b;
    case CONF_T_INT:
    case CONF_T_SIZE:
    case CONF_T_NS:
        return *(const int64_t *)a == *(const int64_t *)b;
    case CONF_T_TEXT:
        return text_same_string(*(const char *const *)a, *(const char *const *)b);
    case CONF_T_TEXTS:
        return lists_equal(a, b);
    case CONF_T_NODE:
        return nodes_equal(*(const struct conf_node *const *)a,
                           *(const struct conf_node *const *)b);
    case CONF_T_LISTEN: /* host and port have keys of their own */
    case CONF_T_SECTION:
    case CONF_T_LIST:
    case CONF_T_CUSTOM:
    case CONF_T_NONE:
        return true;
    }
    return true;
}

static void value_text(const struct conf_key *k, const void *at, char *to, size_t bytes)
{
    const char *text = k->type == CONF_T_TEXT ? *(const char *const *)at : NULL;
    if (k->type == CONF_T_BOOL)
        snprintf(to, bytes, "%s", *(const bool *)at ? "true" : "false");
    else if (k->type == CONF_T_NS)
        snprintf(to, bytes, "%gs", (double)*(const int64_t *)at / 1e9);
    else if (k->type == CONF_T_INT || k->type == CONF_T_SIZE)
        snprintf(to, bytes, "%lld", (long long)*(const int64_t *)at);
    else
        snprintf(to, bytes, "%s", text == NULL ? "" : text);
}

struct diff {
    const struct conf *was;
    struct conf *now;
    bool allowed; /* it may be done: what is done is told */
    bool needs_restart;
    void (*changed)(void *ctx, const char *path);
    void *ctx;
};

static void tell(struct diff *d, const char *path, bool later)
{
    d->needs_restart |= later;
    if (!d->allowed) return;
    if (later)
        conf_value_warn(d->now, NULL, "%s has changed: that takes effect at the next start", path);
    else if (d->changed != NULL)
        d->changed(d->ctx, path);
}

struct diff_section {
    const char *section, *path; /* as its keys name it; from the top */
    size_t offset;
};

static const char *path_of(struct diff *d, const struct diff_section *s, const struct conf_key *k)
{
    return arena_print(&d->now->arena, "%s%s%s", s->path, s->path[0] == 0 ? "" : ".",
                       conf_keys_name(k, &d->now->arena));
}

/* A reload may turn a single node into a cluster member: the process then restarts itself. */
static bool joins_cluster(const struct diff *d)
{
    return d->was->cluster.listen.port == 0 && d->now->cluster.listen.port != 0;
}

static void differs(struct diff *d,
                    const struct conf_key *k,
                    const struct diff_section *s,
                    const void *a,
                    const void *b)
{
    char old[256], new[256];
    const char *path = path_of(d, s, k);
    bool of_member = strncmp(path, "cluster.", 8) == 0 || strcmp(path, "server_name") == 0 ||
                     strcmp(path, "jetstream.deferred_sync") == 0;
    if (of_member && joins_cluster(d)) return;
    if (k->effect == CONF_LIVE || k->effect == CONF_LATER) {
        tell(d, path, k->effect == CONF_LATER);
        return;
    }
    if (conf_show_is_secret(conf_keys_name(k, &d->now->arena))) {
        conf_value_error(d->now, NULL, "config reload not supported for %s", path);
        return;
    }
    value_text(k, a, old, sizeof old);
    value_text(k, b, new, sizeof new);
    conf_value_error(d->now, NULL, "config reload not supported for %s: old=%s, new=%s", path, old,
                     new);
}

/* The sections that lie at fixed places of struct conf, and their keys. */
static void diff_fields(struct diff *d)
{
    struct diff_section todo[32] = {
        {.section = "", .path = ""},
        {.section = "jetstream", .path = "jetstream", .offset = offsetof(struct conf, jetstream)}};
    for (size_t at = 0, count = 2; at < count; at++) {
        for (size_t i = 0; i < conf_keys_count; i++) {
            const struct conf_key *k = &conf_keys[i];
            if (!conf_keys_in(k, todo[at].section) || k->effect >= CONF_ACCEPTED) continue;
            const void *a = conf_keys_field(k, d->was, (const char *)d->was + todo[at].offset);
            const void *b = conf_keys_field(k, d->now, (const char *)d->now + todo[at].offset);
            if (k->type == CONF_T_SECTION) {
                CHECK(count < ARRAY_COUNT(todo));
                struct diff_section *inner = &todo[count++];
                inner->section = k->note;
                inner->offset = todo[at].offset + k->offset;
                inner->path = path_of(d, &todo[at], k);
            } else if (!fields_equal(k, a, b)) {
                differs(d, k, &todo[at], a, b);
            }
        }
    }
}

/* Lists with a shape of their own, by their text. */
static void diff_lists(struct diff *d)
{
    static const char *const paths[] = {"accounts",
                                        "authorization.users",
                                        "authorization.token_issuers",
                                        "authorization.default_permissions",
                                        "cluster.routes",
                                        "cluster.permissions",
                                        "leafnodes.remotes"};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        const struct conf_node *a = d->was->tree.root, *b = d->now->tree.root;
        for (struct text rest = text_of(paths[i]); rest.at != NULL;) {
            const char *key = arena_string(&d->now->arena, text_cut(&rest, '.'));
            a = conf_tree_get(a, key);
            b = conf_tree_get(b, key);
        }
        if (!nodes_equal(a, b)) tell(d, paths[i], false);
    }
}

int conf_diff(const struct conf *was,
              struct conf *now,
              void (*changed)(void *ctx, const char *path),
              void *ctx)
{
    struct diff d = {.was = was, .now = now};
    diff_fields(&d); /* first whether it may be done at all */
    if (was->cluster.tls.given != now->cluster.tls.given && !joins_cluster(&d))
        conf_value_error(now, NULL, "config reload not supported for cluster.tls: old=%s, new=%s",
                         was->cluster.tls.given ? "on" : "off",
                         now->cluster.tls.given ? "on" : "off");
    if (now->errors != 0) return E_INVAL;
    d.allowed = true;
    d.changed = changed;
    d.ctx = ctx;
    diff_fields(&d);
    diff_lists(&d);
    return 0;
}

bool conf_diff_needs_restart(const struct conf *started, struct conf *now)
{
    struct diff d = {.was = started, .now = now};
    diff_fields(&d);
    return d.needs_restart;
}
