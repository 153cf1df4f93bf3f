/* sim_main.c - gannet_sim --seed N [--seeds COUNT] [--scenario NAME] [--failures COUNT] [--nodes N]
 *            [--trace]
 * Each seed runs in a process of its own: what a crashed node leaves in memory goes with it, and a
 * node that ends itself fails its seed only. A failing seed prints the command that repeats it. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/base/logger.h"
#include "tests/sim/cluster/sim_cluster.h"
#include "tests/sim/front/sim_front.h"
#include "tests/sim/world/sim_env.h"
#include "tests/sim/mixed/sim_mixed.h"
#include "tests/sim/node/sim_js.h"
#include "tests/sim/leaf/sim_leaf.h"
#include "tests/sim/log/sim_log.h"
#include "tests/sim/world/sim_sched.h"

/* For jemalloc. Half of a seed's time would go into giving pages back and taking them again. */
const char *malloc_conf = "thp:always,dirty_decay_ms:-1,narenas:1";

struct options {
    uint64_t seed, seeds, failures; /* so many failures are enough to look at */
    unsigned nodes;
    const char *scenario;
    bool trace;
};
struct scenario {
    const char *name;
    void (*run)(struct sim *s, unsigned nodes); /* nodes 0: the seed decides */
};
static const struct scenario scenarios[] = {
    {"bulk", sim_js_bulk_run},
    {"cluster", sim_cluster_run},
    {"deferred", sim_js_deferred_run},
    {"history", sim_js_history_run},
    {"idle", sim_js_idle_run},
    {"front", sim_front_run},
    {"leaf", sim_leaf_run},
    {"lease", sim_lease_run},
    {"log", sim_log_run},
    {"mixed", sim_mixed_run},
    {"node", sim_js_run},
};

static const struct scenario *scenario_of(const char *name)
{
    for (const struct scenario *s = scenarios; s < ARRAY_END(scenarios); s++) {
        if (strcmp(s->name, name) == 0) return s;
    }
    return NULL;
}

static bool parse(int argc, char **argv, struct options *o)
{
    static const struct option flags[] = {{"seed", required_argument, NULL, 's'},
                                          {"seeds", required_argument, NULL, 'n'},
                                          {"scenario", required_argument, NULL, 'c'},
                                          {"trace", no_argument, NULL, 't'},
                                          {"failures", required_argument, NULL, 'f'},
                                          {"nodes", required_argument, NULL, 'm'},
                                          {0}};
    for (int flag; (flag = getopt_long(argc, argv, "", flags, NULL)) != -1;) {
        if (flag == 's') o->seed = strtoull(optarg, NULL, 10);
        if (flag == 'n') o->seeds = strtoull(optarg, NULL, 10);
        if (flag == 'c') o->scenario = optarg;
        if (flag == 'f') o->failures = strtoull(optarg, NULL, 10);
        if (flag == 'm') o->nodes = (unsigned)strtoul(optarg, NULL, 10);
        if (flag == 't') o->trace = true;
        if (flag == '?') return false;
    }
    return optind == argc && o->nodes <= FAULT_NODES_MAX && scenario_of(o->scenario) != NULL;
}

static struct sim *running;

/* What nodes mend by themselves, so that no other judge hears of it: apply did different things, or a
 * consumer stood still until the watchdog saw it. */
static void judge(const char *line)
{
    bool differs = !running->skewed && strstr(line, "(STATE-DIFFERS)") != NULL;
    if (differs || strstr(line, "(CONSUMER-STUCK)") != NULL)
        sim_fail(running, "%s", line);
    if (running->rotted || running->skewed) return;
    bool corrupt = strstr(line, "-CORRUPT") != NULL && !running->restored;
    if (corrupt || (!running->restored && strstr(line, "(STORE-ROLLED-BACK)") != NULL))
        sim_fail(running, "no byte was harmed, but: %s", line);
}

/* Replaces libc's, by which FATAL ends a process. A node that exits after a failed call of its disk
 * is started again by its supervisor; every other exit ends the seed. */
void _exit(int status)
{
    struct sim_env *node = running == NULL ? NULL : running->running;
    if (status == EXIT_DISK && node != NULL && node->disk->failed) sim_die(running);
    for (;;)
        syscall(SYS_exit_group, status);
}

static void quiet(enum logger_level level, const char *line)
{
    judge(line);
    if (level == LOGGER_FTL && strstr(line, "(DISK-FAILED)") == NULL) fprintf(stderr, "%s\n", line);
}

static void loud(enum logger_level level, const char *line)
{
    (void)level;
    fprintf(stderr, "             %s\n", line);
    judge(line);
}

static void run_seed(const struct options *o, uint64_t seed)
{
    struct sim sim;
    sim_init(&sim, seed);
    sim.trace = o->trace;
    running = &sim;
    logger_redirect(o->trace ? loud : quiet);
    scenario_of(o->scenario)->run(&sim, o->nodes);
    sim_trace(&sim, "done after %lu events", sim.events);
    fflush(NULL);
    _exit(0);
}

static bool seed_passes(const struct options *o, uint64_t seed)
{
    int status;
    pid_t child = fork();
    if (child == 0) run_seed(o, seed);
    if (child < 0 || waitpid(child, &status, 0) != child) return false;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return true;
    if (WIFSIGNALED(status)) fprintf(stderr, "killed by signal %d\n", WTERMSIG(status));
    fprintf(stderr, "seed %llu failed; again: gannet_sim --scenario %s --seed %llu --trace\n",
            (unsigned long long)seed, o->scenario, (unsigned long long)seed);
    return false;
}

int main(int argc, char **argv)
{
    struct options o = {.seed = 1, .seeds = 1, .failures = 10, .scenario = "cluster"};
    if (!parse(argc, argv, &o)) {
        fprintf(stderr, "gannet_sim --seed N [--seeds COUNT] [--scenario NAME] [--trace]\n");
        return 2;
    }
    uint64_t failed = 0;
    uint64_t seed = o.seed;
    for (; seed < o.seed + o.seeds && failed < o.failures; seed++)
        failed += !seed_passes(&o, seed);
    printf("%s: %llu seeds, %llu failed\n", o.scenario, (unsigned long long)(seed - o.seed),
           (unsigned long long)failed);
    return failed == 0 ? 0 : 1;
}
