/* setting_keys.h - the table of the settings that a policy can change (policy.h).
 *
 * A setting is either a member of JetStream's config, or one of Gannet's own with a `gannet.` key.
 * A client asks for the second kind in the config's metadata, which every library can send.
 * Thread: any. */
#pragma once

#include "store/state/consumer/consumer.h"

#define METADATA_DEAD_LETTER "gannet.dead_letter"
#define METADATA_EXTEND "gannet.extend_ack_wait"
#define SETTING_KEYS_MAX 24

enum setting_owner { SETTING_OF_STREAM, SETTING_OF_CONSUMER };
enum setting_kind {
    SETTING_COUNT,
    SETTING_LIMIT, /* A count, or -1 for no limit. 0 means -1, as in JetStream. */
    SETTING_BYTES, /* The same, in bytes. */
    SETTING_DURATION,
    SETTING_TIMEOUT, /* A duration, or 0 for none. */
    SETTING_FLAG,
    SETTING_SUBJECT,
};
/* The ack policies with which a consumer's setting has a meaning. */
enum setting_acks { SETTING_ANY_ACKS, SETTING_WITH_ACKS, SETTING_EXPLICIT_ACKS };

struct setting_key {
    const char *name;
    enum setting_owner owner;
    enum setting_kind kind;
    size_t at, bytes; /* The field in the owner's config. */
    int64_t least, most;
    enum setting_acks acks;
    uint8_t level; /* The feature that a config with this `gannet.` key needs; 0 for none. */
};
extern const struct setting_key setting_keys[];
extern const size_t setting_keys_count;

struct setting_value {
    int64_t number;
    struct text text;
};
struct setting_refusal {
    char why[512]; /* It continues a sentence that begins with the key. */
};

/* Returns NULL if no config of that kind has such a setting. */
const struct setting_key *setting_keys_find(enum setting_owner owner, struct text name);
bool setting_keys_in_metadata(const struct setting_key *k);
bool setting_keys_fits(const struct setting_key *k, int ack_policy);
/* Says that a key is unknown, and lists the known ones. */
void setting_keys_unknown(enum setting_owner owner,
                          bool metadata_only,
                          struct setting_refusal *out);
/* Returns false, with the reason, if the text is no value of that setting. */
bool setting_keys_parse(const struct setting_key *k,
                        struct text text,
                        struct setting_value *out,
                        struct setting_refusal *refusal);
/* Writes the field of a stream_config or consumer_config. A text is copied. */
void setting_keys_put(const struct setting_key *k, struct setting_value value, void *config);
/* Writes the field as JSON, with a duration in nanoseconds. */
void setting_keys_show(const struct setting_key *k,
                       const void *config,
                       struct json_out *j,
                       const char *member);

/* Sets the config's `gannet.` settings from its metadata. It skips unknown and invalid keys,
 * because earlier releases stored any key. */
void setting_keys_read(enum setting_owner owner, void *config);
/* Checks the metadata of a client's request. A stream may have unknown keys, as in all releases.
 * Errors: E_INVAL, with the name of the first key that would be skipped. */
NODISCARD int
setting_keys_check(enum setting_owner owner, const void *config, struct config_error *error);
/* Returns the higher of `level` and the feature level that the config's settings need. */
uint8_t setting_keys_level(enum setting_owner owner, const void *config, uint8_t level);
