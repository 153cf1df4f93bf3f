/* front_session.c - see front_session.h.
 *
 * When the beats of the node in use are late, the front asks all other nodes. It switches only to a
 * node that has answered while that one stayed silent. So an election or an outage, which silences
 * all nodes alike, causes no switch, and a switch never leads to a node that cannot serve. */
#include "broker/front/front_session.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/core/trace.h"
#include "broker/front/front_codes.h"
#include "store/base/logger.h"
#include "store/base/subject_match.h"
#include "store/state/session.h"

#define PATIENCE_NS (400 * NS_PER_MS) /* At least; more where beats are slow. */
#define PATIENCE_GAPS 3
#define GAP_NS_MAX NS_PER_S
#define GRACE_NS (40 * NS_PER_MS)  /* After an election, all nodes answer within this time. */
#define READY_NS (250 * NS_PER_MS) /* An older READY is asked for again. */
#define POLL_NS (20 * NS_PER_MS)
#define STALL_NS                                                                                   \
    (100 * NS_PER_MS)            /* A timer that is later shows that this process stood still.     \
                                  */
#define REDIAL_NS (8 * NS_PER_S) /* A connection that stays silent may be dead. */
#define CHECK_NS_MAX (FRONT_KEEPALIVE_NS / 2)
#define WARN_NS (3 * NS_PER_S)
#define WARN_AGAIN_NS (60 * NS_PER_S)

struct session_link {
    struct list_node node;
    struct front_session *session;
    struct leaf_link *link;
    struct mono asked; /* 0: no ASK is unanswered. */
    struct mono ready; /* Its last READY; 0: none. */
    node_id id;        /* From that READY, like `index`. */
    log_index index;
    struct front_lineage lineage;
    uint64_t version;
    uint64_t subs_max; /* Its last LIMIT. */
};

static uint64_t since(const struct front_session *s, struct mono then)
{
    return env_mono(s->env).ns - then.ns;
}

static void check_in(struct front_session *s, uint64_t ns)
{
    s->due.ns = env_mono(s->env).ns + ns;
    env_timer_start(&s->timer, ns);
}

static uint64_t patience_ns(const struct front_session *s)
{
    return PATIENCE_GAPS * s->gap_ns > PATIENCE_NS ? PATIENCE_GAPS * s->gap_ns : PATIENCE_NS;
}

static bool is_served(const struct front_session *s)
{
    return s->queue.link != NULL && since(s, s->heard) < patience_ns(s);
}

/* ---- generations ---- */

static bool same_cluster(const struct front_lineage *a, const struct front_lineage *b)
{
    for (size_t i = 0; i < a->count; i++) {
        for (size_t k = 0; k < b->count; k++) {
            if (a->origins[i] == b->origins[k]) return true;
        }
    }
    return false;
}

/* What such a node acknowledges is lost when its site rejoins the cluster. */
static bool is_replaced(const struct session_link *l)
{
    const struct front_lineage *newest = &l->session->newest;
    return l->lineage.generation < newest->generation && same_cluster(&l->lineage, newest);
}

static void take_lineage(struct session_link *l, struct reader *r)
{
    struct front_session *s = l->session;
    struct front_lineage *its = &l->lineage;
    *its = (struct front_lineage){.generation = reader_varint(r)};
    while (reader_left(r) != 0 && its->count < ARRAY_COUNT(its->origins))
        its->origins[its->count++] = reader_varint(r);
    if (r->bad) return;
    if (is_replaced(l)) {
        s->obstacle = "a failover has replaced the site that answers";
    } else if (s->newest.count == 0 || same_cluster(its, &s->newest)) {
        s->newest = *its;
    }
    if (s->used != NULL && is_replaced(s->used))
        leaf_link_end(s->used->link, CLOSE_STALE, "a failover has replaced this node's site");
}

/* ---- switching ---- */

static void add_former(struct front_session *s, node_id id)
{
    for (size_t i = 0; i < s->former_count; i++) {
        if (s->former[i] == id) return;
    }
    if (s->former_count < ARRAY_COUNT(s->former)) s->former[s->former_count++] = id;
}

/* If every front heard of all inboxes, their number would grow with the square of the fronts. But a
 * front's own leaf nodes route by them, and so do its system services and, in lame duck mode, its
 * parked answers. */
static bool needs_inboxes(const struct front_session *s)
{
    const struct listener *l = s->queue.listener;
    return l->lame_duck || l->o.broker->leaf.host != NULL || s->account->system;
}

static void switch_to(struct front_session *s, struct session_link *to)
{
    uint64_t open[5 + LIMIT_VOTERS] = {s->id, ++s->epoch, s->known, front_queue_floor(&s->queue),
                                       s->lost_after};
    memcpy(open + 5, s->former, s->former_count * sizeof *s->former);
    size_t count = 5 + s->former_count;
    CHECK(to->link->state == LEAF_STANDBY && to->id != 0 && !is_replaced(to));
    if (s->used != NULL && s->used->link->lame_duck) {
        LOG(INF, "Hub node \"%.100s\" is stopping; switching to \"%.100s\"", s->used->link->name,
            to->link->name);
    } else if (s->used != NULL) {
        LOG(INF, "Hub node \"%.100s\" has not served for %llu ms; switching to \"%.100s\"",
            s->used->link->name, (unsigned long long)(since(s, s->heard) / NS_PER_MS),
            to->link->name);
    }
    if (s->former_count == 0) s->lost_after = to->index;
    add_former(s, to->id);
    front_queue_detach(&s->queue);
    s->switches += s->epoch > 1;
    /* If the whole hub is overloaded, each switch adds to its work. Punctual beats undo this. */
    if (s->used != NULL) s->gap_ns = 2 * s->gap_ns < GAP_NS_MAX ? 2 * s->gap_ns : GAP_NS_MAX;
    s->used = to;
    s->plain = false;
    s->beat = 0;
    s->heard = env_mono(s->env);
    s->first_ready.ns = 0;
    front_clients_limit(&s->queue.clients, to->subs_max);
    s->no_inboxes = !needs_inboxes(s);
    if (s->no_inboxes) leaf_send_extension(to->link, TEXT("NO_INBOXES"), (struct text){0});
    if (to->version < FRONT_VERSION_CHANNELS) {
        leaf_link_activate(to->link);
        front_wire_send(to->link, TEXT("OPEN"), open, count);
        return;
    }
    s->queue.clients.hub_names_workers = to->version >= FRONT_VERSION_WORKERS;
    front_marks_send(&s->queue.marks, to->link);
    front_wire_send(to->link, TEXT("OPEN"), open, count);
    front_clients_attach(&s->queue.clients, to->link);
    leaf_link_activate(to->link);
}

static void ask(struct session_link *l)
{
    l->asked = env_mono(l->session->env);
    leaf_send_extension(l->link, TEXT("ASK"), (struct text){0});
}

/* Asks the nodes that are not in use, and returns a random one of those that are ready. */
static struct session_link *ask_others(struct front_session *s)
{
    struct session_link *chosen = NULL;
    uint64_t count = 0;
    LIST_FOREACH (struct session_link, l, &s->links, node) {
        if (l->link->state != LEAF_STANDBY) continue;
        if (l->ready.ns != 0 && since(s, l->ready) < READY_NS) {
            bool serves = l->id != 0 && !is_replaced(l);
            if (serves && env_random(s->env) % ++count == 0) chosen = l;
        } else if (l->asked.ns == 0) {
            ask(l);
        } else if (since(s, l->asked) > REDIAL_NS) {
            leaf_link_end(l->link, CLOSE_STALE, "the hub node does not serve");
        }
    }
    return chosen;
}

static const char *why_unserved(const struct front_session *s)
{
    if (list_empty(&s->links)) return "none can be reached";
    return s->obstacle != NULL ? s->obstacle : "none has a leader";
}

static void warn_if_unserved(struct front_session *s)
{
    if (is_served(s) || s->plain) s->served = env_mono(s->env);
    if (since(s, s->served) < WARN_NS) return;
    if (s->warned.ns > s->served.ns && since(s, s->warned) < WARN_AGAIN_NS) return;
    s->warned = env_mono(s->env);
    LOG_CODE(WRN, LOG_FRONT_WAITS,
             "No hub node has served account %s for %llu s: %s. %zu requests wait",
             s->account->name, (unsigned long long)(since(s, s->served) / NS_PER_S),
             why_unserved(s), (size_t)s->queue.count);
}

/* On a slow link the beats wait behind a large TURN, whose bytes show that the node is alive. */
static bool turn_is_arriving(struct front_session *s)
{
    uint64_t before = s->turn_bytes;
    s->turn_bytes = s->queue.arrived_bytes + s->used->link->conn->rest.bytes;
    return before != 0 && s->turn_bytes != before;
}

/* Every node hears of the front, so that the hub can tell a lost machine from a lost link. */
static void keep_alive(struct front_session *s)
{
    if (s->queue.link != NULL) front_queue_send_floor(&s->queue);
    LIST_FOREACH (const struct session_link, l, &s->links, node) {
        if (l->version >= FRONT_VERSION_CHANNELS && l->link != s->queue.link)
            leaf_send_extension(l->link, TEXT("ALIVE"), (struct text){0});
    }
}

static void check(struct env_timer *t)
{
    struct front_session *s = CONTAINER_OF(t, struct front_session, timer);
    struct mono now = env_mono(s->env);
    uint64_t patience = patience_ns(s);
    /* After a stall of this process, the beats may be waiting in the socket. */
    if (now.ns > s->due.ns + STALL_NS && since(s, s->heard) > patience - POLL_NS)
        s->heard.ns = now.ns - (patience - POLL_NS);
    if (s->used != NULL && turn_is_arriving(s)) s->heard = now;
    uint64_t silent = s->used != NULL ? since(s, s->heard) : UINT64_MAX;
    bool due = since(s, s->kept_alive) >= FRONT_KEEPALIVE_NS;
    if (due) s->kept_alive = now;
    if (due) keep_alive(s);
    /* Only a TURN ends a silence. A stall of this process merely extends the patience. */
    if (s->queue.served ? !is_served(s) : due) front_queue_serve(&s->queue, false);
    if (s->used != NULL && s->no_inboxes && needs_inboxes(s)) {
        s->no_inboxes = false;
        leaf_send_extension(s->used->link, TEXT("INBOXES"), (struct text){0});
    }
    warn_if_unserved(s);
    bool leaves = s->used == NULL || s->used->link->lame_duck;
    if (silent < patience / 2 && !leaves) {
        check_in(s, patience / 2 - silent < CHECK_NS_MAX ? patience / 2 - silent : CHECK_NS_MAX);
        return;
    }
    struct session_link *ready = ask_others(s);
    if (ready != NULL && s->first_ready.ns == 0) s->first_ready = now;
    if (ready != NULL && (leaves || (silent >= patience && since(s, s->first_ready) >= GRACE_NS))) {
        switch_to(s, ready);
    } else if (s->used != NULL && silent > REDIAL_NS) {
        leaf_link_end(s->used->link, CLOSE_STALE, "the hub node does not serve");
    }
    check_in(s, list_empty(&s->links) ? NS_PER_S : POLL_NS);
}

/* ---- what the hub sends ---- */

static void start_over(struct front_session *s)
{
    s->id = env_random(s->env) | 1;
    s->known = 0;
    s->former_count = 0;
}

static bool take_opened(struct front_session *s, uint64_t outcome)
{
    if (outcome == SESSION_OPENED) {
        if (s->queue.link != NULL) return false;
        s->known = s->epoch;
        s->obstacle = NULL;
        if (!same_cluster(&s->used->lineage, &s->newest) && s->used->lineage.count != 0)
            s->newest = s->used->lineage;
        front_queue_attach(&s->queue, s->used->link);
        front_watchers_restart(&s->watchers);
    } else if (outcome == SESSION_EXPIRED) {
        uint64_t lost = front_queue_drop_sent(&s->queue);
        s->lost += lost;
        LOG_CODE(WRN, LOG_FRONT_EXPIRED,
                 "The session of account %s has expired. Dropping %llu requests whose outcome is "
                 "unknown, and starting a new session",
                 s->account->name, (unsigned long long)lost);
        front_queue_detach(&s->queue);
        start_over(s);
    } else if (outcome == SESSION_TOO_MANY) {
        s->obstacle = "the account has too many sessions";
    }
    return true;
}

static void take_turn(struct front_session *s, struct reader *r)
{
    uint64_t beat = reader_varint(r);
    log_index index = reader_varint(r);
    s->turn_bytes = 0;
    if (beat != s->beat) {
        uint64_t gap = since(s, s->heard) < GAP_NS_MAX ? since(s, s->heard) : GAP_NS_MAX;
        s->gap_ns = (7 * s->gap_ns + gap) / 8;
        s->beat = beat;
        s->heard = env_mono(s->env);
        s->first_ready.ns = 0;
    }
    if (index != 0) {
        s->lost_after = index;
        s->former[0] = s->used->id;
        s->former_count = 1;
        front_marks_thaw(&s->queue.marks);
    } else {
        front_marks_freeze(&s->queue.marks);
    }
    front_queue_turn(&s->queue, s->used->link, r);
    if (!s->queue.served && is_served(s)) front_queue_serve(&s->queue, true);
}

/* Takes a word of version 2. Returns false if it is invalid. */
static bool take_channel_word(struct session_link *l, struct text word, struct reader *r)
{
    struct front_queue *q = &l->session->queue;
    uint64_t number = reader_varint(r);
    if (r->bad || l->version < FRONT_VERSION_CHANNELS) return false;
    if (text_equal(word, TEXT("GOT"))) return front_queue_confirm(q, number);
    if (text_equal(word, TEXT("SENT"))) {
        front_wire_send(l->link, TEXT("GOT"), &number, 1);
    } else if (text_equal(word, TEXT("FULL"))) {
        front_queue_stop(q, number, reader_varint(r) != 0);
    } else if (text_equal(word, TEXT("TO"))) {
        q->next_member = number;
    } else if (text_equal(word, TEXT("DROP"))) {
        front_clients_drop(&q->clients, number);
    } else {
        return false;
    }
    return true;
}

static bool on_received(struct leaf_link *link, struct text word, struct reader *r)
{
    struct session_link *l = link->extension;
    struct front_session *s = l->session;
    if (text_equal(word, TEXT("READY"))) {
        l->id = reader_varint(r);
        l->index = reader_varint(r);
        l->asked.ns = 0;
        l->ready = env_mono(s->env);
        if (l->id == 0) s->obstacle = "the hub's upgrade is not complete";
        if (l->version >= FRONT_VERSION_CHANNELS) take_lineage(l, r);
        return true;
    }
    if (text_equal(word, TEXT("LIMIT")) && l->version >= FRONT_VERSION_CHANNELS) {
        l->subs_max = reader_varint(r);
        if (l == s->used && !r->bad) front_clients_limit(&s->queue.clients, l->subs_max);
        return true;
    }
    if (l != s->used) return false;
    if (text_equal(word, TEXT("OPENED"))) return take_opened(s, reader_varint(r));
    if (text_equal(word, TEXT("TURN"))) {
        take_turn(s, r);
        return true;
    }
    bool watch = text_equal(word, TEXT("WATCH"));
    if (!watch && !text_equal(word, TEXT("SUBJECTS"))) return take_channel_word(l, word, r);
    struct text all = reader_text(r, reader_left(r));
    if (watch) {
        if (!subject_valid_literal(all)) return false;
        front_watchers_add(&s->watchers, all);
        return true;
    }
    slice_release(&s->subjects);
    s->subjects = slice_copy(all.at, all.bytes);
    return true;
}

static void on_incoming(struct leaf_link *link, const struct leaf_message *lm)
{
    const struct session_link *l = link->extension;
    if (!front_queue_arrived(&l->session->queue, lm))
        leaf_link_end(link, CLOSE_PROTOCOL, "the hub sent too much without a TURN");
}

/* ---- what clients send ---- */

static bool on_outgoing(struct leaf_link *link, const struct leaf_message *lm)
{
    const struct session_link *l = link->extension;
    front_queue_add(&l->session->queue, lm, 0);
    return true;
}

/* Returns whether to keep a message that a client of this front has got too. The list of subjects
 * may be out of date, so it only keeps the front's own traffic from filling the queue. */
static bool may_be_stored(const struct front_session *s, struct text subject)
{
    if (s->queue.bytes < FRONT_QUEUE_BYTES / 4 || text_starts(subject, TEXT("$JS."))) return true;
    struct reader r = reader_of(s->subjects.at, s->subjects.bytes);
    while (reader_left(&r) != 0 && !r.bad) {
        struct text filter = reader_text16(&r);
        if (filter.bytes != 0 && subject_match(filter, subject)) return true;
    }
    return false;
}

bool front_session_unsent(struct front_session *s, const struct message *m, bool alone)
{
    bool open = s->queue.link != NULL && s->queue.link->state == LEAF_ACTIVE;
    /* This does not ask `no_inboxes`, since the inboxes take a while to arrive after INBOXES. */
    if (open && !text_starts(m->subject, LEAF_INBOX)) return false;
    if (s->plain || m->answer || trace_only(m->trace)) return false;
    if (!open && !alone && !may_be_stored(s, m->subject)) return false;
    bool asks = alone && m->reply.bytes != 0 && m->from != NULL && m->from->no_responders;
    front_queue_add(&s->queue, &(struct leaf_message){.m = *m, .alone = asks},
                    alone ? FRONT_ANY_GROUP : 0);
    return true;
}

/* ---- life ---- */

void front_session_add(struct front_session *s, struct leaf_link *link, uint64_t version)
{
    static const struct leaf_link_hooks hooks = {
        .outgoing = on_outgoing, .incoming = on_incoming, .received = on_received};
    struct session_link *l = check_alloc(sizeof *l);
    l->session = s;
    l->link = link;
    l->version = version;
    l->subs_max = UINT64_MAX;
    link->extension = l;
    link->hooks = &hooks;
    list_push_back(&s->links, &l->node);
    if (version >= FRONT_VERSION_CHANNELS) ask(l); /* Its site may have replaced the one in use. */
    if (s->used == NULL) check_in(s, 0);
}

void front_session_remove(struct leaf_link *link)
{
    struct session_link *l = link->extension;
    struct front_session *s = l->session;
    if (s->used == l) {
        s->used = NULL;
        front_queue_detach(&s->queue);
        check_in(s, 0);
    }
    link->extension = NULL;
    list_remove(&l->node);
    free(l);
}

struct front_session *front_session_new(struct listener *listener, struct account *account)
{
    struct front_session *s = check_alloc(sizeof *s);
    s->env = listener->o.env;
    s->account = account;
    s->served = s->heard = env_mono(s->env);
    s->gap_ns = FRONT_BEAT_NS;
    list_init(&s->links);
    front_queue_init(&s->queue, listener, account);
    front_watchers_init(&s->watchers, listener->o.router, account, env_random(s->env));
    start_over(s);
    env_timer_init(s->env, &s->timer, check);
    check_in(s, NS_PER_S);
    return s;
}

void front_session_goodbye(const struct front_session *s)
{
    LIST_FOREACH (const struct session_link, l, &s->links, node) {
        if (l->version >= FRONT_VERSION_CHANNELS)
            leaf_send_extension(l->link, TEXT("BYE"), (struct text){0});
    }
}

void front_session_free(struct front_session *s)
{
    front_session_goodbye(s);
    LIST_FOREACH_SAFE (struct session_link, l, &s->links, node) {
        leaf_link_end(l->link, CLOSE_SHUTDOWN, "this node is no longer a front");
        front_session_remove(l->link);
    }
    env_timer_stop(&s->timer);
    front_queue_free(&s->queue);
    front_watchers_free(&s->watchers);
    slice_release(&s->subjects);
    list_remove(&s->node);
    free(s);
}

/* ---- for operators ---- */

void front_session_figures(const struct front_session *s, struct front_figures *out)
{
    if (s->plain) return;
    out->remotes++;
    out->served += is_served(s);
    LIST_FOREACH (const struct session_link, link, &s->links, node)
        out->links++;
    out->waiting += s->queue.count;
    out->waiting_bytes += s->queue.bytes;
    out->switches += s->switches;
    out->resent += s->queue.resent;
    out->lost += s->lost;
}

void front_session_report(const struct front_session *s,
                          const char *dial_error,
                          struct progress_sink *sink)
{
    char name[160];
    if (s->plain || is_served(s)) return;
    (void)snprintf(name, sizeof name, "Account %.100s has %llu waiting requests", s->account->name,
                   (unsigned long long)s->queue.count);
    const char *error = list_empty(&s->links) ? dial_error : why_unserved(s);
    sink->take(sink, &(struct progress_report){PROGRESS_FRONT, name, since(s, s->served), error});
}

void front_session_describe(const struct front_session *s, struct json_out *j)
{
    json_out_object(j, NULL);
    json_out_string(j, "account", s->account->name);
    json_out_string(j, "state", s->plain ? "plain" : s->queue.served ? "served" : "waiting");
    if (s->obstacle != NULL) json_out_string(j, "reason", s->obstacle);
    if (s->used != NULL) json_out_string(j, "hub_node", s->used->link->name);
    json_out_u64(j, "epoch", s->epoch);
    json_out_u64(j, "waiting", s->queue.count);
    json_out_u64(j, "waiting_bytes", s->queue.bytes);
    json_out_u64(j, "switches", s->switches);
    json_out_u64(j, "resent", s->queue.resent);
    json_out_u64(j, "lost", s->lost);
    json_out_u64(j, "stale", s->queue.stale);
    json_out_u64(j, "clients", s->queue.clients.by_id.count);
    if (s->newest.generation != 0) json_out_u64(j, "generation", s->newest.generation);
    json_out_array(j, "links");
    LIST_FOREACH (const struct session_link, l, &s->links, node) {
        json_out_object(j, NULL);
        json_out_string(j, "name", l->link->name);
        json_out_string(j, "address", l->link->conn->address);
        json_out_bool(j, "active", l == s->used);
        if (is_replaced(l)) json_out_bool(j, "replaced", true);
        json_out_object_end(j);
    }
    json_out_array_end(j);
    json_out_object_end(j);
}
