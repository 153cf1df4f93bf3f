#include "broker/client/shares.h"

#include <stdlib.h>
#include <string.h>

#include "broker/client/conn.h"
#include "broker/core/unacked/unacked.h"

/* What a connection, and all of an account, may add to a long queue before it is held. */
#define CROWD_BYTES KIB(16)
#define CROWD_ACCOUNT_BYTES KIB(64)
#define RELEASE_BYTES KIB(512) /* About what one release lets in, by the last messages' sizes. */
#define BURST_NS (100 * NS_PER_MS) /* A rate limit saves up its allowance for this long. */
#define LINK_QUEUE_PARTS 32        /* A slowed link queues about max_pending divided by this. */
#define LINK_POLL_NS (5 * NS_PER_MS)
#define LINK_STOP_NS (20 * NS_PER_S) /* A front has stopped by then. */

/* One rate limit. */
struct bucket {
    int64_t rate;     /* A second; the limit that `paid_ns` belongs to. */
    uint64_t paid_ns; /* When the rate will have paid for all that was sent. */
    uint64_t rest;    /* The remainder of that division. */
};

enum { HELD_QUIET, HELD_BUSY, HELD_KINDS };

/* Of an account. A user's has only the buckets and the name. */
struct share {
    struct bucket msgs, bytes;
    struct list_node waiting;
    struct list held[HELD_KINDS]; /* conn_share.in_held */
    uint64_t logged;              /* Bytes. An idle account's count follows the highest. */
    uint64_t crowd_round, crowd_bytes;
    char name[];
};

static struct text share_name(const void *value)
{
    return text_of(((const struct share *)value)->name);
}

static struct share *share_of_account(const struct conn *c)
{
    struct map *all = &c->listener->shares.accounts;
    struct share *s = map_get_u64(all, (uintptr_t)c->account);
    if (s != NULL) return s;
    s = check_alloc(sizeof *s);
    list_init(&s->held[HELD_QUIET]);
    list_init(&s->held[HELD_BUSY]);
    map_put_u64(all, (uintptr_t)c->account, s);
    return s;
}

static struct share *share_of_user(const struct conn *c, const struct broker_user *user)
{
    struct text name = text_of(user->nkey != NULL ? user->nkey : user->name);
    struct share *s = map_get(&c->listener->shares.users, name);
    if (s != NULL) return s;
    s = check_alloc(sizeof *s + name.bytes + 1);
    memcpy(s->name, name.at, name.bytes);
    map_put(&c->listener->shares.users, s);
    return s;
}

/* ---- the log ---- */

static bool is_behind(const struct shares *all, const struct share *s)
{
    return s->logged + CROWD_BYTES < all->most;
}

void shares_hold(struct conn *c)
{
    struct listener *l = c->listener;
    struct share *s = share_of_account(c);
    c->paused |= CONN_PAUSE_HELD;
    if (list_linked(&c->share.in_held)) return;
    c->account->log_holds++;
    list_push_back(&s->held[c->share.crowd_bytes > CROWD_BYTES ? HELD_BUSY : HELD_QUIET],
                   &c->share.in_held);
    if (!list_linked(&s->waiting)) list_push_back(&l->shares.waiting, &s->waiting);
    if (!wheel_pending(&l->shares.timer)) wheel_start_in(l->wheel, &l->shares.timer, NS_PER_MS);
}

bool shares_holds_account(const struct conn *c)
{
    const struct share *s = map_get_u64(&c->listener->shares.accounts, (uintptr_t)c->account);
    return s != NULL && !(list_empty(&s->held[HELD_QUIET]) && list_empty(&s->held[HELD_BUSY]));
}

void shares_logged(struct conn *c, size_t bytes, uint64_t window, bool crowded)
{
    struct shares *all = &c->listener->shares;
    struct share *s = share_of_account(c);
    uint64_t credit = window + RELEASE_BYTES; /* More than another account gets in one round. */
    if (s->logged + credit < all->most) s->logged = all->most - credit;
    s->logged += bytes;
    if (s->logged > all->most) all->most = s->logged;
    all->crowded = crowded;
    c->share.logged_bytes = bytes;
    if (!crowded) return;
    c->share.crowd_bytes = bytes + (c->share.crowd_round == all->round ? c->share.crowd_bytes : 0);
    s->crowd_bytes = bytes + (s->crowd_round == all->round ? s->crowd_bytes : 0);
    c->share.crowd_round = s->crowd_round = all->round;
    bool busy = c->share.crowd_bytes > CROWD_BYTES || s->crowd_bytes > CROWD_ACCOUNT_BYTES;
    if (busy && !is_behind(all, s) && c->state < CONN_ENDING) shares_hold(c);
}

/* Returns the account with held connections that has logged the least, or NULL. */
static struct share *least_waiting(struct shares *all)
{
    struct share *least = NULL;
    LIST_FOREACH_SAFE (struct share, s, &all->waiting, waiting) {
        if (list_empty(&s->held[HELD_QUIET]) && list_empty(&s->held[HELD_BUSY])) {
            list_remove(&s->waiting);
        } else if (least == NULL || s->logged < least->logged) {
            least = s;
        }
    }
    return least;
}

/* While the queue is long, an account resumes only if it has fallen behind. A few quiet connections
 * resume all the same, so that they needn't wait for the busy ones of their account. */
static void resume_some(struct wheel_entry *timer)
{
    struct listener *l = CONTAINER_OF(timer, struct listener, shares.timer);
    struct shares *all = &l->shares;
    struct share *s;
    for (uint64_t bytes = 0; !l->hold && (s = least_waiting(all)) != NULL;) {
        bool quiet = !list_empty(&s->held[HELD_QUIET]);
        uint64_t most = quiet ? CROWD_BYTES : 0;
        if (bytes >= (!all->crowded || is_behind(all, s) ? RELEASE_BYTES : most)) {
            wheel_start_in(l->wheel, &all->timer, NS_PER_MS);
            return;
        }
        struct list *held = &s->held[quiet ? HELD_QUIET : HELD_BUSY];
        struct conn *c = CONTAINER_OF(list_pop_front(held), struct conn, share.in_held);
        bytes += c->share.logged_bytes + 1;
        conn_resume(c, CONN_PAUSE_HELD);
    }
}

void shares_release(struct listener *l)
{
    l->shares.round++;
    l->shares.crowded = false;
    resume_some(&l->shares.timer);
}

/* ---- rate limits ---- */

/* Takes an amount, and moves *until_ns to the time at which the sender may go on. */
static void
bucket_take(struct bucket *b, int64_t rate, uint64_t amount, uint64_t now_ns, uint64_t *until_ns)
{
    if (rate != b->rate || b->paid_ns < now_ns) *b = (struct bucket){rate, now_ns, 0};
    if (rate <= 0) return;
    uint64_t owed = amount * NS_PER_S + b->rest;
    b->paid_ns += owed / (uint64_t)rate;
    b->rest = owed % (uint64_t)rate;
    if (b->paid_ns > *until_ns + BURST_NS) *until_ns = b->paid_ns - BURST_NS;
}

static bool is_limited(struct rate_limit rate)
{
    return rate.msgs > 0 || rate.bytes > 0;
}

bool shares_is_limited(const struct conn *c)
{
    const struct broker_user *user = c->identity.user;
    return is_limited(c->account->rate) || (user != NULL && is_limited(user->rate));
}

void shares_limit(struct conn *c, size_t bytes)
{
    const struct broker_user *user = c->identity.user;
    const struct rate_limit rates[] = {c->account->rate,
                                       user == NULL ? (struct rate_limit){0} : user->rate};
    if ((!is_limited(rates[0]) && !is_limited(rates[1])) || c->state >= CONN_ENDING) return;
    if (c->dialled) return; /* A hub would drop the link rather than wait for it. */
    uint64_t now_ns = env_mono(c->listener->o.env).ns;
    if (c->share.lifted || now_ns < c->sender->conn->share.free_until.ns) return;
    uint64_t until_ns = now_ns;
    for (size_t i = 0; i < ARRAY_COUNT(rates); i++) {
        if (!is_limited(rates[i])) continue;
        struct share *s = i == 0 ? share_of_account(c) : share_of_user(c, user);
        bucket_take(&s->msgs, rates[i].msgs, 1, now_ns, &until_ns);
        bucket_take(&s->bytes, rates[i].bytes, bytes, now_ns, &until_ns);
    }
    if (until_ns == now_ns) return;
    c->account->rate_pauses++;
    struct sender *link = c->sender->login;
    if (c->sender->slowed_until.ns < until_ns) c->sender->slowed_until.ns = until_ns;
    if (link != c->sender && link->channel_slowed_until.ns < until_ns)
        link->channel_slowed_until.ns = until_ns;
    unacked_foreign_slowed(router_unacked(c->listener->o.router));
    c->paused |= CONN_PAUSE_RATE;
    wheel_start(c->listener->wheel, &c->share.rate, (struct mono){until_ns});
}

bool shares_lift(struct conn *c)
{
    if (c->state != CONN_OPEN || c->account == NULL || !shares_is_limited(c)) return false;
    c->share.lifted = true;
    if ((c->paused & CONN_PAUSE_RATE) == 0) return false;
    c->last = env_mono(c->listener->o.env); /* It is not quiet. */
    wheel_start_in(c->listener->wheel, &c->share.rate, NS_PER_MS);
    return true;
}

static void end_pause_soon(struct conn *c)
{
    if ((c->paused & CONN_PAUSE_RATE) != 0)
        wheel_start_in(c->listener->wheel, &c->share.rate, NS_PER_MS);
}

void shares_lift_link(struct conn *link)
{
    struct conn *channel;
    link->share.free_until.ns = env_mono(link->listener->o.env).ns + LINK_STOP_NS;
    end_pause_soon(link);
    for (size_t at = 0; (channel = map_next(&link->listener->channels, &at)) != NULL;) {
        if (channel->sender->conn == link) end_pause_soon(channel);
    }
}

bool shares_is_draining(const struct listener *l)
{
    LIST_FOREACH (const struct conn, c, &l->conns, in_listener) {
        if (c->share.lifted && c->paused != 0) return true;
    }
    return false;
}

bool shares_is_slowed(const struct conn *link)
{
    return link->share.slowed.ns != 0 && link->dialled && link->state < CONN_ENDING &&
           env_mono(link->listener->o.env).ns < link->share.slowed.ns;
}

bool shares_is_congested(const struct conn *link)
{
    size_t most = link->listener->o.broker->max_pending / LINK_QUEUE_PARTS;
    return (link->share.behind || link->out.bytes > most) && shares_is_slowed(link);
}

void shares_wait_for(struct conn *c, const struct conn *link)
{
    if (!shares_is_congested(link) || c->state >= CONN_ENDING) return;
    c->share.slowed_link = link->cid;
    c->paused |= CONN_PAUSE_RATE;
    if (!wheel_pending(&c->share.rate))
        wheel_start_in(c->listener->wheel, &c->share.rate, LINK_POLL_NS);
}

void shares_limit_due(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, share.rate);
    const struct conn *link =
        c->share.slowed_link == 0 ? NULL : map_get_u64(&c->listener->by_cid, c->share.slowed_link);
    c->share.slowed_link = 0;
    if (link != NULL) shares_wait_for(c, link);
    if (c->share.slowed_link == 0) conn_resume(c, CONN_PAUSE_RATE);
}

/* ---- life ---- */

void shares_init(struct listener *l)
{
    map_init(&l->shares.users, 0, share_name);
    list_init(&l->shares.waiting);
    l->shares.timer.cb = resume_some;
}

static void free_all(struct map *shares)
{
    struct share *s;
    for (size_t at = 0; (s = map_next(shares, &at)) != NULL;) {
        free(s);
    }
    map_free(shares);
}

void shares_free(struct listener *l)
{
    wheel_stop(&l->shares.timer);
    free_all(&l->shares.accounts);
    free_all(&l->shares.users);
}
