/* exports.h - what an account lets others have, and what it takes of others: streams (messages that
 * are published there) and services (requests that are answered there). Lists only; broker/core/
 * imports.h makes them work. Filled by the config or an account's JWT. Thread: loop.
 * Source: NATS accounts, exports and imports. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "store/base/check.h"
#include "store/base/slice.h"

struct account;

enum response_kind { RESPONSE_SINGLE, RESPONSE_STREAM, RESPONSE_CHUNKED };

/* JWTs issued to `key` (or to anybody, for "*") until before_s are no longer valid. */
struct revocation {
    struct text key;
    int64_t before_s;
};
struct revocations {
    struct revocation *at;
    size_t count;
};

struct account_export {
    bool service;
    const char *subject;
    enum response_kind response;
    uint64_t threshold_ns;   /* how long a response may take; 0: two minutes */
    const char *latency_subject; /* where it is told how long it took */
    uint32_t latency_percent;    /* of the requests; 0: none */
    uint32_t token_position; /* of the importer's name in the subject, from 1; 0: none */
    bool is_private;         /* only for `accounts`, or for those that show a token */
    bool token_required;     /* an activation (JWT) by the exporting account */
    bool allow_trace;        /* who follows a request sees what becomes of it here */
    const char *const *accounts;
    size_t account_count;
    struct revocations revoked; /* Of activations. */
};
struct account_import {
    bool service;
    struct account *from;
    const char *subject; /* in the exporting account */
    const char *local;   /* in the importing one: may name wildcards of subject as $1; NULL: same */
    bool share;          /* tell a service who asks, not only which account */
    bool permitted;      /* an activation was shown and is good */
    bool allow_trace;    /* a stream's publisher sees who gets it here */
    int64_t issued_s;    /* Of the activation. */
    int64_t permitted_until_s; /* End of the activation, since 1970; 0: never. */
    int64_t until_s;           /* End of either account's JWT; 0: never. */
    bool expired;              /* until_s has passed. */
    bool partial; /* Set by exports_check: a narrower export withholds some of its subjects. */
    const struct account_export *by; /* set by exports_check */
};

/* What its own clients publish under `from` goes out under one of these (broker/core/mappings.h).
 */
struct account_mapping_dest {
    const char *subject;
    const char *cluster; /* only there; NULL: anywhere else */
    uint32_t weight;     /* percent */
};
struct account_mapping {
    const char *from;
    struct account_mapping_dest *dests;
    size_t count;
};

/* Lists of one account; all texts lie in memory of whoever filled them. */
struct account_links {
    struct account_export *exports;
    struct account_import *imports;
    struct account_mapping *mappings;
    size_t export_count, import_count, mapping_count;
    const char *trace_dest; /* hears of messages with a sampled traceparent; NULL: nobody */
    uint32_t trace_percent; /* of them */
};

/* Returns the earlier of two ends, where 0 is never. */
static inline int64_t exports_sooner(int64_t a_s, int64_t b_s)
{
    return a_s == 0 || (b_s != 0 && b_s < a_s) ? b_s : a_s;
}

bool exports_revoked(const struct revocations *r, struct text key, int64_t issued_s);
/* May `importer` have it? The most specific export decides. Sets import->by and import->partial.
 * E_INVAL: *why says why not. */
NODISCARD int
exports_check(const struct account *importer, struct account_import *import, const char **why);
/* May a message pass under this subject of the exporting account? Ask only if import->partial. */
bool exports_allow(const struct account *importer,
                   const struct account_import *import,
                   struct text subject);
/* Takes away what has expired by now_s. Returns when more will expire; 0: never. */
int64_t exports_expire(struct account_import *import, int64_t now_s);
/* The local subject and the other account's as source and destination of a transform, with the
 * wildcards of `local` as `$N`. source and dest have room for EXPORTS_SUBJECT_BYTES. E_INVAL: they
 * don't fit each other. */
#define EXPORTS_SUBJECT_BYTES 1024
NODISCARD int exports_mapping(const struct account_import *import, char *source, char *dest);
/* What a message to `subject` of the side where this import's messages begin is called on the other
 * one (a service's begin at the importer, a stream's at the exporter), in room for
 * EXPORTS_SUBJECT_BYTES. Empty: it doesn't pass, or isn't allowed to. */
struct text exports_pass(const struct account *importer,
                         struct account_import *import,
                         struct text subject,
                         char *room);
/* Would messages of this import come round to where they began? */
bool exports_cycle(const struct account *importer, const struct account_import *import);
