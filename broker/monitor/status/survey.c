/* survey.c - see survey.h. */
#include "broker/monitor/status/survey.h"

#include "broker/auth/backup_right.h"
#include "broker/auth/leaf_exposure.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/policy_report.h"

void survey_init(struct survey *s, struct monitor *m)
{
    *s = (struct survey){.state = m->engine == NULL ? NULL : m->parts->state,
                         .accounts = m->o->accounts,
                         .moment = {.now_ns = env_wall_ns(m->env), .work = &m->stream_work}};
}

static void visit_consumer(struct survey *s, struct survey_item *item)
{
    const struct consumer *c = item->consumer;
    s->totals.redelivered += c->counted.redelivered;
    s->totals.acked_again += c->counted.acked_again;
    s->totals.acks_late += c->counted.acks_late;
    item->state = consumer_checks_run(&s->findings, c, &s->moment);
}

static void visit_stream(struct survey *s, struct survey_item *item)
{
    const struct stream *stream = item->stream;
    item->counts = store_stream_totals(stream->store);
    item->unlimited = checks_stream(&s->findings, stream, &item->counts);
    stream_work_check_copies(s->moment.work, &s->findings, stream, s->moment.now_ns);
    s->moment.last_message_ns = item->counts.last_ns;
    s->totals.streams++;
    s->totals.consumers += peer_consumers_total(stream);
    s->totals.msgs += item->counts.msgs;
    s->totals.bytes += item->counts.bytes;
    if (stream->config.storage == STORAGE_MEMORY) s->totals.memory_bytes += item->counts.bytes;
    s->totals.duplicates += stream->duplicates;
    if (s->oldest_stream_ns == 0 || stream->created_ns < s->oldest_stream_ns) {
        s->oldest_stream_ns = stream->created_ns;
    }
}

static void visit_account(struct survey *s, const char *name)
{
    struct account_limits limits = state_account_limits(s->state, text_of(name));
    if (limits.max_memory <= 0 && limits.max_storage <= 0) return;
    checks_storage(&s->findings, name, state_account_counts(s->state, text_of(name)),
                   (struct server_limits){.memory_bytes = limits.max_memory,
                                          .file_bytes = limits.max_storage});
}

bool survey_next(struct survey *s, struct survey_item *out)
{
    *out = (struct survey_item){0};
    if (s->state == NULL) return false;
    if (s->account != NULL) {
        out->consumer = asset_walk_consumer(&s->walk);
        if (out->consumer != NULL) {
            visit_consumer(s, out);
            return true;
        }
        out->stream = asset_walk_stream(&s->walk);
        if (out->stream != NULL) {
            visit_stream(s, out);
            return true;
        }
    }
    s->account = out->account = monitor_js_account_next(s->accounts, s->account);
    if (s->account == NULL) return false;
    visit_account(s, s->account->name);
    asset_walk_init(&s->walk, s->state, s->account->name);
    return true;
}

/* Returns whether a user can log in to the system account, which `gannet backup` needs. */
static bool backup_possible(const struct broker_options *o)
{
    for (size_t i = 0; i < o->user_count; i++) {
        if (o->users[i].account != NULL && o->users[i].account->system) return true;
    }
    return o->operator_mode && accounts_system(o->accounts)->claims != NULL;
}

void survey_finish(struct survey *s, struct monitor *m, const struct roster *r)
{
    checks_cluster(&s->findings, r, m->parts, s->moment.now_ns);
    if (s->state != NULL) {
        struct state_account_counts used = {.memory_bytes = s->totals.memory_bytes,
                                            .storage_bytes =
                                                s->totals.bytes - s->totals.memory_bytes};
        checks_storage(&s->findings, NULL, used, state_server_limits(s->state));
    }
    policy_report_members(&s->findings, m, r);
    withdrawn_check(&m->withdrawn, m->engine, &s->findings);
    if (backup_right_unrestricted(m->o)) {
        findings_add(&s->findings, CONDITION_BACKUP_UNRESTRICTED, "%s has no backup_users.",
                     r->self->name);
    }
    const char *lack = leaf_exposure(m->o);
    if (lack != NULL) {
        findings_add(&s->findings, CONDITION_LEAF_PORT_EXPOSED, "The leaf port of %s %s.",
                     r->self->name, lack);
    }
    if (backup_possible(m->o) && !checks_backup_late(&s->findings, s->state, s->moment.now_ns)) {
        checks_backup(&s->findings, r->self->figures, s->oldest_stream_ns, s->moment.now_ns);
    }
}
