/* undo_lost.c - see undo_lost.h. */
#include "cmd/tool/backup/undo_lost.h"

#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/common/state_types.h"
#include "store/state/stream/restore_rules.h"
#include "store/store_query.h"

#define DESCRIPTIONS TEXT("$O.*.M.>")

struct description {
    struct text name, nuid;
    bool deleted;
    uint64_t chunks;
};
static const struct json_in_field description_fields[] = {
    JSON_IN(description, name, TEXT), JSON_IN(description, nuid, TEXT),
    JSON_IN(description, deleted, BOOL), JSON_IN(description, chunks, U64)};
static const struct json_in_table description_table =
    JSON_IN_TABLE(description, description_fields);

bool undo_lost_read_object(struct arena *a,
                           struct text subject,
                           struct text body,
                           struct undo_object *out)
{
    struct description d = {0};
    if (!text_equal(text_cut(&subject, '.'), TEXT("$O"))) return false;
    struct text bucket = text_cut(&subject, '.');
    if (!text_starts(subject, TEXT("M.")) ||
        json_in_decode(a, body, &description_table, &d, NULL) != 0 || d.name.bytes == 0 ||
        d.nuid.bytes > LIMIT_NAME_BYTES)
        return false;
    *out = (struct undo_object){.name = d.name, .chunk_count = d.chunks, .deleted = d.deleted};
    out->chunks = text_of(arena_print(a, "$O.%.*s.C.%s", (int)bucket.bytes, bucket.at,
                                      d.nuid.bytes != 0 ? d.nuid.at : "-"));
    return subject_is_literal(out->chunks);
}

static bool holds_objects(const struct stream *s)
{
    return text_starts(s->config.name, TEXT("OBJ_")) && s->config.mirror_count == 0;
}

/* In such a stream, an old message at the end would replace the newer value of its subject. */
static bool holds_keys(const struct stream *s)
{
    const struct stream_config *c = &s->config;
    return text_starts(c->name, TEXT("KV_")) || c->max_msgs_per_subject == 1 ||
           c->allow_msg_counter;
}

bool undo_lost_is_loss(struct stream *s, const struct state_removal *removal)
{
    struct arena arena = {0};
    struct undo_object object;
    if (removal->kind != REMOVAL_ROLLUP) return !stream_restoring(s);
    bool deletes =
        holds_objects(s) &&
        undo_lost_read_object(&arena, removal->rollup->subject, removal->rollup->body, &object) &&
        object.deleted;
    arena_free(&arena);
    return deletes;
}

/* ---- what the operation removes ---- */

struct search {
    struct undo_lost *u;
    struct undo_later *noted;
    struct stream *s;
    struct text filter; /* Empty: all subjects. */
    stream_seq below;
    bool same;             /* The live stream has the same sequences. */
    struct writer earlier; /* The removals that were under way (backup_removals). */
    struct writer readers, header;
    struct map kept_chunks; /* By a hash of their subject: those of the descriptions that stay. */
};

/* Lowers x->below, so that a purge spares its newest matches. */
static int spare(struct search *x, uint64_t keep)
{
    struct store_cursor cursor = {0};
    struct filter_set filters = filter_set_of(&x->filter, x->filter.bytes != 0);
    struct store_span span = {stream_counts(x->s).first, x->below};
    int rc = 0;
    if (x->filter.bytes == 0) span.to = store_seq_keeping(x->s->store, keep);
    for (; x->filter.bytes != 0 && keep != 0 && rc == 0; keep--) {
        rc = store_previous_in(x->s->store, &span, &filters, UINT32_MAX, &cursor);
    }
    store_cursor_close(&cursor);
    x->below = rc == 0 ? span.to : 0;
    return rc == E_NOTFOUND ? 0 : rc;
}

static int find_bounds(struct search *x)
{
    const struct state_removal *removal = x->u->removal;
    x->below = stream_counts(x->s).last + 1;
    if (removal->kind == REMOVAL_ROLLUP) x->filter = removal->rollup->subject;
    if (removal->kind != REMOVAL_PURGE) return 0;
    x->filter = removal->purge->filter;
    if (removal->purge->below != 0 && removal->purge->below < x->below)
        x->below = removal->purge->below;
    return removal->purge->keep != 0 ? spare(x, removal->purge->keep) : 0;
}

static bool is_lost(const struct search *x, const struct store_msg *m)
{
    struct stream *replacement = x->u->removal->replacement;
    if (m->seq >= x->below || (x->filter.bytes != 0 && !subject_match(x->filter, m->subject)) ||
        backup_removed(writer_all(&x->earlier), m) || backup_unswept(x->s, m))
        return false;
    if (replacement == NULL) return true;
    /* A replaced copy gets the message from its origin again. */
    return header_find(m->header, SOURCE_HEADER).bytes == 0 &&
           (replacement->created_ns != x->s->created_ns || !store_has(replacement->store, m->seq));
}

static bool is_last(const struct search *x, const struct store_msg *m, uint64_t *count)
{
    struct store_subject row = {0};
    bool found = store_subject_get(x->s->store, m->subject, &row) == 0;
    *count = row.count;
    return found && row.last == m->seq;
}

/* Visits the messages before `below` that match the filter. */
static int walk(struct search *x,
                struct text filter,
                stream_seq below,
                int (*visit)(struct search *x, const struct store_msg *m))
{
    struct store_cursor cursor = {0};
    struct store_msg m;
    int rc = 0;
    for (stream_seq next = stream_counts(x->s).first; rc == 0 && next < below;) {
        int found =
            store_next(x->s->store, &next, &filter, filter.bytes != 0, UINT32_MAX, &cursor, &m);
        if (found == E_NOTFOUND) break;
        if (found != 0 && found != E_AGAIN) rc = E_CORRUPT;
        if (found == 0) rc = visit(x, &m);
    }
    store_cursor_close(&cursor);
    return rc;
}

/* ---- later operations ---- */

static uint64_t stream_key(const struct stream *s)
{
    return map_hash(map_hash(0, s->account), s->config.name);
}

static void add_key(struct map *set, uint64_t key)
{
    if (map_get_u64(set, key) == NULL) map_put_u64(set, key, set);
}

void undo_later_watch(struct undo_later *l, const struct stream *s)
{
    l->since_ns = state_now(s->state).ns;
    if (holds_objects(s) || holds_keys(s)) add_key(&l->watched, stream_key(s));
}

static int note_later(struct search *x, const struct store_msg *m)
{
    uint64_t count = 0;
    if (m->time_ns < x->noted->since_ns || !is_lost(x, m) || !is_last(x, m, &count) ||
        (holds_objects(x->s) && !subject_match(DESCRIPTIONS, m->subject)))
        return 0;
    log_index *last = map_get_u64(&x->noted->changed, stream_key(x->s));
    if (last == NULL) {
        last = arena_alloc(&x->noted->arena, sizeof *last);
        map_put_u64(&x->noted->changed, stream_key(x->s), last);
    }
    *last = state_at(x->s->state).index + 1;
    add_key(&x->noted->subjects, map_hash(stream_key(x->s), m->subject));
    return 0;
}

int undo_later_note(struct undo_later *l, struct stream *s, const struct state_removal *removal)
{
    struct undo_lost u = {.stream = s, .removal = removal};
    struct search x = {.u = &u, .s = s, .noted = l};
    if (removal->kind == REMOVAL_ROLLUP || stream_restoring(s) ||
        map_get_u64(&l->watched, stream_key(s)) == NULL)
        return 0;
    backup_removals(s, &x.earlier);
    int rc = find_bounds(&x);
    if (rc == 0) rc = walk(&x, x.filter, x.below, note_later);
    writer_free(&x.earlier);
    return rc;
}

log_index undo_later_changed(const struct undo_later *l, const struct stream *s)
{
    const log_index *last = map_get_u64(&l->changed, stream_key(s));
    return last != NULL ? *last : 0;
}

void undo_later_free(struct undo_later *l)
{
    map_free(&l->watched);
    map_free(&l->changed);
    map_free(&l->subjects);
    arena_free(&l->arena);
}

/* ---- records ---- */

static bool is_replaced_too(const struct search *x, const struct stream *s)
{
    struct arena arena = {0};
    const char *name = arena_print(&arena, "%.*s" RESTORE_RULES_REPLACEMENT,
                                   (int)s->config.name.bytes, s->config.name.at);
    bool replaced = x->u->removal->replacement != NULL &&
                    state_stream(s->state, s->account, text_of(name)) != NULL;
    arena_free(&arena);
    return replaced;
}

/* A reader may have got an object's delete marker, so each gets the description again. */
static struct text readers_of(struct search *x, const struct store_msg *m, bool describes)
{
    struct writer *w = &x->readers;
    w->bytes = 0;
    LIST_FOREACH (struct consumer, c, &x->s->consumer_list, in_stream) {
        if (!consumer_matches(c, m->subject)) continue;
        bool needs =
            consumer_needs(c, m->seq, m->subject) || x->s->config.retention == RETENTION_WORKQUEUE;
        writer_u8(w, !needs && !describes);
        writer_text16(w, c->name);
    }
    LIST_FOREACH (const struct source_apply, source, &x->s->apply->readers, reader) {
        struct text name = source->stream->config.name;
        writer_u8(w, m->seq <= source->seq && !describes && !is_replaced_too(x, source->stream));
        writer_u16(w, (uint16_t)(name.bytes + 1));
        writer_u8(w, '.');
        writer_put(w, name.at, name.bytes);
    }
    return writer_all(w);
}

/* A copy would act on these headers again, and remove newer messages or lose its position. */
static struct text header_of(struct search *x, const struct store_msg *m, bool guarded)
{
    const char *const drops[] = {(SOURCE_HEADER ":"), "Nats-Rollup:", NULL};
    struct text rollup = header_find(m->header, "Nats-Rollup");
    bool harmless = rollup.bytes == 0 || (guarded && text_equal_any_case(rollup, TEXT("sub")));
    if (harmless && header_find(m->header, SOURCE_HEADER).bytes == 0) return m->header;
    x->header.bytes = 0;
    header_put_without(&x->header, m->header, drops);
    return x->header.bytes > HEADER_EMPTY_BYTES ? writer_all(&x->header) : TEXT("");
}

/* Sends the next message of a group. `lost` has the members that all of them share. */
static int send(struct search *x, struct backup_lost *lost, const struct store_msg *m)
{
    lost->undo = x->u->id;
    lost->number = ++x->u->messages;
    lost->readers = readers_of(x, m, lost->rolls_up);
    lost->message = *m;
    lost->message.header = header_of(x, m, lost->guard.bytes != 0);
    int rc = x->u->take(x->u, lost);
    lost->continues = holds_objects(x->s);
    lost->clears.bytes = 0;
    return rc;
}

/* Returns a group that a later message of the subject outdates. `m` is its last message. */
static struct backup_lost
group_of(const struct search *x, struct text guard, const struct store_msg *m)
{
    struct backup_lost lost = {.guard = guard, .present = x->same ? m->seq : 0};
    const struct state_removal *removal = x->u->removal;
    int64_t now_ns = state_now(x->s->state).ns;
    lost.removed_ns = now_ns > m->time_ns ? now_ns : m->time_ns;
    lost.outdated = map_get_u64(&x->u->later->subjects, map_hash(stream_key(x->s), guard)) != NULL;
    x->u->outdated += lost.outdated;
    x->u->groups++;
    if (x->same) lost.newer = removal->kind == REMOVAL_ROLLUP ? x->below : m->seq;
    if (removal->replacement != NULL && removal->replacement->created_ns == x->u->live_created_ns)
        lost.newer = stream_counts(x->s).last;
    return lost;
}

/* Sends the messages of a subject that come before `last`. */
static int send_subject(struct search *x,
                        struct backup_lost *lost,
                        struct text subject,
                        stream_seq last,
                        bool all)
{
    struct store_cursor cursor = {0};
    struct store_subject row;
    struct store_msg m;
    struct filter_set filters = filter_set_of(&subject, 1);
    struct store_head head;
    int rc = store_subject_get(x->s->store, subject, &row);
    struct store_span span = {row.first, row.last < last ? row.last + 1 : last};
    while (rc == 0 && span.from < span.to &&
           (rc = store_next_in(x->s->store, &span, &filters, &cursor, &head)) == 0) {
        rc = store_get(x->s->store, head.seq, &cursor, &m);
        if (rc == 0 && text_equal(m.subject, subject) && (all || is_lost(x, &m)))
            rc = send(x, lost, &m);
    }
    store_cursor_close(&cursor);
    return rc == E_NOTFOUND ? 0 : rc;
}

static int send_key(struct search *x, const struct store_msg *m)
{
    uint64_t count = 0;
    if (!is_lost(x, m) || !is_last(x, m, &count)) return 0;
    struct backup_lost lost = group_of(x, m->subject, m);
    int rc = count > 1 ? send_subject(x, &lost, m->subject, m->seq, false) : 0;
    return rc == 0 ? send(x, &lost, m) : rc;
}

/* All chunks are written again, because their order matters. An object that lacked some of them
 * before the operation stays lost. */
static int
send_chunks(struct search *x, const struct store_msg *m, const struct undo_object *object)
{
    struct store_msg chunk = {.subject = object->chunks};
    struct store_subject row = {0};
    bool chunked = store_subject_get(x->s->store, object->chunks, &row) == 0 &&
                   store_subject_first(x->s->store, object->chunks, &chunk.seq) == 0;
    bool chunk_lost = chunked && is_lost(x, &chunk);
    x->u->marked_before |= chunk_lost && object->deleted;
    if (object->deleted || (!chunk_lost && !is_lost(x, m)) ||
        (chunked ? row.count : 0) < object->chunk_count)
        return 0;
    /* A client renames an object by adding a description and purging the old one. */
    if (!chunk_lost && chunked && map_get_u64(&x->kept_chunks, map_hash(0, object->chunks)) != NULL)
        return 0;
    struct backup_lost lost = group_of(x, m->subject, m);
    if (chunk_lost && x->same) lost.present = chunk.seq;
    lost.clears = object->chunks;
    int rc = send_subject(x, &lost, object->chunks, UINT64_MAX, true);
    lost.rolls_up = true;
    return rc == 0 ? send(x, &lost, m) : rc;
}

static int note_kept(struct search *x, const struct store_msg *m)
{
    struct arena arena = {0};
    struct undo_object object;
    if (!is_lost(x, m) && undo_lost_read_object(&arena, m->subject, m->body, &object) &&
        !object.deleted)
        add_key(&x->kept_chunks, map_hash(0, object.chunks));
    arena_free(&arena);
    return 0;
}

static int send_object(struct search *x, const struct store_msg *m)
{
    struct arena arena = {0};
    struct undo_object object;
    uint64_t count = 0;
    bool describes =
        undo_lost_read_object(&arena, m->subject, m->body, &object) && is_last(x, m, &count);
    int rc = describes ? send_chunks(x, m, &object) : 0;
    arena_free(&arena);
    return rc;
}

static int send_message(struct search *x, const struct store_msg *m)
{
    if (!is_lost(x, m)) return 0;
    bool schedules =
        x->s->config.allow_msg_schedules && header_find(m->header, "Nats-Schedule").bytes != 0;
    struct backup_lost lost = group_of(x, schedules ? m->subject : TEXT(""), m);
    return send(x, &lost, m);
}

int undo_lost_each(struct undo_lost *u)
{
    struct stream *s = u->stream;
    struct search x = {.u = u, .s = s, .same = u->live_created_ns == s->created_ns};
    bool objects = holds_objects(s);
    bool keys = !objects && holds_keys(s);
    u->messages = u->groups = u->outdated = 0;
    u->unit = objects ? "objects" : keys ? "keys" : "messages";
    backup_removals(s, &x.earlier);
    int rc = find_bounds(&x);
    /* An object may lose its chunks and keep its description. */
    struct text filter = objects && u->removal->kind != REMOVAL_ROLLUP ? DESCRIPTIONS : x.filter;
    if (rc == 0 && objects) rc = walk(&x, filter, UINT64_MAX, note_kept);
    if (rc == 0 && objects) rc = walk(&x, filter, UINT64_MAX, send_object);
    if (rc == 0 && !objects) rc = walk(&x, filter, x.below, keys ? send_key : send_message);
    map_free(&x.kept_chunks);
    writer_free(&x.earlier);
    writer_free(&x.readers);
    writer_free(&x.header);
    return rc;
}
