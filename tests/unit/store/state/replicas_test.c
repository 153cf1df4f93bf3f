/* Two replicas of one log: `a`, which also proposes, lives from the first entry to the last; `b` has
 * hardly any memory, is flushed, killed in the middle of a write and started again, and has consumers
 * of its own node's clients. Entries are random, several commands in each, made for the state before
 * it, as a leader's are. Both must always say the same, and each consumer count what is there for it.
 * A seed that fails is repeated with `replicas_test SEED SEED+1`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/state/command/level.h"
#include "store/state/common/row_access.h"
#include "store/state/common/state_lookup.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/paged/pending.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/backup.h"
#include "tests/lib/state_world.h"
#include "tests/lib/step_env.h"

#define STREAMS 5
#define STEPS 800
#define BODY_MAX 16000

static struct state_world a, b;
static uint64_t random_state, seed, seed_from = 1, seed_to = 9;
static int step;
/* What a history is like; rare mixes would else never come. */
static struct {
    uint64_t streams, consumers, subjects, body, burst;
    bool crowd, lengthy, sums;
} mood;
static struct writer backup; /* records of a stream that comes back */
static size_t restored;      /* bytes of them */
static int restored_at;      /* step */
static stream_seq backup_last;
static char backup_config[2000];

static uint64_t rnd(uint64_t below)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state % below;
}

static bool one_in(uint64_t n)
{
    return rnd(n) == 0;
}

/* ---- what a replica is like ---- */

/* Of messages that are there: when the others leave is each replica's own affair. */
static uint64_t deadlines(const struct stream *s, const struct expiry *e)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < e->count; i++)
        if (store_has(s->store, e->heap[i].seq)) sum += e->heap[i].seq ^ (uint64_t)e->heap[i].due_ns;
    return sum;
}

struct ttl_sum {
    struct stream *stream;
    bool *seen; /* By sequence: a deadline may be both a row and in the heap. */
    uint64_t sum;
};

static void add_ttl(struct ttl_sum *t, struct expiry_entry e)
{
    if (!store_has(t->stream->store, e.seq) || t->seen[e.seq]) return;
    t->seen[e.seq] = true;
    t->sum += e.seq ^ (uint64_t)e.due_ns;
}

static bool add_ttl_row(void *ctx, struct text key, struct text value)
{
    (void)value;
    add_ttl(ctx, rows_deadline_of(key));
    return true;
}

static uint64_t ttls(struct stream *s)
{
    const struct ttl *ttl = &s->apply->ttl;
    struct ttl_sum t = {.stream = s, .seen = check_alloc(stream_counts(s).last + 1)};
    struct key from = rows_deadline_key('x', s->id, ttl->stored_from);
    struct key until = row_key_stream('x', s->id + 1);
    struct row_query rows = {key_text(&from), key_text(&until)};
    for (size_t i = 0; i < ttl->resident.count; i++) {
        add_ttl(&t, ttl->resident.heap[i]);
    }
    if (ttl->paged) assert_int_equal(row_cache_scan(s->state->store, rows, add_ttl_row, &t), 0);
    free(t.seen);
    return t.sum;
}

static void describe_messages(struct writer *out, struct stream *s)
{
    struct store_cursor cursor = {0};
    struct store_msg m;
    stream_seq from = 0;
    int rc;
    while ((rc = store_next(s->store, &from, NULL, 0, 100, &cursor, &m)) != E_NOTFOUND) {
        if (rc == E_AGAIN) continue;
        assert_int_equal(rc, 0);
        writer_u64(out, m.seq);
        writer_i64(out, m.time_ns);
        writer_text32(out, m.subject);
        writer_text32(out, m.header);
        writer_u64(out, m.body.bytes);
    }
    store_cursor_close(&cursor);
}

static void describe_stream(struct writer *out, struct stream *s)
{
    const struct stream_apply *x = s->apply;
    struct store_counts counts = store_stream_counts(s->store);
    struct json_out j;
    json_out_init(&j, out, false);
    stream_config_encode(&s->config, &j, NULL);
    writer_put(out, &counts, sizeof counts);
    writer_put(out, x->last_msg_id.base, x->last_msg_id.bytes);
    const uint64_t numbers[] = {x->dedup.tail - x->dedup.head, x->age_from, x->sweep_from,
                                x->checks, ttls(s), deadlines(s, &x->schedules)};
    writer_put(out, numbers, sizeof numbers);
    (void)bulk_save(&x->bulk, out);
    for (size_t i = 0; i < x->source_count; i++)
        writer_u64(out, x->sources[i].seq);
    describe_messages(out, s);
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        rows_put_consumer(out, c, true);
        json_out_init(&j, out, false);
        consumer_config_encode(&c->config, &j, NULL);
        writer_u64(out, consumer_counting(c) ? c->uncounted.from : 0);
    }
}

static struct slice describe(struct state_world *w)
{
    struct writer out;
    struct stream *s;
    const struct account *account = state_account(w->state, TEXT("A"));
    writer_init(&out, 0);
    writer_u64(&out, state_digest(w->state));
    if (account != NULL) writer_u64(&out, account->memory_bytes + 3 * account->storage_bytes);
    for (size_t i = 0; (s = state_stream_nth(w->state, TEXT("A"), i)) != NULL; i++)
        describe_stream(&out, s);
    return writer_take(&out);
}

static void compare(void)
{
    struct slice x = describe(&a), y = describe(&b);
    if (x.bytes != y.bytes || memcmp(x.at, y.at, x.bytes) != 0)
        fail_msg("seed %lu, step %d: the replicas differ", seed, step);
    slice_release(&x);
    slice_release(&y);
}

static uint64_t waiting(struct consumer *c)
{
    struct store_cursor cursor = {0};
    struct store_msg m;
    uint64_t count = 0;
    stream_seq from = c->delivered.sseq + 1;
    int rc;
    while ((rc = store_next(c->stream->store, &from, NULL, 0, 100, &cursor, &m)) != E_NOTFOUND)
        if (rc == 0 && consumer_needs(c, m.seq, m.subject)) count++;
    store_cursor_close(&cursor);
    return count + (c->latest == NULL ? 0 : c->latest->copies.count); /* Of replaced messages. */
}

static void check_consumers(const struct list *consumers)
{
    LIST_FOREACH (struct consumer, c, consumers, in_stream) {
        if (!consumer_counting(c) && c->num_pending != waiting(c))
            fail_msg("seed %lu, step %d: %.*s counts %lu, there are %lu", seed, step,
                     (int)c->name.bytes, c->name.at, c->num_pending, waiting(c));
        PENDING_FOREACH (p, &c->pending) {
            if (!store_has(c->stream->store, p->sseq))
                fail_msg("seed %lu, step %d: %.*s waits for an ack of %lu, which is gone", seed,
                         step, (int)c->name.bytes, c->name.at, p->sseq);
        }
        if (c->ack_floor.sseq > c->delivered.sseq)
            fail_msg("seed %lu, step %d: %.*s acked up to %lu, got up to %lu", seed, step,
                     (int)c->name.bytes, c->name.at, c->ack_floor.sseq, c->delivered.sseq);
    }
}

static void check(void)
{
    struct stream *s;
    compare();
    for (size_t i = 0; (s = state_stream_nth(b.state, TEXT("A"), i)) != NULL; i++) {
        if (stream_restoring(s)) continue; /* it is counted when it is complete */
        check_consumers(&s->consumer_list);
        check_consumers(&s->locals);
    }
}

/* ---- the second replica ---- */

static void end_locals(void *ctx, struct stream *s)
{
    (void)ctx;
    LIST_FOREACH_SAFE (struct consumer, consumer, &s->locals, in_stream) {
        list_remove(&consumer->in_stream);
        consumer_free(consumer);
    }
}

static void b_open(void)
{
    struct store_options so = {
        .env = b.env, .kv = mem_kv_open(b.kv), .budget_bytes = one_in(2) ? 1 : MIB(1)};
    struct store_at at;
    assert_int_equal(store_open(&so, &b.store, &at), 0);
    struct state_options o = {
        .store = b.store, .at = at, .watcher = &b.watcher, .allowance = a.allowance};
    assert_int_equal(state_open(&o, &b.state), 0);
    b.last = at.index;
    b.flushing = false;
}

static void b_close(void)
{
    struct stream *s;
    for (size_t i = 0; (s = state_stream_nth(b.state, TEXT("A"), i)) != NULL; i++)
        end_locals(NULL, s);
    state_close(b.state);
    store_close(b.store);
    step_env_run_all(b.env);
}

static void b_follow(void)
{
    while (b.last < a.last) {
        b.last++;
        state_apply(b.state, b.last, 1, a.entries[b.last]);
        store_applied(b.store, state_at(b.state), a.entries[b.last].bytes);
    }
}

static void b_flushed(void *ctx, struct store_at at)
{
    (void)ctx;
    (void)at;
    b.flushing = false;
}

static void b_crash(void)
{
    mem_kv_fuse(b.kv, rnd(20));
    while (!mem_kv_dead(b.kv) && step_env_run(b.env))
        continue;
    b_close();
    mem_kv_crash(b.kv);
    b_open();
    b_follow();
}

static void b_local(void)
{
    static const char *const configs[] = {
        "{\"name\":\"l\",\"deliver_subject\":\"d\",\"ack_policy\":\"none\"}",
        "{\"name\":\"l\",\"deliver_subject\":\"d\",\"ack_policy\":\"none\",\"filter_subject\":\"*.1\"}",
        "{\"name\":\"l\",\"deliver_subject\":\"d\",\"ack_policy\":\"none\",\"filter_subject\":\">\","
        "\"deliver_policy\":\"last_per_subject\"}"};
    struct consumer_config config;
    struct config_error error;
    struct stream *s = state_stream_nth(b.state, TEXT("A"), rnd(STREAMS));
    if (s == NULL || s->config.retention != RETENTION_LIMITS) return;
    if (consumer_config_decode(text_of(configs[rnd(ARRAY_COUNT(configs))]), &s->config, &config, &error) != 0) return;
    struct consumer *c = consumer_new(s, &config, 0);
    c->local = true;
    assert_int_equal(consumer_place(c), 0);
    while (consumer_counting(c))
        assert_int_equal(consumer_count_on(c), 0);
    list_push_back(&s->locals, &c->in_stream);
    audience_add(c);
}

static void b_live(void)
{
    if (one_in(40)) b_local();
    if (one_in(40) && !b.flushing) {
        b.flushing = true;
        assert_int_equal(state_flush(b.state, b_flushed, NULL), 0);
    }
    for (uint64_t n = rnd(4); n > 0; n--)
        step_env_run(b.env);
    if (one_in(20)) step_env_run_all(b.env);
    if (one_in(100)) b_crash();
}

/* ---- streams and messages ---- */

static struct stream *any_stream(void)
{
    size_t count = state_stream_count(a.state, TEXT("A"));
    return count == 0 ? NULL : state_stream_nth(a.state, TEXT("A"), rnd(count));
}

static const char *some(const char *option)
{
    return one_in(6) ? option : "";
}

static const char *any_of(const char *const *all, size_t count)
{
    return all[rnd(count)];
}
#define ANY_OF(all) any_of(all, ARRAY_COUNT(all))

static void put_stream(struct writer *out)
{
    static const char *const retentions[] = {"", "", ",\"retention\":\"interest\"",
                                             ",\"retention\":\"workqueue\""};
    static const char *const origins[] = {
        ",\"mirror\":{\"name\":\"S0\"}",
        ",\"sources\":[{\"name\":\"S1\",\"filter_subject\":\"*.1\"}]",
        ",\"sources\":[{\"name\":\"S1\",\"subject_transforms\":[{\"src\":\"*.1\",\"dest\":\"y.1\"}]}]",
        ",\"sources\":[{\"name\":\"S0\",\"consumer\":{\"name\":\"c0\",\"deliver_subject\":\"d\"}}]"};
    char json[2000], subjects[64], name[8];
    int n = (int)rnd(mood.streams);
    snprintf(name, sizeof name, "S%d", n);
    snprintf(subjects, sizeof subjects, ",\"subjects\":[\"%d.*\"]", n);
    bool there = state_stream(a.state, TEXT("A"), text_of(name)) != NULL;
    snprintf(json, sizeof json, "{\"name\":\"%s\"%s%s%s%s%s%s%s%s%s%s%s%s%s%s}", name,
             one_in(4) ? ANY_OF(origins) : subjects, ANY_OF(retentions), some(",\"max_msgs\":50"),
             some(",\"max_bytes\":9000"), some(",\"max_msgs_per_subject\":2"),
             some(",\"discard\":\"new\""),
             some(",\"max_age\":30000000000,\"allow_msg_ttl\":true"),
             some(",\"subject_delete_marker_ttl\":5000000000"),
             one_in(2) ? ",\"allow_rollup_hdrs\":true,\"allow_atomic\":true" : "",
             some(",\"storage\":\"memory\""), some(",\"allow_msg_counter\":true"),
             some(",\"allow_msg_schedules\":true"), some(",\"first_seq\":1000"),
             some(",\"subject_transform\":{\"src\":\"*.2\",\"dest\":\"{{wildcard(1)}}.1\"}"));
    if (mood.lengthy) snprintf(json, sizeof json, "{\"name\":\"%s\"%s}", name, subjects);
    if (mood.sums) /* of what the first two count */
        snprintf(json, sizeof json, "{\"name\":\"%s\",\"allow_msg_counter\":true%s}", name,
                 n < 2 ? subjects : ",\"sources\":[{\"name\":\"S0\"},{\"name\":\"S1\"}]");
    entry_put_stream(out, there && !one_in(5) ? COMMAND_STREAM_UPDATE : COMMAND_STREAM_CREATE,
                     &(struct command_stream){.account = TEXT("A"), .config = text_of(json)});
}

static void put_message(struct writer *out, struct stream *s)
{
    static char body[BODY_MAX];
    char subject[24], id[24];
    snprintf(subject, sizeof subject, "%c.%d", s->config.name.at[1], (int)rnd(mood.subjects));
    snprintf(id, sizeof id, "id%d", (int)rnd(60));
    struct command_publish c = {.stream = s->id, .subject = text_of(subject)};
    c.body = (struct text){.at = body, .bytes = rnd(mood.body)};
    if (one_in(4)) {
        c.flags |= PUBLISH_MSG_ID;
        c.msg_id = text_of(id);
    }
    if (s->config.allow_msg_ttl && one_in(3)) {
        c.flags |= PUBLISH_TTL;
        c.ttl_ns = one_in(5) ? -1 : (int64_t)(NS_PER_S * (1 + rnd(10)));
        c.header = c.ttl_ns < 0 ? TEXT("NATS/1.0\r\nNats-TTL: never\r\n\r\n")
                                : TEXT("NATS/1.0\r\nNats-TTL: 5s\r\n\r\n");
    }
    if (one_in(30)) c.flags |= PUBLISH_ROLLUP_SUBJECT;
    if (one_in(300)) c.flags |= PUBLISH_ROLLUP_ALL;
    if (s->config.allow_msg_counter && !one_in(10)) {
        c.flags |= PUBLISH_INCR;
        c.incr = TEXT("-7");
    }
    if (s->config.allow_msg_schedules && one_in(4)) {
        c.flags |= PUBLISH_SCHEDULE | PUBLISH_ROLLUP_SUBJECT;
        c.header = TEXT("NATS/1.0\r\nNats-Schedule: @every 1s\r\nNats-Schedule-Target: 1.1\r\n\r\n");
        c.due_ns = a.now_ns + (int64_t)rnd(5 * NS_PER_S);
    }
    if (one_in(20)) {
        c.flags |= PUBLISH_EXPECT_SUBJECT_SEQ;
        c.expect_subject_seq = apply_publish_last(s, c.subject);
    }
    entry_put_publish(out, &c);
}

static void put_publishes(struct writer *out, struct stream *s)
{
    struct writer members;
    struct command_atomic c = {.stream = s->id, .count = 1 + (uint32_t)rnd(5), .run = one_in(2)};
    if (!one_in(6)) {
        for (uint64_t n = 1 + (one_in(20) ? rnd(mood.burst) : rnd(4)); n > 0; n--)
            put_message(out, s);
        return;
    }
    writer_init(&members, 0);
    for (uint32_t i = 0; i < c.count; i++)
        put_message(&members, s);
    c.members = reader_of(members.base, members.bytes);
    entry_put_atomic(out, &c);
    writer_free(&members);
}

/* ---- consumers ---- */

static void put_consumer(struct writer *out, struct stream *s)
{
    static const char *const acks[] = {"explicit", "explicit", "all", "none"};
    static const char *const filters[] = {"*", "1", "2", "3"};
    static const char *const starts[] = {"all\"",
                                         "all\"",
                                         "last\"",
                                         "new\"",
                                         "last_per_subject\"",
                                         "by_start_sequence\",\"opt_start_seq\":20",
                                         "by_start_sequence\",\"opt_start_seq\":900",
                                         "by_start_time\",\"opt_start_time\":\"2023-11-14T22:13:40Z\""};
    static const char *const metadata[] = {
        "", "", "", "\"gannet.max_ack_pending_per_subject\":\"1\"", "\"gannet.dead_letter\":\"0.1\"",
        "\"gannet.dead_letter\":\"1.2\""};
    char json[400];
    snprintf(json, sizeof json,
             "{\"metadata\":{%s},\"name\":\"c%d\",\"ack_policy\":\"%s\",\"filter_subject\":\"%c.%s\","
             "\"deliver_policy\":\"%s}",
             ANY_OF(metadata), (int)rnd(mood.consumers), ANY_OF(acks), s->config.name.at[1], ANY_OF(filters),
             ANY_OF(starts));
    entry_put_consumer(out, &(struct command_consumer){.stream = s->id, .config = text_of(json)});
}

static void put_delivery(struct writer *out, struct consumer *c)
{
    stream_seq fresh[32], passed[16], again[8], scanned = 0, last = stream_counts(c->stream).last;
    struct store_cursor cursor = {0};
    struct store_msg m;
    struct command_deliver d = {.stream = c->stream->id,
                                .consumer = c->id,
                                .target = 3,
                                .expect_delivered = consumer_stand(c, c->delivered.sseq),
                                .next = one_in(4)};
    int rc = 0;
    if (held_ordered(c) && !one_in(10)) { /* Apply knows no subjects: any message may be held. */
        d.expect_token = c->order_token;
        d.token = 1 + rnd(1000);
        d.passed_seqs = passed;
        d.next = false;
        for (struct consumer_pending p = {0}; d.fresh_count < 6 && pending_after(&c->held, p.sseq, &p);)
            if (one_in(4)) fresh[d.fresh_count++] = p.sseq;
    }
    for (uint64_t n = rnd(12); n > 0 && (rc == 0 || rc == E_AGAIN); n--) {
        rc = consumer_next(c, scanned, &cursor, &scanned, &m);
        bool holds = d.token != 0 && !one_in(3);
        if (rc == 0 && holds) passed[d.passed_count++] = m.seq;
        if (rc == 0 && !holds) fresh[d.fresh_count++] = m.seq;
    }
    store_cursor_close(&cursor);
    if (one_in(2)) d.skip_to = scanned;
    for (struct consumer_pending p = {0};
         d.again_count < ARRAY_COUNT(again) && pending_after(&c->pending, p.sseq, &p);)
        if (one_in(6)) again[d.again_count++] = p.sseq;
    if (d.token == 0 && one_in(4)) { /* with its publishes */
        d.ahead = true;
        d.next = false;
        d.skip_to = 0;
        for (uint64_t n = rnd(4); n > 0; n--) {
            put_message(out, c->stream);
            fresh[d.fresh_count++] = ++last;
        }
    }
    entry_put_deliver(out, &d, fresh, again);
}

static void put_ack(struct writer *out, struct consumer *c)
{
    stream_seq seqs[8];
    struct command_ack k = {.stream = c->stream->id, .consumer = c->id};
    k.kind = one_in(2) ? ACK_ACK : (uint8_t)rnd(ACK_UNSENT + 1);
    for (struct consumer_pending p = {0};
         k.seq_count < ARRAY_COUNT(seqs) && pending_after(&c->pending, p.sseq, &p);) {
        if (!one_in(3)) continue;
        k.cseq = p.cseq;
        seqs[k.seq_count++] = p.sseq;
        if (k.kind == ACK_UNSENT) break;
    }
    if (k.seq_count == 0) seqs[k.seq_count++] = 1 + rnd(stream_counts(c->stream).last + 3);
    entry_put_ack(out, &k, seqs);
}

static void put_with_consumer(struct writer *out, struct stream *s)
{
    struct list_node *n = list_first(&s->consumer_list);
    if (n == NULL) return;
    for (uint64_t i = rnd(s->consumers.count); i > 0; i--)
        n = n->next;
    struct consumer *c = CONTAINER_OF(n, struct consumer, in_stream);
    uint64_t dice = rnd(100);
    if (dice < 50)
        put_delivery(out, c);
    else if (dice < 96)
        put_ack(out, c);
    else if (dice < 98)
        entry_put_reset(out, &(struct command_reset){s->id, c->id, rnd(2) * rnd(40)});
    else
        entry_put_consumer_delete(out, &(struct command_consumer_delete){s->id, c->id});
}

/* ---- what goes, and what time brings ---- */

static void put_removal(struct writer *out, struct stream *s)
{
    struct store_counts counts = stream_counts(s);
    char filter[16];
    snprintf(filter, sizeof filter, "%c.%s", s->config.name.at[1], one_in(3) ? "*" : "1");
    struct command_purge p = {.stream = s->id, .filter = one_in(2) ? text_of(filter) : TEXT("")};
    if (one_in(2)) {
        stream_seq seq = counts.first + rnd(one_in(2) ? 5 : counts.last + 1);
        struct command_msg_delete d = {.stream = s->id, .seq = seq};
        struct store_msg m;
        if (store_get(s->store, seq, &s->state->cursor, &m) == 0)
            d.redrive = header_find(m.header, "Gannet-Dead-Subject");
        entry_put_msg_delete(out, &d);
        return;
    }
    if (one_in(3))
        p.keep = 1 + rnd(20);
    else if (!one_in(8))
        p.below = counts.first + rnd(counts.last - counts.first + 4);
    entry_put_purge(out, &p);
}

static void put_clock(struct writer *out, struct stream *s)
{
    struct schedule_item items[4];
    uint32_t id = s->id;
    if (state_expiry_due(a.state, &id) <= a.now_ns || one_in(10))
        entry_put_expire(out, &(struct command_expire){.stream = id, .max = 1 + rnd(20)});
    size_t count = state_schedules(s, a.now_ns, items, ARRAY_COUNT(items));
    for (size_t i = 0; i < count; i++)
        items[i].next_ns = one_in(3) ? 0 : a.now_ns + (int64_t)(1 + rnd(3 * NS_PER_S));
    if (count != 0) entry_put_fire(out, s->id, items, (uint32_t)count);
    if (s->apply->source_count != 0)
        entry_put_copy(out, &(struct command_copy){.stream = s->id,
                                                   .source = (uint32_t)rnd(s->apply->source_count),
                                                   .max = 1 + rnd(100)});
}

static void back_up(struct stream *s)
{
    struct store_cursor cursor = {0};
    struct store_msg m;
    struct json_out j;
    struct writer config = writer_over(backup_config, sizeof backup_config - 1);
    stream_seq from = 0;
    int rc;
    writer_free(&backup);
    writer_init(&backup, 0);
    while ((rc = store_next(s->store, &from, NULL, 0, 100, &cursor, &m)) != E_NOTFOUND)
        if (rc == 0) backup_put_message(&backup, &m);
    store_cursor_close(&cursor);
    LIST_FOREACH (struct consumer, consumer, &s->consumer_list, in_stream) {
        backup_put_consumer(&backup, consumer);
    }
    backup_last = stream_counts(s).last;
    backup_put_end(&backup, backup_last, stream_counts(s).msgs);
    json_out_init(&j, &config, false);
    stream_config_encode(&s->config, &j, NULL);
    backup_config[config.bytes] = '\0';
}

/* A stream is saved, deleted, and comes back part by part; it is given up when one was refused. */
static void put_restore(struct writer *out, struct stream *s)
{
    struct command_restore c = {.account = TEXT("A"), .stream = s->id};
    struct text left = {(const char *)backup.base + restored, backup.bytes - restored};
    size_t bytes;
    uint8_t kind;
    if (restored_at == step) return;
    restored_at = step;
    if (!stream_restoring(s)) {
        back_up(s);
        restored = 0;
        entry_put_stream_delete(out, &(struct command_stream_delete){s->id});
        c.stream = 0;
    } else if (left.bytes == 0 && stream_counts(s).last != backup_last) {
        entry_put_stream_delete(out, &(struct command_stream_delete){s->id});
        return;
    } else if (left.bytes == 0) {
        c.step = RESTORE_FINISH;
    } else {
        c.step = RESTORE_RECORDS;
        for (uint64_t n = 1 + rnd(200); n > 0 && c.records.bytes < left.bytes; n--) {
            struct text next = {left.at + c.records.bytes, left.bytes - c.records.bytes};
            assert_int_equal(backup_record(next, &bytes, &kind), 0);
            c.records = (struct text){left.at, c.records.bytes + bytes};
        }
        restored += c.records.bytes;
    }
    c.config = text_of(backup_config);
    entry_put_restore(out, &c);
}

static void put_limits(struct writer *out)
{
    struct account_limits l = {-1, -1, -1, -1, -1, -1, -1, false};
    if (one_in(2)) l.max_storage = (int64_t)rnd(200000);
    entry_put_account_limits(out, &(struct command_account_limits){TEXT("A"), l});
}

/* ---- histories ---- */

static void put_any(struct writer *out)
{
    struct stream *s = any_stream();
    uint64_t dice = rnd(1000);
    if (s == NULL || (dice < 60 && !mood.lengthy))
        put_stream(out);
    else if (stream_restoring(s) || dice == 60)
        put_restore(out, s);
    else if (dice < 130 || (mood.crowd && dice < 500))
        put_consumer(out, s);
    else if (dice < 550)
        put_with_consumer(out, s);
    else if (dice < 650)
        put_clock(out, s);
    else if (dice < 700 && !mood.lengthy)
        put_removal(out, s);
    else if (dice < 705)
        put_limits(out);
    else
        put_publishes(out, s);
}

static void next(void)
{
    struct writer commands;
    writer_init(&commands, 0);
    a.now_ns += (int64_t)rnd(one_in(50) ? 5 * NS_PER_S : NS_PER_S / 20);
    if (one_in(100)) a.skipped_ns += (int64_t)rnd(3 * NS_PER_S);
    for (uint64_t n = step == 0 ? 0 : 1 + rnd(3); n > 0; n--)
        put_any(&commands);
    if (step == 0) entry_put_level(&commands, &(struct command_level){level_build.speaks});
    state_world_apply(&a, &commands);
    b_follow();
    b_live();
}

static void history(void)
{
    random_state = seed * 1000003 + 7;
    mood.streams = one_in(2) ? STREAMS : 1;
    mood.consumers = one_in(2) ? 60 : 4;
    mood.crowd = mood.consumers == 60 && one_in(2);
    mood.subjects = one_in(3) ? 2000 : 6;
    mood.lengthy = one_in(4);
    mood.sums = one_in(8);
    mood.body = mood.lengthy ? BODY_MAX : 60;
    mood.burst = mood.lengthy ? 300 : 30;
    state_world_open(&a);
    a.allowance = seed % 2 == 0 ? 0 : 12; /* Then most bulk work takes several pieces. */
    state_world_crash(&a);
    b = (struct state_world){.env = step_env_new(seed), .kv = mem_kv_new()};
    b.watcher = (struct state_watcher){.stream_deleted = end_locals};
    b_open();
    for (step = 0; step < STEPS; step++) {
        next();
        if (one_in(100) || state_digest(a.state) != state_digest(b.state)) check();
    }
    check();
    b_close();
    mem_kv_free(b.kv);
    step_env_free(b.env);
    state_world_close(&a);
    writer_free(&backup);
}

static void a_replica_that_starts_again_is_no_other(void **state)
{
    (void)state;
    for (seed = seed_from; seed < seed_to; seed++)
        history();
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_replica_that_starts_again_is_no_other)};
    if (argc == 3) {
        seed_from = strtoull(argv[1], NULL, 10);
        seed_to = strtoull(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
