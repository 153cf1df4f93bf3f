/* remote_retire.h - deletes the consumers that a stream no longer needs at an origin in another
 * domain. Nothing waits for the answers. Thread: loop. */
#pragma once

#include "broker/js/codec/remote_consumer.h"

struct js_stream;

/* `deletion` is the subject that deletes a consumer of that origin, without the consumer's name. */
void remote_retire_one(struct js_stream *js, struct text deletion, struct consumer_name name);
/* Deletes the consumer that version 0.3.0 had for the source, if its name was another. */
void remote_retire_renamed(struct js_stream *js, struct text deletion, uint64_t identity);
/* Deletes the consumers of the origin's removed sources. They keep the backlog of an interest
 * stream, so the caller waits until their successors exist. */
void remote_retire_removed(struct js_stream *js, struct text deletion, uint32_t origin);
/* Returns the present name of the consumer for the source with this stream_rules_identity. */
struct consumer_name remote_retire_name(const struct js_stream *js, uint64_t identity);
