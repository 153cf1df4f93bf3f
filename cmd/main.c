/* main.c - the program: flags, then the config, then a node until a signal stops it. */
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "cmd/commands.h"
#include "cmd/common/store_key.h"

/* For jemalloc, which release builds are linked with: over months of small messages that come and
 * go its memory doesn't break up as glibc's does, and what is free for ten seconds goes back.
 * Blocks and batches are kept by threads, too (tcache_max): a tenth less CPU per message of 1 KiB.
 */
extern const char *malloc_conf;
const char *malloc_conf = "narenas:2,background_thread:true,tcache_max:1048576";

/* Each client is a descriptor, and shells allow 1024 unless asked: Go's runtime does the same. */
static void allow_files(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files);
}

/* A process that started itself again would be called exe: no --signal and no pkill finds that. */
static void take_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    (void)prctl(PR_SET_NAME, slash == NULL ? path : slash + 1);
}

int main(int argc, char **argv)
{
    store_key_hide_variables();
    if (argc > 0) take_name(argv[0]);
    signal(SIGPIPE, SIG_IGN);
    allow_files();
    return commands_main(argc, argv);
}
