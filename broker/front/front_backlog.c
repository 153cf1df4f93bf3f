/* front_backlog.c - see front_backlog.h. */
#include "broker/front/front_backlog.h"

#include <stdlib.h>

#include "broker/core/sender.h"

#define LINE_BYTES 32 /* About what a message needs on the link beside its texts. */

struct waiting {
    struct list_node node;
    struct leaf_message lm; /* Its texts follow `channels`. */
    size_t bytes, count;
    uint64_t channels[]; /* Some may have closed. */
};

/* Writes a message, and charges it to the channels in `found`. */
static void write_message(struct front_channels *all, const struct leaf_message *lm)
{
    size_t bytes = front_wire_bytes(lm) + LINE_BYTES;
    if (lm->m.member != 0) front_wire_send(all->link, TEXT("TO"), &lm->m.member, 1);
    if (!leaf_send_message(all->link, lm)) return;
    front_window_count(&all->window, bytes);
    for (size_t i = 0; i < all->found_count; i++) {
        struct front_channel *c = all->found[i];
        front_window_charge(&all->window, &c->flow, bytes);
        if (c->conn == NULL) continue;
        c->conn->out_msgs++;
        c->conn->out_bytes += lm->m.header.bytes + lm->m.body.bytes;
    }
}

static void waiting_free(struct front_backlog *b, struct waiting *w)
{
    for (size_t i = 0; i < w->count; i++) {
        struct front_channel *c = front_channels_get(b->channels, w->channels[i]);
        /* A faulty front may have given the id of a closed channel to a new one. */
        if (c != NULL)
            c->backlog_bytes -= w->bytes < c->backlog_bytes ? w->bytes : c->backlog_bytes;
    }
    CHECK(b->channels->backlog_bytes >= w->bytes);
    b->channels->backlog_bytes -= w->bytes;
    front_channels_count(b->channels);
    list_remove(&w->node);
    free(w);
}

static bool is_wanted(const struct front_backlog *b, const struct waiting *w)
{
    for (size_t i = 0; i < w->count; i++) {
        const struct front_channel *c = front_channels_get(b->channels, w->channels[i]);
        if (c != NULL && !c->dropped) return true;
    }
    return false;
}

static void drop_unwanted(struct front_backlog *b)
{
    LIST_FOREACH_SAFE (struct waiting, w, &b->messages, node) {
        if (!is_wanted(b, w)) waiting_free(b, w);
    }
}

/* Subscribers that are not known, such as the front's own leaf nodes, can only lose the link. */
static void shed(struct front_backlog *b, uint64_t most)
{
    struct front_channels *all = b->channels;
    for (drop_unwanted(b); b->channels->backlog_bytes > most && all->link->state == LEAF_ACTIVE;
         drop_unwanted(b)) {
        struct front_channel *slowest = &all->own;
        LIST_FOREACH (struct front_channel, c, &all->list, node) {
            if (!c->dropped && c->backlog_bytes > slowest->backlog_bytes) slowest = c;
        }
        if (slowest == &all->own) {
            conn_overrun(all->link->conn);
        } else {
            slowest->dropped = true;
            front_wire_send(all->link, TEXT("DROP"), &slowest->id, 1);
        }
    }
}

static void keep(struct front_backlog *b, const struct leaf_message *lm)
{
    const struct front_channels *all = b->channels;
    uint64_t most = all->link->conn->listener->o.broker->max_pending;
    size_t bytes = sizeof(struct waiting) + all->found_count * sizeof(uint64_t);
    struct waiting *w = check_alloc(bytes + front_wire_bytes(lm));
    w->bytes = bytes + front_wire_bytes(lm);
    w->count = all->found_count;
    w->lm = front_wire_copy(lm, w->channels + w->count);
    for (size_t i = 0; i < w->count; i++) {
        w->channels[i] = all->found[i]->id;
        all->found[i]->backlog_bytes += w->bytes;
    }
    list_push_back(&b->messages, &w->node);
    b->channels->backlog_bytes += w->bytes;
    front_channels_count(all);
    if (!is_wanted(b, w)) {
        waiting_free(b, w);
        return;
    }
    if (b->channels->backlog_bytes > most / 4 * 3 || buffers_crowded(all->link->conn))
        sender_stall(lm->m.from, 0);
    if (b->channels->backlog_bytes > most) shed(b, most);
    buffers_enforce(all->link->conn);
}

static bool must_wait(const struct front_backlog *b, const struct message *m)
{
    struct front_channels *all = b->channels;
    if (m->from == NULL && (m->answer || m->deliver.bytes != 0)) return false;
    for (size_t i = 0; i < all->found_count; i++) {
        struct front_channel *c = all->found[i];
        if (c->backlog_bytes != 0 || c->dropped || !front_window_admits(&all->window, &c->flow))
            return true;
    }
    return false;
}

void front_backlog_send(struct front_backlog *b, const struct leaf_message *lm)
{
    struct leaf_message out = *lm;
    front_channels_find(b->channels, message_route(&lm->m), lm->groups);
    out.m.member = front_channels_offer(b->channels, lm);
    if (must_wait(b, &out.m)) {
        keep(b, &out);
    } else {
        write_message(b->channels, &out);
    }
}

bool front_backlog_drain(struct front_backlog *b)
{
    struct front_channels *all = b->channels;
    bool any = false;
    while (!list_empty(&b->messages) && front_window_is_open(&all->window)) {
        struct waiting *w = CONTAINER_OF(list_first(&b->messages), struct waiting, node);
        front_channels_find(all, message_route(&w->lm.m), w->lm.groups);
        if (is_wanted(b, w)) write_message(all, &w->lm);
        waiting_free(b, w);
        any = true;
    }
    return any;
}

void front_backlog_init(struct front_backlog *b, struct front_channels *channels)
{
    *b = (struct front_backlog){.channels = channels};
    list_init(&b->messages);
}

void front_backlog_free(struct front_backlog *b)
{
    LIST_FOREACH_SAFE (struct waiting, w, &b->messages, node)
        waiting_free(b, w);
    CHECK_EQ(b->channels->backlog_bytes, 0);
}
