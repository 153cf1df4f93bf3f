/* front_channels.c - see front_channels.h. */
#include "broker/front/front_channels.h"

#include <stdlib.h>

#include "broker/client/conn_channel.h"
#include "broker/core/rights_text.h"
#include "broker/core/sender.h"
#include "broker/js/common/front_request.h"
#include "store/base/array.h"

#define STOP_BYTES KIB(256) /* The front stops a client of which so much is held here. */
#define GO_BYTES KIB(64)
/* Beyond it, the whole link is not read. A front sends less (front_queue.c). */
#define LINK_HELD_BYTES MIB(24)
#define STEP_REQUESTS 16
#define HELLO_BYTES 255

struct held {
    struct list_node node;
    struct leaf_message lm; /* Its texts follow the struct. */
    size_t bytes;
};

struct front_channel *front_channels_get(struct front_channels *all, uint64_t id)
{
    return id == 0 ? &all->own : map_get_u64(&all->by_id, id);
}

/* ---- requests ---- */

void front_channels_count(const struct front_channels *all)
{
    buffers_count_other(all->link->conn, all->held_bytes + all->backlog_bytes);
}

static void admit(struct front_channel *c, const struct leaf_message *lm)
{
    struct leaf_message routed = *lm;
    routed.m.from = (c->conn != NULL ? c->conn : c->all->link->conn)->sender;
    if (c->conn != NULL) conn_channel_begin(c->conn);
    c->all->admit(c->all->link, &routed);
    if (c->conn != NULL) conn_channel_end(c->conn);
}

void front_channels_receive(struct front_channel *c, const struct leaf_message *lm)
{
    struct front_channels *all = c->all;
    if (c->conn == NULL || (c->conn->paused == 0 && list_empty(&c->held))) {
        admit(c, lm);
        return;
    }
    size_t bytes = sizeof(struct held) + front_wire_bytes(lm);
    struct held *h = check_alloc(bytes);
    h->bytes = bytes;
    h->lm = front_wire_copy(lm, h + 1);
    h->lm.m.request = front_request_ref(lm->m.request);
    list_push_back(&c->held, &h->node);
    c->held_bytes += bytes;
    all->held_bytes += bytes;
    front_channels_count(all);
    if (!c->stopped && c->held_bytes > STOP_BYTES) {
        c->stopped = true;
        front_wire_send_full(all->link, c->id, true);
    }
    if (!all->link_paused && all->held_bytes > LINK_HELD_BYTES)
        all->link_paused = sender_pause(all->link->conn->sender);
}

static void held_free(struct front_channel *c, struct held *h)
{
    CHECK(c->held_bytes >= h->bytes && c->all->held_bytes >= c->held_bytes);
    c->held_bytes -= h->bytes;
    c->all->held_bytes -= h->bytes;
    front_channels_count(c->all);
    front_request_release(h->lm.m.request);
    free(h);
}

void front_channels_admit_step(struct scheduler_task *task, struct list_node *item)
{
    struct front_channel *c = CONTAINER_OF(item, struct front_channel, in_ready);
    struct front_channels *all = c->all;
    for (int n = 0; n < STEP_REQUESTS && c->conn->paused == 0 && !list_empty(&c->held); n++) {
        struct held *h = CONTAINER_OF(list_pop_front(&c->held), struct held, node);
        scheduler_count(task->env, 1 + h->bytes / KIB(2));
        admit(c, &h->lm);
        held_free(c, h);
    }
    if (c->conn->paused == 0 && !list_empty(&c->held)) scheduler_push(task, item);
    if (c->stopped && c->held_bytes < GO_BYTES) {
        c->stopped = false;
        front_wire_send_full(all->link, c->id, false);
    }
    if (!all->link_paused || all->held_bytes > LINK_HELD_BYTES / 2) return;
    all->link_paused = false;
    sender_resume(all->link->conn->sender); /* This may close the channel. */
}

static void on_resumed(struct sock *s)
{
    struct front_channel *c = CONTAINER_OF(s, struct front_channel, sock);
    if (!list_empty(&c->held)) scheduler_push(c->all->admitting, &c->in_ready);
}

/* ---- subscriptions ---- */

static void count_memory(const struct front_channels *all)
{
    size_t channel_bytes =
        sizeof(struct front_channel) + sizeof(struct conn) + sizeof(struct sender);
    leaf_link_count_memory(all->link, all->subs.bytes + all->by_id.count * channel_bytes);
}

static void sub_free(struct front_channel *c, struct conn_sub *s)
{
    subject_trie_remove(&c->all->subs, &s->sub);
    (void)map_take(&c->conn->by_sid, s->sid);
    list_remove(&s->sub.in_conn);
    c->conn->sub_count--;
    receivers_drained(c->conn->listener->o.router); /* A source may wait for this subscriber. */
    free(s);
}

bool front_channels_sub(struct front_channels *all, struct reader *r)
{
    struct front_channel *c = map_get_u64(&all->by_id, reader_varint(r));
    struct text sid = reader_text16(r);
    struct text subject = reader_text16(r);
    struct text queue = reader_text16(r);
    const struct conn *link = all->link->conn;
    if (r->bad || c == NULL || !subject_valid(subject)) return false;
    /* The front closes a client that exceeds the limit, as soon as it has heard of that. */
    uint64_t most = conn_limit(UINT32_MAX, link->identity.max_subs, link->account->max_subs);
    if (c->conn->sub_count >= most || map_get(&c->conn->by_sid, sid) != NULL) return true;
    size_t bytes = sizeof(struct conn_sub) + sid.bytes + subject.bytes + queue.bytes;
    struct conn_sub *s = check_alloc(bytes);
    char *at = s->bytes;
    s->sid = text_copy_to(&at, sid);
    s->sub = (struct sub){.account = link->account, .conn = c->conn, .owner = c};
    s->sub.bytes = (uint32_t)bytes;
    s->sub.key = router_sub_key(c->id, sid);
    s->sub.subject = text_copy_to(&at, subject);
    s->sub.queue = text_copy_to(&at, queue);
    subject_trie_add(&all->subs, subject_trie_bag(&all->subs, subject, queue), &s->sub);
    map_put(&c->conn->by_sid, s);
    list_push_back(&c->conn->subs, &s->sub.in_conn);
    c->conn->sub_count++;
    count_memory(all);
    return true;
}

bool front_channels_unsub(struct front_channels *all, struct reader *r)
{
    struct front_channel *c = map_get_u64(&all->by_id, reader_varint(r));
    struct text sid = reader_text16(r);
    if (r->bad || c == NULL) return false;
    struct conn_sub *s = map_get(&c->conn->by_sid, sid);
    if (s != NULL) sub_free(c, s);
    count_memory(all);
    return true;
}

/* ---- credit ---- */

static void add_found(struct front_channels *all, struct front_channel *c)
{
    if (c->round == all->round) return;
    c->round = all->round;
    ARRAY_ROOM(all->found, all->found_max, all->found_count + 1, 4);
    all->found[all->found_count++] = c;
}

void front_channels_find(struct front_channels *all, struct text subject, struct text groups)
{
    const struct matches *m = all->matches;
    all->round++;
    all->found_count = 0;
    matches_clear(all->matches);
    subject_trie_match(&all->subs, subject, all->matches);
    for (size_t i = 0; i < m->sub_count; i++)
        add_found(all, m->subs[i]->owner);
    for (size_t i = 0; i < m->group_count; i++) {
        const struct match_group *g = &m->groups[i];
        if (!text_has_word(groups, g->queue)) continue;
        for (uint32_t member = 0; member < g->member_count; member++)
            add_found(all, m->members[g->member_first + member]->owner);
    }
    if (all->found_count == 0) add_found(all, &all->own);
}

bool front_channels_have_room(struct front_channels *all,
                              struct text subject,
                              struct text queue,
                              bool credit_only)
{
    struct front_window *w = &all->window;
    if (all->full_count == 0 && front_window_is_open(w) && !w->starved) return true;
    if (credit_only && front_window_is_stuck(w)) return true;
    front_channels_find(all, subject, queue);
    for (size_t i = 0; i < all->found_count; i++) {
        struct front_channel *c = all->found[i];
        if ((credit_only || !c->full) && front_window_admits(w, &c->flow)) return true;
    }
    return false;
}

static void set_full(struct front_channel *c, bool full)
{
    c->all->full_count += (size_t)full - (size_t)c->full;
    c->full = full;
    CHECK(c->all->full_count <= c->all->by_id.count);
}

bool front_channels_full(struct front_channels *all, struct reader *r)
{
    struct front_channel *c = map_get_u64(&all->by_id, reader_varint(r));
    bool full = reader_varint(r) != 0;
    if (c != NULL) set_full(c, full); /* The front may not know yet that its CLOSE has arrived. */
    return true;
}

/* ---- workers ---- */

#define NO_NAME 1 /* In TO. No subscription has this key. */

struct offering {
    const struct message *m;
    struct worker link;
    enum worker_rank best; /* Among the known subscribers. */
    uint64_t named;
};

static void offer_sub(struct offering *o, const struct sub *s)
{
    const struct worker w = {.sender = s->conn->sender,
                             .key = s->key,
                             .rank = worker_rank_of(o->m, s->looks_on, s->queue),
                             .limited = o->link.limited};
    worker_offer(o->m->search, w);
    if (w.rank < o->best) return;
    /* Of two equal subscribers either may acknowledge, but a hidden puller needs one to be named.
     */
    bool named = w.rank == WORKER_ONLOOKER ? o->m->search->accepts_onlooker : w.rank > o->best;
    o->best = w.rank;
    o->named = named ? s->key : 0;
}

/* Draws a member, as the front would: one that has room, if there is any. */
static const struct sub *draw_member(struct front_channels *all, const struct match_group *g)
{
    struct sub *const *members = all->matches->members + g->member_first;
    uint64_t start = env_random(all->link->conn->listener->o.env) % g->member_count;
    for (uint32_t i = 0; i < g->member_count; i++) {
        const struct sub *s = members[(start + i) % g->member_count];
        if (!((const struct front_channel *)s->owner)->full) return s;
    }
    return members[start];
}

/* The front chooses among several members by itself, unless this node lists the delivery. Another
 * server's delivery does not show whether its consumer needs the front's list. */
uint64_t front_channels_offer(struct front_channels *all, const struct leaf_message *lm)
{
    const struct matches *found = all->matches;
    if (lm->m.search == NULL) {
        bool relayed = lm->m.from != NULL && text_starts(lm->m.reply, TEXT("$JS.ACK."));
        return all->names_workers && relayed ? NO_NAME : 0;
    }
    struct offering o = {.m = &lm->m, .link = leaf_messages_worker(all->link, lm)};
    bool chooses = all->names_workers && (lm->m.search->wanted || o.link.limited);
    for (size_t i = 0; i < found->sub_count; i++)
        offer_sub(&o, found->subs[i]);
    for (size_t i = 0; i < found->group_count; i++) {
        const struct match_group *g = &found->groups[i];
        if (!text_has_word(lm->groups, g->queue)) continue;
        if (g->member_count == 1) offer_sub(&o, found->members[g->member_first]);
        if (g->member_count > 1 && chooses) offer_sub(&o, draw_member(all, g));
    }
    /* This node does not know the clients of the front's other accounts and leaf nodes. */
    if (o.link.rank > o.best) {
        worker_offer(lm->m.search, o.link);
        o.named = 0;
    }
    if (chooses) return o.named != 0 ? o.named : NO_NAME;
    return all->names_workers && o.best == WORKER_ONLOOKER ? o.named : 0;
}

/* ---- life ---- */

bool front_channels_open(struct front_channels *all, struct reader *r)
{
    static const struct sock_ops ops = {.resume = on_resumed};
    uint64_t id = reader_varint(r);
    struct text texts[4];
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        texts[i] = reader_text16(r);
        r->bad |= texts[i].bytes > HELLO_BYTES;
    }
    if (r->bad || front_channels_get(all, id) != NULL || all->by_id.count == FRONT_CHANNELS)
        return false;
    struct front_channel *c = check_alloc(sizeof *c);
    const struct conn_channel_hello hello = {texts[0], texts[1], texts[2], texts[3]};
    c->sock.ops = &ops;
    c->all = all;
    c->id = id;
    c->conn = conn_channel_new(all->link->conn, &c->sock, &hello);
    list_init(&c->held);
    list_push_back(&all->list, &c->node);
    map_put_u64(&all->by_id, id, c);
    all->link->clients = all->by_id.count;
    count_memory(all);
    return true;
}

bool front_channels_rights(struct front_channels *all, struct reader *r)
{
    const struct front_channel *c = map_get_u64(&all->by_id, reader_varint(r));
    if (r->bad || c == NULL) return false;
    struct permissions *rights = rights_text_read(reader_text(r, reader_left(r)));
    if (rights == NULL) return false;
    permissions_free(c->conn->sender->front_rights);
    c->conn->sender->front_rights = rights;
    return true;
}

void front_channels_close(struct front_channel *c)
{
    struct front_channels *all = c->all;
    CHECK(c->conn != NULL && list_empty(&c->held) && c->held_bytes == 0);
    LIST_FOREACH_SAFE (struct conn_sub, s, &c->conn->subs, sub.in_conn)
        sub_free(c, s);
    set_full(c, false);
    conn_channel_free(c->conn);
    (void)map_take_u64(&all->by_id, c->id);
    all->link->clients = all->by_id.count;
    list_remove(&c->node);
    list_remove(&c->in_ready);
    free(c);
    count_memory(all);
}

void front_channels_init(struct front_channels *all, bool credit)
{
    all->own.all = all;
    all->matches = matches_new();
    list_init(&all->own.held);
    list_init(&all->list);
    front_window_init(&all->window, credit ? all->link : NULL);
    subject_trie_init(&all->subs, env_random(all->link->conn->listener->o.env));
}

void front_channels_free(struct front_channels *all)
{
    LIST_FOREACH_SAFE (struct front_channel, c, &all->list, node) {
        LIST_DRAIN (struct held, h, &c->held, node)
            held_free(c, h);
        front_channels_close(c);
    }
    CHECK(all->held_bytes == 0 && all->full_count == 0);
    if (all->link_paused) sender_resume(all->link->conn->sender);
    map_free(&all->by_id);
    subject_trie_free(&all->subs);
    matches_free(all->matches);
    free(all->found);
}
