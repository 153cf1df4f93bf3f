/* sys.c - see sys.h. Every node answers the PING forms, so peers learn of those subscriptions
 * (SUB_SYSTEM). USER.INFO is about a connection of this node. */
#include "broker/monitor/sys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "broker/account/subject.h"
#include "broker/client/conn.h"
#include "broker/monitor/sys_reply.h"

#define SYS_STATSZ_NS (10 * NS_PER_S)
#define SYS_SUBJECT_BYTES 400
#define SYS_CONNS_EVENT "io.nats.server.advisory.v1.account_connections"

/* A subscription of the system account, or $SYS.REQ.USER.INFO of any account. */
struct sys_sub {
    struct list_node node;
    struct sub sub; /* Its owner is the struct sys. */
};

struct sys {
    struct monitor *m;
    struct account *account; /* NULL: no system account */
    struct list subs;
    struct account *last_served;         /* The newest account that has USER.INFO. */
    char own_subject[SYS_SUBJECT_BYTES]; /* Of requests to this server by its id. */
    struct env_timer statsz, reload;
    char reload_reply[SYS_SUBJECT_BYTES]; /* Reply subject of a pending reload; "": none. */
    uint64_t seq;
    struct sys_replies replies;
    struct map changed; /* Accounts whose number of clients has changed, by address. */
    struct env_timer changes;
};

/* ---- answers ---- */

static void write_identity(const struct broker_options *o, struct json_out *j)
{
    json_out_string(j, "name", o->server_name);
    json_out_string(j, "host", o->host);
    json_out_string(j, "id", o->server_id);
}

void sys_server(struct sys *s, struct json_out *j)
{
    const struct broker_options *o = s->m->o;
    json_out_object(j, "server");
    write_identity(o, j);
    if (o->cluster_name != NULL) json_out_string(j, "cluster", o->cluster_name);
    if (o->domain != NULL) json_out_string(j, "domain", o->domain);
    json_out_string(j, "ver", o->version);
    monitor_tags(o, j);
    json_out_bool(j, "jetstream", o->jetstream);
    json_out_u64(j, "flags", o->jetstream ? 1 : 0);
    json_out_u64(j, "seq", s->seq++);
    json_out_time(j, "time", env_wall_ns(s->m->env));
    json_out_object_end(j);
}

static void write_event(struct sys *s, const char *type, struct json_out *j)
{
    char id[24];
    (void)snprintf(id, sizeof id, "%016llx%06llx", (unsigned long long)env_random(s->m->env),
                   (unsigned long long)(s->seq & 0xffffff));
    json_out_string(j, "type", type);
    json_out_string(j, "id", id);
    json_out_time(j, "timestamp", env_wall_ns(s->m->env));
}

/* Opens a message with the member "server". `type` is that of an event, or NULL. */
static void begin(struct sys *s, const char *type, struct json_out *j)
{
    json_out_begin(j);
    if (type != NULL) write_event(s, type, j);
    sys_server(s, j);
}

/* Closes the message, publishes it and frees it. */
static void publish(struct sys *s, struct account *account, struct text subject, struct json_out *j)
{
    const struct message out = {
        .account = account, .subject = subject, .body = json_out_end(j), .answer = true};
    (void)router_publish(s->m->router, &out);
    json_out_free(j);
}

/* ---- whom a request is for ---- */

static bool filter_one(const char *wanted, const char *have, bool exact)
{
    if (wanted[0] == '\0') return true;
    if (have == NULL) return false;
    return exact ? strcmp(wanted, have) == 0 : strstr(have, wanted) != NULL;
}

/* Returns true if this server has every tag that the request names. */
static bool filter_tags(const struct broker_options *o, const struct monitor_query *q)
{
    for (size_t i = 0; i < q->count; i++) {
        bool have = strcmp(q->params[i].name, "tags") != 0;
        for (size_t k = 0; k < o->tag_count && !have; k++)
            have = strcasecmp(o->tags[k], q->params[i].value) == 0;
        if (!have) return false;
    }
    return true;
}

/* Returns true if the request selects this server. Other servers do not reply. */
static bool filter_passes(const struct sys *s, struct monitor_query *q)
{
    const struct broker_options *o = s->m->o;
    bool exact = monitor_query_flag(q, "exact_match");
    const struct group *g = s->m->parts->group;
    if (monitor_query_flag(q, "leader-only") && (g == NULL || !group_leads(g))) return false;
    return filter_one(monitor_query_text(q, "server_name"), o->server_name, exact) &&
           filter_one(monitor_query_text(q, "cluster"), o->cluster_name, exact) &&
           filter_one(monitor_query_text(q, "host"), o->host, exact) &&
           filter_one(monitor_query_text(q, "domain"), o->domain, exact) && filter_tags(o, q);
}

/* ---- what is done to one server, which is named ---- */

/* Runs from a timer: a reload changes subscriptions, which must not happen during a delivery. */
static void on_reload(struct env_timer *t)
{
    struct sys *s = CONTAINER_OF(t, struct sys, reload);
    char why[512] = "";
    struct json_out j;
    int rc = s->m->o->reload(s->m->o->reload_ctx, why, sizeof why);
    begin(s, NULL, &j);
    if (rc != 0) sys_reply_error(&j, 500, why);
    publish(s, s->account, text_of(s->reload_reply), &j);
    s->reload_reply[0] = '\0';
}

static const char *reload(struct sys *s, const struct message *m)
{
    if (s->m->o->reload == NULL) return "there is no configuration to read again";
    if (s->reload_reply[0] != '\0') return "a reload is under way";
    if (m->reply.bytes >= sizeof s->reload_reply) return "the reply subject is too long";
    (void)snprintf(s->reload_reply, sizeof s->reload_reply, "%.*s", (int)m->reply.bytes,
                   m->reply.at);
    env_timer_start(&s->reload, 0);
    return NULL;
}

/* Returns "" for success, an error text, or NULL if the reply comes later. */
static const char *
obey(struct sys *s, const struct message *m, struct text order, struct monitor_query *q)
{
    if (text_equal(order, TEXT("RELOAD"))) return reload(s, m);
    struct conn *c = map_get_u64(&s->m->listener->by_cid, monitor_query_number(q, "cid", 0));
    bool kick = text_equal(order, TEXT("KICK"));
    if (c == NULL) return kick ? "no such client or leafnode id" : "no such client id";
    if (kick) {
        conn_end(c, PROTO_NONE, CLOSE_KICKED);
    } else {
        c->leaves = true;
        conn_send_info(c);
    }
    return "";
}

/* ---- $SYS.REQ.SERVER ---- */

static void answer_server(struct sys *s, const struct message *m, struct sys_reply *r)
{
    struct json_out *j = &r->answer.json;
    struct text what = subject_token_at(m->subject, 4);
    const struct monitor_row *row = monitor_find(what, true);
    bool order = !text_equal(subject_token_at(m->subject, 3), TEXT("PING")) &&
                 text_has_word(TEXT("KICK LDM RELOAD"), what);
    if (text_equal(what, TEXT("IDZ"))) {
        write_identity(s->m->o, j);
        sys_reply_send(r);
        return;
    }
    const char *why = order ? obey(s, m, what, &r->query) : "";
    if (why == NULL) {
        sys_reply_free(r); /* The order sends its own reply later. */
        return;
    }
    sys_server(s, j);
    if (row != NULL) {
        monitor_query_add(&r->query, "status-code", TEXT("1")); /* For healthz; HTTP has its own. */
        sys_reply_data(r, row->answer);
        return;
    }
    if (why[0] != '\0') {
        sys_reply_error(j, 500, why);
    } else if (what.bytes == 0 || text_equal(what, TEXT("STATSZ"))) {
        statsz_write(s->m, j);
    } else if (!order) {
        sys_reply_error(j, 404, "unknown request");
    }
    sys_reply_send(r);
}

static void refuse_json(struct sys *s, struct sys_reply *r)
{
    sys_server(s, &r->answer.json);
    sys_reply_error(&r->answer.json, 400, "invalid JSON");
    sys_reply_send(r);
}

static bool on_server(struct sub *sub, const struct message *m)
{
    struct sys *s = sub->owner;
    if (m->reply.bytes == 0) return true;
    struct sys_reply *r = sys_reply_new(&s->replies, m);
    if (!monitor_query_json(&r->query, m->body)) {
        refuse_json(s, r);
    } else if (filter_passes(s, &r->query)) {
        answer_server(s, m, r);
    } else {
        sys_reply_free(r);
    }
    return true;
}

/* ---- $SYS.REQ.ACCOUNT ---- */

static int list_subs(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    monitor_query_add(q, "subs", TEXT("1"));
    return subsz_answer(m, q, j);
}

/* clang-format off */
static const struct account_row {
    const char *what;
    monitor_endpoint answer;
    bool ping; /* PING isn't a name, but stands for all accounts */
    bool busy; /* answered only where the account has clients */
    bool flat; /* an event's members, not those of an answer */
} account_rows[] = {
    /* what   answer          ping   busy   flat */
    {"CONNZ", connz_answer,   true,  false, false},
    {"STATZ", accountz_stats, true,  true,  false},
    {"CONNS", accountz_conns, false, true,  true },
    {"LEAFZ", routez_leafs,   false, false, false},
    {"SUBSZ", list_subs,      false, false, false},
    {"JSZ",   jsz_account,    false, false, false},
    {"INFO",  accountz_info,  false, false, false},
};
/* clang-format on */

static const struct account_row *account_row(struct text what)
{
    for (const struct account_row *row = account_rows; row < ARRAY_END(account_rows); row++) {
        if (text_equal(text_of(row->what), what)) return row;
    }
    return NULL;
}

static void answer_account(struct sys *s, const struct account_row *row, struct sys_reply *r)
{
    struct json_out *j = &r->answer.json;
    if (row->flat) write_event(s, SYS_CONNS_EVENT, j);
    if (r->query.bad) {
        refuse_json(s, r);
        return;
    }
    sys_server(s, j);
    if (row->flat) {
        (void)row->answer(s->m, &r->query, j);
        sys_reply_send(r);
    } else {
        sys_reply_data(r, row->answer);
    }
}

static bool on_account(struct sub *sub, const struct message *m)
{
    struct sys *s = sub->owner;
    struct text account = subject_token_at(m->subject, 3);
    const struct account_row *row = account_row(subject_token_at(m->subject, 4));
    if (row == NULL || m->reply.bytes == 0) return false;
    struct sys_reply *r = sys_reply_new(&s->replies, m);
    struct monitor_query *q = &r->query;
    if (!monitor_query_json(q, m->body)) q->bad = true;
    if (!row->ping || !text_equal(account, TEXT("PING"))) monitor_query_only(q, "acc", account);
    if (!row->busy || accountz_has_stats(s->m, q)) {
        answer_account(s, row, r);
    } else {
        sys_reply_free(r);
    }
    return true;
}

/* ---- $SYS.REQ.USER.INFO ---- */

static void write_list(const struct permissions *p,
                       enum permissions_list list,
                       const char *key,
                       struct json_out *j)
{
    if (!p->lists[list].given) return;
    json_out_array(j, key);
    for (size_t i = 0; i < p->lists[list].count; i++) {
        json_out_text(j, NULL, p->lists[list].entries[i].subject);
    }
    json_out_array_end(j);
}

static void write_permissions(const struct permissions *p, struct json_out *j)
{
    if (p == NULL) return;
    json_out_object(j, "permissions");
    json_out_object(j, "publish");
    write_list(p, PERMISSIONS_PUB_ALLOW, "allow", j);
    write_list(p, PERMISSIONS_PUB_DENY, "deny", j);
    json_out_object_end(j);
    json_out_object(j, "subscribe");
    write_list(p, PERMISSIONS_SUB_ALLOW, "allow", j);
    write_list(p, PERMISSIONS_SUB_DENY, "deny", j);
    json_out_object_end(j);
    if (p->responses) {
        json_out_object(j, "responses");
        json_out_i64(j, "max", p->responses_max);
        json_out_u64(j, "ttl", p->responses_expires_ns);
        json_out_object_end(j);
    }
    json_out_object_end(j);
}

/* Writes the names and the expiry that the JWTs of the account and the user give. */
static void write_names(struct sys *s, const struct conn *c, struct json_out *j)
{
    const struct claims_user *u = c->identity.claims;
    json_out_text(j, "account_name", claims_account_name(c->account));
    if (u != NULL && u->jwt.name.bytes != 0) json_out_text(j, "user_name", u->jwt.name);
    int64_t left_ns = c->identity.expires_s * (int64_t)NS_PER_S - env_wall_ns(s->m->env);
    if (c->identity.expires_s != 0 && left_ns > 0) json_out_i64(j, "expires", left_ns);
}

static bool on_user_info(struct sub *sub, const struct message *m)
{
    struct sys *s = sub->owner;
    struct json_out j;
    const struct conn *c = sender_conn(m->from);
    if (c == NULL || m->reply.bytes == 0) return false;
    begin(s, NULL, &j);
    json_out_object(&j, "data");
    json_out_string(&j, "user", c->user);
    json_out_string(&j, "account", m->account->name);
    write_names(s, c, &j);
    write_permissions(c->sender->rights, &j);
    json_out_object_end(&j);
    publish(s, m->account, m->reply, &j);
    return true;
}

static void subscribe(struct sys *s,
                      struct account *account,
                      const char *subject,
                      bool (*deliver)(struct sub *sub, const struct message *m))
{
    struct sys_sub *u = check_alloc(sizeof *u);
    u->sub = (struct sub){.account = account,
                          .subject = text_of(subject),
                          .kind = deliver == on_user_info ? SUB_INTERNAL : SUB_SYSTEM,
                          .deliver = deliver,
                          .owner = s};
    list_push_back(&s->subs, &u->node);
    router_subscribe(s->m->router, &u->sub);
}

/* The accounts are listed in the order of their creation. */
void sys_accounts(struct sys *s)
{
    for (struct account *a; (a = accounts_next(s->m->o->accounts, s->last_served)) != NULL;) {
        subscribe(s, a, "$SYS.REQ.USER.INFO", on_user_info);
        s->last_served = a;
    }
}

/* ---- events ---- */

static bool heard(struct sys *s, const char *subject)
{
    return s->account != NULL && router_heard(s->m->router, s->account, text_of(subject));
}

/* Publishes an account's connections and traffic, under nats-server's new and old subject. */
static void publish_conns(struct sys *s, const struct account *a)
{
    char subjects[2][SYS_SUBJECT_BYTES];
    (void)snprintf(subjects[0], SYS_SUBJECT_BYTES, "$SYS.ACCOUNT.%s.SERVER.CONNS", a->name);
    (void)snprintf(subjects[1], SYS_SUBJECT_BYTES, "$SYS.SERVER.ACCOUNT.%s.CONNS", a->name);
    for (size_t i = 0; i < ARRAY_COUNT(subjects); i++) {
        struct json_out j;
        if (!heard(s, subjects[i])) continue;
        begin(s, SYS_CONNS_EVENT, &j);
        accountz_write_stats(a, &j);
        publish(s, s->account, text_of(subjects[i]), &j);
    }
}

static void on_changes(struct env_timer *t)
{
    struct sys *s = CONTAINER_OF(t, struct sys, changes);
    struct map changed = s->changed; /* Publishing can disconnect clients, which changes the map. */
    const struct account *a;
    size_t at = 0;
    map_init(&s->changed, 0, NULL);
    while ((a = map_next(&changed, &at)) != NULL) {
        publish_conns(s, a);
    }
    map_free(&changed);
}

static void on_statsz(struct env_timer *t)
{
    struct sys *s = CONTAINER_OF(t, struct sys, statsz);
    char subject[SYS_SUBJECT_BYTES];
    (void)snprintf(subject, sizeof subject, "$SYS.SERVER.%s.STATSZ", s->m->o->server_id);
    if (heard(s, subject)) {
        struct json_out j;
        begin(s, NULL, &j);
        statsz_write(s->m, &j);
        publish(s, s->account, text_of(subject), &j);
    }
    struct account *a = NULL;
    while ((a = accounts_next(s->m->o->accounts, a)) != NULL) {
        if (a->conns != 0) publish_conns(s, a);
    }
    env_timer_start(t, SYS_STATSZ_NS);
}

static void write_client(struct sys *s, const struct conn *c, const char *key, struct json_out *j)
{
    char host[64];
    json_out_object(j, key);
    json_out_time(j, "start", c->start_wall_ns);
    json_out_string(j, "host", conn_address_host(c->address, host, sizeof host));
    json_out_u64(j, "id", c->cid);
    json_out_string(j, "acc", c->account == NULL ? "$G" : c->account->name);
    if (c->user[0] != '\0') json_out_string(j, "user", c->user);
    if (c->name[0] != '\0') json_out_string(j, "name", c->name);
    if (c->lang[0] != '\0') json_out_string(j, "lang", c->lang);
    if (c->version[0] != '\0') json_out_string(j, "ver", c->version);
    if (c->rtt_ns != 0) json_out_u64(j, "rtt", c->rtt_ns);
    json_out_string(j, "server", s->m->o->server_name);
    if (c->state >= CONN_ENDING) json_out_time(j, "stop", env_wall_ns(s->m->env));
    json_out_string(j, "kind", c->kind == NULL ? "Client" : "Leafnode");
    if (c->kind == NULL) json_out_string(j, "client_type", "nats");
    json_out_object_end(j);
}

void sys_request_info(struct sys *s, const struct conn *c, bool share, struct writer *w)
{
    struct json_out j;
    json_out_init(&j, w, false);
    if (share) {
        write_client(s, c, NULL, &j);
        return;
    }
    json_out_object(&j, NULL);
    json_out_string(&j, "acc", c->account->name);
    if (c->rtt_ns != 0) json_out_u64(&j, "rtt", c->rtt_ns);
    json_out_object_end(&j);
}

void sys_client_event(struct sys *s, const struct conn *c, bool connected)
{
    char subject[SYS_SUBJECT_BYTES];
    /* The counts are published later: a client that is leaving still counts during its own event.
     */
    if (c->connected && map_get_u64(&s->changed, (uintptr_t)c->account) == NULL) {
        if (s->changed.count == 0) env_timer_start(&s->changes, 0);
        map_put_u64(&s->changed, (uintptr_t)c->account, c->account);
    }
    if (c->connected)
        (void)snprintf(subject, sizeof subject, "$SYS.ACCOUNT.%s.%s", c->account->name,
                       connected ? "CONNECT" : "DISCONNECT");
    else
        (void)snprintf(subject, sizeof subject, "$SYS.SERVER.%s.CLIENT.AUTH.ERR",
                       s->m->o->server_id);
    if (!heard(s, subject)) return;
    struct json_out j;
    begin(s,
          connected ? "io.nats.server.advisory.v1.client_connect"
                    : "io.nats.server.advisory.v1.client_disconnect",
          &j);
    write_client(s, c, "client", &j);
    if (!connected) {
        /* These are the client's view, unlike those of the other events. */
        monitor_traffic(&j, "sent", c->in_msgs, c->in_bytes);
        monitor_traffic(&j, "received", c->out_msgs, c->out_bytes);
        json_out_string(&j, "reason", close_reason_text(c->reason));
    }
    publish(s, s->account, text_of(subject), &j);
}

/* ---- start and stop ---- */

struct sys *sys_new(struct monitor *m)
{
    struct sys *s = check_alloc(sizeof *s);
    s->m = m;
    s->account = accounts_system(m->o->accounts);
    list_init(&s->subs);
    sys_replies_init(&s->replies, m);
    env_timer_init(m->env, &s->changes, on_changes);
    env_timer_init(m->env, &s->statsz, on_statsz);
    env_timer_init(m->env, &s->reload, on_reload);
    env_timer_start(&s->statsz, SYS_STATSZ_NS);
    (void)snprintf(s->own_subject, sizeof s->own_subject, "$SYS.REQ.SERVER.%s.*", m->o->server_id);
    if (s->account != NULL) {
        subscribe(s, s->account, "$SYS.REQ.SERVER.PING", on_server);
        subscribe(s, s->account, "$SYS.REQ.SERVER.PING.*", on_server);
        subscribe(s, s->account, s->own_subject, on_server);
        subscribe(s, s->account, "$SYS.REQ.ACCOUNT.*.*", on_account);
    }
    sys_accounts(s);
    return s;
}

void sys_free(struct sys *s)
{
    if (s == NULL) return;
    env_timer_stop(&s->statsz);
    env_timer_stop(&s->reload);
    env_timer_stop(&s->changes);
    map_free(&s->changed);
    sys_replies_close(&s->replies);
    LIST_DRAIN (struct sys_sub, u, &s->subs, node) {
        router_unsubscribe(s->m->router, &u->sub);
        free(u);
    }
    free(s);
}
