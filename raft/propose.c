/* propose.c - see propose.h.
 *
 * Origin: commands of a turn -> the open batch -> sealed: it gets its number, and is kept until our
 * own apply passes it -> given to the leader, in order of numbers: over LANE_DATA, or to `pack`
 * when we lead. Another leader, a new link to it, no progress for seconds: everything kept goes out
 * again in order, under the same numbers; apply skips what it has had. Leader: batches of the turn,
 * its own and forwarded ones, checked by origins.h -> one entry of at most 1 MiB -> raft_apply.
 * What the core says of an entry's fate is not asked: LEADERSHIPLOST only means unknown. An own
 * batch that makes an entry alone isn't copied: its chunk has room for the entry's head.
 *
 * Under load batches grow by themselves: with enough of them unapplied the open one stays open
 * until it is large or old, and with enough entries uncommitted batches gather in `pack`. */
#include "raft/propose.h"

#include <raft.h>
#include <stdlib.h>

#include "raft/core.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

#define HEADS_BYTES (ENTRY_HEAD_BYTES + ENTRY_BATCH_BYTES)
#define OPEN_BYTES_FIRST KIB(4)
#define GATHER_BATCHES 32u /* so many unapplied: wait for a larger one */
#define GATHER_BYTES KIB(64)
#define GATHER_NS (100 * NS_PER_MS) /* its age is that of all that is in it */
#define UNCOMMITTED_ENTRIES 16u /* beyond it entries are made only when they are full */
#define AHEAD_ENTRIES_MAX 4096u /* appended and not applied */
#define AHEAD_BYTES_MAX MIB(64)
#define LINK_BYTES_MAX MIB(8)     /* queued to the leader */
#define LOST_NS (5 * NS_PER_S)    /* no progress for so long: the oldest batch goes out again */
#define OUTDATED_NS (5 * NS_PER_S) /* so long clients wait for an answer */

struct batch {
    struct list_node node;
    uint64_t number;
    struct slice bytes; /* with ENTRY_HEAD_BYTES of room in front */
    struct list proposals;
    struct mono sealed;
    bool told;
    bool outdated;
    bool stamped; /* the room is given away: an entry that may still lie in the log has its head
                     there */
};
struct packed {
    struct list_node node;
    struct slice bytes; /* one batch */
    bool room;          /* with ENTRY_HEAD_BYTES of room in front, to be used */
};

void propose_init(struct group *g)
{
    struct propose *p = &g->propose;
    writer_init(&p->writer, 0);
    list_init(&p->open);
    list_init(&p->kept);
    list_init(&p->pack);
    p->unsent = &p->kept.head;
    p->number_next = 1;
}

static void proposals_unlink(struct list *l)
{
    while (list_pop_front(l) != NULL)
        continue; /* the callers' memory, which they free as they like */
}

static void batch_free(struct batch *b)
{
    proposals_unlink(&b->proposals);
    slice_release(&b->bytes);
    free(b);
}

static struct text body_of(const struct packed *k)
{
    size_t skip = k->room ? ENTRY_HEAD_BYTES : 0;
    return (struct text){.at = (const char *)k->bytes.at + skip, .bytes = k->bytes.bytes - skip};
}

static struct batch_header header_of(const struct packed *k)
{
    struct text body = body_of(k);
    struct reader r = reader_of(body.at, body.bytes);
    return entry_header_get_batch(&r);
}

static void pack_remove(struct propose *p, struct packed *k)
{
    p->pack_bytes -= body_of(k).bytes;
    list_remove(&k->node);
    slice_release(&k->bytes);
    free(k);
}

static void pack_clear(struct propose *p)
{
    while (!list_empty(&p->pack))
        pack_remove(p, CONTAINER_OF(list_first(&p->pack), struct packed, node));
}

void propose_abandon(struct group *g, const void *result)
{
    struct propose *p = &g->propose;
    struct list waiting;
    list_init(&waiting);
    if (p->applying != NULL) list_splice(&waiting, &p->applying->proposals);
    LIST_FOREACH (struct batch, batch, &p->kept, node)
        list_splice(&waiting, &batch->proposals);
    list_splice(&waiting, &p->open);
    pieces_take_proposals(g, &waiting);
    LIST_DRAIN (struct proposal, proposal, &waiting, node)
        proposal->done(proposal, result);
}

void propose_free(struct group *g)
{
    struct propose *p = &g->propose;
    pack_clear(p);
    LIST_DRAIN (struct batch, batch, &p->kept, node) {
        batch_free(batch);
    }
    if (p->applying != NULL) batch_free(p->applying);
    proposals_unlink(&p->open);
    writer_free(&p->writer);
    origins_free(&p->origins);
}

/* ---- the open batch ---- */

static void write_batch_header(const struct group *g, struct batch *b)
{
    struct writer w = writer_over(b->bytes.at + ENTRY_HEAD_BYTES, ENTRY_BATCH_BYTES);
    struct batch_header h = {.node = g->self,
                             .incarnation = propose_incarnation(g),
                             .number = b->number,
                             .bytes = (uint32_t)(b->bytes.bytes - HEADS_BYTES)};
    entry_header_put_batch(&w, h);
}

static struct batch *seal(struct group *g)
{
    struct propose *p = &g->propose;
    if (p->commands == 0) return NULL;
    struct batch *b = check_alloc(sizeof *b);
    b->number = p->number_next++;
    list_init(&b->proposals);
    list_splice(&b->proposals, &p->open);
    writer_fit(&p->writer); /* the log's cache keeps it */
    b->bytes = writer_take(&p->writer);
    write_batch_header(g, b);
    p->commands = 0;
    b->sealed = env_mono(g->env);
    b->told = p->told;
    p->told = false;
    list_push_back(&p->kept, &b->node);
    if (p->unsent == &p->kept.head) p->unsent = &b->node;
    if (p->kept_count++ == 0) p->sent_at = env_mono(g->env);
    p->kept_bytes += b->bytes.bytes;
    return b;
}

struct writer *propose_open(struct group *g, size_t bytes_max)
{
    struct propose *p = &g->propose;
    struct writer *w = &p->writer;
    if (p->commands != 0 && w->bytes + bytes_max > LIMIT_BATCH_BYTES) (void)seal(g);
    if (w->bytes == 0) {
        size_t first = HEADS_BYTES + bytes_max;
        if (first < OPEN_BYTES_FIRST) first = OPEN_BYTES_FIRST;
        if (w->bytes_max < first) writer_grow(w, first);
        (void)writer_room(w, HEADS_BYTES);
        p->opened = env_mono(g->env);
    }
    if (w->bytes_max - w->bytes < bytes_max) writer_grow(w, bytes_max);
    p->command_at = w->bytes;
    return w;
}

struct writer *propose_command(struct group *g, size_t *at)
{
    *at = g->propose.command_at;
    return &g->propose.writer;
}

void propose_close(struct group *g, struct proposal *proposal)
{
    struct propose *p = &g->propose;
    if (proposal != NULL) {
        proposal->command = p->commands;
        list_push_back(&p->open, &proposal->node);
    }
    p->commands++;
    group_wake(g);
}

void propose_close_piece(struct group *g, struct proposal *proposal)
{
    struct propose *p = &g->propose;
    struct writer *w = &p->writer;
    struct text command = {(const char *)w->base + p->command_at, w->bytes - p->command_at};
    pieces_add(g, command, proposal);
    w->bytes = p->commands == 0 ? 0 : p->command_at;
}

uint64_t propose_window(const struct group *g)
{
    return window_bytes(&g->propose.window);
}

void propose_account(struct group *g, uint32_t account)
{
    window_account(&g->propose.window, account);
}

uint64_t propose_outstanding(const struct group *g)
{
    return g->propose.kept_bytes + g->propose.writer.bytes;
}

uint64_t propose_incarnation(const struct group *g)
{
    return log_facts(g->log)->boots;
}

/* ---- results ---- */

void propose_entry_applied(struct group *g)
{
    struct batch *b = g->propose.applying;
    g->propose.applying = NULL;
    if (b != NULL) batch_free(b);
}

void propose_batch(struct group *g, uint64_t number)
{
    struct propose *p = &g->propose;
    propose_entry_applied(g);
    if (number == 0) return;
    struct list_node *n = list_first(&p->kept);
    if (BUG(RESEND_RENUMBERS) &&
        (n == NULL || CONTAINER_OF(n, struct batch, node)->number != number))
        return;
    CHECK(n != NULL);
    struct batch *b = CONTAINER_OF(n, struct batch, node);
    CHECK_EQ(b->number, number); /* apply takes them in order, and tells no repeat */
    struct mono now = env_mono(g->env);
    stats_add(&g->commit_times, now.ns - b->sealed.ns);
    window_commit(&p->window, now, now.ns - b->sealed.ns);
    if (p->unsent == n) p->unsent = n->next;
    list_remove(n);
    p->kept_count--;
    p->kept_bytes -= b->bytes.bytes;
    p->sent_at = env_mono(g->env);
    p->applying = b;
    p->command = 0;
}

void propose_result(struct group *g, const void *result)
{
    struct propose *p = &g->propose;
    if (p->applying == NULL) return;
    uint32_t command = p->command++;
    struct list_node *n = list_first(&p->applying->proposals);
    if (n == NULL) return;
    struct proposal *proposal = CONTAINER_OF(n, struct proposal, node);
    if (proposal->command != command) return;
    list_remove(n);
    proposal->done(proposal, result);
}

/* ---- as origin: to the leader ---- */

/* All that isn't applied goes out again, in order. */
static void resend(struct group *g)
{
    struct propose *p = &g->propose;
    p->unsent = p->kept.head.next;
    p->sent_at = env_mono(g->env);
    group_wake(g);
}

void propose_link(struct group *g, node_id peer)
{
    if (g->propose.sent_to == peer) g->propose.sent_to = 0;
}

/* All below it are applied. */
static uint64_t kept_first(const struct propose *p)
{
    struct list_node *n = list_first(&p->kept);
    return n == NULL ? p->number_next : CONTAINER_OF(n, struct batch, node)->number;
}

uint64_t propose_newest(const struct group *g)
{
    const struct propose *p = &g->propose;
    return p->commands != 0 ? p->number_next : p->number_next - 1;
}

bool propose_passed(const struct group *g, uint64_t number)
{
    const struct propose *p = &g->propose;
    /* Apply can pause inside a batch, which has left `kept` by then. */
    return (p->applying != NULL ? p->applying->number : kept_first(p)) > number;
}

static void renumber(struct group *g, struct batch *b)
{
    b->number = g->propose.number_next++;
    write_batch_header(g, b);
}

static void pack_add(struct group *g, struct slice bytes, bool room)
{
    struct propose *p = &g->propose;
    struct packed *k = check_alloc(sizeof *k);
    k->bytes = bytes;
    k->room = room;
    list_push_back(&p->pack, &k->node);
    p->pack_bytes += body_of(k).bytes;
}

static void tell(struct group *g, const void *batch, size_t bytes)
{
    if (g->o.gathered == NULL) return;
    bool calm = g->pump.index >= core_peek_last(g->raft) && list_empty(&g->propose.pack);
    struct text commands = {.at = (const char *)batch + ENTRY_BATCH_BYTES,
                            .bytes = bytes - ENTRY_BATCH_BYTES};
    g->o.gathered(g->o.ctx, commands, calm);
}

static void give_to_self(struct group *g, struct batch *b)
{
    struct propose *p = &g->propose;
    uint64_t incarnation = propose_incarnation(g);
    if (!origins_take(&p->origins, g->self, incarnation, b->number, kept_first(p))) return;
    if (!b->told) tell(g, b->bytes.at + ENTRY_HEAD_BYTES, b->bytes.bytes - ENTRY_HEAD_BYTES);
    if (!b->stamped) {
        b->stamped = true;
        pack_add(g, slice_ref(b->bytes), true);
        return;
    }
    pack_add(g, slice_part(b->bytes, ENTRY_HEAD_BYTES, b->bytes.bytes - ENTRY_HEAD_BYTES), false);
}

static bool give_to_peer(struct group *g, struct batch *b, node_id leader)
{
    const struct transport *t = &g->o.transport;
    struct peer *peer = group_peer(g, leader);
    if (peer == NULL || !peer->up) return false;
    if (t->queued(t->ctx, leader, LANE_DATA) > LINK_BYTES_MAX) return false;
    struct slice parts[2] = {
        rpc_batch_head(core_peek_term(g->raft), kept_first(&g->propose)),
        slice_part(b->bytes, ENTRY_HEAD_BYTES, b->bytes.bytes - ENTRY_HEAD_BYTES)};
    t->send(t->ctx, leader, LANE_DATA, parts, 2);
    return true;
}

/* The log may have some of them as they were, and then that counts: of one number only the first is
 * applied. Others may still read the old bytes. */
static void void_outdated(struct group *g)
{
    struct propose *p = &g->propose;
    uint64_t now = env_mono(g->env).ns;
    if (g->o.outdated == NULL) return;
    LIST_FOREACH (struct batch, b, &p->kept, node) {
        if (now - b->sealed.ns < OUTDATED_NS) return;
        if (b->outdated) continue;
        b->outdated = true;
        struct slice own = slice_copy(b->bytes.at, b->bytes.bytes);
        slice_release(&b->bytes);
        b->bytes = own;
        b->stamped = false;
        g->o.outdated(own.at + HEADS_BYTES, own.bytes - HEADS_BYTES);
    }
}

static void give_to_leader(struct group *g)
{
    struct propose *p = &g->propose;
    node_id leader = guard_leader(g);
    log_term term = core_peek_term(g->raft);
    if (leader == 0 || p->held) return;
    bool again = leader != p->sent_to || term != p->sent_term;
    if (again) {
        p->sent_to = leader;
        p->sent_term = term;
        void_outdated(g);
        resend(g);
    }
    while (p->unsent != &p->kept.head) {
        struct batch *b = CONTAINER_OF(p->unsent, struct batch, node);
        if (BUG(RESEND_RENUMBERS) && again) renumber(g, b);
        if (leader == g->self)
            give_to_self(g, b);
        else if (!give_to_peer(g, b, leader))
            return;
        p->unsent = p->unsent->next;
    }
}

void propose_check(struct group *g)
{
    struct propose *p = &g->propose;
    if (p->kept_count == 0 || guard_leader(g) == 0) return;
    if (env_mono(g->env).ns - p->sent_at.ns > LOST_NS) resend(g);
}

/* ---- as leader: into entries ---- */

/* Notes where a batch is if it is the first of a peer's start (read_ask.first_batch). Returns that
 * peer, or NULL. */
static struct peer *note_first_batch(struct group *g, struct batch_header h, log_index index)
{
    struct peer *peer = h.number == 1 ? group_peer(g, h.node) : NULL;
    if (peer != NULL) peer->ask.first_batch = index;
    return peer;
}

/* Only in the term that its node meant: what it gave to us while we didn't lead is lost, and it
 * would go on behind that. With the term it sees that we lead now, and starts with its oldest. */
int propose_forwarded(struct group *g,
                      node_id from,
                      log_term term,
                      uint64_t first,
                      struct slice batch)
{
    struct reader r = reader_of(batch.at, batch.bytes);
    struct batch_header h = entry_header_get_batch(&r);
    if (r.bad || h.node != from || h.number == 0 || h.bytes == 0 || h.bytes != reader_left(&r))
        return E_MALFORMED;
    if (batch.bytes > LIMIT_ENTRY_BYTES - ENTRY_HEAD_BYTES) return E_TOOBIG;
    /* What is in an entry is applied by all: nobody outside may put something there. */
    if (!core_peek_member(g->raft, from)) return E_DENIED;
    if (!core_peek_leads(g->raft) || term != core_peek_term(g->raft)) return 0;
    if (!origins_take(&g->propose.origins, from, h.incarnation, h.number, first)) return 0;
    struct peer *starter = note_first_batch(g, h, UINT64_MAX);
    if (starter != NULL) starter->ask.relinked = false;
    tell(g, batch.at, batch.bytes);
    pack_add(g, slice_ref(batch), false);
    return 0;
}

void propose_relinked(struct group *g, struct peer *peer)
{
    struct propose *p = &g->propose;
    peer->ask.relinked = true;
    if (peer->ask.first_batch != UINT64_MAX) return;
    peer->ask.first_batch = 0;
    origins_forget(&p->origins, peer->id);
    LIST_FOREACH_SAFE (struct packed, k, &p->pack, node) {
        if (header_of(k).node == peer->id) pack_remove(p, k);
    }
}

void propose_leadership(struct group *g)
{
    struct propose *p = &g->propose;
    pack_clear(p); /* forwarded ones come again from their nodes, ours are kept */
    origins_clear(&p->origins);
    LIST_FOREACH (struct peer, peer, &g->peers, node)
        peer->ask.first_batch = 0;
    p->sent_to = 0;
    g->clock.stamped_at.ns = 0; /* The time since an earlier term's entry isn't ours to add. */
}

static void head_put(struct slice to, struct entry_header stamp)
{
    struct writer w = writer_over(to.at, ENTRY_HEAD_BYTES);
    entry_header_put(&w, stamp);
}

/* As many batches as one entry takes, at least one. */
static struct slice entry_build(struct group *g)
{
    struct propose *p = &g->propose;
    struct packed *first = CONTAINER_OF(list_first(&p->pack), struct packed, node);
    bool alone = first->node.next == &p->pack.head;
    if (alone && first->room) {
        struct slice whole = slice_ref(first->bytes);
        pack_remove(p, first);
        head_put(whole, clock_stamp(g));
        return whole;
    }
    size_t bytes = ENTRY_HEAD_BYTES;
    size_t room = bytes + p->pack_bytes;
    if (room > LIMIT_BATCH_BYTES) room = LIMIT_BATCH_BYTES;
    if (room < bytes + body_of(first).bytes) room = bytes + body_of(first).bytes;
    struct slice payload = slice_alloc(room);
    LIST_FOREACH_SAFE (struct packed, k, &p->pack, node) {
        struct text body = body_of(k);
        if (bytes + body.bytes > room) break;
        (void)note_first_batch(g, header_of(k), core_peek_last(g->raft) + 1);
        memcpy(payload.at + bytes, body.at, body.bytes);
        bytes += body.bytes;
        pack_remove(p, k);
    }
    payload.bytes = bytes;
    head_put(payload, clock_stamp(g));
    return payload;
}

static void entry_done(struct raft_apply *req, int status, void *result)
{
    (void)status;
    (void)result;
    free(req);
}

static void entry_propose(struct group *g, struct slice payload)
{
    struct raft_apply *req = check_alloc(sizeof *req);
    struct raft_buffer buf = {.base = raft_malloc(HANDLE_BYTES), .len = HANDLE_BYTES};
    handles_stage(&g->handles, core_peek_last(g->raft) + 1, payload, buf.base);
    io_enter(g);
    int rc = raft_apply(g->raft, req, &buf, 1, entry_done);
    io_leave(g);
    CHECK(rc == 0); /* may_propose has looked */
    handles_drop(&g->handles);
}

void propose_pause(struct group *g, bool paused)
{
    g->propose.paused = paused;
    group_wake(g);
}

void propose_hold(struct group *g, bool held)
{
    g->propose.held = held;
    group_wake(g);
}

static bool may_propose(struct group *g)
{
    struct propose *p = &g->propose;
    if (!core_peek_leads(g->raft) || !g->guard.leading || g->handover.active) return false;
    if (core_peek_transfer(g->raft) != 0 || p->paused) return false;
    log_index last = core_peek_last(g->raft);
    /* Entries of earlier terms first: one may have a later time than our clock, and who added to
     * them would leave its successor as much to apply (guard_replay), for as long as a load lasts. */
    if (g->pump.index + 1 < g->guard.barrier) return false;
    if (last - g->pump.index >= AHEAD_ENTRIES_MAX || p->ahead_bytes >= AHEAD_BYTES_MAX)
        return false;
    return last - core_peek_commit(g->raft) < UNCOMMITTED_ENTRIES ||
           p->pack_bytes >= LIMIT_BATCH_BYTES;
}

/* The last batch of the turn is shown before it is sealed, so that what follows from it goes along.
 */
static void tell_open(struct group *g, bool gather)
{
    struct propose *p = &g->propose;
    if (!gather && !p->held && p->commands != 0 && !p->told) {
        p->told = true;
        tell(g, p->writer.base + ENTRY_HEAD_BYTES, p->writer.bytes - ENTRY_HEAD_BYTES);
    }
    if (g->o.gathered_all != NULL) g->o.gathered_all(g->o.ctx);
}

/* Without progress it ends all the same: what waits for a leader would be young when one comes. */
static bool gathers(const struct group *g)
{
    const struct propose *p = &g->propose;
    if (p->kept_count < GATHER_BATCHES || p->writer.bytes >= GATHER_BYTES) return false;
    return env_mono(g->env).ns - p->opened.ns < GATHER_NS;
}

void propose_turn(struct group *g)
{
    struct propose *p = &g->propose;
    bool gather = gathers(g);
    give_to_leader(g); /* those that were full before their turn ended: they come first */
    if (core_peek_leads(g->raft)) tell_open(g, gather);
    if (!gather) (void)seal(g);
    give_to_leader(g);
    while (!list_empty(&p->pack) && may_propose(g)) {
        entry_propose(g, entry_build(g));
        group_after(g);
    }
}
