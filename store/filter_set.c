#include "store/filter_set.h"

#include <stdlib.h>

#include "store/base/check.h"
#include "store/base/subject_match.h"

void filter_set_init(struct filter_set *f, const struct text *filters, size_t count)
{
    *f = (struct filter_set){.count = count};
    if (count == 0) return;
    f->sorted = check_alloc(count * sizeof *f->sorted);
    memcpy(f->sorted, filters, count * sizeof *f->sorted);
    subject_sort(f->sorted, count);
    f->at = f->sorted;
}

void filter_set_free(struct filter_set *f)
{
    free(f->sorted);
    *f = (struct filter_set){0};
}

bool filter_set_match(const struct filter_set *f, struct text subject)
{
    if (f->sorted != NULL) return subject_match_any(f->sorted, f->count, subject);
    for (size_t i = 0; i < f->count; i++) {
        if (subject_match(f->at[i], subject)) return true;
    }
    return f->count == 0;
}

struct text filter_set_prefix(struct text filter)
{
    for (size_t i = 0; i < filter.bytes; i++) {
        if (i > 0 && filter.at[i - 1] != '.') continue;
        bool last = i + 1 == filter.bytes;
        bool one = filter.at[i] == '*' && (last || filter.at[i + 1] == '.');
        if (one || (filter.at[i] == '>' && last)) return (struct text){.at = filter.at, .bytes = i};
    }
    return filter;
}
