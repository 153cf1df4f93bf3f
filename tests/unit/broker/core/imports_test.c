#include "tests/unit/broker/fake.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/core/imports.h"

/* A subscription that remembers the last message. */
struct ear {
    struct sub sub;
    unsigned count;
    char subject[128], reply[128], body[64], header[256];
};
static struct fake_env env;
static struct accounts *accounts;
static struct account *a, *b;
static struct router *router;
static struct imports *imports;
static struct account_export exports_a[2], exports_b[1];
static struct account_import imports_a[1], imports_b[2];

static void keep(char *to, size_t room, struct text t)
{
    (void)snprintf(to, room, "%.*s", (int)t.bytes, t.bytes == 0 ? "" : t.at);
}

static bool hear(struct sub *s, const struct message *m)
{
    struct ear *e = CONTAINER_OF(s, struct ear, sub);
    e->count++;
    keep(e->subject, sizeof e->subject, m->subject);
    keep(e->reply, sizeof e->reply, m->reply);
    keep(e->body, sizeof e->body, m->body);
    keep(e->header, sizeof e->header, m->header);
    return true;
}

static void listen_on(struct ear *e, struct account *account, const char *subject)
{
    *e = (struct ear){.sub = {.account = account, .subject = text_of(subject), .deliver = hear}};
    router_subscribe(router, &e->sub);
}

static size_t say(struct account *account, const char *subject, const char *reply, const char *body)
{
    const struct message m = {.account = account,
                              .subject = text_of(subject),
                              .reply = text_of(reply),
                              .body = text_of(body)};
    return router_publish(router, &m);
}

static int setup(void **state)
{
    (void)state;
    fake_env_init(&env);
    accounts = accounts_new();
    a = accounts_add(accounts, TEXT("A"));
    b = accounts_add(accounts, TEXT("B"));
    const struct router_options ro = {.env = &env.base, .self = 7};
    router = router_new(&ro);
    static const struct broker_options options = {.env = &env.base};
    static struct ingress ingress;
    ingress = (struct ingress){.o = &options, .router = router};
    const struct imports_options io = {
        .env = &env.base, .router = router, .ingress = &ingress, .self = 7};
    imports = imports_new(&io);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    imports_free(imports);
    router_free(router);
    accounts_free(accounts);
    return 0;
}

static void service(enum response_kind kind)
{
    exports_a[0] = (struct account_export){.service = true, .subject = "svc.*", .response = kind};
    imports_b[0] = (struct account_import){
        .service = true, .from = a, .subject = "svc.*", .local = "my.*.ask"};
    a->links = (struct account_links){.exports = exports_a, .export_count = 1};
    b->links = (struct account_links){.imports = imports_b, .import_count = 1};
    imports_apply(imports, accounts);
}

static void a_request_crosses_and_its_answer_comes_back(void **state)
{
    (void)state;
    struct ear svc, inbox, other;
    service(RESPONSE_SINGLE);
    assert_int_equal(say(b, "my.x.ask", "_INBOX.1", "?"), 0);
    listen_on(&svc, a, "svc.>");
    listen_on(&inbox, b, "_INBOX.>");
    listen_on(&other, a, "_INBOX.>");
    assert_int_equal(say(b, "my.x.ask", "_INBOX.1", "?"), 1);
    assert_string_equal(svc.subject, "svc.x");
    assert_int_equal(strncmp(svc.reply, "_R_.7.", 6), 0);
    assert_null(strstr(svc.reply, "INBOX"));
    /* Not by another account, and not by another subject. */
    assert_int_equal(say(b, svc.reply, "", "forged"), 0);
    assert_int_equal(say(a, "_R_.7.00000000000000000000000000000000", "", "guessed"), 0);
    assert_int_equal(say(a, svc.reply, "", "!"), 1);
    assert_string_equal(inbox.subject, "_INBOX.1");
    assert_string_equal(inbox.body, "!");
    assert_int_equal(say(a, svc.reply, "", "again"), 0);
    assert_int_equal(inbox.count, 1);
    assert_int_equal(other.count, 0);
}

static void an_answer_that_comes_late_comes_to_nobody(void **state)
{
    (void)state;
    struct ear svc, inbox;
    service(RESPONSE_SINGLE);
    listen_on(&svc, a, "svc.x");
    listen_on(&inbox, b, "_INBOX.1");
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    fake_advance(&env, IMPORTS_ANSWER_NS + NS_PER_S);
    assert_int_equal(say(a, svc.reply, "", "!"), 0);
}

/* However much one asks that nobody answers, others hear theirs. */
static void each_account_has_room_for_its_own_requests(void **state)
{
    (void)state;
    struct ear svc, inbox, other;
    struct account *c = accounts_add(accounts, TEXT("C"));
    struct account_import asks = {.service = true, .from = a, .subject = "svc.*"};
    char first[sizeof svc.reply];
    service(RESPONSE_SINGLE);
    c->links = (struct account_links){.imports = &asks, .import_count = 1};
    imports_apply(imports, accounts);
    listen_on(&svc, a, "svc.*");
    listen_on(&inbox, b, "_INBOX.1");
    listen_on(&other, c, "_INBOX.1");
    (void)say(c, "svc.x", "_INBOX.1", "?");
    memcpy(first, svc.reply, sizeof first);
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    char waits[sizeof svc.reply];
    memcpy(waits, svc.reply, sizeof waits);
    for (uint32_t i = 0; i < IMPORTS_REPLIES_MAX; i++)
        (void)say(c, "svc.x", "_INBOX.1", "?");
    assert_int_equal(say(a, waits, "", "!"), 1);
    assert_int_equal(inbox.count, 1);
    assert_int_equal(say(a, first, "", "!"), 0); /* its own oldest went */
    assert_int_equal(say(a, svc.reply, "", "!"), 1);
}

static void long_reply_subjects_count_by_their_size(void **state)
{
    (void)state;
    struct ear svc, inbox;
    char first[sizeof svc.reply], reply[KIB(4)] = "";
    service(RESPONSE_SINGLE);
    listen_on(&svc, a, "svc.*");
    listen_on(&inbox, b, "_INBOX.1");
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    memcpy(first, svc.reply, sizeof first);
    memset(reply, 'x', sizeof reply - 1);
    for (uint32_t i = 0; i < IMPORTS_REPLIES_MAX / 16; i++)
        (void)say(b, "my.x.ask", reply, "?");
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    assert_int_equal(say(a, first, "", "!"), 0);
    assert_int_equal(say(a, svc.reply, "", "!"), 1);
    assert_int_equal(inbox.count, 1);
}

static void a_stream_of_answers_lasts_as_long_as_its_inbox(void **state)
{
    (void)state;
    struct ear svc, inbox;
    struct router_node nodes[2];
    service(RESPONSE_STREAM);
    listen_on(&svc, a, "svc.x");
    listen_on(&inbox, b, "_INBOX.1");
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    struct text reply = text_of(svc.reply);
    for (int i = 0; i < 3; i++) {
        fake_advance(&env, IMPORTS_ANSWER_NS + NS_PER_S);
        assert_int_equal(router_interest(router, a, reply, nodes, 2), 1);
        assert_int_equal(say(a, svc.reply, "", "!"), 1);
    }
    router_unsubscribe(router, &inbox.sub);
    assert_int_equal(router_interest(router, a, reply, nodes, 2), 0);
    fake_advance(&env, IMPORTS_ANSWER_NS + NS_PER_S);
    listen_on(&inbox, b, "_INBOX.1");
    assert_int_equal(say(a, svc.reply, "", "!"), 0);
}

static void acks_pass_as_they_are(void **state)
{
    (void)state;
    struct ear svc;
    service(RESPONSE_SINGLE);
    listen_on(&svc, a, "svc.x");
    (void)say(b, "my.x.ask", "$JS.ACK.S.C.1.1.1.1.1", "?");
    assert_string_equal(svc.reply, "$JS.ACK.S.C.1.1.1.1.1");
}

static void stream_from_a(const char *subject, const char *local)
{
    exports_a[0] = (struct account_export){.subject = ">"};
    imports_b[0] = (struct account_import){.from = a, .subject = subject, .local = local};
    a->links = (struct account_links){.exports = exports_a, .export_count = 1};
    b->links = (struct account_links){.imports = imports_b, .import_count = 1};
    imports_apply(imports, accounts);
}

static unsigned changes;
static void on_change(struct router_watch *w)
{
    (void)w;
    changes++;
}

static void who_watches_a_subject_sees_those_who_import_it(void **state)
{
    (void)state;
    static const char *const locals[] = {NULL, "x.d.>"};
    for (size_t i = 0; i < 2; i++) {
        struct ear ear;
        struct router_node nodes[2];
        struct text subject = TEXT("d.1");
        stream_from_a("d.>", locals[i]);
        struct router_watch w = {.account = a, .subject = subject, .changed = on_change};
        router_watch(router, &w);
        changes = 0;
        assert_int_equal(router_interest(router, a, subject, nodes, 2), 0);
        listen_on(&ear, b, i == 0 ? "d.1" : "x.d.1");
        fake_turn(&env);
        assert_int_equal(changes, 1);
        assert_int_equal(router_interest(router, a, subject, nodes, 2), 1);
        assert_int_equal(nodes[0].node, 7);
        router_unsubscribe(router, &ear.sub);
        fake_turn(&env);
        assert_int_equal(changes, 2);
        assert_int_equal(router_interest(router, a, subject, nodes, 2), 0);
        router_unwatch(router, &w);
    }
}

/* The configuration refuses them; two nodes with different ones may still make them. */
static void messages_don_t_go_round_in_circles_for_ever(void **state)
{
    (void)state;
    struct ear ear;
    stream_from_a("c.>", NULL);
    exports_b[0] = (struct account_export){.subject = ">"};
    imports_a[0] = (struct account_import){.from = b, .subject = "c.>"};
    a->links.imports = imports_a;
    a->links.import_count = 1;
    b->links.exports = exports_b;
    b->links.export_count = 1;
    assert_true(exports_cycle(a, &imports_a[0]));
    assert_true(exports_cycle(b, &imports_b[0]));
    imports_apply(imports, accounts);
    listen_on(&ear, b, "c.1");
    (void)say(a, "c.1", "", "1");
    assert_in_range(ear.count, 1, IMPORTS_DEPTH_MAX);
}

static void a_request_is_not_exported_to_others(void **state)
{
    (void)state;
    struct ear svc, spy;
    struct account *c = accounts_add(accounts, TEXT("C"));
    service(RESPONSE_SINGLE);
    exports_a[1] = (struct account_export){.subject = ">"};
    a->links.export_count = 2;
    struct account_import all = {.from = a, .subject = ">"};
    c->links = (struct account_links){.imports = &all, .import_count = 1};
    imports_apply(imports, accounts);
    listen_on(&svc, a, "svc.x");
    listen_on(&spy, c, ">");
    (void)say(b, "my.x.ask", "_INBOX.1", "?");
    assert_int_equal(svc.count, 1);
    assert_int_equal(spy.count, 0);
    (void)say(a, "own", "", "1");
    assert_int_equal(spy.count, 1);
}

/* A may have it, and exports all of its own; the one that it came from didn't mean others. */
static void a_stream_that_was_imported_is_not_exported(void **state)
{
    (void)state;
    struct ear own, spy, svc;
    struct router_node nodes[2];
    struct account *c = accounts_add(accounts, TEXT("C"));
    stream_from_a("d.>", NULL); /* to B */
    exports_b[0] = (struct account_export){.subject = ">"};
    b->links.exports = exports_b;
    b->links.export_count = 1;
    struct account_export served = {.service = true, .subject = "d.1"};
    struct account_import all = {.from = b, .subject = ">"};
    c->links = (struct account_links){
        .imports = &all, .import_count = 1, .exports = &served, .export_count = 1};
    imports_b[1] = (struct account_import){.service = true, .from = c, .subject = "d.1"};
    b->links.import_count = 2;
    imports_apply(imports, accounts);
    listen_on(&spy, c, ">");
    assert_int_equal(router_interest(router, a, TEXT("d.1"), nodes, 2), 0);
    listen_on(&own, b, "d.1");
    listen_on(&svc, c, "d.1");
    assert_int_equal(router_interest(router, a, TEXT("d.1"), nodes, 2), 1);
    (void)say(a, "d.1", "", "1");
    assert_int_equal(own.count, 1);
    assert_int_equal(spy.count, 0);
    assert_int_equal(svc.count, 0);
    (void)say(b, "own", "", "1");
    assert_int_equal(spy.count, 1);
}

static void imports_that_go_take_their_subscriptions_with_them(void **state)
{
    (void)state;
    struct ear ear;
    stream_from_a("s", NULL);
    listen_on(&ear, b, "s");
    assert_int_equal(say(a, "s", "", "1"), 1);
    b->links = (struct account_links){0};
    imports_apply(imports, accounts);
    assert_int_equal(say(a, "s", "", "2"), 0);
    assert_int_equal(ear.count, 1);
}

static void subjects_of_both_sides_are_mapped(void **state)
{
    (void)state;
    static const struct {
        bool service;
        const char *subject, *local, *source, *dest; /* source NULL: refused */
    } cases[] = {
        {true, "a.*", NULL, "a.*", "a.$1"},
        {true, "a.>", "b.>", "b.>", "a.>"},
        {true, "a.*.*", "b.$2.$1", "b.*.*", "a.$2.$1"},
        {true, "a.*.*", "b.*.*", "b.*.*", "a.$1.$2"},
        {true, "a.*", "b", NULL, NULL},
        {true, "a", "b.*", NULL, NULL},
        {true, "a.>", "b", NULL, NULL},
        {true, "a.*.*", "b.$1.$1", NULL, NULL},
        {false, "a.*.*", "b.$2.$1", "a.*.*", "b.$2.$1"},
        {false, "a.*.*", "b.$2.{{wildcard(1)}}", "a.*.*", "b.$2.{{wildcard(1)}}"},
        {true, "a.*.*", "b.{{Wildcard(2)}}.$1", "b.*.*", "a.$2.$1"},
        {false, "a.>", "b.>", "a.>", "b.>"},
        {false, "a.*.c.*", "b.*.*", "a.*.c.*", "b.$1.$2"},
        {false, "a.*", "b", NULL, NULL},
        {false, "a", "b..c", NULL, NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char source[EXPORTS_SUBJECT_BYTES], dest[EXPORTS_SUBJECT_BYTES];
        const struct account_import import = {
            .service = cases[i].service, .subject = cases[i].subject, .local = cases[i].local};
        int rc = exports_mapping(&import, source, dest);
        if ((rc == 0) != (cases[i].source != NULL)) fail_msg("row %zu gave %d", i, rc);
        if (rc != 0) continue;
        assert_string_equal(source, cases[i].source);
        assert_string_equal(dest, cases[i].dest);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_request_crosses_and_its_answer_comes_back),
        TEST(an_answer_that_comes_late_comes_to_nobody),
        TEST(each_account_has_room_for_its_own_requests),
        TEST(long_reply_subjects_count_by_their_size),
        TEST(a_stream_of_answers_lasts_as_long_as_its_inbox),
        TEST(acks_pass_as_they_are),
        TEST(who_watches_a_subject_sees_those_who_import_it),
        TEST(messages_don_t_go_round_in_circles_for_ever),
        TEST(a_request_is_not_exported_to_others),
        TEST(a_stream_that_was_imported_is_not_exported),
        TEST(imports_that_go_take_their_subscriptions_with_them),
        TEST(subjects_of_both_sides_are_mapped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
