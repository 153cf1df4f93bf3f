/* conf_mappings.c - see conf_mappings.h. */
#include "cmd/conf/conf_mappings.h"

#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/mappings.h"

static void wrong(struct conf *c, const struct conf_node *n, const char *what)
{
    if (c != NULL) conf_value_error(c, n, "mappings: %s", what);
}

/* 50 or "50%". */
static bool read_weight(const struct conf_node *n, uint32_t *out)
{
    char *end;
    long weight = n->kind == CONF_INT ? (long)n->number : -1;
    if (n->kind == CONF_STRING) {
        weight = strtol(n->text, &end, 10);
        if (end == n->text || (strcmp(end, "%") != 0 && *end != '\0')) return false;
    }
    if (weight < 0 || weight > 100) return false;
    *out = (uint32_t)weight;
    return true;
}

static void read_dest(struct conf *c,
                      const struct conf_node *n,
                      struct arena *arena,
                      struct account_mapping *to)
{
    struct account_mapping_dest d = {.weight = 100};
    if (n->kind == CONF_STRING) {
        d.subject = arena_string(arena, text_of(n->text));
    } else if (n->kind == CONF_MAP) {
        for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
            if (conf_text_among(m->key, "dest|destination|subject"))
                d.subject = arena_string(arena, text_of(m->text));
            else if (conf_text_among(m->key, "cluster"))
                d.cluster = arena_string(arena, text_of(m->text));
            else if (!conf_text_among(m->key, "weight"))
                wrong(c, m, "a destination has subject, weight and cluster");
            else if (!read_weight(m, &d.weight))
                wrong(c, m, "a weight is a percentage");
        }
    }
    if (d.subject == NULL || d.subject[0] == '\0') {
        wrong(c, n, "a destination needs a subject");
        return;
    }
    to->dests[to->count++] = d;
}

void conf_mappings_read(struct conf *c,
                        const struct conf_node *n,
                        struct arena *arena,
                        struct account_links *to)
{
    if (n == NULL) return;
    if (n->kind != CONF_MAP) {
        wrong(c, n, "expected a map");
        return;
    }
    to->mappings = arena_alloc(arena, (n->count + 1) * sizeof *to->mappings);
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        struct account_mapping *row = &to->mappings[to->mapping_count++];
        row->from = arena_string(arena, text_of(m->key));
        row->dests = arena_alloc(arena, (m->count + 1) * sizeof *row->dests);
        if (m->kind != CONF_ARRAY) {
            read_dest(c, m, arena, row);
            continue;
        }
        for (const struct conf_node *d = m->first; d != NULL; d = d->next)
            read_dest(c, d, arena, row);
    }
}

void conf_mappings_check(struct conf *c,
                         const char *account,
                         const struct account_mapping *rows,
                         size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct mappings *m;
        const char *why;
        const char *clusters[] = {NULL, c->cluster.name};
        if (subject_has_account_function(text_of(rows[i].from)))
            conf_value_error(c, NULL, "account %s: mapping of \"%s\": %s", account, rows[i].from,
                             "{{account-hash()}} is not supported");
        for (size_t k = 0; k < ARRAY_COUNT(clusters); k++) {
            int rc = mappings_new(&rows[i], 1, clusters[k], &m, &why);
            mappings_free(m);
            if (rc == 0) continue;
            conf_value_error(c, NULL, "account %s: mapping of \"%s\": %s", account, rows[i].from,
                             why);
            break;
        }
    }
}
