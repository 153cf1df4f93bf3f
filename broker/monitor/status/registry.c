/* registry.c - see registry.h.
 *
 * go-micro's store writes a value as {"key": ..., "data": BASE64}. The data is a service as JSON:
 * {"name": ..., "version": ..., "nodes": [{"address": ...}], ...}. A deleted key has no value. */
#include "broker/monitor/status/registry.h"

#include "broker/js/stream/key_owner.h"
#include "broker/monitor/common/answer.h"
#include "store/base/err.h"
#include "store/base/json_in.h"

#define MESSAGES_MAX 1000        /* An ocis has about 40 services. */
#define VALUE_BYTES_MAX KIB(256) /* Its largest value has about 50 KiB. */
#define NODES_MAX 16             /* It registers each instance under a key of its own. */
#define SHOWN_BYTES_MAX 256
#define WAITS_MAX 500
#define SCAN_MAX 256
#define DECODE_WORK 4 /* Work of decoding one byte. */

struct stored_value {
    struct text data;
};
static const struct json_in_field value_fields[] = {JSON_IN(stored_value, data, BASE64)};
static const struct json_in_table value_table = JSON_IN_TABLE(stored_value, value_fields);

struct service_node {
    struct text address;
};
static const struct json_in_field node_fields[] = {JSON_IN(service_node, address, TEXT)};
static const struct json_in_table node_table = JSON_IN_TABLE(service_node, node_fields);

struct service {
    struct text name, version;
    struct json_in_list nodes;
};
static const struct json_in_field service_fields[] = {
    JSON_IN(service, name, TEXT),
    JSON_IN(service, version, TEXT),
    JSON_IN(service, nodes, OBJECTS, .table = &node_table),
};
static const struct json_in_table service_table = JSON_IN_TABLE(service, service_fields);

static void write_short(struct json_out *j, const char *key, struct text t)
{
    if (t.bytes > SHOWN_BYTES_MAX) t.bytes = SHOWN_BYTES_MAX;
    json_out_text(j, key, t);
}

static void write_service(const struct registry *r, const struct store_msg *m, struct json_out *j)
{
    struct arena arena = {0};
    struct stored_value value = {0};
    struct service service = {0};
    struct key_owner owner;
    int rc = json_in_decode(&arena, m->body, &value_table, &value, NULL);
    if (rc == 0 && value.data.bytes != 0) {
        rc = json_in_decode(&arena, value.data, &service_table, &service, NULL);
    }
    const struct service_node *nodes = service.nodes.at;
    for (size_t i = 0; rc == 0 && i < service.nodes.count && i < NODES_MAX; i++) {
        json_out_object(j, NULL);
        write_short(j, "name", service.name);
        write_short(j, "version", service.version);
        write_short(j, "address", nodes[i].address);
        if (key_owner_read(m->header, &owner)) write_short(j, "machine", owner.machine);
        json_out_i64(j, "age_ns", r->now_ns > m->time_ns ? r->now_ns - m->time_ns : 0);
        json_out_object_end(j);
    }
    arena_free(&arena);
}

bool registry_step(struct registry *r, struct json_out *j, uint64_t *work)
{
    const struct stream *s = state_stream_by_id(r->state, r->stream);
    if (s == NULL) return false;
    struct store_cursor cursor = {.patient = true};
    struct store_msg m;
    int rc = store_next(s->store, &r->next, NULL, 0, SCAN_MAX, &cursor, &m);
    if (rc == 0 && !key_owner_is_marker(&m) && m.body.bytes <= VALUE_BYTES_MAX) {
        write_service(r, &m, j);
        *work += DECODE_WORK * m.body.bytes;
    }
    store_cursor_close(&cursor);
    if (rc == E_NOTFOUND) return false;
    if (rc == E_BUSY) {
        *work += ANSWER_PART_WORK; /* A thread reads the block meanwhile. */
        r->incomplete = ++r->waits == WAITS_MAX;
    } else {
        r->incomplete = (rc != 0 && rc != E_AGAIN) || ++r->messages == MESSAGES_MAX;
    }
    return !r->incomplete;
}
