/* tool_login.h - how a tool reaches a server and logs in: its options, and the members of CONNECT.
 */
#pragma once

#include "store/base/json_out.h"

/* Each is NULL if it was not given. */
struct tool_login {
    const char *name;            /* The connection's name, for monitoring. */
    const char *url;             /* [nats://|tls://][user[:password]@]host[:port] */
    const char *user, *password; /* They override the URL's. */
    const char *creds, *nkey;    /* Files. */
    const char *tlsca, *tlscert, *tlskey;
    bool tlsfirst;
};

#define TOOL_LOGIN_USAGE                                                                           \
    "  --server URL     nats://[user:password@]host:port or tls://... (GANNET_URL); the user "     \
    "must\n"                                                                                       \
    "                   be in the system account (also GANNET_USER and GANNET_PASSWORD)\n"         \
    "  --creds FILE     log in with a credentials file\n"                                          \
    "  --nkey FILE      log in with the nkey seed in a file\n"                                     \
    "  --tlsca FILE     authorities to trust, in place of the system's\n"                          \
    "  --tlscert FILE, --tlskey FILE   client certificate and its key\n"                           \
    "  --tlsfirst       start with the TLS handshake\n"

/* Returns the login that GANNET_URL, GANNET_USER and GANNET_PASSWORD give. */
struct tool_login tool_login_from_environment(const char *name);
/* Takes an option such as PREFIXcreds from the start of `words`, which has `count` elements.
 * Returns the number of words taken, which is 0 for any other option. */
int tool_login_option(struct tool_login *l, const char *prefix, int count, char **words);
bool tool_login_wants_tls(const struct tool_login *l);
/* Writes "jwt" or "nkey", and "sig", if the login has such a file. Returns NULL, or what is wrong.
 */
const char *tool_login_sign(const struct tool_login *l, struct text nonce, struct json_out *j);
