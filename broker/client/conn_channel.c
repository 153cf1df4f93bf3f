/* conn_channel.c - see conn_channel.h. */
#include "broker/client/conn_channel.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/core/sender.h"

#define STALL_MESSAGES 64 /* A direct client stalls once for each read, not for each message. */

struct conn *
conn_channel_new(struct conn *link, struct sock *s, const struct conn_channel_hello *hello)
{
    struct listener *l = link->listener;
    struct conn *c = check_alloc(sizeof *c);
    CHECK(link->kind != NULL && !link->dialled && link->account != NULL);
    c->listener = l;
    c->sock = s;
    c->state = CONN_OPEN;
    c->cid = ++l->cid_last;
    c->account = link->account;
    c->sender = sender_new_channel(link->sender, link->kind->sender, c);
    c->sender->id = c->cid;
    c->name = text_dup(hello->name);
    c->lang = text_dup(hello->lang);
    c->version = text_dup(hello->version);
    c->user = check_strdup(link->user);
    (void)snprintf(c->address, sizeof c->address, "%.*s", (int)hello->address.bytes,
                   hello->address.at);
    c->start = c->last = c->active = env_mono(l->o.env);
    c->start_wall_ns = env_wall_ns(l->o.env);
    c->stall.cb = conn_stall_due;
    c->share.rate.cb = shares_limit_due;
    list_init(&c->subs);
    map_init(&c->by_sid, env_random(l->o.env), conn_sub_sid);
    map_put_u64(&l->channels, c->cid, c);
    return c;
}

void conn_channel_free(struct conn *c)
{
    CHECK_EQ(c->sub_count, 0);
    (void)map_take_u64(&c->listener->channels, c->cid);
    if (c->listener->channels.count == 0) map_free(&c->listener->channels);
    conn_drop_input(c);
    sender_close(c->sender);
    map_free(&c->by_sid);
    free(c->name);
    free(c->lang);
    free(c->version);
    free(c->user);
    free(c);
}

void conn_channel_begin(struct conn *c)
{
    const struct conn *link = c->sender->conn;
    CHECK_EQ(c->paused, 0);
    c->sender->kind = link->sender->kind;
    c->identity.user = link->identity.user; /* A reload replaces it. */
    c->last = c->active = link->last;
}

void conn_channel_end(struct conn *c)
{
    c->identity.user = NULL;
    conn_published(c);
    if (c->stalled && c->in_msgs % STALL_MESSAGES == 0) conn_wait_for(c, c->full);
}
