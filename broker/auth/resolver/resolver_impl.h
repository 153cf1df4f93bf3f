/* resolver_impl.h - what resolver.c and resolver_requests.c share. */
#pragma once

#include "broker/auth/resolver/resolver.h"
#include "broker/core/broker_options.h"
#include "broker/core/router.h"
#include "raft/group.h"

#define RESOLVER_SUBJECT_BYTES 192
#define RESOLVER_SERVICES 7

/* What the log or a look-up has said about one account. */
struct resolver_entry {
    char key[NKEY_TEXT_BYTES + 1];
    struct claims_account *claims; /* NULL if the JWT is deleted, refused, or not known yet. */
    int64_t issued_s;              /* Of the newest JWT, also after its deletion; -1: none. */
    struct list_node in_changed;
    char *arrived;       /* Look-ups: the answer that is to be installed; "" for a deletion. */
    bool answered;       /* Look-ups: one was answered. */
    uint64_t due_ns;     /* Look-ups: the time of the next. */
    uint64_t changed_at; /* Look-ups: answers up to this number may be older than the claims. */
};

struct resolver {
    struct resolver_parts p;
    bool has_log;
    struct account *system;
    struct map entries;  /* By key. */
    struct list changed; /* Entries whose JWT is newer than their claims. */
    struct arena links;  /* The accounts' imports. */
    struct claims_unused reported;
    struct env_timer work, tick;
    /* Linearizable reads, or look-ups for logins, have numbers. */
    uint64_t started, wanted, finished;
    struct read_index read;
    struct list logins; /* Of struct auth_retry, by number. */
    struct list ready;  /* Those whose read or look-up has finished. */
    struct sub inbox;
    char inbox_subject[RESOLVER_SUBJECT_BYTES];
    uint64_t next_import_ns;
    /* resolver_requests.c */
    struct sub services[RESOLVER_SERVICES];
    struct list requests;
    size_t request_count;
};

/* Returns the number of a read that starts after this call. */
uint64_t resolver_read(struct resolver *r);
/* Sends a look-up, whose number is then r->started. Returns false if nobody serves them. */
bool resolver_look_up(struct resolver *r, struct text account);
/* Opens an account's JWT. Returns NULL, and *why, unless this node can use it. */
struct claims_account *resolver_open(const struct resolver *r, struct text token, const char **why);
void resolver_propose(struct resolver *r, const struct claims_account *c, bool only_newer);

void resolver_requests_start(struct resolver *r);
/* Proposes, answers or gives up the requests that wait. */
void resolver_requests_work(struct resolver *r, bool poll);
void resolver_requests_stop(struct resolver *r);
