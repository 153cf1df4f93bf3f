/* import_info.c - see import_info.h.
 *
 * A clustered nats-server names what it could not reach under "missing". It may list the same
 * stream or consumer with a state of zeros as well. While a stream has no leader, any replica
 * answers for it, with an empty "leader". */
#include "cmd/tool/import/import_info.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/json_out.h"
#include "store/base/limits.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"

#define DELETED_MAX 1000000

struct info_config {
    struct text name, retention, durable_name;
    bool allow_msg_ttl;
    int64_t max_age;
};
struct page {
    struct js_answer_error *error;
    uint64_t total;
    struct json_in_list streams, consumers, missing;
};

static const struct json_in_field position_rows[] = {
    JSON_IN(import_position, consumer_seq, U64),
    JSON_IN(import_position, stream_seq, U64),
};
static const struct json_in_table position_table = JSON_IN_TABLE(import_position, position_rows);
static const struct json_in_field cluster_rows[] = {
    JSON_IN(import_cluster, name, TEXT),
    JSON_IN(import_cluster, leader, TEXT),
};
static const struct json_in_table cluster_table = JSON_IN_TABLE(import_cluster, cluster_rows);
static const struct json_in_field info_rows[] = {
    JSON_IN(import_info, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(import_info, name, TEXT),
    JSON_IN(import_info, config, RAW),
    JSON_IN(import_info, created, TIME),
    JSON_IN(import_info, ts, TIME),
    JSON_IN(import_info, cluster, OBJECT, .table = &cluster_table),
    JSON_IN(import_info, state, OBJECT, .table = &js_answer_state_table),
    JSON_IN(import_info, delivered, OBJECT, .table = &position_table),
    JSON_IN(import_info, ack_floor, OBJECT, .table = &position_table),
    JSON_IN(import_info, num_ack_pending, U64),
    JSON_IN(import_info, num_redelivered, U64),
    JSON_IN(import_info, num_pending, U64),
};
const struct json_in_table import_info_table = JSON_IN_TABLE(import_info, info_rows);
static const struct json_in_field config_rows[] = {
    JSON_IN(info_config, name, TEXT),         JSON_IN(info_config, retention, TEXT),
    JSON_IN(info_config, durable_name, TEXT), JSON_IN(info_config, allow_msg_ttl, BOOL),
    JSON_IN(info_config, max_age, I64),
};
static const struct json_in_table config_table = JSON_IN_TABLE(info_config, config_rows);
static const struct json_in_field page_rows[] = {
    JSON_IN(page, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(page, total, U64),
    JSON_IN(page, streams, OBJECTS, .table = &import_info_table),
    JSON_IN(page, consumers, OBJECTS, .table = &import_info_table),
    JSON_IN(page, missing, TEXTS),
};
static const struct json_in_table page_table = JSON_IN_TABLE(page, page_rows);

/* Fills in the members that derive from the others. */
static void complete(struct arena *a, struct import_info *info)
{
    struct info_config config = {0};
    bool decoded = json_in_decode(a, info->config, &config_table, &config, NULL) == 0;
    bool led = info->cluster == NULL || info->cluster->leader.bytes != 0;
    info->known = decoded && led && (info->state != NULL || info->delivered != NULL);
    if (info->name.bytes == 0) info->name = config.name;
    info->work_queue = text_equal(config.retention, TEXT("workqueue"));
    info->interest = text_equal(config.retention, TEXT("interest"));
    info->max_age = config.max_age > 0;
    info->message_ttls = config.allow_msg_ttl;
    info->durable = !decoded || config.durable_name.bytes != 0;
    if (info->cluster == NULL) info->cluster = arena_alloc(a, sizeof *info->cluster);
    if (info->state == NULL) info->state = arena_alloc(a, sizeof *info->state);
    if (info->delivered == NULL) info->delivered = arena_alloc(a, sizeof *info->delivered);
    if (info->ack_floor == NULL) info->ack_floor = arena_alloc(a, sizeof *info->ack_floor);
    /* A name becomes part of subjects that are sent to the target, so it must be checked. */
    if (!fields_name_valid(info->name) || info->name.bytes > LIMIT_NAME_BYTES)
        info->name = TEXT("");
}

/* ---- lists ---- */

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct import_info *)a)->name.at,
                  ((const struct import_info *)b)->name.at);
}

struct import_info *import_info_find(const struct import_list *l, struct text name)
{
    const struct import_info key = {.name = name};
    return l->count == 0 ? NULL : bsearch(&key, l->at, l->count, sizeof key, by_name);
}

/* Merges entries of one name. If one of them says "missing", the other's state is not real. */
static void sort_and_merge(struct import_list *l)
{
    size_t kept = 0;
    qsort(l->at, l->count, sizeof *l->at, by_name);
    for (size_t i = 0; i < l->count; i++) {
        const struct import_info *next = &l->at[i];
        if (kept == 0 || next->name.bytes == 0 || by_name(&l->at[kept - 1], next) != 0) {
            l->at[kept++] = *next;
            continue;
        }
        l->at[kept - 1].known &= next->known;
        l->at[kept - 1].durable &= next->durable;
    }
    l->count = kept;
}

static void add_page(struct arena *a, struct import_list *l, const struct page *p)
{
    const struct json_in_list *listed = p->streams.count != 0 ? &p->streams : &p->consumers;
    struct import_list more = {.count = l->count};
    more.at = arena_alloc(a, (l->count + listed->count + p->missing.count + 1) * sizeof *l->at);
    if (l->count != 0) memcpy(more.at, l->at, l->count * sizeof *l->at);
    for (size_t i = 0; i < listed->count; i++) {
        more.at[more.count++] = ((const struct import_info *)listed->at)[i];
    }
    for (size_t i = 0; i < p->missing.count; i++) {
        more.at[more.count++].name = ((const struct text *)p->missing.at)[i];
    }
    for (size_t i = l->count; i < more.count; i++) {
        complete(a, &more.at[i]);
    }
    sort_and_merge(&more);
    *l = more;
}

/* Returns E_AGAIN if the pages do not add up: then an entry may have moved between two of them. */
static int
list_pages(struct import_server *s, struct arena *a, const char *subject, struct import_list *out)
{
    struct page p = {0};
    *out = (struct import_list){0};
    do {
        size_t before = out->count;
        uint64_t total = p.total;
        struct import_request r = {.subject = subject,
                                   .body = arena_print(a, "{\"offset\":%zu}", before),
                                   .table = &page_table};
        int rc = import_server_ask(s, a, &r, &p);
        if (rc != 0) return rc;
        add_page(a, out, &p);
        if ((before != 0 && p.total != total) || (out->count == before && before < p.total)) {
            (void)import_server_fail(s, "%.300s lists %zu of %" PRIu64 " entries", subject,
                                     out->count, p.total);
            return E_AGAIN;
        }
    } while (out->count < p.total);
    return 0;
}

int import_info_list(struct import_server *s,
                     struct arena *a,
                     const char *stream,
                     struct import_list *out)
{
    const char *subject =
        stream == NULL ? "$JS.API.STREAM.LIST" : arena_print(a, "$JS.API.CONSUMER.LIST.%s", stream);
    int64_t since_ms = progress_now_ms();
    int rc = 0;
    do {
        rc = list_pages(s, a, subject, out);
    } while (rc == E_AGAIN && import_server_retry(s, since_ms));
    return rc;
}

/* ---- one stream, one message ---- */

static int ask_leader(struct import_server *s,
                      struct arena *a,
                      const struct import_request *r,
                      struct import_info *out)
{
    int64_t since_ms = progress_now_ms();
    int rc = 0;
    do {
        rc = import_server_ask(s, a, r, out);
        if (rc != 0) return rc;
        complete(a, out);
        if (!out->known) rc = import_server_fail(s, "no leader reports the stream's state");
    } while (rc != 0 && import_server_retry(s, since_ms));
    return rc;
}

int import_info_stream(struct import_server *s,
                       struct arena *a,
                       const char *stream,
                       bool deleted,
                       struct import_info *out)
{
    struct import_request r = {.subject = arena_print(a, "$JS.API.STREAM.INFO.%s", stream),
                               .body = "",
                               .table = &import_info_table};
    int rc = ask_leader(s, a, &r, out);
    if (rc != 0 || !deleted) return rc;
    if (out->state->num_deleted == 0 || out->state->num_deleted > DELETED_MAX) return 0;
    r.body = "{\"deleted_details\":true}";
    return ask_leader(s, a, &r, out);
}

int import_info_message(struct import_server *s,
                        struct arena *a,
                        const char *stream,
                        stream_seq from,
                        struct text filter,
                        struct store_msg *out)
{
    struct js_answer answer = {0};
    struct json_out j;
    json_out_begin(&j);
    json_out_u64(&j, "seq", from);
    json_out_text(&j, "next_by_subj", filter);
    struct import_request r = {.subject = arena_print(a, "$JS.API.STREAM.MSG.GET.%s", stream),
                               .body = arena_string(a, json_out_end(&j)),
                               .table = &js_answer_table};
    json_out_free(&j);
    int rc = import_server_ask(s, a, &r, &answer);
    if (s->error_code == JS_NO_MESSAGE_FOUND) {
        s->client.error[0] = '\0';
        return E_NOTFOUND;
    }
    if (rc != 0) return rc;
    const struct store_msg *m = answer.message;
    if (m == NULL || m->seq < from || m->subject.bytes == 0)
        return import_server_fail(s, "the answer lacks the message that was asked for");
    *out = *m;
    return 0;
}
