/* answers.c - see answers.h. */
#include "broker/core/answers.h"

#include <stdlib.h>

#define UNHEARD_BYTES_MAX MIB(64) /* Further answers are dropped, and their requests time out. */
#define NODES_MAX 16              /* Nodes with subscribers of an inbox that are looked at. */
/* Only a subscription to everything, or to all inboxes, matches a subject with this ending. */
#define NO_INBOX TEXT(".-.-.-.-.-.-.-.-")

struct message answers_no_responders(const struct message *request, char *room)
{
    char *to = room;
    (void)text_copy_to(&to, TEXT("NATS/1.0 503\r\nNats-Subject: "));
    if (request->subject.bytes <= LIMIT_SUBJECT_BYTES) (void)text_copy_to(&to, request->subject);
    (void)text_copy_to(&to, TEXT("\r\n\r\n"));
    return (struct message){.account = request->account,
                            .subject = request->reply,
                            .header = {.at = room, .bytes = (size_t)(to - room)},
                            .answer = true};
}

/* ---- answers that wait ---- */

struct waiting_answer {
    struct list_node node;
    struct answers *owner;
    struct router_watch watch;
    struct mono until;
    struct message message;
    char bytes[]; /* The subject, the header and the body. */
};

static size_t waiting_bytes(const struct message *m)
{
    return sizeof(struct waiting_answer) + m->subject.bytes + m->header.bytes + m->body.bytes;
}

static void waiting_free(struct waiting_answer *w)
{
    CHECK(w->owner->bytes >= waiting_bytes(&w->message));
    w->owner->bytes -= waiting_bytes(&w->message);
    router_unwatch(w->owner->router, &w->watch);
    list_remove(&w->node);
    free(w);
}

static uint32_t subscribers(struct router *r, struct account *a, struct text subject, node_id node)
{
    struct router_node nodes[NODES_MAX];
    size_t count = router_interest(r, a, subject, nodes, NODES_MAX);
    uint32_t sum = 0;
    for (size_t i = 0; i < count && i < NODES_MAX; i++)
        sum += node == 0 || nodes[i].node == node ? nodes[i].members : 0;
    return sum;
}

bool answers_has_client(struct router *r, struct account *a, struct text inbox, node_id node)
{
    char room[LIMIT_SUBJECT_BYTES + 32];
    char *at = room;
    uint32_t all = subscribers(r, a, inbox, node);
    if (all == 0 || inbox.bytes > LIMIT_SUBJECT_BYTES || !text_starts(inbox, TEXT("_INBOX")))
        return all != 0;
    (void)text_copy_to(&at, text_cut(&inbox, '.'));
    (void)text_copy_to(&at, NO_INBOX);
    return all > subscribers(r, a, (struct text){room, (size_t)(at - room)}, node);
}

/* Returns false if the inbox has no client yet. If that client is moving away, answers_keep_unheard
 * gets the answer back. */
static bool try_send(const struct answers *a, const struct message *m)
{
    const struct router_inbound here = {.local = true};
    if (!answers_has_client(a->router, m->account, m->subject, a->node)) return false;
    (void)router_publish_inbound(a->router, m, a->node != 0 ? &here : NULL);
    return true;
}

static void on_interest(struct router_watch *watch)
{
    struct waiting_answer *w = CONTAINER_OF(watch, struct waiting_answer, watch);
    if (!w->owner->only_keeps && try_send(w->owner, &w->message)) waiting_free(w);
}

static void keep(struct answers *a, const struct message *m, struct mono until)
{
    struct waiting_answer *w = check_alloc(waiting_bytes(m));
    char *at = w->bytes;
    w->owner = a;
    w->until = until;
    w->message = (struct message){.account = m->account, .answer = true};
    w->message.subject = text_copy_to(&at, m->subject);
    w->message.header = text_copy_to(&at, m->header);
    w->message.body = text_copy_to(&at, m->body);
    w->watch = (struct router_watch){
        .account = m->account, .subject = w->message.subject, .changed = on_interest};
    a->bytes += waiting_bytes(m);
    list_push_back(&a->waiting, &w->node);
    router_watch(a->router, &w->watch);
}

void answers_init(struct answers *a, struct router *router, node_id node)
{
    *a = (struct answers){.router = router, .node = node};
    list_init(&a->waiting);
}

void answers_send(struct answers *a, const struct message *m, struct mono until)
{
    CHECK(m->answer && m->reply.bytes == 0);
    if (!try_send(a, m)) keep(a, m, until);
}

static void on_unheard(void *ctx, const struct message *m)
{
    struct answers *a = ctx;
    if (a->bytes + waiting_bytes(m) <= UNHEARD_BYTES_MAX) keep(a, m, (struct mono){UINT64_MAX});
}

void answers_keep_unheard(struct answers *a)
{
    a->keeps_unheard = true;
    router_on_unheard(a->router, on_unheard, a);
}

void answers_each(const struct answers *a,
                  void (*each)(void *ctx, const struct message *m),
                  void *ctx)
{
    LIST_FOREACH (const struct waiting_answer, w, &a->waiting, node)
        each(ctx, &w->message);
}

void answers_expire(struct answers *a, struct mono now)
{
    LIST_FOREACH_SAFE (struct waiting_answer, w, &a->waiting, node) {
        if (w->until.ns > now.ns) return;
        waiting_free(w);
    }
}

void answers_close(struct answers *a)
{
    if (a->router == NULL) return;
    if (a->keeps_unheard) router_on_unheard(a->router, NULL, NULL);
    answers_expire(a, (struct mono){UINT64_MAX});
    CHECK(a->bytes == 0);
    a->router = NULL;
}
