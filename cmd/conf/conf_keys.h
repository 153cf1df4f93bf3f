/* conf_keys.h - the table of all config keys: where each may stand, what it takes, where the value
 * goes, and what a reload may do with it. */
#pragma once

#include "cmd/conf/conf.h"

enum conf_type {
    CONF_T_BOOL,    /* bool */
    CONF_T_INT,     /* int64_t; sizes with suffixes too */
    CONF_T_SIZE,    /* int64_t; as a string K, M, G, T are powers of 1024 */
    CONF_T_NS,      /* int64_t: "2s"; a plain number is in seconds */
    CONF_T_TEXT,    /* const char * */
    CONF_T_TEXTS,   /* struct conf_texts: one or a list */
    CONF_T_LISTEN,  /* struct conf_listen: host:port, or a port */
    CONF_T_NODE,    /* const struct conf_node *: kept as parsed */
    CONF_T_SECTION, /* a map; note names the section of its keys */
    CONF_T_LIST,    /* An array of such sections, each of which begins like struct conf_item. */
    CONF_T_CUSTOM,  /* parse() */
    CONF_T_NONE,    /* not looked at */
};
enum conf_effect {
    CONF_LIVE,     /* a reload applies it */
    CONF_LATER,    /* a reload leaves it to the next start, and says so */
    CONF_RESTART,  /* a reload that changes it is refused */
    CONF_ACCEPTED, /* nats-server's; has no effect here: a warning with the note */
    CONF_REFUSED,  /* an error with the note: ignoring it would be worse */
};

/* The options struct that has the key's field. */
enum conf_owner { CONF_OF_SECTION, CONF_OF_NODE, CONF_OF_ACCOUNT };

struct conf_key {
    const char *section; /* "" at the top; "a|b": in each of them (conf_keys_in) */
    const char *names;   /* "max_connections|max_conn"; the first is the one shown */
    enum conf_type type;
    size_t offset;       /* See conf_keys_field. */
    const char *initial; /* NULL: zero */
    int64_t min, max;    /* both 0: any */
    enum conf_effect effect;
    const char *note;
    void (*parse)(struct conf *c, const struct conf_node *n, void *to);
    enum conf_owner owner;
    size_t option_at, option_bytes; /* The field within the owner's struct. */
    size_t count_at, item_bytes;    /* Of a list: its count within the section, and one item. */
};
extern const struct conf_key conf_keys[];
extern const size_t conf_keys_count;

/* Returns the field that the loader writes, given the struct of the key's section. */
void *conf_keys_field(const struct conf_key *k, const struct conf *c, const void *section);
/* Copies the fields of the owner's keys between two of its structs. */
void conf_keys_copy(enum conf_owner owner, bool live_only, const void *from, void *to);
bool conf_keys_in(const struct conf_key *k, const char *section);
const struct conf_key *conf_keys_find(const char *section, const char *name);
/* The known key that looks most like it, or no bytes. */
struct text conf_keys_nearest(const char *section, const char *name);
/* Makes `known` the best suggestion if `typed` may be a misspelling of it, and is nearer to it. */
void conf_keys_suggest(struct text typed, struct text known, struct text *best);
/* Returns how many letters differ between two names. */
size_t conf_keys_distance(struct text a, struct text b);
/* The first of its names. */
const char *conf_keys_name(const struct conf_key *k, struct arena *a);
