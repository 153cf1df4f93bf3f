/* remote_retire.c - see remote_retire.h. */
#include "broker/js/stream/remote_retire.h"

#include <stdio.h>

#include "broker/js/common/runtime.h"
#include "store/state/stream/sources.h"

struct consumer_name remote_retire_name(const struct js_stream *js, uint64_t identity)
{
    bool unique = state_level(js->engine->o.state) >= LEVEL_SOURCE_HISTORY;
    return remote_consumer_name(js->stream, js->engine->o.domain, identity, unique);
}

void remote_retire_one(struct js_stream *js, struct text deletion, struct consumer_name name)
{
    char subject[2 * LIMIT_SUBJECT_BYTES];
    if (deletion.bytes == 0) return;
    (void)snprintf(subject, sizeof subject, "%.*s%s", (int)deletion.bytes, deletion.at, name.text);
    struct message m = {
        .account = js->account, .subject = text_of(subject), .reply = TEXT("$JSC.R.deleted")};
    (void)router_publish(js->engine->o.router, &m);
}

void remote_retire_renamed(struct js_stream *js, struct text deletion, uint64_t identity)
{
    struct consumer_name old =
        remote_consumer_name(js->stream, js->engine->o.domain, identity, false);
    if (strcmp(old.text, remote_retire_name(js, identity).text) != 0)
        remote_retire_one(js, deletion, old);
}

void remote_retire_removed(struct js_stream *js, struct text deletion, uint32_t origin)
{
    const struct source_former *former = NULL;
    for (size_t i = 0; origin != 0 && (former = sources_former(js->stream, i)) != NULL; i++) {
        if (former->origin != origin) continue;
        remote_retire_one(js, deletion, remote_retire_name(js, former->identity));
        remote_retire_renamed(js, deletion, former->identity);
    }
}
