/* consumer.h - one consumer: config, what was delivered, what is pending.
 *
 * Two kinds share this struct: replicated consumers, changed by apply only; and consumers of this
 * node's clients that hold no replicated state (ack none on a limits stream, in memory: ordered
 * consumers, watchers), changed by broker/js/consumer/local_consumer.c through the same functions. */
#pragma once

#include "store/base/json_out.h"
#include "store/base/levels.h"
#include "store/base/list.h"
#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/state/consumer/latest.h"
#include "store/state/paged/given_up.h"
#include "store/state/stream/stream.h"

#define CONSUMER_MANY_DELIVERIES 10 /* Monitoring reports a message that has had this many. */

enum deliver_policy {
    DELIVER_ALL,
    DELIVER_LAST,
    DELIVER_NEW,
    DELIVER_BY_START_SEQUENCE,
    DELIVER_BY_START_TIME,
    DELIVER_LAST_PER_SUBJECT
};
enum ack_policy { ACK_POLICY_NONE, ACK_POLICY_ALL, ACK_POLICY_EXPLICIT, ACK_POLICY_FLOW };
/* An ack settles all before it. */
static inline bool ack_policy_all(int policy)
{
    return policy == ACK_POLICY_ALL || policy == ACK_POLICY_FLOW;
}
/* Priority groups: who among the waiting requests is served. */
enum priority_policy { PRIORITY_NONE, PRIORITY_OVERFLOW, PRIORITY_PINNED, PRIORITY_PRIORITIZED };
enum replay_policy { REPLAY_INSTANT, REPLAY_ORIGINAL };

/* JetStream's ConsumerConfig, section 8.1; consumer_fields.c holds its table. */
struct consumer_config {
    struct text durable_name, name, description, deliver_subject, deliver_group, sample_freq;
    int deliver_policy, ack_policy, replay_policy;
    uint64_t opt_start_seq;
    int64_t opt_start_time_ns; /* INT64_MIN: not set */
    int64_t ack_wait_ns, max_deliver, max_ack_pending, max_waiting, rate_limit_bps;
    int64_t idle_heartbeat_ns, inactive_threshold_ns, num_replicas;
    int64_t max_batch, max_expires_ns, max_bytes, pause_until_ns;
    struct text opt_start_time_text, pause_until_text; /* In the zones that the client gave. */
    int64_t *backoff_ns;
    size_t backoff_count;
    struct text *filters; /* filter_subject or filter_subjects */
    size_t filter_count;
    bool filters_plural;        /* given as filter_subjects */
    struct text filter_subject; /* as given; readers use filters */
    struct text *filter_subjects;
    size_t filter_subject_count;
    bool flow_control, headers_only, mem_storage, direct;
    struct text metadata; /* JSON as given, "" when absent */
    struct text dead_letter;  /* From the metadata (setting_keys.h); empty for none. */
    uint32_t max_per_subject; /* The same; 0 for no limit. */
    bool extend_ack_wait;     /* The same; see broker/js/consumer/ack_extend.h. */
    bool redeliver_on_loss;   /* The same; see consumer_redelivers_on_loss. */
    int priority_policy;
    struct text *priority_groups;
    size_t priority_group_count;
    int64_t priority_timeout_ns;
    bool sourcing; /* It feeds a mirror or source in another domain. */
    struct config_decoded decoded;
};

struct consumer {
    uint32_t id;
    bool local;
    struct stream *stream;
    struct list_node in_stream;
    struct {
        uint64_t cseq;
        stream_seq sseq;
        int64_t last_ns; /* 0: never */
    } delivered, ack_floor;
    struct audience_seat *seats; /* Its filters in the stream's audience. */
    size_t seat_count;
    bool hears_all;       /* It has one seat, for every subject. */
    uint64_t heard;       /* audience.c's */
    uint16_t refiltered;  /* times that its filters changed, see consumer_stand */
    uint64_t num_pending; /* matching, not delivered for the first time */
    /* None of those lies at or below this sequence. It saves the leader a search, and is no part of
     * the state: it is 0 after a restart. */
    stream_seq idle_upto;
    /* In a long stream it is counted part by part: what matches here is missing in it or, where this lies
     * before all that it counts, is too much. Until nothing is left, nothing is delivered for the
     * first time. */
    struct store_span uncounted;
    /* What an operator sees of 'exactly once': counted by each replica since it started, no part of
     * the state. */
    struct {
        uint64_t redelivered; /* deliveries that were not the first */
        uint64_t acked_again; /* acks of messages that had been delivered more than once */
        uint64_t acks_late;   /* acks of what wasn't pending any more: suppressed */
        uint64_t dead_letters; /* Messages that were moved to the dead-letter subject. */
        int64_t gave_up_ns;    /* The entry time at which a message last reached max_deliver. */
        int64_t gave_up_removed_ns; /* Its value when the stream last removed such a message. */
        /* The last message delivered CONSUMER_MANY_DELIVERIES times or more. */
        stream_seq repeated;
        int dead_refusal;      /* The enum js_error of the last attempt to move one. */
    } counted;
    struct pending pending;  /* The messages that await an ack. */
    struct pending given_up; /* See given_up.h. */
    struct pending held;     /* See held.h. */
    uint64_t order_token;    /* Of the last delivery that went by subject; 0 if none has. */
    stream_seq revive_from;  /* Where consumer_revive continues; 0 if it is complete. */
    /* The last message of each subject, delivered before those after `resume`; NULL if none is
     * left. A local consumer builds the list in parts, and delivers nothing meanwhile. */
    struct latest *latest;
    uint64_t last_at;  /* Entries of that list that were passed. */
    struct slice lent; /* The bytes of consumer_next's last result, if that was a copy. */
    stream_seq resume;
    uint64_t charged; /* Its bytes in the memory budget (rows.c). */
    bool list_saved;   /* apply's: latest has its row, */
    bool list_changed; /* which says what it was before a reset */
    struct list_node dirty_node; /* apply's: linked while its row must be written */
    void *engine; /* the watcher's */
    /* Behind what each message of the stream looks at, of each of thousands. */
    struct text name;
    struct consumer_config config;
    struct filter_set filters; /* The config's, sorted, if it has several. */
    int64_t created_ns;
    struct slice config_json; /* A replicated consumer's config as its row has it (rows.h). */
};

/* Returns the stream's replicated consumer after `c`, or the first if `c` is NULL; NULL at the end. */
static inline struct consumer *consumer_after(const struct stream *s, const struct consumer *c)
{
    struct list_node *n = c == NULL ? s->consumer_list.head.next : c->in_stream.next;
    return n == &s->consumer_list.head ? NULL : CONTAINER_OF(n, struct consumer, in_stream);
}
/* The same, but the local consumers follow the replicated ones. */
static inline struct consumer *consumer_any_after(const struct stream *s, const struct consumer *c)
{
    struct list_node *n = c == NULL ? s->consumer_list.head.next : c->in_stream.next;
    if (n == &s->consumer_list.head) n = s->locals.head.next;
    return n == &s->locals.head ? NULL : CONTAINER_OF(n, struct consumer, in_stream);
}

/* ---- config (consumer_fields.c): as stream_config_* ---- */
NODISCARD int consumer_config_parse(struct text json,
                                    enum config_origin origin,
                                    struct consumer_config *out,
                                    struct config_error *error);
NODISCARD int consumer_config_complete(struct consumer_config *c,
                                       const struct stream_config *stream,
                                       struct config_error *error);
NODISCARD int consumer_config_decode(struct text json,
                                     const struct stream_config *stream,
                                     struct consumer_config *out,
                                     struct config_error *error);
NODISCARD int consumer_config_read(struct text json, struct consumer_config *out);
/* Applies the rules that released versions lack to a client's request. Apply can't: it must accept
 * what those versions have proposed. */
NODISCARD int consumer_config_admit(const struct consumer_config *c, struct config_error *error);
/* Checks the length and the characters of the name of a priority group. */
bool consumer_group_valid(struct text group);
/* Returns the feature level that every node must speak to accept this config. */
uint8_t consumer_config_level(const struct consumer_config *c);
struct consumer_config consumer_config_own(const struct consumer_config *c);
void consumer_config_encode(const struct consumer_config *c, struct json_out *j, const char *key);
void consumer_config_show(const struct consumer_config *c,
                          struct json_out *j,
                          const char *key,
                          const char *version,
                          int level);
/* The name it has: name, else durable_name. */
static inline struct text consumer_config_name(const struct consumer_config *c)
{
    return c->name.bytes != 0 ? c->name : c->durable_name;
}
static inline struct filter_set consumer_config_filters(const struct consumer_config *c)
{
    return filter_set_of(c->filters, c->filter_count);
}
bool consumer_config_equal(const struct consumer_config *a, const struct consumer_config *b);
NODISCARD int consumer_config_update_check(const struct consumer_config *from,
                                           const struct consumer_config *to,
                                           struct config_error *error);
void consumer_config_free(struct consumer_config *c);

/* ---- life: for apply, and for consumers of this node only ---- */
/* Takes the config. The caller sets id, links it into a list of the stream and places it. */
struct consumer *consumer_new(struct stream *s, struct consumer_config *config, int64_t now_ns);
void consumer_free(struct consumer *c);
/* Derives the name and the sorted filters after `config` was set. */
void consumer_config_taken(struct consumer *c);
/* What an update can't name stays: the pause has a request of its own, the name may be left out. */
void consumer_keep_unnamed(const struct consumer *c, struct consumer_config *to);
/* Takes another config, which was checked. E_CORRUPT: as consumer_recount. */
NODISCARD int consumer_configure(struct consumer *c, struct consumer_config *to);

/* ---- position and pending ----
 * apply tells all consumers of a stream, also the local ones, what was appended and removed, before
 * the watcher hears of it; a local consumer's owner calls only what deals with deliveries. */
/* Places a new consumer at its start (deliver policy) and counts num_pending. E_CORRUPT: a block
 * that had to be read is damaged; apply ends the node then (apply_read), since replicas must find
 * the same. */
NODISCARD int consumer_place(struct consumer *c);
/* Counts num_pending anew: after its filters changed. E_CORRUPT: as above. */
NODISCARD int consumer_recount(struct consumer *c);
/* The same for a command that no survey precedes, and that counts so many consumers. */
NODISCARD int consumer_recount_unsurveyed(struct consumer *c, size_t consumers);
static inline bool consumer_counting(const struct consumer *c)
{
    return latest_building(c->latest) || c->uncounted.from < c->uncounted.to;
}
/* Returns the messages that were never delivered, which clients see as num_pending. */
static inline uint64_t consumer_backlog(const struct consumer *c)
{
    return c->num_pending + c->held.count;
}
/* That backlog, or the most that it can be until it is counted: a client told less would stop early. */
uint64_t consumer_pending_most(const struct consumer *c);
/* The next part of it, as much as a turn of the loop may take. E_CORRUPT: as above. */
NODISCARD int consumer_count_on(struct consumer *c);
/* Returns the sequences that the next consumer_count_on examines. */
struct store_span consumer_count_part(const struct consumer *c);
/* It goes on with this sequence, or, with 0, behind what is acked; its own sequences count anew.
 * E_INVAL: its start policy doesn't allow it, *why says so; E_CORRUPT: as above. */
NODISCARD int consumer_reset(struct consumer *c, stream_seq seq, const char **why);
/* Returns true if a reset lists the last message of each subject again. */
bool consumer_reset_lists(const struct consumer *c);
bool consumer_matches(const struct consumer *c, struct text subject);
/* Where a delivery expects the consumer to stand: at a sequence, and with the filters by which it
 * was picked. What the old ones passed over may be what the new ones want. */
static inline uint64_t consumer_stand(const struct consumer *c, stream_seq delivered)
{
    return delivered + ((uint64_t)c->refiltered << 48);
}
/* The next message for a first delivery, not changing anything. `after` continues behind a message
 * that was picked but isn't applied yet (0: behind delivered). E_NOTFOUND: none now; E_AGAIN:
 * scanned enough, call again with after = *scanned; *scanned: all up to there is passed over.
 * E_CORRUPT: a block is damaged. */
NODISCARD int consumer_next(struct consumer *c,
                            stream_seq after,
                            struct store_cursor *cursor,
                            stream_seq *scanned,
                            struct store_msg *out);
/* Returns true if a delivery makes a message pending. That holds for every consumer with acks, and
 * for a replicated pull consumer without: the sending node acks for its client, or takes the
 * message back if the request has ended meanwhile. */
bool consumer_tracks(const struct consumer *c);
/* Returns whether the messages of a lost member come again at once. Accepts NULL. */
bool consumer_redelivers_on_loss(const struct consumer *c);
/* Records a first delivery and returns its consumer sequence. */
uint64_t consumer_deliver(struct consumer *c, stream_seq sseq, int64_t now_ns);
/* What lies up to `to` is passed over: nothing of it matches, or it is gone. */
void consumer_skip(struct consumer *c, stream_seq to);
/* Records another delivery of a pending message. Changes the copy too. */
void consumer_redeliver(struct consumer *c, struct consumer_pending *p, int64_t now_ns);
/* Forgets a message that was acked or removed, and moves the ack floor. Returns true if the message
 * was pending or given up. */
bool consumer_settle(struct consumer *c, stream_seq sseq);
/* Forgets the pending messages up to sseq and returns how many there were. Given-up ones stay. */
uint64_t consumer_settle_upto(struct consumer *c, stream_seq sseq);
/* Stops delivering a pending message. Returns false if it isn't pending. `mark` is 0 for one that
 * reached max_deliver, or GIVEN_UP_TERMINATED. */
bool consumer_give_up(struct consumer *c, stream_seq sseq, uint32_t mark);
/* Makes given-up messages that are below max_deliver pending again and due at once. Does one piece,
 * starting at `from`, and sets revive_from. */
void consumer_revive(struct consumer *c, stream_seq from, int64_t now_ns);
/* Returns true if that piece needs no read. Otherwise it starts the reads, like pending_ready. */
bool consumer_revive_ready(const struct consumer *c, stream_seq from);
/* Moves the ack floor up to the first message that is pending or given up, or else to delivered. */
void consumer_move_floor(struct consumer *c);
/* Returns true if the message is undelivered and matches, is pending, or was given up. */
bool consumer_needs(struct consumer *c, stream_seq sseq, struct text subject);
/* Would consumer_removed need the subject to count right? */
bool consumer_needs_subject(const struct consumer *c, stream_seq sseq);
/* Accounting for a message that was appended to or removed from the stream (settled, if it was
 * pending). True when the consumer changed. */
bool consumer_appended(struct consumer *c, stream_seq sseq, struct text subject);
bool consumer_removed_upto(struct consumer *c, stream_seq sseq); /* leaves num_pending alone */
bool consumer_removed(struct consumer *c, stream_seq sseq, struct text subject);
