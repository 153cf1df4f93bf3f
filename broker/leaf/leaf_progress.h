/* leaf_progress.h - reports the remotes without a link, and the links that wait for an answer.
 * Thread: loop. */
#pragma once

#include "broker/core/work_progress.h"
#include "broker/leaf/leaf.h"

struct leaf_dialer;

/* Leaves out the remotes that the extension reports, and the links that it has taken on. */
void leaf_progress_report(struct leaf *l, struct progress_sink *sink);
/* Keeps the reason why a dial or its link has failed, as the last error of the dialer's remote. */
void leaf_progress_failed(const struct leaf_dialer *d, const char *why);
/* Returns the last error of the account's first remote; "" if it has had none. */
const char *leaf_progress_error(const struct leaf *l, const struct account *account);
