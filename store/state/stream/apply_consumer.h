/* apply_consumer.h - the commands for consumers. */
#pragma once

#include "store/state/stream/needs.h"

void apply_consumer_drop(struct state *s, struct consumer *c);
/* Returns the number of consumers that count against the account's max_consumers in this stream. */
uint64_t apply_consumer_counted(const struct stream *s);
/* Filters that overlap with another consumer's of a work queue. */
int apply_consumer_unique(struct apply *a,
                          const struct stream *s,
                          const struct consumer_config *config,
                          const struct consumer *self);
/* Lays the policies over the stream's consumers, after they or the stream's config have changed. */
void apply_consumer_lay_policies(struct stream *s);
