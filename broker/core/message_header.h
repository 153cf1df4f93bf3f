/* message_header.h - changes a header of a message on its way. Thread: loop. */
#pragma once

#include "broker/core/router.h"

/* Sets the header in place of any with that name; an empty value removes it. Points the message to
 * new bytes, which it returns and the caller releases. */
struct slice message_header_set(struct message *m, const char *name, struct text value);
