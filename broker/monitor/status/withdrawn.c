/* withdrawn.c - see withdrawn.h. go-micro's key is base32 of TABLE_SERVICE@PROCESS@VERSION. */
#include "broker/monitor/status/withdrawn.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/js/stream/key_owner.h"
#include "broker/monitor/status/registry.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"

#define KEPT_NS ((int64_t)(15 * 60) * (int64_t)NS_PER_S)
#define SCAN_MAX 256
#define READS_MAX 4096 /* Of one sample. The others wait for the next one. */
#define TABLE "service-registry_"

struct service_name {
    char at[WITHDRAWN_NAME_BYTES];
};

/* Decodes as much as fits. Returns an empty text if the key is no base32. */
static struct text decode_key(struct text key, char *out, size_t max)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    size_t bytes = 0;
    unsigned bits = 0, held = 0;
    for (size_t i = 0; i < key.bytes && key.at[i] != '=' && bytes < max; i++) {
        const char *digit = memchr(alphabet, key.at[i], sizeof alphabet - 1);
        if (digit == NULL) return TEXT("");
        bits = (bits << 5 | (unsigned)(digit - alphabet)) & 0xfffU;
        held += 5;
        if (held < 8) continue;
        held -= 8;
        out[bytes++] = (char)(bits >> held);
    }
    return (struct text){out, bytes};
}

static struct service_name service_of(struct text subject)
{
    struct service_name name;
    char room[sizeof TABLE + WITHDRAWN_NAME_BYTES];
    (void)text_cut(&subject, '.');
    (void)text_cut(&subject, '.');
    struct text key = decode_key(subject, room, sizeof room);
    if (text_starts(key, TEXT(TABLE))) {
        key = (struct text){key.at + strlen(TABLE), key.bytes - strlen(TABLE)};
    } else {
        key = subject.at == NULL ? TEXT("") : subject;
    }
    key = text_cut(&key, '@');
    (void)snprintf(name.at, sizeof name.at, "%.*s", (int)key.bytes, key.at);
    return name;
}

/* The service has an instance, or a newer withdrawal. */
static void note_superseded(struct withdrawn *w, uint32_t stream, const struct store_msg *m)
{
    if (w->ring == NULL) return;
    struct service_name service = service_of(m->subject);
    for (struct withdrawn_instance *i = w->ring; i < w->ring + WITHDRAWN_MAX; i++) {
        if (i->was_last && i->stream == stream && strcmp(i->service, service.at) == 0)
            i->was_last = false;
    }
}

static bool note_marker(struct withdrawn *w, uint32_t stream, const struct store_msg *m)
{
    struct text reason = header_find(m->header, KEY_OWNER_WITHDRAWN);
    struct key_owner owner;
    if (reason.bytes == 0 || !key_owner_read(m->header, &owner)) return false;
    note_superseded(w, stream, m);
    if (w->ring == NULL) w->ring = check_alloc(WITHDRAWN_MAX * sizeof *w->ring);
    struct withdrawn_instance *i = &w->ring[w->next++ % WITHDRAWN_MAX];
    *i = (struct withdrawn_instance){.stream = stream, .time_ns = m->time_ns, .was_last = true};
    (void)snprintf(i->service, sizeof i->service, "%s", service_of(m->subject).at);
    (void)snprintf(i->machine, sizeof i->machine, "%.*s", (int)owner.machine.bytes,
                   owner.machine.bytes == 0 ? "" : owner.machine.at);
    (void)snprintf(i->reason, sizeof i->reason, "%.*s", (int)reason.bytes, reason.at);
    return true;
}

/* Where the samples stand in one registry. */
struct position {
    stream_seq next;  /* Of the search for new markers and values. */
    stream_seq older; /* After a marker, of the search for other instances; 0 for none. */
    stream_seq older_end;
};

static void follow(struct withdrawn *w, const struct stream *s, struct position *p, size_t *reads)
{
    struct store_cursor cursor = {.patient = true};
    struct store_msg m;
    int rc = 0;
    while ((rc == 0 || rc == E_AGAIN) && (*reads)++ < READS_MAX) {
        rc = store_next(s->store, &p->next, NULL, 0, SCAN_MAX, &cursor, &m);
        if (rc == 0 && !key_owner_is_marker(&m)) note_superseded(w, s->id, &m);
        if (rc == 0 && note_marker(w, s->id, &m)) {
            p->older = 1;
            p->older_end = m.seq;
        }
    }
    for (rc = 0; p->older != 0 && rc != E_BUSY && (*reads)++ < READS_MAX;) {
        rc = store_next(s->store, &p->older, NULL, 0, SCAN_MAX, &cursor, &m);
        if (rc == 0 && !key_owner_is_marker(&m)) note_superseded(w, s->id, &m);
        bool goes_on = rc == 0 || rc == E_AGAIN || rc == E_BUSY;
        if (!goes_on || p->older > p->older_end) p->older = 0;
    }
    store_cursor_close(&cursor);
}

static void free_positions(struct map *positions)
{
    struct position *p;
    for (size_t at = 0; (p = map_next(positions, &at)) != NULL;)
        free(p);
    map_free(positions);
}

void withdrawn_sample(struct withdrawn *w, struct engine *e)
{
    struct map positions = {0};
    size_t reads = 0;
    if (e == NULL) return;
    LIST_FOREACH (const struct js_stream, js, &e->streams, node) {
        const struct stream *s = js->stream;
        if (s == NULL || !key_owner_applies(s) ||
            !text_equal(s->config.name, TEXT(REGISTRY_STREAM)))
            continue;
        struct position *p = map_take_u64(&w->positions, s->id);
        if (p == NULL) p = check_alloc(sizeof *p);
        map_put_u64(&positions, s->id, p);
        if (p->older != 0 || p->next <= stream_counts(s).last) follow(w, s, p, &reads);
    }
    free_positions(&w->positions);
    w->positions = positions;
}

void withdrawn_close(struct withdrawn *w)
{
    free_positions(&w->positions);
    free(w->ring);
}

void withdrawn_check(const struct withdrawn *w, struct engine *e, struct findings *f)
{
    for (size_t n = 0; w->ring != NULL && n < WITHDRAWN_MAX; n++) {
        const struct withdrawn_instance *i = &w->ring[n];
        const struct position *p = i->was_last ? map_get_u64(&w->positions, i->stream) : NULL;
        const struct stream *s = state_stream_by_id(e->o.state, i->stream);
        if (p == NULL || p->older != 0 || s == NULL) continue;
        if (env_wall_ns(e->o.env) - i->time_ns > KEPT_NS) continue;
        findings_add(f, CONDITION_SERVICE_LOST, "%s (account %.*s) last ran on %s; reason: %s.",
                     i->service, (int)s->account.bytes, s->account.at, i->machine, i->reason);
    }
}

void withdrawn_write(const struct withdrawn *w, uint32_t stream, int64_t now_ns, struct json_out *j)
{
    json_out_array(j, "withdrawals");
    for (size_t back = 1; back <= WITHDRAWN_MAX && back <= w->next; back++) {
        const struct withdrawn_instance *i = &w->ring[(w->next - back) % WITHDRAWN_MAX];
        if (i->stream != stream || now_ns - i->time_ns > KEPT_NS) continue;
        json_out_object(j, NULL);
        json_out_string(j, "name", i->service);
        json_out_string(j, "machine", i->machine);
        json_out_string(j, "reason", i->reason);
        json_out_i64(j, "age_ns", now_ns > i->time_ns ? now_ns - i->time_ns : 0);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}
