/* header.h - lines of a stored message's header block that apply must understand. Names are
 * compared as they are: servers and clients write them so. Thread: loop. */
#pragma once

#include <stdint.h>

#include "store/base/writer.h"

#define HEADER_EMPTY_BYTES 12 /* NATS/1.0 and two line ends */

/* The value of a line, empty when it isn't there. */
struct text header_find(struct text header, const char *name);
/* Nats-TTL in ns: -1 never, 0 none or not understood. */
int64_t header_ttl(struct text header);
/* Bytes of the line with this name, its CRLF included; empty: none. */
struct text header_line(struct text header, const char *name);
/* The block but for lines that begin with one of these; the list ends with NULL. */
void header_put_without(struct writer *w, struct text header, const char *const *prefixes);
/* Writes one line, or nothing if the value is empty. */
void header_put_line(struct writer *w, const char *name, struct text value);
/* Writes a block that is not empty with this Nats-TTL, in whole seconds, in place of its own. */
void header_put_with_ttl(struct writer *w, struct text header, int64_t ttl_ns);
