/* conf_text.c - see conf_text.h. UTF-16 is decoded here, not by iconv, because small container
 * images lack iconv's modules. */
#include "cmd/conf/conf_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/err.h"

#define BYTE_ORDER_MARK 0xfeff
#define NO_BREAK_SPACE 0xa0

/* ---- UTF-8 ---- */

/* Returns the size of the character at `at`, or 0 if the bytes are not UTF-8. */
static size_t utf8_get(const char *at, const char *end, uint32_t *point)
{
    const uint8_t *u = (const uint8_t *)at;
    if (at >= end || (u[0] >= 0x80 && u[0] < 0xc2) || u[0] > 0xf4) return 0;
    size_t bytes = 1U + (u[0] >= 0xc2) + (u[0] >= 0xe0) + (u[0] >= 0xf0);
    if ((size_t)(end - at) < bytes) return 0;
    *point = bytes == 1 ? u[0] : u[0] & (0x7fU >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if ((u[i] & 0xc0) != 0x80) return 0;
        *point = *point << 6 | (u[i] & 0x3fU);
    }
    return bytes;
}

void conf_text_put_utf8(struct writer *w, uint32_t point)
{
    static const uint8_t first[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned more = 0U + (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    writer_u8(w, (uint8_t)(first[more] | point >> (6 * more)));
    while (more-- > 0)
        writer_u8(w, (uint8_t)(0x80 | (point >> (6 * more) & 0x3f)));
}

size_t conf_text_odd_space(const char *at, const char *end)
{
    uint32_t p = 0;
    size_t bytes = utf8_get(at, end, &p);
    bool odd = p == NO_BREAK_SPACE || p == 0x1680 || (p >= 0x2000 && p <= 0x200b) || p == 0x202f ||
               p == 0x205f || p == 0x2060 || p == 0x3000 || p == BYTE_ORDER_MARK;
    return odd ? bytes : 0;
}

size_t conf_text_odd_line_end(const char *at, const char *end)
{
    uint32_t p = 0;
    size_t bytes = utf8_get(at, end, &p);
    return p == 0x85 || p == 0x2028 || p == 0x2029 ? bytes : 0;
}

const char *conf_text_suspicion(const char *value, bool quoted)
{
    const char *end = value + strlen(value);
    for (const char *at = value; at < end;) {
        uint32_t p = 0;
        size_t bytes = utf8_get(at, end, &p);
        if (bytes == 0) return "has bytes that are not UTF-8; save the file as UTF-8";
        if (at == value && !quoted && p >= 0x2018 && p <= 0x201f)
            return "begins with a typographic quote, which is part of the value; use \" or '";
        at += bytes;
    }
    return NULL;
}

/* ---- UTF-16 ---- */

enum encoding { ENCODING_UTF8, ENCODING_UTF16_LE, ENCODING_UTF16_BE };

/* Without a byte order mark, UTF-16 shows by the zero byte of its first character. */
static enum encoding encoding_of(struct text raw)
{
    const uint8_t *u = (const uint8_t *)raw.at;
    if (raw.bytes < 2) return ENCODING_UTF8;
    if ((u[0] == 0xff && u[1] == 0xfe) || (u[0] != 0 && u[1] == 0)) return ENCODING_UTF16_LE;
    if ((u[0] == 0xfe && u[1] == 0xff) || (u[0] == 0 && u[1] != 0)) return ENCODING_UTF16_BE;
    return ENCODING_UTF8;
}

static uint32_t utf16_unit(struct text raw, size_t at, enum encoding e)
{
    const uint8_t *u = (const uint8_t *)raw.at + at;
    return e == ENCODING_UTF16_LE ? (uint32_t)(u[1] << 8 | u[0]) : (uint32_t)(u[0] << 8 | u[1]);
}

/* Returns false at the first bytes that are not UTF-16; w then has the text before them. */
static bool utf16_decode(struct text raw, enum encoding e, struct writer *w)
{
    for (size_t at = 0; at + 2 <= raw.bytes; at += 2) {
        uint32_t point = utf16_unit(raw, at, e);
        if (point >= 0xd800 && point < 0xe000) {
            at += 2;
            uint32_t low = at + 2 <= raw.bytes ? utf16_unit(raw, at, e) : 0;
            if (point >= 0xdc00 || low < 0xdc00 || low >= 0xe000) return false;
            point = 0x10000 + ((point - 0xd800) << 10 | (low - 0xdc00));
        }
        conf_text_put_utf8(w, point);
    }
    return raw.bytes % 2 == 0;
}

/* ---- the whole text ---- */

/* Copies `in` up to its first NUL, counting lines and columns. Returns false if there is one. */
static bool copy_lines(struct text in, struct writer *w, struct conf_text *out)
{
    const uint8_t *u = (const uint8_t *)in.at;
    bool after_ascii = true;
    size_t at = in.bytes - text_skip_byte_order_mark(in).bytes;
    for (; at < in.bytes && u[at] != 0; at++) {
        if (u[at] == '\r' && at + 1 < in.bytes && u[at + 1] == '\n') continue;
        /* Latin-1's no-break space; in UTF-8 this byte never follows ASCII. */
        bool latin_space = u[at] == NO_BREAK_SPACE && after_ascii;
        bool line_end = u[at] == '\r' || u[at] == '\n';
        if (latin_space) writer_u8(w, 0xc2);
        writer_u8(w, line_end ? '\n' : u[at]);
        after_ascii = u[at] < 0x80 || latin_space;
        out->line += line_end;
        out->column = line_end ? 1 : out->column + 1;
    }
    return at >= in.bytes;
}

int conf_text_decode(struct text raw, struct conf_text *out)
{
    struct writer utf8 = {0};
    struct writer lines = {0};
    enum encoding e = encoding_of(raw);
    *out = (struct conf_text){.line = 1, .column = 1};
    writer_init(&lines, raw.bytes + 64);
    if (e != ENCODING_UTF8 && !utf16_decode(raw, e, &utf8))
        out->wrong = "the file begins as UTF-16 but does not continue so; save it as UTF-8";
    if (!copy_lines(e == ENCODING_UTF8 ? raw : writer_all(&utf8), &lines, out))
        out->wrong = "the text has NUL bytes, so it is neither UTF-8 nor UTF-16; save it as UTF-8";
    if (out->wrong == NULL) {
        out->bytes = lines.bytes;
        out->at = check_alloc(lines.bytes + 1);
        memcpy(out->at, lines.base, lines.bytes);
    }
    writer_free(&utf8);
    writer_free(&lines);
    return out->wrong == NULL ? 0 : E_MALFORMED;
}

/* Reads to the end, not by size: a pipe has none, and a file may be written meanwhile. */
static int read_all(int fd, struct writer *w)
{
    struct stat info;
    if (fstat(fd, &info) != 0) return err_from_errno(errno);
    if (!S_ISREG(info.st_mode) && !S_ISFIFO(info.st_mode) && !S_ISCHR(info.st_mode)) return E_INVAL;
    while (w->bytes <= CONF_TEXT_BYTES_MAX) {
        char part[8192];
        ssize_t n = read(fd, part, sizeof part);
        if (n == 0) return 0;
        if (n < 0 && errno != EINTR) return err_from_errno(errno);
        if (n > 0) writer_put(w, part, (size_t)n);
    }
    return E_TOOBIG;
}

int conf_text_read(const char *path, struct conf_text *out)
{
    struct writer raw = {0};
    *out = (struct conf_text){0};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return err_from_errno(errno);
    int rc = read_all(fd, &raw);
    close(fd);
    if (rc == 0) rc = conf_text_decode(writer_all(&raw), out);
    writer_free(&raw);
    return rc;
}

bool conf_text_among(const char *word, const char *words)
{
    for (struct text rest = text_of(words), wanted = text_of(word);
         word != NULL && rest.at != NULL;) {
        if (text_equal_any_case(text_cut(&rest, '|'), wanted)) return true;
    }
    return false;
}
