/* peers.c - interest rows to and from the other nodes. Their messages: peers_relay.c. */
#include "broker/peers/peers.h"

#include <stdio.h>

#include "broker/account/subject.h"
#include "broker/js/engine.h"
#include "broker/peers/peers_relay.h"

/* ---- rows out ---- */

void peers_tell_interest(void *peers,
                         struct account *a,
                         struct text subject,
                         struct text queue,
                         uint32_t count)
{
    const struct peers *p = peers;
    const struct interest_row row = {
        .account = text_of(a->name), .subject = subject, .queue = queue, .count = count};
    if (p->interest == NULL || !permissions_publish(p->o->route_permissions, subject)) return;
    if (!text_equal(queue, ROUTER_ENGINE)) {
        interest_tell(p->interest, &row);
    } else if (!p->remote) {
        interest_tell_bystanders(p->interest, &row);
    }
}

void peers_tell_row(void *peers, const struct interest_row *row)
{
    const struct peers *p = peers;
    if (p->interest != NULL) interest_tell(p->interest, row);
}

void peers_report_counts(struct peers *p)
{
    for (struct account *a = NULL; (a = accounts_next(p->o->accounts, a)) != NULL;)
        account_conns_report(p->interest, a);
}

static void on_wants_all(void *ctx, struct interest *i)
{
    struct peers *p = ctx;
    p->interest = i; /* interest_new calls this before it returns. */
    router_interest_each(p->ingress->router, peers_tell_interest, p);
    p->leaf.tell_all(p->leaf.links);
    peers_report_counts(p);
}

static void
withdraw(void *ctx, struct account *a, struct text subject, struct text queue, uint32_t count)
{
    (void)count;
    if (text_equal(queue, ROUTER_ENGINE)) peers_tell_interest(ctx, a, subject, queue, 0);
}

void peers_withdraw_engine(struct peers *p)
{
    struct cluster_peer *peer = NULL;
    router_interest_each(p->ingress->router, withdraw, p);
    interest_flush(p->interest);
    while (p->cluster != NULL && (peer = cluster_peer_next(p->cluster, peer)) != NULL) {
        if (peer->up && peer->bystander) p->bystander.served = env_mono(p->o->env);
    }
}

/* ---- rows in ---- */

static void
take_count(struct peers *p, node_id peer, struct account *a, const struct interest_row *row)
{
    account_conns_take(&p->counts, peer, a, row->count);
}

static void
take_leaf(struct peers *p, node_id peer, struct account *a, const struct interest_row *row)
{
    p->leaf.row(p->leaf.links, peer, a, row);
}

/* A node without JetStream learns the domain from the subject at which the engines serve it. */
static void take_domain(struct account *a, struct text subject)
{
    struct text domain = subject_token_at(subject, 1);
    if (!subject_match(TEXT("$JS.*.API.*"), subject) || !text_ends(subject, TEXT(".>"))) return;
    (void)snprintf(a->js_remote_domain, sizeof a->js_remote_domain, "%.*s", (int)domain.bytes,
                   domain.at);
}

static void
take_interest(struct peers *p, node_id peer, struct account *a, const struct interest_row *row)
{
    if (text_equal(row->queue, ROUTER_ENGINE)) take_leaf(p, peer, a, row);
    if (!subject_valid(row->subject)) return; /* A later release has added this kind. */
    if (!permissions_subscribe(p->o->route_permissions, row->subject, (struct text){0}, NULL))
        return;
    if (p->engine != NULL && text_equal(row->queue, ROUTER_ENGINE)) return; /* It has its own. */
    if (text_equal(row->queue, ROUTER_ENGINE)) take_domain(a, row->subject);
    p->leaf.interest(peer, a, row);
    router_peer_interest(p->ingress->router, peer, a, row->subject, row->queue, row->count);
}

/* The kinds of rows, by the start of their subject. No client can use a subject that starts with a
 * blank. A node sends all rows again when a link opens, and forgets a peer's when it closes. */
static const struct {
    const char *prefix;
    void (*take)(struct peers *p, node_id peer, struct account *a, const struct interest_row *row);
} row_kinds[] = {
    {ACCOUNT_CONNS_ROW, take_count}, {" link ", take_leaf}, {" sub ", take_leaf},
    {" leaf urls", take_leaf},       {"", take_interest},
};

static void on_row(void *ctx, node_id peer, const struct interest_row *row)
{
    struct peers *p = ctx;
    size_t kind = 0;
    if (row->account.bytes == 0 || row->account.bytes >= sizeof((struct account *)0)->name) return;
    while (!text_starts(row->subject, text_of(row_kinds[kind].prefix)))
        kind++;
    /* A peer may know accounts that a reload gives this node only later. */
    row_kinds[kind].take(p, peer, accounts_add(p->o->accounts, row->account), row);
}

static void on_forget(void *ctx, node_id peer)
{
    struct peers *p = ctx;
    p->leaf.forget(p->leaf.links, peer);
    router_peer_gone(p->ingress->router, peer);
    account_conns_forget(&p->counts, peer);
    if (p->engine != NULL) engine_peer_lost(p->engine, peer);
}

/* ---- life ---- */

void peers_open(struct peers *p, struct listener *l, node_id self)
{
    account_conns_init(&p->counts, l, self);
    if (p->cluster == NULL) return;
    peers_relay_open(p);
    const struct interest_options o = {.env = p->o->env,
                                       .cluster = p->cluster,
                                       .each = on_wants_all,
                                       .row = on_row,
                                       .forget = on_forget,
                                       .ctx = p};
    p->interest = interest_new(&o);
}

void peers_close(struct peers *p)
{
    if (p->cluster != NULL) peers_relay_close(p);
    interest_free(p->interest);
    p->interest = NULL;
    account_conns_close(&p->counts);
}
