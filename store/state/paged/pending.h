/* pending.h - an ordered set of a consumer's messages: those that await an ack, those that it
 * has given up (given_up.h), or those that it holds (consumer/held.h).
 *
 * The set is a directory of pages with up to 256 items each, so an operation moves at most one
 * page. The last page is always in memory and is saved inline with the consumer. From LEVEL_PAGED
 * on, the other pages have rows of their own and can be evicted (pending_page.h). A function that
 * needs an evicted page reads it on the loop, unless pending_ready or pending_fetch has brought it.
 *
 * Replicas differ in where pages end and in how runs are cut. No outcome may depend on either.
 * A zeroed struct is an empty set. Thread: loop. */
#pragma once

#include "store/base/check.h"
#include "store/base/reader.h"
#include "store/base/units.h"

struct pages;
struct pending_slot;
struct state;

struct consumer_pending {
    stream_seq sseq;
    uint64_t cseq;       /* Of the latest delivery. */
    uint64_t first_cseq; /* Of the first delivery, by which the ack floor counts. */
    uint64_t more;       /* Further given-up messages of a run, whose sequences count up. */
    int64_t time_ns;     /* Entry time of the latest delivery, NAK or progress ack. */
    int64_t delay_ns;    /* Due at time_ns plus this; -1 if ack_wait or backoff applies. */
    uint32_t deliveries; /* 0 if no client has received it yet. */
    bool hole;           /* Only inside a page: the message was removed. */
    uint64_t holder;     /* Level 6: the front that got the latest delivery; 0 for none. */
};

enum pending_kind { PENDING_UNACKED, PENDING_GIVEN_UP, PENDING_HELD, PENDING_KINDS };

/* The owner of a set's rows. */
struct pending_home {
    struct state *state;
    uint32_t stream, consumer;
    enum pending_kind kind;
};

struct pending {
    uint64_t count;       /* Messages. */
    uint64_t redelivered; /* Messages with more than one delivery. */
    struct pending_slot **slots;
    size_t slot_count, slot_max;
    size_t paged;       /* The first so many pages have rows. */
    size_t evicted;     /* So many of those are not in memory. */
    size_t hint;        /* The slot that was used last. */
    int64_t expired_ns; /* Messages that haven't changed since this time are due; 0 for none. */
    uint32_t notes;     /* Times that the notes were forgotten. */
    bool changed;       /* Since the owner cleared this flag. */
    uint8_t page_shift; /* New pages are smaller by this power of two. */
    struct pending_home home;
    struct pages *cache; /* The home's page cache. */
};

/* Makes new pages smaller if the page cache is tiny. */
void pending_fit(struct pending *set, uint64_t cache_bytes);
/* Frees the memory. The rows stay. */
void pending_close(struct pending *set);
/* Removes all messages, with their rows. */
void pending_clear(struct pending *set);

/* Adds a message that is not in the set. A run must come after all other messages. */
void pending_add(struct pending *set, struct consumer_pending item);
/* The same, but extends the previous run if the item continues it. */
void pending_add_run(struct pending *set, struct consumer_pending item);
/* Replaces a single message of the set. */
void pending_put(struct pending *set, struct consumer_pending item);
/* Returns false if the message was not in the set. Otherwise copies it to *out, unless that is
 * NULL. */
bool pending_remove(struct pending *set, stream_seq sseq, struct consumer_pending *out);
/* Removes the messages up to and including sseq, and returns how many. Reads at most one page. */
uint64_t pending_remove_upto(struct pending *set, stream_seq sseq);
/* Makes every message due at once, without visiting any. */
void pending_expire(struct pending *set, int64_t now_ns);

/* Copies the message, with the rest of its run, unless `out` is NULL. Returns false if it is
 * absent. */
bool pending_find(const struct pending *set, stream_seq sseq, struct consumer_pending *out);
/* The same for the first message in (after, upto]. `out` must not be NULL. */
bool pending_between(const struct pending *set,
                     stream_seq after,
                     stream_seq upto,
                     struct consumer_pending *out);
static inline bool
pending_after(const struct pending *set, stream_seq after, struct consumer_pending *out)
{
    return pending_between(set, after, UINT64_MAX, out);
}
/* Returns the first message's sequence, or 0, and sets *first_cseq unless it is NULL. Reads
 * nothing. */
stream_seq pending_first(const struct pending *set, uint64_t *first_cseq);
/* Returns true if the item is the next message of the run. */
bool pending_continues(const struct consumer_pending *run, const struct consumer_pending *item);

/* Evicts and packs pages to make up for those that look-ups have loaded. Look-ups can't do that:
 * their caller may hold a subject from the store, or run in one of its callbacks. */
void pending_trim(struct state *s);
/* pending_after and pending_trim, for a walk over many pages. */
bool pending_walk(const struct pending *set, stream_seq after, struct consumer_pending *out);

/* Visits copies of the items after a sequence. The body may change the set. Calls pending_trim. */
#define PENDING_FOREACH_AFTER(p, set, after)                                                       \
    for (struct consumer_pending p##_copy = {.sseq = (after)}, *(p) = &p##_copy;                   \
         pending_walk((set), (p)->sseq + (p)->more, (p));)
#define PENDING_FOREACH(p, set) PENDING_FOREACH_AFTER (p, set, 0)

/* ---- pages ---- */

/* The redelivery scan's cache for one page: no message is due before these monotonic times. Both
 * become 0 when a message of the page is added or replaced. */
struct pending_note {
    uint64_t again_ns; /* For another delivery. */
    uint64_t over_ns;  /* To be given up. */
};
struct pending_range {
    stream_seq first, last;
    struct pending_note *note; /* Valid until the set changes. */
};
/* Describes the first page that has a message after sseq. Returns false if there is none. */
bool pending_range_after(struct pending *set, stream_seq sseq, struct pending_range *out);
/* Sets all notes to 0. */
void pending_forget_notes(struct pending *set);

/* Returns true if a look-up of sseq needs no read. */
bool pending_resident(const struct pending *set, stream_seq sseq);
/* The same, but otherwise it starts a read that apply doesn't wait for. */
bool pending_fetch(const struct pending *set, stream_seq sseq);
/* For apply, like store_ready_publish: returns false if it started a read for a change at sseq. */
bool pending_ready(const struct pending *set, stream_seq sseq);
/* The same for the first `count` messages after `after`, as far as `upto`. */
bool pending_ready_span(const struct pending *set,
                        stream_seq after,
                        stream_seq upto,
                        uint64_t count);

/* ---- rows ---- */

/* Gives all pages but the last their rows. The next flush must save the consumer too. */
void pending_page_out(struct pending *set, struct pending_home home);
/* Returns the last sequence in a page with rows, or 0. The messages after it are saved inline. */
stream_seq pending_paged_last(const struct pending *set);
/* Returns the memory that is not part of the store's page cache. */
uint64_t pending_bytes(const struct pending *set);
/* Returns the number of items that are saved inline. */
size_t pending_inline_items(const struct pending *set);
/* At start-up, after the inline messages: takes a summary row, in key order. Errors: E_CORRUPT. */
NODISCARD int
pending_load_slot(struct pending *set, struct pending_home home, stream_seq from, struct reader *r);
