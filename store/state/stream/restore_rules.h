/* restore_rules.h - what a restore accepts.
 *
 * An update, a reload or another server can leave a stream in a state that no create request would
 * be granted. A restore must bring it back all the same. So from LEVEL_RESTORE_AS_STORED on, it
 * refuses only these:
 * - bytes that no server could have stored, since a backup is a client's input;
 * - a stream that takes another's subjects, or would copy its own messages for ever;
 * - more than the limits of the account and the server allow.
 * Thread: the decoders any, the rest the state's. */
#pragma once

#include "store/state/state.h"

struct apply;

/* Returns true if the state's feature level has these rules. */
bool restore_rules_as_stored(const struct state *s);
/* As stream_config_decode and consumer_config_decode, without the rules that a stored config may
 * break. */
NODISCARD int restore_rules_decode_stream(struct text json,
                                          struct stream_config *out,
                                          struct config_error *error);
NODISCARD int restore_rules_decode_consumer(struct text json,
                                            struct consumer_config *out,
                                            struct config_error *error);
/* Returns the bound of a backup's sequences, which keeps later ones from wrapping. */
stream_seq restore_rules_seq_end(const struct state *s);
/* Returns true if the message may follow the sequence `last`. */
bool restore_rules_message(const struct state *s, const struct store_msg *m, stream_seq last);
/* Returns true if the consumer's config is valid and its numbers agree with each other. */
bool restore_rules_consumer(const struct consumer *c);
/* The same for one of its pending messages. */
bool restore_rules_pending(const struct consumer *c, const struct consumer_pending *p);

/* Each of these returns 0, or puts the refusal into the command's result. `flags` are those of
 * command_restore. */
int restore_rules_admit_stream(struct apply *a,
                               struct text account,
                               const struct stream_config *config,
                               uint8_t flags);
int restore_rules_admit_message(struct apply *a, struct stream *s, const struct store_msg *m);
int restore_rules_admit_consumer(struct apply *a, const struct consumer *c);
int restore_rules_admit_consumers(struct apply *a,
                                  const struct stream *s,
                                  const struct stream_config *config);

/* Begins the config of a stream that is not to get its name as its subject. */
#define RESTORE_RULES_NO_SUBJECTS "{\"subjects\":[],"
/* Ends the name that a stream has until it is complete and replaces another. */
#define RESTORE_RULES_REPLACEMENT "~replacement"
/* The detail of the error after which the tool sends an undo again at once. */
#define RESTORE_RULES_BUSY "a consumer's backlog needs another step"
