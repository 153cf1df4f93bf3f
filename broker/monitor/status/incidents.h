/* incidents.h - remembers for a while what went wrong once: refused requests, and log codes that
 * no lasting state shows. Thread: loop. */
#pragma once

#include "broker/monitor/status/findings.h"
#include "store/base/env.h"

#define INCIDENTS_MAX 32

/* Starts zeroed. */
struct incidents {
    bool started;
    struct {
        uint64_t count;    /* Occurrences in this process, as of the last sample. */
        struct mono until; /* The incident is reported until then. */
    } rows[INCIDENTS_MAX];
    uint64_t refusals_logged;
    struct mono refusals_log_due;
};

/* Returns a bit for each recent incident. The bits are part of a node's report. */
uint64_t incidents_sample(struct incidents *in, struct mono now);
/* Forgets the refusals, because a reload may have raised the limit. */
void incidents_reloaded(struct incidents *in);
/* Adds a finding for each bit. */
void incidents_report(struct findings *f, const char *node, uint64_t bits);
