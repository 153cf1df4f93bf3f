/* login_options.h - the settings of the logins that others decide: a callout service, issuers of
 * tokens, and the account resolver. The config owns all texts and lists. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct account;
struct claims_account;
struct claims_operator;

/* The callout of a config file. In operator mode an account's JWT has these settings. */
struct callout_options {
    const char *issuer;      /* The account key that signs the answers; NULL: no callout. */
    const char *xkey;        /* The service's curve key; NULL: requests are not encrypted. */
    struct account *account; /* The account in which the service listens. */
};

/* One claim of a token, and the values of which it must have one. */
struct issuer_condition {
    const char *claim;         /* A name, or a path such as /kubernetes.io/namespace. */
    const char *const *values; /* A value that ends in * is a prefix. */
    size_t value_count;
};
/* A token that meets all conditions logs in as the user. */
struct issuer_rule {
    const struct issuer_condition *conditions;
    size_t condition_count;
    const char *user;
};
struct issuer_options {
    const char *issuer, *audience;
    const char *keys_file, *keys_url; /* With neither, the keys are found by discovery. */
    const char *ca_file;              /* NULL: the system's authorities. */
    const char *token_file;           /* A bearer token for requests to the issuer; NULL: none. */
    const struct issuer_rule *rules;
    size_t rule_count;
};

enum resolver_type { RESOLVER_MEMORY, RESOLVER_FULL, RESOLVER_CACHE };
struct resolver_options {
    enum resolver_type type;
    bool allow_delete;
    int64_t limit;       /* Of stored JWTs; 0 or less: none. */
    uint64_t refresh_ns; /* Between look-ups of one account. */
    uint64_t timeout_ns; /* For which a login waits. */
    struct claims_operator *const *operators;
    const char *const *trusted_keys;
    const char *const *pinned; /* NULL: all accounts are. */
    struct claims_account *const *preloads;
    size_t operator_count, trusted_key_count, pinned_count, preload_count;
    const char *system_account;
};
