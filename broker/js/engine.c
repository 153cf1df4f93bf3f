/* engine.c - what apply woke, who leads, and one turn of the loop.
 *
 * The state's watcher only marks: streams that got messages, consumers that something happened to.
 * At the end of the loop's turn engine_turn proposes the acks that gathered, lets each marked
 * consumer pick what it may send next (deliver.c), and starts one linearizable read for all
 * requests that wait for one. The scheduler continues what does not fit into the iteration. */
#include "broker/js/engine.h"

#include <stdlib.h>

#include "broker/js/api/advisory_cluster.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/reply_rescue.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/reply_note.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/clockwork.h"
#include "broker/js/consumer/consumer_life.h"
#include "broker/js/consumer/dead_letter_retry.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/key_order.h"
#include "broker/js/consumer/deliver_ahead.h"
#include "broker/js/consumer/deliver_send.h"
#include "broker/js/consumer/local_consumer.h"
#include "broker/js/consumer/ordered.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/recall_guess.h"
#include "broker/js/consumer/redeliver.h"
#include "broker/js/consumer/unreadable.h"
#include "broker/js/consumer/watchdog.h"
#include "broker/js/engine_accounts.h"
#include "broker/js/engine_frames.h"
#include "broker/js/common/policy_vote.h"
#include "broker/js/stream/atomic.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/early_acks.h"
#include "broker/js/stream/fast.h"
#include "broker/js/stream/hold.h"
#include "broker/js/stream/key_owner.h"
#include "broker/js/stream/new_subjects.h"
#include "broker/js/stream/pressure.h"
#include "broker/js/stream/publish.h"
#include "broker/js/stream/remote_copy.h"
#include "broker/js/stream/republish.h"
#include "broker/js/stream/rollup_wait.h"
#include "broker/js/stream/schedule.h"
#include "raft/group_time.h"
#include "raft/propose.h"
#include "store/base/json_out.h"
#include "store/state/consumer/audience.h"

/* ---- clock ---- */

static void clock_take(struct engine *e, int64_t now_ns)
{
    e->clock_seen_ns = now_ns;
    e->clock_offset_ns = now_ns - (int64_t)env_mono(e->o.env).ns;
}

static void on_entry(void *ctx)
{
    struct engine *e = ctx;
    int64_t now = state_now(e->o.state).ns;
    if (now != e->clock_seen_ns) clock_take(e, now);
}

/* ---- what waits for the end of the turn ---- */

static void turn_streams(struct engine *e)
{
    LIST_DRAIN (struct js_stream, js, &e->dirty_streams, dirty) {
        if (js->stream->config.allow_msg_schedules) schedule_arm(js);
        LIST_FOREACH (struct js_consumer, jc, &js->consumers, in_stream) {
            bool due = consumer_backlog(jc->consumer) != 0 || deliver_again(jc) || jc->leader.scan;
            if (due && !list_linked(&jc->dirty)) list_push_back(&e->dirty_consumers, &jc->dirty);
        }
    }
}

static void consumer_step(struct scheduler_task *task, struct list_node *item)
{
    struct engine *e = CONTAINER_OF(task, struct engine, deliveries);
    struct js_consumer *jc = CONTAINER_OF(item, struct js_consumer, dirty);
    uint64_t work = state_work(e->o.state);
    if (jc->leader.elected) advisory_cluster_consumer(jc);
    jc->leader.elected = false;
    struct work outer = crash_note_set(suspend_delivery(jc));
    deliver_turn(jc);
    (void)crash_note_set(outer);
    scheduler_count(e->o.env, SCHEDULER_CLOCK_WORK + state_work(e->o.state) - work);
    engine_wake(e);
}

static void engine_turn(struct env_defer *d)
{
    struct engine *e = CONTAINER_OF(d, struct engine, turn);
    LIST_DRAIN (struct js_consumer, jc, &e->dirty_acks, in_acks)
        ack_flush(jc);
    turn_streams(e);
    /* A consumer that has just become due doesn't wait behind thousands that have a backlog. */
    scheduler_run_first(&e->deliveries, &e->dirty_consumers);
    copy_turn(e);
    policy_vote_turn(e);
    engine_read_turn(e);
    if (e->expiry_dirty) clockwork_arm(e);
    pressure_update(e);
}

/* ---- streams ---- */

static void stream_unsubscribe(struct js_stream *js)
{
    for (size_t i = 0; i < js->subject_count; i++)
        router_unsubscribe(js->engine->o.router, &js->subjects[i]);
    free(js->subjects);
    js->subjects = NULL;
    js->subject_count = 0;
    js->engine->subject_changes++;
}

static void stream_subscribe(struct js_stream *js)
{
    const struct stream_config *c = &js->stream->config;
    size_t bytes = 1;
    for (size_t i = 0; i < c->subject_count; i++)
        bytes += c->subjects[i].bytes;
    js->subjects = check_alloc(c->subject_count * sizeof *js->subjects + bytes);
    js->subject_count = c->subject_count;
    js->engine->subject_changes++;
    char *at = (char *)(js->subjects + c->subject_count);
    for (size_t i = 0; i < c->subject_count; i++) {
        js->subjects[i] = (struct sub){.account = js->account,
                                       .subject = text_copy_to(&at, c->subjects[i]),
                                       .kind = SUB_ENGINE,
                                       .deliver = publish_deliver,
                                       .owner = js};
        router_subscribe(js->engine->o.router, &js->subjects[i]);
    }
}

/* {"stream":"S","seq": with the domain between when there is one; the name is escaped once, here.
 */
static struct text stream_ack_head(struct engine *e, struct text name)
{
    struct json_out j;
    json_out_begin(&j);
    json_out_text(&j, "stream", name);
    engine_put_domain(e, &j);
    writer_put(j.w, ",\"seq\":", 7);
    struct text out = text_of(text_dup(json_out_all(&j)));
    json_out_free(&j);
    return out;
}

static struct js_stream *stream_open(struct engine *e, struct stream *s)
{
    struct js_stream *js = check_alloc(sizeof *js);
    js->engine = e;
    js->stream = s;
    js->refs = 1;
    engine_hold(e);
    js->account = accounts_add(e->o.accounts, s->account);
    js->name = text_dup(s->config.name);
    js->ack_head = stream_ack_head(e, s->config.name);
    list_init(&js->consumers);
    list_init(&js->remotes);
    map_init(&js->locals, env_random(e->o.env), local_consumer_name);
    list_init(&js->atomics);
    list_init(&js->fasts);
    list_init(&js->rollups);
    list_init(&js->ahead.takers);
    js->schedule.cb = schedule_timer;
    list_push_back(&e->streams, &js->node);
    s->engine = js;
    if (js->account->engine == NULL) engine_accounts_open_one(e, js->account);
    stream_subscribe(js);
    asset_memory_count(e, js->account->engine, &js->asset_bytes, asset_memory_of_stream(&s->config));
    return js;
}

static void stream_close(struct js_stream *js)
{
    local_consumer_end_all(js);
    remote_copy_end_all(js, &js->remotes);
    atomic_end_all(js);
    fast_end_all(js);
    rollup_wait_done(js, UINT64_MAX);
    wheel_stop(&js->schedule);
    stream_unsubscribe(js);
    LIST_FOREACH_SAFE (struct js_consumer, consumer, &js->consumers, in_stream) {
        engine_consumer_end(consumer);
    }
    asset_memory_count(js->engine, js->account->engine, &js->asset_bytes, 0);
    js->stream->engine = NULL;
    js->stream = NULL;
    list_remove(&js->node);
    list_remove(&js->dirty);
    list_remove(&js->copies);
    list_remove(&js->copy_due);
    list_remove(&js->ahead.node);
    engine_stream_release(js);
}

/* ---- the state's watcher ---- */

static void on_stream_created(void *ctx, struct stream *s)
{
    struct engine *e = ctx;
    stream_open(e, s);
    copy_changed(e, s);
    advisory_stream(s->engine, "CREATED", "create");
    if (s->config.num_replicas > 1) advisory_cluster_stream(s->engine);
}
static void on_stream_updated(void *ctx, struct stream *s)
{
    struct engine *e = ctx;
    struct js_stream *js = s->engine;
    if (!s->config.allow_atomic) atomic_end_all(js);
    if (!s->config.allow_batched) fast_end_all(js);
    /* Nothing would be kept for them. Their clients make others, which are replicated. */
    if (s->config.retention != RETENTION_LIMITS) local_consumer_end_all(js);
    stream_unsubscribe(js);
    stream_subscribe(js);
    asset_memory_count(e, js->account->engine, &js->asset_bytes, asset_memory_of_stream(&s->config));
    copy_changed(e, s);
    e->expiry_dirty = true;
    engine_stream_dirty(js);
    advisory_stream(s->engine, "UPDATED", "modify");
}
/* Returns the restored stream that has just taken this one's name, or NULL. */
static struct stream *replacement_of(const struct stream *s)
{
    struct text name = text_of(((const struct js_stream *)s->engine)->name);
    return text_equal(name, s->config.name) ? NULL : state_stream(s->state, s->account, name);
}
static void on_stream_deleted(void *ctx, struct stream *s)
{
    struct engine *e = ctx;
    if (replacement_of(s) == NULL) advisory_stream(s->engine, "DELETED", "delete");
    stream_close(s->engine);
    copy_changed(e, s);
    e->expiry_dirty = true; /* its origins may have kept messages for it */
    engine_wake(e);
}

/* Of thousands of consumers only those are looked at that the message may be for. */
static void wake_consumers(struct stream *s)
{
    const struct audience *a = audience_last(s);
    if (a == NULL || s->config.allow_msg_schedules) {
        engine_stream_dirty(s->engine);
        return;
    }
    for (size_t i = 0; i < a->found_count; i++) {
        if (a->found[i]->num_pending != 0) engine_consumer_dirty(a->found[i]->engine);
    }
}

static void on_appended(void *ctx, struct stream *s, const struct store_msg *m)
{
    struct engine *e = ctx;
    struct js_stream *js = s->engine;
    propose_account(e->o.group, s->account_id);
    if (s->config.owned_keys && e->marker_stored != NULL && key_owner_is_marker(m))
        e->marker_stored(e->fronts_ctx, js, m->header);
    if (e->leads) e->expiry_dirty = true;
    if (js->reader_count != 0) copy_wake_readers(js);
    if (!list_empty(&js->consumers) || s->config.allow_msg_schedules) wake_consumers(s);
    if (e->expiry_dirty) engine_wake(e);
}
/* Room under limits, and pending that went: somebody who waited may go on. */
static void on_removed(void *ctx, struct stream *s)
{
    struct engine *e = ctx;
    struct js_stream *js = s->engine;
    if (js == NULL) return;
    if (!list_empty(&js->rollups)) rollup_wait_done(js, stream_removals_completed(s));
    if (e->leads && stream_settling(s)) {
        e->expiry_dirty = true;
        engine_wake(e);
    }
    if (js->copy_blocked) {
        js->copy_blocked = false;
        copy_wake_one(js);
    }
    if (js->awaits_room || s->config.allow_msg_schedules) engine_stream_dirty(js);
    js->awaits_room = false;
}

static void on_consumer_created(void *ctx, struct consumer *c)
{
    struct engine *e = ctx;
    const struct consumer *namesake = local_consumer_find(c->stream, c->name);
    if (namesake != NULL) local_consumer_delete(namesake->engine); /* It was made meanwhile. */
    engine_consumer_new(e, c);
    e->expiry_dirty = true; /* it may have to be counted */
    advisory_consumer(c->engine, "CREATED", "create");
    if (c->stream->config.num_replicas > 1) advisory_cluster_consumer(c->engine);
    if (e->leads && c->config.pause_until_ns > env_wall_ns(e->o.env)) advisory_pause(c->engine);
    copy_wake(e); /* a source may name it */
}
static void on_consumer_updated(void *ctx, struct consumer *c)
{
    struct engine *e = ctx;
    e->expiry_dirty = true;
    engine_consumer_changed(c->engine);
}
static void on_consumer_counted(void *ctx, struct consumer *c)
{
    struct js_consumer *jc = c->engine;
    (void)ctx;
    jc->leader.scan = true;
    engine_consumer_dirty(jc);
}
static void on_consumer_deleted(void *ctx, struct consumer *c)
{
    struct engine *e = ctx;
    if (c->engine == NULL) return;
    e->expiry_dirty = true; /* what only it wanted goes bit by bit, */
    engine_wake(e);         /* whatever else happens here */
    const struct stream *replacement = replacement_of(c->stream);
    const struct consumer *heir = replacement != NULL ? stream_consumer(replacement, c->name) : NULL;
    if (heir == NULL) advisory_consumer(c->engine, "DELETED", "delete");
    if (heir != NULL && heir->config.deliver_subject.bytes == 0) pull_hand_over(c->engine, heir->engine);
    engine_consumer_end(c->engine);
}

static void on_delivered(void *ctx, struct consumer *c, const struct state_delivery *d)
{
    (void)ctx;
    recall_guess_note(c->engine, d);
    struct work outer = crash_note_set(suspend_delivery(c->engine));
    deliver_applied(c->engine, d);
    (void)crash_note_set(outer);
}
static void on_acked(void *ctx, struct consumer *c, enum ack_kind kind, stream_seq seq)
{
    struct engine *e = ctx;
    struct js_consumer *jc = c->engine;
    jc->active = env_mono(e->o.env);
    if (kind == ACK_NAK || kind == ACK_PROGRESS || kind == ACK_UNSENT || kind == ACK_QUEUED ||
        kind == ACK_LOST)
        redeliver_changed(jc, seq);
    if (kind == ACK_EXHAUSTED) {
        advisory_max_deliver(jc, seq, (uint32_t)c->config.max_deliver);
    }
    engine_consumer_dirty(jc);
}
static void on_settled(void *ctx, struct consumer *c, stream_seq seq)
{
    (void)ctx;
    if (c->engine != NULL) key_order_settled(c->engine, seq);
}
static void on_terminated(void *ctx,
                          struct consumer *c,
                          stream_seq seq,
                          uint64_t cseq,
                          uint32_t deliveries,
                          struct text reason)
{
    (void)ctx;
    advisory_terminated(c->engine, seq, cseq, deliveries, reason);
    engine_consumer_dirty(c->engine);
}

static void on_entry_done(void *ctx)
{
    struct engine *e = ctx;
    if (pressure_is_active(e) || policy_vote_due(e)) engine_wake(e);
    if (!list_empty(&e->reads)) engine_wake(e); /* They may have waited for the feature level. */
}

static void on_epoch_ended(void *ctx, uint64_t session, uint64_t epoch)
{
    struct engine *e = ctx;
    if (e->epoch_ended != NULL) e->epoch_ended(e->epoch_ctx, session, epoch);
}

/* After engine_free the state may still apply: only the proposer listens then. */
static void watcher_detach(struct state_watcher *w)
{
    *w = (struct state_watcher){.batch = w->batch,
                                .result = w->result,
                                .batch_done = w->batch_done,
                                .origin_ctx = w->origin_ctx};
}

static void on_account_jwt(void *ctx, struct text account)
{
    const struct engine *e = ctx;
    if (e->o.account_jwt != NULL) e->o.account_jwt(e->o.ctx, account);
}

void engine_watcher(struct engine *e, struct state_watcher *w)
{
    CHECK(e->started);
    w->ctx = e;
    w->entry = on_entry;
    w->entry_done = on_entry_done;
    w->stream_created = on_stream_created;
    w->stream_updated = on_stream_updated;
    w->stream_deleted = on_stream_deleted;
    w->appended = on_appended;
    w->republish = republish_send;
    w->removed = on_removed;
    w->consumer_created = on_consumer_created;
    w->consumer_updated = on_consumer_updated;
    w->consumer_counted = on_consumer_counted;
    w->consumer_deleted = on_consumer_deleted;
    w->delivered = on_delivered;
    w->acked = on_acked;
    w->settled = on_settled;
    w->terminated = on_terminated;
    w->reply = reply_rescue_keep;
    w->epoch_ended = on_epoch_ended;
    w->account_jwt = on_account_jwt;
    e->watcher = w;
}

/* ---- life ---- */

/* Looks at all work again, since some of it was resumed. */
static void wake_all(struct engine *e)
{
    LIST_FOREACH (struct js_stream, stream, &e->streams, node) {
        schedule_arm(stream);
    }
    LIST_FOREACH (struct js_consumer, consumer, &e->consumers, in_engine) {
        redeliver_reset(consumer);
    }
}

static void tick_consumer(struct js_consumer *jc)
{
    struct work outer = crash_note_set(suspend_delivery(jc));
    pull_tick(jc);
    pull_queue_tick(jc);
    pin_tick(jc);
    push_tick(jc);
    deliver_tick(jc);
    if (!suspend_applies(jc->engine, suspend_delivery(jc))) dead_letter_retry(jc);
    watchdog_check(jc);
    (void)crash_note_set(outer);
}

static void tick_timer(struct env_timer *t)
{
    struct engine *e = CONTAINER_OF(t, struct engine, tick);
    e->resumed = redeliver_resumed(e);
    e->ticked = env_mono(e->o.env);
    engine_accounts_open(e);
    if (e->leads && state_level(e->o.state) >= LEVEL_STORAGE_LIMITS)
        engine_accounts_storage_limits(e);
    clockwork_tick(e);
    policy_vote_turn(e);
    reply_rescue_tick(e);
    pressure_tick(e);
    receivers_drained(e->o.router); /* A receiver without room may have unsubscribed. */
    engine_frames_tick(e);
    if (suspend_tick(e)) wake_all(e);
    LIST_FOREACH (struct js_consumer, consumer, &e->consumers, in_engine) {
        tick_consumer(consumer);
    }
    ordered_tick(e);
    local_consumer_tick(e);
    copy_tick(e);
    restore_tick(e);
    advisory_cluster_tick(e);
    env_timer_start(t, JS_TICK_NS);
}

struct engine *engine_new(const struct engine_options *o)
{
    struct engine *e = check_alloc(sizeof *e);
    e->o = *o;
    e->refs = 1;
    e->wheel = wheel_new(o->env);
    e->turn.cb = engine_turn;
    e->consumer_read = pull_read_done;
    e->consumer_counted = api_consumer_counted;
    scheduler_task_init(o->env, &e->deliveries, consumer_step);
    env_timer_init(o->env, &e->tick, tick_timer);
    struct list *lists[] = {&e->accounts,   &e->streams, &e->dirty_streams, &e->dirty_consumers,
                            &e->dirty_acks, &e->reads,   &e->calls,         &e->copy_due,
                            &e->consumers};
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++)
        list_init(lists[i]);
    reply_rescue_init(e);
    map_init(&e->pulls, env_random(o->env), NULL);
    pull_queue_init(e);
    publish_init(e);
    clockwork_init(e);
    policy_vote_init(e);
    pressure_init(e);
    suspend_init(e);
    unreadable_init(e);
    engine_read_init(e);
    deliver_ahead_init(e);
    hold_init(e);
    early_acks_init(e);
    new_subjects_init(e);
    peer_messages_init(e);
    copy_init(e);
    reply_note_init(e);
    disk_room_init(e);
    asset_memory_init(e);
    advisory_cluster_init(e);
    atomic_init(e);
    local_consumer_init(e);
    ordered_init(e);
    remote_copy_init(e);
    restore_init(e);
    snapshot_send_init(e);
    return e;
}

void engine_start(struct engine *e)
{
    CHECK(!e->started);
    e->started = true;
    e->boots = propose_incarnation(e->o.group);
    engine_accounts_open(e);
    /* Also of accounts that the configuration doesn't name, or not yet: others may, and write there. */
    struct stream *s;
    for (size_t at = 0; (s = state_stream_each(e->o.state, &at)) != NULL;) {
        stream_open(e, s);
        LIST_FOREACH (struct consumer, consumer, &s->consumer_list, in_stream) {
            engine_consumer_new(e, consumer);
        }
    }
    copy_refresh(e);
    engine_frames_start(e);
    e->ticked = env_mono(e->o.env);
    env_timer_start(&e->tick, JS_TICK_NS);
}

/* The new leader knows nothing of what its predecessor had picked: what is pending counts as
 * delivered just now (late rather than twice), and the clients' nodes tell it their waiting
 * requests again. */
void engine_leadership(struct engine *e, node_id leader, bool self)
{
    bool gained = self && !e->leads;
    if (e->leader == leader && e->leads == self) return;
    if (e->leader != leader) e->led_since_ns = env_wall_ns(e->o.env);
    e->leader = leader;
    e->leads = self;
    e->epoch++;
    if (gained) {
        e->leads_since = env_mono(e->o.env);
        clock_take(e, group_time(e->o.group)); /* The last entry may be from before a restart. */
    }
    /* We don't lead: nobody tells us who restarts, and what is for an earlier life isn't sent. */
    if (!self) engine_frames_boots_forget(e);
    LIST_FOREACH (struct js_stream, js, &e->streams, node) {
        schedule_arm(js);
        LIST_FOREACH (struct js_consumer, jc, &js->consumers, in_stream) {
            if (jc->consumer->local) continue;
            deliver_reset(jc);
            pull_leader_changed(jc);
            clockwork_idle_arm(jc);
            if (self) redeliver_reset(jc);
            pin_lead(jc);
            jc->leader.elected = gained;
            engine_consumer_dirty(jc);
        }
    }
    engine_frames_tick(e);
    if (gained) {
        engine_accounts_limits(e, true);
        engine_frames_leads(e);
        advisory_cluster_elected(e);
        copy_wake(e);
    }
    e->expiry_dirty = true;
    engine_wake(e);
}

/* In the next turn: what it must hear first is on its way then. */
void engine_peer_up(struct engine *e)
{
    local_consumer_peer_up(e);
    env_timer_start(&e->tick, 0);
}

void engine_peer_lost(struct engine *e, node_id peer)
{
    reply_rescue_peer_lost(e, peer);
    peer_consumers_forget(e, peer);
}

void engine_stopping(struct engine *e)
{
    LIST_FOREACH (struct js_consumer, jc, &e->consumers, in_engine) {
        if (jc->consumer->local || e->o.cluster == NULL) pull_stopping(jc);
    }
}

void engine_free(struct engine *e)
{
    if (e == NULL) return;
    if (e->watcher != NULL) watcher_detach(e->watcher);
    e->started = false;
    list_remove(&e->turn.node);
    scheduler_task_close(&e->deliveries);
    env_timer_stop(&e->tick);
    clockwork_stop(e);
    unreadable_free(e);
    engine_read_free(e);
    engine_frames_free(e);
    ordered_free(e);
    peer_consumers_forget(e, 0);
    map_free(&e->peer_consumers);
    reply_rescue_free(e);
    map_free(&e->holders);
    if (e->archive_worker != NULL) e->o.env->ops->worker_free(e->archive_worker);
    snapshot_send_free(e);
    restore_free(e);
    api_free(e);
    LIST_FOREACH_SAFE (struct js_stream, stream, &e->streams, node) {
        stream_close(stream);
    }
    LIST_FOREACH_SAFE (struct js_account, account, &e->accounts, node) {
        engine_accounts_close(account);
    }
    publish_pool_free(e);
    deliver_ahead_free(e);
    map_free(&e->pulls);
    pull_queue_close(e);
    wheel_free(e->wheel);
    engine_drop(e);
}
