/* conf_repeat.c - see conf_repeat.h. */
#include "cmd/conf/conf_repeat.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "store/base/err.h"

/* A later block must keep one key of each row that the earlier block has a key of. */
static const char *const guarded_rows[] = {
    "|store_dir|storedir|store|",
    "|user|username|users|token|nkey|auth_callout|",
    "|password|pass|users|token|nkey|auth_callout|",
    "|authorization|authentication|accounts|",
    "|operator|operators|trusted|trusted_keys|resolver_pinned_accounts|",
    "|permissions|permission|default_permissions|default_permission|",
    "|tls|no_tls|",
    "|verify|verify_and_map|",
    "|pinned_certs|",
    "|routes|",
};

static bool in_row(const char *row, const char *key)
{
    char name[64];
    int bytes = snprintf(name, sizeof name, "|%s|", key);
    return (size_t)bytes < sizeof name && strcasestr(row, name) != NULL;
}

bool conf_repeat_may_be_null(const char *key)
{
    if (strcasecmp(key, "routes") == 0) return true; /* JSON encoders write an empty list so. */
    for (size_t i = 0; i < ARRAY_COUNT(guarded_rows); i++) {
        if (in_row(guarded_rows[i], key)) return false;
    }
    return true;
}

static bool is_false(const struct conf_node *n)
{
    bool disabled = n->kind == CONF_STRING && in_row("|disable|disabled|", n->text);
    return disabled || (n->kind == CONF_BOOL && n->number == 0);
}

static const struct conf_node *member_in_row(const struct conf_node *map, const char *row)
{
    for (const struct conf_node *n = map->kind == CONF_MAP ? map->first : NULL; n; n = n->next) {
        if (in_row(row, n->key)) return n;
    }
    return NULL;
}

/* Returns a guarded member of `earlier` that has no successor in `later`, or NULL. */
static const struct conf_node *dropped_member(const struct conf_node *earlier,
                                              const struct conf_node *later)
{
    for (size_t i = 0; i < ARRAY_COUNT(guarded_rows); i++) {
        const struct conf_node *had = member_in_row(earlier, guarded_rows[i]);
        if (had != NULL && !is_false(had) && member_in_row(later, guarded_rows[i]) == NULL)
            return had;
    }
    return NULL;
}

/* Looks into the block itself, and into the tls and authorization blocks inside it. */
static const struct conf_node *dropped_guard(const struct conf_node *earlier,
                                             const struct conf_node *later)
{
    static const char *const inner[] = {"tls", "authorization"};
    if (later->null || is_false(later)) return NULL; /* The block is switched off on purpose. */
    const struct conf_node *dropped = dropped_member(earlier, later);
    for (size_t i = 0; i < ARRAY_COUNT(inner) && dropped == NULL; i++) {
        const struct conf_node *was = conf_tree_get(earlier, inner[i]);
        const struct conf_node *now = conf_tree_get(later, inner[i]);
        if (was != NULL && now != NULL) dropped = dropped_member(was, now);
    }
    return dropped;
}

static int replace(struct conf_tree *t, struct conf_node *earlier, const struct conf_node *later)
{
    bool scalar = earlier->kind != CONF_MAP && earlier->kind != CONF_ARRAY;
    earlier->replaced = true;
    /* Defining a variable again, or overriding one value of an included file, is ordinary use. */
    if (earlier->used || earlier->null || (scalar && earlier->file != later->file)) return 0;
    const struct conf_node *dropped = dropped_guard(earlier, later);
    if (dropped == NULL) {
        conf_tree_warn(t, later, "\"%s\" is given again, so the one at %s:%d has no effect",
                       later->key, earlier->file, earlier->line);
        return 0;
    }
    snprintf(t->error, sizeof t->error,
             "%s:%d:%d: \"%s\" is given again; it would replace the earlier block and drop \"%s\" "
             "of %s:%d. Join the two blocks, or remove one",
             later->file, later->line, later->column, later->key, dropped->key, dropped->file,
             dropped->line);
    return E_MALFORMED;
}

struct member {
    struct conf_node *node;
    size_t index;
};

static int member_compare(const void *a, const void *b)
{
    const struct member *x = a;
    const struct member *y = b;
    int order = strcmp(x->node->key, y->node->key);
    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

/* Sorts the members, because a map of accounts may have tens of thousands. */
static int mark_replaced(struct conf_tree *t, const struct conf_node *map)
{
    struct member *members = check_alloc(map->count * sizeof *members);
    size_t count = 0;
    for (struct conf_node *n = map->first; n != NULL; n = n->next, count++)
        members[count] = (struct member){.node = n, .index = count};
    qsort(members, count, sizeof *members, member_compare);
    int rc = 0;
    for (size_t i = 1; i < count && rc == 0; i++) {
        if (strcmp(members[i - 1].node->key, members[i].node->key) == 0)
            rc = replace(t, members[i - 1].node, members[i].node);
    }
    free(members);
    return rc;
}

int conf_repeat_settle(struct conf_tree *t, struct conf_node *map)
{
    int rc = map->count > 1 ? mark_replaced(t, map) : 0;
    map->last = NULL;
    for (struct conf_node **link = &map->first; *link != NULL;) {
        if ((*link)->replaced || (*link)->null) {
            *link = (*link)->next;
            map->count--;
        } else {
            map->last = *link;
            link = &(*link)->next;
        }
    }
    return rc;
}
