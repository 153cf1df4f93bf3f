#include "store/base/subject_match.h"

#include <stdlib.h>

#include "store/base/array.h"

/* Walks the tokens of a subject; `>` counts as a wildcard only where nothing follows it. */
struct tokens {
    const char *at, *end;
    bool more;
};
enum token_kind { TOKEN_NONE, TOKEN_WORD, TOKEN_ONE, TOKEN_REST };
struct token {
    enum token_kind kind;
    struct text text;
};

static struct tokens tokens_of(struct text subject)
{
    const char *end = subject.bytes == 0 ? subject.at : subject.at + subject.bytes;
    return (struct tokens){.at = subject.at, .end = end, .more = true};
}

static struct token tokens_next(struct tokens *t)
{
    if (!t->more) return (struct token){.kind = TOKEN_NONE};
    size_t left = (size_t)(t->end - t->at);
    const char *dot = left == 0 ? NULL : memchr(t->at, '.', left);
    struct token token = {.kind = TOKEN_WORD, .text = {.at = t->at, .bytes = left}};
    t->more = dot != NULL;
    if (t->more) {
        token.text.bytes = (size_t)(dot - t->at);
        t->at = dot + 1;
    }
    if (token.text.bytes != 1) return token;
    if (token.text.at[0] == '*') token.kind = TOKEN_ONE;
    if (token.text.at[0] == '>' && !t->more) token.kind = TOKEN_REST;
    return token;
}

bool subject_is_literal(struct text subject)
{
    if (subject.bytes == 0) return true;
    bool maybe = subject.at[subject.bytes - 1] == '>' || memchr(subject.at, '*', subject.bytes);
    for (struct tokens t = tokens_of(subject); maybe && t.more;) {
        if (tokens_next(&t).kind != TOKEN_WORD) return false;
    }
    return true;
}

static bool maybe_wild(struct text t, size_t token)
{
    return token == t.bytes || t.at[token] == '*' || t.at[token] == '>';
}

/* Most pairs differ in a word that both name: that is told without cutting tokens. */
static bool words_differ(struct text a, struct text b)
{
    size_t least = a.bytes < b.bytes ? a.bytes : b.bytes, at = 0, token = 0;
    for (; at < least && a.at[at] == b.at[at]; at++)
        if (a.at[at] == '.') token = at + 1;
    return at < least && !maybe_wild(a, token) && !maybe_wild(b, token);
}

/* Compares byte by byte, without cutting tokens: it runs for each message and consumer. */
bool subject_match(struct text filter, struct text subject)
{
    for (size_t f = 0, s = 0;; f++, s++) {
        bool last = f + 1 == filter.bytes;
        if (last && filter.at[f] == '>') return true;
        bool any = f < filter.bytes && filter.at[f] == '*' && (last || filter.at[f + 1] == '.');
        for (f += any; s < subject.bytes && subject.at[s] != '.'; s++) {
            if (!any && (f == filter.bytes || filter.at[f++] != subject.at[s])) return false;
        }
        if (f == filter.bytes || s == subject.bytes) return f == filter.bytes && s == subject.bytes;
        if (filter.at[f] != '.') return false;
    }
}

bool subject_overlap(struct text a, struct text b)
{
    if (words_differ(a, b)) return false;
    struct tokens as = tokens_of(a), bs = tokens_of(b);
    for (;;) {
        struct token x = tokens_next(&as), y = tokens_next(&bs);
        if (x.kind == TOKEN_NONE || y.kind == TOKEN_NONE) return x.kind == y.kind;
        if (x.kind == TOKEN_REST || y.kind == TOKEN_REST) return true;
        if (x.kind == TOKEN_WORD && y.kind == TOKEN_WORD && !text_equal(x.text, y.text))
            return false;
    }
}

bool subject_subset(struct text a, struct text b)
{
    if (words_differ(a, b)) return false;
    struct tokens as = tokens_of(a), bs = tokens_of(b);
    for (;;) {
        struct token x = tokens_next(&as), y = tokens_next(&bs);
        if (x.kind == TOKEN_NONE || y.kind == TOKEN_NONE) return x.kind == y.kind;
        if (y.kind == TOKEN_REST) return true;
        if (x.kind == TOKEN_REST) return false; /* a matches longer subjects than b can */
        if (y.kind == TOKEN_ONE) continue;
        if (x.kind == TOKEN_ONE || !text_equal(x.text, y.text)) return false;
    }
}

/* ---- many at once ----
 * Clients name thousands of subjects, as long as they like, and every node compares them: pair by
 * pair that took 26 s. Here each subject has a bit for every other that it may still overlap.
 * Place by place they are sorted by their tokens, and each keeps the bits of those whose token goes
 * with its own. So 64 pairs cost what one did, and nobody pays for a pair that is decided. */

#define PAIRS_FEW 1024 /* faster one by one */
#define WORD_BITS 64

struct each {
    struct token token;
    struct tokens rest;
    size_t at;
};
struct many {
    struct each *open; /* those with tokens left, sorted by the present one */
    size_t open_count;
    size_t words;                    /* of a set */
    uint64_t *maybe;                 /* a set per subject: may overlap, as far as was read */
    size_t *reach;                   /* words of it that have any bit */
    size_t *found;                   /* the first that it overlaps; SIZE_MAX: none yet */
    uint64_t *kinds[TOKEN_REST + 1]; /* those whose present token is of that kind */
    uint64_t *sure, *still;          /* what a token overlaps for good, and what it goes on with */
};

static int each_order(const void *a, const void *b)
{
    const struct token *x = &((const struct each *)a)->token, *y = &((const struct each *)b)->token;
    if (x->kind != y->kind) return x->kind < y->kind ? -1 : 1;
    if (x->kind != TOKEN_WORD) return 0;
    if (x->text.bytes != y->text.bytes) return x->text.bytes < y->text.bytes ? -1 : 1;
    return x->text.bytes == 0 ? 0 : memcmp(x->text.at, y->text.at, x->text.bytes);
}

static void set_put(const struct many *m, uint64_t *set, size_t at)
{
    if (at / WORD_BITS < m->words) set[at / WORD_BITS] |= UINT64_C(1) << at % WORD_BITS;
}

/* Whom those of open[from..to), all with the same token, may overlap from here on. */
static void many_sets(struct many *m, size_t from, size_t to)
{
    enum token_kind kind = m->open[from].token.kind;
    uint64_t *const *k = m->kinds;
    for (size_t i = 0; i < m->words; i++) {
        uint64_t go_on = k[TOKEN_WORD][i] | k[TOKEN_ONE][i];
        m->sure[i] = kind == TOKEN_NONE ? k[TOKEN_NONE][i] : k[TOKEN_REST][i];
        if (kind == TOKEN_REST) m->sure[i] |= go_on;
        m->still[i] = kind == TOKEN_ONE ? go_on : kind == TOKEN_WORD ? k[TOKEN_ONE][i] : 0;
    }
    for (size_t i = from; i < to && kind == TOKEN_WORD; i++)
        set_put(m, m->still, m->open[i].at);
}

static void many_cut(struct many *m, size_t at)
{
    uint64_t *maybe = m->maybe + at * m->words;
    size_t reach = 0;
    for (size_t i = 0; i < m->reach[at]; i++) {
        uint64_t hit = maybe[i] & m->sure[i];
        size_t first = hit == 0 ? SIZE_MAX : i * WORD_BITS + (size_t)__builtin_ctzll(hit);
        if (first < m->found[at]) m->found[at] = first;
        maybe[i] &= m->still[i];
        if (maybe[i] != 0) reach = i + 1;
    }
    m->reach[at] = reach;
}

/* The next token of each. False: all is decided. */
static bool many_place(struct many *m)
{
    bool undecided = false, same_word = m->open_count != 0;
    size_t left = 0;
    for (size_t k = 0; k <= TOKEN_REST; k++)
        memset(m->kinds[k], 0, m->words * sizeof **m->kinds);
    for (size_t i = 0; i < m->open_count; i++) {
        struct each *e = &m->open[i];
        e->token = tokens_next(&e->rest);
        set_put(m, m->kinds[e->token.kind], e->at);
        same_word = same_word && e->token.kind == TOKEN_WORD && each_order(e, m->open) == 0;
    }
    if (same_word) return true; /* A word that all subjects share decides no pair. */
    qsort(m->open, m->open_count, sizeof *m->open, each_order);
    for (size_t from = 0, to; from < m->open_count; from = to) {
        size_t wanted = 0;
        for (to = from; to < m->open_count && each_order(&m->open[from], &m->open[to]) == 0; to++)
            wanted += m->reach[m->open[to].at];
        if (wanted == 0) continue;
        many_sets(m, from, to);
        for (size_t i = from; i < to; i++) {
            many_cut(m, m->open[i].at);
            undecided |= m->reach[m->open[i].at] != 0;
        }
    }
    for (size_t i = 0; i < m->open_count; i++) {
        enum token_kind kind = m->open[i].token.kind;
        if (kind == TOKEN_WORD || kind == TOKEN_ONE) m->open[left++] = m->open[i];
    }
    m->open_count = left;
    return undecided;
}

/* Each is compared with those before it; with `fixed` not 0: those behind that many with these. */
static struct many many_new(const struct text *all, size_t count, size_t fixed)
{
    struct many m = {.open_count = count, .words = (fixed != 0 ? fixed : count) / WORD_BITS + 1};
    uint64_t *sets = check_alloc((count + TOKEN_REST + 3) * m.words * sizeof *sets);
    m.open = check_alloc(count * sizeof *m.open);
    m.reach = check_alloc(2 * count * sizeof *m.reach);
    m.found = m.reach + count;
    m.maybe = sets;
    sets += count * m.words;
    for (size_t k = 0; k <= TOKEN_REST; k++, sets += m.words)
        m.kinds[k] = sets;
    m.sure = sets;
    m.still = sets + m.words;
    for (size_t i = 0; i < count; i++) {
        size_t others = fixed == 0 ? i : i < fixed ? 0 : fixed;
        uint64_t *maybe = m.maybe + i * m.words;
        m.open[i] = (struct each){.rest = tokens_of(all[i]), .at = i};
        m.found[i] = SIZE_MAX;
        m.reach[i] = others == 0 ? 0 : others / WORD_BITS + 1;
        for (size_t k = 0; k < others / WORD_BITS; k++)
            maybe[k] = UINT64_MAX;
        maybe[others / WORD_BITS] = (UINT64_C(1) << others % WORD_BITS) - 1;
    }
    return m;
}

static bool
many_overlap(const struct text *all, size_t count, size_t fixed, size_t *which, size_t *before)
{
    struct many m = many_new(all, count, fixed);
    while (many_place(&m)) {
    }
    size_t i = 0;
    while (i < count && m.found[i] == SIZE_MAX)
        i++;
    *which = i;
    if (i < count) *before = m.found[i];
    free(m.maybe);
    free(m.open);
    free(m.reach);
    return i < count;
}

/* ---- groups ----
 * The bit sets grow with the square of their subjects. So the subjects are first split into groups,
 * at every place where none in a group has a wildcard. Subjects of different groups differ in a
 * word and cannot overlap, and most groups end with a single subject. */

struct search {
    const struct text *all;
    size_t fixed;         /* As in many_new. */
    size_t which, before; /* The first pair so far; `which` is SIZE_MAX while there is none. */
};

/* Keeps the subjects of a group in the caller's order, so that the first pair is found. */
static int group_order(const void *a, const void *b)
{
    const struct each *x = a, *y = b;
    int order = each_order(x, y);
    return order != 0 ? order : (x->at > y->at) - (x->at < y->at);
}

static void group_compare(struct search *s, const struct each *group, size_t count)
{
    struct text *subjects = check_alloc(count * sizeof *subjects);
    size_t fixed = 0, which, before;
    for (size_t i = 0; i < count; i++) {
        subjects[i] = s->all[group[i].at];
        fixed += group[i].at < s->fixed;
    }
    bool has_pairs = s->fixed == 0 || (fixed != 0 && fixed != count);
    if (has_pairs && many_overlap(subjects, count, fixed, &which, &before) &&
        group[which].at < s->which) {
        s->which = group[which].at;
        s->before = group[before].at;
    }
    free(subjects);
}

/* Each level of the recursion has fewer subjects than the one above it. */
static void group_split(struct search *s, struct each *group, size_t count)
{
    for (bool splits = false; !splits;) {
        size_t kinds[TOKEN_REST + 1] = {0};
        for (size_t i = 0; i < count; i++) {
            group[i].token = tokens_next(&group[i].rest);
            kinds[group[i].token.kind]++;
            splits = splits || each_order(&group[i], group) != 0;
        }
        if (kinds[TOKEN_REST] != 0 || kinds[TOKEN_NONE] == count) {
            group_compare(s, group, count);
            return;
        }
        splits = splits && kinds[TOKEN_ONE] == 0;
    }
    qsort(group, count, sizeof *group, group_order);
    for (size_t from = 0, to = 0; from < count; from = to) {
        while (to < count && each_order(&group[from], &group[to]) == 0)
            to++;
        if (to - from > 1) group_split(s, group + from, to - from);
    }
}

static bool
groups_overlap(const struct text *all, size_t count, size_t fixed, size_t *which, size_t *before)
{
    struct search s = {.all = all, .fixed = fixed, .which = SIZE_MAX};
    struct each *group = check_alloc(count * sizeof *group);
    for (size_t i = 0; i < count; i++)
        group[i] = (struct each){.rest = tokens_of(all[i]), .at = i};
    group_split(&s, group, count);
    free(group);
    *which = s.which;
    *before = s.before;
    return s.which != SIZE_MAX;
}

bool subject_overlap_among(const struct text *all, size_t count, size_t *which, size_t *before)
{
    if (count * count > PAIRS_FEW) return groups_overlap(all, count, 0, which, before);
    for (*which = 0; *which < count; ++*which) {
        for (*before = 0; *before < *which; ++*before) {
            if (subject_overlap(all[*which], all[*before])) return true;
        }
    }
    return false;
}

bool subject_overlap_any(const struct text *a, size_t a_count, const struct text *b, size_t b_count)
{
    size_t which, before;
    if (a_count * b_count > PAIRS_FEW) {
        struct text *all = check_alloc((a_count + b_count) * sizeof *all);
        memcpy(all, a, a_count * sizeof *all);
        memcpy(all + a_count, b, b_count * sizeof *all);
        bool found = groups_overlap(all, a_count + b_count, a_count, &which, &before);
        free(all);
        return found;
    }
    for (size_t i = 0; i < a_count; i++) {
        for (size_t k = 0; k < b_count; k++) {
            if (subject_overlap(a[i], b[k])) return true;
        }
    }
    return false;
}

/* ---- many filters, one subject ----
 * Sorted with the end of a token before all else, filters that begin with the same tokens lie side
 * by side, and those of them with one more in common, too. */

/* A byte of the token that begins at `at`; 0: it has ended. */
static int token_byte(struct text t, size_t at, size_t i)
{
    return at + i >= t.bytes || t.at[at + i] == '.' ? 0 : (uint8_t)t.at[at + i] + 1;
}

static int token_order(struct text a, struct text b, size_t at, size_t b_at)
{
    for (size_t i = 0;; i++) {
        int x = token_byte(a, at, i), y = token_byte(b, b_at, i);
        if (x != y) return x - y;
        if (x == 0) return 0;
    }
}

static int filter_order(const void *a, const void *b)
{
    struct text x = *(const struct text *)a, y = *(const struct text *)b;
    size_t at = 0;
    for (; at < x.bytes && at < y.bytes && x.at[at] == y.at[at]; at++) {
    }
    if (at == x.bytes || at == y.bytes) return (at < x.bytes) - (at < y.bytes);
    return token_byte(x, at, 0) - token_byte(y, at, 0);
}

void subject_sort(struct text *filters, size_t count)
{
    if (count != 0) qsort(filters, count, sizeof *filters, filter_order);
}

/* Filters side by side whose first `at` bytes are the same and match. */
struct range {
    const struct text *from, *to;
    size_t at;
};

/* The first whose token at r.at isn't below this one, or is above it. */
static const struct text *range_bound(struct range r, struct text subject, size_t at, bool above)
{
    size_t low = 0, high = (size_t)(r.to - r.from);
    ARRAY_SEARCH(low, high, middle, token_order(r.from[middle], subject, r.at, at) < (above ? 1 : 0));
    return r.from + low;
}

/* Those that have the token that begins at `at`. */
static struct range range_with(struct range r, struct text token, size_t at)
{
    struct range with = {.from = range_bound(r, token, at, false), .at = r.at};
    with.to = range_bound((struct range){with.from, r.to, r.at}, token, at, true);
    return with;
}
/* Behind a token of so many bytes. True: one of them ends with it. */
static bool range_step(struct range *r, size_t bytes)
{
    r->at += bytes;
    bool ends = r->from < r->to && r->from->bytes == r->at;
    while (r->from < r->to && r->from->bytes == r->at)
        r->from++;
    r->at++;
    return ends;
}

static bool range_match(struct range r, struct text subject, size_t at)
{
    while (r.from < r.to) {
        const char *dot = memchr(subject.at + at, '.', subject.bytes - at);
        size_t bytes = dot == NULL ? subject.bytes - at : (size_t)(dot - subject.at) - at;
        struct range rest = range_with(r, TEXT(">"), 0), one = range_with(r, TEXT("*"), 0);
        struct range word = range_with(r, subject, at);
        if (range_step(&rest, 1)) return true;
        bool ends = range_step(&one, 1);
        ends |= range_step(&word, bytes);
        if (dot == NULL) return ends;
        at += bytes + 1;
        bool fewer = one.to - one.from < word.to - word.from; /* so calls stay few */
        if (range_match(fewer ? one : word, subject, at)) return true;
        r = fewer ? word : one;
    }
    return false;
}

#define FILTERS_FEW 32 /* faster one by one */

bool subject_match_any(const struct text *sorted, size_t count, struct text subject)
{
    if (count > FILTERS_FEW)
        return range_match((struct range){sorted, sorted + count, 0}, subject, 0);
    for (size_t i = 0; i < count; i++) {
        if (subject_match(sorted[i], subject)) return true;
    }
    return false;
}
