/* engine_fuzz.c - the messages that a peer's engine may send (peer_messages.h), among them the
 * names of its consumers and the requests that it passes on. This node has a stream with a
 * replicated and a local consumer. Whatever arrives, a client's list of consumers must be answered,
 * and no name of a peer may be left once its link is lost.
 * The input is a series of: u8 bytes, then a message of that size.
 * After a first byte of 255 it is what a front may send instead: see front_requests.
 * Words: broker/js/api/api.c store/state/config/consumer_fields.c */
#include "broker/js/engine_frames.h"
#include "cluster/cluster_impl.h"
#include "store/base/levels.h"
#include "store/base/logger.h"
#include "tests/unit/broker/js/js_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void no_log(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static void populate(void)
{
    world_level(LEVEL_PEER_CONSUMERS);
    stream("S", "");
    publish("S", "one");
    consumer("S", "c", "'durable_name':'c'");
    consumer("S", "l", "'ack_policy':'none','mem_storage':true");
}

/* ---- a front ---- */

#define BATCH(lines) "NATS/1.0\r\nNats-Batch-Id: a\r\nNats-Batch-Sequence: " lines "\r\n\r\n"
static const struct {
    const char *subject, *reply, *header, *body;
} requests[] = {
    {"B", "r", "", "x"},
    {"B", "r", BATCH("1"), "x"},
    {"B", "r", BATCH("2\r\nNats-Batch-Commit: 1"), "x"},
    {"B", "r.b.2.fail.1.0.$FI", "", "x"},
    {"B", "r.b.2.ok.2.1.$FI", "", "x"},
    {"B", "r.b.2.fail.3.2.$FI", "", "x"},
    {"B", "r.b.2.fail.3.3.$FI", "", ""},
    {"$JS.ACK.S.c.1.1.1.0.0", "r", "", "+ACK"},
    {"$JS.ACK.S.c.1.1.1.0.0", "r", "", "+NXT"},
    {"$JS.API.CONSUMER.MSG.NEXT.S.c", "r", "", "{\"batch\":2,\"max_bytes\":99,\"expires\":9}"},
    {"$JS.API.CONSUMER.CREATE.S.d", "r", "", "{\"stream_name\":\"S\",\"config\":{}}"},
    {"$JS.API.CONSUMER.PAUSE.S.c", "r", "", ""},
    {"$JS.API.CONSUMER.RESET.S.c", "r", "", ""},
    {"$JS.API.CONSUMER.DELETE.S.c", "r", "", ""},
    {"$JS.API.STREAM.PURGE.S", "r", "", ""},
    {"$JS.API.STREAM.DELETE.B", "r", "", ""},
};

static void no_completed(struct front_epoch *epoch, uint64_t number)
{
    (void)epoch, (void)number;
}

static void no_progressed(struct front_epoch *epoch, uint64_t number, struct front_progress p)
{
    (void)epoch, (void)number, (void)p;
}

static struct front_epoch *open_epoch(uint64_t number)
{
    static const struct front_epoch_ops ops = {.completed = no_completed,
                                               .progressed = no_progressed};
    struct front_epoch *epoch = front_request_epoch_new(&ops, NULL);
    const struct command_session c = {.id = epoch->session = 1,
                                      .epoch = epoch->number = number,
                                      .node = WORLD_SELF,
                                      .account = TEXT("A")};
    entry_put_session(propose_open(NULL, 2 * ENTRY_SESSION_BYTES), &c);
    propose_close(NULL, NULL);
    world_turn();
    front_request_epoch_begin(epoch, world->state);
    return epoch;
}

/* Each three bytes are a request, its flags and its progress. Numbers start over in each epoch. */
static void front_requests(struct reader r)
{
    world_level(LEVEL_SESSIONS);
    stream("B", ",'allow_atomic':true,'allow_batched':true");
    struct front_epoch *epoch = open_epoch(1);
    for (uint64_t number = 1; reader_left(&r) >= 3; number++) {
        size_t at = reader_u8(&r) % ARRAY_COUNT(requests);
        uint8_t flags = reader_u8(&r), progress = reader_u8(&r);
        struct front_request *request = front_request_new(epoch, number);
        request->again = (flags & 1) != 0;
        request->continued = (flags & 2) != 0;
        request->progress = (struct front_progress){progress % 16, progress / 16};
        const struct message m = {.account = world->account,
                                  .subject = text_of(requests[at].subject),
                                  .reply = text_of(requests[at].reply),
                                  .header = text_of(requests[at].header),
                                  .body = text_of(requests[at].body),
                                  .request = request,
                                  .again = request->again};
        (void)router_publish(world->router, &m);
        front_request_release(request);
        if ((flags & 4) != 0) world_turn();
        if (flags < 192) continue;
        uint64_t next = epoch->number + 1;
        front_request_epoch_end(epoch);
        epoch = open_epoch(next);
        number = 0;
    }
    front_request_epoch_end(epoch);
    world_turn();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static struct cluster cluster; /* It has no links, so all that the engine sends is dropped. */
    struct cluster_peer peers[] = {{.id = WORLD_SELF - 1}, {.id = WORLD_SELF + 1}};
    void *test = NULL;
    logger_redirect(no_log);
    CHECK(world_open(&test) == 0);
    populate();
    if (bytes != 0 && data[0] == 255) {
        front_requests(reader_of(data + 1, bytes - 1));
        return world_close(&test);
    }
    struct engine *e = world->engine;
    list_init(&cluster.peers);
    e->o.cluster = &cluster;
    engine_frames_start(e);
    struct reader r = reader_of(data, bytes);
    for (size_t i = 0; reader_left(&r) != 0; i++) {
        size_t size = reader_u8(&r);
        if (size > reader_left(&r)) size = reader_left(&r);
        struct slice body = slice_copy(reader_bytes(&r, size), size);
        cluster.handlers[FRAME_ENGINE].frame(e, &peers[i % 2], CLUSTER_CONTROL, body);
        slice_release(&body);
        world_turn();
    }
    assert_holds(request("$JS.API.CONSUMER.NAMES.S", ""), "\"consumers\":[");
    assert_holds(request("$JS.API.CONSUMER.LIST.S", ""), "\"consumers\":[");
    engine_peer_lost(e, peers[0].id);
    engine_peer_lost(e, peers[1].id);
    CHECK_EQ(e->peer_consumers.count, 0);
    return world_close(&test);
}
