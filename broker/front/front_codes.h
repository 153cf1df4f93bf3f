/* front_codes.h - log codes of fronts; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(FRONT_WAITS, "FRONT-WAITS",
    "No node of the hub serves this front. Its clients stay connected and their requests wait.",
    "Check that the hub has a leader and that its leaf port can be reached. If the line names an upgrade or a limit, finish the upgrade or run fewer fronts in the account.");
LOGGER_CODE(FRONT_EXPIRED, "FRONT-EXPIRED",
    "The hub has forgotten this front's session, because the front was away for five minutes or the hub was restored from a backup. Requests that were in flight are dropped without an answer; they may have been carried out.",
    "Find out why the front could not reach the hub. It continues with a new session.");
LOGGER_CODE(FRONT_UNFINISHED, "FRONT-UNFINISHED",
    "The front stops before the hub has completed all its requests, so those may be lost. Their clients have got no answer.",
    "Check whether the hub was down. A hub of release 0.4.0 or earlier also keeps its rate limits while a front stops.");
LOGGER_CODE(FRONT_MISSING, "FRONT-MISSING",
    "A front that the cluster served has lost its link or its hub node without a goodbye, and has reached no node since. Its clients have no hub.",
    "Check that the front's machine and process run. If they do, read the front's log: its login or certificate may no longer be valid.");
/* clang-format on */
