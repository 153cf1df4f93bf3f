/* import_subjects.c - see import_subjects.h. */
#include "broker/core/import_subjects.h"

#include "broker/account/subject.h"
#include "store/base/limits.h"

#define ACK TEXT("$JS.ACK.")
#define LONG_ACK_TOKENS 11

/* Appends a dot and the tokens, or only the tokens at the start. Returns false if they don't fit.
 */
static bool append(struct text *out, char *room, struct text tokens)
{
    char *to = room + out->bytes;
    if (out->bytes + 1 + tokens.bytes > LIMIT_SUBJECT_BYTES) return false;
    if (out->bytes != 0) *to++ = '.';
    (void)text_copy_to(&to, tokens);
    *out = (struct text){room, (size_t)(to - room)};
    return true;
}

struct text import_subjects_common(struct text a, struct text b, char *room)
{
    const struct text none = {0};
    struct text out = {0};
    if (!subject_overlap(a, b)) return none;
    while (a.at != NULL && b.at != NULL) {
        if (subject_is_rest(a) || subject_is_rest(b))
            return append(&out, room, subject_is_rest(a) ? b : a) ? out : none;
        struct text x = text_cut(&a, '.');
        struct text y = text_cut(&b, '.');
        if (!append(&out, room, subject_is_star(x) ? y : x)) return none;
    }
    return out;
}

/* A service's requests travel in that direction. */
struct transform *import_subjects_reverse(const struct account_import *stream)
{
    char source[EXPORTS_SUBJECT_BYTES];
    char dest[EXPORTS_SUBJECT_BYTES];
    struct account_import service = *stream;
    service.service = true;
    if (exports_mapping(&service, source, dest) != 0) return NULL;
    return transform_of(text_of(source), text_of(dest));
}

struct text import_subjects_long_acks(struct text filter, char *room)
{
    struct text out = {0};
    if (!text_starts(filter, ACK) || import_subjects_is_long_ack(filter)) return out;
    bool fits = append(&out, room, TEXT("$JS.ACK.*.*"));
    for (size_t i = 2; i < 4; i++) { /* The stream and the consumer. */
        struct text name = subject_token_at(filter, i);
        fits &= append(&out, room, name.bytes == 0 || subject_is_rest(name) ? TEXT("*") : name);
    }
    return fits && append(&out, room, TEXT("*.*.*.*.>")) ? out : (struct text){0};
}

bool import_subjects_is_long_ack(struct text subject)
{
    return text_starts(subject, ACK) && subject_token_count(subject) >= LONG_ACK_TOKENS;
}

struct text import_subjects_short_ack(struct text subject, char *room)
{
    struct text out = {0};
    CHECK(import_subjects_is_long_ack(subject));
    bool fits = append(&out, room, TEXT("$JS.ACK"));
    for (size_t i = 4; i < LONG_ACK_TOKENS; i++)
        fits &= append(&out, room, subject_token_at(subject, i));
    return fits ? out : (struct text){0};
}
