/* direct.h - direct gets. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* A message to $JS.API.DIRECT.GET. False: no such stream, or it doesn't allow it: no responders. */
bool direct_deliver(struct js_account *ja, const struct message *m, struct text rest);
