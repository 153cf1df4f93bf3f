/* front_answers.c - see front_answers.h. */
#include "broker/front/front_answers.h"

#include <stdlib.h>

#include "broker/front/front_wire.h"
#include "broker/js/common/runtime.h"
#include "raft/propose.h"
#include "store/base/levels.h"
#include "store/state/parked_answers.h"

#define LOOK_NS (50 * NS_PER_MS)
#define IDLE_LOOK_NS NS_PER_S /* While no answer waits. */

struct parking {
    struct proposal proposal;
    struct front_request *request;
};

struct taking {
    struct proposal proposal;
    struct front_answers *all; /* NULL after front_answers_free. */
    uint64_t id;
    struct message answer; /* Its texts follow the struct. */
};

/* ---- parking ---- */

static void parked(struct proposal *p, const void *result)
{
    struct parking *parking = CONTAINER_OF(p, struct parking, proposal);
    (void)result;
    front_request_release(parking->request);
    free(parking);
}

void front_answers_park(struct front_answers *all,
                        const struct message *answer,
                        struct front_request *request)
{
    struct engine *e = all->engine;
    struct session_result kept;
    if (front_request_result(request, &kept)) return;
    env_timer_start(&all->timer, LOOK_NS);
    if (state_level(e->o.state) < LEVEL_PARKED_ANSWERS || e->disk_full) {
        struct mono until = {env_mono(e->o.env).ns + LIMIT_PARKED_S * NS_PER_S};
        if (all->in_memory.bytes <= LIMIT_PARKED_BYTES)
            answers_send(&all->in_memory, answer, until);
        return;
    }
    const struct command_answer_park c = {text_of(answer->account->name), answer->subject,
                                          answer->header, answer->body};
    size_t texts = c.account.bytes + c.subject.bytes + c.header.bytes + c.body.bytes;
    struct parking *parking = check_alloc(sizeof *parking);
    *parking = (struct parking){.proposal.done = parked, .request = front_request_ref(request)};
    entry_put_answer_park(propose_open(e->o.group, 2 * (size_t)ENTRY_SESSION_BYTES + texts), &c);
    front_request_tag(request, e->o.group, 1);
    propose_close(e->o.group, &parking->proposal);
}

/* ---- sending ---- */

static void taken(struct proposal *p, const void *result)
{
    struct taking *t = CONTAINER_OF(p, struct taking, proposal);
    const struct apply_result *r = result;
    if (t->all != NULL) {
        (void)map_take_u64(&t->all->taking, t->id);
        if (r->error == JS_OK && r->count == 1)
            (void)router_publish(t->all->engine->o.router, &t->answer);
    }
    free(t);
}

static void take_if_wanted(struct front_answers *all, const struct parked_answer *p)
{
    struct engine *e = all->engine;
    struct account *account = accounts_get(e->o.accounts, p->of.account);
    if (account == NULL || map_get_u64(&all->taking, p->id) != NULL) return;
    if (!answers_has_client(e->o.router, account, p->of.subject, e->o.self)) return;
    const struct leaf_message answer = {.m = {.account = account,
                                              .subject = p->of.subject,
                                              .header = p->of.header,
                                              .body = p->of.body}};
    struct taking *t = check_alloc(sizeof *t + front_wire_bytes(&answer));
    *t = (struct taking){.proposal.done = taken, .all = all, .id = p->id};
    t->answer = front_wire_copy(&answer, t + 1).m;
    t->answer.answer = true;
    map_put_u64(&all->taking, t->id, t);
    entry_put_answer_take(propose_open(e->o.group, ENTRY_SESSION_BYTES),
                          &(struct command_answer_take){t->id});
    propose_close(e->o.group, &t->proposal);
}

static void look(struct env_timer *t)
{
    struct front_answers *all = CONTAINER_OF(t, struct front_answers, timer);
    const struct engine *e = all->engine;
    const struct list *waiting = e->started ? &parked_answers_all(e->o.state)->all : NULL;
    bool idle = waiting == NULL || list_empty(waiting);
    answers_expire(&all->in_memory, env_mono(e->o.env));
    env_timer_start(t, idle ? IDLE_LOOK_NS : LOOK_NS);
    if (idle || all->listener->lame_duck) return;
    LIST_FOREACH (const struct parked_answer, p, waiting, node)
        take_if_wanted(all, p);
}

void front_answers_init(struct front_answers *all, struct engine *e, const struct listener *l)
{
    *all = (struct front_answers){.engine = e, .listener = l};
    answers_init(&all->in_memory, e->o.router, 0);
    env_timer_init(e->o.env, &all->timer, look);
    env_timer_start(&all->timer, IDLE_LOOK_NS);
}

void front_answers_free(struct front_answers *all)
{
    struct taking *t;
    for (size_t at = 0; (t = map_next(&all->taking, &at)) != NULL;)
        t->all = NULL;
    map_free(&all->taking);
    env_timer_stop(&all->timer);
    answers_close(&all->in_memory);
}
