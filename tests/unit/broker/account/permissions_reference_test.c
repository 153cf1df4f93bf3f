/* A million random questions to the matcher, and to a reference that knows nothing of it: each
 * pattern is the set of all subjects that it matches, out of a universe that is small, but has a
 * token and a length that no pattern names; so inclusion of sets is inclusion of patterns. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/account/permissions.h"
#include "store/base/check.h"

#define CASES 1000000
#define QUESTIONS 200 /* to one set of rules */
#define UNIVERSE 120  /* 3 + 9 + 27 + 81 */
#define ENTRIES_MAX 4

struct set {
    uint64_t bits[2];
};
struct subject {
    char text[16];
    struct set set;
};

static struct subject literals[UNIVERSE], patterns[64];
static size_t literal_count, pattern_count;
static const char *const queues[] = {"v1", "v1.a", "v2"};
static const char *const queue_patterns[] = {"v1", "v1.*", "v1.>", "*", ">", "v2"};

/* Token by token, by hand. */
static bool naive(const char *pattern, const char *literal)
{
    while (*pattern != '\0' && *literal != '\0') {
        size_t p = strcspn(pattern, "."), l = strcspn(literal, ".");
        if (p == 1 && *pattern == '>') return true;
        bool star = p == 1 && *pattern == '*';
        if (!star && (p != l || memcmp(pattern, literal, p) != 0)) return false;
        pattern += p + (pattern[p] == '.');
        literal += l + (literal[l] == '.');
    }
    return *pattern == '\0' && *literal == '\0';
}

static void put(struct subject *list, size_t *count, const char *prefix, const char *token)
{
    struct subject *s = &list[(*count)++];
    *s = (struct subject){0};
    int bytes =
        snprintf(s->text, sizeof s->text, "%s%s%s", prefix, prefix[0] == '\0' ? "" : ".", token);
    CHECK(bytes > 0 && (size_t)bytes < sizeof s->text);
}

/* All subjects of these tokens up to a length. */
static void grow(struct subject *list, size_t *count, const char *const *tokens, size_t lengths)
{
    size_t from = 0;
    for (size_t length = 0; length < lengths; length++) {
        size_t to = *count;
        for (size_t i = from; i < to || (length == 0 && i == 0); i++) {
            char prefix[16];
            (void)snprintf(prefix, sizeof prefix, "%.15s", length == 0 ? "" : list[i].text);
            for (size_t t = 0; tokens[t] != NULL; t++)
                put(list, count, prefix, tokens[t]);
        }
        from = to;
    }
}

static int make_universe(void **state)
{
    static const char *const letters[] = {"a", "b", "c", NULL}, *const some[] = {"a", "b", "*",
                                                                                 NULL};
    (void)state;
    grow(literals, &literal_count, letters, 4);
    assert_int_equal(literal_count, UNIVERSE);
    grow(patterns, &pattern_count, some, 3);
    size_t plain = pattern_count;
    put(patterns, &pattern_count, "", ">");
    for (size_t i = 0; i < plain; i++) {
        if (strlen(patterns[i].text) <= 3) put(patterns, &pattern_count, patterns[i].text, ">");
    }
    for (size_t i = 0; i < pattern_count; i++) {
        for (size_t k = 0; k < UNIVERSE; k++) {
            if (naive(patterns[i].text, literals[k].text))
                patterns[i].set.bits[k / 64] |= UINT64_C(1) << k % 64;
        }
    }
    return 0;
}

static bool within(const struct subject *a, const struct subject *b)
{
    return (a->set.bits[0] & ~b->set.bits[0]) == 0 && (a->set.bits[1] & ~b->set.bits[1]) == 0;
}
static bool meets(const struct subject *a, const struct subject *b)
{
    return (a->set.bits[0] & b->set.bits[0]) != 0 || (a->set.bits[1] & b->set.bits[1]) != 0;
}
static bool has(const struct subject *s, size_t literal)
{
    return (s->set.bits[literal / 64] >> literal % 64 & 1) != 0;
}

static uint64_t seed = UINT64_C(88172645463325252);
static size_t pick(size_t below)
{
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return (size_t)(seed >> 20) % below;
}

struct entry {
    const struct subject *subject;
    const char *queue; /* NULL: none */
};
struct rules {
    struct entry entries[PERMISSIONS_LISTS][ENTRIES_MAX];
    size_t count[PERMISSIONS_LISTS];
    bool given[PERMISSIONS_LISTS], responses;
    struct permissions *made;
};

static void make_rules(struct rules *r)
{
    *r = (struct rules){.made = permissions_new(), .responses = pick(4) == 0};
    r->made->responses = r->responses;
    for (int list = 0; list < PERMISSIONS_LISTS; list++) {
        r->given[list] = pick(3) != 0;
        if (!r->given[list]) continue;
        permissions_give(r->made, (enum permissions_list)list);
        r->count[list] = pick(ENTRIES_MAX + 1);
        for (size_t i = 0; i < r->count[list]; i++) {
            struct entry *e = &r->entries[list][i];
            bool queue = list >= PERMISSIONS_SUB_ALLOW && pick(3) == 0;
            char text[40];
            e->subject = &patterns[pick(pattern_count)];
            e->queue = queue ? queue_patterns[pick(ARRAY_COUNT(queue_patterns))] : NULL;
            (void)snprintf(text, sizeof text, "%s%s%s", e->subject->text, queue ? " " : "",
                           queue ? e->queue : "");
            assert_true(permissions_add(r->made, (enum permissions_list)list, text_of(text)));
        }
    }
}

/* Does this entry speak about a subscription with this queue? */
static bool applies(const struct entry *e, const char *queue)
{
    return e->queue == NULL || (queue != NULL && naive(e->queue, queue));
}

static bool may_publish(const struct rules *r, size_t literal)
{
    bool allowed = !r->given[PERMISSIONS_PUB_ALLOW];
    if (allowed && r->responses && !r->given[PERMISSIONS_PUB_DENY]) return false;
    for (size_t i = 0; i < r->count[PERMISSIONS_PUB_ALLOW]; i++)
        allowed = allowed || has(r->entries[PERMISSIONS_PUB_ALLOW][i].subject, literal);
    for (size_t i = 0; i < r->count[PERMISSIONS_PUB_DENY]; i++)
        allowed = allowed && !has(r->entries[PERMISSIONS_PUB_DENY][i].subject, literal);
    return allowed;
}

/* Where queues of the subject are named, one has to be among them. */
static bool may_subscribe(const struct rules *r, const struct subject *s, const char *queue)
{
    bool plain = !r->given[PERMISSIONS_SUB_ALLOW], named = false, matched = false;
    for (size_t i = 0; i < r->count[PERMISSIONS_SUB_ALLOW]; i++) {
        const struct entry *e = &r->entries[PERMISSIONS_SUB_ALLOW][i];
        if (!within(s, e->subject)) continue;
        if (e->queue == NULL) plain = true;
        if (e->queue != NULL && queue != NULL) named = true;
        if (e->queue != NULL && queue != NULL && naive(e->queue, queue)) matched = true;
    }
    bool allowed = named ? matched : plain;
    for (size_t i = 0; i < r->count[PERMISSIONS_SUB_DENY]; i++) {
        const struct entry *e = &r->entries[PERMISSIONS_SUB_DENY][i];
        if (within(s, e->subject) && applies(e, queue)) allowed = false;
    }
    return allowed;
}

static bool partly_denied(const struct rules *r, const struct subject *s, const char *queue)
{
    for (size_t i = 0; i < r->count[PERMISSIONS_SUB_DENY]; i++) {
        const struct entry *e = &r->entries[PERMISSIONS_SUB_DENY][i];
        if (meets(s, e->subject) && applies(e, queue)) return true;
    }
    return false;
}

static bool may_deliver(const struct rules *r, size_t literal, const char *queue)
{
    for (size_t i = 0; i < r->count[PERMISSIONS_SUB_DENY]; i++) {
        const struct entry *e = &r->entries[PERMISSIONS_SUB_DENY][i];
        if (has(e->subject, literal) && applies(e, queue)) return false;
    }
    return true;
}

static void ask(const struct rules *r)
{
    size_t literal = pick(UNIVERSE);
    const char *queue = pick(2) == 0 ? NULL : queues[pick(ARRAY_COUNT(queues))];
    const struct subject *s = &patterns[pick(pattern_count)];
    bool filtered;
    bool got = permissions_publish(r->made, text_of(literals[literal].text));
    if (got != may_publish(r, literal)) fail_msg("publish '%s': %d", literals[literal].text, got);
    got = permissions_subscribe(r->made, text_of(s->text), text_of(queue), &filtered);
    if (got != may_subscribe(r, s, queue))
        fail_msg("subscribe '%s' '%s': %d", s->text, queue == NULL ? "" : queue, got);
    if (got && filtered != partly_denied(r, s, queue))
        fail_msg("subscribe '%s' '%s': filtered %d", s->text, queue == NULL ? "" : queue, filtered);
    got = permissions_deliver(r->made, text_of(literals[literal].text), text_of(queue));
    if (got != may_deliver(r, literal, queue))
        fail_msg("deliver '%s' '%s': %d", literals[literal].text, queue == NULL ? "" : queue, got);
}

static void a_million_questions_are_answered_as_by_the_reference(void **state)
{
    (void)state;
    for (size_t done = 0; done < CASES; done += QUESTIONS) {
        struct rules r;
        make_rules(&r);
        for (size_t i = 0; i < QUESTIONS; i++)
            ask(&r);
        permissions_free(r.made);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_million_questions_are_answered_as_by_the_reference),
    };
    return cmocka_run_group_tests(tests, make_universe, NULL);
}
