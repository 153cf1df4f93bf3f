/* unacked_foreign.c - fills the foreign lists, and reports the deliveries of slowed workers. */
#include "broker/account/ack_subject.h"
#include "broker/core/unacked/unacked_impl.h"

#define PERIODS_HELD 3 /* A report holds for this many times the period between reports. */
#define PERIOD_NS_MIN (200 * NS_PER_MS)
#define PERIOD_NS_MAX (SLOW_REPORT_HOLDS_NS_MAX / PERIODS_HELD)
#define IDLE_PARTS 16       /* The period is a worker's idle time divided by this. */
#define REPORT_RUN_BYTES 40 /* The most that a run takes in a report. */

/* Returns the subject without its numbers, or an empty text if the subject names no delivery. */
static struct text parse_head(struct text subject, struct ack_subject *ack)
{
    if (!text_starts(subject, TEXT("$JS.ACK.")) || !ack_subject_parse(subject, ack) ||
        ack->sseq == 0 || ack->cseq == 0 || ack->cseq > INT64_MAX)
        return (struct text){0};
    return (struct text){subject.at, (size_t)(ack->consumer.at - subject.at) + ack->consumer.bytes};
}

static void mark_used(struct unacked *u)
{
    list_remove(&u->in_foreign);
    list_push_back(&u->owner->foreign, &u->in_foreign);
}

/* A delivery does not show whether its consumer wants acks. So a foreign list also has deliveries
 * that will never be acknowledged, such as a watcher's. They are cheap, since they form one run. */
void unacked_foreign_delivered(struct unacked_lists *all, const struct message *m)
{
    const struct worker *to = &m->search->best;
    struct ack_subject ack;
    if (to->sender == NULL || (!to->limited && !m->search->wanted)) return;
    struct text head = parse_head(m->reply, &ack);
    if (head.bytes == 0) return;
    struct unacked_account *a = unacked_account_of(all, to->sender->login->account);
    struct unacked *u = map_get(&a->by_subject, head);
    if (u == NULL) {
        if (a->by_subject.count == UNACKED_FOREIGN_MAX)
            unacked_free(CONTAINER_OF(list_first(&a->foreign), struct unacked, in_foreign));
        u = unacked_list_new(all, a->account, ack_subject_consumer_key(ack.stream, ack.consumer),
                             head);
        map_put(&a->by_subject, u);
        all->foreign_count++;
    }
    mark_used(u);
    unacked_add(u, to, ack.sseq, ack.cseq);
    if (u->by_id.count == 0) unacked_free(u);
    if (sender_was_slowed(to->sender, env_mono(all->env))) unacked_foreign_slowed(all);
}

void unacked_foreign_acked(struct unacked_lists *all, const struct message *m)
{
    struct ack_subject ack;
    struct text head = all->foreign_count == 0 ? (struct text){0} : parse_head(m->subject, &ack);
    if (head.bytes == 0) return;
    const struct unacked_account *a = map_get_u64(&all->by_account, (uintptr_t)m->account);
    struct unacked *u = a == NULL ? NULL : map_get(&a->by_subject, head);
    enum ack_payload payload = ack_payload_parse(m->body, &(struct text){0});
    if (u == NULL || payload == ACK_PAYLOAD_UNKNOWN) return;
    mark_used(u);
    (void)unacked_settle(u, ack.cseq, payload == ACK_PAYLOAD_PROGRESS);
}

/* Appends the subject and the payload of each report of one worker, as two text32. */
static void write_reports(const struct listed_worker *w, uint64_t holds_ns, struct writer *out)
{
    const struct unacked *u = w->list;
    uint8_t room[SLOW_REPORT_BYTES_MAX];
    for (size_t i = 0; i < u->run_count;) {
        struct writer report = writer_over(room, sizeof room);
        slow_report_begin(&report, holds_ns);
        size_t empty_bytes = report.bytes;
        for (; i < u->run_count && report.bytes + REPORT_RUN_BYTES < sizeof room; i++) {
            const struct listed_run *run = &u->runs[i];
            if (run->worker != w || run->left == 0 || !unacked_run_may_extend(run, w->reported))
                continue;
            slow_report_put(&report, (struct slow_report_run){{run->first, run->low},
                                                              {unacked_run_last(run), run->high}});
        }
        if (report.bytes == empty_bytes) return;
        writer_u32(out, (uint32_t)(u->head.bytes + SLOW_REPORT_NUMBERS.bytes));
        writer_put(out, u->head.at, u->head.bytes);
        writer_put(out, SLOW_REPORT_NUMBERS.at, SLOW_REPORT_NUMBERS.bytes);
        writer_text32(out, writer_all(&report));
    }
}

/* Reports become rarer while a worker is idle. Returns whether one of the workers is slowed. */
static bool write_due_reports(struct unacked *u, struct mono since, struct writer *out)
{
    struct mono now = u->all->checked;
    bool any = false;
    LIST_FOREACH (struct listed_worker, w, &u->workers, in_list) {
        if (w->left == 0 || !sender_was_slowed(w->sender, since)) continue;
        any = true;
        uint64_t period_ns = (now.ns - w->used.ns) / IDLE_PARTS;
        if (period_ns > PERIOD_NS_MAX) period_ns = PERIOD_NS_MAX;
        if (now.ns - w->reported.ns < period_ns) continue;
        if (period_ns < PERIOD_NS_MIN) period_ns = PERIOD_NS_MIN;
        w->reported = now;
        write_reports(w, PERIODS_HELD * period_ns, out);
    }
    return any;
}

/* Each round of reports is complete, so a lost report needs no repair. */
static void send_reports(struct env_timer *t)
{
    struct unacked_lists *all = CONTAINER_OF(t, struct unacked_lists, timer);
    struct mono since = all->checked;
    struct writer out = {0};
    bool any = false;
    all->checked = env_mono(all->env);
    LIST_FOREACH (struct unacked_account, a, &all->accounts, node) {
        out.bytes = 0;
        LIST_FOREACH (struct unacked, u, &a->foreign, in_foreign)
            any |= write_due_reports(u, since, &out);
        /* A publish may close connections, and so free lists. */
        for (struct reader r = reader_of(out.base, out.bytes); reader_left(&r) != 0;) {
            struct message m = {.account = a->account, .subject = reader_text32(&r)};
            m.body = reader_text32(&r);
            (void)all->publish(all->router, &m);
        }
    }
    writer_free(&out);
    all->reporting = any;
    if (any) env_timer_start(t, PERIOD_NS_MIN);
}

void unacked_foreign_slowed(struct unacked_lists *all)
{
    if (all->reporting || all->foreign_count == 0) return;
    uint64_t now_ns = env_mono(all->env).ns;
    bool recent = now_ns - all->checked.ns < PERIOD_NS_MIN;
    all->reporting = true;
    env_timer_init(all->env, &all->timer, send_reports);
    env_timer_start(&all->timer, recent ? all->checked.ns + PERIOD_NS_MIN - now_ns : NS_PER_MS);
    if (!recent) all->checked.ns = now_ns;
}
