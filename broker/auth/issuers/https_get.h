/* https_get.h - one GET request with libevent's HTTP/1.1 client. It follows a few redirects, uses
 * no proxy, and accepts only HTTPS with a verified certificate. Thread: any; the call blocks. */
#pragma once

#include <stdatomic.h>

#include "store/base/arena.h"
#include "store/base/text.h"

struct https_get_patience {
    unsigned seconds;      /* The time limit for each address of the host. */
    atomic_bool abandoned; /* Another thread may set this; the request then fails soon. */
};

struct https_get_request {
    const char *url;
    const char *ca_file; /* NULL: the system's authorities. */
    /* A token without line ends, or NULL. It goes only to the URL's own server. */
    const char *bearer;
    size_t body_bytes_max;
    const struct https_get_patience *patience;
};

/* Returns NULL and sets *body if the answer has the status 200; otherwise returns the reason. Both
 * texts are in the arena. */
const char *https_get(const struct https_get_request *request, struct arena *a, struct text *body);
