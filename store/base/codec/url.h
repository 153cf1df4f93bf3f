/* url.h - splits [scheme://][user[:password]@]host[:port][/path]. It is more lenient than RFC 3986,
 * because operators write passwords into URLs without encoding them. Callers check the parts that
 * they use. Thread: any. */
#pragma once

#include "store/base/arena.h"

/* The parts point into the URL. A part that is absent has `at` NULL; one may also be empty. */
struct url {
    struct text scheme;
    struct text login;          /* Everything between the scheme and the last @. */
    struct text user, password; /* The login, split at its first colon and still encoded. */
    struct text location;       /* Everything after the login. */
    struct text address;        /* The location up to its first slash. */
    struct text host;           /* Without the brackets around an IPv6 address. */
    struct text port;
    struct text path; /* With its first slash. */
    bool ambiguous;   /* The host has a colon and no brackets, so the port may belong to it. */
};

struct url url_split(struct text text);
/* Compares the scheme in any case. */
bool url_has_scheme(const struct url *u, const char *scheme);
/* Returns a part as a C string in which each %XX but %00 is decoded; NULL if the part is absent. */
char *url_decoded(struct arena *a, struct text part);
/* Returns the text with each byte as %XX. */
char *url_encoded(struct arena *a, struct text text);
