/* request_info.h - the header Nats-Request-Info, by which a service learns who asks. Both functions
 * point the message to new bytes, which they return and the caller releases. Thread: loop. */
#pragma once

#include "broker/core/router.h"

#define REQUEST_INFO_HEADER "Nats-Request-Info"

/* Sets the header to this JSON, in place of any that the sender wrote. */
struct slice request_info_set(struct message *m, struct text info);
/* Makes an existing header name only the message's own account. Empty: there is no such header. */
struct slice request_info_bind(struct message *m);
