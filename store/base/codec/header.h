/* header.h - reads and writes the header block of a message. Names are compared as they are:
 * servers and clients write them so. Apply uses these functions, so a change of what they read needs
 * a feature level. Thread: any. */
#pragma once

#include <stdint.h>

#include "store/base/writer.h"

#define HEADER_EMPTY_BYTES 12 /* NATS/1.0 and two line ends */

struct header_field {
    struct text line;  /* The whole line, with its end. */
    struct text name;  /* Empty if the line has no colon. */
    struct text value; /* Without the blanks around it. */
};

/* Returns the block without its first line, which has the version and a status. */
struct text header_fields(struct text header);
/* Takes the next line off *fields. Returns false at the blank line or the end. */
bool header_next(struct text *fields, struct header_field *out);
/* The value of a line, empty when it isn't there. */
struct text header_find(struct text header, const char *name);
/* Bytes of the line with this name, its CRLF included; empty: none. */
struct text header_line(struct text header, const char *name);

/* Parses a TTL: whole seconds, a duration of at least a second, or never (-1). The result is rounded
 * down to seconds. Returns false if the value is none of these. */
NODISCARD bool header_ttl_parse(struct text value, int64_t *ns);
/* Nats-TTL in ns: -1 never, 0 none or not understood. */
int64_t header_read_ttl(struct text header);

/* Starts a block with the lines of another one, which may be empty. The caller adds lines and then
 * the blank one. */
void header_extend(struct writer *w, struct text header);
/* The block but for lines that begin with one of these; the list ends with NULL. */
void header_put_without(struct writer *w, struct text header, const char *const *prefixes);
/* Starts a block as header_extend does, without the lines that have this name in any case. */
void header_extend_without(struct writer *w, struct text header, const char *name);
/* Writes one line, or nothing if the value is empty. */
void header_put_line(struct writer *w, const char *name, struct text value);
void header_put_number(struct writer *w, const char *name, uint64_t value);
/* Writes a block that is not empty with this Nats-TTL, in whole seconds, in place of its own. */
void header_put_with_ttl(struct writer *w, struct text header, int64_t ttl_ns);
