/* front_hub.c - see front_hub.h.
 *
 * A link's life: ASK is answered after a linearizable read, which shows that this node has a
 * majority and is not behind. OPEN starts an epoch through the log. From then on each message is a
 * numbered request, and each loop iteration that wrote to the link ends with a TURN. The node
 * repeats the read every FRONT_BEAT_NS and counts these beats in its TURNs; a front leaves when
 * they stop. */
#include "broker/front/front_hub.h"

#include <stdlib.h>

#include "broker/front/front_wire.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/recall_guess.h"

/* These count beats rather than time, so that a stall of this node is not blamed on a front. */
#define SILENT_BEATS 50     /* A front that sends nothing for so long is disconnected. */
#define RENEW_BEATS 300     /* An idle session is renewed in the log so often. */
#define SUBJECTS_BEATS 50   /* A front gets changed subjects so often. */
#define SETTLE_BEATS 2      /* After so many, the recalls of a new epoch are in the log. */
#define CONFIRM_REQUESTS 64 /* An idle front's confirmation of more is worth a command. */

struct front_hub {
    struct front_parts parts;
    struct engine *engine;
    struct list links;     /* hub_link.in_hub: those that have asked or opened. */
    struct list unturned;  /* hub_link.in_turn */
    struct map by_session; /* The newest link of each session. */
    struct env_timer timer;
    struct env_defer turn;
    struct read_index read;
    bool reading;
    uint64_t beat;
    log_index sent_index; /* This node has sent all its deliveries up to this entry. */
};

enum hub_state { HUB_STANDBY, HUB_OPENING, HUB_ANNOUNCING, HUB_OPEN };

struct hub_link {
    struct front_hub *hub;
    struct leaf_link *link; /* NULL: it has closed, and `proposal` is still to come back. */
    enum hub_state state;
    struct list_node in_hub, in_turn;
    bool asks;
    bool recalls; /* The node that the front has left may still get deliveries for it. */
    struct front_epoch *epoch; /* NULL before OPEN. */
    struct proposal proposal;
    bool proposing;
    uint64_t known; /* As in struct command_session. */
    uint64_t opened_beat, renewed_beat, renewed_floor, silent_beats;
    uint64_t subject_changes; /* The engine's count when SUBJECTS was sent. */
    uint64_t subjects_digest;
    size_t partial_bytes;      /* Of a large message that is arriving, at the last beat. */
    uint64_t number;           /* Of the last request. */
    struct front_request next; /* From NEXT; number 0 if there was none. */
    bool any_group;
    struct writer reports; /* For the next TURN, without `last`. */
    uint64_t last[4];      /* The newest report, which may still grow; number 0: none. */
};

/* ---- turns ---- */

static void turn_due(struct hub_link *h)
{
    if (list_linked(&h->in_turn)) return;
    list_push_back(&h->hub->unturned, &h->in_turn);
    env_defer(h->hub->engine->o.env, &h->hub->turn);
}

static void report_close(struct hub_link *h)
{
    for (size_t i = 0; i < ARRAY_COUNT(h->last) && h->last[1] != 0; i++)
        writer_varint(&h->reports, h->last[i]);
    h->last[1] = 0;
}

static void
report(struct hub_link *h, enum front_report kind, uint64_t number, struct front_progress p)
{
    bool same = h->last[0] == kind && h->last[1] != 0;
    turn_due(h);
    if (same && kind == FRONT_COMPLETED && h->last[1] + h->last[2] == number) {
        h->last[2]++;
        return;
    }
    if (!same || kind == FRONT_COMPLETED || h->last[1] != number) report_close(h);
    const uint64_t last[] = {kind, number, p.count, p.position};
    memcpy(h->last, last, sizeof last);
}

static void on_completed(struct front_epoch *epoch, uint64_t number)
{
    report(epoch->owner, FRONT_COMPLETED, number, (struct front_progress){.count = 1});
}

static void on_progressed(struct front_epoch *epoch, uint64_t number, struct front_progress p)
{
    report(epoch->owner, FRONT_PROGRESSED, number, p);
}

static void on_watching(struct front_epoch *epoch, struct text inbox)
{
    const struct hub_link *h = epoch->owner;
    leaf_send_extension(h->link, TEXT("WATCH"), inbox);
}

static void send_turns(struct env_defer *d)
{
    struct front_hub *hub = CONTAINER_OF(d, struct front_hub, turn);
    if (hub->engine->holding == 0) hub->sent_index = state_at(hub->engine->o.state).index;
    struct writer w = {0};
    LIST_DRAIN (struct hub_link, h, &hub->unturned, in_turn) {
        bool settled = h->state == HUB_OPEN && hub->beat >= h->opened_beat + SETTLE_BEATS;
        report_close(h);
        w.bytes = 0;
        writer_varint(&w, hub->beat);
        writer_varint(&w, settled ? hub->sent_index : 0);
        writer_put(&w, h->reports.base, h->reports.bytes);
        h->reports.bytes = 0;
        leaf_send_extension(h->link, TEXT("TURN"), writer_all(&w));
    }
    writer_free(&w);
}

static bool on_outgoing(struct leaf_link *link, const struct leaf_message *lm)
{
    (void)lm;
    turn_due(link->extension);
    return false;
}

/* ---- the session in the log ---- */

static void send_subjects(struct hub_link *h)
{
    struct engine *e = h->hub->engine;
    struct text account = text_of(h->link->conn->account->name);
    struct writer w = {0};
    const struct stream *s;
    for (size_t n = 0; (s = state_stream_nth(e->o.state, account, n)) != NULL; n++) {
        for (size_t i = 0; i < s->config.subject_count; i++) {
            struct text subject = s->config.subjects[i];
            if (subject.bytes <= LIMIT_SUBJECT_BYTES) writer_text16(&w, subject);
        }
    }
    uint64_t digest = map_hash(0, writer_all(&w));
    if (digest != h->subjects_digest)
        leaf_send_extension(h->link, TEXT("SUBJECTS"), writer_all(&w));
    h->subjects_digest = digest;
    h->subject_changes = e->subject_changes;
    writer_free(&w);
}

static bool front_listens(const void *ctx, const struct js_consumer *jc)
{
    const struct hub_link *h = ctx;
    const struct consumer_config *c = &jc->consumer->config;
    if (!jc->push) return pull_of_epoch(jc, h->epoch);
    return jc->stream->account == h->link->conn->account &&
           leaf_route_listens(h->link, c->deliver_subject, c->deliver_group);
}

/* The leader goes on delivering to the node that the front has left until that node withdraws its
 * link, or is seen to be silent. */
static void recall_more(struct hub_link *h)
{
    struct engine *e = h->hub->engine;
    struct recall_span span = {h->epoch->recalled_until - 1, state_at(e->o.state).index + 1, true};
    h->recalls = leaf_route_has_twin(h->link);
    if (!h->recalls) return;
    h->epoch->recalled_until = span.until;
    recall_guess(e, h->epoch, span, front_listens, h);
}

/* The front routes by this node's interest, so it may begin only when it has heard all of it. */
static void open_if_announced(struct hub_link *h)
{
    if (h->state != HUB_ANNOUNCING || h->link->unannounced != NULL) return;
    h->state = HUB_OPEN;
    h->opened_beat = h->hub->beat;
    send_subjects(h);
    front_wire_send(h->link, TEXT("OPENED"), &(uint64_t){SESSION_OPENED}, 1);
}

static void hub_link_free(struct hub_link *h)
{
    writer_free(&h->reports);
    free(h);
}

static void session_applied(struct proposal *p, const void *result)
{
    struct hub_link *h = CONTAINER_OF(p, struct hub_link, proposal);
    uint64_t outcome = ((const struct apply_result *)result)->count;
    h->proposing = false;
    if (h->link == NULL) {
        hub_link_free(h);
        return;
    }
    if (h->link->state != LEAF_ACTIVE) return;
    struct engine *e = h->hub->engine;
    if (outcome != SESSION_OPENED) {
        front_wire_send(h->link, TEXT("OPENED"), &outcome, 1);
        leaf_link_end(h->link, CLOSE_LINK_REFUSED, "the front's session was refused");
    } else if (h->state == HUB_OPENING) {
        h->state = HUB_ANNOUNCING;
        h->epoch->began = env_mono(e->o.env);
        (void)map_take_u64(&h->hub->by_session, h->epoch->session);
        map_put_u64(&h->hub->by_session, h->epoch->session, h);
        front_request_epoch_begin(h->epoch, e->o.state);
        struct recall_span span = {h->epoch->lost_after, h->epoch->recalled_until, false};
        recall_guess(e, h->epoch, span, front_listens, h);
        h->recalls = true;
        open_if_announced(h);
    }
}

static void session_propose(struct hub_link *h)
{
    struct engine *e = h->hub->engine;
    const struct command_session c = {.id = h->epoch->session,
                                      .epoch = h->epoch->number,
                                      .known =
                                          h->state == HUB_OPENING ? h->known : h->epoch->number,
                                      .floor = h->epoch->floor,
                                      .node = e->o.self,
                                      .account = text_of(h->link->conn->account->name)};
    h->proposing = true;
    h->proposal.done = session_applied;
    h->renewed_beat = h->hub->beat;
    h->renewed_floor = c.floor;
    entry_put_session(propose_open(e->o.group, ENTRY_SESSION_BYTES + c.account.bytes), &c);
    propose_close(e->o.group, &h->proposal);
}

static void on_epoch_ended(void *ctx, uint64_t session, uint64_t epoch)
{
    struct front_hub *hub = ctx;
    const struct hub_link *h = map_get_u64(&hub->by_session, session);
    if (h != NULL && h->epoch->number <= epoch)
        leaf_link_end(h->link, CLOSE_DUPLICATE_LINK, "the front's session has moved on");
}

/* ---- beats ---- */

static void link_beat(struct hub_link *h)
{
    struct front_hub *hub = h->hub;
    struct engine *e = hub->engine;
    if (h->asks) {
        bool upgraded = state_level(e->o.state) >= LEVEL_SESSIONS;
        const uint64_t ready[] = {upgraded ? e->o.self : 0, state_at(e->o.state).index};
        front_wire_send(h->link, TEXT("READY"), ready, ARRAY_COUNT(ready));
        h->asks = false;
    }
    if (h->epoch == NULL) {
        list_remove(&h->in_hub);
        return;
    }
    turn_due(h);
    open_if_announced(h);
    if (h->state != HUB_OPEN) return;
    if (h->recalls) recall_more(h);
    bool its_turn = (hub->beat + h->link->conn->cid) % SUBJECTS_BEATS == 0;
    if (its_turn && h->subject_changes != e->subject_changes) send_subjects(h);
    bool idle = h->silent_beats > 1 && h->epoch->floor - h->renewed_floor > CONFIRM_REQUESTS;
    if (!h->proposing && (idle || hub->beat - h->renewed_beat > RENEW_BEATS)) session_propose(h);
    const struct conn *c = h->link->conn;
    if (c->rest.bytes != h->partial_bytes) h->silent_beats = 0;
    h->partial_bytes = c->rest.bytes;
    if (c->paused == 0 && ++h->silent_beats > SILENT_BEATS)
        leaf_link_end(h->link, CLOSE_STALE, "the front has fallen silent");
}

static void read_done(struct read_index *r)
{
    struct front_hub *hub = CONTAINER_OF(r, struct front_hub, read);
    const struct listener *l = hub->parts.listener;
    hub->reading = false;
    if (!l->refuse && !l->lame_duck && !*hub->parts.disk_bad) {
        hub->beat++;
        LIST_FOREACH_SAFE (struct hub_link, h, &hub->links, in_hub) {
            if (h->link->state != LEAF_DOWN) link_beat(h);
        }
    }
    if (!list_empty(&hub->links)) env_timer_start(&hub->timer, FRONT_BEAT_NS);
}

static void read_start(struct env_timer *t)
{
    struct front_hub *hub = CONTAINER_OF(t, struct front_hub, timer);
    hub->reading = true;
    hub->read = (struct read_index){.done = read_done};
    read_index_start(hub->engine->o.group, &hub->read);
}

/* A node with fronts beats anyway, and more beats would shorten the limits that count them. */
static void join_beats(struct hub_link *h)
{
    struct front_hub *hub = h->hub;
    if (list_empty(&hub->links) && !hub->reading) env_timer_start(&hub->timer, 0);
    if (!list_linked(&h->in_hub)) list_push_back(&hub->links, &h->in_hub);
}

/* ---- what the front sends ---- */

static bool take_open(struct hub_link *h, struct reader *r)
{
    static const struct front_epoch_ops ops = {on_completed, on_progressed, on_watching};
    if (h->epoch != NULL || h->link->state != LEAF_ACTIVE ||
        state_level(h->hub->engine->o.state) < LEVEL_SESSIONS)
        return false;
    struct front_epoch *epoch = h->epoch = front_request_epoch_new(&ops, h);
    epoch->session = reader_varint(r);
    epoch->number = reader_varint(r);
    h->known = reader_varint(r);
    epoch->floor = reader_varint(r);
    epoch->lost_after = reader_varint(r);
    while (reader_left(r) != 0 && epoch->former_count < ARRAY_COUNT(epoch->former))
        epoch->former[epoch->former_count++] = reader_varint(r);
    if (r->bad || epoch->session == 0 || epoch->floor > INT64_MAX) return false;
    h->state = HUB_OPENING;
    join_beats(h);
    session_propose(h);
    return true;
}

static bool take_next(struct hub_link *h, struct reader *r)
{
    h->next.number = reader_varint(r);
    uint64_t flags = reader_varint(r);
    h->next.again = (flags & FRONT_AGAIN) != 0;
    h->next.continued = (flags & FRONT_CONTINUED) != 0;
    h->any_group = (flags & FRONT_ANY_GROUP) != 0;
    h->next.age_ns = reader_varint(r);
    h->next.progress.count = reader_varint(r);
    h->next.progress.position = reader_varint(r);
    return h->next.number > h->number && h->next.progress.count <= INT64_MAX;
}

static bool on_received(struct leaf_link *link, struct text word, struct reader *r)
{
    struct hub_link *h = link->extension;
    h->silent_beats = 0;
    if (text_equal(word, TEXT("ASK"))) {
        h->asks = true;
        join_beats(h);
        return true;
    }
    if (text_equal(word, TEXT("NO_INBOXES"))) {
        link->no_inboxes = true;
        return link->state == LEAF_STANDBY;
    }
    if (text_equal(word, TEXT("INBOXES"))) {
        leaf_announce_inboxes(link);
        return true;
    }
    if (text_equal(word, TEXT("OPEN"))) return take_open(h, r);
    if (h->state != HUB_OPEN) return false;
    if (text_equal(word, TEXT("NEXT"))) return take_next(h, r);
    if (!text_equal(word, TEXT("FLOOR"))) return false;
    uint64_t floor = reader_varint(r);
    if (floor < h->epoch->floor || floor > INT64_MAX) return false;
    h->epoch->floor = floor;
    return true;
}

/* Sends the PubAck for a message that was stored by a stream that no longer has its subject. */
static void
answer_for_stream(struct hub_link *h, const struct message *m, const struct session_result *kept)
{
    struct json_out j;
    json_out_begin(&j);
    if (kept->result.error != JS_OK) api_error(&j, kept->result.error, kept->result.detail);
    json_out_text(&j, "stream", kept->stream_name);
    json_out_u64(&j, "seq", kept->result.error == JS_OK ? kept->result.seq : 0);
    if (kept->result.duplicate) json_out_bool(&j, "duplicate", true);
    (void)engine_send(h->hub->engine, h->link->conn->account, m->reply, (struct text){0},
                      (struct text){0}, json_out_end(&j));
    json_out_free(&j);
}

static void on_incoming(struct leaf_link *link, const struct leaf_message *lm)
{
    struct hub_link *h = link->extension;
    uint64_t number = h->next.number != 0 ? h->next.number : h->number + 1;
    if (h->state != HUB_OPEN || number > h->epoch->floor + FRONT_WINDOW) {
        leaf_link_end(link, CLOSE_PROTOCOL, "the front sent a request outside its window");
        return;
    }
    struct front_request *r = front_request_new(h->epoch, number);
    struct leaf_message routed = *lm;
    struct session_result kept;
    r->again = h->next.again;
    r->continued = h->next.continued;
    r->age_ns = h->next.age_ns;
    r->progress = h->next.progress;
    routed.m.request = r;
    routed.m.again = r->again;
    if (h->any_group) routed.groups = ROUTER_ANY_GROUP;
    h->number = number;
    h->next = (struct front_request){0};
    h->any_group = false;
    h->silent_beats = 0;
    bool stored = front_request_stored(r, NULL, &kept) && kept.type != COMMAND_RUN;
    routed.alone = routed.alone && !stored;
    leaf_receive_message(link, &routed);
    if (stored && !r->replayed && lm->m.reply.bytes != 0) answer_for_stream(h, &lm->m, &kept);
    front_request_release(r);
}

/* ---- life ---- */

void front_hub_add(struct front_hub *hub, struct leaf_link *link)
{
    static const struct leaf_link_hooks hooks = {on_outgoing, on_incoming, on_received};
    struct hub_link *h = check_alloc(sizeof *h);
    h->hub = hub;
    h->link = link;
    link->extension = h;
    link->hooks = &hooks;
}

void front_hub_remove(struct leaf_link *link)
{
    struct hub_link *h = link->extension;
    if (h->epoch != NULL) {
        if (map_get_u64(&h->hub->by_session, h->epoch->session) == h)
            (void)map_take_u64(&h->hub->by_session, h->epoch->session);
        front_request_epoch_end(h->epoch);
    }
    list_remove(&h->in_hub);
    list_remove(&h->in_turn);
    h->link = NULL;
    link->extension = NULL;
    if (!h->proposing) hub_link_free(h);
}

void front_hub_sweep(struct front_hub *hub)
{
    LIST_FOREACH_SAFE (struct hub_link, h, &hub->links, in_hub) {
        if (h->link->state == LEAF_DOWN) front_hub_remove(h->link);
    }
}

struct front_hub *front_hub_new(const struct front_parts *parts)
{
    struct front_hub *hub = check_alloc(sizeof *hub);
    struct engine *e = hub->engine = parts->engine;
    hub->parts = *parts;
    hub->turn.cb = send_turns;
    list_init(&hub->links);
    list_init(&hub->unturned);
    env_timer_init(e->o.env, &hub->timer, read_start);
    e->epoch_ended = on_epoch_ended;
    e->epoch_ctx = hub;
    return hub;
}

void front_hub_free(struct front_hub *hub)
{
    if (hub->reading) read_index_cancel(&hub->read);
    hub->engine->epoch_ended = NULL;
    env_timer_stop(&hub->timer);
    list_remove(&hub->turn.node);
    map_free(&hub->by_session);
    free(hub);
}

/* ---- for operators ---- */

void front_hub_figures(const struct front_hub *hub, struct front_figures *out)
{
    const struct sessions *all = session_all(hub->engine->o.state);
    const struct session_account *a;
    out->fronts = hub->by_session.count;
    out->sessions = all->by_id.count;
    for (size_t at = 0; (a = map_next(&all->accounts, &at)) != NULL;)
        out->result_bytes += a->result_bytes;
}

void front_hub_describe(const struct front_hub *hub, const char *account, struct json_out *j)
{
    if (hub->by_session.count == 0) return;
    const struct sessions *all = session_all(hub->engine->o.state);
    json_out_array(j, "front_sessions");
    LIST_FOREACH (const struct hub_link, h, &hub->links, in_hub) {
        const struct conn *c = h->link->conn;
        if (h->state != HUB_OPEN || (account[0] != '\0' && strcmp(account, c->account->name) != 0))
            continue;
        const struct session *session = map_get_u64(&all->by_id, h->epoch->session);
        json_out_object(j, NULL);
        json_out_u64(j, "id", c->cid);
        json_out_string(j, "name", h->link->name);
        json_out_string(j, "account", c->account->name);
        json_out_string(j, "address", c->address);
        json_out_u64(j, "epoch", h->epoch->number);
        json_out_u64(j, "unconfirmed",
                     h->number > h->epoch->floor ? h->number - h->epoch->floor : 0);
        json_out_u64(j, "result_bytes", session == NULL ? 0 : session_results(session).bytes);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}
