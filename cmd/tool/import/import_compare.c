/* import_compare.c - see import_compare.h. */
#include "cmd/tool/import/import_compare.h"

#include <inttypes.h>
#include <time.h>

#include "cmd/tool/import/import_bodies.h"
#include "cmd/tool/import/import_consumers.h"
#include "store/base/err.h"

/* Messages expire on both sides, but not at the same moment. */
#define EXPIRY_POLLS 12
#define EXPIRY_PAUSE_NS (250 * NS_PER_MS)
#define ADVICE "; stop the source's clients, delete the stream at the target and import it again"
#define LIMITS_ADVICE                                                                              \
    "; check max_bytes and the retention at the source and the policies of the target, delete "    \
    "the stream at the target and import it again"

struct side {
    struct import_server *server;
    struct import_info stream;
    struct import_list consumers;
};
struct comparison {
    struct side from, to;
    const char *name;
    const struct import_known *known;
    struct arena arena;
};

static int read_states(struct comparison *c)
{
    int rc = import_info_stream(c->from.server, &c->arena, c->name, false, &c->from.stream);
    return rc != 0 ? rc
                   : import_info_stream(c->to.server, &c->arena, c->name, false, &c->to.stream);
}

static int messages_differ(struct comparison *c)
{
    const struct js_answer_state *from = c->from.stream.state;
    const struct js_answer_state *to = c->to.stream.state;
    bool dropped = to->last_seq == from->last_seq && to->messages < from->messages;
    return import_server_fail(c->to.server,
                              "the target has %" PRIu64 " messages up to %" PRIu64
                              ", the source %" PRIu64 " up to %" PRIu64 ", so they differ%s",
                              to->messages, to->last_seq, from->messages, from->last_seq,
                              dropped ? LIMITS_ADVICE : ADVICE);
}

/* The sides agree once each has no more messages than the other had at first. */
static int compare_messages(struct comparison *c)
{
    int rc = read_states(c);
    if (rc != 0) return rc;
    const struct js_answer_state from_first = *c->from.stream.state;
    const struct js_answer_state to_first = *c->to.stream.state;
    for (int poll = 0; rc == 0; poll++) {
        const struct js_answer_state *from = c->from.stream.state;
        const struct js_answer_state *to = c->to.stream.state;
        if (from->last_seq == to->last_seq &&
            (from->messages <= to_first.messages || c->known->trimmed) &&
            to->messages <= from_first.messages)
            return 0;
        if (poll == EXPIRY_POLLS || from->last_seq != to->last_seq) return messages_differ(c);
        (void)nanosleep(&(struct timespec){.tv_nsec = EXPIRY_PAUSE_NS}, NULL);
        rc = read_states(c);
    }
    return rc;
}

static int compare_bodies(struct comparison *c)
{
    const struct import_known *known = c->known;
    struct import_range range = {known->created == c->from.stream.created ? known->compared : 0,
                                 c->from.stream.state->last_seq, known->trimmed};
    stream_seq seq = 0;
    int rc = import_bodies_compare((struct import_side){c->from.server, &c->from.stream},
                                   (struct import_side){c->to.server, &c->to.stream}, range, &seq);
    if (rc != 0 || seq == 0) return rc;
    return import_server_fail(c->to.server,
                              "both sides have message %" PRIu64 ", and they differ" ADVICE, seq);
}

/* Positions before the first or after the last message are equivalent. */
static stream_seq within_stream(const struct comparison *c, stream_seq seq)
{
    const struct js_answer_state *from = c->from.stream.state;
    const struct js_answer_state *to = c->to.stream.state;
    stream_seq first = from->first_seq > to->first_seq ? from->first_seq : to->first_seq;
    if (seq < first) seq = first - 1;
    return seq < from->last_seq ? seq : from->last_seq;
}

static bool same_messages(const struct consumer_config *a, const struct consumer_config *b)
{
    bool same = a->filter_count == b->filter_count && a->ack_policy == b->ack_policy;
    for (size_t i = 0; same && i < a->filter_count; i++) {
        same = text_equal(a->filters[i], b->filters[i]);
    }
    return same;
}

static int compare_floors(struct comparison *c,
                          const struct import_info *from,
                          const struct import_info *to,
                          const struct consumer_config *config)
{
    struct import_position source = {0};
    struct import_position target = {0};
    int rc = import_consumers_floor(c->from.server, &c->from.stream, from, config, &source);
    if (rc == 0) rc = import_consumers_floor(c->to.server, &c->to.stream, to, config, &target);
    if (rc != 0 || within_stream(c, source.stream_seq) == within_stream(c, target.stream_seq))
        return rc;
    return import_server_fail(c->to.server,
                              "consumer %s continues after %" PRIu64
                              " at the target, but after %" PRIu64 " at the source" ADVICE,
                              from->name.at, target.stream_seq, source.stream_seq);
}

static int compare_consumer(struct comparison *c, const struct import_info *from)
{
    const struct import_info *to = import_info_find(&c->to.consumers, from->name);
    struct consumer_config source;
    struct consumer_config target;
    struct config_error error;
    if (to == NULL || consumer_config_decode(to->config, NULL, &target, &error) != 0)
        return import_server_fail(c->to.server, "the target lacks consumer %s", from->name.at);
    bool decoded = consumer_config_decode(from->config, NULL, &source, &error) == 0;
    int rc = decoded && same_messages(&source, &target)
                 ? compare_floors(c, from, to, &source)
                 : import_server_fail(c->to.server,
                                      "consumer %s has another config at the target" ADVICE,
                                      from->name.at);
    if (decoded) consumer_config_free(&source);
    consumer_config_free(&target);
    return rc;
}

int import_compare(struct import_server *from,
                   struct import_server *to,
                   const char *stream,
                   const struct import_known *known,
                   struct import_totals *totals)
{
    struct comparison c = {.from.server = from, .to.server = to, .name = stream, .known = known};
    int rc = compare_messages(&c);
    if (rc == 0) rc = compare_bodies(&c);
    if (rc == 0) rc = import_consumers_list(from, &c.arena, stream, &c.from.consumers);
    if (rc == 0) rc = import_consumers_list(to, &c.arena, stream, &c.to.consumers);
    for (size_t i = 0; rc == 0 && i < c.from.consumers.count; i++) {
        rc = compare_consumer(&c, &c.from.consumers.at[i]);
    }
    if (rc == 0) {
        totals->streams++;
        totals->messages += c.to.stream.state->messages;
        totals->consumers += (unsigned)c.from.consumers.count;
    }
    arena_free(&c.arena);
    return rc;
}
