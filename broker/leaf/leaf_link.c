/* leaf_link.c - a link's states, and what each of its operations does.
 *
 * A connection can end in the middle of a delivery. So on_ended only takes the link out of routing,
 * and link_detach does the rest from the scheduler, or when the connection is freed. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/leaf/leaf_codes.h"
#include "broker/leaf/leaf_impl.h"
#include "broker/leaf/leaf_progress.h"
#include "broker/leaf/leaf_pulse.h"
#include "cluster/net/sock_tls.h"
#include "cluster/net/sock_ws.h"
#include "store/base/logger.h"

#define ACTIVATE TEXT("ACTIVATE")
#define INTEREST_WORK 4

static void tell_moved(struct leaf_link *link)
{
    const struct leaf_extension *x = &link->leaf->extension;
    if (x->moved != NULL) x->moved(x->ctx, link);
}

/* ---- ending ---- */

/* A dialer that keeps failing logs its 1st, 2nd, 4th ... failure. */
static void explain(struct leaf_link *link, const char *why)
{
    const struct conn *c = link->conn;
    uint64_t failures = link->dialer == NULL || link->was_up ? 0 : link->dialer->failures;
    if (link->explained) return;
    link->explained = true;
    if (link->dialer != NULL) leaf_progress_failed(link->dialer, why);
    if ((failures & (failures + 1)) != 0) return;
    if (!link->dialled && !link->was_up) {
        conn_complain(link->conn, "Leafnode connection refused: %s", why);
        return;
    }
    if (link->was_up && (link->lame_duck || c->listener->lame_duck)) {
        LOG(INF, "%s - lid:%llu - Leafnode connection to \"%.100s\" closed for a planned stop",
            c->address, (unsigned long long)c->cid, link->name);
        return;
    }
    LOG_CODE(WRN, LOG_LEAF_LINK, "%s - lid:%llu - Leafnode connection to \"%.100s\" closed: %s%s",
             c->address, (unsigned long long)c->cid, link->name, why,
             link->dialer == NULL ? "" : "; dialling again");
}

void leaf_link_end(struct leaf_link *link, enum close_reason reason, const char *why)
{
    if (link->state == LEAF_DOWN) return;
    explain(link, why);
    if (link->upgrade == NULL) conn_error(link->conn, why);
    conn_end(link->conn, PROTO_NONE, reason);
}

static const char *end_reason(const struct leaf_link *link)
{
    const struct conn *c = link->conn;
    const char *tls = c->sock == NULL ? "" : sock_tls_error(sock_ws_below(c->sock));
    if (tls[0] != '\0') return tls;
    if (c->reason == CLOSE_CLIENT_CLOSED) return "the other side closed it";
    if (c->reason == CLOSE_AUTH_TIMEOUT && link->dialled) return "the handshake timed out";
    return close_reason_text(c->reason);
}

static void on_ended(struct conn *c)
{
    struct leaf_link *link = c->link;
    struct leaf_stats *stats = &link->leaf->stats;
    if (link->state == LEAF_DOWN) return;
    leaf_link_count_memory(link, 0);
    link->state = LEAF_DOWN;
    if (c->reason != CLOSE_SHUTDOWN && (link->dialled || link->was_up))
        explain(link, end_reason(link));
    stats->failed += !link->was_up;
    stats->links -= link->was_up;
    stats->stale += c->reason == CLOSE_STALE;
    stats->slow += c->reason == CLOSE_SLOW_PENDING || c->reason == CLOSE_SLOW_DEADLINE;
    if (link->was_up) leaf_account_of(link->leaf, c->account)->link_count--;
    if (link->path != NULL) leaf_path_close(link->path);
    scheduler_push(&link->leaf->ending, &link->in_ending);
}

static void link_detach(struct leaf_link *link)
{
    bool was_up = link->was_up;
    link->was_up = false;
    list_remove(&link->in_ending);
    list_remove(&link->in_announcing);
    wheel_stop(&link->loop_grace);
    wheel_stop(&link->probe);
    list_remove(&link->in_account);
    if (link->path != NULL) {
        leaf_peers_tell_path(link->path, false);
        leaf_path_remove(link->path);
    }
    link->path = NULL;
    if (was_up) tell_moved(link);
    if (link->dialer != NULL) leaf_dial_ended(link, was_up);
}

void leaf_link_end_step(struct scheduler_task *task, struct list_node *item)
{
    (void)task;
    link_detach(CONTAINER_OF(item, struct leaf_link, in_ending));
}

static void on_freed(struct conn *c)
{
    struct leaf_link *link = c->link;
    link_detach(link);
    list_remove(&link->in_leaf);
    char *const texts[] = {link->id,      link->name,  link->cluster, link->domain,
                           link->account, link->hello, link->upgrade};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        free(texts[i]);
    permissions_free(link->granted);
    permissions_free(link->deny);
    free(link);
}

/* ---- coming up ---- */

/* Returns whether `newer` takes the place of `older`, of which the other side has given up. */
static bool replaces(const struct leaf_link *newer, const struct leaf_link *older)
{
    if (newer->dialled || older->dialled)
        return newer->remote != NULL && newer->remote == older->remote;
    if (newer->standby && strcmp(newer->id, older->id) != 0) return false; /* Another front. */
    return newer->name[0] != '\0' && strcmp(newer->name, older->name) == 0 &&
           strcmp(newer->cluster, older->cluster) == 0 &&
           strcmp(newer->account, older->account) == 0;
}

static bool account_is_full(const struct leaf_account *la)
{
    int64_t count = 0;
    if (la->account->max_leafs < 0) return false;
    LIST_FOREACH (const struct leaf_path, p, &la->paths, in_account) {
        count += p->accepted && !p->gone;
    }
    return count >= la->account->max_leafs;
}

void leaf_link_trim(struct leaf_account *la)
{
    int64_t count = 0;
    LIST_FOREACH (const struct leaf_path, p, &la->paths, in_account) {
        if (!p->accepted || p->gone || la->account->max_leafs < 0) continue;
        if (++count > la->account->max_leafs && p->link != NULL)
            leaf_link_end(p->link, CLOSE_MAX_ACCOUNT_CONNS,
                          proto_error_text(PROTO_MAX_ACCOUNT_CONNS));
    }
}

static uint64_t link_site(const struct leaf_link *link)
{
    /* A hub announces its whole cluster, but a spoke that this node has dialled only itself. */
    const char *side = link->dialled && !link->to_hub ? link->id : link->cluster;
    return map_hash(map_hash(0, text_of(side)), text_of(link->account));
}

uint64_t leaf_link_holder(const struct leaf_link *link)
{
    return link->holds ? leaf_path_holder(link->conn->account, link_site(link)) : 0;
}

static void link_open_path(struct leaf_link *link, struct leaf_account *la)
{
    const struct leaf_path description = {.link = link,
                                          .node = link->leaf->parts.self,
                                          .id = link->conn->cid,
                                          .cluster = map_hash(0, text_of(link->cluster)),
                                          .site = link_site(link),
                                          .holds = link->holds,
                                          .to_hub = link->to_hub,
                                          .passes_js = link->passes_js,
                                          .traces = true,
                                          .accepted = !link->dialled};
    link->path = leaf_path_add(la, &description);
    link->conn->sender->kind = link->dialled ? SENDER_DIALLED : SENDER_LEAF;
    leaf_rules_link_site(link);
    leaf_peers_tell_path(link->path, true);
}

void leaf_link_activate(struct leaf_link *link)
{
    if (link->state != LEAF_STANDBY) return;
    struct leaf_account *la = leaf_account_of(link->leaf, link->conn->account);
    LIST_FOREACH (struct leaf_link, older, &la->links, in_account) {
        if (older->state != LEAF_ACTIVE || !replaces(link, older)) continue;
        if (!link->dialled && strcmp(link->id, older->id) != 0) {
            leaf_loops_same_name(link, older);
            return;
        }
        leaf_link_end(older, CLOSE_DUPLICATE_LINK, close_reason_text(CLOSE_DUPLICATE_LINK));
    }
    if (!link->dialled && account_is_full(la)) {
        leaf_link_end(link, CLOSE_MAX_ACCOUNT_CONNS, proto_error_text(PROTO_MAX_ACCOUNT_CONNS));
        return;
    }
    if (link->dialled && link->standby) leaf_send_extension(link, ACTIVATE, (struct text){0});
    leaf_announce_prepare(la);
    link->state = LEAF_ACTIVE;
    link_open_path(link, la);
    list_push_back(&la->links, &link->in_account);
    LOG(INF, "%s - lid:%llu - Leafnode connection to \"%.100s\" is active in account %s",
        link->conn->address, (unsigned long long)link->conn->cid, link->name, la->account->name);
    if (link->hello != NULL && !link->standby) leaf_pulse_start(link->leaf);
    leaf_announce_start(link, link->dialled && link->standby);
    if (link->state == LEAF_ACTIVE) tell_moved(link);
}

void leaf_link_up(struct leaf_link *link)
{
    struct leaf *l = link->leaf;
    if (link->state != LEAF_GREETING) return;
    link->state = LEAF_STANDBY;
    link->was_up = true;
    l->stats.links++;
    l->stats.opened++;
    leaf_account_of(l, link->conn->account)->link_count++;
    tell_moved(link);
    if (!link->standby) leaf_link_activate(link);
}

/* ---- operations ---- */

void leaf_link_check_subs(struct leaf_link *link)
{
    const struct conn *c = link->conn;
    if (link->state != LEAF_ACTIVE || c->dialled) return;
    uint64_t each =
        (link->path->by_key.count + link->clients) / (link->clients + 1); /* Rounded up. */
    if (each > conn_limit(UINT64_MAX, c->identity.max_subs, c->account->max_subs))
        leaf_link_end(link, CLOSE_LINK_REFUSED, proto_error_text(PROTO_MAX_SUBSCRIPTIONS));
}

/* A link has no way to announce a refused subscription again, so it ends and is dialled again. */
static void check_memory(struct leaf_link *link, const struct leaf_account *la)
{
    if (!link->dialled &&
        la->trie.bytes + la->extension_bytes > buffers_budget(link->conn->listener))
        leaf_link_end(link, CLOSE_LINK_REFUSED, proto_error_text(PROTO_MAX_SUBSCRIPTIONS));
}

void leaf_link_count_memory(struct leaf_link *link, uint64_t bytes)
{
    if (bytes == link->extension_bytes || link->state == LEAF_DOWN) return;
    struct leaf_account *la = leaf_account_of(link->leaf, link->conn->account);
    bool grows = bytes > link->extension_bytes;
    la->extension_bytes = la->extension_bytes - link->extension_bytes + bytes;
    link->extension_bytes = bytes;
    if (grows) check_memory(link, la);
}

static void op_interest(struct leaf_link *link, const struct parser_op *op)
{
    struct leaf_path *p = link->path;
    const struct leaf_account *la = p->account;
    uint64_t before_bytes = la->trie.bytes;
    char room[LEAF_ACK_BYTES];
    scheduler_count(link->leaf->env, INTEREST_WORK);
    if (!subject_valid(op->subject) || (op->queue.bytes != 0 && !subject_valid_word(op->queue))) {
        leaf_link_end(link, CLOSE_LINK_REFUSED, "Invalid Subscription");
        return;
    }
    if (!leaf_rules_may_listen(link, op->subject)) return;
    struct text subject = op->subject;
    if (!link->passes_js) subject = leaf_rules_ack_add_site(p->account, subject, link->site, room);
    if (subject.bytes > LIMIT_SUBJECT_BYTES || op->queue.bytes > LIMIT_SUBJECT_BYTES) return;
    leaf_path_interest(p, subject, op->queue, (uint32_t)op->max);
    subject = leaf_rules_ack_filter(link, op->subject, room);
    if (subject.bytes != 0) leaf_path_interest(p, subject, op->queue, (uint32_t)op->max);
    leaf_link_check_subs(link);
    if (la->trie.bytes > before_bytes) check_memory(link, la);
}

static bool says(struct text line, struct text words)
{
    return memmem(line.at, line.bytes, words.at, words.bytes) != NULL;
}

/* A nats-server closes the link itself after each error that is fatal. */
static void op_error(struct leaf_link *link, struct text line)
{
    char text[320];
    (void)snprintf(text, sizeof text, "the other side says %.*s",
                   (int)(line.bytes < 280 ? line.bytes : 280), line.at);
    bool lasting = says(line, TEXT("Loop detected")) || says(line, TEXT("same cluster name"));
    if (lasting && link->dialer != NULL) link->dialer->delay_ns = LEAF_LOOP_DELAY_NS;
    if (link->state == LEAF_ACTIVE && says(line, TEXT("maximum subscriptions"))) {
        conn_complain(link->conn, "%s", text);
        return;
    }
    explain(link, text);
    conn_end(link->conn, PROTO_NONE, CLOSE_LINK_REFUSED);
}

static void op_extension(struct leaf_link *link, const struct parser_op *op)
{
    uint64_t ms = 0;
    if (text_equal(op->queue, LEAF_SLOW)) {
        if (text_to_u64(op->body, &ms) && ms <= UINT32_MAX)
            link->conn->share.slowed.ns = env_mono(link->leaf->env).ns + ms * NS_PER_MS;
    } else if (text_equal(op->queue, LEAF_BEHIND)) {
        if (link->dialled) link->conn->share.behind = text_equal(op->body, TEXT("1"));
    } else if (text_equal(op->queue, LEAF_PULSE)) {
        link->pulses |= link->dialled;
    } else if (!text_equal(op->queue, ACTIVATE)) {
        struct reader r = reader_of(op->body.at, op->body.bytes);
        if (link->extension == NULL || link->state == LEAF_DOWN) return;
        if (!link->hooks->received(link, op->queue, &r) || r.bad || reader_left(&r) != 0)
            leaf_link_end(link, CLOSE_PROTOCOL, "an operation of the front's session is invalid");
    } else if (!link->dialled) {
        leaf_link_activate(link);
    }
}

static void on_op(struct conn *c, const struct parser_op *op, struct slice owner)
{
    struct leaf_link *link = c->link;
    enum parser_verb verb = op->verb;
    bool active = link->state == LEAF_ACTIVE;
    if (active && (verb == PARSER_LEAF_MSG || verb == PARSER_LEAF_HMSG)) {
        leaf_messages_received(link, op, owner);
    } else if (active && (verb == PARSER_LEAF_SUB || verb == PARSER_LEAF_UNSUB)) {
        op_interest(link, op);
    } else if (verb == PARSER_LEAF_EXT && link->was_up && link->hello != NULL) {
        op_extension(link, op);
    } else if (verb == PARSER_CONNECT && !link->dialled && link->state == LEAF_GREETING) {
        leaf_handshake_connect(link, op);
    } else if (verb == PARSER_INFO) {
        if (link->dialled) leaf_handshake_info(link, op);
    } else if (verb == PARSER_MINUS_ERR) {
        op_error(link, op->json);
    } else if (verb != PARSER_PLUS_OK) {
        leaf_link_end(link, CLOSE_LINK_REFUSED, "this operation is not expected on the link now");
    }
}

/* A message above max_payload is read and dropped, so that it does not end the link. */
static enum parser_result on_parse(struct conn *c, struct text in, struct parser_op *op)
{
    struct leaf_link *link = c->link;
    if (link->upgrade != NULL) return leaf_upgrade_parse(link, in, op);
    const struct parser_limits limits = {.control_line_bytes = LIMIT_CONTROL_LINE_BYTES,
                                         .payload_bytes = link->was_up ? LIMIT_PAYLOAD_BYTES : 0,
                                         .auth_pending = c->limits.auth_pending && !link->dialled,
                                         .leaf = true};
    enum parser_result result = parser_next(&limits, in, op);
    if (result != PARSER_ARGUMENTS) return result;
    leaf_link_end(link, CLOSE_PROTOCOL, "an operation has invalid arguments");
    return result;
}

struct leaf_link *leaf_link_new(struct leaf *l, struct sock *s)
{
    static const struct conn_kind kind = {.sender = &leaf_messages_sender,
                                          .parse = on_parse,
                                          .op = on_op,
                                          .info = leaf_handshake_write_info,
                                          .admitted = leaf_handshake_admitted,
                                          .ended = on_ended,
                                          .freed = on_freed,
                                          .read_ahead = leaf_messages_tell_behind};
    struct leaf_link *link = check_alloc(sizeof *link);
    link->leaf = l;
    char **const texts[] = {&link->id, &link->name, &link->cluster, &link->domain, &link->account};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        *texts[i] = check_strdup("");
    link->isolated = l->o->leaf.isolate;
    link->conn = conn_new_link(l->parts.listener, s, &kind);
    link->conn->link = link;
    list_push_back(&l->links, &link->in_leaf);
    return link;
}
