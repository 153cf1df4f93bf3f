/* js_domain.c - see js_domain.h. */
#include "broker/core/js_domain.h"

#include <string.h>

#include "broker/account/subject.h"

#define API TEXT("$JS.API.")

static bool is_bucket(struct text subject)
{
    return text_starts(subject, TEXT("$KV.")) || text_starts(subject, TEXT("$OBJ."));
}

static bool is_domain(struct text token, const char *domain)
{
    bool named = !text_equal(token, TEXT("*")) && !text_equal(token, TEXT("API"));
    return named && (text_equal(token, text_of(domain)) || strcmp(domain, JS_DOMAIN_UNKNOWN) == 0);
}

struct text js_domain_remove(const char *domain, struct text subject, char *room)
{
    const struct text none = {0};
    char *to = room;
    if (domain == NULL || !text_starts(subject, TEXT("$JS."))) return none;
    (void)text_cut(&subject, '.');
    if (!is_domain(text_cut(&subject, '.'), domain)) return none;
    if (!text_equal(text_cut(&subject, '.'), TEXT("API"))) return none;
    if (subject.bytes == 0 || subject.bytes + API.bytes > JS_DOMAIN_SUBJECT_BYTES) return none;
    if (!is_bucket(subject)) (void)text_copy_to(&to, API);
    (void)text_copy_to(&to, subject);
    return (struct text){.at = room, .bytes = (size_t)(to - room)};
}

/* Returns true if the filter names the domain, and matches `$JS.<domain>.API.<rest>`. */
static bool filter_covers(struct text filter, const char *domain, struct text rest, bool any)
{
    if (!text_equal(text_cut(&filter, '.'), TEXT("$JS"))) return false;
    struct text named = text_cut(&filter, '.');
    if (!is_domain(named, domain) && !(any && text_equal(named, TEXT("*")))) return false;
    struct text api = text_cut(&filter, '.');
    if (text_equal(api, TEXT(">"))) return true;
    if (!text_equal(api, TEXT("API")) && !text_equal(api, TEXT("*"))) return false;
    return filter.bytes != 0 && subject_match(filter, rest);
}

bool js_domain_denied(const struct permissions *p,
                      const char *domain,
                      struct text subject,
                      bool any)
{
    if (domain == NULL) return false;
    if (text_starts(subject, API)) {
        subject = (struct text){.at = subject.at + API.bytes, .bytes = subject.bytes - API.bytes};
    } else if (!is_bucket(subject)) {
        return false;
    }
    for (size_t i = 0; i < p->lists[PERMISSIONS_PUB_DENY].count; i++) {
        struct text filter = p->lists[PERMISSIONS_PUB_DENY].entries[i].subject;
        if (filter_covers(filter, domain, subject, any)) return true;
    }
    return false;
}

bool js_domain_denies_some(const struct permissions *p,
                           const char *domain,
                           struct text filter,
                           bool any)
{
    char room[JS_DOMAIN_SUBJECT_BYTES];
    struct text plain = js_domain_remove(domain, filter, room);
    for (size_t i = 0; i < p->lists[PERMISSIONS_PUB_DENY].count; i++) {
        struct text denied = p->lists[PERMISSIONS_PUB_DENY].entries[i].subject;
        if (subject_overlap(denied, filter) || (plain.bytes != 0 && subject_overlap(denied, plain)))
            return true;
    }
    return js_domain_denied(p, domain, filter, any);
}
