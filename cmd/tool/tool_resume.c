/* tool_resume.c - `gannet resume`: resumes the suspended work of a stream (suspension.h). */
#include <inttypes.h>

#include "cmd/tool/command_line.h"
#include "cmd/tool/js_answer.h"
#include "cmd/tool/tool_client.h"
#include "cmd/tool/tools.h"
#include "store/base/err.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"

static const char usage[] =
    "usage: gannet resume --stream NAME [--account NAME] [--server URL] [login options]\n"
    "Resumes the consumers, the copying and the schedules of a stream that the cluster has\n"
    "suspended after crashes. `gannet doctor` names them.\n";

struct outcome {
    uint64_t resumed;
    struct js_answer_error *error;
};
static const struct json_in_field outcome_fields[] = {
    JSON_IN(outcome, resumed, U64),
    JSON_IN(outcome, error, OBJECT, .table = &js_answer_error_table),
};
static const struct json_in_table outcome_table = JSON_IN_TABLE(outcome, outcome_fields);

static int fail(struct text why)
{
    (void)fprintf(stderr, "gannet resume: %.*s\n", (int)why.bytes, why.at);
    return EXIT_USAGE;
}

static int resume(struct tool_client *c, struct arena *a, const char *account, const char *stream)
{
    struct outcome outcome = {0};
    const char *subject = account == NULL
                              ? arena_print(a, "$JS.API.STREAM.RESUME.%s", stream)
                              : arena_print(a, "$JS.API.ACCOUNT.RESUME.%s.%s", stream, account);
    int rc = tool_client_ask(c, a, subject, TEXT(""), &outcome_table, &outcome);
    if (rc == E_NOTFOUND) return fail(TEXT("the server has an earlier version or no JetStream"));
    if (rc != 0) return fail(text_of(c->error));
    if (outcome.error != NULL && outcome.error->err_code == JS_NOT_ENABLED_FOR_ACCOUNT)
        return fail(TEXT("JetStream is not enabled for the account. A user of the system account "
                         "must give --account, and any other user must leave it out"));
    if (outcome.error != NULL) return fail(outcome.error->description);
    if (outcome.resumed == 0) return fail(TEXT("the stream has no suspended work"));
    printf("Resumed the work of stream %s: %" PRIu64 " suspension%s ended\n", stream,
           outcome.resumed, outcome.resumed == 1 ? "" : "s");
    return 0;
}

int tool_resume(int argc, char **argv)
{
    static struct tool_client client;
    struct tool_login login = {.name = "gannet resume"};
    const char *account = NULL;
    const char *stream = NULL;
    const struct command_line_option options[] = {
        {"--stream", "NAME", "the stream", .text = &stream, .once = true},
        {"--account", "NAME", "its account, for a user of the system account", .text = &account},
        {"--", .login = &login},
    };
    const struct command_line line = {login.name, usage, options, ARRAY_COUNT(options),
                                      "--stream main-queue -s nats://node1:4222"};
    if (!command_line_read(&line, argc, argv) || !tool_options_finish(&login, true))
        return EXIT_USAGE;
    if (stream == NULL || login.url == NULL) return fail(TEXT("give --stream and --server"));
    if (!fields_name_valid(text_of(stream)) ||
        (account != NULL && !fields_subject_valid(text_of(account))))
        return fail(TEXT("the name of the stream or of the account is invalid"));
    struct arena arena = {0};
    int status = tool_client_login(&client, &login) == 0 ? resume(&client, &arena, account, stream)
                                                         : fail(text_of(client.error));
    tool_client_close(&client);
    arena_free(&arena);
    return status;
}
