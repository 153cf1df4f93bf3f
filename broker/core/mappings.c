#include "broker/core/mappings.h"

#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "store/base/err.h"
#include "store/state/config/transform.h"

struct destination {
    struct transform *map;
    uint32_t below; /* taken when the number is below; those before it were not */
};
struct mapping {
    char *from;
    struct destination *dests;
    size_t count;
    bool lossy; /* It names its own subject, so the weight that is left over is dropped. */
};
struct mappings {
    size_t count;
    struct mapping rows[];
};

static int
fill(struct mapping *to, const struct account_mapping *row, const char *cluster, const char **why)
{
    uint32_t total = 0;
    bool in_source;
    bool own = false; /* Some destinations name this cluster, so only those count. */
    for (size_t i = 0; i < row->count; i++)
        own = own || text_same_string(row->dests[i].cluster, cluster);
    to->from = check_strdup(row->from);
    to->dests = check_alloc((row->count + 1) * sizeof *to->dests);
    *why = "its subject is not valid";
    if (!subject_valid(text_of(row->from))) return E_INVAL;
    for (size_t i = 0; i < row->count; i++) {
        const struct account_mapping_dest *d = &row->dests[i];
        to->lossy |= strcmp(d->subject, row->from) == 0;
        if (!text_same_string(d->cluster, own ? cluster : NULL)) continue;
        struct destination *dest = &to->dests[to->count];
        int rc =
            transform_new(text_of(row->from), text_of(d->subject), &dest->map, why, &in_source);
        if (rc != 0) return rc;
        to->count++;
        total += d->weight;
        dest->below = total;
    }
    *why = "its weights are more than 100 %";
    return total > 100 ? E_INVAL : 0;
}

int mappings_new(const struct account_mapping *rows,
                 size_t count,
                 const char *cluster,
                 struct mappings **out,
                 const char **why)
{
    *out = NULL;
    if (count == 0) return 0;
    struct mappings *m = check_alloc(sizeof *m + count * sizeof *m->rows);
    for (size_t i = 0; i < count; i++) {
        int rc = fill(&m->rows[m->count++], &rows[i], cluster, why);
        if (rc == 0) continue;
        mappings_free(m);
        return rc;
    }
    *out = m;
    return 0;
}

void mappings_free(struct mappings *m)
{
    if (m == NULL) return;
    for (size_t i = 0; i < m->count; i++) {
        for (size_t k = 0; k < m->rows[i].count; k++)
            transform_free(m->rows[i].dests[k].map);
        free(m->rows[i].dests);
        free(m->rows[i].from);
    }
    free(m);
}

struct text mappings_apply(const struct mappings *m,
                           struct text subject,
                           uint32_t percent,
                           char *room,
                           size_t room_bytes)
{
    for (size_t i = 0; i < m->count; i++) {
        const struct mapping *row = &m->rows[i];
        if (!subject_match(text_of(row->from), subject)) continue;
        for (size_t k = 0; k < row->count; k++) {
            if (percent >= row->dests[k].below) continue;
            struct text to = transform_map(row->dests[k].map, subject, room, room_bytes);
            return to.bytes != 0 ? to : subject;
        }
        return row->lossy ? (struct text){0} : subject;
    }
    return subject;
}
