/* unacked.h - lists which worker (worker.h) has each unacknowledged delivery of a consumer.
 *
 * A list has runs of consecutive consumer sequences. Each run names its worker, and each sender
 * lists its workers. A run may include deliveries that are acknowledged by now, so whoever acts on
 * a run compares it with the consumer's pending messages. There are two kinds of lists:
 *
 *   own       for a consumer whose messages this node sends. js/consumer/ack_extend.h owns it.
 *   foreign   for deliveries that another server has sent. The ingress fills it on a front, and
 *             for workers with a rate limit. While this node slows such a worker, it reports the
 *             worker's runs to the consumer (slow_report.h).
 *
 * All lists share one budget, of which an account may take three quarters of what the others
 * leave. Beyond that, the account's oldest foreign lists and then the growing list are forgotten.
 * Thread: loop. */
#pragma once

#include "broker/core/worker.h"
#include "store/base/writer.h"

#define UNACKED_LOOKS_PER_WAIT 8 /* The calls of unacked_look in one ack_wait. */
#define UNACKED_BUDGET_BYTES_MIN MIB(8)
#define UNACKED_FOREIGN_MAX 8192 /* Foreign lists of an account. */

struct unacked;

/* ---- all lists of a node ---- */

/* The function that sends reports: router_publish. */
typedef size_t unacked_publish(struct router *r, const struct message *m);
struct unacked_lists *unacked_lists_new(struct env *env,
                                        struct router *r,
                                        unacked_publish *publish,
                                        uint64_t budget_bytes);
/* The own lists must have been freed. */
void unacked_lists_free(struct unacked_lists *all);
/* Returns the memory of all lists. */
uint64_t unacked_lists_bytes(const struct unacked_lists *all);

/* Lists a delivery of another server, after the router has filled m->search. */
void unacked_foreign_delivered(struct unacked_lists *all, const struct message *m);
/* Settles the listed delivery that the message acknowledges, if there is one. */
void unacked_foreign_acked(struct unacked_lists *all, const struct message *m);
/* Starts the reports, since a rate limit has paused a sender. */
void unacked_foreign_slowed(struct unacked_lists *all);

/* ---- a sender's deliveries ---- */

/* Writes up to `runs_max` runs that are certainly this sender's, each as three varints: the list's
 * consumer, the first consumer sequence, and a count. */
void unacked_write_runs(const struct sender *s, struct writer *w, size_t runs_max);
/* Forgets the deliveries of a sender that is being freed. */
void unacked_forget_sender(struct sender *s);

/* ---- an own list ---- */

/* `consumer` is for unacked_write_runs. A foreign list has ack_subject_consumer_key there. */
struct unacked *unacked_new(struct unacked_lists *all, struct account *a, uint64_t consumer);
void unacked_free(struct unacked *u);
void unacked_add(struct unacked *u, const struct worker *to, stream_seq sseq, uint64_t cseq);
/* Returns whether the delivery is listed, and several receivers may acknowledge it. */
bool unacked_is_disputed(const struct unacked *u, uint64_t cseq);

/* Settles a delivery, unless it is only in progress, and notes its worker's progress. Returns false
 * if the delivery is not listed. The ack is then a *stray*: its worker has reconnected, or its
 * front has changed nodes. */
bool unacked_acked(struct unacked *u, struct sender *from, uint64_t cseq, bool in_progress);

struct unacked_stray {
    struct sender *from;
    uint64_t cseq;
    bool current; /* The delivery is pending. */
    bool in_progress;
    uint64_t delivered_cseq; /* The consumer's last delivery. */
};
/* Counts a stray as the progress of all later deliveries that are listed for its sender, and of all
 * later unlisted ones. */
void unacked_stray(struct unacked *u, const struct unacked_stray *stray);
/* Keeps the runs of another server's report (slow_report.h) for as long as the report holds. */
void unacked_reported(struct unacked *u, struct text payload);

struct unacked_look {
    bool extends;        /* The consumer has gannet.extend_ack_wait. */
    bool acks_all;       /* An ack also stands for all earlier deliveries. */
    uint64_t floor_cseq; /* The consumer has settled all deliveries up to this one. */
    /* The result: each waiting delivery has a stream sequence in this range. Empty if last is 0. */
    stream_seq first, last;
};
/* Decides which deliveries are *waiting*: their ack_wait must restart now. A delivery waits
 *
 *   - if a rate limit has paused its worker since the last look, for up to RATE_LIMIT_EXTENDS_NS;
 *   - with `extends`, until its turn has come, if its worker has acknowledged a message within the
 *     last ack_wait. It is the turn of the first open delivery after the lowest of those acks, so
 * an ack out of order does not end the wait of the deliveries before it.
 *
 * Returns false if the list has become empty. */
bool unacked_look(struct unacked *u, struct unacked_look *look);
/* Returns the decision of the last look for a pending delivery. */
bool unacked_waits(const struct unacked *u, uint64_t cseq);
