/* reply_rescue.c - see reply_rescue.h. */
#include "broker/js/api/reply_rescue.h"

#include <stdlib.h>

#include "broker/core/answers.h"
#include "broker/js/api/api.h"
#include "broker/js/stream/publish.h"

#define KEEP_NS (3 * NS_PER_S)    /* A node that is still connected has answered by then. */
#define ORPHAN_NS (10 * NS_PER_S) /* Twice the timeout of the client libraries. */
#define KEPT_BYTES_MAX MIB(4)

struct reply_rescue {
    struct list origins;
    size_t bytes;           /* Of the origins' answers. */
    struct answers orphans; /* Those of lost nodes. Each node serves only its own clients. */
};

/* The kept answers of one node's incarnation, oldest first. */
struct origin_answers {
    struct list_node node;
    node_id id;
    uint64_t incarnation;
    struct list answers;
};

struct kept_answer {
    struct list_node node;
    struct engine *engine;
    uint64_t batch;
    uint64_t until_ns;
    struct account *account;
    struct text inbox, body;
    char bytes[];
};

static size_t answer_bytes(const struct kept_answer *k)
{
    return sizeof *k + k->inbox.bytes + k->body.bytes;
}

static void answer_free(struct kept_answer *k)
{
    k->engine->rescue->bytes -= answer_bytes(k);
    list_remove(&k->node);
    free(k);
}

static void orphan_begin(struct kept_answer *k)
{
    struct engine *e = k->engine;
    const struct message m = {
        .account = k->account, .subject = k->inbox, .body = k->body, .answer = true};
    answers_send(&e->rescue->orphans, &m, (struct mono){env_mono(e->o.env).ns + ORPHAN_NS});
    answer_free(k);
}

/* Drops the first answers of a list: those that are too old, or of batches up to `batch`. */
static void drop_front(struct list *answers, uint64_t now_ns, uint64_t batch)
{
    LIST_FOREACH_SAFE (struct kept_answer, k, answers, node) {
        if (k->until_ns > now_ns && k->batch > batch) return;
        answer_free(k);
    }
}

static struct origin_answers *origin_of(struct engine *e, node_id id, uint64_t incarnation)
{
    LIST_FOREACH (struct origin_answers, o, &e->rescue->origins, node) {
        if (o->id == id && o->incarnation == incarnation) return o;
    }
    struct origin_answers *o = check_alloc(sizeof *o);
    o->id = id;
    o->incarnation = incarnation;
    list_init(&o->answers);
    list_push_back(&e->rescue->origins, &o->node);
    return o;
}

/* Writes the answer that the request's own node sends. Returns false if it sends none yet. */
static bool answer_write(struct engine *e, const struct state_reply *reply, struct writer *w)
{
    const struct apply_result *r = reply->result;
    if (r->rest.from != 0 || r->removal != 0) return false;
    if (reply->type == COMMAND_ACK) return r->error == JS_OK;
    if (reply->type != COMMAND_PUBLISH && reply->type != COMMAND_ATOMIC)
        return api_answer_result(e, reply->note.about, r, w);
    if (reply->stream == NULL) return false;
    publish_result(reply->stream->engine, r, reply->note.about, w);
    return true;
}

static struct kept_answer *
answer_new(struct engine *e, struct account *a, const struct state_reply *reply, struct text body)
{
    struct text to = reply->note.to;
    struct kept_answer *k = check_alloc(sizeof *k + to.bytes + body.bytes);
    char *at = k->bytes;
    k->engine = e;
    k->batch = reply->batch;
    k->until_ns = env_mono(e->o.env).ns + KEEP_NS;
    k->account = a;
    k->inbox = text_copy_to(&at, to);
    k->body = text_copy_to(&at, body);
    e->rescue->bytes += answer_bytes(k);
    return k;
}

void reply_rescue_keep(void *engine, const struct state_reply *reply)
{
    struct engine *e = engine;
    if (e->o.cluster == NULL || reply->origin == e->o.self) return;
    /* A node that replays its log or catches up meets requests that timed out long ago. */
    if (env_wall_ns(e->o.env) - state_now(e->o.state).ns > (int64_t)ORPHAN_NS) return;
    struct origin_answers *o = origin_of(e, reply->origin, reply->incarnation);
    drop_front(&o->answers, 0, reply->note.answered);
    struct account *a = accounts_get(e->o.accounts, reply->note.account);
    size_t bytes = e->rescue->bytes + e->rescue->orphans.bytes;
    if (a == NULL || reply->note.to.bytes == 0 || bytes > KEPT_BYTES_MAX) return;
    struct writer w = {0};
    if (answer_write(e, reply, &w)) {
        struct kept_answer *k = answer_new(e, a, reply, writer_all(&w));
        list_push_back(&o->answers, &k->node);
        const struct cluster_peer *p = cluster_peer(e->o.cluster, reply->origin);
        if (p == NULL || !p->up) orphan_begin(k);
    }
    writer_free(&w);
}

void reply_rescue_peer_lost(struct engine *e, node_id node)
{
    LIST_FOREACH (struct origin_answers, o, &e->rescue->origins, node) {
        if (o->id != node) continue;
        LIST_FOREACH_SAFE (struct kept_answer, answer, &o->answers, node) {
            orphan_begin(answer);
        }
    }
}

static void drop_until(struct engine *e, uint64_t now_ns)
{
    answers_expire(&e->rescue->orphans, (struct mono){now_ns});
    LIST_FOREACH_SAFE (struct origin_answers, o, &e->rescue->origins, node) {
        drop_front(&o->answers, now_ns, 0);
        if (!list_empty(&o->answers)) continue;
        list_remove(&o->node);
        free(o);
    }
}

void reply_rescue_tick(struct engine *e)
{
    drop_until(e, env_mono(e->o.env).ns);
}

void reply_rescue_init(struct engine *e)
{
    e->rescue = arena_alloc(&e->parts, sizeof *e->rescue);
    list_init(&e->rescue->origins);
    answers_init(&e->rescue->orphans, e->o.router, e->o.self);
}

void reply_rescue_free(struct engine *e)
{
    drop_until(e, UINT64_MAX);
}
