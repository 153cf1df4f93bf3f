/* tool_failover.c - `gannet failover`: asks the running remote node to become the cluster, or to be
 * a remote node again (cmd/node/node_site.h). */
#include <stdio.h>
#include <unistd.h>

#include "cmd/node/node_site.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/tools.h"
#include "store/base/err.h"
#include "store/base/file.h"

#define TAKEN_S 5  /* The node finds a request within this time. */
#define DONE_S 120 /* The way back may wait for a node of the main site that catches up. */
#define LOOK_US 20000

static const char usage[] = "usage: gannet failover --store DIR [--back]\n";

/* Returns the kind of the node's last answer, or 0 if there is none. */
static char await_answer(struct env *env, const char *path, char answer[NODE_SITE_TEXT_BYTES + 1])
{
    for (int64_t us = 0; us < (answer[0] == 0 ? TAKEN_S : DONE_S) * INT64_C(1000000);
         us += LOOK_US) {
        size_t got = 0;
        if (file_read(env, path, 0, answer, NODE_SITE_TEXT_BYTES, &got) == 0) answer[got] = '\0';
        if (answer[0] == NODE_SITE_DONE || answer[0] == NODE_SITE_REFUSED) break;
        (void)usleep(LOOK_US);
    }
    return answer[0];
}

static int ask(struct env *env, const char *dir, bool back)
{
    char request[64], answer[NODE_SITE_TEXT_BYTES + 1] = "";
    char request_path[QUARANTINE_PATH_BYTES], answer_path[QUARANTINE_PATH_BYTES];
    quarantine_path(dir, NODE_SITE_REQUEST, request_path);
    quarantine_path(dir, NODE_SITE_ANSWER, answer_path);
    (void)snprintf(request, sizeof request, "%s %lld", back ? "back" : "over",
                   (long long)(env_wall_ns(env) / (int64_t)NS_PER_S) + DONE_S);
    (void)env->ops->unlink(env, answer_path);
    int rc = file_replace(env, dir, NODE_SITE_REQUEST, NODE_SITE_REQUEST ".new", text_of(request));
    if (rc != 0) {
        (void)fprintf(stderr, "gannet failover: cannot write to %s: %s\n", dir, err_text(rc));
        return EXIT_USAGE;
    }
    char kind = await_answer(env, answer_path, answer);
    (void)env->ops->unlink(env, request_path);
    (void)env->ops->unlink(env, answer_path);
    if (kind == NODE_SITE_DONE) {
        printf("%s\n", answer + 1);
        return 0;
    }
    const char *why = answer + 1;
    if (kind == 0) why = "no node with cluster.remote runs on this store; start it first";
    if (kind == NODE_SITE_WORKING) why = "the node has begun, but not finished; see its log";
    (void)fprintf(stderr, "gannet failover: %s\n", why);
    return EXIT_USAGE;
}

int tool_failover(int argc, char **argv)
{
    bool back = false;
    const char *store = NULL;
    /* clang-format off */
    const struct command_line_option options[] = {
        {"--store", "DIR", "store_dir of a running node with cluster.remote. The node becomes the "
         "only member of the cluster and takes clients. What it had not received is lost",
         .text = &store},
        {"--back", NULL, "once the main site has joined it, makes the node a remote one again",
         .on = &back},
    };
    /* clang-format on */
    const struct command_line line = {"gannet failover", usage, options, ARRAY_COUNT(options),
                                      "--store /var/lib/gannet"};
    if (!command_line_read(&line, argc, argv)) return EXIT_USAGE;
    if (store == NULL && !command_line_refuse(&line, "give --store")) return EXIT_USAGE;
    struct env *env = env_uv_new();
    struct quarantine folder;
    char dir[QUARANTINE_PATH_BYTES];
    quarantine_init(&folder, env, store);
    quarantine_path(folder.dir, "log", dir);
    int status = tool_salvage_become_owner(dir) == 0 ? ask(env, dir, back) : EXIT_USAGE;
    env_uv_free(env);
    return status;
}
