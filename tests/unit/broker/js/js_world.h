/* js_world.h - the engine on the real state machine and store, with a group of one that commits at
 * the end of each turn. Time moves when the test says so. Include once, in a test program: it
 * defines the calls of raft/group.h that the engine makes. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "broker/core/sender.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver_ahead.h"
#include "broker/js/engine.h"
#include "raft/group_time.h"
#include "raft/propose.h"
#include "store/base/err.h"
#include "store/state/command/entry.h"
#include "tests/lib/mem_kv.h"
#include "tests/unit/broker/fake.h"

#define WORLD_SELF 7
#define WORLD_BOOTS 3

/* ---- a group of one ---- */

struct world {
    struct fake_env env;
    struct mem_kv *disk;
    struct store *store;
    struct state *state;
    struct state_watcher watcher;
    struct router *router;
    struct accounts *accounts;
    struct account *account;
    struct engine *engine;
    struct env_defer commit;
    struct writer open;
    size_t command_at; /* Where its last command begins. */
    struct list proposals, applying, reads;
    uint32_t commands, command;
    uint64_t number;
    log_index index;
    log_index unapplied; /* So many entries after `index` count as committed. */
    int64_t skipped_ns; /* as the leader says it when the clock jumped */
    unsigned pieces;    /* Commands that were proposed as pieces. */
    bool leaderless;    /* nothing is committed, no read is answered */
};
static struct world *world;
/* A client with all rights, whose connection has closed. */
static struct sender world_sender = {.refs = 1, .login = &world_sender, .workers = {{&world_sender.workers.head, &world_sender.workers.head}}};

struct writer *propose_open(struct group *g, size_t bytes_max)
{
    (void)g, (void)bytes_max;
    world->command_at = world->open.bytes;
    return &world->open;
}
struct writer *propose_command(struct group *g, size_t *at)
{
    (void)g;
    *at = world->command_at;
    return &world->open;
}
void propose_close(struct group *g, struct proposal *p)
{
    (void)g;
    if (p != NULL) {
        p->command = world->commands;
        list_push_back(&world->proposals, &p->node);
    }
    world->commands++;
    env_defer(&world->env.base, &world->commit);
}
void propose_close_piece(struct group *g, struct proposal *p)
{
    world->pieces++;
    propose_close(g, p);
}
uint64_t propose_window(const struct group *g)
{
    (void)g;
    return MIB(2);
}
void propose_account(struct group *g, uint32_t account)
{
    (void)g;
    (void)account;
}
uint64_t propose_outstanding(const struct group *g)
{
    (void)g;
    return world->open.bytes;
}
uint64_t propose_newest(const struct group *g)
{
    (void)g;
    return 0;
}
bool propose_passed(const struct group *g, uint64_t number)
{
    (void)g, (void)number;
    return true;
}
uint64_t propose_incarnation(const struct group *g)
{
    (void)g;
    return WORLD_BOOTS;
}
void read_index_start(struct group *g, struct read_index *r)
{
    (void)g;
    list_push_back(&world->reads, &r->node);
    env_defer(&world->env.base, &world->commit);
}
void read_index_cancel(struct read_index *r)
{
    list_remove(&r->node);
}
size_t group_members(const struct group *g, struct group_member *out, size_t max)
{
    (void)g;
    if (max != 0) out[0] = (struct group_member){.id = WORLD_SELF, .name = "n1", .voter = true};
    return 1;
}
size_t group_peers(const struct group *g, struct group_peer_status *out, size_t max)
{
    (void)g, (void)out, (void)max;
    return 0;
}
int64_t group_time(struct group *g)
{
    (void)g;
    return engine_now(world->engine);
}
bool group_time_rewinds(struct group *g)
{
    (void)g;
    return false;
}
void group_peer_remote(struct group *g, node_id peer, bool remote)
{
    (void)g, (void)peer, (void)remote;
}
log_index group_applied(const struct group *g)
{
    (void)g;
    return world->index;
}
log_index group_committed(const struct group *g)
{
    (void)g;
    return world->index + world->unapplied;
}
void group_handover(struct group *g, node_id wanted, void (*done)(void *ctx), void *ctx)
{
    (void)g, (void)wanted, (void)done, (void)ctx;
}

bool group_allow_user_transfer(struct group *g)
{
    (void)g;
    return true;
}

bool group_leads(const struct group *g)
{
    (void)g;
    return false;
}

void group_absent(struct group *g, node_id id)
{
    (void)g, (void)id;
}

int group_member_remove(struct group *g, node_id id)
{
    (void)g, (void)id;
    return E_NOTLEADER;
}
bool group_has_member(const struct group *g, node_id id)
{
    (void)g;
    return id == WORLD_SELF;
}
log_index group_removed(const struct group *g)
{
    (void)g;
    return 0;
}

static inline void world_result(void *ctx, const struct apply_result *r)
{
    (void)ctx;
    uint32_t command = world->command++;
    struct list_node *n = list_first(&world->applying);
    if (n == NULL || CONTAINER_OF(n, struct proposal, node)->command != command) return;
    list_remove(n);
    struct proposal *p = CONTAINER_OF(n, struct proposal, node);
    p->done(p, r);
}
static inline void world_batch(void *ctx, node_id origin, uint64_t incarnation, uint64_t number)
{
    (void)ctx, (void)origin, (void)incarnation, (void)number;
}
static inline void world_batch_done(void *ctx)
{
    (void)ctx;
}

static inline void world_commit(struct env_defer *d)
{
    (void)d;
    if (world->leaderless) return;
    if (world->commands != 0) {
        /* As the group does: everything before is applied. */
        struct text commands = writer_all(&world->open);
        if (world->engine != NULL) {
            deliver_ahead_batch(world->engine, commands, true);
            deliver_ahead_end(world->engine);
        }
        struct writer w;
        writer_init(&w, world->open.bytes + 64);
        writer_u8(&w, ENTRY_FORMAT);
        writer_i64(&w, env_wall_ns(&world->env.base));
        writer_i64(&w, world->skipped_ns);
        writer_u64(&w, WORLD_SELF);
        writer_u64(&w, WORLD_BOOTS);
        writer_u64(&w, ++world->number);
        writer_u32(&w, (uint32_t)world->open.bytes);
        writer_put(&w, world->open.base, world->open.bytes);
        struct slice entry = writer_take(&w);
        world->open.bytes = 0;
        world->commands = world->command = 0;
        list_splice(&world->applying, &world->proposals);
        world->index++;
        state_apply(world->state, world->index, 1, entry);
        slice_release(&entry);
    }
    struct list now;
    list_init(&now);
    list_splice(&now, &world->reads);
    struct list_node *at;
    while ((at = list_pop_front(&now)) != NULL) {
        struct read_index *r = CONTAINER_OF(at, struct read_index, node);
        r->done(r);
    }
}

/* ---- clients ---- */

struct inbox {
    struct sub sub;
    unsigned count;
    char subject[256], reply[512], header[4096], body[8192]; /* of the last message */
    char all[65536]; /* bodies of all, each with a newline */
};

static inline bool inbox_deliver(struct sub *s, const struct message *m)
{
    struct inbox *i = s->owner;
    i->count++;
    snprintf(i->subject, sizeof i->subject, "%.*s", (int)m->subject.bytes, m->subject.at);
    snprintf(i->reply, sizeof i->reply, "%.*s", (int)m->reply.bytes, m->reply.at);
    snprintf(i->header, sizeof i->header, "%.*s", (int)m->header.bytes, m->header.at);
    snprintf(i->body, sizeof i->body, "%.*s", (int)m->body.bytes, m->body.at);
    size_t used = strlen(i->all);
    snprintf(i->all + used, sizeof i->all - used, "%.*s\n", (int)m->body.bytes, m->body.at);
    return true;
}
static inline void inbox_open(struct inbox *i, const char *subject, const char *queue)
{
    *i = (struct inbox){0};
    i->sub = (struct sub){.account = world->account,
                          .subject = text_of(subject),
                          .queue = text_of(queue),
                          .kind = SUB_CLIENT,
                          .deliver = inbox_deliver,
                          .owner = i};
    router_subscribe(world->router, &i->sub);
}
static inline void inbox_close(struct inbox *i)
{
    router_unsubscribe(world->router, &i->sub);
}
static inline void inbox_clear(struct inbox *i)
{
    i->count = 0;
    i->subject[0] = i->reply[0] = i->header[0] = i->body[0] = i->all[0] = '\0';
}

static inline void world_turn(void)
{
    fake_turn(&world->env);
}
static inline void world_wait(uint64_t ns)
{
    fake_advance(&world->env, ns);
}
/* Returns how many took it. */
static inline size_t
publish_with(const char *subject, const char *reply, const char *header, const char *body)
{
    struct message m = {.account = world->account,
                        .subject = text_of(subject),
                        .reply = text_of(reply),
                        .header = text_of(header),
                        .body = text_of(body),
                        .from = &world_sender};
    return router_publish(world->router, &m);
}
/* A request and the end of its turn; the answer is in world_answer. */
static struct inbox world_answer;
static const char *request_with(const char *subject, const char *header, const char *body)
{
    inbox_clear(&world_answer);
    publish_with(subject, "_INBOX.answer", header, body);
    world_turn();
    return world_answer.body;
}
static const char *request(const char *subject, const char *body)
{
    return request_with(subject, NULL, body);
}
/* Text with ' for ". */
static const char *json(const char *text)
{
    static char rooms[8][4096];
    static unsigned at;
    char *out = rooms[at++ % 8];
    size_t i = 0;
    for (; text[i] != '\0' && i < sizeof rooms[0] - 1; i++)
        out[i] = text[i] == '\'' ? '"' : text[i];
    out[i] = '\0';
    return out;
}

#define assert_holds(text, part)                                                                   \
    do {                                                                                           \
        const char *have_ = (text), *want_ = (part);                                               \
        if (strstr(have_, want_) == NULL) fail_msg("'%s' isn't in '%s'", want_, have_);            \
    } while (0)

/* ---- the disk ---- */

static inline void world_flushed(void *ctx, struct store_at at)
{
    (void)at;
    *(bool *)ctx = true;
}
/* What was published lies on disk, and nowhere else. */
static inline void world_cool(void)
{
    bool done = false;
    assert_int_equal(state_flush(world->state, world_flushed, &done), 0);
    fake_work(&world->env);
    assert_true(done);
    store_applied(world->store, state_at(world->state), GIB(1));
}
/* What threads read from disk comes back, or doesn't. */
static inline void world_disk(void)
{
    for (int i = 0; i < 3; i++) {
        fake_work(&world->env);
        world_turn();
    }
}

/* ---- what most tests begin with ---- */

#define NEXT "$JS.API.CONSUMER.MSG.NEXT.S.c" /* a pull from consumer c of stream S */

static inline void stream(const char *name, const char *more)
{
    char subject[100], body[1000];
    snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.%s", name);
    snprintf(body, sizeof body, "{'name':'%s'%s}", name, more);
    assert_holds(request(subject, json(body)), json("'did_create':true"));
}
static inline void consumer(const char *stream_name, const char *name, const char *config)
{
    char subject[200], body[1000];
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.%s.%s", stream_name, name);
    snprintf(body, sizeof body, "{'stream_name':'%s','config':{%s}}", stream_name, config);
    const char *answer = request(subject, json(body));
    if (strstr(answer, "consumer_create_response\",\"stream_name") == NULL) fail_msg("%s", answer);
}
static inline void publish(const char *subject, const char *body)
{
    assert_int_not_equal(publish_with(subject, NULL, NULL, body), 0);
    world_turn();
}

/* As soon as all nodes speak it. */
static inline void world_level(uint32_t to)
{
    entry_put_level(propose_open(NULL, 16), &(struct command_level){.level = to});
    propose_close(NULL, NULL);
    world_turn();
}

static inline void world_engine(struct world *w)
{
    struct engine_options eo = {.env = &w->env.base,
                                .max_pending = MIB(64),
                                .router = w->router,
                                .accounts = w->accounts,
                                .state = w->state,
                                .self = WORLD_SELF,
                                .server_name = "n1",
                                .server_id = "N1",
                                .version = "2.14.0",
                                .max_payload = MIB(1)};
    w->engine = engine_new(&eo);
    engine_start(w->engine);
    engine_watcher(w->engine, &w->watcher);
    w->watcher.batch = world_batch;
    w->watcher.result = world_result;
    w->watcher.batch_done = world_batch_done;
    engine_leadership(w->engine, WORLD_SELF, true);
}
/* The node stopped when all was flushed, and is there again: its log has nothing to replay. */
static inline void world_restart(void)
{
    engine_free(world->engine);
    world_engine(world);
    world_turn();
}

static inline int world_open_with_budget(void **test, uint64_t budget_bytes)
{
    struct world *w = world = check_alloc(sizeof *w);
    struct store_at at;
    fake_env_init(&w->env);
    w->disk = mem_kv_new();
    w->commit.cb = world_commit;
    writer_init(&w->open, 4096);
    list_init(&w->proposals);
    list_init(&w->applying);
    list_init(&w->reads);
    struct store_options so = {
        .env = &w->env.base, .kv = mem_kv_open(w->disk), .budget_bytes = budget_bytes};
    assert_int_equal(store_open(&so, &w->store, &at), 0);
    struct state_options o = {.store = w->store, .at = at, .watcher = &w->watcher};
    assert_int_equal(state_open(&o, &w->state), 0);
    w->accounts = accounts_new();
    w->account = accounts_global(w->accounts);
    w->account->jetstream = true;
    w->account->max_memory = w->account->max_storage = w->account->max_streams = -1;
    w->account->max_consumers = w->account->max_ack_pending = -1;
    struct router_options ro = {.env = &w->env.base, .self = WORLD_SELF};
    w->router = router_new(&ro);
    world_engine(w);
    inbox_open(&world_answer, "_INBOX.answer", NULL);
    world_level(2); /* The engine answers no request while a new cluster is at level 1. */
    world_turn();
    *test = w;
    return 0;
}

static inline int world_open(void **test)
{
    return world_open_with_budget(test, MIB(64));
}

static inline int world_close(void **test)
{
    struct world *w = *test;
    assert_int_equal(w->engine->stuck, 0);
    inbox_close(&world_answer);
    engine_free(w->engine);
    world->engine = NULL;
    world_commit(&w->commit); /* what was in flight comes back to an engine that stopped */
    state_close(w->state);
    store_close(w->store);
    mem_kv_free(w->disk);
    router_free(w->router);
    accounts_free(w->accounts);
    writer_free(&w->open);
    free(w);
    return 0;
}

#define WORLD_TEST(f) cmocka_unit_test_setup_teardown(f, world_open, world_close)
