/* conf_text.h - turns a settings file, as an editor saved it, into UTF-8 with LF line ends. The
 * config language and ocis' YAML both read their files through it. It also matches a word against a
 * list of words. Thread: any; blocks. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "store/base/check.h"
#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/base/writer.h"

#define CONF_TEXT_BYTES_MAX MIB(16)

struct conf_text {
    char *at; /* The text, which the caller frees; NULL after an error. */
    size_t bytes;
    const char *wrong; /* The cause of E_MALFORMED, and its place from 1. */
    int line, column;
};

/* Decodes UTF-8 or UTF-16, with or without a byte order mark, and CR LF or CR as line ends. Bytes
 * that are not UTF-8 are kept, so a comment in a legacy code page does no harm. E_MALFORMED. */
NODISCARD int conf_text_decode(struct text raw, struct conf_text *out);
/* Reads a file or pipe and decodes it. Also E_NOTFOUND, E_DENIED, E_IO, E_INVAL, E_TOOBIG. */
NODISCARD int conf_text_read(const char *path, struct conf_text *out);

/* Returns the size of the no-break, wide or invisible space that begins at `at`, or 0. */
size_t conf_text_odd_space(const char *at, const char *end);
/* Returns the size of the Unicode line separator that begins at `at`, or 0. */
size_t conf_text_odd_line_end(const char *at, const char *end);
/* Returns what an editor probably did to a value, or NULL. The value itself may be a secret, so
 * the text does not quote it. */
const char *conf_text_suspicion(const char *value, bool quoted);
void conf_text_put_utf8(struct writer *w, uint32_t point);
/* Returns whether the word is one of "a|b|c", in any case. NULL is none of them. */
bool conf_text_among(const char *word, const char *words);
