/* leaf_node.c - the listener for leaf links, each account's share of the state, reload and stop. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/js_domain.h"
#include "broker/leaf/leaf_impl.h"
#include "cluster/net/tls_conf.h"
#include "store/base/err.h"
#include "store/base/logger.h"

const char *leaf_cluster_name(const struct leaf *l)
{
    return l->o->cluster_name != NULL ? l->o->cluster_name : l->o->server_name;
}

struct leaf *leaf_links_new(const struct leaf_parts *parts)
{
    struct leaf *l = check_alloc(sizeof *l);
    l->parts = *parts;
    l->env = parts->listener->o.env;
    l->o = parts->listener->o.broker;
    list_init(&l->links);
    list_init(&l->accounts);
    list_init(&l->remotes);
    list_init(&l->peers);
    scheduler_task_init(l->env, &l->announcing, leaf_announce_step);
    scheduler_task_init(l->env, &l->ending, leaf_link_end_step);
    scheduler_task_init(l->env, &l->shedding, leaf_path_shed_step);
    return l;
}

void leaf_extend(struct leaf *l, const struct leaf_extension *extension)
{
    l->extension = *extension;
}

/* ---- accounts ---- */

struct leaf_account *leaf_account_of(struct leaf *l, struct account *a)
{
    if (a->leaf != NULL) return CONTAINER_OF(a->leaf, struct leaf_account, hooks);
    struct leaf_account *la = check_alloc(sizeof *la);
    la->hooks = (struct router_leaf){
        .publish = leaf_route_publish, .ask = leaf_route_ask, .subscribed = leaf_announce_sub};
    la->leaf = l;
    la->account = a;
    list_init(&la->paths);
    list_init(&la->links);
    map_init(&la->by_id, env_random(l->env), NULL);
    subject_trie_init(&la->trie, env_random(l->env));
    la->cache.seed = env_random(l->env);
    la->matches = matches_new();
    la->local = router_attach_leaf(l->parts.listener->o.router, a, &la->hooks);
    list_push_back(&l->accounts, &la->in_leaf);
    leaf_rules_names(la);
    leaf_announce_open(la);
    return la;
}

static void account_free(struct leaf_account *la)
{
    la->account->leaf = NULL;
    la->account->js_behind_leaf = false;
    leaf_paths_free(la);
    leaf_announce_close(la);
    map_free(&la->by_id);
    subject_cache_free(&la->cache);
    subject_trie_free(&la->trie);
    matches_free(la->matches);
    free(la);
}

/* A front keeps its clients' requests before its first link has named the hub's domain. */
static void expect_domain(struct leaf *l, struct account *a)
{
    if (l->o->jetstream || a->js_remote_domain[0] != '\0') return;
    if (list_empty(&leaf_account_of(l, a)->links))
        (void)snprintf(a->js_remote_domain, sizeof a->js_remote_domain, JS_DOMAIN_UNKNOWN);
}

void leaf_accounts_changed(struct leaf *l)
{
    const struct leaf_options *o = &l->o->leaf;
    LIST_FOREACH (struct leaf_account, la, &l->accounts, in_leaf) {
        la->default_domain = NULL;
        la->account->js_behind_leaf = false;
        leaf_announce_mappings(la);
        leaf_link_trim(la);
    }
    for (size_t i = 0; i < o->default_domain_count; i++) {
        struct account *a = accounts_get(l->o->accounts, text_of(o->default_domains[i].account));
        if (a == NULL || a->jetstream) continue;
        leaf_account_of(l, a)->default_domain = o->default_domains[i].domain;
        a->js_behind_leaf = true;
        if (o->default_domains[i].domain[0] == '\0') continue;
        (void)snprintf(a->js_remote_domain, sizeof a->js_remote_domain, "%s",
                       o->default_domains[i].domain);
    }
    for (size_t i = 0; i < o->remote_count; i++) {
        const char *name = o->remotes[i].account != NULL ? o->remotes[i].account : "$G";
        struct account *a = accounts_get(l->o->accounts, text_of(name));
        if (a != NULL) expect_domain(l, a);
    }
}

/* ---- the listener ---- */

void leaf_accept(struct leaf *l, struct sock *s, bool websocket)
{
    struct conn *c = leaf_link_new(l, s)->conn;
    if (c->nonce[0] == '\0') auth_nonce(c->listener->auth, c->nonce);
    if (!websocket && l->o->leaf.proxy_protocol) conn_expect_proxy(c);
    conn_start(c, websocket);
    if (c->listener->refuse) conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
}

static void on_accepted(void *ctx, struct sock *s)
{
    leaf_accept(ctx, s, false);
}

int leaf_open(struct leaf *l)
{
    const struct leaf_options *o = &l->o->leaf;
    if (o->host != NULL) {
        int port = o->port;
        int rc = l->o->net->ops->listen(l->o->net, o->host, &port, on_accepted, l, &l->sock);
        if (rc != 0) {
            LOG_CODE(ERR, LOG_LISTEN,
                     "Cannot listen on leafnode port %d: %s; free the port or choose another",
                     o->port, err_text(rc));
            return rc;
        }
        l->port = port;
        LOG(INF, "Listening for leafnode connections on %s:%d", o->host, port);
    }
    l->dialling = true;
    leaf_reload(l);
    return 0;
}

int leaf_port(const struct leaf *l)
{
    return l->port;
}

void leaf_reload(struct leaf *l)
{
    leaf_accounts_changed(l);
    leaf_peers_tell_urls(l);
    if (l->dialling) leaf_dial_apply(l);
}

void leaf_shut(struct leaf *l)
{
    if (l->sock == NULL) return;
    l->o->net->ops->unlisten(l->sock);
    l->sock = NULL;
    leaf_peers_tell_urls(l);
}

void leaf_stop(struct leaf *l)
{
    leaf_shut(l);
    l->dialling = false;
}

void leaf_links_free(struct leaf *l)
{
    CHECK(list_empty(&l->links));
    leaf_dial_free(&l->remotes);
    wheel_stop(&l->pulse);
    scheduler_task_close(&l->announcing);
    scheduler_task_close(&l->ending);
    scheduler_task_close(&l->shedding);
    LIST_DRAIN (struct leaf_account, la, &l->accounts, in_leaf)
        account_free(la);
    leaf_peers_forget_urls(l, 0);
    for (size_t i = 0; i < l->target_max; i++)
        writer_free(&l->targets[i].groups);
    free(l->targets);
    free(l->ws_buffer);
    tls_conf_free(l->default_tls);
    free(l);
}

/* ---- for monitoring ---- */

const struct leaf_stats *leaf_stats(const struct leaf *l)
{
    return &l->stats;
}

uint64_t leaf_account_links(const struct account *a)
{
    return a->leaf == NULL ? 0 : CONTAINER_OF(a->leaf, struct leaf_account, hooks)->link_count;
}

struct leaf_traffic leaf_account_traffic(const struct account *a)
{
    if (a->leaf == NULL) return (struct leaf_traffic){0};
    return CONTAINER_OF(a->leaf, struct leaf_account, hooks)->traffic;
}

const struct list *leaf_links(const struct leaf *l)
{
    return &l->links;
}
