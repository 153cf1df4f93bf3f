#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "store/base/check.h"
#include "store/base/subject_match.h"

struct pair_case {
    const char *a, *b;
    bool holds;
};

static void
check_pairs(const struct pair_case *rows, size_t count, bool (*f)(struct text, struct text))
{
    for (size_t i = 0; i < count; i++) {
        bool got = f(text_of(rows[i].a), text_of(rows[i].b));
        if (got != rows[i].holds) fail_msg("'%s' against '%s' gave %d", rows[i].a, rows[i].b, got);
    }
}

static void filter_matches_subject_token_by_token(void **state)
{
    (void)state;
    static const struct pair_case rows[] = {
        {"a", "a", true},
        {"a", "b", false},
        {"a", "a.b", false},
        {"a.b", "a", false},
        {"*", "a", true},
        {"*", "a.b", false},
        {">", "a", true},
        {">", "a.b.c", true},
        {"a.>", "a.b", true},
        {"a.>", "a.b.c", true},
        {"a.>", "a", false},
        {"a.>", "b.c", false},
        {"a.*", "a.b", true},
        {"a.*", "a", false},
        {"a.*", "a.b.c", false},
        {"a.*.c", "a.b.c", true},
        {"a.*.c", "a.b.d", false},
        {"*.*", "a.b", true},
        {"*.b", "a.b", true},
        {"*.b", "a.c", false},
        {"a.*.>", "a.b", false},
        {"a.*.>", "a.b.c", true},
        {"ab", "a", false},
        {"a", "ab", false},
        {"a.b*", "a.bc", false},
        {"a.b*", "a.b*", true},
        {"a.>.c", "a.b.c", false},
        {"a.>.c", "a.>.c", true},
        {"", "", true},
        {"", "a", false},
        {"a", "", false},
        {"a.*", "a.*", true},
        {"a.b", "a.*", false},
    };
    check_pairs(rows, ARRAY_COUNT(rows), subject_match);
}

static bool matches_by_tokens(struct text filter, struct text subject)
{
    while (filter.at != NULL && subject.at != NULL) {
        struct text wanted = text_cut(&filter, '.');
        struct text token = text_cut(&subject, '.');
        if (filter.at == NULL && text_equal(wanted, TEXT(">"))) return true;
        if (!text_equal(wanted, TEXT("*")) && !text_equal(wanted, token)) return false;
    }
    return filter.at == NULL && subject.at == NULL;
}

/* Spells a number with the four digits `a.*>` and no zero, so that counting gives every text. */
static struct text nth_text(unsigned number, char *room)
{
    size_t bytes = 0;
    for (; number != 0; number = (number - 1) / 4) {
        room[bytes++] = "a.*>"[(number - 1) % 4];
    }
    return (struct text){.at = room, .bytes = bytes};
}

/* Includes subjects that are not valid, because replicas of all versions must agree on those too. */
static void every_short_text_matches_as_its_tokens_do(void **state)
{
    (void)state;
    const unsigned texts = 1365; /* Of up to five bytes. */
    char rooms[2][5];
    for (unsigned f = 0; f < texts; f++) {
        struct text filter = nth_text(f, rooms[0]);
        for (unsigned s = 0; s < texts; s++) {
            struct text subject = nth_text(s, rooms[1]);
            if (subject_match(filter, subject) == matches_by_tokens(filter, subject)) continue;
            fail_msg("'%.*s' on '%.*s'", (int)filter.bytes, filter.at, (int)subject.bytes,
                     subject.at);
        }
    }
}

static void only_whole_tokens_are_wildcards(void **state)
{
    (void)state;
    static const struct {
        const char *subject;
        bool literal;
    } rows[] = {
        {"a", true},    {"a.b.c", true}, {"*", false},   {">", false},    {"a.*", false},
        {"a.>", false}, {"a*", true},    {"a.b>", true}, {"a.>.b", true}, {"*.a", false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (subject_is_literal(text_of(rows[i].subject)) != rows[i].literal)
            fail_msg("'%s'", rows[i].subject);
}

static void overlap_needs_one_common_subject(void **state)
{
    (void)state;
    static const struct pair_case rows[] = {
        {"a", "a", true},         {"a", "b", false},         {"a.*", "*.b", true},
        {"a.*", "*.b.c", false},  {"a.>", "a", false},       {"a.>", "*", false},
        {"a.>", "*.*", true},     {">", "a.b", true},        {"a.*", "a.>", true},
        {"a.b.>", "a.*", false},  {"a.b.>", "a.>", true},    {"a.b", "a.c", false},
        {"*.x.*", "y.*.z", true}, {"*.x.*", "y.w.>", false},
    };
    check_pairs(rows, ARRAY_COUNT(rows), subject_overlap);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        assert_int_equal(subject_overlap(text_of(rows[i].b), text_of(rows[i].a)), rows[i].holds);
}

static void subset_means_nothing_of_a_is_outside_b(void **state)
{
    (void)state;
    static const struct pair_case rows[] = {
        {"a", "a", true},      {"a", "*", true},        {"*", "a", false},
        {"a.b", "a.*", true},  {"a.*", "a.*", true},    {"a.*", "a.>", true},
        {"a.>", "a.*", false}, {"a.>", "a.>", true},    {"a.>", ">", true},
        {">", "a.>", false},   {">", ">", true},        {"a", "a.>", false},
        {"*.b", "a.b", false}, {"a.b.>", "a.>", true},  {"*.>", ">", true},
        {">", "*.>", false},   {"a.b.c", "a.*", false},
    };
    check_pairs(rows, ARRAY_COUNT(rows), subject_subset);
}

/* All filters of up to three tokens over a small alphabet against all subjects: the three relations
 * must say what matching says. */
static size_t all_of(const char *const *words, size_t count, char out[][8])
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++) {
        out[n][0] = words[i][0];
        out[n++][1] = 0;
        for (size_t j = 0; words[i][0] != '>' && j < count; j++) {
            char two[8] = {words[i][0], '.', words[j][0], 0};
            memcpy(out[n++], two, sizeof two);
            for (size_t k = 0; words[j][0] != '>' && k < count; k++) {
                char three[8] = {words[i][0], '.', words[j][0], '.', words[k][0], 0};
                memcpy(out[n++], three, sizeof three);
            }
        }
    }
    return n;
}

static void relations_agree_with_matching_of_every_subject(void **state)
{
    (void)state;
    static const char *const filter_words[] = {"a", "b", "*", ">"};
    static const char *const subject_words[] = {"a", "b", "c"};
    static char filters[128][8], subjects[128][8];
    size_t filter_count = all_of(filter_words, 4, filters);
    size_t subject_count = all_of(subject_words, 3, subjects);
    for (size_t i = 0; i < filter_count; i++) {
        for (size_t j = 0; j < filter_count; j++) {
            struct text a = text_of(filters[i]), b = text_of(filters[j]);
            bool overlap = false, subset = true;
            for (size_t k = 0; k < subject_count; k++) {
                bool in_a = subject_match(a, text_of(subjects[k]));
                bool in_b = subject_match(b, text_of(subjects[k]));
                if (in_a && in_b) overlap = true;
                if (in_a && !in_b) subset = false;
            }
            if (subject_overlap(a, b) != overlap) fail_msg("overlap '%s' '%s'", a.at, b.at);
            if (!subject_subset(a, b)) continue;
            if (!subset) fail_msg("subset '%s' '%s'", a.at, b.at);
        }
    }
}

/* The same answer as pair by pair, the same pair too. */
static void check_many(const struct text *all, size_t count, size_t a_count)
{
    size_t which = 0, before = 0, got_which, got_before;
    bool among = false, any = false;
    for (size_t i = 0; i < count && !among; i++) {
        for (size_t k = 0; k < i && !among; k++) {
            among = subject_overlap(all[i], all[k]);
            which = i;
            before = k;
        }
    }
    for (size_t i = 0; i < a_count; i++) {
        for (size_t k = a_count; k < count; k++)
            any |= subject_overlap(all[i], all[k]);
    }
    assert_int_equal(subject_overlap_among(all, count, &got_which, &got_before), among);
    if (among) assert_int_equal(got_which, which);
    if (among) assert_int_equal(got_before, before);
    assert_int_equal(subject_overlap_any(all, a_count, all + a_count, count - a_count), any);
}

static void many_at_once_say_what_pairs_say(void **state)
{
    enum { COUNT = 300 };
    static const char *const words[] = {"a", "b", "cc", "*", ">", "a*", ""};
    static char room[COUNT][64];
    struct text all[COUNT];
    unsigned seed = 1;
    (void)state;
    for (unsigned round = 0; round < 400; round++) {
        size_t count = 40 + round % (COUNT - 40), wild = round % 8 == 0   ? 7
                                                         : round % 5 == 0 ? 4
                                                                          : 3;
        for (size_t i = 0; i < count; i++) {
            size_t tokens = 1 + (size_t)(rand_r(&seed) % 4), n = 0;
            /* mostly unlike each other, so that the first pair comes late or never */
            n += (size_t)snprintf(room[i], sizeof room[i], "%s%u", round % 3 == 0 ? "s.t." : "",
                                  (unsigned)rand_r(&seed) % 50000);
            for (size_t t = 0; t < tokens; t++)
                n += (size_t)snprintf(room[i] + n, sizeof room[i] - n, ".%s",
                                      words[(size_t)rand_r(&seed) % wild]);
            if (rand_r(&seed) % (int)(2 * count) == 0) memcpy(room[i], "*", 2);
            all[i] = text_of(room[i]);
        }
        check_many(all, count, 1 + (size_t)rand_r(&seed) % (count - 1));
    }
}

/* Subjects of few different tokens are split several times, and end in groups of several. */
static void groups_say_what_pairs_say(void **state)
{
    enum { COUNT = 120, TOKENS = 7 };
    static char room[COUNT][2 * TOKENS];
    struct text all[COUNT];
    unsigned seed = 1;
    (void)state;
    for (unsigned round = 0; round < 2000; round++) {
        for (size_t i = 0; i < COUNT; i++) {
            size_t tokens = TOKENS - (size_t)(rand_r(&seed) % 3);
            for (size_t t = 0; t < tokens; t++) {
                bool wild = (round >> t & 1) != 0 && rand_r(&seed) % 20 == 0;
                bool rest = t + 1 == tokens && round % 3 == 0;
                room[i][2 * t] = wild ? "*>"[rest] : "abcdefg"[rand_r(&seed) % 7];
                room[i][2 * t + 1] = '.';
            }
            all[i] = (struct text){.at = room[i], .bytes = 2 * tokens - 1};
        }
        /* This subject has a wildcard at each place, which keeps a group of more than 64. */
        if (round % 4 == 0) all[COUNT / 2] = TEXT("*.*.*.*.*.*.*.z");
        check_many(all, COUNT, 20 + (size_t)(rand_r(&seed) % 80));
    }
}

/* Repeats an early subject at the end, and expects that pair to be found. */
static void check_repeated_subject(struct text *all, size_t count)
{
    size_t which, before;
    all[count - 1] = all[7];
    assert_true(subject_overlap_among(all, count, &which, &before));
    assert_int_equal(which, count - 1);
    assert_int_equal(before, 7);
}

/* A bit for each pair of these subjects would take 125 GB. */
static void subjects_that_differ_in_a_word_need_no_work_for_each_pair(void **state)
{
    enum { COUNT = 1000000, BYTES = 16 };
    char *room = check_alloc(COUNT * BYTES);
    struct text *all = check_alloc(COUNT * sizeof *all);
    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        char *at = room + i * BYTES;
        snprintf(at, BYTES, "%c.%zu.%zu.>", "ab*"[i % 3], i / 1000, i % 1000);
        all[i] = text_of(at);
    }
    check_repeated_subject(all, COUNT);
    free(all);
    free(room);
}

/* As many and as long as a request holds: pair by pair this took seconds. */
static void thousands_of_long_subjects_are_compared_at_once(void **state)
{
    enum { COUNT = 5000, BYTES = 200 };
    char *room = check_alloc(COUNT * BYTES);
    struct text *all = check_alloc(COUNT * sizeof *all);
    size_t which, before;
    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        char *at = room + i * BYTES;
        for (size_t k = 0; k < 180; k += 2)
            memcpy(at + k, i % 2 == 0 ? "a." : "*.", 2);
        int n = snprintf(at + 180, BYTES - 180, "%zu", i);
        all[i] = (struct text){.at = at, .bytes = 180 + (size_t)n};
    }
    assert_false(subject_overlap_among(all, COUNT, &which, &before));
    assert_false(subject_overlap_any(all, COUNT / 2, all + COUNT / 2, COUNT / 2));
    check_repeated_subject(all, COUNT);
    free(all);
    free(room);
}

/* Short ones of few words, so that many match. */
static void any_of_many_filters_is_found_as_one_by_one(void **state)
{
    (void)state;
    static const char *const words[] = {"a", "b", "ab", "a!", "", "*", ">"};
    unsigned seed = 7;
    unsigned found = 0;
    for (int round = 0; round < 20000; round++) {
        char room[51][32];
        struct text all[51];
        size_t count = 1 + (size_t)rand_r(&seed) % 50;
        for (size_t i = 0; i <= count; i++) {
            int tokens = 1 + rand_r(&seed) % 4, n = 0;
            for (int t = 0; t < tokens; t++)
                n += snprintf(room[i] + n, sizeof room[i] - (size_t)n, "%s%s", t == 0 ? "" : ".",
                              words[(size_t)rand_r(&seed) % ARRAY_COUNT(words)]);
            all[i] = text_of(room[i]);
        }
        bool any = false;
        for (size_t i = 0; i < count; i++)
            any |= subject_match(all[i], all[count]);
        subject_sort(all, count);
        if (subject_match_any(all, count, all[count]) != any)
            fail_msg("%zu filters against '%s' gave %d", count, room[count], !any);
        found += any;
    }
    assert_in_range(found, 1000, 19000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(filter_matches_subject_token_by_token),
        cmocka_unit_test(every_short_text_matches_as_its_tokens_do),
        cmocka_unit_test(only_whole_tokens_are_wildcards),
        cmocka_unit_test(overlap_needs_one_common_subject),
        cmocka_unit_test(subset_means_nothing_of_a_is_outside_b),
        cmocka_unit_test(relations_agree_with_matching_of_every_subject),
        cmocka_unit_test(many_at_once_say_what_pairs_say),
        cmocka_unit_test(groups_say_what_pairs_say),
        cmocka_unit_test(subjects_that_differ_in_a_word_need_no_work_for_each_pair),
        cmocka_unit_test(any_of_many_filters_is_found_as_one_by_one),
        cmocka_unit_test(thousands_of_long_subjects_are_compared_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
