/* stream_rules.h - rules for what connects a stream with other subjects and streams: mirror,
 * sources, subject transforms, republish. Source: protocol reference 6.4, 6.7 to 6.9. */
#pragma once

#include "store/state/stream/stream.h"

/* Of one config alone. E_INVAL with the protocol's error. */
NODISCARD int stream_rules_check(const struct stream_config *c, struct config_error *error);
/* Do both bring the same messages under the same subjects? Where they start may differ. */
bool stream_rules_same(const struct stream_source *a, const struct stream_source *b);
/* Applies the rules that released versions lack to a client's request. Apply can't: it must accept
 * what those versions have proposed. */
NODISCARD int stream_rules_admit(const struct stream_config *c, struct config_error *error);
/* Returns a hash of the fields that stream_rules_same compares, and of the consumer. It is stored,
 * so it must not change. */
uint64_t stream_rules_identity(const struct stream_source *s);
/* The named consumer of a mirror or source, in room for both texts. False: none, or malformed. */
bool stream_rules_consumer(const struct stream_source *s,
                           char *room,
                           size_t bytes,
                           struct text *name,
                           struct text *deliver);
/* Would `back`, a source that takes from c, get what c itself took from others? Two streams may
 * each hold what is published to the other, but nothing may go round. */
bool stream_rules_round(const struct stream_config *c, const struct stream_source *back);
/* The feature level that it needs (level.h). */
uint8_t stream_rules_level(const struct stream_config *c);
/* Returns true if the stream has no subject, mirror or source. Only `gannet restore --as` makes such
 * a stream, and policies leave its messages alone. */
bool stream_rules_no_input(const struct stream_config *c);
