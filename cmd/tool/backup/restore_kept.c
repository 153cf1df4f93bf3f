/* restore_kept.c - see restore_kept.h. */
#include "cmd/tool/backup/restore_kept.h"

#include <inttypes.h>

#include "cmd/tool/backup/backup_folder.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/state/consumer/consumer.h"
#include "store/state/stream/backup.h"

#define CLOCK_SLACK_NS (2 * (int64_t)NS_PER_S) /* The target's clock may be ahead by this much. */

int64_t restore_kept_newest_consumer(const struct stream *s)
{
    int64_t newest_ns = 0;
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        if (c->created_ns > newest_ns) newest_ns = c->created_ns;
    }
    return newest_ns;
}

static bool expired(const struct stream *s, const struct store_msg *m, int64_t now_ns)
{
    int64_t ttl_ns = s->config.allow_msg_ttl ? header_read_ttl(m->header) : 0;
    int64_t age_ns = now_ns + CLOCK_SLACK_NS - m->time_ns;
    if (ttl_ns < 0) return false;
    return (ttl_ns > 0 && age_ns >= ttl_ns) ||
           (s->config.max_age_ns > 0 && age_ns >= s->config.max_age_ns);
}

/* Counts the messages that a restore would send, and that would then stay. */
static int count_lasting(struct stream *s, int64_t now_ns, uint64_t *count)
{
    struct store_cursor cursor = {0};
    struct writer removals = {0};
    struct store_msg m;
    stream_seq next = stream_counts(s).first;
    int rc = 0;
    backup_removals(s, &removals);
    while (rc == 0 || rc == E_AGAIN) {
        rc = store_next(s->store, &next, NULL, 0, UINT32_MAX, &cursor, &m);
        if (rc != 0 || backup_removed(writer_all(&removals), &m) || backup_unswept(s, &m)) continue;
        *count += !expired(s, &m, now_ns) && !backup_leaves_by_itself(s, &m);
    }
    writer_free(&removals);
    store_cursor_close(&cursor);
    return rc == E_NOTFOUND ? 0 : backup_fail(E_CORRUPT, "the backup is damaged");
}

int restore_kept_check(struct stream *s, struct restore_kept target, int64_t now_ns)
{
    struct restore_kept wanted = {0};
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        wanted.consumers += backup_consumer_lasts(c);
    }
    if (target.messages >= stream_counts(s).msgs) {
        wanted.messages = target.messages;
    } else if (count_lasting(s, now_ns, &wanted.messages) != 0) {
        return E_CORRUPT;
    }
    if (target.messages >= wanted.messages && target.consumers >= wanted.consumers) return 0;
    return backup_fail(E_EXISTS,
                       "stream %.*s of account %.*s was not restored: the target has it, but with "
                       "%" PRIu64 " of the backup's %" PRIu64 " messages and %" PRIu64
                       " of its %" PRIu64 " consumers. Delete it to restore it",
                       (int)s->config.name.bytes, s->config.name.at, (int)s->account.bytes,
                       s->account.at, target.messages, wanted.messages, target.consumers,
                       wanted.consumers);
}
