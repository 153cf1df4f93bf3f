/* http_answer.h - parses the answer to an HTTP request of this program. Thread: any. */
#pragma once

#include "store/base/check.h"
#include "store/base/writer.h"

struct http_answer {
    /* The caller sets the first two members. */
    const char *field;   /* The name of a header to find, or NULL. */
    struct writer *body; /* Where to append the body; NULL: parse only the head. */
    int status;
    struct text value; /* The first value of `field`, within the input. */
    size_t bytes;      /* How much of the input the answer takes. */
};

/* Parses an answer from its first byte. With a `body`, the input is all that the connection gave
 * before it closed. Returns E_AGAIN if the answer is incomplete, or E_MALFORMED. */
NODISCARD int http_answer_parse(struct text in, struct http_answer *a);
