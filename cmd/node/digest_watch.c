#include "cmd/node/digest_watch.h"

#include <stdlib.h>

#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/base/writer.h"
#include "store/state/command/level.h"

#define FORMAT 1
#define MARKS 256 /* a node may be so many of them behind, and is still compared */
#define MEMBERS_MAX (LIMIT_VOTERS * 2)

struct said {
    node_id id;
    uint64_t digest;
};
struct mark {
    log_index index;
    size_t count;
    struct said said[MEMBERS_MAX];
};
struct digest_watch {
    struct digest_watch_options o;
    struct mark marks[MARKS]; /* by index */
    struct mark between[DIGEST_WATCH_EVERY]; /* Of the entries between two marks. */
    uint64_t own[DIGEST_WATCH_EVERY];        /* Of the newest entries, by index. */
    log_index newest, told;
    bool differs, torn;       /* said once */
};

static const struct said *said_by(const struct mark *m, node_id id)
{
    for (size_t i = 0; i < m->count; i++) {
        if (m->said[i].id == id) return &m->said[i];
    }
    return NULL;
}

/* How many voters said this digest. */
static size_t agree(const struct mark *m,
                    const struct group_member *members,
                    size_t count,
                    uint64_t digest)
{
    size_t same = 0;
    for (size_t i = 0; i < count; i++) {
        const struct said *s = members[i].voter ? said_by(m, members[i].id) : NULL;
        same += s != NULL && s->digest == digest;
    }
    return same;
}

static void judge(struct digest_watch *d, const struct mark *m)
{
    struct group_member members[MEMBERS_MAX];
    const struct said *own = said_by(m, d->o.self);
    if (own == NULL || d->differs) return;
    size_t count = d->o.members(d->o.ctx, members, ARRAY_COUNT(members)), voters = 0, said = 0;
    size_t most = 0, awaited = 0;
    uint64_t common = 0;
    for (size_t i = 0; i < count; i++) {
        const struct said *s = members[i].voter ? said_by(m, members[i].id) : NULL;
        size_t same = s == NULL ? 0 : agree(m, members, count, s->digest);
        voters += members[i].voter;
        said += s != NULL;
        awaited += members[i].voter && s == NULL && !members[i].away;
        if (same <= most) continue;
        most = same;
        common = s->digest;
    }
    bool majority = most > voters / 2;
    if (majority && common != own->digest) {
        d->differs = true;
        LOG_CODE(ERR, LOG_DIFFERS,
                 "At entry %llu this node's state differs from that of %zu of %zu voters. The node "
                 "restarts and fetches theirs; report this as a bug",
                 (unsigned long long)m->index, most, voters);
        d->o.differs(d->o.ctx);
    } else if (!majority && most < said && most + awaited <= voters / 2 && !d->torn) {
        d->torn = true;
        LOG_CODE(
            ERR, LOG_DIFFERS,
            "At entry %llu the states of the %zu voters differ, and none has a majority. No node "
            "discards its state. Start any voter that is down; otherwise back up every node, then "
            "empty the stores that are wrong",
            (unsigned long long)m->index, voters);
    }
}

void digest_watch_heard(struct digest_watch *d, node_id from, log_index index, uint64_t digest)
{
    struct mark *m = index % DIGEST_WATCH_EVERY == 0 ? &d->marks[index / DIGEST_WATCH_EVERY % MARKS]
                                                     : &d->between[index % DIGEST_WATCH_EVERY];
    if (index == 0 || index < m->index) return;
    if (index > m->index) *m = (struct mark){.index = index};
    if (said_by(m, from) != NULL || m->count == ARRAY_COUNT(m->said)) return;
    m->said[m->count++] = (struct said){.id = from, .digest = digest};
    judge(d, m);
}

/* Sends the digests from the newest entry back to `first`, to the peers that speak the level. */
static void send_back_to(struct digest_watch *d, log_index first, uint32_t level)
{
    struct cluster_peer *p = NULL;
    while (d->o.cluster != NULL && (p = cluster_partner_next(d->o.cluster, p)) != NULL) {
        if (p->level < level) continue;
        struct writer w = {0};
        writer_u8(&w, FORMAT);
        writer_u64(&w, d->newest);
        for (log_index i = d->newest; i >= first; i--)
            writer_u64(&w, d->own[i % DIGEST_WATCH_EVERY]);
        struct slice part = writer_take(&w);
        cluster_send(d->o.cluster, p->id, CLUSTER_CONTROL, FRAME_DIGEST, &part, 1);
    }
    d->told = d->newest;
    for (log_index i = d->told; i >= first; i--)
        digest_watch_heard(d, d->o.self, i, d->own[i % DIGEST_WATCH_EVERY]);
}

void digest_watch_tell(struct digest_watch *d, log_index index, uint64_t digest)
{
    if (index == 0) return;
    if (index != d->newest + 1) d->told = index - 1;
    d->newest = index;
    d->own[index % DIGEST_WATCH_EVERY] = digest;
    if (index % DIGEST_WATCH_EVERY == 0) send_back_to(d, index, 0);
}

/* The newest digest is repeated, for peers that have started or connected since. */
void digest_watch_check(struct digest_watch *d)
{
    if (d->newest != 0) send_back_to(d, d->told < d->newest ? d->told + 1 : d->newest, LEVEL_HISTORY);
}

static void take(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct reader r = reader_of(body.at, body.bytes);
    bool known = reader_u8(&r) == FORMAT;
    log_index index = reader_u64(&r);
    uint64_t digest = reader_u64(&r);
    struct digest_watch *d = ctx;
    (void)lane;
    if (r.bad || !known) return;
    group_peer_applied(d->o.group, from->id, index);
    /* Versions that mean to be alike may still differ: that is no reason to give a state up. */
    for (; from->level == level_build.speaks && !r.bad && index != 0; digest = reader_u64(&r))
        digest_watch_heard(d, from->id, index--, digest);
}

struct digest_watch *digest_watch_new(const struct digest_watch_options *o)
{
    struct digest_watch *d = check_alloc(sizeof *d);
    d->o = *o;
    if (o->cluster != NULL) cluster_on(o->cluster, FRAME_DIGEST, take, d);
    return d;
}

void digest_watch_free(struct digest_watch *d)
{
    if (d == NULL) return;
    if (d->o.cluster != NULL) cluster_on(d->o.cluster, FRAME_DIGEST, NULL, NULL);
    free(d);
}
