/* leaf_exposure.h - whether the leaf port is an easier way in than the client port. A link carries
 * all that a client can send, so a hub is only as protected as the weaker of the two. */
#pragma once

#include "broker/core/broker_options.h"

/* Returns what the leaf port lacks, as the rest of a sentence about it, or NULL if nothing. */
const char *leaf_exposure(const struct broker_options *o);
/* Logs a warning if it lacks something. */
void leaf_exposure_log(const struct broker_options *o);
