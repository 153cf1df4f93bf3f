/* leaf_pulse.h - see leaf_pulse.c. Thread: loop. */
#pragma once

#include "broker/leaf/leaf_impl.h"

#define LEAF_PULSE TEXT("PULSE") /* An EXT word without a payload. */
void leaf_pulse_start(struct leaf *l);
/* Returns whether a dialled link had pulses, and is silent now. */
bool leaf_pulse_is_missing(const struct leaf_link *link);

/* ---- leaf_dial.c ---- */
/* Dials a second link for a remote whose link is silent, unless it does so already. */
void leaf_dial_spare(struct leaf_remote *r);
