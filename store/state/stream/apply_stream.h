/* apply_stream.h - creates, updates and deletes streams. */
#pragma once

#include "store/state/stream/needs.h"

/* It isn't sealed: only one that comes back from a backup may be. Else the result says so. */
int apply_stream_open(struct apply *a, const struct stream_config *config);
/* Refuses subjects that another stream of the account, which may be NULL, has. */
int apply_stream_overlap(struct apply *a,
                         const struct account *account,
                         const struct stream_config *c);
/* May it be made? Else the result says why not. */
int apply_stream_check(struct apply *a, struct text account, const struct stream_config *config);
/* How many messages of a subject its store lists. Changes no outcome. */
uint32_t apply_stream_history(const struct stream_config *config);
/* Takes the config. The watcher hears of it from the caller. */
struct stream *
apply_stream_make(struct state *state, struct text account, struct stream_config *config);
/* With its consumers and messages; s is gone. */
void apply_stream_drop(struct state *state, struct stream *s);
/* Takes the config, and removes what it doesn't allow. */
void apply_stream_change(struct stream *s, struct stream_config *config);
/* Lays the policies over the stream's config, and removes nothing. Returns true if it changed. */
bool apply_stream_lay_policies(struct stream *s);
