/* tool_options.h - where a tool's address and login come from. The stronger source comes first:
 * flags, a context of the `nats` program that a flag names, GANNET_ variables, NATS_ variables, and
 * (if none of those has a URL) a context that a variable names or that is selected. One table has
 * the flags, the variables, the members of a context and the help. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "store/base/text.h"

/* How a tool reaches a server and logs in. Each is NULL if it was not given. */
struct tool_login {
    const char *name;            /* The connection's name, for monitoring. */
    const char *url;             /* [nats://|tls://][user[:password]@]host[:port], or a list. */
    const char *user, *password; /* They override the URL's. */
    const char *token;
    const char *context;      /* Of the `nats` program. */
    const char *creds, *nkey; /* Files. */
    const char *tlsca, *tlscert, *tlskey;
    const char *tlsname; /* A name that the certificate may have in place of the host. */
    bool tlsfirst;
    const char *inbox_prefix; /* With its last dot. */
};

/* Takes an option such as PREFIXcreds from the start of `words`, which has `count` elements.
 * Returns the number of words taken, which is 0 for any other option. */
int tool_options_take(struct tool_login *l, const char *prefix, int count, char **words);
/* Calls conf_keys_suggest for each option. The names have no prefix. */
void tool_options_suggest(struct text name, struct text *best);
/* Fills in what the flags have left open, from the named context and, if `environment` is true,
 * from the weaker sources. Returns false after it has printed an error. */
bool tool_options_finish(struct tool_login *l, bool environment);
/* Returns true if a tool reads the variable of this name. */
bool tool_options_reads(struct text variable);
/* Prints the help for the options of this file. */
void tool_options_help(FILE *to);
/* Takes the first URL off a list with commas between them. A password may hold a comma. */
struct text tool_options_next_url(struct text *list);
