/* conf_policies.h - turns the keys `profile` and `policies` into the rules that the nodes log
 * (store/state/config/policy.h). */
#pragma once

#include "cmd/conf/conf.h"

/* Checks the rules, and sets the broker's `policies` to their JSON; NULL if there are none. */
void conf_policies_finish(struct conf *c);
/* Returns a profile's rules in the config language, or NULL if there is no such profile. */
const char *conf_policies_profile(const char *name);
