/* connz.c - /connz: clients and leaf links, open ones or the last that closed. The sort keys of all
 * that pass the filters are gathered and sorted; then one page of connections is looked up again
 * and written. A connection that closes in between is left out. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "broker/leaf/leaf_link.h"
#include "broker/monitor/common/conn_walk.h"
#include "broker/monitor/monitor.h"
#include "cluster/net/sock_tls.h"
#include "cluster/net/sock_ws.h"
#include "store/base/array.h"
#include "store/base/codec/url.h"
#include "store/base/subject_match.h"

#define LINK_SUBS_LISTED_MAX 10000 /* Of one leaf link, whose list is written in one piece. */

struct connz_row {
    uint64_t cid;
    const struct conn *open; /* NULL: closed */
    const char *address, *name, *lang, *version, *user, *account;
    const char *tls_version, *tls_cipher; /* NULL: not encrypted */
    bool tls_first, websocket, link;
    int64_t start_ns, last_ns, stop_ns; /* stop 0: open */
    uint64_t uptime_ns;
    uint64_t reason;                    /* enum close_reason */
    uint64_t rtt_ns, pending, in_msgs, in_bytes, out_msgs, out_bytes, stalls, subs;
};

#define KEY(member) offsetof(struct connz_row, member)
/* clang-format off */
static const struct connz_sort {
    const char *name;
    size_t key_at;    /* The offset of a 64-bit member. */
    bool down;        /* largest first */
    bool closed_only;
} connz_sorts[] = {
    {"",           KEY(cid),       false, false},
    {"cid",        KEY(cid),       false, false},
    {"start",      KEY(start_ns),  false, false},
    {"subs",       KEY(subs),      true,  false},
    {"pending",    KEY(pending),   true,  false},
    {"msgs_to",    KEY(out_msgs),  true,  false},
    {"msgs_from",  KEY(in_msgs),   true,  false},
    {"bytes_to",   KEY(out_bytes), true,  false},
    {"bytes_from", KEY(in_bytes),  true,  false},
    {"last",       KEY(last_ns),   true,  false},
    {"idle",       KEY(last_ns),   false, false},
    {"uptime",     KEY(uptime_ns), false, false},
    {"stop",       KEY(stop_ns),   true,  true},
    {"reason",     KEY(reason),    false, true},
    {"rtt",        KEY(rtt_ns),    true,  false},
};
/* clang-format on */

enum connz_subs { SUBS_NONE, SUBS_NAMES, SUBS_DETAIL };
enum connz_phase { CONNZ_OPEN, CONNZ_FILTER, CONNZ_CLOSED, CONNZ_ROW, CONNZ_SUBS, CONNZ_DONE };

struct connz_entry {
    uint64_t key, cid;
    size_t closed_index; /* In the listener's ring; SIZE_MAX: the connection is open. */
};

struct connz {
    struct answer_rest rest;
    struct monitor *m;
    const struct connz_sort *sort;
    enum connz_subs subs;
    bool auth, open, closed, fronts;
    uint64_t offset, limit, cid;
    const char *user, *account, *filter_subject;
    struct mono now; /* The time of the request on both clocks, so that all rows compare alike. */
    int64_t now_ns;
    enum connz_phase phase;
    struct conn_walk walk;
    size_t closed_next;
    struct connz_entry *entries;
    size_t count, max;
    size_t next, written; /* The next entry of the page, and the rows written so far. */
};

/* ---- gathering ---- */

static void gather(struct connz *z, struct connz_row r, size_t closed_index)
{
    if (z->cid != 0 && r.cid != z->cid) return;
    if (z->user[0] != '\0' && strcmp(r.user, z->user) != 0) return;
    if (z->account[0] != '\0' && strcmp(r.account, z->account) != 0) return;
    ARRAY_ROOM(z->entries, z->max, z->count + 1, 64);
    uint64_t key = 0;
    memcpy(&key, (const char *)&r + z->sort->key_at, sizeof key);
    z->entries[z->count++] = (struct connz_entry){
        .key = z->sort->down ? ~key : key, .cid = r.cid, .closed_index = closed_index};
}

/* Returns the interest behind a connection that is an active leaf link, or NULL. */
static const struct leaf_path *path_of(const struct conn *c)
{
    return c->link == NULL ? NULL : c->link->path;
}

static struct connz_row open_row(const struct connz *z, const struct conn *c)
{
    struct mono now = z->now;
    return (struct connz_row){
        .cid = c->cid,
        .open = c,
        .address = c->address,
        .name = c->name,
        .lang = c->lang,
        .version = c->version,
        .user = c->user,
        .tls_version = c->tls_version,
        .tls_cipher = c->tls_cipher,
        .tls_first = c->tls_first && c->tls_version != NULL,
        .websocket = c->websocket,
        .account = c->account != NULL ? c->account->name : "",
        .start_ns = c->start_wall_ns,
        .uptime_ns = now.ns > c->start.ns ? now.ns - c->start.ns : 0,
        .last_ns = z->now_ns - (int64_t)(now.ns - c->active.ns),
        .rtt_ns = c->rtt_ns,
        .pending = c->out.bytes,
        .in_msgs = c->in_msgs,
        .in_bytes = c->in_bytes,
        .out_msgs = c->out_msgs,
        .out_bytes = c->out_bytes,
        .stalls = c->stalls,
        .subs = path_of(c) != NULL ? path_of(c)->by_key.count : c->sub_count,
        .link = c->link != NULL,
    };
}

static struct connz_row closed_row(const struct closed_conn *c)
{
    return (struct connz_row){
        .cid = c->cid,
        .address = c->address,
        .name = c->name,
        .lang = c->lang,
        .version = c->version,
        .user = c->user,
        .tls_version = c->tls_version,
        .tls_cipher = c->tls_cipher,
        .websocket = c->websocket,
        .account = c->account,
        .start_ns = c->start_ns,
        .last_ns = c->last_ns,
        .stop_ns = c->stop_ns,
        .uptime_ns = c->stop_ns > c->start_ns ? (uint64_t)(c->stop_ns - c->start_ns) : 0,
        .reason = c->reason,
        .rtt_ns = c->rtt_ns,
        .in_msgs = c->in_msgs,
        .in_bytes = c->in_bytes,
        .out_msgs = c->out_msgs,
        .out_bytes = c->out_bytes,
        .subs = c->subs,
        .link = c->link,
    };
}

static bool link_listens(struct connz *z, const struct leaf_path *p)
{
    LIST_FOREACH (const struct leaf_sub, s, &p->subs, sub.in_conn) {
        z->rest.work += ANSWER_STEP_WORK;
        if (subject_overlap(s->sub.subject, text_of(z->filter_subject))) return true;
    }
    return false;
}

static bool channel_listens(struct connz *z, const struct conn *c)
{
    LIST_FOREACH (const struct sub, s, &c->subs, in_conn) {
        z->rest.work += ANSWER_STEP_WORK;
        if (subject_overlap(s->subject, text_of(z->filter_subject))) return true;
    }
    return false;
}

/* Gathers the clients of the fronts that this node serves (conn_channel.h). */
static void gather_channels(struct connz *z)
{
    const struct conn *c;
    for (size_t at = 0; (c = map_next(&z->m->listener->channels, &at)) != NULL;) {
        z->rest.work += ANSWER_STEP_WORK;
        if (z->filter_subject[0] == '\0' || channel_listens(z, c)) gather(z, open_row(z, c), SIZE_MAX);
    }
}

static enum connz_phase step_open(struct connz *z, struct json_out *j)
{
    (void)j;
    const struct conn *c = conn_walk_next(&z->walk);
    if (c == NULL && z->fronts) gather_channels(z);
    if (c == NULL) return CONNZ_CLOSED;
    if (z->filter_subject[0] == '\0' || (path_of(c) != NULL && link_listens(z, path_of(c)))) {
        gather(z, open_row(z, c), SIZE_MAX);
        return CONNZ_OPEN;
    }
    conn_walk_subs(&z->walk, c);
    return CONNZ_FILTER;
}

/* Gathers the current connection if one of its subscriptions overlaps filter_subject. */
static enum connz_phase step_filter(struct connz *z, struct json_out *j)
{
    (void)j;
    const struct conn_sub *s = conn_walk_sub(&z->walk);
    if (s == NULL) return CONNZ_OPEN;
    if (!subject_overlap(s->sub.subject, text_of(z->filter_subject))) return CONNZ_FILTER;
    gather(z, open_row(z, s->sub.conn), SIZE_MAX);
    return CONNZ_OPEN;
}

static int entry_compare(const void *a, const void *b)
{
    const struct connz_entry *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    return (x->cid > y->cid) - (x->cid < y->cid);
}

static enum connz_phase step_closed(struct connz *z, struct json_out *j)
{
    const struct listener *l = z->m->listener;
    if (z->closed && z->closed_next < l->closed_count) {
        gather(z, closed_row(&l->closed[z->closed_next]), z->closed_next);
        z->closed_next++;
        return CONNZ_CLOSED;
    }
    if (z->count != 0) qsort(z->entries, z->count, sizeof *z->entries, entry_compare);
    z->rest.work += z->count * ANSWER_STEP_WORK;
    z->next = z->offset < z->count ? (size_t)z->offset : z->count;
    json_out_u64(j, "total", z->count);
    json_out_u64(j, "offset", z->offset);
    json_out_u64(j, "limit", z->limit);
    json_out_array(j, "connections");
    return CONNZ_ROW;
}

/* ---- writing ---- */

/* Splits "host:port" or "[v6]:port" into the members "ip" and "port". */
static void write_address(const char *address, struct json_out *j)
{
    const struct url u = url_split(text_of(address));
    json_out_text(j, "ip", u.host);
    json_out_i64(j, "port", u.port.at == NULL ? 0 : strtol(u.port.at, NULL, 10));
}

static void write_times(const struct connz *z, const struct connz_row *r, struct json_out *j)
{
    int64_t end_ns = r->stop_ns != 0 ? r->stop_ns : env_wall_ns(z->m->env);
    json_out_time(j, "start", r->start_ns);
    json_out_time(j, "last_activity", r->last_ns);
    if (r->stop_ns != 0) {
        json_out_time(j, "stop", r->stop_ns);
        json_out_string(j, "reason", close_reason_text((enum close_reason)r->reason));
    }
    monitor_rtt(j, r->rtt_ns);
    monitor_uptime(j, "uptime", r->uptime_ns);
    monitor_uptime(j, "idle", end_ns > r->last_ns ? (uint64_t)(end_ns - r->last_ns) : 0);
}

static void write_optional(struct json_out *j, const char *key, const char *value)
{
    if (value[0] != '\0') json_out_string(j, key, value);
}

static void write_account(const struct connz *z, const struct connz_row *r, struct json_out *j)
{
    const struct account *a = accounts_get(z->m->o->accounts, text_of(r->account));
    const struct claims_user *u = r->open == NULL ? NULL : r->open->identity.claims;
    write_optional(j, "account", r->account);
    if (u != NULL && z->auth && u->token.bytes != 0) json_out_text(j, "jwt", u->token);
    if (u != NULL) json_out_text(j, "issuer_key", u->jwt.issuer_text);
    if (a != NULL) json_out_text(j, "name_tag", claims_account_name(a));
}

static void write_certificates(const struct conn *c, struct json_out *j)
{
    struct tls_names_summary cert;
    int count = 0;
    while (c->sock != NULL && sock_tls_summary(sock_ws_below(c->sock), count, &cert)) {
        if (count++ == 0) json_out_array(j, "tls_peer_certs");
        json_out_object(j, NULL);
        write_optional(j, "subject", cert.subject);
        json_out_string(j, "spki_sha256", cert.key_sha256);
        json_out_string(j, "cert_sha256", cert.sha256);
        json_out_object_end(j);
    }
    if (count != 0) json_out_array_end(j);
}

static void write_row(const struct connz *z, const struct connz_row *r, struct json_out *j)
{
    json_out_u64(j, "cid", r->cid);
    json_out_string(j, "kind", r->link ? "Leafnode" : "Client");
    if (!r->link) json_out_string(j, "type", r->websocket ? "websocket" : "nats");
    if (r->open != NULL && r->open->sender->conn != r->open)
        json_out_u64(j, "front_cid", r->open->sender->conn->cid);
    write_address(r->address, j);
    write_times(z, r, j);
    json_out_u64(j, "pending_bytes", r->pending);
    json_out_u64(j, "in_msgs", r->in_msgs);
    json_out_u64(j, "out_msgs", r->out_msgs);
    json_out_u64(j, "in_bytes", r->in_bytes);
    json_out_u64(j, "out_bytes", r->out_bytes);
    if (r->stalls != 0) json_out_u64(j, "stalls", r->stalls);
    json_out_u64(j, "subscriptions", r->subs);
    write_optional(j, "name", r->name);
    write_optional(j, "lang", r->lang);
    write_optional(j, "version", r->version);
    if (r->tls_version != NULL) {
        json_out_string(j, "tls_version", r->tls_version);
        json_out_string(j, "tls_cipher_suite", r->tls_cipher);
        if (z->auth && r->open != NULL) write_certificates(r->open, j);
    }
    if (r->tls_first) json_out_bool(j, "tls_first", true);
    if (z->auth || z->user[0] != '\0') {
        write_optional(j, "authorized_user", r->user);
        write_account(z, r, j);
    }
}

/* Returns false if the connection has closed, or has left the ring of closed ones. */
static bool find_row(const struct connz *z, const struct connz_entry *e, struct connz_row *out)
{
    const struct listener *l = z->m->listener;
    if (e->closed_index == SIZE_MAX) {
        const struct conn *c = map_get_u64(&l->by_cid, e->cid);
        if (c == NULL) c = map_get_u64(&l->channels, e->cid);
        if (c == NULL || c->state >= CONN_ENDING) return false;
        *out = open_row(z, c);
        return true;
    }
    if (e->closed_index >= l->closed_count) return false;
    *out = closed_row(&l->closed[e->closed_index]);
    return out->cid == e->cid;
}

static void write_link_subs(const struct connz *z, const struct leaf_path *p, struct json_out *j)
{
    size_t count = 0;
    LIST_FOREACH (const struct leaf_sub, s, &p->subs, sub.in_conn) {
        if (count++ == LINK_SUBS_LISTED_MAX) return;
        if (z->subs == SUBS_NAMES) {
            json_out_text(j, NULL, s->sub.subject);
            continue;
        }
        json_out_object(j, NULL);
        json_out_text(j, "subject", s->sub.subject);
        if (s->sub.queue.bytes != 0) json_out_text(j, "qgroup", s->sub.queue);
        json_out_text(j, "sid", s->key);
        json_out_u64(j, "cid", p->id);
        json_out_object_end(j);
    }
}

static enum connz_phase step_row(struct connz *z, struct json_out *j)
{
    struct connz_row r = {0};
    if (z->next == z->count || z->written == z->limit) {
        json_out_array_end(j);
        json_out_u64(j, "num_connections", z->written);
        return CONNZ_DONE;
    }
    if (!find_row(z, &z->entries[z->next++], &r)) return CONNZ_ROW;
    z->written++;
    json_out_object(j, NULL);
    write_row(z, &r, j);
    if (z->subs == SUBS_NONE || r.open == NULL || r.subs == 0) {
        json_out_object_end(j);
        return CONNZ_ROW;
    }
    json_out_array(j, z->subs == SUBS_DETAIL ? "subscriptions_list_detail" : "subscriptions_list");
    if (path_of(r.open) != NULL) write_link_subs(z, path_of(r.open), j);
    conn_walk_subs(&z->walk, r.open);
    return CONNZ_SUBS;
}

static enum connz_phase step_subs(struct connz *z, struct json_out *j)
{
    const struct conn_sub *s = conn_walk_sub(&z->walk);
    if (s == NULL) {
        json_out_array_end(j);
        json_out_object_end(j);
        return CONNZ_ROW;
    }
    if (z->subs == SUBS_DETAIL) {
        subsz_write_sub(s, j);
    } else {
        json_out_text(j, NULL, s->sub.subject);
    }
    return CONNZ_SUBS;
}

static bool connz_step(struct answer_rest *rest, struct json_out *j)
{
    static enum connz_phase (*const steps[CONNZ_DONE])(struct connz * z, struct json_out * j) = {
        [CONNZ_OPEN] = step_open, [CONNZ_FILTER] = step_filter, [CONNZ_CLOSED] = step_closed,
        [CONNZ_ROW] = step_row,   [CONNZ_SUBS] = step_subs,
    };
    struct connz *z = CONTAINER_OF(rest, struct connz, rest);
    z->phase = steps[z->phase](z, j);
    return z->phase != CONNZ_DONE;
}

static void connz_free(struct answer_rest *rest)
{
    struct connz *z = CONTAINER_OF(rest, struct connz, rest);
    conn_walk_close(&z->walk);
    free(z->entries);
    free(z);
}

/* ---- the request ---- */

static int read_state_and_sort(struct connz *z, struct monitor_query *q)
{
    const char *state = monitor_query_text(q, "state");
    const char *sort = monitor_query_text(q, "sort");
    char lower[8] = "";
    for (size_t i = 0; i + 1 < sizeof lower && state[i] != '\0'; i++)
        lower[i] = (char)tolower((unsigned char)state[i]);
    z->open = state[0] == '\0' || text_has_word(TEXT("open 0 any all 2"), text_of(lower));
    z->closed = text_has_word(TEXT("closed 1 any all 2"), text_of(lower));
    if (!z->open && !z->closed)
        return monitor_query_refuse(q, 400, "error decoding state: %.100s", state);
    /* A connection that is requested by id is shown even if it has closed. */
    if (z->cid != 0 && state[0] == '\0') z->closed = true;
    for (const struct connz_sort *s = connz_sorts; s < ARRAY_END(connz_sorts); s++) {
        if (strcmp(s->name, sort) == 0) z->sort = s;
    }
    if (z->sort == NULL)
        return monitor_query_refuse(q, 400, "invalid sorting option: %.100s", sort);
    if (!z->sort->closed_only || !z->open) return 0;
    return monitor_query_refuse(q, 400, "sort by this is only for closed connections: %s", sort);
}

static int read_query(struct connz *z, struct monitor_query *q)
{
    const char *subs = monitor_query_text(q, "subs");
    z->auth = monitor_query_flag(q, "auth");
    z->fronts = monitor_query_flag(q, "fronts");
    z->offset = monitor_query_number(q, "offset", 0);
    z->limit = monitor_query_limit(q);
    z->cid = monitor_query_number(q, "cid", 0);
    z->user = monitor_query_text(q, "user");
    z->account = monitor_query_text(q, "acc");
    z->filter_subject = monitor_query_text(q, "filter_subject");
    if (strcasecmp(subs, "detail") == 0) {
        z->subs = SUBS_DETAIL;
    } else if (monitor_query_flag(q, "subs")) {
        z->subs = SUBS_NAMES;
    }
    return q->bad ? 400 : read_state_and_sort(z, q);
}

int connz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    struct connz request = {.rest = {.step = connz_step, .free = connz_free}, .m = m};
    int status = read_query(&request, q);
    if (status != 0) return status;
    struct connz *z = check_alloc(sizeof *z);
    *z = request;
    z->now = env_mono(m->env);
    z->now_ns = env_wall_ns(m->env);
    if (monitor_query_text(q, "mqtt_client")[0] != '\0') z->open = z->closed = false;
    z->phase = z->open ? CONNZ_OPEN : CONNZ_CLOSED;
    conn_walk_init(&z->walk, m->listener, &z->rest.work);
    monitor_head(m, j);
    q->rest = &z->rest;
    return 200;
}
