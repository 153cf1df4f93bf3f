/* schedule.h - message schedules. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

struct publish_headers;

/* What the message's headers about schedules ask for; 0: fine. */
int schedule_refused(struct js_stream *js, const struct message *m, struct publish_headers *h);
void schedule_arm(struct js_stream *js);
void schedule_timer(struct wheel_entry *w);
/* Returns true if the message names a subject beside its own that its sender may not use. */
bool schedule_exceeds(const struct message *m);
