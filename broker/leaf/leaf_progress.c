/* leaf_progress.c - see leaf_progress.h. */
#include "broker/leaf/leaf_progress.h"

#include <stdio.h>

#include "broker/leaf/leaf_impl.h"
#include "broker/leaf/leaf_pulse.h"

static bool is_down(const struct leaf_remote *r)
{
    LIST_FOREACH (const struct leaf_dialer, d, &r->dialers, in_remote) {
        if (d->link != NULL && d->link->state == LEAF_ACTIVE) return false;
    }
    return true;
}

uint64_t leaf_remotes_down(const struct leaf *l)
{
    uint64_t down = 0;
    LIST_FOREACH (const struct leaf_remote, r, &l->remotes, in_leaf)
        down += is_down(r);
    return down;
}

static void report_remote(struct leaf_remote *r, struct progress_sink *sink)
{
    const struct leaf_extension *x = &r->leaf->extension;
    char name[200];
    uint64_t ns = progress_clock_sample(&r->progress, is_down(r), 0, env_mono(r->leaf->env));
    if (!is_down(r) || (x->reports != NULL && x->reports(x->ctx, r->account))) return;
    (void)snprintf(name, sizeof name, "Remote %.100s:%d of account %.60s", r->addresses[0].host,
                   r->addresses[0].port, r->account->name);
    sink->take(sink, &(struct progress_report){PROGRESS_DIAL, name, ns, r->error});
}

/* Any byte that arrives is progress. A link that this node does not read cannot make any. */
static void report_link(struct leaf_link *link, struct progress_sink *sink)
{
    const struct conn *c = link->conn;
    char name[200];
    bool asked = c->pings.unanswered != 0 && c->pings.sent.ns > c->last.ns;
    bool waits = link->state == LEAF_ACTIVE && link->extension == NULL && c->paused == 0 &&
                 (asked || leaf_pulse_is_missing(link));
    uint64_t ns =
        progress_clock_sample(&link->progress, waits, c->last.ns, env_mono(link->leaf->env));
    if (!waits) return;
    (void)snprintf(name, sizeof name, "Link to \"%.100s\" at %.64s", link->name, c->address);
    sink->take(sink, &(struct progress_report){PROGRESS_LINK, name, ns, NULL});
}

void leaf_progress_report(struct leaf *l, struct progress_sink *sink)
{
    LIST_FOREACH (struct leaf_remote, r, &l->remotes, in_leaf)
        report_remote(r, sink);
    LIST_FOREACH (struct leaf_link, link, &l->links, in_leaf)
        report_link(link, sink);
}

void leaf_progress_failed(const struct leaf_dialer *d, const char *why)
{
    (void)snprintf(d->remote->error, sizeof d->remote->error, "%.60s:%d: %.120s", d->address.host,
                   d->address.port, why);
}

const char *leaf_progress_error(const struct leaf *l, const struct account *account)
{
    LIST_FOREACH (const struct leaf_remote, r, &l->remotes, in_leaf) {
        if (r->account == account) return r->error;
    }
    return "";
}
