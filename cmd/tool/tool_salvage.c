/* tool_salvage.c - `gannet salvage`: saves what it can of a damaged store that has no other copy.
 * It says what is lost, and keeps what was damaged in jetstream/damaged-<time>.
 *
 * A node has its data twice: as state, flushed as of one entry, and in its log.
 *
 *   state good, log damaged    a new log gets the entries behind the state, up to the first that
 *                              can't be read. Not while others have copies: this node would be a
 *                              cluster beside theirs
 *   state damaged, log whole   when the log still has its first entry, all of it is replayed into a
 *                              new state: nothing is lost
 *   both damaged               the same, if the log's first entries can be read
 *   copied while in use        the state goes back to the last one whose tables are all there, and
 *                              gets a new log as in the first case
 *   else                       nothing can be done here; nothing is changed
 *
 *   both good, and most of     on demand this node alone is the cluster from now on, with all that
 *   the cluster lost for good  its state and log have; what only the others had is lost
 *
 * Blocks of messages that are damaged in a good state stay where they are: they are refused to who
 * asks for them, and all others are served. But the node ends when one of them is to be removed,
 * for its age or by a client, and again at each start: so on demand they are given up. */
#include <grp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "cluster/recovery/boots.h"
#include "cluster/recovery/quarantine.h"
#include "cluster/recovery/quarantine_space.h"
#include "cmd/common/store_key.h"
#include "cmd/common/store_lock.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/tool_wait.h"
#include "cmd/tool/tools.h"
#include "raft/history_file.h"
#include "raft/libraft/members.h"
#include "raft/log/log.h"
#include "raft/salvage.h"
#include "store/base/err.h"
#include "store/kv/rocks_rewind.h"
#include "store/state/state.h"
#include "store/store.h"

struct salvage_job {
    struct env *env;
    struct quarantine quarantine;
    char log_dir[1100], data_dir[1100];
    const char *name, *key_file;
    struct keyring keyring;
    int store_rc, log_rc;
    struct store_at at;
    log_index first, last;
    log_term term; /* of the last */
    struct log_rescue rescued; /* The intact entries that the state lacks. */
    node_id self;
    size_t members; /* of the cluster, as the log knows */
    struct boots boots; /* Its members are those who hold copies. */
    bool alone;     /* most of the cluster is lost: it was said so */
    bool forgo;     /* what can't be read may go */
    bool torn;      /* The state lacks tables. */
    bool rewound;   /* data_dir is an earlier state, in the folder `refill`. */
};

static uint64_t identity(void)
{
    return XXH3_64bits("gannet", 6);
}

/* After these errors the data may be whole, so nothing may be set aside. */
static bool is_failed_call(int rc)
{
    return rc == E_IO || rc == E_FULL || rc == E_DENIED || rc == E_VERSION || rc == E_BUSY;
}

static int open_store(struct salvage_job *j, uint64_t budget_bytes, struct store **store)
{
    struct store_options o = {.env = j->env, .budget_bytes = budget_bytes};
    int rc = kv_rocks_open(j->env, j->data_dir, MIB(16), &o.kv);
    return rc == 0 ? store_open(&o, store, &j->at) : rc;
}

static void look_at_log(struct salvage_job *j)
{
    struct log *log = NULL;
    struct log_options o = {.env = j->env, .dir = j->log_dir, .identity = identity()};
    j->log_rc = log_open(&o, &log);
    if (j->log_rc != 0) return;
    j->first = log_first(log);
    j->last = log_last(log);
    j->term = log_term_at(log, j->last);
    j->self = boots_node_id(log_facts(log)->incarnation);
    struct conf members;
    int rc = members_in_log(log, j->last, &members);
    if (rc == 0) j->members = members.count;
    bool fits =
        j->at.index == 0 ? j->first == 1 : j->at.index <= j->last && j->at.index + 1 >= j->first;
    if (j->store_rc == 0 && !fits) j->log_rc = E_CORRUPT;
    if (is_failed_call(rc)) j->log_rc = rc;
    log_close(log);
}

/* Opening a log reads only its newest file, so this also finds damage in the older ones. */
static int read_entries(struct salvage_job *j)
{
    struct log_options o = {.env = j->env, .dir = j->log_dir, .identity = identity()};
    if (j->store_rc != 0) j->at = (struct store_at){0};
    j->rescued = (struct log_rescue){.after = j->at.index, .after_term = j->at.term};
    int rc = log_rescue_read(&o, &j->rescued);
    bool replayed = j->store_rc == 0 || j->first == 1;
    if (j->log_rc == 0 && replayed && j->at.index + j->rescued.count < j->last)
        j->log_rc = E_CORRUPT;
    return rc == 0 && is_failed_call(j->rescued.unread) ? j->rescued.unread : rc;
}

static int make_empty_folder(struct env *env, const char *dir)
{
    bool any = false;
    int rc = env->ops->mkdir(env, dir);
    if (rc == 0) rc = env->ops->dir_list(env, dir, quarantine_note_any, &any);
    return rc == 0 && any ? E_IO : rc;
}

/* With --yes-i-lost-a-majority the node keeps its identity, by which the others know its fork. */
static bool keeps_identity(const struct salvage_job *j)
{
    return j->alone && j->boots.incarnation != 0;
}

static int write_log(struct salvage_job *j, const char *dir)
{
    struct history_file history;
    int rc = j->env->ops->mkdir(j->env, dir);
    if (rc == 0) rc = history_file_load(j->env, j->log_dir, &history);
    if (rc == 0) rc = history_file_store(j->env, dir, &history);
    if (rc != 0) return rc;
    uint64_t incarnation = keeps_identity(j) ? j->boots.incarnation : boots_new_incarnation(j->env);
    struct salvage_options o = {.env = j->env,
                                .dir = dir,
                                .identity = identity(),
                                .incarnation = incarnation,
                                .self = boots_node_id(incarnation),
                                .name = j->name,
                                .index = j->at.index,
                                .term = j->at.term,
                                .rescued = &j->rescued};
    rc = salvage_log(&o);
    return rc == 0 && j->alone ? salvage_majority(&o, &j->last) : rc;
}

static int make_refill(struct salvage_job *j, char refill[QUARANTINE_PATH_BYTES])
{
    quarantine_path(j->quarantine.dir, QUARANTINE_REFILL, refill);
    if (j->rewound) return 0;
    quarantine_space_delete(&j->quarantine, QUARANTINE_REFILL);
    return make_empty_folder(j->env, refill);
}

static int is_alone_now(struct salvage_job *j)
{
    j->members = j->boots.members = 1; /* nobody else has a copy */
    int rc = boots_store(j->env, j->quarantine.dir, &j->boots);
    if (rc != 0) {
        printf("%s/boots: %s\n", j->quarantine.dir, err_text(rc));
        return rc;
    }
    quarantine_unmark(&j->quarantine); /* nobody is left to fetch a better state from */
    printf("this node is the only member of its cluster now, with all %llu entries of its log. What "
           "only the others had is lost. Start it, then the others: those with empty folders join; "
           "those with data set it aside and join too, unless they have later entries\n",
           (unsigned long long)j->last);
    return 0;
}

/* The old log stays in place until the new one is durable, so a run that fails can be repeated. */
static int new_log(struct salvage_job *j)
{
    char refill[QUARANTINE_PATH_BYTES], dir[QUARANTINE_PATH_BYTES];
    int rc = make_refill(j, refill);
    quarantine_path(refill, "log", dir);
    if (rc == 0) rc = write_log(j, dir);
    if (rc == 0 && j->store_rc != 0) rc = quarantine_set_aside(&j->quarantine, "data");
    if (rc == 0 && !keeps_identity(j)) rc = quarantine_set_aside(&j->quarantine, "boots");
    unsigned long long kept = j->at.index + j->rescued.count;
    unsigned long long seen = j->rescued.seen > kept ? j->rescued.seen : kept;
    if (rc == 0) {
        /* A later run or a start may complete this step, and neither knows what was lost. */
        printf("putting a new log in place: it ends with entry %llu of %llu\n", kept, seen);
        (void)fflush(stdout);
        rc = quarantine_put_in_place(&j->quarantine, QUARANTINE_REFILL);
    }
    if (rc != 0) {
        printf("%s: the log can't be made anew: %s\n", j->quarantine.dir, err_text(rc));
        return rc;
    }
    printf("%s set aside in %s. Everything up to entry %llu is kept, %zu "
           "entries of it from the log; what came after it, and only that, is lost. The last "
           "readable entry was %llu\n",
           j->rewound ? "the store lacked files: it is" : "the log was damaged: it is",
           j->quarantine.dir, kept, j->rescued.count, seen);
    return j->alone ? is_alone_now(j) : 0;
}

static int go_on_alone(struct salvage_job *j)
{
    struct salvage_options o = {
        .env = j->env, .dir = j->log_dir, .identity = identity(), .self = j->self};
    int rc = salvage_majority(&o, &j->last);
    if (rc == 0) return is_alone_now(j);
    printf("%s: %s\n", j->log_dir,
           rc == E_NOTFOUND ? "this node was no member: choose another one" : err_text(rc));
    return rc;
}

static void flushed(void *ctx, struct store_at at)
{
    (void)at;
    env_uv_stop(ctx);
}

/* The state stays at its entry: what the log has behind it is applied to what is left. */
static int forgo_in(struct salvage_job *j, struct store *store, uint64_t *gone)
{
    static const struct state_watcher nobody;
    struct state_options o = {.store = store, .at = j->at, .watcher = &nobody};
    struct state *state = NULL;
    int rc = state_open(&o, &state);
    if (rc != 0) return rc;
    rc = state_forgo_damaged(state, gone);
    if (rc == 0 && *gone != 0) {
        rc = state_flush(state, flushed, j->env);
        if (rc == 0) env_uv_run(j->env);
    }
    state_close(state);
    return rc;
}

static int forgo_damaged(struct salvage_job *j)
{
    if (j->members > 1) {
        printf("other nodes have copies: start the server, and it heals from them\n");
        return E_INVAL;
    }
    struct store *store = NULL;
    uint64_t gone = 0;
    int rc = open_store(j, MIB(64), &store);
    if (rc == 0) rc = forgo_in(j, store, &gone);
    if (store != NULL) store_close(store);
    if (rc == 0)
        printf("%llu messages could not be read, and are given up\n", (unsigned long long)gone);
    else
        printf("%s: %s; nothing was changed\n", j->data_dir, err_text(rc));
    return rc;
}

static bool others_heal(const struct salvage_job *j)
{
    if (j->boots.members <= 1 || j->alone) return false;
    printf("the store is damaged, and other nodes have copies: start the server, and it heals from them. "
           "Nothing was changed. If they are lost for good: --yes-i-lost-a-majority\n");
    return true;
}

/* Prepares the last whole state in the folder `refill`. E_CORRUPT: there is none. */
static int rewind_state(struct salvage_job *j)
{
    char refill[QUARANTINE_PATH_BYTES], from[sizeof j->data_dir];
    struct store *store = NULL;
    uint64_t gone = 0;
    memcpy(from, j->data_dir, sizeof from);
    snprintf(j->data_dir, sizeof j->data_dir, "%s/" QUARANTINE_REFILL "/data", j->quarantine.dir);
    int rc = make_refill(j, refill);
    if (rc == 0) rc = make_empty_folder(j->env, j->data_dir);
    if (rc == 0) rc = rocks_rewind(j->env, from, j->data_dir);
    if (rc == 0) rc = open_store(j, MIB(64), &store);
    if (rc == 0) rc = forgo_in(j, store, &gone);
    if (store != NULL) store_close(store);
    if (rc != 0) {
        quarantine_space_delete(&j->quarantine, QUARANTINE_REFILL);
        return rc;
    }
    printf("%s lacks files, as a copy does that was made while the server ran. Its last whole state "
           "is that of entry %llu; %llu of that state's messages were in the missing files, and are "
           "given up\n", from, (unsigned long long)j->at.index, (unsigned long long)gone);
    j->rewound = true;
    j->store_rc = 0;
    log_rescue_free(&j->rescued);
    return read_entries(j);
}

static int salvage(struct salvage_job *j)
{
    /* A log with every entry loses nothing. */
    if (j->torn && (j->log_rc != 0 || j->first != 1)) {
        if (others_heal(j)) return E_INVAL;
        int rc = rewind_state(j);
        if (rc == 0) return new_log(j);
        if (rc != E_CORRUPT || j->rewound) {
            printf("%s: %s; nothing was changed\n", j->quarantine.dir, err_text(rc));
            return rc;
        }
        j->at = (struct store_at){0};
    }
    if (j->store_rc == 0 && j->log_rc == 0 && j->alone) {
        int rc = go_on_alone(j);
        return rc == 0 && j->forgo ? forgo_damaged(j) : rc;
    } else if (j->store_rc == 0 && j->log_rc == 0 && j->forgo) {
        return forgo_damaged(j);
    } else if (j->store_rc == 0 && j->log_rc == 0) {
        printf("nothing is damaged that would keep the server from starting; the log ends with "
               "entry %llu of term %llu\nif the server exits at a message that it can't read, "
               "--forgo-damaged-messages gives such messages up\n",
               (unsigned long long)j->last, (unsigned long long)j->term);
        return 0;
    } else if (j->log_rc != 0 && j->at.index + j->rescued.count != 0) {
        return others_heal(j) ? E_INVAL : new_log(j);
    } else if (j->log_rc == 0 && j->first == 1) {
        int rc = quarantine_set_aside(&j->quarantine, "data");
        printf(rc == 0 ? "the state was damaged: it is set aside in %s. The log has all %llu "
                         "entries: the next start replays them; nothing is lost\n"
                       : "%s: the state can't be set aside (%llu entries)\n",
               j->quarantine.dir, (unsigned long long)j->last);
        return rc == 0 && j->alone ? go_on_alone(j) : rc;
    } else {
        printf("%s: nothing can be saved here (state: %s; log: %s); nothing was changed. Restore a "
               "backup\n",
               j->quarantine.dir, err_text(j->store_rc), err_text(j->log_rc));
    }
    return E_CORRUPT;
}

static const char usage[] =
    "usage: gannet salvage --store DIR [--yes-i-lost-a-majority] [--forgo-damaged-messages]\n"
    "                      [--name SERVER] [--key-file FILE]\n";

static bool read_words(struct salvage_job *j, int argc, char **argv, const char **dir)
{
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--store", "DIR", "store_dir of a stopped node, which holds jetstream/. What is damaged is "
         "set aside and made anew, unless other nodes have copies", .text = dir},
        {"--yes-i-lost-a-majority", NULL, "this node goes on alone: what only the others had is lost",
         .on = &j->alone},
        {"--forgo-damaged-messages", NULL, "gives up messages that can't be read, and only those",
         .on = &j->forgo},
        {"--name", "SERVER", "its name in a log that is made anew (salvaged)", .text = &j->name},
        {"--key-file", "FILE", COMMAND_LINE_KEY_HELP, .text = &j->key_file},
    };
    /* clang-format on */
    const struct command_line line = {"gannet salvage", usage, options, ARRAY_COUNT(options), "--store /var/lib/gannet"};
    if (!command_line_read(&line, argc, argv)) return false;
    return *dir != NULL || command_line_refuse(&line, "give --store");
}

int tool_salvage_become_owner(const char *dir)
{
    struct stat info;
    if (geteuid() != 0 || stat(dir, &info) != 0 || info.st_uid == 0) return 0;
    bool done = setgroups(0, NULL) == 0 && setgid(info.st_gid) == 0 && setuid(info.st_uid) == 0;
    store_key_hide(); /* Changing the user may have turned core dumps on again. */
    if (!done) printf("%s belongs to user %u: run this as that user\n", dir, info.st_uid);
    return done ? 0 : E_DENIED;
}

static bool wait_until_free(const char *dir, const struct tool_wait *wait)
{
    while (!store_lock_take(dir, STORE_LOCK_WRITE)) {
        if (!tool_wait_again(wait)) return false;
    }
    return true;
}

static bool cannot_judge(const char *dir, int rc)
{
    if (!is_failed_call(rc)) return false;
    printf("%s cannot be examined: %s; nothing was changed%s\n", dir, err_text(rc),
           rc == E_IO ? ". If the disk is failing, copy the store to another one first" : "");
    return true;
}

static bool complete_earlier_run(struct quarantine *q)
{
    int rc = quarantine_restore_finish(q);
    if (!is_failed_call(rc)) return true;
    printf("%s cannot be examined, or an unfinished salvage cannot be completed: %s. Check the "
           "disk, and run this again\n",
           q->dir, err_text(rc));
    return false;
}

int tool_salvage(int argc, char **argv)
{
    static struct salvage_job j;
    const char *dir = NULL;
    j.name = "salvaged";
    struct tool_wait wait;
    if (!read_words(&j, argc, argv, &dir) || !tool_wait_start(&wait)) return EXIT_USAGE;
    j.env = env_uv_new();
    quarantine_init(&j.quarantine, j.env, dir);
    j.quarantine.salvages = true;
    snprintf(j.log_dir, sizeof j.log_dir, "%s/log", j.quarantine.dir);
    snprintf(j.data_dir, sizeof j.data_dir, "%s/data", j.quarantine.dir);
    if (!wait_until_free(j.quarantine.dir, &wait)) {
        printf("%s is in use: stop the server first\n", j.data_dir);
        return EXIT_CORRUPT;
    }
    /* The operator's key file may be readable only by root. */
    int key_rc = store_key_unlock(&j.keyring, j.env, j.quarantine.dir, j.key_file);
    if (key_rc != 0) return key_rc == E_KEY ? EXIT_KEY : EXIT_USAGE;
    if (tool_salvage_become_owner(j.log_dir) != 0) return EXIT_USAGE;
    if (!complete_earlier_run(&j.quarantine)) return EXIT_DISK;
    /* The log may have come into place only now. */
    if (tool_salvage_become_owner(j.log_dir) != 0) return EXIT_USAGE;
    bool any = false;
    int rc = j.env->ops->dir_list(j.env, j.log_dir, quarantine_note_any, &any);
    if (rc != 0 || !any) {
        printf("%s holds no store of Gannet's\n", dir);
        return EXIT_USAGE;
    }
    struct store *store = NULL;
    if (cannot_judge(j.data_dir, rocks_rewind_needed(j.env, j.data_dir, &j.torn))) return EXIT_DISK;
    j.store_rc = j.torn ? E_CORRUPT : open_store(&j, MIB(16), &store);
    if (cannot_judge(j.data_dir, j.store_rc)) return EXIT_DISK;
    if (j.store_rc == 0) store_close(store);
    if (cannot_judge(j.quarantine.dir, boots_load(j.env, j.quarantine.dir, &j.boots)))
        return EXIT_DISK;
    look_at_log(&j);
    if (cannot_judge(j.log_dir, j.log_rc)) return EXIT_DISK;
    if (j.store_rc == E_KEY || j.log_rc == E_KEY) {
        printf("%s/keys does not belong to this store; nothing was changed\n", j.quarantine.dir);
        return EXIT_KEY;
    }
    rc = read_entries(&j);
    if (rc != 0 && !cannot_judge(j.log_dir, rc))
        printf("%s: %s; nothing was changed\n", j.log_dir, err_text(rc));
    if (rc == 0) rc = salvage(&j);
    log_rescue_free(&j.rescued);
    env_uv_free(j.env);
    return rc == 0 ? 0 : is_failed_call(rc) ? EXIT_DISK : EXIT_CORRUPT;
}
