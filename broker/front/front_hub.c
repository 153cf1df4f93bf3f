/* front_hub.c - see front_hub.h.
 *
 * A link's life: ASK is answered after a linearizable read, which shows that this node has a
 * majority and is not behind. OPEN starts an epoch through the log. From then on each message is a
 * numbered request, and each loop iteration that wrote to the link ends with a TURN. The node
 * repeats the read every FRONT_BEAT_NS and counts these beats in its TURNs; a front leaves when
 * they stop. */
#include <stdlib.h>

#include "broker/account/ack_subject.h"
#include "broker/core/sender.h"
#include "broker/front/front_hub_impl.h"
#include "broker/js/consumer/ack_extend.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/recall_guess.h"
#include "raft/history_file.h"
#include "store/base/array.h"

/* These count beats rather than time, so that a stall of this node is not blamed on a front. */
#define SILENT_BEATS 50   /* A front that sends nothing for so long is disconnected. */
#define RENEW_BEATS 300   /* An idle session is renewed in the log so often. */
#define SUBJECTS_BEATS 50 /* A front gets changed subjects so often. */
#define SETTLE_BEATS 2    /* After so many, the recalls of a new epoch are in the log. */
#define START_PAUSE_NS (200 * NS_PER_MS) /* A longer recall goes on while the link is read. */
#define CONFIRM_REQUESTS 64 /* An idle front's confirmation of more is worth a command. */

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

static bool on_has_credit(struct front_epoch *epoch, struct text subject, struct text queue)
{
    struct hub_link *h = epoch->owner;
    return front_channels_have_room(&h->channels, subject, queue, true);
}

/* Returns whether all deliveries that the front has not got are taken back in the log. */
static bool recall_is_settled(const struct hub_link *h)
{
    if (h->state != HUB_OPEN || list_linked(&h->in_starting)) return false;
    if (!recall_returned(h->hub->engine, h->epoch)) return false;
    return (h->epoch->exact && !h->recall.took_back) ||
           h->hub->beat >= h->opened_beat + SETTLE_BEATS;
}

static bool on_has_channel(const struct front_epoch *epoch, uint64_t channel)
{
    const struct hub_link *h = epoch->owner;
    return h->state == HUB_OPEN && h->link->state == LEAF_ACTIVE &&
           map_get_u64(&h->channels.by_id, channel) != NULL;
}

static void send_turns(struct env_defer *d)
{
    struct front_hub *hub = CONTAINER_OF(d, struct front_hub, turn);
    if (hub->engine->holding == 0) hub->sent_index = state_at(hub->engine->o.state).index;
    struct writer w = {0};
    LIST_DRAIN (struct hub_link, h, &hub->unturned, in_turn) {
        bool settled = recall_is_settled(h);
        log_index index =
            settled && h->epoch->exact ? state_at(hub->engine->o.state).index : hub->sent_index;
        report_close(h);
        w.bytes = 0;
        writer_varint(&w, hub->beat);
        writer_varint(&w, settled ? index : 0);
        writer_put(&w, h->reports.base, h->reports.bytes);
        h->reports.bytes = 0;
        leaf_send_extension(h->link, TEXT("TURN"), writer_all(&w));
    }
    writer_free(&w);
}

static bool on_outgoing(struct leaf_link *link, const struct leaf_message *lm)
{
    struct hub_link *h = link->extension;
    turn_due(h);
    if (h->has_channels) front_backlog_send(&h->backlog, lm);
    return h->has_channels;
}

static bool on_has_room(struct leaf_link *link, struct text subject, struct text queue)
{
    struct hub_link *h = link->extension;
    return front_channels_have_room(&h->channels, subject, queue, false);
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

static void recall_by_guess(struct hub_link *h)
{
    struct recall_span span = {h->epoch->lost_after, h->epoch->recalled_until, false};
    h->guessed = true;
    recall_guess(h->hub->engine, h->epoch, span, front_listens, h);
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
    if (h->state != HUB_ANNOUNCING || h->link->state != LEAF_ACTIVE) return;
    if (h->link->unannounced != NULL) return;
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

/* The acks of the deliveries that did arrive may have waited in the front while it was away. */
static enum ack_verdict
verdict_by_marks(struct recall *r, const struct consumer *c, const struct consumer_pending *p)
{
    const struct hub_link *h = CONTAINER_OF(r, struct hub_link, recall);
    if (p->holder != h->holder) return VERDICT_NONE;
    const uint64_t *last =
        map_get_u64(&h->marks, ack_subject_consumer_key(c->stream->config.name, c->name));
    /* A mark beyond the consumer's position is that of an earlier consumer with the same name. */
    if (last == NULL || p->cseq > *last || *last > c->delivered.cseq) return VERDICT_UNSENT;
    if (c->engine != NULL) ack_extend_moved(c->engine, h->link->conn->sender, p->cseq);
    bool late = engine_now(r->engine) - p->time_ns > c->config.ack_wait_ns / 2;
    return late && c->config.extend_ack_wait ? VERDICT_WAITING : VERDICT_NONE;
}

static void end_recall(struct hub_link *h)
{
    recall_free(&h->recall);
    map_free(&h->marks);
    h->marks = (struct map){0};
    free(h->marked);
    h->marked = NULL;
}

/* Does the work of a new epoch that must not run inside apply. The link stays paused meanwhile, or
 * the leader would repeat overdue deliveries as soon as it hears of the front's subscriptions. */
static void start_step(struct scheduler_task *task, struct list_node *item)
{
    struct hub_link *h = CONTAINER_OF(item, struct hub_link, in_starting);
    enum recall_result result = recall_step(&h->recall);
    if (result == RECALL_WAITS) scheduler_rest(task, NS_PER_MS);
    if (result != RECALL_DONE) {
        scheduler_push(task, item);
    } else {
        end_recall(h);
        h->opened_beat = h->hub->beat;
    }
    bool patient = env_mono(task->env).ns - h->epoch->began.ns < START_PAUSE_NS;
    if (!h->paused || (result != RECALL_DONE && patient)) return;
    h->paused = false;
    sender_resume(h->link->conn->sender);
}

static void begin_epoch(struct hub_link *h)
{
    struct front_hub *hub = h->hub;
    struct engine *e = hub->engine;
    struct front_epoch *epoch = h->epoch;
    h->state = HUB_ANNOUNCING;
    epoch->began = env_mono(e->o.env);
    epoch->exact = h->has_channels && state_level(e->o.state) >= LEVEL_HOLDERS;
    (void)map_take_u64(&hub->by_session, epoch->session);
    map_put_u64(&hub->by_session, epoch->session, h);
    front_request_epoch_begin(epoch, e->o.state);
    h->recalls = !epoch->exact;
    if (!h->has_channels) {
        recall_by_guess(h);
        open_if_announced(h);
        return;
    }
    h->recall = (struct recall){.engine = e, .verdict = verdict_by_marks};
    recall_serve(e, epoch);
    if (epoch->exact && epoch->number > 1) recall_begin(&h->recall);
    scheduler_push(&hub->starting, &h->in_starting);
    hub->parts.observer->opened(hub->parts.observer->ctx, epoch, h->link->conn->account);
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
    if (h->link->state == LEAF_DOWN) return;
    if (outcome != SESSION_OPENED) {
        front_wire_send(h->link, TEXT("OPENED"), &outcome, 1);
        leaf_link_end(h->link, CLOSE_LINK_REFUSED, "the front's session was refused");
    } else if (h->state == HUB_OPENING) {
        begin_epoch(h);
    }
}

/* Opens or renews the link's epoch. `p` may be NULL. */
static void session_write(const struct hub_link *h, struct proposal *p)
{
    struct engine *e = h->hub->engine;
    char host[64];
    struct command_session c = {.id = h->epoch->session,
                                .epoch = h->epoch->number,
                                .known = h->state == HUB_OPENING ? h->known : h->epoch->number,
                                .floor = h->epoch->floor,
                                .node = e->o.self,
                                .account = text_of(h->link->conn->account->name)};
    if (h->has_channels && !h->said_bye && state_level(e->o.state) >= LEVEL_FRONT_NAMES) {
        (void)conn_address_host(h->link->conn->address, host, sizeof host);
        c.front = text_of(h->link->name);
        c.host = text_of(host);
        c.place = front_missing_place(h->link->name, host);
    }
    size_t texts = c.account.bytes + c.front.bytes + c.host.bytes;
    entry_put_session(propose_open(e->o.group, ENTRY_SESSION_BYTES + ENTRY_FRONT_BYTES + texts),
                      &c);
    propose_close(e->o.group, p);
}

static void session_propose(struct hub_link *h)
{
    h->proposing = true;
    h->proposal.done = session_applied;
    h->renewed_beat = h->hub->beat;
    h->renewed_floor = h->epoch->floor;
    session_write(h, &h->proposal);
}

static void on_epoch_ended(void *ctx, uint64_t session, uint64_t epoch)
{
    struct front_hub *hub = ctx;
    const struct hub_link *h = map_get_u64(&hub->by_session, session);
    if (h != NULL && h->epoch->number <= epoch)
        leaf_link_end(h->link, CLOSE_DUPLICATE_LINK, "the front's session has moved on");
}

/* ---- beats ---- */

static void send_ready(struct hub_link *h)
{
    const struct engine *e = h->hub->engine;
    bool upgraded = state_level(e->o.state) >= LEVEL_SESSIONS;
    uint64_t ready[3 + FRONT_ORIGINS + 1] = {upgraded ? e->o.self : 0, state_at(e->o.state).index,
                                             group_generation(e->o.group)};
    uint64_t *origins = ready + 3;
    size_t count = 0;
    /* Every node keeps the lowest ids, so that two lists of one cluster overlap. */
    for (size_t at = 0; (origins[count] = state_origin_each(e->o.state, &at)) != 0;) {
        qsort(origins, count + 1, sizeof *origins, array_compare_u64);
        count += count < FRONT_ORIGINS;
    }
    front_wire_send(h->link, TEXT("READY"), ready, h->has_channels ? 3 + count : 2);
    h->asks = false;
}

static void send_limit(struct hub_link *h)
{
    const struct conn *c = h->link->conn;
    uint32_t server = c->listener->o.broker->max_subscriptions;
    uint64_t most =
        conn_limit(server == 0 ? UINT64_MAX : server, c->identity.max_subs, c->account->max_subs);
    if (h->has_channels && most != h->subs_max) front_wire_send(h->link, TEXT("LIMIT"), &most, 1);
    h->subs_max = most;
}

static void link_beat(struct hub_link *h)
{
    struct front_hub *hub = h->hub;
    struct engine *e = hub->engine;
    bool stopping = hub->parts.listener->lame_duck;
    /* A front of version 2 leaves a lame duck by itself, as soon as another node can serve it. */
    if (stopping && !h->has_channels) return;
    send_limit(h);
    if (h->asks && !stopping) send_ready(h);
    if (h->epoch == NULL) {
        list_remove(&h->in_hub);
        return;
    }
    turn_due(h);
    open_if_announced(h);
    if (front_window_is_stuck(&h->channels.window)) receivers_drained(e->o.router);
    if (h->state != HUB_OPEN) return;
    if (h->recalls && !h->guessed) recall_by_guess(h); /* Its subscriptions have arrived now. */
    if (h->recalls) recall_more(h);
    front_consumers_beat(h);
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
    if (!l->refuse && !*hub->parts.disk_bad) {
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
    static const struct front_epoch_ops ops = {on_completed, on_progressed, on_watching,
                                               on_has_credit, on_has_channel};
    if (h->epoch != NULL || h->link->state != (h->has_channels ? LEAF_STANDBY : LEAF_ACTIVE) ||
        state_level(h->hub->engine->o.state) < LEVEL_SESSIONS)
        return false;
    struct front_epoch *epoch = h->epoch = front_request_epoch_new(&ops, h);
    epoch->holder = h->holder;
    epoch->name = h->link->name;
    epoch->said_bye = h->said_bye;
    if (strcmp(h->link->id, h->link->cluster) != 0) epoch->salt = map_hash(0, text_of(h->link->id));
    epoch->session = reader_varint(r);
    epoch->number = reader_varint(r);
    h->known = reader_varint(r);
    epoch->floor = reader_varint(r);
    epoch->lost_after = reader_varint(r);
    while (reader_left(r) != 0 && epoch->former_count < ARRAY_COUNT(epoch->former))
        epoch->former[epoch->former_count++] = reader_varint(r);
    if (r->bad || epoch->session == 0 || epoch->floor > INT64_MAX) return false;
    h->state = HUB_OPENING;
    /* The leader must not hear of the front's subscriptions before it may deliver to them. */
    h->paused = h->has_channels && sender_pause(h->link->conn->sender);
    join_beats(h);
    session_propose(h);
    return true;
}

static bool take_marks(struct hub_link *h, struct reader *r)
{
    size_t most = reader_left(r) / 2 < FRONT_MARKS ? reader_left(r) / 2 : FRONT_MARKS;
    if (h->epoch != NULL || h->marked != NULL || most == 0) return false;
    h->marked = check_alloc(most * sizeof *h->marked);
    map_init(&h->marks, env_random(h->hub->engine->o.env), NULL);
    for (size_t i = 0; i < most && reader_left(r) != 0; i++) {
        uint64_t consumer = reader_varint(r);
        h->marked[i] = reader_varint(r);
        if (map_get_u64(&h->marks, consumer) != NULL) return false;
        map_put_u64(&h->marks, consumer, &h->marked[i]);
    }
    return true;
}

static bool take_credit(struct hub_link *h, struct text word, struct reader *r)
{
    bool valid = text_equal(word, TEXT("GOT"))
                     ? front_window_confirm(&h->channels.window, reader_varint(r))
                     : front_channels_full(&h->channels, r);
    if (valid && front_backlog_drain(&h->backlog)) turn_due(h);
    receivers_drained(h->hub->engine->o.router);
    return valid;
}

static bool take_bye(struct hub_link *h)
{
    if (h->said_bye) return true;
    h->said_bye = true;
    shares_lift_link(h->link->conn);
    h->link->lame_duck = true; /* The end of the link is then no cause for a warning. */
    if (h->epoch == NULL) return true;
    h->epoch->said_bye = true;
    session_write(h, NULL);
    return true;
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
    if (text_equal(word, TEXT("MARKS"))) return take_marks(h, r);
    if (text_equal(word, TEXT("BYE"))) return take_bye(h);
    if (text_equal(word, TEXT("ALIVE"))) return true;
    if (text_equal(word, TEXT("GOT")) || text_equal(word, TEXT("FULL")))
        return take_credit(h, word, r);
    return front_hub_requests_word(h, word, r);
}

/* ---- life ---- */

void front_hub_add(struct front_hub *hub, struct leaf_link *link, uint64_t version)
{
    static const struct leaf_link_hooks hooks = {.outgoing = on_outgoing,
                                                 .incoming = front_hub_requests_incoming,
                                                 .received = on_received,
                                                 .has_room = on_has_room};
    struct hub_link *h = check_alloc(sizeof *h);
    h->hub = hub;
    h->link = link;
    h->has_channels = link->holds = version >= FRONT_VERSION_CHANNELS;
    h->holder = leaf_link_holder(link);
    h->subs_max = UINT64_MAX;
    h->channels = (struct front_channels){.link = link,
                                          .names_workers = version >= FRONT_VERSION_WORKERS,
                                          .admitting = &hub->admitting,
                                          .admit = front_hub_requests_admit};
    front_channels_init(&h->channels, h->has_channels);
    front_backlog_init(&h->backlog, &h->channels);
    link->extension = h;
    link->hooks = &hooks;
}

void front_hub_remove(struct leaf_link *link)
{
    struct hub_link *h = link->extension;
    const struct front_observer *observer = h->hub->parts.observer;
    struct conn *c = link->conn;
    CHECK(link->state == LEAF_DOWN);
    if (h->epoch != NULL) {
        if (map_get_u64(&h->hub->by_session, h->epoch->session) == h)
            (void)map_take_u64(&h->hub->by_session, h->epoch->session);
        recall_leave(h->hub->engine, h->epoch);
        front_request_epoch_end(h->epoch);
    }
    front_backlog_free(&h->backlog);
    front_channels_free(&h->channels);
    receivers_drained(h->hub->engine->o.router);
    end_recall(h);
    if (h->paused) sender_resume(c->sender);
    list_remove(&h->in_hub);
    list_remove(&h->in_turn);
    list_remove(&h->in_starting);
    h->link = NULL;
    link->extension = NULL;
    if (h->holder != 0) observer->link_ended(observer->ctx, h->holder, c->reason);
    if (!h->proposing) hub_link_free(h);
}

void front_hub_activated(struct leaf_link *link)
{
    struct hub_link *h = link->extension;
    /* The answers for a link that is down must not take the link that replaces it. */
    LIST_FOREACH_SAFE (struct hub_link, other, &h->hub->links, in_hub) {
        if (other->link->state == LEAF_DOWN) front_hub_remove(other->link);
    }
    /* The front has named these clients before it activated the link. They may have written keys
     * through another node. */
    LIST_FOREACH (const struct front_channel, c, &h->channels.list, node)
        c->conn->sender->owns_keys |= h->epoch != NULL && h->epoch->number > 1;
    open_if_announced(h);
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
    front_missing_init(&hub->missing, e, &hub->by_session);
    front_answers_init(&hub->answers, e, parts->listener);
    scheduler_task_init(e->o.env, &hub->admitting, front_channels_admit_step);
    scheduler_task_init(e->o.env, &hub->starting, start_step);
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
    front_answers_free(&hub->answers);
    front_missing_free(&hub->missing);
    scheduler_task_close(&hub->admitting);
    scheduler_task_close(&hub->starting);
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

void front_hub_report(const struct front_hub *hub, struct progress_sink *sink)
{
    front_missing_report(&hub->missing, sink);
}

void front_hub_describe(const struct front_hub *hub, const char *account, struct json_out *j)
{
    front_missing_describe(&hub->missing, account, j);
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
        json_out_u64(j, "clients", h->channels.by_id.count);
        json_out_u64(j, "held_bytes", h->channels.held_bytes);
        json_out_u64(j, "backlog_bytes", h->channels.backlog_bytes);
        json_out_u64(j, "unconfirmed",
                     h->number > h->epoch->floor ? h->number - h->epoch->floor : 0);
        json_out_u64(j, "result_bytes", session == NULL ? 0 : session_results(session).bytes);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}
