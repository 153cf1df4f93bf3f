/* remote_consumer.h - the requests by which a mirror or source gets a consumer on its origin in
 * another domain, and their answers. No I/O. Source: nats-server, ADR 60. */
#pragma once

#include "store/base/arena.h"
#include "store/base/writer.h"
#include "store/state/stream/stream.h"

/* Keys in the consumer's metadata, which only a Gannet origin reads (broker/js/api/sourcing.c). */
#define REMOTE_CONSUMER_SITE "copy_site"
#define REMOTE_CONSUMER_UNTIL "copied_until"

struct remote_request {
    const struct stream_source *source;
    struct text name, deliver, description; /* Of the consumer. */
    stream_seq after;                       /* The source's position; 0: its configured start. */
    int64_t until_ns;                       /* The time of that position; 0: unknown. */
    uint64_t site;                          /* Tells the source's cluster from a restore of it. */
    bool sourcing;                          /* False for a server that does not know that member. */
};

struct remote_answer {
    int64_t code;       /* The err_code of a refusal; 0: there is a consumer. */
    struct text detail; /* The description of a refusal. */
    struct text name;
    stream_seq delivered; /* The consumer has nothing to send up to here. */
    stream_seq start;     /* Its opt_start_seq. */
    bool acked;           /* Answers to flow control are its acks. */
    uint64_t pending;
};

struct consumer_name {
    char text[32];
};

/* Returns the name of the consumer for the stream's source with this stream_rules_identity. It
 * stays over restarts and restores. Without `unique` it is the name that version 0.3.0 gave, which
 * two sites with the same domain share. */
struct consumer_name
remote_consumer_name(const struct stream *s, const char *domain, uint64_t identity, bool unique);
/* Writes the body of CONSUMER.CREATE, and returns its subject. */
struct text
remote_consumer_create(struct arena *a, const struct remote_request *r, struct writer *body);
/* Returns the subject of CONSUMER.RESET or CONSUMER.DELETE, whichever `verb` is. */
struct text remote_consumer_subject(struct arena *a,
                                    const struct stream_source *source,
                                    const char *verb,
                                    struct text name);
/* Decodes the answer to CREATE or RESET. Errors: E_MALFORMED. */
NODISCARD int remote_consumer_answer(struct arena *a, struct text json, struct remote_answer *out);
