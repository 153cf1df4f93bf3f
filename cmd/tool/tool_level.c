/* tool_level.c - `gannet raise-level`: ends the hold on the feature level (see level_watch.h). */

#include <unistd.h>

#include "cmd/node/level_watch.h"
#include "cmd/tool/command_line.h"
#include "cmd/tool/tool_client.h"
#include "cmd/tool/tools.h"
#include "store/base/err.h"

#define PAUSE_US 100000
#define TRIES 150

static const char usage[] =
    "usage: gannet raise-level [login options]\n"
    "Raises the cluster to the feature level of its version, although max_feature_level holds it.\n"
    "After that no node can go back to an earlier version. Needs a user of the system account.\n";

static int fail(const char *why, struct text detail)
{
    (void)fprintf(stderr, "gannet raise-level: %s%.*s\n", why, (int)detail.bytes, detail.at);
    return EXIT_USAGE;
}

static int raise_level(struct tool_client *c)
{
    for (int i = 0; i < TRIES; i++) {
        struct text answer = {0};
        int rc = tool_client_request(c, LEVEL_WATCH_SUBJECT, TEXT(""), &answer);
        if (rc == E_NOTFOUND || (rc == 0 && answer.bytes == 0))
            return fail("the user is not in the system account, or the node has an earlier version "
                        "or no JetStream",
                        TEXT(""));
        if (rc != 0) return fail(c->error, TEXT(""));
        struct text rest = {answer.at + 1, answer.bytes - 1};
        if (answer.at[0] == LEVEL_WATCH_REFUSED) return fail("", rest);
        if (answer.at[0] == LEVEL_WATCH_DONE) {
            printf("The cluster is at feature level %.*s\n", (int)rest.bytes, rest.at);
            return 0;
        }
        (void)usleep(PAUSE_US);
    }
    return fail("the cluster has not confirmed the new level; check its quorum", TEXT(""));
}

int tool_level(int argc, char **argv)
{
    static struct tool_client client;
    struct tool_login login = {.name = "gannet raise-level"};
    const struct command_line_option option = {"--", .login = &login};
    const struct command_line line = {login.name, usage, &option, 1,
                                      "-s nats://node1:4222 --user admin"};
    if (!command_line_read(&line, argc, argv) || !tool_options_finish(&login, true))
        return EXIT_USAGE;
    if (login.url == NULL) return fail("give --server; see --help", TEXT(""));
    int status = tool_client_login(&client, &login) == 0 ? raise_level(&client)
                                                         : fail(client.error, TEXT(""));
    tool_client_close(&client);
    return status;
}
