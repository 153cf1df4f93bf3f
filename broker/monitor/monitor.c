/* monitor.c - starts and stops what all endpoints share. */
#include "broker/monitor/monitor.h"

#include "broker/monitor/status/reports.h"
#include "broker/monitor/status/vitals.h"

void monitor_start(struct monitor *m)
{
    m->rows = monitor_rows;
    m->row_count = monitor_row_count;
    scheduler_task_init(m->env, &m->answers, answer_step);
    m->vitals = vitals_new(m);
    m->reports = reports_new(m);
}

void monitor_stop(struct monitor *m)
{
    reports_free(m->reports);
    vitals_free(m->vitals);
    withdrawn_close(&m->withdrawn);
    stream_work_close(&m->stream_work);
    m->reports = NULL;
    m->vitals = NULL;
    scheduler_task_close(&m->answers);
}

void monitor_backup_completed(struct monitor *m)
{
    vitals_note_backup(m->vitals, (uint64_t)env_wall_ns(m->env) / NS_PER_S);
}
