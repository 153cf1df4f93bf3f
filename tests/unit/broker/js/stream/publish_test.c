/* publish_test.c - what a publish costs in allocations, from the router to its PubAck: nothing.
 * What is left is per turn (an entry, a batch) and per block of 32 KiB. */
#include "tests/unit/broker/js/js_world.h"

static uint64_t allocations;

#ifdef __SANITIZE_ADDRESS__
int __sanitizer_install_malloc_and_free_hooks(void (*hear)(const volatile void *, size_t),
                                              void (*freed)(const volatile void *));
static void heard(const volatile void *at, size_t bytes)
{
    (void)at, (void)bytes;
    allocations++;
}
static void freed(const volatile void *at)
{
    (void)at;
}
static void count_allocations(void)
{
    (void)__sanitizer_install_malloc_and_free_hooks(heard, freed);
}
#else
void *__libc_malloc(size_t bytes);
void *__libc_calloc(size_t count, size_t bytes);
void *__libc_realloc(void *old, size_t bytes);
void *malloc(size_t bytes)
{
    allocations++;
    return __libc_malloc(bytes);
}
void *calloc(size_t count, size_t bytes)
{
    allocations++;
    return __libc_calloc(count, bytes);
}
void *realloc(void *old, size_t bytes)
{
    allocations++;
    return __libc_realloc(old, bytes);
}
static void count_allocations(void)
{
}
#endif

#define MESSAGES 10000
#define TURN 100

static uint64_t publish_many(const char *header)
{
    static char body[129];
    char subject[16];
    memset(body, 'x', sizeof body - 1);
    uint64_t before = allocations;
    for (unsigned i = 0; i < MESSAGES; i++) {
        snprintf(subject, sizeof subject, "s.%u", i % 50);
        (void)publish_with(subject, "_INBOX.answer", header, body);
        if (i % TURN == TURN - 1) world_turn();
    }
    return allocations - before;
}

static const struct cost_case {
    const char *what, *stream, *consumer, *header;
} cost_cases[] = {
    {"one stream", "", NULL, NULL},
    {"a consumer that lags", "", "'durable_name':'c','ack_policy':'explicit'", NULL},
    {"the last of each subject", ",'max_msgs_per_subject':1", NULL, NULL},
    {"a limit", ",'max_msgs':500", NULL, NULL},
    {"headers", "", NULL, "NATS/1.0\r\nA: b\r\n\r\n"},
};

static void a_publish_allocates_nothing(void **test)
{
    (void)test;
    for (const struct cost_case *c = cost_cases; c < ARRAY_END(cost_cases); c++) {
        char config[200];
        snprintf(config, sizeof config, ",'subjects':['s.*']%s", c->stream);
        stream("S", config);
        if (c->consumer != NULL) consumer("S", "c", c->consumer);
        (void)publish_many(c->header); /* pools and tables reach their size */
        uint64_t per_turn = publish_many(c->header) / (MESSAGES / TURN);
        if (per_turn > 8) fail_msg("%s: %d allocations a turn", c->what, (int)per_turn);
        request("$JS.API.STREAM.DELETE.S", "");
    }
}

int main(void)
{
    count_allocations();
    const struct CMUnitTest tests[] = {WORLD_TEST(a_publish_allocates_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
