/* node_follow.c - see node_follow.h. */
#include "cmd/node/node_follow.h"

#include "cmd/node/node_impl.h"
#include "raft/catchup/archive_pin.h"
#include "store/base/entry_header.h"
#include "store/base/err.h"
#include "store/state/common/backup_note.h"
#include "store/state/stream/restore_rules.h"

#define PIECE_BYTES MIB(1)
#define FEW_ENTRIES 4
#define NAMES_MAX 2048
#define NOTE_NS (20 * NS_PER_S)
#define NOTE_IDLE_NS (3600 * (int64_t)NS_PER_S)
/* Entries that are stamped within this time may yet arrive. */
#define COMMIT_NS (500 * NS_PER_MS)

/* clang-format off */
const struct wire_field *const follow_request_fields = WIRE_LIST(
    WIRE(U64, follow_request, cluster), WIRE(U64, follow_request, index), WIRE(U64, follow_request, term),
    WIRE(U64, follow_request, offset), WIRE(U64, follow_request, archived_ns), WIRE(U64, follow_request, latest_ns),
    WIRE(U32, follow_request, named));
const struct wire_field *const follow_reply_fields = WIRE_LIST(
    WIRE(U8, follow_reply, status), WIRE(BOOL, follow_reply, encrypted), WIRE(U64, follow_reply, cluster),
    WIRE(U64, follow_reply, index), WIRE(U64, follow_reply, term), WIRE(U64, follow_reply, time_ns),
    WIRE(TEXT32, follow_reply, names), WIRE(REST, follow_reply, entries));
/* clang-format on */

static void fetched(struct fetch *f)
{
    (void)f; /* The tool asks again. */
}

static node_id cluster_id(const struct state *state)
{
    node_id lowest = 0;
    node_id id = 0;
    for (size_t at = 0; (id = state_origin_each(state, &at)) != 0;) {
        if (lowest == 0 || id < lowest) lowest = id;
    }
    return lowest;
}

/* Writes the names of the streams with the next ids. */
static void put_names(struct state *state, uint32_t named, struct writer *w)
{
    const struct stream *s = NULL;
    uint64_t lowest = UINT32_MAX;
    for (size_t at = 0; (s = state_stream_each(state, &at)) != NULL;) {
        if (s->id > named && s->id < lowest) lowest = s->id;
    }
    for (uint64_t id = lowest; id < lowest + NAMES_MAX && id < UINT32_MAX; id++) {
        s = state_stream_by_id(state, (uint32_t)id);
        if (s == NULL) continue;
        writer_u32(w, s->id);
        writer_text16(w, s->account);
        struct text name = s->config.name;
        if (stream_restoring(s) && text_ends(name, TEXT(RESTORE_RULES_REPLACEMENT)))
            name.bytes -= strlen(RESTORE_RULES_REPLACEMENT);
        writer_text16(w, name);
    }
}

/* Makes f->payload that of the entry. Returns false while the entry is being read. */
static bool load(struct node_follow *f, log_index i, log_index last)
{
    if (f->index == i && f->payload.at != NULL) return true;
    if (i < f->index) fetch_forget(&f->fetch);
    slice_release(&f->payload);
    f->index = i;
    return fetch_get(&f->fetch, i, log_term_at(f->fetch.log, i), last, &f->payload) == 0;
}

/* Returns true if the piece reaches to the end of the last entry. */
static bool
put_entries(struct node_follow *f, const struct follow_request *q, log_index last, struct writer *w)
{
    struct log *log = f->fetch.log;
    uint64_t skip = q->offset;
    size_t end = w->bytes + PIECE_BYTES;
    /* One allocation saves the copies of a growing buffer. */
    if (last - q->index > FEW_ENTRIES) writer_grow(w, PIECE_BYTES + PIECE_BYTES / 4);
    for (log_index i = q->index + 1; i <= last; i++, skip = 0) {
        bool command = log_type_at(log, i) == LOG_COMMAND;
        if (w->bytes >= end || (command && !load(f, i, last))) return false;
        size_t bytes = command ? f->payload.bytes : 0;
        if (skip == 0) {
            writer_u64(w, log_term_at(log, i));
            writer_u8(w, command);
            writer_u32(w, (uint32_t)bytes);
        }
        size_t from =
            skip <= NODE_FOLLOW_ENTRY_HEAD_BYTES ? 0 : skip - NODE_FOLLOW_ENTRY_HEAD_BYTES;
        if (from > bytes) from = bytes;
        size_t part = bytes - from < PIECE_BYTES ? bytes - from : PIECE_BYTES;
        if (part != 0) writer_put(w, f->payload.at + from, part);
        if (from + part < bytes) return false;
        slice_release(&f->payload);
    }
    return true;
}

/* A cluster whose volumes were rolled back uses the same terms and indexes again, but at later
 * times. Returns `other` for such a log. */
static enum follow_status
judge_time(struct node_follow *f, const struct follow_request *q, enum follow_status other)
{
    struct log *log = f->fetch.log;
    log_index i = q->index;
    while (i >= log_first(log) && log_type_at(log, i) != LOG_COMMAND) {
        i--;
    }
    if (i < log_first(log)) return FOLLOW_MORE;
    if (!load(f, i, i)) return FOLLOW_WAIT;
    struct reader r = reader_of(f->payload.at, f->payload.bytes);
    int64_t time_ns = entry_header_get(&r).time_ns;
    slice_release(&f->payload);
    /* The time of a series without entries is that of the reply that began it. */
    return time_ns - (int64_t)COMMIT_NS > q->latest_ns ? other : FOLLOW_MORE;
}

/* Returns FOLLOW_MORE if the log continues the archive. */
static enum follow_status
judge(struct node_follow *f, struct node *n, const struct follow_request *q, bool current)
{
    struct log *log = f->fetch.log;
    enum follow_status other = current ? FOLLOW_BEGIN : FOLLOW_WAIT;
    if (q->cluster == 0 || state_origin_incarnation(n->state, q->cluster) == 0) return other;
    if (q->index > state_at(n->state).index) {
        /* The tool may come from a node that was a little ahead. */
        bool stale = env_wall_ns(n->o.env) - q->archived_ns > (int64_t)(10 * NS_PER_S);
        return q->index > log_last(log) && stale ? other : FOLLOW_WAIT;
    }
    if (log_term_at(log, q->index) != q->term) return other;
    return q->latest_ns != 0 ? judge_time(f, q, other) : FOLLOW_MORE;
}

void node_follow_recall(struct node *n)
{
    const struct backup_note *note = backup_note_of(n->state);
    if (n->group != NULL) archive_pin_recall(n->group, note->archived, note->archived_ns);
}

void node_follow_note(struct node *n, log_index archived, int64_t time_ns)
{
    if (state_level(n->state) < LEVEL_BACKUP_NOTE) return;
    entry_put_backup_note(propose_open(n->group, 32),
                          &(struct command_backup_note){archived, time_ns});
    propose_close(n->group, NULL);
}

/* The note's own entry is no reason for another note, so an idle cluster stays idle. */
static void report(struct node_follow *f, struct node *n, const struct follow_request *q)
{
    const struct backup_note *note = backup_note_of(n->state);
    struct mono now = env_mono(n->o.env);
    archive_pin_report(n->group, q->durable, q->archived_ns);
    bool moved = note->archived == 0 || q->durable > note->archived + 1 ||
                 q->archived_ns - note->archived_ns > NOTE_IDLE_NS;
    if (!moved || q->durable == 0 || group_leader(n->group) == 0) return;
    if (f->noted.ns != 0 && now.ns - f->noted.ns < NOTE_NS) return;
    f->noted = now;
    node_follow_note(n, q->durable, q->archived_ns);
}

int node_follow_serve(struct node_follow *f, struct node *n, struct text body, struct writer *out)
{
    struct follow_request q = {0};
    struct reader r = reader_of(body.at, body.bytes);
    struct writer names = {0};
    wire_get(&r, follow_request_fields, &q);
    q.durable = reader_left(&r) != 0 ? reader_u64(&r) : q.index;
    if (r.bad || q.durable > q.index || q.archived_ns < 0) return E_MALFORMED;
    if (f->fetch.log == NULL) fetch_init(&f->fetch, archive_pin_log(n->group), fetched);
    struct store_at at = state_at(n->state);
    struct follow_reply reply = {.encrypted = cipher_current(n->o.env->keys) != 0,
                                 .cluster = cluster_id(n->state),
                                 .index = at.index,
                                 .term = at.term,
                                 .time_ns = env_wall_ns(n->o.env) - (int64_t)COMMIT_NS};
    bool led = group_leader(n->group) != 0 && reply.cluster != 0;
    reply.status = (uint8_t)judge(f, n, &q, led);
    if (reply.status == FOLLOW_BEGIN) archive_pin_report(n->group, at.index, q.archived_ns);
    if (reply.status == FOLLOW_MORE) {
        report(f, n, &q);
        put_names(n->state, q.named, &names);
    }
    reply.names = writer_all(&names);
    size_t status_at = out->bytes;
    wire_put(out, follow_reply_fields, &reply);
    writer_free(&names);
    if (reply.status == FOLLOW_MORE && put_entries(f, &q, at.index, out)) {
        bool applied = at.index >= group_committed(n->group);
        out->base[status_at] = led && applied ? FOLLOW_CURRENT : FOLLOW_WAIT;
    }
    return 0;
}

void node_follow_free(struct node_follow *f)
{
    slice_release(&f->payload);
    if (f->fetch.log != NULL) fetch_forget(&f->fetch);
}
