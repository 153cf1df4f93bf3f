/* leaf_dial.c - the remotes: this node dials each one, and dials again whenever its link ends.
 *
 * A remote normally has one dialer, which tries the addresses in turn. If the extension wants all,
 * and as long as the hub is a Gannet, the remote has one dialer for each address. An address may
 * also lead to any of several nodes, as that of a load balancer does. So the hub says how many
 * nodes it has, and spare dialers try the configured addresses until each node has a link. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/leaf/leaf_codes.h"
#include "broker/leaf/leaf_impl.h"
#include "broker/leaf/leaf_progress.h"
#include "broker/leaf/leaf_pulse.h"
#include "cluster/net/sock_tls.h"
#include "store/base/codec/url.h"
#include "store/base/logger.h"

#define DISCOVERED_MAX 64              /* Addresses that a hub may add to a remote. */
#define ALL_RETRY_NS (250 * NS_PER_MS) /* At most, for a remote that wants all. */
#define TWIN_RETRY_NS (30 * NS_PER_S)  /* For an address that leads to a node with a link. */
#define TWIN_DOUBLINGS 5               /* Of ALL_RETRY_NS, while a node has no link. */
#define TWIN_QUICK_TRIES 8             /* Before the first doubling. */
#define NODES_MAX 16                   /* Nodes of a hub for which a remote adds dialers. */
#define FIRST_INFO_NS NS_PER_S

/* A connect cannot be cancelled, so it outlives a dialer that is removed. */
struct leaf_dial {
    struct leaf_dialer *dialer; /* NULL: removed. */
};

static const struct leaf_url *url_of(const struct leaf_dialer *d)
{
    return &d->remote->o->urls[d->address.url];
}

static bool same_address(const struct leaf_address *a, const struct leaf_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static bool has_address(const struct leaf_remote *r, const struct leaf_address *a)
{
    for (size_t i = 0; i < r->address_count; i++) {
        if (same_address(&r->addresses[i], a)) return true;
    }
    return false;
}

static bool lacks_a_node(const struct leaf_remote *r)
{
    uint64_t links = 0;
    LIST_FOREACH (const struct leaf_dialer, d, &r->dialers, in_remote)
        links += d->link != NULL && d->link->was_up && d->link->state != LEAF_DOWN;
    return links < r->nodes;
}

/* Returns the link that the remote of an ordinary dialer has beside that dialer's; NULL: none. */
static const struct leaf_link *other_link(const struct leaf_dialer *d)
{
    LIST_FOREACH (const struct leaf_dialer, other, &d->remote->dialers, in_remote) {
        if (other != d && other->link != NULL && other->link->state == LEAF_ACTIVE)
            return other->link;
    }
    return NULL;
}

/* ---- one dialer ---- */

static void dialer_free(struct leaf_dialer *d)
{
    struct leaf_link *link = d->link;
    if (d->dial != NULL) d->dial->dialer = NULL;
    if (d->lookup != NULL) d->remote->leaf->o->net->ops->lookup_cancel(d->lookup);
    if (link != NULL) {
        conn_end(link->conn, PROTO_NONE, CLOSE_SHUTDOWN);
        link->dialer = NULL;
        link->remote = NULL;
    }
    wheel_stop(&d->retry);
    list_remove(&d->in_remote);
    free(d);
}

static void dialer_wait(struct leaf_dialer *d)
{
    const struct leaf *l = d->remote->leaf;
    uint64_t ns = l->o->leaf.reconnect_ns;
    if (d->remote->all && ns > ALL_RETRY_NS) ns = ALL_RETRY_NS;
    if (d->delay_ns != 0) ns = d->delay_ns;
    d->delay_ns = 0;
    wheel_start_in(l->parts.listener->wheel, &d->retry, ns + env_random(l->env) % (ns / 4 + 1));
}

/* A certificate rarely lists the addresses that a hub advertises, so an address that is no name is
 * checked against the host of the configured URL. */
static const char *tls_host(const struct leaf_dialer *d)
{
    const char *host = d->address.host;
    bool numeric = strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0';
    return numeric ? url_of(d)->host : host;
}

bool leaf_dial_tls(struct leaf_link *link)
{
    struct conn *c = link->conn;
    struct leaf *l = link->leaf;
    struct tls_conf *conf = link->remote->o->tls;
    const struct tls_conf_pair none = {0};
    const struct tls_conf_options plain = {.pairs = &none, .pair_count = 1, .client_only = true};
    char error[256];
    if (conf == NULL && l->default_tls == NULL &&
        tls_conf_new(l->env, "leafnode remote", &plain, &l->default_tls, error, sizeof error) !=
            0) {
        leaf_link_end(link, CLOSE_LINK_REFUSED, error);
        return false;
    }
    if (conf == NULL) conf = l->default_tls;
    const struct sock_tls_options o = {.conf = conf, .host = tls_host(link->dialer)};
    c->tls = conf;
    conn_take(c, sock_tls_new(c->sock, &o));
    return true;
}

static void dialer_greet(struct leaf_dialer *d, struct sock *s)
{
    struct leaf_remote *r = d->remote;
    const struct leaf_url *url = url_of(d);
    struct leaf_link *link = d->link = leaf_link_new(r->leaf, s);
    struct conn *c = link->conn;
    link->dialer = d;
    link->remote = r;
    link->dialled = c->dialled = true;
    link->to_hub = !r->o->hub;
    link->isolated |= r->o->isolate;
    if (r->o->deny != NULL) link->deny = permissions_copy(r->o->deny);
    c->account = r->account;
    c->limits.auth_pending = true; /* The connection's timer then limits the handshake. */
    uint64_t timeout_ns = r->o->first_info_timeout_ns;
    if (timeout_ns == 0) timeout_ns = FIRST_INFO_NS;
    if (r->o->tls != NULL) timeout_ns += tls_conf_options(r->o->tls)->timeout_ns;
    conn_timer_start(c, timeout_ns + r->leaf->o->leaf.auth_timeout_ns);
    bool tls_first = url->websocket
                         ? url->tls || r->o->tls != NULL
                         : r->o->tls != NULL && tls_conf_options(r->o->tls)->handshake_first;
    if (tls_first && !leaf_dial_tls(link)) return;
    if (url->websocket) leaf_upgrade_start(link, url, d->address.host);
}

static void on_connected(void *ctx, int rc, bool refused, struct sock *s)
{
    struct leaf_dial *dial = ctx;
    struct leaf_dialer *d = dial->dialer;
    free(dial);
    if (d != NULL) d->dial = NULL;
    if (d == NULL || !d->remote->leaf->dialling) {
        if (rc == 0) s->ops->close(s);
        return;
    }
    if (rc == 0) {
        dialer_greet(d, s);
        return;
    }
    const char *why = refused ? "connection refused" : "no such host, or no answer";
    leaf_progress_failed(d, why);
    /* Behind a load balancer, the addresses that the nodes advertise may never work. */
    bool needless = d->remote->all && d->remote->nodes != 0 && !lacks_a_node(d->remote);
    if ((d->failures & (d->failures + 1)) == 0 && !needless && !d->spare) {
        LOG_CODE(WRN, LOG_LEAF_LINK,
                 "Cannot connect as leafnode to %s:%d (attempt %llu): %s; trying again",
                 d->address.host, d->address.port, (unsigned long long)d->failures + 1, why);
    }
    d->failures++;
    d->remote->leaf->stats.failed++;
    dialer_wait(d);
}

static void dialer_connect(struct leaf_dialer *d, const char *host)
{
    const struct broker_options *o = d->remote->leaf->o;
    uint64_t timeout_ns = d->remote->o->dial_timeout_ns;
    if (timeout_ns == 0) timeout_ns = o->leaf.dial_timeout_ns;
    d->dial = check_alloc(sizeof *d->dial);
    d->dial->dialer = d;
    o->net->ops->dial(o->net, host, d->address.port, timeout_ns, on_connected, d->dial);
}

/* A dial would always take the first address of a name that has several. */
static void on_looked_up(void *ctx, const struct net_addresses *found)
{
    struct leaf_dialer *d = ctx;
    const struct leaf *l = d->remote->leaf;
    d->lookup = NULL;
    if (!l->dialling) return;
    dialer_connect(d, found->count < 2 ? d->address.host
                                       : found->texts[env_random(l->env) % found->count]);
}

static void dialer_due(struct wheel_entry *e)
{
    struct leaf_dialer *d = CONTAINER_OF(e, struct leaf_dialer, retry);
    struct leaf_remote *r = d->remote;
    struct leaf *l = r->leaf;
    const struct listener *listener = l->parts.listener;
    if (!l->dialling || listener->lame_duck) return;
    if (!r->all && other_link(d) != NULL && !leaf_pulse_is_missing(other_link(d))) {
        dialer_free(d);
        return;
    }
    if (d->spare && !lacks_a_node(r)) return; /* wake_dialers starts it again. */
    if (r->all && !has_address(r, &d->address)) {
        dialer_free(d);
        return;
    }
    if (listener->refuse) { /* A node that cannot serve its clients cannot serve a hub's. */
        dialer_wait(d);
        return;
    }
    if (!r->all) d->address = r->addresses[r->next_address++ % r->address_count];
    if (d->spare) d->address = r->addresses[r->next_address++ % r->o->url_count];
    const struct net_ops *net = l->o->net->ops;
    if (d->spare && net->lookup != NULL)
        d->lookup = net->lookup(l->o->net, d->address.host, on_looked_up, d);
    if (d->lookup == NULL) dialer_connect(d, d->address.host);
}

static struct leaf_dialer *dialer_add(struct leaf_remote *r, const struct leaf_address *address)
{
    struct leaf_dialer *d = check_alloc(sizeof *d);
    d->remote = r;
    d->address = *address;
    d->retry.cb = dialer_due;
    list_push_back(&r->dialers, &d->in_remote);
    wheel_start_in(r->leaf->parts.listener->wheel, &d->retry, 0);
    return d;
}

void leaf_dial_spare(struct leaf_remote *r)
{
    bool alone = r->dialers.head.next == r->dialers.head.prev;
    if (alone && !r->all) (void)dialer_add(r, &r->addresses[0]);
}

/* Lets the dialers that rest, because every node had a link, look for the one that lacks it now. */
static void wake_dialers(struct leaf_remote *r)
{
    LIST_FOREACH (struct leaf_dialer, d, &r->dialers, in_remote) {
        if (d->link != NULL || d->dial != NULL || d->lookup != NULL) continue;
        if (d->twins == 0 && wheel_pending(&d->retry)) continue;
        d->twins = 0;
        dialer_wait(d);
    }
}

static uint64_t twin_delay_ns(struct leaf_dialer *d)
{
    uint64_t doublings = ++d->twins > TWIN_QUICK_TRIES ? d->twins - TWIN_QUICK_TRIES : 0;
    if (!lacks_a_node(d->remote)) return TWIN_RETRY_NS;
    return ALL_RETRY_NS << (doublings < TWIN_DOUBLINGS ? doublings : TWIN_DOUBLINGS);
}

void leaf_dial_ended(struct leaf_link *link, bool was_up)
{
    struct leaf_dialer *d = link->dialer;
    link->dialer = NULL;
    link->remote = NULL;
    d->link = NULL;
    d->failures = was_up ? 0 : d->failures + 1;
    if (was_up) d->twins = 0;
    dialer_wait(d);
    if (was_up && d->remote->all) wake_dialers(d->remote);
}

/* ---- a remote's addresses ---- */

static void dial_all(struct leaf_remote *r)
{
    for (size_t i = 0; i < r->address_count; i++) {
        bool dialled = false;
        LIST_FOREACH (const struct leaf_dialer, d, &r->dialers, in_remote) {
            dialled |= !d->spare && same_address(&d->address, &r->addresses[i]);
        }
        if (!dialled) (void)dialer_add(r, &r->addresses[i]);
    }
    uint64_t dialers = r->o->url_count;
    LIST_FOREACH (const struct leaf_dialer, d, &r->dialers, in_remote)
        dialers += d->spare;
    for (; dialers < r->nodes; dialers++)
        dialer_add(r, &r->addresses[0])->spare = true;
}

static bool address_parse(struct text text, struct leaf_address *out)
{
    const struct url u = url_split(text);
    struct text host = u.host;
    uint64_t port;
    if (!text_to_u64(u.port, &port) || port == 0 || port > UINT16_MAX) return false;
    if (host.bytes >= sizeof out->host || !subject_valid_word(host)) return false;
    (void)snprintf(out->host, sizeof out->host, "%.*s", (int)host.bytes, host.at);
    out->port = (int)port;
    return true;
}

static void discover(struct leaf_dialer *d, const struct text *urls, size_t count)
{
    struct leaf_remote *r = d->remote;
    if (r->o->ignore_discovered) return;
    r->address_count = r->o->url_count;
    for (size_t i = 0; i < count && i < DISCOVERED_MAX; i++) {
        struct leaf_address a = {.url = d->address.url};
        if (address_parse(urls[i], &a) && !has_address(r, &a)) r->addresses[r->address_count++] = a;
    }
}

static bool wants_all(const struct leaf_remote *r)
{
    const struct leaf_extension *x = &r->leaf->extension;
    return x->wants_all != NULL && x->wants_all(x->ctx, r->account);
}

void leaf_dial_informed(struct leaf_link *link, const struct text *urls, size_t count)
{
    struct leaf_remote *r = link->remote;
    const struct leaf_link *silent = r->all || link->was_up ? NULL : other_link(link->dialer);
    if (silent != NULL && (!leaf_pulse_is_missing(silent) || strcmp(silent->id, link->id) == 0)) {
        conn_end(link->conn, PROTO_NONE, CLOSE_SHUTDOWN);
        return;
    }
    if (silent != NULL)
        LOG(INF, "Hub node \"%.100s\" is silent; moving to \"%.100s\"", silent->name, link->name);
    if (count != 0) discover(link->dialer, urls, count);
    r->all = link->hello != NULL && wants_all(r);
    if (!r->all) link->dialer->spare = false;
    LIST_FOREACH_SAFE (struct leaf_dialer, d, &r->dialers, in_remote) {
        if (d == link->dialer) continue;
        if (!r->all) {
            dialer_free(d);
        } else if (!link->was_up && d->link != NULL && d->link->state != LEAF_DOWN &&
                   strcmp(d->link->id, link->id) == 0) {
            link->dialer->delay_ns = twin_delay_ns(link->dialer);
            conn_end(link->conn, PROTO_NONE, CLOSE_SHUTDOWN);
        }
    }
    if (!r->all) return;
    uint64_t before = r->nodes;
    if (link->nodes != 0) r->nodes = link->nodes < NODES_MAX ? link->nodes : NODES_MAX;
    dial_all(r);
    if (r->nodes > before) wake_dialers(r);
}

/* ---- remotes ---- */

static uint64_t options_digest(const struct leaf_remote_options *o)
{
    const bool flags[] = {o->tls != NULL, o->hub, o->ignore_discovered, o->isolate,
                          o->request_isolation};
    uint64_t digest = map_hash(0, (struct text){.at = (const char *)flags, .bytes = sizeof flags});
    const char *const texts[] = {o->account, o->creds_file, o->token_file, o->nkey_seed};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        digest = map_hash(digest + 1, text_of(texts[i]));
    for (const struct leaf_url *u = o->urls; u < o->urls + o->url_count; u++) {
        const char *const parts[] = {u->host, u->user, u->password, u->path};
        for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
            digest = map_hash(digest + (uint64_t)(u->port * 4 + u->tls * 2 + u->websocket),
                              text_of(parts[i]));
    }
    for (size_t list = 0; list < PERMISSIONS_LISTS && o->deny != NULL; list++) {
        for (size_t i = 0; i < o->deny->lists[list].count; i++)
            digest = map_hash(digest + list, o->deny->lists[list].entries[i].subject);
    }
    return digest;
}

static struct leaf_remote *remote_new(struct leaf *l, const struct leaf_remote_options *o)
{
    struct leaf_remote *r = check_alloc(sizeof *r);
    r->leaf = l;
    r->o = o;
    r->account = accounts_add(l->o->accounts, text_of(o->account == NULL ? "$G" : o->account));
    r->digest = options_digest(o);
    r->addresses = check_alloc((o->url_count + DISCOVERED_MAX) * sizeof *r->addresses);
    for (; r->address_count < o->url_count; r->address_count++) {
        struct leaf_address *a = &r->addresses[r->address_count];
        a->url = r->address_count;
        a->port = o->urls[a->url].port;
        (void)snprintf(a->host, sizeof a->host, "%s", o->urls[a->url].host);
    }
    if (!o->no_randomize) r->next_address = env_random(l->env) % o->url_count;
    list_init(&r->dialers);
    r->all = wants_all(r);
    (void)dialer_add(r, &r->addresses[0]);
    if (r->all) dial_all(r);
    return r;
}

void leaf_dial_free(struct list *remotes)
{
    LIST_DRAIN (struct leaf_remote, r, remotes, in_leaf) {
        LIST_DRAIN (struct leaf_dialer, d, &r->dialers, in_remote)
            dialer_free(d);
        free(r->addresses);
        free(r);
    }
}

static struct leaf_remote *remote_take(struct list *remotes, uint64_t digest)
{
    LIST_FOREACH (struct leaf_remote, r, remotes, in_leaf) {
        if (r->digest != digest) continue;
        list_remove(&r->in_leaf);
        return r;
    }
    return NULL;
}

void leaf_dial_apply(struct leaf *l)
{
    struct list before;
    list_init(&before);
    list_splice(&before, &l->remotes);
    LIST_FOREACH (struct leaf_account, account, &l->accounts, in_leaf)
        account->has_remote = false;
    for (size_t i = 0; i < l->o->leaf.remote_count; i++) {
        const struct leaf_remote_options *o = &l->o->leaf.remotes[i];
        CHECK(o->url_count != 0);
        struct leaf_remote *r = remote_take(&before, options_digest(o));
        if (r == NULL) r = remote_new(l, o);
        r->o = o;
        list_push_back(&l->remotes, &r->in_leaf);
        leaf_account_of(l, r->account)->has_remote = true;
    }
    leaf_dial_free(&before);
}
