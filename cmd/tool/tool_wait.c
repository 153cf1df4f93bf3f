/* tool_wait.c - see tool_wait.h. */
#include "cmd/tool/tool_wait.h"

#include <poll.h>
#include <stdio.h>

#include "cmd/common/variable.h"
#include "cmd/tool/progress.h"
#include "store/base/text.h"

#define PAUSE_MS 1000
#define SECONDS_MAX 86400

bool tool_wait_start(struct tool_wait *w)
{
    static struct arena texts;
    const char *value = variable_without_comment(&texts, variable_value("GANNET_WAIT"));
    uint64_t seconds = 0;
    if (value != NULL && (!text_to_u64(text_of(value), &seconds) || seconds > SECONDS_MAX)) {
        (void)fprintf(stderr, "gannet: GANNET_WAIT must be a number of seconds, at most %d\n",
                      SECONDS_MAX);
        return false;
    }
    w->until_ms = progress_now_ms() + (int64_t)seconds * 1000;
    return true;
}

bool tool_wait_again(const struct tool_wait *w)
{
    if (progress_now_ms() >= w->until_ms) return false;
    (void)poll(NULL, 0, PAUSE_MS);
    return true;
}
