/* rocks_room.c - see rocks_room.h. While a flush waits, reads go on, and entries are applied up to
 * the store's budget. */
#include "store/kv/rocks_room.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "store/base/env.h"
#include "store/base/logger.h"
#include "store/base/reserve_file.h"

#define AGAIN_NS (50 * (long)NS_PER_MS)
#define TELL_FIRST 20 /* tries: a second; a node that starts is silent until then */
#define TELL_EVERY 200
#define PATH_BYTES 4096

static atomic_bool ending, impatient;
static struct env *_Atomic reserve_env; /* NULL: there is no reserve. */
static char reserve_dir[PATH_BYTES];

void rocks_room_use_reserve(struct env *env, const char *log_dir)
{
    if (env != NULL) (void)snprintf(reserve_dir, sizeof reserve_dir, "%s", log_dir);
    atomic_store(&reserve_env, env);
}

static bool take_reserve(uint64_t bytes)
{
    struct env *env = atomic_load(&reserve_env);
    return env != NULL && reserve_file_take(env, reserve_dir, bytes);
}

void rocks_room_never_wait(void)
{
    atomic_store(&impatient, true);
}

void rocks_room_end(void)
{
    atomic_store(&ending, true);
}

void rocks_room_wait(uint64_t bytes, bool may_take_reserve, unsigned *waits)
{
    const struct timespec pause = {.tv_nsec = AGAIN_NS};
    if (may_take_reserve && take_reserve(bytes)) return;
    if (atomic_load(&impatient)) FATAL(EXIT_DISK, "The disk is full");
    if (atomic_load(&ending)) {
        LOG(INF, "Disk full during shutdown; skipping the final flush. The next start replays "
                 "the changes from the Raft log");
        _exit(EXIT_SUCCESS);
    }
    if (++*waits % TELL_EVERY == TELL_FIRST)
        LOG_CODE(ERR, LOG_DISK_FULL,
                 "The disk is full, and the store's writes wait. Free some space or grow the "
                 "volume");
    nanosleep(&pause, NULL);
}
