/* account_conns.c - see account_conns.h. */
#include "broker/client/account_conns.h"

/* A client that moves between two nodes may be counted twice for a moment by a third. */
#define TRIM_DELAY_NS (500 * NS_PER_MS)

/* Returns the connections of peers whose id is below `below`; of all peers if it is 0. */
static uint64_t peers_conns(const struct account *a, node_id below)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < a->peer_count; i++) {
        if (below == 0 || a->peers[i].id < below) sum += a->peers[i].conns;
    }
    return sum;
}

static bool is_over_limit(const struct account *a)
{
    return a->max_conns >= 0 && account_conns_total(a) > (uint64_t)a->max_conns;
}

static void trim_due(struct wheel_entry *e)
{
    struct account_conns *c = CONTAINER_OF(e, struct account_conns, trim);
    struct accounts *all = c->listener->o.broker->accounts;
    for (struct account *a = NULL; (a = accounts_next(all, a)) != NULL;) {
        if (!is_over_limit(a)) continue;
        uint64_t limit = (uint64_t)a->max_conns;
        uint64_t taken = peers_conns(a, c->self);
        listener_trim(c->listener, a, taken < limit ? limit - taken : 0);
    }
}

void account_conns_init(struct account_conns *c, struct listener *l, node_id self)
{
    *c = (struct account_conns){.listener = l, .self = self, .trim.cb = trim_due};
}

void account_conns_close(struct account_conns *c)
{
    wheel_stop(&c->trim);
}

uint64_t account_conns_total(const struct account *a)
{
    return a->conns + peers_conns(a, 0);
}

void account_conns_report(struct interest *i, const struct account *a)
{
    if (i == NULL || a->max_conns < 0) return;
    const struct interest_row row = {.account = text_of(a->name),
                                     .subject = TEXT(ACCOUNT_CONNS_ROW),
                                     .count = (uint32_t)a->conns};
    interest_tell(i, &row);
}

static struct account_peer *peer_find(const struct account *a, node_id peer)
{
    for (size_t i = 0; i < a->peer_count; i++) {
        if (a->peers[i].id == peer) return &a->peers[i];
    }
    return NULL;
}

void account_conns_take(struct account_conns *c, node_id peer, struct account *a, uint32_t count)
{
    struct account_peer *p = peer_find(a, peer);
    if (p == NULL) {
        a->peers = check_realloc(a->peers, (a->peer_count + 1) * sizeof *a->peers);
        p = &a->peers[a->peer_count++];
    }
    *p = (struct account_peer){.id = peer, .conns = count};
    if (is_over_limit(a) && !wheel_pending(&c->trim)) {
        wheel_start_in(c->listener->wheel, &c->trim, TRIM_DELAY_NS);
    }
}

void account_conns_forget(struct account_conns *c, node_id peer)
{
    struct accounts *all = c->listener->o.broker->accounts;
    for (struct account *a = NULL; (a = accounts_next(all, a)) != NULL;) {
        struct account_peer *p = peer_find(a, peer);
        if (p != NULL) *p = a->peers[--a->peer_count];
    }
}
