/* conf_mappings.h - subject mappings of the file and of accounts' JWTs. */
#pragma once

#include "broker/account/exports.h"
#include "cmd/conf/conf_value.h"

/* { from: to } or { from: [ { destination, weight, cluster } ] }; n NULL: none. Memory from the
 * arena. c NULL: it was checked before, errors are left out. */
void conf_mappings_read(struct conf *c,
                        const struct conf_node *n,
                        struct arena *arena,
                        struct account_links *to);
/* Can each be done? */
void conf_mappings_check(struct conf *c,
                         const char *account,
                         const struct account_mapping *rows,
                         size_t count);
