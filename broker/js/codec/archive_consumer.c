#include "broker/js/codec/archive_consumer.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/js/codec/duration.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/state/backup.h"
#include "store/state/js_errors.h"
#include "store/state/pending.h"

#define GIVEN_UP_LISTED_MAX 10000 /* For nats-server, whose form has no runs. */
#define KEY_BYTES 24
/* A pending message takes over 40 bytes, and a redelivery count with a 5-digit key takes 10. */
#define BYTES_PER_CONTAINER 40
#define BYTES_PER_COMMA 10
#define CONTAINERS_FREE 4096 /* These two leave room for the config and for short keys. */
#define COMMAS_FREE 65536

/* ---- writing ---- */

static const char *key_of(stream_seq seq, char *key)
{
    (void)snprintf(key, KEY_BYTES, "%" PRIu64, seq);
    return key;
}

static void
write_pair(struct json_out *j, const char *key, uint64_t cseq, stream_seq sseq, int64_t last_ns)
{
    json_out_object(j, key);
    json_out_u64(j, "consumer_seq", cseq);
    json_out_u64(j, "stream_seq", sseq);
    json_out_i64(j, "last_active", last_ns);
    json_out_object_end(j);
}

static void write_pending(const struct consumer *c, struct json_out *j)
{
    char key[KEY_BYTES];
    json_out_object(j, "pending");
    PENDING_FOREACH (p, &c->pending) {
        json_out_object(j, key_of(p->sseq, key));
        json_out_u64(j, "Sequence", p->first_cseq);
        json_out_i64(j, "Timestamp", p->time_ns);
        if (p->cseq != p->first_cseq) json_out_u64(j, "Latest", p->cseq);
        if (p->delay_ns >= 0) json_out_i64(j, "Delay", p->delay_ns);
        json_out_object_end(j);
    }
    json_out_object_end(j);
}

static void write_redelivered(const struct consumer *c, struct json_out *j)
{
    char key[KEY_BYTES];
    size_t listed = 0;
    json_out_object(j, "redelivered");
    PENDING_FOREACH (p, &c->pending) {
        if (p->deliveries > 1) json_out_u64(j, key_of(p->sseq, key), p->deliveries - 1);
    }
    struct consumer_pending last = {0};
    while (listed++ < GIVEN_UP_LISTED_MAX && pending_after(&c->given_up, last.sseq, &last)) {
        json_out_u64(j, key_of(last.sseq, key), last.deliveries);
    }
    json_out_object_end(j);
}

void archive_consumer_write(const struct consumer *c, struct json_out *j)
{
    struct consumer_config config = c->config;
    config.name = c->name;
    json_out_object(j, NULL);
    consumer_config_encode(&config, j, "config");
    json_out_object(j, "state");
    write_pair(j, "delivered", c->delivered.cseq, c->delivered.sseq, c->delivered.last_ns);
    write_pair(j, "ack_floor", c->ack_floor.cseq, c->ack_floor.sseq, c->ack_floor.last_ns);
    write_pending(c, j);
    write_redelivered(c, j);
    json_out_object_end(j);
    json_out_i64(j, "created", c->created_ns);
    if (c->given_up.count != 0) {
        struct writer runs;
        writer_init(&runs, KIB(1));
        given_up_save(&c->given_up, 0, &runs);
        json_out_base64(j, "given_up", writer_all(&runs));
        writer_free(&runs);
    }
    json_out_object_end(j);
}

/* ---- reading: apply checks later that the numbers agree with each other ---- */

struct reading {
    struct consumer consumer;
    bool bad;
};

static int64_t number_in(struct reading *r, const json_t *object, const char *key, int64_t absent)
{
    const json_t *value = json_object_get(object, key);
    if (value == NULL) return absent;
    if (!json_is_integer(value) || json_integer_value(value) < 0) r->bad = true;
    return r->bad ? 0 : json_integer_value(value);
}

static int compare_seqs(const void *a, const void *b)
{
    stream_seq x = *(const stream_seq *)a;
    stream_seq y = *(const stream_seq *)b;
    return (x > y) - (x < y);
}

/* Returns the keys of a map as ascending sequences. The caller frees them. */
static stream_seq *sorted_keys(struct reading *r, json_t *map, size_t *count)
{
    stream_seq *seqs = check_alloc((json_object_size(map) + 1) * sizeof *seqs);
    char canonical[KEY_BYTES];
    *count = 0;
    if (map != NULL && !json_is_object(map) && !json_is_null(map)) r->bad = true;
    for (void *at = json_object_iter(map); at != NULL; at = json_object_iter_next(map, at)) {
        const char *key = json_object_iter_key(at);
        stream_seq seq = 0;
        if (duration_digits(text_of(key), &seq) && seq != 0 &&
            strcmp(key, key_of(seq, canonical)) == 0) {
            seqs[(*count)++] = seq;
        } else {
            r->bad = true;
        }
    }
    qsort(seqs, *count, sizeof *seqs, compare_seqs);
    return seqs;
}

static uint32_t redeliveries(struct reading *r, const json_t *state, const char *key)
{
    int64_t count = number_in(r, json_object_get(state, "redelivered"), key, 0);
    return count < INT32_MAX ? (uint32_t)count : INT32_MAX;
}

/* nats-server has no consumer sequence for some messages, or one that a reset has outdated. */
static uint64_t delivery_within(const struct consumer *c, uint64_t cseq)
{
    if (cseq == 0) cseq = c->ack_floor.cseq + 1;
    return cseq < c->delivered.cseq ? cseq : c->delivered.cseq;
}

static void read_pending(struct reading *r, json_t *state)
{
    struct consumer *c = &r->consumer;
    json_t *map = json_object_get(state, "pending");
    size_t count = 0;
    stream_seq *seqs = sorted_keys(r, map, &count);
    for (size_t i = 0; i < count && seqs[i] <= c->delivered.sseq; i++) {
        char key[KEY_BYTES];
        const json_t *p = json_object_get(map, key_of(seqs[i], key));
        uint64_t first = delivery_within(c, (uint64_t)number_in(r, p, "Sequence", 0));
        uint64_t latest = (uint64_t)number_in(r, p, "Latest", (int64_t)first);
        pending_add(&c->pending,
                    (struct consumer_pending){.sseq = seqs[i],
                                              .cseq = latest,
                                              .first_cseq = first,
                                              .deliveries = redeliveries(r, state, key) + 1,
                                              .time_ns = number_in(r, p, "Timestamp", 0),
                                              .delay_ns = number_in(r, p, "Delay", -1)});
    }
    free(seqs);
}

static void read_given_up_runs(struct reading *r, const char *base64)
{
    struct arena arena = {0};
    struct text runs = {0};
    if (!json_in_base64(&arena, text_of(base64), &runs) || runs.bytes == 0) r->bad = true;
    if (!r->bad) {
        struct reader in = reader_of(runs.at, runs.bytes);
        r->bad = given_up_load(&r->consumer.given_up, &in, r->consumer.delivered.sseq) != 0;
    }
    arena_free(&arena);
}

static void read_given_up(struct reading *r, json_t *state)
{
    struct consumer *c = &r->consumer;
    size_t count = 0;
    stream_seq *seqs = sorted_keys(r, json_object_get(state, "redelivered"), &count);
    for (size_t i = 0; i < count && seqs[i] <= c->delivered.sseq; i++) {
        char key[KEY_BYTES];
        if (seqs[i] <= c->ack_floor.sseq || c->config.max_deliver <= 0 || c->delivered.cseq == 0 ||
            json_object_get(json_object_get(state, "pending"), key_of(seqs[i], key)) != NULL)
            continue;
        uint32_t deliveries = redeliveries(r, state, key);
        /* With fewer, the restore would revive it. */
        if (deliveries < c->config.max_deliver && c->config.max_deliver <= UINT32_MAX)
            deliveries = (uint32_t)c->config.max_deliver;
        given_up_add(&c->given_up, (struct given_up_run){seqs[i], delivery_within(c, 0), 1,
                                                         deliveries == 0 ? 1 : deliveries});
    }
    free(seqs);
}

static void read_state(struct reading *r, json_t *root)
{
    struct consumer *c = &r->consumer;
    json_t *state = json_object_get(root, "state");
    const json_t *delivered = json_object_get(state, "delivered");
    const json_t *acked = json_object_get(state, "ack_floor");
    const char *runs = json_string_value(json_object_get(root, "given_up"));
    if (!json_is_object(state)) r->bad = true;
    c->created_ns = number_in(r, root, "created", c->created_ns);
    c->delivered.cseq = (uint64_t)number_in(r, delivered, "consumer_seq", 0);
    c->delivered.sseq = (uint64_t)number_in(r, delivered, "stream_seq", 0);
    c->delivered.last_ns = number_in(r, delivered, "last_active", 0);
    c->ack_floor.cseq = (uint64_t)number_in(r, acked, "consumer_seq", 0);
    c->ack_floor.sseq = (uint64_t)number_in(r, acked, "stream_seq", 0);
    c->ack_floor.last_ns = number_in(r, acked, "last_active", 0);
    read_pending(r, state);
    if (runs != NULL) {
        read_given_up_runs(r, runs);
    } else {
        read_given_up(r, state);
    }
}

static int
read_config(json_t *root, struct text name, struct consumer_config *out, struct config_error *e)
{
    json_t *config = json_object_get(root, "config");
    *e = (struct config_error){.code = JS_CONSUMER_CONFIG_REQUIRED};
    if (!json_is_object(config)) return E_MALFORMED;
    if (json_string_length(json_object_get(config, "name")) == 0)
        (void)json_object_set_new(config, "name", json_stringn(name.at, name.bytes));
    size_t bytes = json_dumpb(config, NULL, 0, JSON_COMPACT);
    char *text = check_alloc(bytes + 1);
    (void)json_dumpb(config, text, bytes, JSON_COMPACT);
    int rc = consumer_config_decode((struct text){.at = text, .bytes = bytes}, NULL, out, e);
    free(text);
    return rc;
}

/* The parser allocates memory for every value, so the values are counted before it runs. */
static bool is_too_dense(struct text json)
{
    size_t containers = 0;
    size_t commas = 0;
    bool quoted = false;
    for (size_t i = 0; i < json.bytes; i++) {
        char c = json.at[i];
        if (c == '"') quoted = !quoted;
        if (quoted && c == '\\') i++;
        if (!quoted && (c == '{' || c == '[')) containers++;
        if (!quoted && c == ',') commas++;
    }
    return containers > json.bytes / BYTES_PER_CONTAINER + CONTAINERS_FREE ||
           commas > json.bytes / BYTES_PER_COMMA + COMMAS_FREE;
}

int archive_consumer_read(struct text name,
                          const struct store_msg *entry,
                          struct writer *records,
                          char *error,
                          size_t error_bytes)
{
    struct reading r = {.consumer.created_ns = entry->time_ns > 0 ? entry->time_ns : 1};
    struct config_error config_error;
    char text[600];
    const char *why = NULL;
    bool dense = is_too_dense(entry->body);
    json_t *root = dense ? NULL : json_loadb(entry->body.at, entry->body.bytes, 0, NULL);
    if (dense) {
        why = "its JSON has more values than a consumer's state of that size can have";
    } else if (root == NULL) {
        why = "malformed JSON";
    } else if (read_config(root, name, &r.consumer.config, &config_error) != 0) {
        why = js_errors_text(config_error.code, config_error.detail, text, sizeof text);
    } else {
        read_state(&r, root);
        if (r.bad) why = "its state is malformed";
        /* A direct consumer serves a mirror on the other server, which creates it again. */
        if (!r.bad && !r.consumer.config.direct) backup_put_consumer(records, &r.consumer);
        pending_close(&r.consumer.pending);
        pending_close(&r.consumer.given_up);
        consumer_config_free(&r.consumer.config);
    }
    json_decref(root);
    if (why == NULL) return 0;
    (void)snprintf(error, error_bytes, "consumer %.*s: %s", (int)name.bytes, name.at, why);
    return E_MALFORMED;
}
