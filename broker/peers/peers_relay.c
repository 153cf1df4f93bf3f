/* peers_relay.c - see peers_relay.h.
 *
 * A node without JetStream knows its client's rights, and the node that serves the client does not.
 * So the first node checks the subjects that a schedule names, and marks the message as `limited`
 * if one is not allowed. The subjects in an API request are known only to the engine, so such a
 * request carries the client's rights to publish. They travel as the name of one more queue group,
 * which older releases ignore: " rights", followed by the text of core/rights_text.h.
 */
#include "broker/peers/peers_relay.h"

#include "broker/core/js_domain.h"
#include "broker/core/rights_text.h"
#include "broker/core/trace.h"
#include "broker/js/api/api.h"
#include "broker/js/stream/schedule.h"
#include "broker/peers/peers.h"
#include "cluster/relay.h"

/* Once so much waits for a peer, clients that publish to it are not read. It is less than what
 * catch-up and proposals wait for in the same queue (catchup_send.c, propose.c), or they would
 * never have their turn, and far more than a quick link has under way. */
#define RELAYED_BYTES MIB(1)
#define HOPS_MAX 127 /* Of a traced message; a frame cannot say more. */
#define RIGHTS TEXT(" rights")

static const struct sender_ops peer_ops; /* A peer is neither paused nor told anything. */

/* ---- a client's rights ---- */

static bool needs_rights(const struct peers *p, const struct message *m)
{
    char room[JS_DOMAIN_SUBJECT_BYTES];
    struct text plain = js_domain_remove(js_domain_of(m->account, p->o->domain), m->subject, room);
    return api_needs_rights(plain.bytes != 0 ? plain : m->subject);
}

/* Returns a sender with the rights that a queue's name lists, or with none if they are invalid. */
static struct sender *rights_read(struct text name)
{
    struct sender *s = sender_new(SENDER_PEER, &peer_ops, NULL);
    struct permissions *rights =
        rights_text_read((struct text){name.at + RIGHTS.bytes, name.bytes - RIGHTS.bytes});
    sender_login(s, NULL, rights != NULL ? rights : permissions_none());
    permissions_free(rights);
    return s;
}

/* ---- out ---- */

bool peers_full(void *peers, node_id peer)
{
    const struct peers *p = peers;
    return cluster_queued(p->cluster, peer, CLUSTER_DATA) > RELAYED_BYTES;
}

/* Peers usually have the same rules, so they would refuse what this node doesn't import. */
bool peers_stays(void *peers, const struct message *m)
{
    const struct peers *p = peers;
    const struct permissions *rules = p->o->route_permissions;
    return !permissions_hear(rules, message_route(m), (struct text){0}) ||
           !permissions_publish(rules, message_route(m));
}

/* Rights that do not fit are left out, so the other node treats them as unknown. */
static void
send_with_rights(struct peers *p, node_id peer, struct relay_message r, const struct message *m)
{
    struct text queues[RELAY_QUEUES_MAX];
    struct writer w = {0};
    writer_put(&w, RIGHTS.at, RIGHTS.bytes);
    struct permissions *rights = sender_rights_copy(m);
    rights_text_write(&w, rights);
    permissions_free(rights);
    if (r.queue_count < RELAY_QUEUES_MAX && w.bytes <= UINT16_MAX) {
        memcpy(queues, r.queues, r.queue_count * sizeof *queues);
        queues[r.queue_count++] = writer_all(&w);
        r.queues = queues;
    }
    relay_send(p->cluster, peer, &r);
    writer_free(&w);
}

void peers_relay(void *peers,
                 node_id peer,
                 const struct message *m,
                 bool plain,
                 const struct text *queues,
                 size_t count)
{
    struct peers *p = peers;
    bool engine = false;
    /* A peer's wildcard subscription may reach further than what may be exported. */
    if (!permissions_hear(p->o->route_permissions, message_route(m), (struct text){0})) return;
    for (size_t i = 0; i < count; i++)
        engine |= router_for_engine(queues[i]);
    const struct cluster_peer *to = m->trace == NULL ? NULL : cluster_peer(p->cluster, peer);
    uint32_t hop = to == NULL ? 0 : trace_relayed(m->trace, to->name);
    const struct relay_message r = {.account = text_of(m->account->name),
                                    .subject = m->subject,
                                    .reply = m->reply,
                                    .deliver = m->deliver,
                                    .header = m->header,
                                    .body = m->body,
                                    .owner = m->owner,
                                    .plain = plain,
                                    .limited = engine && (m->imported || schedule_exceeds(m)),
                                    .hop = (uint8_t)(hop < HOPS_MAX ? hop : HOPS_MAX),
                                    .queues = queues,
                                    .queue_count = count};
    if (engine && needs_rights(p, m)) {
        send_with_rights(p, peer, r, m);
    } else {
        relay_send(p->cluster, peer, &r);
    }
    if (m->from != NULL && peers_full(p, peer)) sender_stall(m->from, peer);
}

/* ---- in ---- */

struct relayed {
    struct peers *peers;
    const struct relay_message *frame;
};

static void to_engine(struct peers *p, const struct relay_message *r, struct message m, bool alone)
{
    struct sender *told = NULL;
    m.imported = r->limited;
    if (needs_rights(p, &m)) {
        struct text last = r->queues[r->queue_count - 1];
        if (text_starts(last, RIGHTS)) told = rights_read(last);
        m.from = told != NULL ? told : p->unknown;
    }
    bystander_deliver(&p->bystander, p->engine, &m, alone);
    if (told != NULL) sender_close(told);
}

static void route(void *ctx, const struct message *m)
{
    const struct relayed *relayed = ctx;
    const struct relay_message *r = relayed->frame;
    struct peers *p = relayed->peers;
    router_publish_local(p->ingress->router, m, r->plain, r->queues, r->queue_count);
    if (m->account->leaf != NULL) p->leaf.relayed(p->leaf.links, m, r->queues, r->queue_count);
    for (size_t i = 0; i < r->queue_count && p->engine != NULL; i++) {
        if (router_for_engine(r->queues[i]))
            to_engine(p, r, *m, text_equal(r->queues[i], ROUTER_ENGINE_ALONE));
    }
}

static void on_relayed(void *ctx, node_id from, const struct relay_message *r)
{
    struct peers *p = ctx;
    const struct cluster_peer *peer = r->hop == 0 ? NULL : cluster_peer(p->cluster, from);
    struct relayed relayed = {p, r};
    const struct ingress_arrival arrival = {
        .peer = peer == NULL ? NULL : peer->name, .hop = r->hop, .route = route, .ctx = &relayed};
    const struct message m = {.account = accounts_get(p->o->accounts, r->account),
                              .subject = r->subject,
                              .reply = r->reply,
                              .header = r->header,
                              .body = r->body,
                              .owner = r->owner,
                              .deliver = r->deliver,
                              .from = p->checked};
    if (m.account != NULL) ingress_publish(p->ingress, &m, &arrival);
}

void peers_relay_open(struct peers *p)
{
    p->checked = sender_new(SENDER_PEER, &peer_ops, NULL);
    p->unknown = sender_new(SENDER_PEER, &peer_ops, NULL);
    sender_login(p->unknown, NULL, permissions_none());
    relay_on(p->cluster, on_relayed, p);
}

void peers_relay_close(struct peers *p)
{
    relay_on(p->cluster, NULL, NULL);
    sender_close(p->checked);
    sender_close(p->unknown);
}
