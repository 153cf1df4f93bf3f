/* doctor_remote.h - asks a running node for a monitoring answer, over HTTP or the system account.
 */
#pragma once

#include "cmd/tool/tool_options.h"
#include "store/base/writer.h"

struct doctor_question {
    struct tool_login *login;
    const char *path;           /* For HTTP, with the query. */
    const char *subject, *body; /* For the system account. */
};

/* Appends the JSON to `answer`. If the flags name no server, it tries this machine's usual ports
 * and then the variables. Blocks. Returns false after printing the reason to stderr. */
bool doctor_remote_ask(const struct doctor_question *q, struct writer *answer);
