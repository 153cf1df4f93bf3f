/* registry.h - lists the services in the registry bucket of an ocis or OpenCloud.
 * Only name, version, address, machine and age are shown, nothing else of a stored value. Thread:
 * loop. */
#pragma once

#include "store/base/json_out.h"
#include "store/state/state.h"

#define REGISTRY_STREAM "KV_service-registry"

/* A position in one registry. Set the first four fields and zero the others. */
struct registry {
    struct state *state;
    uint32_t stream; /* Id of the bucket's stream. */
    int64_t now_ns;
    stream_seq next;   /* At first the stream's first sequence. */
    unsigned messages; /* Messages read so far. */
    unsigned waits;    /* Steps that found the next message still on disk. */
    bool incomplete;   /* Some services were left out. */
};

/* Reads one message and writes an object for each service instance in it, into an open array. Adds
 * the cost to *work (answer.h). Returns false after the last message. */
bool registry_step(struct registry *r, struct json_out *j, uint64_t *work);
