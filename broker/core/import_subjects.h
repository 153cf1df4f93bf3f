/* import_subjects.h - the subjects that imports need to work across leaf links. Each function that
 * takes `room`, of LIMIT_SUBJECT_BYTES, returns a text in it, or an empty one. Thread: any. */
#pragma once

#include "broker/account/exports.h"
#include "store/state/config/transform.h"

/* Returns the filter for the subjects that both filters match. */
struct text import_subjects_common(struct text a, struct text b, char *room);
/* Returns the transform from a stream's subjects in the importing account back to the exporter's,
 * or NULL if there is none. The caller frees it. */
struct transform *import_subjects_reverse(const struct account_import *stream);

/* An ack subject gets two tokens for its site when it crosses a link (broker/leaf/leaf_rules.c). */

/* Returns the filter for the long form of the acks that `filter` matches in the short form. It may
 * match further acks. */
struct text import_subjects_long_acks(struct text filter, char *room);
/* Returns whether a subject or filter under $JS.ACK has at least the tokens of the long form. */
bool import_subjects_is_long_ack(struct text subject);
/* Returns a long ack subject without its site. */
struct text import_subjects_short_ack(struct text subject, char *room);
