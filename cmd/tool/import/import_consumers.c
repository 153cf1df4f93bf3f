/* import_consumers.c - see import_consumers.h.
 *
 * A server reports a consumer's ack floor, but not which later messages are acknowledged. Those are
 * delivered again, which is better than losing any.
 *
 * A nats-server may report an ack floor of 0 until the consumer's first message is acknowledged,
 * even if the consumer began in the middle of the stream. The tool then searches backwards from the
 * last delivered message for the first one. */
#include "cmd/tool/import/import_consumers.h"

#include <string.h>

#include "cmd/tool/import/import_messages.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"

#define WINDOW_FIRST 16
/* In a cluster, one node may give a consumer its time of creation and another a message its time.
 */
#define CLOCK_SKEW_NS NS_PER_S

/* ---- the list ---- */

static void keep_durable(struct import_list *l)
{
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++) {
        const struct import_info *c = &l->at[i];
        bool reader = strncmp(c->name.at, IMPORT_READER_PREFIX, strlen(IMPORT_READER_PREFIX)) == 0;
        if (c->durable && (c->known || !reader)) l->at[kept++] = *c;
    }
    l->count = kept;
}

static int check_known(struct import_server *s, const struct import_list *l)
{
    int rc = 0;
    for (size_t i = 0; i < l->count; i++) {
        const char *name = l->at[i].name.at;
        if (l->at[i].known) continue;
        rc = rc == 0 ? import_server_fail(s, "no leader answers for consumer %s", name)
                     : import_server_fail(s, "%s, %s", s->client.error, name);
    }
    return rc;
}

int import_consumers_list(struct import_server *s,
                          struct arena *a,
                          const char *stream,
                          struct import_list *out)
{
    int64_t since_ms = progress_now_ms();
    int rc = 0;
    do {
        rc = import_info_list(s, a, stream, out);
        if (rc != 0) return rc;
        keep_durable(out);
        rc = check_known(s, out);
    } while (rc != 0 && import_server_retry(s, since_ms));
    return rc;
}

/* ---- where a consumer began ---- */

struct match {
    stream_seq seq;
    int64_t time_ns;
};
struct start_search {
    struct import_server *server;
    const struct import_info *stream, *consumer;
    const struct consumer_config *config;
    struct writer matches; /* struct match, of one window. */
    uint64_t found;        /* Messages from `first` on that the consumer is taken to have got. */
    uint64_t most;         /* The search ends with this many. */
    stream_seq first;
    bool older_taken, done;
};

static bool matches(const struct consumer_config *config, struct text subject)
{
    for (size_t i = 0; i < config->filter_count; i++) {
        if (subject_match(config->filters[i], subject)) return true;
    }
    return config->filter_count == 0;
}

/* Collects the messages in [from, to] that match the consumer's filters. */
static int read_window(struct start_search *s, stream_seq from, stream_seq to)
{
    struct text filter = s->config->filter_count == 1 ? s->config->filters[0] : TEXT(">");
    int rc = 0;
    s->matches.bytes = 0;
    while (rc == 0 && from <= to) {
        struct arena a = {0};
        struct store_msg m = {0};
        rc = import_info_message(s->server, &a, s->stream->name.at, from, filter, &m);
        if (rc == 0 && m.seq <= to && matches(s->config, m.subject))
            writer_put(&s->matches, &(struct match){m.seq, m.time_ns}, sizeof(struct match));
        from = m.seq + 1;
        arena_free(&a);
    }
    return rc == E_NOTFOUND ? 0 : rc;
}

/* Decides by the config and the times whether the consumer began after this message. */
static bool before_start(struct start_search *s, const struct match *m)
{
    int policy = s->config->deliver_policy;
    int64_t skew_ns = s->stream->cluster->name.bytes != 0 ? CLOCK_SKEW_NS : 0;
    /* Version 2.10 moves a start beyond the end back to the end, so this holds for every policy. */
    if (m->time_ns >= s->consumer->created - skew_ns) return false;
    if (policy == DELIVER_BY_START_TIME) return m->time_ns < s->config->opt_start_time_ns;
    if (policy == DELIVER_BY_START_SEQUENCE) return m->seq < s->config->opt_start_seq;
    bool begins_here = policy == DELIVER_LAST && !s->older_taken;
    s->older_taken = true;
    return !begins_here;
}

/* The number of deliveries bounds the number of messages, and equals it unless some were delivered
 * again. Only then is before_start consulted. */
static void take_window(struct start_search *s)
{
    const struct import_info *c = s->consumer;
    const struct match *all = (const void *)s->matches.base;
    for (size_t i = s->matches.bytes / sizeof *all; i-- > 0 && !s->done;) {
        s->done =
            c->num_redelivered != 0 && before_start(s, &all[i]) && s->found >= c->num_ack_pending;
        if (s->done) return;
        s->first = all[i].seq;
        s->done = ++s->found >= s->most;
    }
}

static int find_start(struct start_search *s, stream_seq to, stream_seq *floor)
{
    stream_seq first = s->stream->state->first_seq;
    int rc = 0;
    if (to > s->stream->state->last_seq) to = s->stream->state->last_seq;
    s->first = to + 1;
    s->done = s->most == 0;
    for (uint64_t size = WINDOW_FIRST; rc == 0 && !s->done && to >= first; size *= 2) {
        stream_seq from = to - first < size ? first : to - size + 1;
        rc = read_window(s, from, to);
        take_window(s);
        to = from - 1;
    }
    writer_free(&s->matches);
    *floor = s->first - 1;
    return rc;
}

/* Version 2.10 may report no position for a replicated consumer until its first delivery, although
 * it has skipped older messages. Its pending messages are then the last ones that match. */
static bool position_hidden(const struct start_search *s)
{
    const struct import_info *c = s->consumer;
    const struct js_answer_state *state = s->stream->state;
    return c->delivered->stream_seq == 0 && state->first_ts <= c->created &&
           c->num_pending < state->messages;
}

int import_consumers_floor(struct import_server *s,
                           const struct import_info *stream,
                           const struct import_info *consumer,
                           const struct consumer_config *config,
                           struct import_position *out)
{
    struct start_search search = {
        .server = s, .stream = stream, .consumer = consumer, .config = config};
    bool settled = config->ack_policy == ACK_POLICY_NONE || consumer->num_ack_pending == 0;
    *out = settled ? *consumer->delivered : *consumer->ack_floor;
    /* The last message of each subject cannot be found by counting. */
    int policy = config->deliver_policy;
    if (policy == DELIVER_ALL || policy == DELIVER_LAST_PER_SUBJECT) return 0;
    if (position_hidden(&search)) {
        search.most = consumer->num_pending;
        return find_start(&search, stream->state->last_seq, &out->stream_seq);
    }
    if (settled || out->consumer_seq != 0 || out->stream_seq >= stream->state->first_seq) return 0;
    search.most = consumer->delivered->consumer_seq;
    return find_start(&search, consumer->delivered->stream_seq, &out->stream_seq);
}
