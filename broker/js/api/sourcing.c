/* sourcing.c - see sourcing.h. The copy asks for the same consumer whatever the origin's retention:
 * a direct one without acks, under a name that never changes. Source: nats-server, ADR 60. */
#include "broker/js/api/sourcing.h"

#include "broker/js/api/api_prepare.h"
#include "broker/js/codec/remote_consumer.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/push.h"

#define SUFFIX_CHARS 8

/* A stream with limits keeps its messages anyway, so each request gets a consumer of its own. */
static void make_unique(struct api_call *c, struct consumer_config *config)
{
    char suffix[24];
    api_nuid(c->engine, suffix);
    config->name = text_of(arena_print(&config->decoded.arena, "%.*s-%.*s", (int)config->name.bytes,
                                       config->name.at, SUFFIX_CHARS, suffix));
}

/* Other streams keep a message until the copy has answered flow control for it. */
static void make_durable(struct consumer_config *config)
{
    config->direct = false;
    config->durable_name = config->name;
    config->ack_policy = ACK_POLICY_FLOW;
    config->ack_wait_ns = config->max_deliver = config->inactive_threshold_ns = 0;
}

struct copy_note {
    struct text site, until;
};
static const struct json_in_field note_fields[] = {
    JSON_IN_AS(REMOTE_CONSUMER_SITE, copy_note, site, JSON_IN_TEXT),
    JSON_IN_AS(REMOTE_CONSUMER_UNTIL, copy_note, until, JSON_IN_TEXT),
};
static const struct json_in_table note_table = JSON_IN_TABLE(copy_note, note_fields);

static struct copy_note note_of(struct api_call *c, const struct consumer_config *config)
{
    struct copy_note note = {0};
    bool read = config->metadata.bytes != 0 &&
                json_in_decode(&c->json, config->metadata, &note_table, &note, NULL) == 0;
    return read ? note : (struct copy_note){0};
}

/* If this stream was restored, the copy's position may lie behind messages that it has not seen.
 * Their times tell. Returns false if the request must wait. */
static bool start_in_time(struct api_call *c, struct consumer_config *config)
{
    uint64_t until_ns = 0;
    stream_seq unseen = 0;
    if (config->opt_start_seq == 0 || !text_to_u64(note_of(c, config).until, &until_ns) ||
        until_ns == 0 || until_ns >= INT64_MAX)
        return true;
    if (!api_prepare_time(&c->read, c->stream, (int64_t)until_ns + 1)) return false;
    if (store_seq_at(c->stream->store, (int64_t)until_ns + 1, &unseen) == 0 && unseen != 0 &&
        unseen < config->opt_start_seq)
        config->opt_start_seq = unseen;
    return true;
}

/* A copy and its restore at another site ask for the same consumer. The one that reads keeps it. */
static bool
serves_other_site(struct api_call *c, const struct consumer *k, const struct consumer_config *asked)
{
    struct text site = note_of(c, &k->config).site;
    return k->engine != NULL && push_bound(k->engine) && site.bytes != 0 &&
           !text_equal(site, note_of(c, asked).site);
}

int sourcing_prepare(struct api_call *c, struct consumer_config *config)
{
    if (!start_in_time(c, config)) return SOURCING_LATER;
    c->keep.identity = (uint64_t)c->stream->created_ns;
    if (config->direct && c->stream->config.retention == RETENTION_LIMITS) {
        make_unique(c, config);
    } else if (config->direct) {
        make_durable(config);
    }
    /* An existing consumer continues from its ack floor, wherever the copy asks to start. */
    const struct consumer *existing = stream_consumer(c->stream, config->name);
    if (existing == NULL) return 0;
    if (serves_other_site(c, existing, config))
        return api_refuse(c, JS_CONSUMER_CREATE, "the same copy at another site reads the origin");
    config->deliver_policy = existing->config.deliver_policy;
    config->opt_start_seq = existing->config.opt_start_seq;
    config->opt_start_time_ns = existing->config.opt_start_time_ns;
    config->opt_start_time_text =
        arena_text(&config->decoded.arena, existing->config.opt_start_time_text);
    return 0;
}

bool sourcing_limit_reached(const struct stream *s, bool sourcing, int64_t max)
{
    uint64_t count = peer_consumers_total(s);
    if (max <= 0 || count < (uint64_t)max) return false;
    const struct list *lists[] = {&s->consumer_list, &s->locals};
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        LIST_FOREACH (struct consumer, consumer, lists[i], in_stream) {
            count -= consumer->config.sourcing != sourcing;
        }
    }
    const struct js_stream *js = s->engine;
    const struct map *of_peers = peer_consumers_of(js->engine, s->id);
    const struct peer_consumer *c = NULL;
    for (size_t i = 0; of_peers != NULL && (c = map_next(of_peers, &i)) != NULL;) {
        count -= c->sourcing != sourcing;
    }
    return count >= (uint64_t)max;
}
