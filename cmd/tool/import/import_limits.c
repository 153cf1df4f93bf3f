/* import_limits.c - see import_limits.h. */
#include "cmd/tool/import/import_limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "cmd/tool/import/import_consumers.h"
#include "cmd/tool/import/import_messages.h"
#include "store/base/codec/header.h"
#include "store/base/duration.h"
#include "store/base/err.h"

static const struct json_in_field limits_rows[] = {
    JSON_IN(import_limits, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(import_limits, max_age, I64),
    JSON_IN(import_limits, max_msgs, I64),
    JSON_IN(import_limits, max_bytes, I64),
    JSON_IN(import_limits, max_msgs_per_subject, I64),
    JSON_IN(import_limits, marker_age, I64),
};
static const struct json_in_table limits_table = JSON_IN_TABLE(import_limits, limits_rows);

static int64_t if_lower(int64_t limit, int64_t own)
{
    return limit > 0 && (own <= 0 || limit < own) ? limit : 0;
}

int import_limits_ask(struct import_server *to,
                      const struct import_info *stream,
                      struct import_limits *out)
{
    struct arena a = {0};
    struct import_limits own = {0};
    struct import_limits l = {0};
    const struct import_request request = {
        .subject = arena_print(&a, "$JS.API.STREAM.RESTORE.%s", stream->name.at),
        .body =
            arena_print(&a, "{\"limits_for\":%.*s}", (int)stream->config.bytes, stream->config.at),
        .table = &limits_table};
    int rc = import_server_ask(to, &a, &request, &l);
    if (rc != 0 && to->error_code != 0) rc = E_VERSION;
    if (rc == 0 && json_in_decode(&a, stream->config, &limits_table, &own, NULL) != 0)
        rc = E_VERSION;
    if (rc == E_VERSION) to->client.error[0] = '\0';
    if (rc != 0) l = (struct import_limits){0};
    *out = (struct import_limits){.max_age = if_lower(l.max_age, own.max_age),
                                  .max_msgs = if_lower(l.max_msgs, own.max_msgs),
                                  .max_bytes = if_lower(l.max_bytes, own.max_bytes),
                                  .max_msgs_per_subject =
                                      if_lower(l.max_msgs_per_subject, own.max_msgs_per_subject),
                                  .marker_age = if_lower(l.marker_age, 0)};
    arena_free(&a);
    return rc;
}

const char *import_limits_text(struct arena *a, const struct import_limits *l)
{
    const struct {
        const char *key;
        int64_t value;
        bool duration;
    } rows[] = {{"max_age", l->max_age, true},
                {"max_msgs", l->max_msgs, false},
                {"max_bytes", l->max_bytes, false},
                {"max_msgs_per_subject", l->max_msgs_per_subject, false},
                {"gannet.delete_marker_age", l->marker_age, true}};
    const char *text = "";
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        char duration[DURATION_BYTES];
        if (rows[i].value == 0) continue;
        text = arena_print(a, "%s%s%s %s", text, text[0] != '\0' ? ", " : "", rows[i].key,
                           rows[i].duration ? duration_format(rows[i].value, duration)
                                            : arena_print(a, "%" PRId64, rows[i].value));
    }
    return text;
}

/* ---- the preview ---- */

struct preview {
    struct import_messages messages;
    const struct import_limits *limits;
    struct arena arena;
    struct map subjects; /* By a hash of the subject: the number of its messages so far. */
    int64_t now_ns;
    uint64_t left, left_bytes; /* The present message and the later ones. */
    stream_seq floor;          /* The lowest ack floor of the durable consumers. */
    uint64_t deleted, unacked;
};

static bool is_old(const struct preview *p, const struct store_msg *m)
{
    const struct import_limits *l = p->limits;
    struct text operation = header_find(m->header, "KV-Operation");
    bool marker = text_equal(operation, TEXT("DEL")) || text_equal(operation, TEXT("PURGE"));
    int64_t age_ns = p->now_ns - m->time_ns;
    return (l->max_age != 0 && age_ns >= l->max_age) ||
           (marker && l->marker_age != 0 && age_ns >= l->marker_age) ||
           (l->max_msgs != 0 && p->left > (uint64_t)l->max_msgs) ||
           (l->max_bytes != 0 && p->left_bytes > (uint64_t)l->max_bytes);
}

static bool pushes_one_out(struct preview *p, struct text subject)
{
    if (p->limits->max_msgs_per_subject == 0) return false;
    uint64_t key = map_hash(0, subject);
    int64_t *count = map_get_u64(&p->subjects, key);
    if (count == NULL)
        map_put_u64(&p->subjects, key, count = arena_alloc(&p->arena, sizeof *count));
    return ++*count > p->limits->max_msgs_per_subject;
}

static void take(struct import_messages *messages, const struct store_msg *m)
{
    struct preview *p = CONTAINER_OF(messages, struct preview, messages);
    bool old = is_old(p, m);
    p->deleted += old || pushes_one_out(p, m->subject);
    p->unacked += old && m->seq > p->floor;
    p->left -= p->left != 0;
    p->left_bytes -= store_msg_bytes(m) < p->left_bytes ? store_msg_bytes(m) : p->left_bytes;
}

int import_limits_preview(struct import_server *from,
                          const struct import_info *stream,
                          const struct import_limits *l,
                          uint64_t *deleted)
{
    struct import_list consumers = {0};
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    struct preview p = {
        .messages = {.from = from, .take = take, .progress = progress_start(stream->name.at)},
        .limits = l,
        .now_ns = stream->ts > 0 ? stream->ts : now.tv_sec * (int64_t)NS_PER_S,
        .left = stream->state->messages,
        .left_bytes = stream->state->bytes,
        .floor = UINT64_MAX};
    int rc = import_consumers_list(from, &p.arena, stream->name.at, &consumers);
    for (size_t i = 0; rc == 0 && i < consumers.count; i++) {
        const struct import_info *c = &consumers.at[i];
        if (c->num_pending + c->num_ack_pending != 0 && c->ack_floor->stream_seq < p.floor)
            p.floor = c->ack_floor->stream_seq;
    }
    if (rc == 0) rc = import_messages_copy(&p.messages, stream);
    if (rc == 0) {
        printf("%s: the target's policies (%s) will delete %" PRIu64 " of its %" PRIu64 " messages",
               stream->name.at, import_limits_text(&p.arena, l), p.deleted,
               stream->state->messages);
        if (p.unacked != 0)
            printf("; a consumer may still wait for %" PRIu64 " of those", p.unacked);
        printf("\n");
    }
    *deleted = p.deleted;
    map_free(&p.subjects);
    arena_free(&p.arena);
    return rc;
}
