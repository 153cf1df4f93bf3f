/* hold.h - keeps a sender's first messages to a new stream in their order.
 *
 * A stream may have been created through another node a moment ago. So a request that has no
 * subscriber here is held until this node has applied all that was acknowledged before. Then it is
 * routed again, or gets a 503. If the subjects of any stream change meanwhile, the sender's further
 * publishes wait behind it, because they would overtake it otherwise.
 *
 * The same goes for a publish to a stream that has been deleted here while the publish was on its
 * way through the log: a new stream may have the subject. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

struct held;

void hold_init(struct engine *e);
/* Returns true while a held message is being routed. */
bool hold_is_releasing(const struct engine *e);
/* Holds a request that had no subscriber. `ja` is the account of the message. */
void hold_unheard(struct js_account *ja, const struct message *m);
/* Holds a message for a stream (new_subjects.h) that this node has not applied yet. Only the engine
 * gets it later. */
void hold_early(struct js_account *ja, const struct message *m);
/* Holds a message that had no subscriber and has no reply subject, such as the middle of a batch,
 * if earlier ones of its sender are held. Only streams get it later. Returns false otherwise. */
bool hold_follower(struct engine *e, const struct message *m);
/* Holds a message that the stream has just received, if it has to wait for earlier ones of its
 * sender. Returns false if the caller should store it now. */
bool hold_behind(struct js_stream *js, const struct message *m);
/* Reserves a place for a publish whose stream is deleted, ahead of the sender's later messages. */
struct held *hold_reserve(struct js_stream *js, struct sender *from);
/* Puts the message into that place; NULL gives the place up. `js` is as before. */
void hold_again(struct js_stream *js, struct held *place, const struct message *m);
