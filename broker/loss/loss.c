#include "broker/loss/loss.h"

#include <stdlib.h>
#include <string.h>

#include "broker/client/conn.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/key_owner.h"
#include "broker/loss/lost_deliveries.h"
#include "broker/loss/withdrawal.h"
#include "store/base/codec/header.h"

struct loss {
    struct engine *engine;
    struct front_observer observer;
    struct presence presence;
    struct withdrawals withdrawals;
    struct lost_deliveries deliveries;
    struct list barriers;
};

/* A command without an effect. When it is applied, so are the lost one's last puts and acks, and
 * the last deliveries to it. */
struct barrier {
    struct proposal proposal;
    struct list_node node;
    struct loss *loss;     /* NULL after loss_free. */
    struct sender *client; /* A direct client, or NULL for a front. */
    uint64_t holder;
    bool withdraws;
};

static bool is_by_other_side(enum close_reason why)
{
    return why == CLOSE_CLIENT_CLOSED || why == CLOSE_READ_ERROR || why == CLOSE_WRITE_ERROR;
}

static bool is_active(const struct loss *l)
{
    return l != NULL && l->engine->started && state_level(l->engine->o.state) >= LEVEL_LOSS;
}

/* The leader may have no link to the front, and then does not know its account. */
static void look_at_all_buckets(struct loss *l)
{
    LIST_FOREACH (const struct js_stream, js, &l->engine->streams, node) {
        if (js->stream != NULL && key_owner_applies(js->stream))
            withdrawal_look(&l->withdrawals, js->account);
    }
}

static void act(struct loss *l, const struct barrier *b)
{
    struct engine *e = l->engine;
    if (b->client != NULL) {
        lost_deliveries_of_direct(&l->deliveries, b->client);
        if (b->withdraws)
            withdrawal_closed(&l->withdrawals, b->client->account, key_owner_process(e),
                              b->client->id, NULL);
    } else if (presence_is_lost(&l->presence, b->holder)) {
        lost_deliveries_of_front(&l->deliveries, b->holder);
        look_at_all_buckets(l);
    }
}

static void barrier_applied(struct proposal *p, const void *result)
{
    struct barrier *b = CONTAINER_OF(p, struct barrier, proposal);
    (void)result;
    list_remove(&b->node);
    if (is_active(b->loss)) act(b->loss, b);
    sender_release(b->client);
    free(b);
}

static void act_after_barrier(struct loss *l, struct barrier what)
{
    struct group *group = l->engine->o.group;
    struct barrier *b = check_alloc(sizeof *b);
    *b = what;
    b->loss = l;
    b->proposal.done = barrier_applied;
    list_push_back(&l->barriers, &b->node);
    entry_put_ack(propose_open(group, 64), &(struct command_ack){.kind = ACK_PROGRESS}, NULL);
    propose_close(group, &b->proposal);
}

/* Other loopback addresses do not count: a service mesh's sidecar connects from 127.0.0.6. */
static bool is_on_this_machine(const struct conn *c)
{
    char room[64];
    const char *host = conn_address_host(c->address, room, sizeof room);
    return strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0;
}

/* A proxy may have cut the connection of a client on another machine, so its keys stay. */
void loss_client_closed(struct loss *l, const struct conn *c)
{
    struct sender *s = c->sender;
    if (!is_active(l) || s->kind != SENDER_CLIENT || !is_by_other_side(c->reason) ||
        c->listener->lame_duck)
        return;
    bool withdraws = s->owns_keys && is_on_this_machine(c);
    if (withdraws || !list_empty(&s->workers))
        act_after_barrier(l, (struct barrier){.client = sender_ref(s), .withdraws = withdraws});
}

/* ---- fronts ---- */

static void on_client_left(void *ctx, const struct front_departure *d)
{
    struct loss *l = ctx;
    const struct front_epoch *epoch = d->request->epoch;
    if (!is_active(l) || !d->by_client) return;
    lost_deliveries_of_client(&l->deliveries, d);
    if (!d->owns_keys) return;
    withdrawal_closed(&l->withdrawals, d->account, epoch->holder, d->request->channel ^ epoch->salt,
                      d->request);
}

static void on_unheard(void *ctx, uint64_t holder, struct reader deliveries)
{
    struct loss *l = ctx;
    if (is_active(l)) lost_deliveries_unheard(&l->deliveries, holder, deliveries);
}

static void on_opened(void *ctx, struct front_epoch *epoch, struct account *account)
{
    struct loss *l = ctx;
    presence_opened(&l->presence, epoch->holder, account);
}

static void on_link_ended(void *ctx, uint64_t holder, enum close_reason why)
{
    struct loss *l = ctx;
    presence_link_ended(&l->presence, holder, is_by_other_side(why));
}

static void on_judged(struct presence *p, uint64_t holder)
{
    struct loss *l = CONTAINER_OF(p, struct loss, presence);
    act_after_barrier(l, (struct barrier){.holder = holder});
}

static void on_returned(struct presence *p, struct account *account)
{
    struct loss *l = CONTAINER_OF(p, struct loss, presence);
    if (is_active(l)) withdrawal_look(&l->withdrawals, account);
}

/* This node may have heard the front all along, if its reports did not reach the leader. A marker
 * may also be stored long after the front's return, if its proposer was cut off. */
static void on_marker(void *ctx, const struct js_stream *js, struct text header)
{
    struct loss *l = ctx;
    struct key_owner owner;
    if (is_active(l) && key_owner_read(header, &owner) &&
        header_find(header, KEY_OWNER_WRITTEN).bytes != 0 &&
        withdrawal_owner_is_back(&l->withdrawals, &owner))
        withdrawal_look(&l->withdrawals, js->account);
}

static void on_report(void *ctx, node_id from, struct reader *r)
{
    struct loss *l = ctx;
    presence_take_report(&l->presence, from, r);
}

/* ---- life ---- */

struct loss *loss_new(struct engine *e, struct leaf *leaf)
{
    if (e == NULL) return NULL;
    struct loss *l = check_alloc(sizeof *l);
    l->engine = e;
    l->presence =
        (struct presence){.engine = e, .leaf = leaf, .judged = on_judged, .returned = on_returned};
    l->withdrawals = (struct withdrawals){.engine = e, .presence = &l->presence};
    list_init(&l->barriers);
    presence_start(&l->presence);
    withdrawal_start(&l->withdrawals);
    lost_deliveries_start(&l->deliveries, e);
    l->observer = (struct front_observer){.opened = on_opened,
                                          .client_left = on_client_left,
                                          .unheard = on_unheard,
                                          .link_ended = on_link_ended,
                                          .ctx = l};
    e->marker_stored = on_marker;
    e->fronts_reported = on_report;
    e->fronts_ctx = l;
    return l;
}

const struct front_observer *loss_observer(const struct loss *l)
{
    return l == NULL ? NULL : &l->observer;
}

void loss_free(struct loss *l)
{
    if (l == NULL) return;
    l->engine->fronts_reported = NULL;
    l->engine->marker_stored = NULL;
    LIST_DRAIN (struct barrier, b, &l->barriers, node) {
        b->loss = NULL;
    }
    lost_deliveries_stop(&l->deliveries);
    withdrawal_stop(&l->withdrawals);
    presence_stop(&l->presence);
    free(l);
}
