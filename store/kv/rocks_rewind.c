/* rocks_rewind.c - see rocks_rewind.h. */
#include "store/kv/rocks_rewind.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store/base/cipher/cipher_file.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/names.h"
#include "store/kv/kv.h"
#include "store/kv/rocks_kept.h"

#define MANIFEST "MANIFEST-"
#define ROUNDS_MAX 256 /* Each round goes back by at least one flush or compaction. */

struct rewind {
    struct env *env;
    const char *from, *to;
    char manifest[NAME_MAX + 1];
    struct slice bytes; /* Of the manifest, as stored. */
    /* Of the database that was listed last. */
    struct names tables, lacking_state, lacking_data;
    size_t state_tables;
    int rc;
};

static const char *
path_of(const char *dir, const char *name, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/%.*s%s", dir, (int)strcspn(name, "."), name, suffix);
    return out;
}

static bool has(const struct names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->at[i], name) == 0) return true;
    }
    return false;
}

static uint64_t size_of(struct rewind *r, const char *name, const char *suffix)
{
    char path[PATH_MAX];
    uint64_t bytes = 0;
    int rc = cipher_file_size(r->env, path_of(r->from, name, suffix, path), &bytes);
    if (rc != 0 && rc != E_NOTFOUND) r->rc = rc;
    return rc == 0 ? bytes : 0;
}

static const char *best_suffix(struct rewind *r, const char *name)
{
    return size_of(r, name, ROCKS_KEPT_SUFFIX) > size_of(r, name, ".sst") ? ROCKS_KEPT_SUFFIX
                                                                          : ".sst";
}

static void note_table(void *ctx, const struct kv_table *t)
{
    struct rewind *r = ctx;
    bool whole = size_of(r, t->name, r->to == NULL ? ".sst" : best_suffix(r, t->name)) >= t->bytes;
    r->state_tables += t->family == KV_STATE;
    names_add(&r->tables, t->name);
    if (!whole) names_add(t->family == KV_STATE ? &r->lacking_state : &r->lacking_data, t->name);
}

static void forget_tables(struct rewind *r)
{
    names_free(&r->tables);
    names_free(&r->lacking_state);
    names_free(&r->lacking_data);
    r->state_tables = 0;
}

/* Lists the tables as of the manifest's first `bytes`. Too few bytes describe no table. */
static void list_at(struct rewind *r, size_t bytes)
{
    char path[PATH_MAX];
    forget_tables(r);
    int rc = file_write(r->env, path_of(r->to, r->manifest, "", path),
                        (struct text){(const char *)r->bytes.at, bytes});
    if (rc != 0) r->rc = rc;
    if (rc == 0) (void)kv_rocks_tables(r->env, r->to, note_table, r);
}

/* Returns the longest beginning of the manifest that names none of the lacking tables. */
static size_t before_lacking(struct rewind *r, size_t too_long)
{
    struct names lacking = r->lacking_state;
    size_t fits = 0;
    r->lacking_state = (struct names){0};
    while (r->rc == 0 && too_long - fits > 1) {
        size_t middle = fits + (too_long - fits) / 2;
        bool names_one = false;
        list_at(r, middle);
        for (size_t i = 0; i < lacking.count; i++) {
            names_one |= has(&r->lacking_state, lacking.at[i]);
        }
        *(names_one ? &too_long : &fits) = middle;
    }
    names_free(&lacking);
    return fits;
}

static void note_manifest(void *ctx, const char *name)
{
    struct rewind *r = ctx;
    if (!text_starts(text_of(name), TEXT(MANIFEST)) || strchr(name, '.') != NULL) return;
    size_t bytes = strlen(name), so_far = strlen(r->manifest);
    if (bytes > so_far || (bytes == so_far && strcmp(name, r->manifest) > 0))
        (void)snprintf(r->manifest, sizeof r->manifest, "%s", name);
}

static int take_manifest(struct rewind *r)
{
    char path[PATH_MAX];
    char line[NAME_MAX + 2];
    int rc = r->env->ops->dir_list(r->env, r->from, note_manifest, r);
    if (rc != 0 || r->manifest[0] == '\0') return rc != 0 ? rc : E_CORRUPT;
    rc = file_read_all(r->env, path_of(r->from, r->manifest, "", path), GIB(1), &r->bytes);
    (void)snprintf(line, sizeof line, "%s\n", r->manifest);
    return rc == 0 ? file_write(r->env, path_of(r->to, "CURRENT", "", path), text_of(line)) : rc;
}

static int take_table(struct rewind *r, const char *name)
{
    char from[PATH_MAX], to[PATH_MAX];
    struct slice bytes = {0};
    path_of(r->from, name, best_suffix(r, name), from);
    if (link(from, path_of(r->to, name, ".sst", to)) == 0) return 0;
    int rc = file_read_all(r->env, from, GIB(1), &bytes);
    if (rc == 0) rc = file_write(r->env, to, (struct text){(const char *)bytes.at, bytes.bytes});
    slice_release(&bytes);
    return rc;
}

static bool lacks_blocks(void *ctx, const char *name)
{
    return has(&((const struct rewind *)ctx)->lacking_data, name);
}

int rocks_rewind(struct env *env, const char *from, const char *to)
{
    struct rewind r = {.env = env, .from = from, .to = to};
    r.rc = take_manifest(&r);
    size_t bytes = r.bytes.bytes;
    for (unsigned round = 0; r.rc == 0; round++) {
        list_at(&r, bytes);
        if (r.rc == 0 && (r.state_tables == 0 || round == ROUNDS_MAX)) r.rc = E_CORRUPT;
        if (r.lacking_state.count == 0) break;
        bytes = before_lacking(&r, bytes);
    }
    for (size_t i = 0; r.rc == 0 && i < r.tables.count; i++) {
        if (!lacks_blocks(&r, r.tables.at[i])) r.rc = take_table(&r, r.tables.at[i]);
    }
    if (r.rc == 0) r.rc = env->ops->dir_sync(env, to);
    if (r.rc == 0) r.rc = kv_rocks_drop_tables(env, to, lacks_blocks, &r);
    forget_tables(&r);
    slice_release(&r.bytes);
    return r.rc;
}

int rocks_rewind_needed(struct env *env, const char *dir, bool *torn)
{
    struct rewind r = {.env = env, .from = dir};
    char path[PATH_MAX];
    char current[NAME_MAX + 1] = "";
    size_t got = 0;
    int rc = file_read(env, path_of(dir, "CURRENT", "", path), 0, current, NAME_MAX, &got);
    current[strcspn(current, "\n")] = '\0';
    bool named = rc == 0 && text_starts(text_of(current), TEXT(MANIFEST));
    if (named) (void)kv_rocks_tables(env, dir, note_table, &r);
    *torn = named && (size_of(&r, current, "") == 0 || r.lacking_state.count != 0 ||
                      r.lacking_data.count != 0);
    forget_tables(&r);
    return rc != 0 && rc != E_NOTFOUND ? rc : r.rc;
}
