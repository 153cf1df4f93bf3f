/* front_clients.c - see front_clients.h. */
#include "broker/front/front_clients.h"

#include <stdlib.h>
#include <string.h>

#include "broker/core/rights_text.h"
#include "broker/core/sender.h"
#include "store/base/limits.h"

#define FULL_POLL_NS (5 * NS_PER_MS)
#define NAME_BYTES 255 /* The hub shows so much of a client's name, language and version. */

/* ---- telling the hub ---- */

static void tell_sub(struct front_clients *all, uint64_t id, const struct sub *sub, bool added)
{
    const struct conn_sub *s = (const struct conn_sub *)sub;
    if (s->sid.bytes + sub->subject.bytes + sub->queue.bytes > LIMIT_SUBJECT_BYTES) return;
    uint8_t room[LIMIT_SUBJECT_BYTES + 32];
    struct writer w = writer_over(room, sizeof room);
    writer_varint(&w, id);
    writer_text16(&w, s->sid);
    if (added) writer_text16(&w, sub->subject);
    if (added) writer_text16(&w, sub->queue);
    leaf_send_extension(all->link, added ? TEXT("SUB") : TEXT("UNSUB"), writer_all(&w));
}

static void tell_rights(struct front_clients *all, const struct front_client *client)
{
    const struct text rights = {(const char *)client->rights.at, client->rights.bytes};
    if (all->link != NULL && rights.bytes != 0)
        leaf_send_extension(all->link, TEXT("RIGHTS"), rights);
}

/* Follows a second CONNECT or a reload. Of another account's user, only the denies count. */
static void follow_rights(struct front_clients *all, struct front_client *client)
{
    const struct sender *s = client->conn->sender;
    if (client->logins == s->logins) return;
    client->logins = s->logins;
    if (s->rights == NULL && client->rights.bytes == 0) return;
    struct permissions *denies = s->account == all->account ? NULL : sender_denies_copy(s);
    struct writer w = {0};
    writer_varint(&w, client->id);
    rights_text_write(&w, denies != NULL ? denies : s->rights);
    permissions_free(denies);
    slice_release(&client->rights);
    client->rights = slice_copy(w.base, w.bytes);
    writer_free(&w);
    tell_rights(all, client);
}

static void tell_client(struct front_clients *all, struct front_client *client)
{
    client->known = true;
    leaf_send_extension(all->link, TEXT("CLIENT"),
                        (struct text){(const char *)client->hello.at, client->hello.bytes});
    tell_rights(all, client);
}

void front_clients_attach(struct front_clients *all, struct leaf_link *link)
{
    all->link = link;
    LIST_DRAIN (struct front_client, client, &all->full, in_full)
        continue;
    if (link == NULL) return;
    LIST_FOREACH (struct front_client, client, &all->all, node) {
        tell_client(all, client);
        if (client->conn == NULL) continue;
        LIST_FOREACH (const struct sub, sub, &client->conn->subs, in_conn) {
            if (sub->account == all->account) tell_sub(all, client->id, sub, true);
        }
    }
}

void front_clients_subscribed(struct front_clients *all, const struct sub *s, int change)
{
    const struct front_client *client =
        change > 0 ? front_clients_of(all, s->conn) : map_get_u64(&all->by_id, s->conn->cid);
    if (all->link != NULL && client != NULL && client->conn != NULL)
        tell_sub(all, client->id, s, change > 0);
}

/* ---- output ---- */

static void poll_full(struct env_timer *t)
{
    struct front_clients *all = CONTAINER_OF(t, struct front_clients, timer);
    LIST_FOREACH_SAFE (struct front_client, client, &all->full, in_full) {
        if (client->conn != NULL && !buffers_has_room(client->conn)) continue;
        list_remove(&client->in_full);
        front_wire_send_full(all->link, client->id, false);
    }
    if (!list_empty(&all->full)) env_timer_start(t, FULL_POLL_NS);
}

void front_clients_sent(struct front_clients *all, struct conn *c)
{
    struct front_client *client = map_get_u64(&all->by_id, c->cid);
    if (client == NULL) return;
    if (all->link == NULL || list_linked(&client->in_full) || buffers_has_room(c)) return;
    if (list_empty(&all->full)) env_timer_start(&all->timer, FULL_POLL_NS);
    list_push_back(&all->full, &client->in_full);
    front_wire_send_full(all->link, client->id, true);
}

/* An earlier hub says neither which deliveries to list, nor when a pulling client only looks like
 * an onlooker. */
bool front_clients_deliver(struct front_clients *all,
                           struct leaf_link *link,
                           struct leaf_message *lm)
{
    struct worker_search search = {.wanted = lm->m.member != 0 || !all->hub_names_workers};
    lm->m.search = &search;
    leaf_receive_message(link, lm);
    lm->m.search = NULL;
    return search.taken || (search.watched && !all->hub_names_workers);
}

/* ---- the hub's limits ---- */

void front_clients_limit(struct front_clients *all, uint64_t subs_max)
{
    struct router_leaf *links = all->account->leaf;
    bool lower = subs_max < (links->limits_subs ? links->subs_max : UINT64_MAX);
    links->limits_subs = true;
    links->subs_max = subs_max;
    LIST_FOREACH (struct front_client, client, &all->all, node) {
        if (lower && client->conn != NULL && client->conn->sub_count > subs_max)
            conn_subs_recheck(client->conn);
    }
}

void front_clients_drop(struct front_clients *all, uint64_t id)
{
    const struct front_client *client = map_get_u64(&all->by_id, id);
    if (client != NULL && client->conn != NULL) conn_overrun(client->conn);
}

/* ---- life ---- */

static struct slice hello_of(const struct conn *c)
{
    const char *const texts[] = {c->address, c->name, c->lang, c->version};
    struct writer w = {0};
    writer_varint(&w, c->cid);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        writer_text16(&w, (struct text){texts[i], strnlen(texts[i], NAME_BYTES)});
    struct slice hello = slice_copy(w.base, w.bytes);
    writer_free(&w);
    return hello;
}

struct front_client *front_clients_of(struct front_clients *all, struct conn *c)
{
    if (c == NULL) return &all->own;
    struct front_client *client = map_get_u64(&all->by_id, c->cid);
    if (client != NULL && client->conn == NULL) return &all->own;
    if (client != NULL) {
        follow_rights(all, client);
        return client;
    }
    if (c->sock == NULL || all->by_id.count == FRONT_CHANNELS) return &all->own;
    client = check_alloc(sizeof *client);
    client->id = c->cid;
    client->conn = c;
    client->hello = hello_of(c);
    list_init(&client->waiting);
    list_push_back(&all->all, &client->node);
    map_put_u64(&all->by_id, client->id, client);
    if (all->link != NULL) tell_client(all, client);
    follow_rights(all, client);
    return client;
}

void front_clients_remove(struct front_clients *all, struct front_client *client)
{
    CHECK(list_empty(&client->waiting) && client->open == 0);
    CHECK(!list_linked(&client->in_turns) && !list_linked(&client->in_paused));
    (void)map_take_u64(&all->by_id, client->id);
    list_remove(&client->node);
    list_remove(&client->in_full);
    slice_release(&client->hello);
    slice_release(&client->rights);
    writer_free(&client->deliveries);
    free(client);
}

void front_clients_init(struct front_clients *all, struct listener *l, struct account *account)
{
    *all = (struct front_clients){.listener = l, .account = account};
    list_init(&all->own.waiting);
    list_init(&all->all);
    list_init(&all->full);
    env_timer_init(l->o.env, &all->timer, poll_full);
    /* A reload can make a server with clients a front. */
    LIST_FOREACH (struct conn, c, &l->conns, in_listener) {
        if (c->account == account && c->sub_count != 0) (void)front_clients_of(all, c);
    }
}

void front_clients_free(struct front_clients *all)
{
    LIST_FOREACH_SAFE (struct front_client, client, &all->all, node)
        front_clients_remove(all, client);
    if (all->account->leaf != NULL) all->account->leaf->limits_subs = false;
    env_timer_stop(&all->timer);
    map_free(&all->by_id);
}
