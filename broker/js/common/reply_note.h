/* reply_note.h - puts a request's reply subject into the log after its command, so that the other
 * nodes can answer if this node dies (api/reply_rescue.h). Thread: loop.
 *
 * Only requests of connections with few requests in flight get a note: bulk publishers don't pay
 * for it. */
#pragma once

#include "broker/js/common/js.h"

void reply_note_init(struct engine *e);
/* Counts a client's request as in flight. Returns its ticket, 0 for a request that isn't counted.
 */
uint16_t reply_note_begin(struct engine *e, const struct message *m);
void reply_note_end(struct engine *e, uint16_t ticket);
/* Returns whether the ticket's connection has few enough requests in flight for a note. */
bool reply_note_wanted(const struct engine *e, uint16_t ticket);
/* Proposes the note for the command that was just proposed; `about` is as in command_reply. */
void reply_note_propose(struct engine *e, struct account *a, struct text to, struct text about);
