/* conf_links.h - exports and imports between the accounts of a configuration. */
#pragma once

#include "broker/account/account.h"
#include "cmd/conf/conf_value.h"

/* Gives each account its links; those it had are forgotten. The conf must have passed
 * conf_links_check. All memory comes from the arena. */
void conf_links_apply(const struct conf *c, struct arena *arena, struct accounts *accounts);
/* Is each import allowed, and each mapping possible? */
void conf_links_check(struct conf *c);
