/* front_request.c - see front_request.h. */
#include "broker/js/common/front_request.h"

#include <stdlib.h>

#include "raft/propose.h"
#include "store/base/array.h"
#include "store/base/bug.h"
#include "store/state/command/entry_session.h"

#define MOVED_NS (10 * NS_PER_S) /* By then the links to a frozen node are down. */

struct front_kept {
    uint64_t number;
    size_t offset; /* Of the result in front_epoch.results. */
};

/* ---- epochs ---- */

struct front_epoch *front_request_epoch_new(const struct front_epoch_ops *ops, void *owner)
{
    struct front_epoch *epoch = check_alloc(sizeof *epoch);
    epoch->ops = ops;
    epoch->owner = owner;
    epoch->refs = 1;
    list_init(&epoch->ties);
    return epoch;
}

static void epoch_release(struct front_epoch *epoch)
{
    CHECK(epoch->refs != 0);
    if (--epoch->refs != 0) return;
    CHECK(epoch->ops == NULL && list_empty(&epoch->ties));
    slice_release(&epoch->results);
    free(epoch->kept);
    free(epoch);
}

static int kept_compare(const void *a, const void *b)
{
    const struct front_kept *x = a;
    const struct front_kept *y = b;
    if (x->number != y->number) return x->number < y->number ? -1 : 1;
    return x->offset < y->offset ? -1 : x->offset > y->offset;
}

void front_request_epoch_begin(struct front_epoch *epoch, struct state *state)
{
    struct text results = session_results(map_get_u64(&session_all(state)->by_id, epoch->session));
    CHECK(epoch->ops != NULL && epoch->state == NULL);
    epoch->state = state;
    epoch->recalled_until = state_at(state).index + 1;
    if (results.bytes == 0 || BUG(FRONT_RESEND_APPLIED)) return;
    epoch->results = slice_copy(results.at, results.bytes);
    struct reader r = reader_of(results.at, results.bytes);
    struct session_result each;
    size_t max = 0;
    for (size_t at = 0; session_next_result(state, &r, &each);
         at = results.bytes - reader_left(&r)) {
        ARRAY_ROOM(epoch->kept, max, epoch->kept_count + each.span, 64);
        for (uint64_t i = 0; i < each.span; i++)
            epoch->kept[epoch->kept_count++] = (struct front_kept){each.number + i, at};
    }
    if (epoch->kept != NULL)
        qsort(epoch->kept, epoch->kept_count, sizeof *epoch->kept, kept_compare);
}

void front_request_epoch_end(struct front_epoch *epoch)
{
    CHECK(epoch->ops != NULL);
    epoch->ops = NULL;
    LIST_DRAIN (struct front_tie, tie, &epoch->ties, node) {
        tie->cut(tie);
    }
    epoch_release(epoch);
}

/* ---- requests ---- */

struct front_request *front_request_new(struct front_epoch *epoch, uint64_t number)
{
    struct front_request *r = check_alloc(sizeof *r);
    /* Only an epoch that has begun knows which requests were carried out before. */
    CHECK(epoch->ops != NULL && epoch->state != NULL && number != 0);
    r->epoch = epoch;
    r->number = number;
    r->refs = 1;
    epoch->refs++;
    return r;
}

struct front_request *front_request_ref(struct front_request *r)
{
    if (r == NULL) return NULL;
    CHECK(r->refs != 0); /* The front was told that it is complete. */
    r->refs++;
    return r;
}

void front_request_release(struct front_request *r)
{
    while (r != NULL && --r->refs == 0) {
        struct front_request *before = r->before;
        if (!front_request_ended(r)) r->epoch->ops->completed(r->epoch, r->number);
        epoch_release(r->epoch);
        free(r);
        r = before;
    }
}

bool front_request_left(const struct front_request *r, node_id node, struct mono now)
{
    if (r == NULL || now.ns - r->epoch->began.ns > MOVED_NS) return false;
    return node == 0 ? r->epoch->former_count != 0 : front_request_is_former(r->epoch, node);
}

bool front_request_is_former(const struct front_epoch *epoch, node_id node)
{
    for (size_t i = 0; i < epoch->former_count; i++) {
        if (epoch->former[i] == node) return true;
    }
    return false;
}

void front_request_tag(const struct front_request *r, struct group *group, uint64_t span)
{
    if (r == NULL) return;
    const struct front_epoch *epoch = r->epoch;
    struct command_tag tag = {.session = epoch->session,
                              .epoch = epoch->number,
                              .floor = epoch->floor < r->number ? epoch->floor : r->number,
                              .number = r->number,
                              .span = span};
    size_t at = 0;
    struct writer *w = propose_command(group, &at);
    entry_put_tag(w, at, &tag);
}

static bool stores_messages(uint8_t type)
{
    return type == COMMAND_PUBLISH || type == COMMAND_ATOMIC || type == COMMAND_RUN;
}

/* A stream may capture an API request or an ack, which then has results of both kinds. */
static bool find_result(const struct front_request *r,
                        bool stores,
                        const struct stream *stream,
                        struct session_result *out)
{
    if (r == NULL || !r->again) return false;
    const struct front_epoch *epoch = r->epoch;
    bool found = false;
    size_t first = 0, end = epoch->kept_count;
    ARRAY_SEARCH(first, end, middle, epoch->kept[middle].number < r->number);
    for (size_t i = first; i < epoch->kept_count && epoch->kept[i].number == r->number; i++) {
        size_t offset = epoch->kept[i].offset;
        struct reader bytes = reader_of(epoch->results.at + offset, epoch->results.bytes - offset);
        struct session_result each;
        bool read = session_next_result(epoch->state, &bytes, &each);
        CHECK(read);
        if (stores_messages(each.type) != stores) continue;
        const struct stream *its = state_stream_by_id(epoch->state, each.stream);
        if (stream != NULL && its != NULL && its->account_id != stream->account_id) continue;
        if (found && each.type == COMMAND_PURGE_ON) each.result.count += out->result.count;
        *out = each;
        found = true;
        if (stream != NULL && its == stream) break;
    }
    return found;
}

bool front_request_result(const struct front_request *r, struct session_result *out)
{
    return find_result(r, false, NULL, out);
}

bool front_request_stored(const struct front_request *r,
                          const struct stream *stream,
                          struct session_result *out)
{
    return find_result(r, true, stream, out);
}

void front_request_progress(struct front_request *r, struct front_progress progress)
{
    if (r == NULL || front_request_ended(r)) return;
    r->progress = progress;
    r->epoch->ops->progressed(r->epoch, r->number, progress);
}

void front_request_tie(struct front_request *r,
                       struct front_tie *tie,
                       void (*cut)(struct front_tie *))
{
    if (r == NULL || front_request_ended(r) || list_linked(&tie->node)) return;
    tie->cut = cut;
    tie->holder = r->epoch->holder;
    list_push_back(&r->epoch->ties, &tie->node);
}
