/* conf_cluster.c - see conf_cluster.h. */
#include "cmd/conf/conf_cluster.h"

#include <stdio.h>
#include <string.h>

#include "broker/account/permissions.h"

static bool has_space(const char *text)
{
    return text != NULL && strpbrk(text, " \t\r\n") != NULL;
}

static void check_names(struct conf *c)
{
    const struct conf_cluster *k = &c->cluster;
    if (has_space(c->node.broker.server_name))
        conf_value_error(c, NULL, "server name cannot contain spaces");
    if (has_space(k->name)) conf_value_error(c, NULL, "cluster name cannot contain spaces");
    if (k->listen.port == 0 || !c->jetstream.enabled) return;
    if (c->node.broker.server_name == NULL)
        conf_value_error(c, NULL, "jetstream cluster requires `server_name` to be set");
    if (k->name == NULL)
        conf_value_error(c, NULL, "jetstream cluster requires `cluster.name` to be set");
}

static void check_port(struct conf *c)
{
    const struct conf_cluster *k = &c->cluster;
    if (k->listen.port != 0) return;
    if (k->route_count != 0) {
        conf_value_error(c, NULL, "solicited routes require cluster capabilities, e.g. --cluster");
    } else if (k->authorization.given || k->tls.given || k->permissions != NULL) {
        conf_value_warn(c, NULL, "cluster has no effect: it has no port to listen on");
    }
}

/* Each node with such routes would find only itself, and store data as a cluster of its own. */
static void check_hosts(struct conf *c)
{
    const struct conf_cluster *k = &c->cluster;
    if (!c->jetstream.enabled || k->route_count == 0 || k->hostless_count != k->route_count) return;
    for (size_t i = 0; i < k->route_count; i++) {
        if (k->routes[i].port != k->listen.port) return;
    }
    conf_value_error(
        c, NULL, "no URL in cluster.routes has a host, so all lead to this node; name the others");
}

static void check_remote(struct conf *c)
{
    const struct conf_cluster *k = &c->cluster;
    if (!c->node.cluster.remote) return;
    if (!c->jetstream.enabled) conf_value_error(c, NULL, "cluster.remote needs JetStream");
    if (k->route_count == 0)
        conf_value_error(c, NULL, "cluster.remote needs routes to the main site");
    if (!k->tls.given) {
        conf_value_error(c, NULL,
                         "cluster.remote needs cluster.tls, because all data crosses the network "
                         "between the sites");
    }
}

/* A member that forgot an acknowledged entry could make the other nodes lose theirs. */
static void check_deferred_sync(struct conf *c)
{
    if (c->node.deferred_sync_ns == 0 || c->cluster.listen.port == 0) return;
    conf_value_error(c, NULL,
                     "jetstream.deferred_sync is for a single node, but a cluster port is set; "
                     "remove one of them");
}

/* `permissions` inside `authorization` is the older spelling; the newer one wins. */
static void finish_permissions(struct conf *c)
{
    struct conf_cluster *k = &c->cluster;
    if (k->permissions == NULL) {
        k->permissions = k->authorization.default_permissions;
    } else if (k->authorization.default_permissions != NULL) {
        conf_value_warn(
            c, NULL, "cluster.authorization.permissions has no effect: cluster.permissions is set");
    }
    if (k->permissions == NULL) return;
    if (k->permissions->responses) {
        conf_value_error(c, NULL, "cluster permissions do not support dynamic responses");
    }
    if (c->jetstream.enabled) {
        conf_value_error(
            c, NULL,
            "cluster permissions are not supported with JetStream, because every node holds "
            "every stream; remove them, and restrict users or accounts");
    }
}

static void check_length(struct conf *c, const char *credential)
{
    if (credential == NULL || strlen(credential) <= HANDSHAKE_NAME_BYTES) return;
    conf_value_error(c, NULL, "a cluster user or password may have at most %d bytes",
                     HANDSHAKE_NAME_BYTES);
}

static void finish_credentials(struct conf *c)
{
    struct conf_cluster *k = &c->cluster;
    k->addresses = arena_alloc(&c->arena, k->route_count * sizeof *k->addresses);
    k->auth = (struct route_auth_options){.user = k->authorization.user,
                                          .password = k->authorization.password,
                                          .urls = k->routes,
                                          .url_count = k->route_count,
                                          .map = k->tls.o.verify_and_map,
                                          .known_urls = k->tls.known_urls,
                                          .timeout_ns = (uint64_t)k->authorization.timeout_ns,
                                          .permissions = k->permissions};
    for (size_t i = 0; i < k->route_count; i++) {
        const struct route_url *r = &k->routes[i];
        snprintf(k->addresses[i].host, sizeof k->addresses[i].host, "%s", r->host);
        k->addresses[i].port = (int)r->port;
        check_length(c, r->user);
        check_length(c, r->password);
        /* Without `authorization`, the node demands the credentials that it presents itself. */
        if (k->auth.user != NULL || r->user == NULL) continue;
        k->auth.user = r->user;
        k->auth.password = r->password;
    }
    check_length(c, k->authorization.user);
    check_length(c, k->authorization.password);
}

static void check_credentials(struct conf *c)
{
    const struct route_auth_options *auth = &c->cluster.auth;
    if (auth->map && auth->user == NULL && !auth->known_urls) {
        conf_value_error(
            c, NULL,
            "cluster.tls.verify_and_map needs cluster.authorization.user: the name that the "
            "certificates of the other nodes have");
    }
    if (auth->known_urls && auth->url_count == 0 && !auth->map) {
        conf_value_warn(c, NULL,
                        "cluster.tls.verify_cert_and_check_known_urls refuses every node, because "
                        "there are no routes");
    }
    if (route_auth_hash_is_password(auth)) {
        conf_value_warn(c, NULL,
                        "the cluster password is a bcrypt hash, but no route has the password in "
                        "its URL: the hash itself admits a node. Write the routes as "
                        "nats://user:password@host:port");
    }
}

void conf_cluster_finish(struct conf *c)
{
    check_names(c);
    finish_permissions(c);
    check_port(c);
    check_hosts(c);
    check_remote(c);
    check_deferred_sync(c);
    finish_credentials(c);
    check_credentials(c);
}
