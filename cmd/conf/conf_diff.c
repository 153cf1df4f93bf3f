/* conf_diff.c - what a reload would change. Values are compared by the table of keys. Lists and
 * keys with a parser of their own are exchanged as a whole, so their texts are compared. */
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
    case CONF_T_LISTEN:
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

/* Returns the value that was given last for a field, or NULL. */
static const struct conf_node *
given(const struct conf *c, const struct conf_key *k, const void *field, bool in_file)
{
    for (const struct conf_origin *o = c->origins; o != NULL; o = o->earlier) {
        if (o->key == k && o->field == field && (!in_file || o->node->line != 0)) return o->node;
    }
    return NULL;
}

/* Only the monitoring ports have no key for their host. */
static void diff_host(struct diff *d, const struct conf_key *k, const void *a, const void *b)
{
    const struct conf_listen *was = a, *now = b;
    if (conf_text_among("listen", k->names) || was->port == 0 || now->port == 0) return;
    if (text_same_string(was->host, now->host)) return;
    const char *old = was->host != NULL ? was->host : d->was->listen.host;
    const char *new = now->host != NULL ? now->host : d->now->listen.host;
    if (strcmp(old, new) != 0)
        conf_value_error(d->now, NULL, "config reload not supported for the host of %s: old=%s, new=%s",
                         k->names, old, new);
}

/* Warns if the file has a new value that a flag or a variable still overrides. */
static void diff_overridden(struct diff *d,
                            const struct conf_key *k,
                            const struct diff_section *s,
                            const void *a,
                            const void *b)
{
    const struct conf_node *last = given(d->now, k, b, false), *in_file = given(d->now, k, b, true);
    if (in_file == NULL || in_file == last || nodes_equal(given(d->was, k, a, true), in_file))
        return;
    conf_value_warn(d->now, in_file, "%s has changed without effect: %s overrides it",
                    path_of(d, s, k), last->file);
}

static void diff_key(struct diff *d, const struct conf_key *k, const struct diff_section *s)
{
    const void *a = conf_keys_field(k, d->was, (const char *)d->was + s->offset);
    const void *b = conf_keys_field(k, d->now, (const char *)d->now + s->offset);
    bool by_text = k->effect == CONF_LIVE && (k->parse != NULL || k->type == CONF_T_LIST);
    if (k->type == CONF_T_LISTEN) diff_host(d, k, a, b);
    if (by_text ? !nodes_equal(given(d->was, k, a, false), given(d->now, k, b, false))
                : !fields_equal(k, a, b)) {
        differs(d, k, s, a, b);
    } else if (d->allowed) {
        diff_overridden(d, k, s, a, b);
    }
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
            if (k->type == CONF_T_SECTION) {
                CHECK(count < ARRAY_COUNT(todo));
                struct diff_section *inner = &todo[count++];
                inner->section = k->note;
                inner->offset = todo[at].offset + k->offset;
                inner->path = path_of(d, &todo[at], k);
            } else {
                diff_key(d, k, &todo[at]);
            }
        }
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
    return 0;
}

bool conf_diff_needs_restart(const struct conf *started, struct conf *now)
{
    struct diff d = {.was = started, .now = now};
    diff_fields(&d);
    return d.needs_restart;
}
