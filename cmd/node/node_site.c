/* node_site.c - see node_site.h. */
#include "cmd/node/node_site.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "cmd/node/node_impl.h"
#include "raft/history_file.h"
#include "raft/peers/survivors.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"

#define RECORD "failover"
#define LOOK_NS (100 * NS_PER_MS)
#define SILENT_NS (1500 * NS_PER_MS) /* A voter that runs is heard twice a second. */
#define PATIENCE_NS (2 * NS_PER_S)   /* The wait for a main site that has only just failed. */
/* A node that has just started or stalled hears nobody, so it looks this often before it acts. */
#define LONELY_LOOKS 20

/* The other members, as this node sees them. */
struct others {
    size_t voters, voters_heard, connected;
    uint64_t least_silent_ns; /* Of the connected voters. */
    bool self_is_member, self_votes;
};

static int read_text(struct node *n, const char *name, char text[NODE_SITE_TEXT_BYTES])
{
    char path[QUARANTINE_PATH_BYTES];
    size_t got = 0;
    quarantine_path(n->site.dir, name, path);
    int rc = file_read(n->o.env, path, 0, text, NODE_SITE_TEXT_BYTES - 1, &got);
    text[rc == 0 ? got : 0] = '\0';
    return rc;
}

static int delete_file(struct node *n, const char *name)
{
    char path[QUARANTINE_PATH_BYTES];
    quarantine_path(n->site.dir, name, path);
    int rc = n->o.env->ops->unlink(n->o.env, path);
    return rc == 0 ? n->o.env->ops->dir_sync(n->o.env, n->site.dir) : rc;
}

static void answer(struct node *n, enum node_site_answer kind, const char *text)
{
    char line[NODE_SITE_TEXT_BYTES + 1];
    (void)snprintf(line, sizeof line, "%c%s", kind, text);
    int rc = kind == NODE_SITE_WORKING ? 0 : delete_file(n, NODE_SITE_REQUEST);
    if (kind != NODE_SITE_WORKING) n->site.asked.ns = 0;
    if (rc == 0)
        rc = file_replace(n->o.env, n->site.dir, NODE_SITE_ANSWER, RECORD ".new", text_of(line));
    if (rc != 0)
        LOG_CODE(WRN, LOG_FILE_FAILED,
                 "Cannot answer `gannet failover` in %s: %s. Check the volume", n->site.dir,
                 err_text(rc));
}

static struct others count_others(struct node *n)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(n->group, members, ARRAY_COUNT(members));
    struct others o = {.least_silent_ns = UINT64_MAX};
    for (const struct group_member *m = members; m < members + count; m++) {
        if (m->id == n->self) {
            o.self_is_member = true;
            o.self_votes = m->voter;
            continue;
        }
        o.connected += !m->away && !m->remote;
        o.voters += m->voter;
        if (!m->voter || m->away) continue;
        uint64_t silent_ns = cluster_silent_ns(n->cluster, m->id);
        o.voters_heard += silent_ns < SILENT_NS;
        if (silent_ns < o.least_silent_ns) o.least_silent_ns = silent_ns;
    }
    return o;
}

static bool hears_majority(const struct others *o)
{
    return o->voters_heard + o->self_votes > (o->voters + o->self_votes) / 2;
}

static const char *time_text(int64_t ns, char text[32])
{
    time_t seconds = (time_t)(ns / (int64_t)NS_PER_S);
    struct tm parts;
    (void)strftime(text, 32, "%Y-%m-%d %H:%M:%S UTC", gmtime_r(&seconds, &parts));
    return text;
}

static log_index committed_by_peers(const struct node *n)
{
    struct group_peer_status peers[LIMIT_VOTERS * 2];
    size_t count = group_peers(n->group, peers, ARRAY_COUNT(peers));
    log_index highest = 0;
    for (size_t i = 0; i < count; i++) {
        if (peers[i].committed > highest) highest = peers[i].committed;
    }
    return highest;
}

/* Writes the content of the file RECORD. */
static void describe_loss(struct node *n, char *out, size_t bytes)
{
    char when[32];
    char contact[200] = "It has not heard the main site since it started.";
    log_index has = group_committed(n->group);
    log_index known = committed_by_peers(n);
    int64_t applied_ns = state_now(n->state).ns; /* 0: it was restarted before its first flush. */
    if (n->site.main_heard_ns != 0) {
        (void)snprintf(contact, sizeof contact,
                       "It last heard the main site at %s, and lacks at most %" PRIu64
                       " of the log entries that were reported as committed by then.",
                       time_text(n->site.main_heard_ns, when), known > has ? known - has : 0);
    }
    (void)snprintf(out, bytes,
                   "%" PRIu32 " %.255s has taken over the cluster. It has every change up to %s; "
                   "later ones may be missing. %s",
                   history_file_next_epoch(group_history(n->group), group_epoch(n->group)),
                   n->o.broker.server_name,
                   applied_ns == 0 ? "the end of its log" : time_text(applied_ns, when), contact);
}

/* Restarts the node if the file RECORD has been changed, as rc says. */
static void restart_changed(struct node *n, int rc)
{
    if (rc != 0) {
        FATAL(EXIT_DISK,
              "Cannot change %s/" RECORD ": %s. Check the volume, then start the node "
              "again",
              n->site.dir, err_text(rc));
    }
    node_site_stop(n);
    n->o.restart(n->o.ctx);
}

static void take_over(struct node *n)
{
    char text[NODE_SITE_TEXT_BYTES];
    const char *survivor = NULL;
    enum survivors_state state = survivors_fetch(n->group, &survivor);
    if (state == SURVIVORS_STUCK) {
        (void)snprintf(text, sizeof text,
                       "%.255s runs and may have later changes, but cannot send them: its log no "
                       "longer reaches back to this node's, or its version is older. To keep them, "
                       "stop it and run `gannet salvage --yes-i-lost-a-majority` there. To give "
                       "them up, stop it and repeat this command",
                       survivor);
        answer(n, NODE_SITE_REFUSED, text);
    } else if (state == SURVIVORS_DONE) {
        describe_loss(n, text, sizeof text);
        restart_changed(n,
                        file_replace(n->o.env, n->site.dir, RECORD, RECORD ".new", text_of(text)));
    }
}

static void fail_over(struct node *n, const struct others *o)
{
    bool majority_is_lost = o->self_is_member && n->site.lonely_looks >= LONELY_LOOKS;
    bool majority_runs =
        hears_majority(o) && env_mono(n->o.env).ns - n->site.asked.ns > PATIENCE_NS;
    /* After a failover the main site gets votes again, and may then be lost a second time. */
    if (n->site.failover_epoch != 0 && !majority_is_lost) {
        bool serves = n->listen.open && group_leader(n->group) != 0;
        if (serves && (o->voters == 0 || majority_runs)) answer(n, NODE_SITE_DONE, n->site.report);
    } else if (!o->self_is_member || n->life.phase != PHASE_SERVING) {
        answer(n, NODE_SITE_REFUSED, "this node has no complete copy of the data; see its log");
    } else if (majority_is_lost || o->voters == 0) {
        take_over(n);
    } else if (majority_runs) {
        answer(n, NODE_SITE_REFUSED, "a majority of the main site's voters runs; stop them first");
    }
}

static void fail_back(struct node *n, const struct others *o)
{
    if (n->site.failover_epoch == 0) {
        if (o->self_is_member && !o->self_votes && group_leader(n->group) != 0)
            answer(n, NODE_SITE_DONE,
                   "This is a remote node again, and the main site has all votes.");
    } else if (o->connected == 0) {
        answer(n, NODE_SITE_REFUSED, "no node of the main site has joined; start them first");
    } else {
        restart_changed(n, delete_file(n, RECORD));
    }
}

static void look(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, site.timer);
    struct others o = count_others(n);
    int64_t now_ns = env_wall_ns(n->o.env);
    char request[NODE_SITE_TEXT_BYTES];
    env_timer_start(t, LOOK_NS);
    if (o.voters_heard != 0) n->site.main_heard_ns = now_ns - (int64_t)o.least_silent_ns;
    n->site.lonely_looks = hears_majority(&o) ? 0 : n->site.lonely_looks + 1;
    (void)read_text(n, NODE_SITE_REQUEST, request);
    bool over = strncmp(request, "over ", 5) == 0;
    bool known = over || strncmp(request, "back ", 5) == 0;
    /* A command that was killed must not cause a failover at some later start. */
    if (!known || strtoll(request + 5, NULL, 10) < now_ns / (int64_t)NS_PER_S) {
        n->site.asked.ns = 0;
        return;
    }
    if (n->site.asked.ns == 0) {
        n->site.asked = env_mono(n->o.env);
        answer(n, NODE_SITE_WORKING, "");
    }
    (over ? fail_over : fail_back)(n, &o);
}

int node_site_load(struct node *n, const char *dir)
{
    struct node_site *s = &n->site;
    char record[NODE_SITE_TEXT_BYTES];
    char *end = NULL;
    if (!n->o.cluster.remote) return 0;
    (void)snprintf(s->dir, sizeof s->dir, "%s", dir);
    s->failover_epoch = 0;
    int rc = read_text(n, RECORD, record);
    if (rc == E_NOTFOUND) return 0;
    unsigned long epoch = strtoul(record, &end, 10);
    if (rc == 0 && (epoch < 2 || epoch > UINT32_MAX || *end != ' ')) rc = E_MALFORMED;
    if (rc != 0) {
        LOG_CODE(ERR, LOG_FILE_FAILED, "Cannot read %s/" RECORD ": %s. Check the volume", dir,
                 err_text(rc));
        return rc;
    }
    s->failover_epoch = (uint32_t)epoch;
    (void)snprintf(s->report, sizeof s->report, "%s", end + 1);
    LOG(INF, "cluster.remote has no effect until `gannet failover --back`: %s", s->report);
    return 0;
}

bool node_site_is_remote(const struct node *n)
{
    return n->o.cluster.remote && n->site.failover_epoch == 0;
}

void node_site_start(struct node *n)
{
    if (!n->o.cluster.remote || n->o.restart == NULL) return;
    if (node_site_is_remote(n))
        LOG(INF, "This is a remote node: it has no vote and takes no clients");
    env_timer_init(n->o.env, &n->site.timer, look);
    env_timer_start(&n->site.timer, LOOK_NS);
}

void node_site_stop(struct node *n)
{
    if (n->site.timer.cb != NULL) env_timer_stop(&n->site.timer);
}
