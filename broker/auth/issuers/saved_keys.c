/* saved_keys.c - see saved_keys.h. Version 0.3.0 writes `issuer-<source>.json`. Later versions
 * remove that file at their first good fetch, so if it exists, it is the newest one. */
#include "broker/auth/issuers/saved_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/auth/issuers/jws.h"
#include "store/base/file.h"
#include "store/base/map.h"

struct listing {
    const struct saved_keys *saved;
    struct arena *arena;
    const char *ignored; /* A file name, or NULL. */
    const char *name;
};

static void on_entry(void *ctx, const char *name)
{
    struct listing *l = ctx;
    const struct text file = text_of(name), prefix = text_of(l->saved->prefix), end = TEXT(".json");
    if (!text_starts(file, prefix) || !text_ends(file, end) || text_same_string(name, l->ignored))
        return;
    bool of_0_3_0 = file.bytes == prefix.bytes + end.bytes;
    if (l->name == NULL || of_0_3_0) l->name = arena_string(l->arena, file);
}

/* Sets *path to the newest file of this source other than `ignored`, or to NULL. */
static int find(const struct saved_keys *s, struct arena *a, const char *ignored, const char **path)
{
    struct listing l = {.saved = s, .arena = a, .ignored = ignored};
    int rc = s->env->ops->dir_list(s->env, s->dir, on_entry, &l);
    *path = l.name == NULL ? NULL : arena_print(a, "%s/%s", s->dir, l.name);
    return rc;
}

void saved_keys_init(struct saved_keys *s,
                     struct env *env,
                     const char *dir,
                     const struct issuer_options *o)
{
    uint64_t digest = map_hash(map_hash(0, text_of(o->issuer)), text_of(o->keys_url));
    *s = (struct saved_keys){.env = env, .dir = dir};
    (void)snprintf(s->prefix, sizeof s->prefix, "issuer-%016" PRIx64,
                   map_hash(digest, text_of(o->ca_file)));
}

/* Returns an empty text if the file cannot be read. */
static struct text read_file(const struct saved_keys *s, struct arena *a, const char *path)
{
    struct slice saved = {0};
    struct text json = TEXT("");
    if (file_read_all(s->env, path, JWS_KEY_SET_BYTES_MAX, &saved) == 0)
        json = arena_text(a, (struct text){(const char *)saved.at, saved.bytes});
    slice_release(&saved);
    return json;
}

struct text saved_keys_read(const struct saved_keys *s, struct arena *a)
{
    const char *path;
    return find(s, a, NULL, &path) == 0 && path != NULL ? read_file(s, a, path) : TEXT("");
}

/* Deletes before it writes, so that a crash leaves no outdated file beside the new one. */
bool saved_keys_write(const struct saved_keys *s, struct arena *a, struct text json)
{
    struct env *env = s->env;
    const char *name = arena_print(a, "%s-%016" PRIx64 ".json", s->prefix, map_hash(0, json));
    const char *outdated;
    int rc;
    while ((rc = find(s, a, name, &outdated)) == 0 && outdated != NULL) {
        rc = text_equal(read_file(s, a, outdated), json)
                 ? env->ops->rename(env, outdated, arena_print(a, "%s/%s", s->dir, name))
                 : env->ops->unlink(env, outdated);
        if (rc != 0 || env->ops->dir_sync(env, s->dir) != 0) return false;
    }
    const char *temporary = arena_print(a, "%s.json.new", s->prefix);
    return rc == 0 && file_replace(env, s->dir, name, temporary, json) == 0;
}
