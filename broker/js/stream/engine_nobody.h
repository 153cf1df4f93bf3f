/* engine_nobody.h - requests that no subscriber took. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* As a node says it to its own client: nobody took what it sent to this subject. Does nothing
 * without a reply subject. */
void engine_nobody_say(struct engine *e, struct account *a, struct text to, struct text subject);
/* Nobody took a client's message, and it has a reply subject. True: it is held until this node has
 * applied all that was acknowledged anywhere before (a stream may have been made through another
 * node a moment ago), then published again, or answered with 503. False: nobody is there, say so at
 * once. */
bool engine_nobody(struct engine *e, const struct message *m);
/* Returns whether this node has applied all that was acknowledged anywhere. */
bool engine_nobody_knows_all(const struct engine *e);
