/* imports_impl.h - what imports.c and imports_apply.c share. */
#pragma once

#include "broker/core/imports.h"
#include "store/base/map.h"
#include "store/base/wheel.h"
#include "store/state/config/transform.h"

#define TOKEN_BYTES 32
#define HEAD_BYTES_MAX 32 /* _R_.<16 digits>. */

/* An import at work. */
struct import {
    struct sub sub;
    struct list_node node;
    struct list_node in_target; /* streams: of those that come into an account */
    struct imports *imports;
    struct account *target;
    struct transform *map;     /* NULL: the subject stays as it is */
    char *subject;             /* sub.subject's own */
    struct transform *reverse; /* A stream's `map` the other way round; NULL: there is none. */
    struct sub long_acks;      /* For acks that have crossed a link. Its subject is allocated. */
    bool stale;                /* imports_apply is replacing it. */
    enum response_kind response;
    bool share, allow_trace;
    bool builtin; /* It stays while the system account does. */
    bool
        entered; /* It imports its own account's service, and is passing a message or a question. */
    uint64_t answer_ns;
    struct account_export latency;        /* its latency_* alone; the subject is ours */
    const struct account_import *partial; /* Its export is checked per message; NULL: not needed. */
    uint64_t key; /* A digest of accounts and subjects, which is the same after a reload. */
};
/* What an account has that takes part: the answers' subscription where others ask, what its own
 * clients ask elsewhere, and streams that come in. */
struct import_account {
    struct list_node node;
    struct account *account;
    struct imports *imports;
    struct sub answers;              /* account NULL: nobody asked */
    struct list asked;               /* struct answer that comes here, the oldest first */
    size_t asked_count, asked_bytes; /* The bytes are those of their reply subjects. */
    struct list streams;
};
struct answer {
    struct list_node node; /* in asked of its home */
    struct wheel_entry expiry;
    struct imports *imports;
    struct account *away, *home; /* where it is given, and where it goes */
    enum response_kind response;
    uint64_t answer_ns;
    struct latency *latency; /* NULL: not measured */
    uint64_t import_key;     /* Of the import through which the request came. */
    char token[TOKEN_BYTES];
    size_t reply_bytes;
    char reply[];
};
struct imports {
    struct imports_options o;
    struct accounts *accounts_all;
    struct account *system; /* Of the built-in imports; NULL: there are none. */
    struct wheel *wheel;
    struct wheel_entry expiry; /* Of the import that expires next. */
    int64_t expiry_s;
    struct list all, accounts;
    struct map answers;
    unsigned depth;
    bool stream_asked; /* True while imports_interest follows a stream import. */
    size_t head_bytes;
    char head[HEAD_BYTES_MAX + 2]; /* A * follows it, which makes it the subject of all answers. */
};

/* ---- imports.c: the callbacks of subscriptions, of the router and of `answers` ---- */
struct import_account *imports_account_open(struct imports *i, struct account *account);
void imports_answer_drop(struct answer *a);
bool imports_service_deliver(struct sub *s, const struct message *m);
bool imports_long_ack_deliver(struct sub *s, const struct message *m);
bool imports_stream_pass(struct sub *s, const struct message *m, const struct router_inbound *in);
bool imports_stream_deliver(struct sub *s, const struct message *m);
void imports_interest(struct sub *s, struct text subject, struct router_ask *ask);
void imports_on_changed(void *ctx, struct account *account, struct text subject);
struct text imports_answer_key(const void *value);
