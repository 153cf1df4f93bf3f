/* imports.h - messages that pass from one account to another, as their imports and exports say.
 *
 * Each import is a subscription of this node: a service's in the importing account, a stream's in
 * the exporting one. It publishes what it gets in the other account, under the subject there; so a
 * message crosses on the node where it was published, and accounts without imports pay nothing.
 * What a stream brought goes no further: who exports `>` doesn't export what it imports.
 *
 * A request crosses with a reply subject of its own, `_R_.<node>.<random>`, to which only this node
 * listens: the responder sees nothing of the requester's account, and what it answers, on whatever
 * node, comes back here and goes on to the requester's inbox. Bounded: such reply subjects expire,
 * and an account's oldest goes when it has too many. `$JS.ACK.` passes as it is: a consumer's
 * message is acknowledged long after the request was answered.
 * Thread: loop. Source: NATS accounts; broker/account/exports.h. */
#pragma once

#include "broker/core/ingress.h"
#include "store/base/env.h"

#define IMPORTS_REPLIES_MAX (1u << 18)     /* of an account that aren't answered yet: 60 MB */
#define IMPORTS_ANSWER_NS (120 * NS_PER_S) /* unless the export says otherwise */
#define IMPORTS_DEPTH_MAX 8                /* accounts that one message passes through */

struct writer;
struct imports_options {
    struct env *env;
    struct router *router;
    const struct ingress *ingress;
    node_id self;
    const char *cluster; /* NULL: none; mappings may be for it alone */
    /* Who asks, as a JSON object, for the header Nats-Request-Info; share: all that may be told.
     * NULL: no such header. Returns the time from here to there and back, 0: not known. */
    uint64_t (*info)(void *ctx, const struct message *m, bool share, struct writer *w);
    /* Called when an import expires; it has to call imports_apply. May be NULL. */
    void (*expired)(void *ctx);
    void *ctx;
};
struct imports;
struct imports *imports_new(const struct imports_options *o);
void imports_free(struct imports *i);
/* Makes the subscriptions and mappings that the accounts' links ask for, in place of those there
 * are. Answers under way still arrive if their import remains. An import that is not permitted is
 * left out, with a line in the log. */
void imports_apply(struct imports *i, struct accounts *accounts);
/* Follows a reply subject back through this node's imports. Returns the requester's own inbox, which
 * is valid until the next publish, and sets `account` to the requester's. */
struct text imports_requester(struct account **account, struct text reply);
/* Returns true if the message's account imports a service under its subject. */
bool imports_has_service(struct router *r, const struct message *m);
/* Returns the importing account if the subscription is a stream's import, and otherwise NULL. */
struct account *imports_stream_target(const struct sub *s);
/* Returns the filter for the messages that this import would bring to `filter`, as the exporting
 * account names them. It may lie in `room`, of LIMIT_SUBJECT_BYTES. Empty: there are none. */
struct text imports_stream_source(const struct sub *s, struct text filter, char *room);
