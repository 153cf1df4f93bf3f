/* asset_walk.c - see asset_walk.h. */
#include "broker/monitor/common/asset_walk.h"

#include "store/base/check.h"

void asset_walk_init(struct asset_walk *w, struct state *state, const char *account)
{
    *w = (struct asset_walk){.state = state, .account = text_of(account)};
}

struct stream *asset_walk_stream(struct asset_walk *w)
{
    struct stream *s = state_stream_after(w->state, w->account, text_of(w->name));
    w->next_consumer = 0;
    if (s == NULL) return NULL;
    CHECK(s->config.name.bytes < sizeof w->name);
    memcpy(w->name, s->config.name.at, s->config.name.bytes);
    w->name[s->config.name.bytes] = '\0';
    w->stream = s->id;
    asset_walk_rewind(w);
    return s;
}

static struct consumer *consumer_at(const struct stream *s, struct list_node *at)
{
    return at == &s->consumer_list.head ? NULL : CONTAINER_OF(at, struct consumer, in_stream);
}

/* Finds the successor of a consumer that was deleted. Ids ascend in creation order. */
static struct consumer *first_after(const struct stream *s, uint32_t id)
{
    LIST_FOREACH (struct consumer, c, &s->consumer_list, in_stream) {
        if (c->id > id) return c;
    }
    return NULL;
}

struct consumer *asset_walk_consumer(struct asset_walk *w)
{
    const struct stream *s = state_stream_by_id(w->state, w->stream);
    if (s == NULL || w->next_consumer == 0) return NULL;
    struct consumer *c = state_consumer_by_id(w->state, w->next_consumer);
    if (c == NULL) c = first_after(s, w->next_consumer);
    w->next_consumer = 0;
    if (c == NULL || c->id > w->last_consumer) return NULL;
    const struct consumer *next = consumer_at(s, c->in_stream.next);
    if (next != NULL) w->next_consumer = next->id;
    return c;
}

void asset_walk_rewind(struct asset_walk *w)
{
    const struct stream *s = state_stream_by_id(w->state, w->stream);
    w->next_consumer = 0;
    if (s == NULL || list_empty(&s->consumer_list)) return;
    w->next_consumer = CONTAINER_OF(s->consumer_list.head.next, struct consumer, in_stream)->id;
    w->last_consumer = CONTAINER_OF(s->consumer_list.head.prev, struct consumer, in_stream)->id;
}
