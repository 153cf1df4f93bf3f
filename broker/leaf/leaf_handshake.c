/* leaf_handshake.c - INFO and CONNECT on a leaf link.
 *
 *   listener  INFO      its name, cluster and domain, a nonce, and whether TLS follows
 *   dialler   CONNECT   the same about itself, and its login
 *   listener  INFO      with connect_info: the account, and the user's permissions
 *
 * Both sides decline compression. Gannets add an object "gannet", which nats-server ignores. */
#include <stdio.h>

#include "broker/auth/claims_parts.h"
#include "broker/auth/creds.h"
#include "broker/auth/issuers/key_source.h"
#include "broker/leaf/leaf_impl.h"
#include "cluster/net/tls_conf.h"
#include "store/base/codec/json_repair.h"

#define NAME_BYTES_MAX 255
#define PROTOCOL_TRACES 3 /* From this version on, a server passes traces over its links. */

/* ---- reading ---- */

struct hello {
    bool passes_js, standby;
    uint64_t nodes;
};
/* The members of INFO and of CONNECT. */
struct greeting {
    struct text server_id, server_name, name, cluster, domain, remote_account;
    struct text version, lang, gateway, nonce, gannet;
    bool headers, tls_required, info_on_connect, connect_info, acc_is_sys, ldm, is_hub, isolate;
    bool jetstream;
    uint64_t proto, protocol, client_id, max_payload;
    struct claims_texts leafnode_urls, ws_connect_urls, deny_pub;
    struct claims_permission_body *import, *export;
    struct hello hello; /* Decoded from `gannet`. */
};

/* clang-format off */
static const struct json_in_field hello_rows[] = {
    JSON_IN(hello, passes_js, BOOL), JSON_IN(hello, standby, BOOL), JSON_IN(hello, nodes, U64),
};
static const struct json_in_table hello_table = JSON_IN_TABLE(hello, hello_rows);
static const struct json_in_field greeting_rows[] = {
    JSON_IN(greeting, server_id, TEXT),       JSON_IN(greeting, server_name, TEXT),
    JSON_IN(greeting, name, TEXT),            JSON_IN(greeting, cluster, TEXT),
    JSON_IN(greeting, domain, TEXT),          JSON_IN(greeting, remote_account, TEXT),
    JSON_IN(greeting, version, TEXT),         JSON_IN(greeting, lang, TEXT),
    JSON_IN(greeting, gateway, TEXT),         JSON_IN(greeting, nonce, TEXT),
    JSON_IN(greeting, gannet, MAP),           JSON_IN(greeting, headers, BOOL),
    JSON_IN(greeting, tls_required, BOOL),    JSON_IN(greeting, info_on_connect, BOOL),
    JSON_IN(greeting, connect_info, BOOL),    JSON_IN(greeting, acc_is_sys, BOOL),
    JSON_IN(greeting, ldm, BOOL),             JSON_IN(greeting, is_hub, BOOL),
    JSON_IN(greeting, isolate, BOOL),         JSON_IN(greeting, client_id, U64),
    JSON_IN(greeting, max_payload, U64),      JSON_IN(greeting, leafnode_urls, TEXTS),
    JSON_IN(greeting, deny_pub, TEXTS),       JSON_IN(greeting, jetstream, BOOL),
    JSON_IN(greeting, proto, U64),            JSON_IN(greeting, protocol, U64),
    JSON_IN(greeting, ws_connect_urls, TEXTS),
    JSON_IN(greeting, import, OBJECT, .table = &claims_permission_table),
    JSON_IN(greeting, export, OBJECT, .table = &claims_permission_table),
};
/* clang-format on */
static const struct json_in_table greeting_table = JSON_IN_TABLE(greeting, greeting_rows);

/* Returns false after it has ended the link. */
static bool
greeting_decode(struct leaf_link *link, struct arena *arena, struct text json, struct greeting *g)
{
    *g = (struct greeting){0};
    int rc = json_in_decode(arena, json_repair(arena, json), &greeting_table, g, NULL);
    if (rc == 0 && g->gannet.bytes != 0)
        rc = json_in_decode(arena, g->gannet, &hello_table, &g->hello, NULL);
    if (rc != 0) leaf_link_end(link, CLOSE_LINK_REFUSED, "its INFO or CONNECT is malformed");
    return rc == 0;
}

static void keep_names(struct leaf_link *link, const struct greeting *g, struct text name)
{
    if (name.bytes == 0) name = g->server_id;
    text_keep(&link->id, g->server_id);
    text_keep(&link->name, name);
    text_keep(&link->cluster, g->cluster.bytes != 0 ? g->cluster : name);
    text_keep(&link->domain, g->domain);
    link->jetstream = g->jetstream;
    link->traces = g->proto >= PROTOCOL_TRACES || g->protocol >= PROTOCOL_TRACES;
    if (g->gannet.bytes != 0) text_keep(&link->hello, g->gannet);
}

/* ---- writing ---- */

static void write_hello(struct leaf_link *link, struct json_out *j)
{
    const struct leaf_extension *x = &link->leaf->extension;
    const char *version = link->leaf->o->gannet_version;
    json_out_object(j, "gannet");
    json_out_string(j, "version", version == NULL ? "" : version);
    if (link->passes_js) json_out_bool(j, "passes_js", true);
    if (link->standby) json_out_bool(j, "standby", true);
    if (!link->dialled && link->conn->connected)
        json_out_u64(j, "nodes", leaf_peers_listening(link->leaf));
    if (x->hello != NULL) x->hello(x->ctx, link, j);
    json_out_object_end(j);
}

static void write_list(struct json_out *j,
                       const char *key,
                       const struct permissions *p,
                       enum permissions_list list)
{
    if (p == NULL || !p->lists[list].given) return;
    json_out_array(j, key);
    for (size_t i = 0; i < p->lists[list].count; i++) {
        const struct permissions_entry *e = &p->lists[list].entries[i];
        char entry[2 * LIMIT_SUBJECT_BYTES];
        (void)snprintf(entry, sizeof entry, "%.*s%s%.*s", (int)e->subject.bytes, e->subject.at,
                       e->queue.bytes == 0 ? "" : " ", (int)e->queue.bytes, e->queue.at);
        json_out_string(j, NULL, entry);
    }
    json_out_array_end(j);
}

/* With allow_responses only this side can tell what the link may publish. */
static void write_permissions(struct json_out *j, const struct permissions *p)
{
    if (p == NULL) return;
    json_out_object(j, "import");
    write_list(j, "allow", p, PERMISSIONS_SUB_ALLOW);
    write_list(j, "deny", p, PERMISSIONS_SUB_DENY);
    json_out_object_end(j);
    if (p->responses) return;
    json_out_object(j, "export");
    write_list(j, "allow", p, PERMISSIONS_PUB_ALLOW);
    write_list(j, "deny", p, PERMISSIONS_PUB_DENY);
    json_out_object_end(j);
}

static void write_server(struct leaf_link *link, struct json_out *j)
{
    const struct broker_options *o = link->leaf->o;
    json_out_string(j, "server_id", o->server_id);
    json_out_string(j, "version", o->version);
    json_out_bool(j, "headers", !o->no_headers);
    if (o->domain != NULL) json_out_string(j, "domain", o->domain);
    if (link->conn->account != NULL)
        json_out_string(j, "remote_account", link->conn->account->name);
    write_hello(link, j);
}

/* Lists the cluster's addresses for the kind of port that the link has come through. */
static void write_urls(const struct conn *c, struct json_out *j)
{
    const struct leaf *l = c->link->leaf;
    if (!c->websocket) {
        leaf_peers_write_urls(l, j);
    } else if (!l->o->leaf.no_advertise) {
        struct text urls = c->listener->o.urls(c->listener->o.ctx, true);
        if (urls.bytes != 0) json_out_raw(j, "ws_connect_urls", urls);
    }
}

void leaf_handshake_write_info(struct conn *c, struct writer *w)
{
    const struct leaf *l = c->link->leaf;
    const struct broker_options *o = l->o;
    struct json_out j;
    writer_put(w, "INFO ", 5);
    json_out_init(&j, w, false);
    json_out_object(&j, NULL);
    write_server(c->link, &j);
    json_out_string(&j, "server_name", o->server_name);
    if (o->cluster_name != NULL) json_out_string(&j, "cluster", o->cluster_name);
    json_out_i64(&j, "proto", PROTOCOL_TRACES);
    json_out_string(&j, "host", o->leaf.host);
    json_out_i64(&j, "port", l->port);
    json_out_u64(&j, "max_payload", c->limits.payload_bytes);
    json_out_u64(&j, "client_id", c->cid);
    json_out_bool(&j, "auth_required", true);
    json_out_bool(&j, "info_on_connect", true);
    json_out_string(&j, "compression", "off");
    json_out_string(&j, "nonce", c->nonce);
    if (o->jetstream) json_out_bool(&j, "jetstream", true);
    if (c->tls != NULL) json_out_bool(&j, "tls_required", true);
    if (c->tls != NULL && tls_conf_verifies(c->tls)) json_out_bool(&j, "tls_verify", true);
    if (c->listener->lame_duck || c->leaves) json_out_bool(&j, "ldm", true);
    write_urls(c, &j);
    if (c->connected && !c->greeted) {
        json_out_bool(&j, "connect_info", true);
        if (c->account->system) json_out_bool(&j, "acc_is_sys", true);
        write_permissions(&j, c->sender->rights);
    }
    json_out_object_end(&j);
    writer_put(w, "\r\n", 2);
}

/* ---- checks of both sides ---- */

static const char *names_wrong(const struct leaf_link *link, const struct greeting *g)
{
    const struct text names[] = {g->server_id, g->server_name, g->name,
                                 g->cluster,   g->domain,      g->remote_account};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (names[i].bytes > NAME_BYTES_MAX) return "a name in its INFO or CONNECT is too long";
    }
    const struct broker_options *o = link->leaf->o;
    if (text_equal(g->server_id, text_of(o->server_id))) return "Loop detected: it is this server";
    if (o->cluster_name != NULL && text_equal(g->cluster, text_of(o->cluster_name)))
        return "remote leafnode has same cluster name";
    return NULL;
}

/* A nats-server with the same domain takes a link of the system account for the sign that both
 * sides share one Raft group for JetStream's metadata, and stops electing a leader of its own. */
static const char *joins_raft_group(const struct leaf_link *link, bool system)
{
    const struct broker_options *o = link->leaf->o;
    bool same_domain = strcmp(link->domain, o->domain == NULL ? "" : o->domain) == 0;
    if (!system || !same_domain || link->hello != NULL) return NULL;
    if (link->dialled && !o->jetstream) return NULL;
    return "a system account link within one JetStream domain would join the Raft group of a "
           "nats-server; give each side its own jetstream.domain";
}

static bool refuse(struct leaf_link *link, const char *why)
{
    if (why != NULL) leaf_link_end(link, CLOSE_LINK_REFUSED, why);
    return why != NULL;
}

/* Returns whether default_js_domain is "" for the link's account. It has no effect between two
 * JetStreams, which would both execute each request and each ack. */
static bool passes_by_config(struct leaf_link *link)
{
    const struct leaf_options *o = &link->leaf->o->leaf;
    if (link->jetstream && link->leaf->o->jetstream && link->conn->account->jetstream) return false;
    for (size_t i = 0; i < o->default_domain_count; i++) {
        if (strcmp(o->default_domains[i].account, link->conn->account->name) == 0)
            return o->default_domains[i].domain[0] == '\0';
    }
    return false;
}

/* ---- as the listener ---- */

static const char *connect_wrong(struct leaf_link *link, const struct greeting *g)
{
    const char *least = link->leaf->o->leaf.min_version;
    if (g->lang.bytes != 0) return "attempted to connect to leaf node port";
    if (g->gateway.bytes != 0) return "attempted to connect a gateway to the leaf node port";
    if (least != NULL && strverscmp(g->version.at == NULL ? "" : g->version.at, least) < 0)
        return "connection rejected since minimum version required is higher";
    if (!claims_add_list(&link->deny, PERMISSIONS_PUB_DENY, g->deny_pub))
        return "deny_pub has an invalid subject";
    return names_wrong(link, g);
}

void leaf_handshake_connect(struct leaf_link *link, const struct parser_op *op)
{
    struct arena arena = {0};
    struct greeting g;
    if (greeting_decode(link, &arena, op->json, &g) && !refuse(link, connect_wrong(link, &g))) {
        keep_names(link, &g, g.name);
        text_keep(&link->account, g.remote_account);
        link->to_hub = g.is_hub;
        link->isolated |= g.isolate;
        link->passes_js = g.hello.passes_js;
        link->standby = g.hello.standby;
        conn_login(link->conn, op);
    }
    arena_free(&arena);
}

static uint64_t rights_digest(const struct conn *c)
{
    struct json_out j;
    json_out_begin(&j);
    write_permissions(&j, c->sender->rights);
    uint64_t digest = map_hash(0, json_out_all(&j));
    json_out_free(&j);
    return digest;
}

void leaf_handshake_admitted(struct conn *c)
{
    struct leaf_link *link = c->link;
    if (link->state != LEAF_GREETING) {
        /* The other side filters by the permissions that it was sent, so it needs a new link. */
        if (link->rights != rights_digest(c))
            leaf_link_end(link, CLOSE_REVOKED, "a reload has changed the user's permissions");
        /* A front with clients applies a lowered limit to each of them itself. */
        if (link->clients == 0) leaf_link_check_subs(link);
        return;
    }
    if (refuse(link, joins_raft_group(link, c->account->system))) return;
    link->rights = rights_digest(c);
    link->passes_js = (link->passes_js || passes_by_config(link)) && !c->account->system;
    c->sender->no_responders = c->headers;
    conn_send_info(c);
    c->greeted = true;
    leaf_link_up(link);
}

/* ---- as the dialler ---- */

/* A Gannet whose whole cluster has no JetStream uses that of one hub for each account: the one that
 * default_js_domain names, or else its first remote. */
static bool uses_hub_jetstream(struct leaf_link *link)
{
    struct leaf *l = link->leaf;
    struct account *a = link->conn->account;
    const char *domain = leaf_account_of(l, a)->default_domain;
    if (link->hello == NULL || !link->to_hub || a->system) return false;
    if (l->o->jetstream || l->peer_engine) return false;
    if (domain != NULL && domain[0] != '\0') return strcmp(domain, link->domain) == 0;
    LIST_FOREACH (const struct leaf_remote, r, &l->remotes, in_leaf) {
        if (r->account == a && !r->o->hub) return r == link->remote;
    }
    return false;
}

static const char *write_token(const char *path, struct json_out *j)
{
    struct arena arena = {0};
    struct text token = key_source_token(path, &arena);
    json_out_text(j, "auth_token", token);
    arena_free(&arena);
    return token.bytes == 0 ? "its token_file is empty or cannot be read" : NULL;
}

/* Returns why the login cannot be written, or NULL. */
static const char *write_login(struct leaf_link *link, struct text nonce, struct json_out *j)
{
    const struct leaf_remote_options *o = link->remote->o;
    const struct leaf_url *url = &o->urls[link->dialer->address.url];
    if (o->token_file != NULL) return write_token(o->token_file, j);
    if (url->user != NULL) json_out_string(j, "user", url->user);
    if (url->password != NULL) json_out_string(j, "pass", url->password);
    if (url->user != NULL && url->password == NULL) json_out_string(j, "auth_token", url->user);
    if (o->creds_file != NULL) return creds_sign_file(o->creds_file, true, nonce, j);
    return o->nkey_seed == NULL ? NULL : creds_sign(o->nkey_seed, false, nonce, j);
}

static void send_connect(struct leaf_link *link, struct text nonce)
{
    const struct leaf_remote_options *o = link->remote->o;
    struct writer w;
    struct json_out j;
    writer_init(&w, 1024);
    writer_put(&w, "CONNECT ", 8);
    json_out_init(&j, &w, false);
    json_out_object(&j, NULL);
    write_server(link, &j);
    json_out_string(&j, "name", link->leaf->o->server_name);
    /* A hub tells spokes apart by this name, and two fronts may have the same server_name. A
     * server that also listens must have the same name in both roles (leaf_loops.c). */
    const struct broker_options *own = link->leaf->o;
    bool front = link->standby && own->cluster_name == NULL && own->leaf.host == NULL;
    json_out_string(&j, "cluster",
                    front ? link->leaf->o->server_id : leaf_cluster_name(link->leaf));
    json_out_i64(&j, "protocol", PROTOCOL_TRACES);
    json_out_string(&j, "compress_mode", "off");
    if (link->conn->account->jetstream) json_out_bool(&j, "jetstream", true);
    if (o->hub) json_out_bool(&j, "is_hub", true);
    if (o->request_isolation) json_out_bool(&j, "isolate", true);
    write_list(&j, "deny_pub", o->deny, PERMISSIONS_SUB_DENY);
    const char *why = write_login(link, nonce, &j);
    json_out_object_end(&j);
    writer_put(&w, "\r\n", 2);
    if (why == NULL) {
        conn_send(link->conn, writer_all(&w));
    } else {
        char text[200];
        (void)snprintf(text, sizeof text, "the credentials of the remote are unusable: %s", why);
        (void)refuse(link, text);
    }
    explicit_bzero(w.base, w.bytes);
    writer_free(&w);
}

static void take_last_info(struct leaf_link *link, const struct greeting *g)
{
    struct conn *c = link->conn;
    text_keep(&link->account, g->remote_account);
    if (g->gannet.bytes != 0) text_keep(&link->hello, g->gannet);
    if (refuse(link, joins_raft_group(link, c->account->system || g->acc_is_sys))) return;
    /* A deny list with a gap would let too much pass. */
    bool valid = claims_add_lists(&link->granted, g->export, g->import);
    if (refuse(link, valid ? NULL : "its permissions have an invalid subject")) return;
    link->passes_js =
        (link->passes_js && g->hello.passes_js) || (passes_by_config(link) && !c->account->system);
    c->limits.auth_pending = false;
    c->connected = c->greeted = true;
    conn_move(c, CONN_OPEN);
    conn_first_ping(c);
    leaf_link_up(link);
}

/* `followed`: more bytes have arrived after the INFO. */
static void take_first_info(struct leaf_link *link, const struct greeting *g, bool followed)
{
    struct conn *c = link->conn;
    const struct leaf_remote_options *o = link->remote->o;
    bool leaf_port = g->client_id != 0 && (g->info_on_connect || g->leafnode_urls.count != 0);
    if (refuse(link, leaf_port ? names_wrong(link, g) : "this is not a port for leaf nodes"))
        return;
    bool wants_tls = g->tls_required || o->tls != NULL || o->urls[link->dialer->address.url].tls;
    if (wants_tls && c->tls == NULL && !c->websocket) {
        /* Bytes from before the handshake must not pass for encrypted ones. */
        if (refuse(link, followed ? "it sent data before the TLS handshake" : NULL)) return;
        if (!leaf_dial_tls(link)) return;
    }
    link->informed = true;
    keep_names(link, g, g->server_name);
    c->headers = c->sender->no_responders = g->headers && !link->leaf->o->no_headers;
    leaf_dial_informed(link, NULL, 0);
    link->standby = link->remote->all;
    link->passes_js = uses_hub_jetstream(link);
    send_connect(link, g->nonce);
    if (!g->info_on_connect && link->state == LEAF_GREETING) take_last_info(link, g);
}

void leaf_handshake_info(struct leaf_link *link, const struct parser_op *op)
{
    const struct leaf_extension *x = &link->leaf->extension;
    struct arena arena = {0};
    struct greeting g;
    if (greeting_decode(link, &arena, op->json, &g)) {
        bool leaves = g.ldm && !link->lame_duck && link->was_up;
        link->lame_duck = g.ldm;
        if (g.max_payload != 0) link->payload_bytes_max = g.max_payload;
        if (!link->informed) {
            take_first_info(link, &g, link->conn->parsed.bytes > op->bytes);
        } else if (link->state == LEAF_GREETING && g.connect_info) {
            take_last_info(link, &g);
        }
        /* Only a hub that has passed the TLS handshake and the login may name further addresses. */
        link->nodes = g.hello.nodes;
        /* Release 0.3.0 does not count its nodes. When one leaves, a front looks for a second. */
        if (link->nodes == 0 && leaves && link->remote != NULL && link->remote->nodes == 0)
            link->nodes = 2;
        struct claims_texts urls = link->conn->websocket ? g.ws_connect_urls : g.leafnode_urls;
        if (link->was_up && link->state != LEAF_DOWN && urls.count + link->nodes != 0)
            leaf_dial_informed(link, urls.at, urls.count);
        if (leaves && link->state != LEAF_DOWN && x->moved != NULL) x->moved(x->ctx, link);
    }
    arena_free(&arena);
}
