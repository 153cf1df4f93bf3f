/* text.h - borrowed bytes: comparing, cutting and copying them, and decimal numbers.
 * Thread: any. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Borrowed bytes: valid for the call, or as long as the owner says. */
struct text {
    const char *at;
    size_t bytes;
};
#define TEXT(literal) ((struct text){.at = (literal), .bytes = sizeof(literal) - 1})
static inline struct text text_of(const char *z)
{
    return (struct text){.at = z, .bytes = z == NULL ? 0 : strlen(z)};
}

static inline int text_equal(struct text a, struct text b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || memcmp(a.at, b.at, a.bytes) == 0);
}
static inline bool text_starts(struct text t, struct text start)
{
    return t.bytes >= start.bytes && (start.bytes == 0 || memcmp(t.at, start.at, start.bytes) == 0);
}
/* Orders byte by byte; a text sorts before the longer ones that start with it. */
static inline int text_compare(struct text a, struct text b)
{
    size_t least = a.bytes < b.bytes ? a.bytes : b.bytes;
    int order = least == 0 ? 0 : memcmp(a.at, b.at, least);
    return order != 0 ? order : (a.bytes > b.bytes) - (a.bytes < b.bytes);
}
bool text_ends(struct text t, struct text end);
bool text_equal_any_case(struct text a, struct text b);
/* Takes a time that depends only on the size of `a`. */
bool text_equal_secret(struct text a, struct text b);
/* Compares C strings. NULL equals only NULL. */
bool text_same_string(const char *a, const char *b);

/* Removes any of these characters from both ends. */
struct text text_trim(struct text t, const char *blanks);
/* Removes UTF-8's byte order mark from the start. */
struct text text_skip_byte_order_mark(struct text t);
/* Returns the part before the first separator, and leaves the part after it in *rest. Without a
 * separator it returns everything and sets rest->at to NULL. */
struct text text_cut(struct text *rest, char separator);

/* Checks whether a list of words, separated by single blanks, has this word. */
bool text_has_word(struct text words, struct text word);
/* Returns a C string that the caller frees. */
char *text_dup(struct text t);
/* Frees *to, and sets it to such a copy. */
void text_keep(char **to, struct text t);
/* Copies the text to *to, moves *to past the copy, and returns the copy. */
struct text text_copy_to(char **to, struct text t);

/* Accepts only 1 to 20 decimal digits whose value fits 64 bits. */
bool text_to_u64(struct text t, uint64_t *out) __attribute__((warn_unused_result));
/* Returns the value of the first two characters as hex digits, or -1. */
int text_hex_byte(struct text t);
/* Writes at most 20 digits and no NUL, and returns their count. It is faster than snprintf. */
size_t text_put_u64(char *to, uint64_t v);
