/* doctor_remote.h - asks a running node for its /statusz, over HTTP or the system account. */
#pragma once

#include "store/base/writer.h"

/* Appends the JSON to `answer`. url NULL: tries this machine's usual ports. Blocks. Returns false
 * after printing the reason to stderr. */
bool doctor_remote_ask(const char *url, struct writer *answer);
