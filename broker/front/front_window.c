/* front_window.c - see front_window.h. */
#include "broker/front/front_window.h"

#define LIMIT_MIN KIB(192)
#define LIMIT_MAX MIB(8)
#define ASK_BYTES KIB(24)   /* Between two SENTs. */
#define QUIET_BYTES KIB(32) /* A client with more in flight is busy. */
#define ROUND_BYTES KIB(64)
#define BUSY_NS (100 * NS_PER_MS)
#define STUCK_NS NS_PER_S
#define SHORT_QUEUE_NS (3 * NS_PER_MS)
#define LONG_QUEUE_NS (8 * NS_PER_MS)

static_assert(ASK_BYTES < LIMIT_MIN, "a closed window must wait for a GOT");

static uint64_t now_ns(const struct front_window *w)
{
    return env_mono(w->link->conn->listener->o.env).ns;
}

void front_window_init(struct front_window *w, struct leaf_link *link)
{
    *w = (struct front_window){.link = link, .limit = LIMIT_MIN, .least_ns = UINT64_MAX};
}

void front_window_count(struct front_window *w, size_t bytes)
{
    w->sent += bytes;
    if (w->link == NULL || w->sent - w->asked < ASK_BYTES) return;
    w->asked = w->sent;
    w->limited |= !front_window_is_open(w) || w->sent - w->confirmed + ASK_BYTES > w->limit;
    front_wire_send(w->link, TEXT("SENT"), &w->sent, 1);
    if (w->probe != 0) return;
    w->probe = w->sent;
    w->probed.ns = now_ns(w);
}

static void adapt(struct front_window *w, uint64_t trip_ns)
{
    if (trip_ns < w->least_ns) w->least_ns = trip_ns;
    if (trip_ns > w->least_ns + w->least_ns / 2 + LONG_QUEUE_NS) {
        /* At the least limit, the queue is that of other traffic, or the path has changed. */
        if (w->limit == LIMIT_MIN) w->least_ns += (trip_ns - w->least_ns) / 64;
        w->limit = w->limit / 4 * 3 > LIMIT_MIN ? w->limit / 4 * 3 : LIMIT_MIN;
    } else if (w->limited && trip_ns < w->least_ns + w->least_ns / 4 + SHORT_QUEUE_NS) {
        w->limit = w->limit / 2 * 3 < LIMIT_MAX ? w->limit / 2 * 3 : LIMIT_MAX;
    }
    w->limited = !front_window_is_open(w);
}

bool front_window_confirm(struct front_window *w, uint64_t offset)
{
    if (w->link == NULL || offset < w->confirmed || offset > w->asked) return false;
    w->confirmed = offset;
    w->heard.ns = now_ns(w);
    w->starved = w->starving;
    w->starving = false;
    w->round += !w->starved;
    if (w->probe != 0 && offset >= w->probe) {
        w->probe = 0;
        adapt(w, now_ns(w) - w->probed.ns);
    }
    return true;
}

bool front_window_is_stuck(const struct front_window *w)
{
    uint64_t since_ns = w->heard.ns > w->probed.ns ? w->heard.ns : w->probed.ns;
    return !front_window_is_open(w) && now_ns(w) - since_ns > STUCK_NS;
}

static void settle(const struct front_window *w, struct front_flow *f)
{
    CHECK(f->older_bytes <= f->bytes && f->end <= w->sent);
    if (f->round != w->round) f->round_bytes = 0;
    f->round = w->round;
    if (w->confirmed < f->older_end) return;
    f->bytes = w->confirmed >= f->end ? 0 : f->bytes - f->older_bytes;
    f->older_bytes = f->bytes;
    f->older_end = f->end;
}

void front_window_charge(const struct front_window *w, struct front_flow *f, size_t bytes)
{
    if (w->link == NULL) return;
    settle(w, f);
    f->bytes += bytes;
    f->round_bytes += bytes;
    f->end = w->sent;
    if (f->bytes > QUIET_BYTES) f->busy_until.ns = now_ns(w) + BUSY_NS;
}

bool front_window_admits(struct front_window *w, struct front_flow *f)
{
    if (front_window_is_open(w) && !w->starved) return true;
    settle(w, f);
    if (f->bytes <= QUIET_BYTES && w->heard.ns >= f->busy_until.ns) return true;
    bool has_turn = f->round_bytes < ROUND_BYTES;
    /* A client waits for the next round only if a GOT is on its way. */
    if (front_window_is_open(w)) return has_turn || w->asked == w->confirmed;
    w->starving |= has_turn;
    return false;
}
