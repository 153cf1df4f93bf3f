/* new_subjects.h - lets all nodes know a stream's subjects before its creator gets the answer.
 *
 * A node subscribes to a stream's subjects when it applies the create, and a slow disk or a long
 * queue may delay that. Meanwhile the node, and the leaves and fronts behind it, would drop
 * messages for the stream. So:
 *
 * 1. The node that answers a create, an update or a restore first sends the subjects to its peers.
 * 2. A peer subscribes to those that it lacks, and replies without waiting for its disk.
 * 3. These stand-in subscriptions hold all messages (hold.h). They end after a linearizable read,
 *    when the stream's own subscriptions exist.
 *
 * A peer that does not reply delays the answer by the timeout of engine_frames_ask. A peer of an
 * older release replies, and does nothing else. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "broker/js/common/peer_messages.h"

/* The subject of the question. Its body is a u32 stream id and the subjects, each as text16. */
#define NEW_SUBJECTS TEXT("subjects")

void new_subjects_init(struct engine *e);
/* Sends the stream's subjects to the peers. Calls ask->done when they have replied; without peers,
 * before it returns. */
void new_subjects_send(const struct stream *s, struct engine_ask *ask);
/* Sends the subjects in the same way, and then a copy of `body` to the subject `to`. */
void new_subjects_answer(const struct stream *s,
                         struct account *a,
                         struct text to,
                         struct text body);
/* Takes such a question of a peer, and replies to it. */
void new_subjects_take(struct js_account *ja, node_id from, uint64_t id, struct text body);
/* Returns true if a stand-in holds the message. No stream may take it yet, because the stream that
 * has the subject here may be about to lose it. */
bool new_subjects_hold(struct engine *e, const struct message *m);
