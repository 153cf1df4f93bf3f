#include "broker/account/subject.h"

bool subject_valid_word(struct text word)
{
    for (size_t i = 0; i < word.bytes; i++) {
        char c = word.at[i];
        if (c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == '\f' || c == '\0') return false;
    }
    return word.bytes != 0;
}

bool subject_has_empty_token(struct text subject)
{
    bool empty = false, starts = true;
    for (size_t i = 0; i < subject.bytes; i++) {
        bool dot = subject.at[i] == '.';
        empty |= dot & starts;
        starts = dot;
    }
    return empty || starts;
}

bool subject_valid(struct text subject)
{
    if (!subject_valid_word(subject) || subject_has_empty_token(subject)) return false;
    if (memchr(subject.at, '>', subject.bytes - 1) == NULL) return true;
    return !text_starts(subject, TEXT(">.")) && memmem(subject.at, subject.bytes, ".>.", 3) == NULL;
}

bool subject_valid_literal(struct text subject)
{
    return subject_valid(subject) && subject_is_literal(subject);
}

bool subject_has_account_function(struct text subject)
{
    struct text token;
    while (subject_token(&subject, &token)) {
        if (!text_starts(token, TEXT("{{"))) continue;
        if (memmem(token.at, token.bytes, "ccount-hash", 11) != NULL) return true;
        if (memmem(token.at, token.bytes, "ccount-Hash", 11) != NULL) return true;
    }
    return false;
}

size_t subject_token_count(struct text subject)
{
    size_t count = 0;
    struct text rest = subject, token;
    while (subject_token(&rest, &token))
        count++;
    return count;
}

struct text subject_token_at(struct text subject, size_t n)
{
    struct text rest = subject, token;
    for (size_t i = 0; subject_token(&rest, &token); i++) {
        if (i == n) return token;
    }
    return (struct text){0};
}
