/* quarantine.c - see quarantine.h. */
#include "cluster/recovery/quarantine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/cluster_codes.h"
#include "cluster/recovery/quarantine_space.h"
#include "store/base/array.h"
#include "store/base/cipher/keyring.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"

#define DAMAGED "damaged"
#define EMPTIED "emptied"
#define REMOVED "removed"
#define FAILING "failing" /* A mark that is being written. Earlier versions counted errors in it. */
#define RESTORING "restoring"
#define CONFIRMED "confirmed"
#define SALVAGED "salvaged"
#define ASIDE "damaged-"
#define TEXT_BYTES 1100

static const char *const removal_texts[] = {
    [REMOVAL_WHILE_DOWN] = "removed while down\n",
    [REMOVAL_WHILE_UP] = "removed by command\n",
    [REMOVAL_REVOKED] = "invited back\n",
};

bool quarantine_path(const char *dir, const char *name, char out[QUARANTINE_PATH_BYTES])
{
    int bytes = snprintf(out, QUARANTINE_PATH_BYTES, "%s/%s", dir, name);
    if (bytes < QUARANTINE_PATH_BYTES) return true;
    out[0] = 0;
    return false;
}

void quarantine_init(struct quarantine *q, struct env *env, const char *store_dir)
{
    *q = (struct quarantine){.env = env};
    CHECK(snprintf(q->dir, sizeof q->dir, "%s/jetstream", store_dir) < (int)sizeof q->dir);
}

bool quarantine_knows(const char *name)
{
    const struct text ours =
        TEXT(DAMAGED " " EMPTIED " " REMOVED " " FAILING " " RESTORING " " QUARANTINE_REFILL);
    return keyring_knows(name) || text_has_word(ours, text_of(name)) ||
           text_starts(text_of(name), TEXT(ASIDE)) ||
           text_starts(text_of(name), TEXT(QUARANTINE_REPLACED));
}

/* ---- marks ---- */

static int write_mark(struct env *env, const char *dir, const char *name, const char *text)
{
    char path[QUARANTINE_PATH_BYTES];
    quarantine_path(dir, name, path);
    int rc = file_write(env, path, text_of(text));
    return rc == 0 ? env->ops->dir_sync(env, dir) : rc;
}

static int
read_mark(const struct quarantine *q, const char *name, char text[TEXT_BYTES], bool *there)
{
    char path[QUARANTINE_PATH_BYTES];
    size_t got = 0;
    quarantine_path(q->dir, name, path);
    int rc = file_read(q->env, path, 0, text, TEXT_BYTES - 1, &got);
    text[got] = 0;
    *there = rc == 0;
    return rc == E_NOTFOUND ? 0 : rc;
}

static int drop_mark(struct quarantine *q, const char *name)
{
    char path[QUARANTINE_PATH_BYTES];
    quarantine_path(q->dir, name, path);
    int rc = q->env->ops->unlink(q->env, path);
    if (rc == 0) rc = q->env->ops->dir_sync(q->env, q->dir);
    if (rc == 0 || rc == E_NOTFOUND) return 0;
    LOG_CODE(ERR, LOG_FILE_FAILED,
             "Cannot delete %s: %s. The next start tries again; check the volume", path,
             err_text(rc));
    return rc;
}

static enum quarantine_damage damage_of(const char *text)
{
    if (text_starts(text_of(text), TEXT(QUARANTINE_DIFFERS))) return DAMAGE_DIFFERS;
    if (text_starts(text_of(text), TEXT(QUARANTINE_UNUSED))) return DAMAGE_UNUSED;
    if (text_starts(text_of(text), TEXT(QUARANTINE_REPAIR))) return DAMAGE_REPAIR;
    if (text_starts(text_of(text), TEXT(QUARANTINE_REPLACED))) return DAMAGE_REPLACED;
    bool failed_call =
        strstr(text, err_text(E_IO)) != NULL || strstr(text, err_text(E_DENIED)) != NULL;
    return failed_call || text_starts(text_of(text), TEXT(QUARANTINE_UNOPENED)) ? DAMAGE_UNPROVEN
                                                                                : DAMAGE_FOUND;
}

/* Earlier versions did not record how a node was removed. */
static enum quarantine_removal removal_of(const char *text)
{
    if (strcmp(text, removal_texts[REMOVAL_REVOKED]) == 0) return REMOVAL_REVOKED;
    return strcmp(text, removal_texts[REMOVAL_WHILE_UP]) == 0 ? REMOVAL_WHILE_UP
                                                              : REMOVAL_WHILE_DOWN;
}

int quarantine_load(struct quarantine *q)
{
    char text[TEXT_BYTES];
    bool there = false;
    int rc = read_mark(q, DAMAGED, text, &there);
    if (rc != 0) return rc;
    q->damage = there ? damage_of(text) : DAMAGE_NONE;
    snprintf(q->replaced, sizeof q->replaced, "%.*s", QUARANTINE_NAME_BYTES - 1, text);
    rc = read_mark(q, REMOVED, text, &there);
    if (rc != 0) return rc;
    q->removal = there ? removal_of(text) : REMOVAL_NONE;
    return read_mark(q, EMPTIED, text, &q->emptied);
}

int quarantine_write_mark(const struct quarantine *q, const char *why)
{
    int rc = write_mark(q->env, q->dir, DAMAGED, why);
    if (rc == 0) return 0;
    LOG_CODE(ERR, LOG_FILE_FAILED,
             "Cannot write %s/" DAMAGED
             ": %s. The next start will meet the corruption again; check the volume",
             q->dir, err_text(rc));
    return rc;
}

void quarantine_mark(struct quarantine *q, const char *why)
{
    (void)quarantine_write_mark(q, why);
    q->damage = damage_of(why);
}

int quarantine_mark_removed(struct quarantine *q, enum quarantine_removal how)
{
    CHECK(how != REMOVAL_NONE);
    int rc = write_mark(q->env, q->dir, REMOVED, removal_texts[how]);
    if (rc == 0) q->removal = how;
    return rc;
}

void quarantine_unmark(struct quarantine *q)
{
    drop_mark(q, DAMAGED);
    q->damage = DAMAGE_NONE;
    quarantine_unmark_removed(q);
}

void quarantine_unmark_removed(struct quarantine *q)
{
    drop_mark(q, REMOVED);
    q->removal = REMOVAL_NONE;
}

void quarantine_joined(struct quarantine *q)
{
    drop_mark(q, EMPTIED);
    q->emptied = false;
}

/* ---- corruption that a running node meets ---- */

void quarantine_refuse(const struct quarantine *q)
{
    const char *end = strrchr(q->dir, '/');
    LOG_CODE(
        ERR, LOG_STORE_CORRUPT,
        "The store in %s is corrupt (see the lines above), and no other node has a copy: nothing "
        "was "
        "changed. Restore a backup, or run `gannet salvage --store %.*s` to save what is readable",
        q->dir, (int)(end - q->dir), q->dir);
}

static void on_fatal(void *ctx, enum exit_reason reason, const char *what)
{
    struct quarantine *q = ctx;
    if (reason != EXIT_CORRUPT) return;
    if (!q->copies) {
        quarantine_refuse(q);
        return;
    }
    quarantine_mark(q, what);
    if (q->emptied) { /* The second time in a row: a supervisor knows how long to back off. */
        LOG_CODE(ERR, LOG_STORE_CORRUPT,
                 "The store in %s became corrupt again while it was being refilled. The node "
                 "exits; check the disk, then start it again",
                 q->dir);
        return;
    }
    LOG_CODE(ERR, LOG_STORE_CORRUPT,
             "The store in %s is corrupt. This node restarts and repairs itself from its peers; "
             "check the disk",
             q->dir);
    if (q->restart != NULL) q->restart(q->ctx);
}

void quarantine_guard(struct quarantine *q)
{
    check_on_fatal(on_fatal, q);
}

void quarantine_unguard(void)
{
    check_on_fatal(NULL, NULL);
}

/* ---- moving aside ---- */

static int probe(struct env *env, const char *dir, const char *name)
{
    struct env_file *file = NULL;
    char path[QUARANTINE_PATH_BYTES];
    quarantine_path(dir, name, path);
    int rc = env->ops->file_open(env, path, ENV_READ, &file);
    env->ops->file_close(file);
    return rc;
}

bool quarantine_marked(const struct quarantine *q)
{
    return probe(q->env, q->dir, DAMAGED) == 0;
}

static bool may_exist(const struct quarantine *q, const char *name)
{
    return probe(q->env, q->dir, name) != E_NOTFOUND;
}

/* YYYYMMDDThhmmss, in UTC, and a letter when there is one already: ordered as time is. */
void quarantine_new_name(struct quarantine *q, const char *prefix, char out[QUARANTINE_NAME_BYTES])
{
    const size_t bytes = QUARANTINE_NAME_BYTES;
    const time_t seconds = env_wall_ns(q->env) / (int64_t)NS_PER_S;
    struct tm parts;
    size_t used = (size_t)snprintf(out, bytes, "%s", prefix);
    used += strftime(out + used, bytes - used, "%Y%m%dT%H%M%S", gmtime_r(&seconds, &parts));
    for (char letter = 'a'; letter <= 'z'; letter++) {
        snprintf(out + used, bytes - used, "%c", letter);
        if (!may_exist(q, out)) return;
    }
}

static int
move_entries(struct env *env, const struct names *entries, const char *from, const char *to)
{
    char source[QUARANTINE_PATH_BYTES];
    char target[QUARANTINE_PATH_BYTES];
    int rc = 0;
    for (size_t i = 0; i < entries->count && rc == 0; i++) {
        quarantine_path(from, entries->at[i], source);
        quarantine_path(to, entries->at[i], target);
        rc = env->ops->rename(env, source, target);
    }
    if (rc == 0) rc = env->ops->dir_sync(env, to);
    return rc == 0 ? env->ops->dir_sync(env, from) : rc;
}

static int make_aside(struct quarantine *q, char to[QUARANTINE_PATH_BYTES])
{
    char name[QUARANTINE_NAME_BYTES];
    quarantine_new_name(q, ASIDE, name);
    quarantine_path(q->dir, name, to);
    int rc = q->env->ops->mkdir(q->env, to);
    if (rc != 0 || !q->salvages) return rc;
    rc = write_mark(q->env, to, CONFIRMED, ""); /* Empty marks need no space. */
    return rc == 0 ? write_mark(q->env, to, SALVAGED, "") : rc;
}

int quarantine_set_aside(struct quarantine *q, const char *name)
{
    char to[QUARANTINE_PATH_BYTES];
    struct names one = {0};
    if (!may_exist(q, name)) return 0;
    names_add(&one, name);
    int rc = make_aside(q, to);
    if (rc == 0) rc = move_entries(q->env, &one, q->dir, to);
    names_free(&one);
    return rc;
}

void quarantine_note_any(void *ctx, const char *name)
{
    (void)name;
    *(bool *)ctx = true;
}

/* Collects the entries that make up the store. */
static void note_store_entry(void *ctx, const char *name)
{
    if (!quarantine_knows(name) && strcmp(name, "lost+found") != 0) names_add(ctx, name);
}

/* `emptied` comes first: half a move must never look like a node that was always empty. `damaged`
 * makes the next start finish the move. */
int quarantine_give_up(struct quarantine *q, const char *replaced)
{
    const char *text = replaced != NULL ? replaced : "The store is to be quarantined.\n";
    int rc = write_mark(q->env, q->dir, EMPTIED, "The store was quarantined.\n");
    if (rc != 0) return rc;
    q->emptied = true;
    /* A torn mark would make an intact store count as corrupt. */
    rc = file_replace(q->env, q->dir, DAMAGED, FAILING, text_of(text));
    if (rc == 0) q->damage = damage_of(text);
    return rc;
}

int quarantine_move_to(struct quarantine *q, const char *to)
{
    struct names entries = {0};
    int rc = q->env->ops->dir_list(q->env, q->dir, note_store_entry, &entries);
    if (rc == 0) rc = move_entries(q->env, &entries, q->dir, to);
    names_free(&entries);
    /* A mark that stayed would make a later start move a store that is in use by then. */
    if (rc == 0) rc = drop_mark(q, DAMAGED);
    if (rc == 0) quarantine_unmark(q);
    return rc;
}

int quarantine_move(struct quarantine *q)
{
    char to[QUARANTINE_PATH_BYTES];
    int rc = quarantine_give_up(q, NULL);
    if (rc == 0) rc = make_aside(q, to);
    if (rc == 0) rc = write_mark(q->env, to, CONFIRMED, "This store is never put back by itself.\n");
    if (rc == 0) rc = quarantine_move_to(q, to);
    if (rc != 0) {
        LOG_CODE(
            ERR, LOG_FILE_FAILED,
            "Cannot quarantine the store in %s: %s. Check the volume, then start the node again",
            q->dir, err_text(rc));
        return rc;
    }
    LOG_CODE(WRN, LOG_STORE_CORRUPT,
             "The unusable store was moved to %s. This node starts empty and joins as a new "
             "member; keep the others running until it is ready",
             to);
    return 0;
}

int quarantine_delete_store(struct quarantine *q)
{
    struct env *env = q->env;
    struct names entries = {0}, left = {0};
    int rc = env->ops->dir_list(env, q->dir, note_store_entry, &entries);
    for (size_t i = 0; rc == 0 && i < entries.count; i++) {
        quarantine_space_delete(q, entries.at[i]);
    }
    if (rc == 0) rc = env->ops->dir_list(env, q->dir, note_store_entry, &left);
    if (rc == 0) rc = left.count == 0 ? env->ops->dir_sync(env, q->dir) : E_IO;
    names_free(&entries);
    names_free(&left);
    /* A mark that stayed would make a later start delete a store that is in use by then. */
    if (rc == 0) rc = drop_mark(q, DAMAGED);
    if (rc == 0) {
        q->damage = DAMAGE_NONE;
        return 0;
    }
    LOG_CODE(ERR, LOG_FILE_FAILED,
             "Cannot delete the unused store in %s: %s. Empty that folder, then start the node again",
             q->dir, err_text(rc));
    return rc;
}

static void note_aside(void *ctx, const char *name)
{
    if (text_starts(text_of(name), TEXT(ASIDE))) names_add(ctx, name);
}

int quarantine_list(const struct quarantine *q, struct names *out)
{
    int rc = q->env->ops->dir_list(q->env, q->dir, note_aside, out);
    if (out->count > 1) qsort(out->at, out->count, sizeof *out->at, array_compare_strings);
    return rc;
}

bool quarantine_is_salvaged(const struct quarantine *q, const char *name)
{
    char path[QUARANTINE_PATH_BYTES];
    quarantine_path(q->dir, name, path);
    return probe(q->env, path, SALVAGED) != E_NOTFOUND;
}

size_t quarantine_count(const struct quarantine *q)
{
    struct names aside = {0};
    size_t count = quarantine_list(q, &aside) == 0 ? aside.count : 0;
    names_free(&aside);
    return count;
}

/* ---- putting back ---- */

int quarantine_find_unconfirmed(const struct quarantine *q, char name[64], bool *found)
{
    struct names aside = {0};
    char path[QUARANTINE_PATH_BYTES];
    int rc = quarantine_list(q, &aside);
    *found = false;
    for (size_t i = aside.count; rc == 0 && !*found && i-- > 0;) {
        quarantine_path(q->dir, aside.at[i], path);
        rc = probe(q->env, path, CONFIRMED);
        if (rc != E_NOTFOUND) break;
        rc = probe(q->env, path, "log/meta"); /* Without a log it is only a state. */
        *found = rc == 0;
        if (rc == E_NOTFOUND) rc = 0;
        snprintf(name, 64, "%s", aside.at[i]);
    }
    names_free(&aside);
    return rc;
}

int quarantine_restore_finish(struct quarantine *q)
{
    struct names entries = {0};
    char from[QUARANTINE_PATH_BYTES];
    quarantine_path(q->dir, RESTORING, from);
    int rc = q->env->ops->dir_list(q->env, from, names_add, &entries);
    for (size_t i = 0; rc == 0 && i < entries.count; i++)
        rc = quarantine_set_aside(q, entries.at[i]);
    if (rc == 0 && entries.count != 0) rc = move_entries(q->env, &entries, from, q->dir);
    if (rc == 0) rc = q->env->ops->unlink(q->env, from);
    names_free(&entries);
    return rc == E_NOTFOUND ? 0 : rc;
}

int quarantine_put_in_place(struct quarantine *q, const char *name)
{
    char from[QUARANTINE_PATH_BYTES];
    char to[QUARANTINE_PATH_BYTES];
    quarantine_path(q->dir, name, from);
    quarantine_path(q->dir, RESTORING, to);
    int rc = q->env->ops->dir_sync(q->env, from);
    if (rc == 0) rc = q->env->ops->rename(q->env, from, to);
    if (rc == 0) rc = q->env->ops->dir_sync(q->env, q->dir);
    return rc == 0 ? quarantine_restore_finish(q) : rc;
}

/* The empty store is renamed into the folder `refill`, which is deleted before each opening. If
 * it were deleted in place, a crash could leave half a log, which would count as corrupt. */
int quarantine_restore(struct quarantine *q, const char *name)
{
    struct env *env = q->env;
    struct names entries = {0};
    char trash[QUARANTINE_PATH_BYTES];
    char from[QUARANTINE_PATH_BYTES];
    quarantine_path(q->dir, QUARANTINE_REFILL, trash);
    quarantine_path(q->dir, name, from);
    LOG_CODE(WRN, LOG_QUARANTINE,
             "An earlier version quarantined %s, possibly after a mere I/O error, and this node "
             "has received no data since. Putting it back to try it again",
             from);
    int rc = env->ops->mkdir(env, trash);
    if (rc == 0) rc = env->ops->dir_list(env, q->dir, note_store_entry, &entries);
    if (rc == 0) rc = move_entries(env, &entries, q->dir, trash);
    names_free(&entries);
    return rc == 0 ? quarantine_put_in_place(q, name) : rc;
}
