/* sender_test.c - a sender's rights and pauses, also after its connection has closed. */
#include "broker/core/sender.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static unsigned pauses, resumes;

static void on_pause(struct sender *s, bool paused)
{
    (void)s;
    pauses += paused;
    resumes += !paused;
}

static const struct sender_ops ops = {.pause = on_pause};
static struct account home, other;

static void log_in_denied(struct sender *s, const char *subject)
{
    struct permissions *rights = permissions_new();
    assert_true(permissions_add(rights, PERMISSIONS_PUB_DENY, text_of(subject)));
    sender_login(s, &home, rights);
    permissions_free(rights);
}

static bool may(struct message m, const char *subject)
{
    return permissions_publish(sender_rights(&m), text_of(subject));
}

static void pauses_add_up_and_may_outlast_the_connection(void **state)
{
    (void)state;
    struct sender *s = sender_new(SENDER_CLIENT, &ops, NULL);
    assert_true(sender_pause(s));
    assert_true(sender_pause(s));
    sender_resume(s);
    assert_true(pauses == 1 && resumes == 0);
    sender_resume(s);
    assert_int_equal(resumes, 1);
    assert_true(sender_pause(s));
    sender_close(s);
    assert_false(sender_pause(s));
    sender_resume(s);
    assert_int_equal(resumes, 1);
}

static void a_channel_has_the_last_rights_of_its_link(void **state)
{
    (void)state;
    struct sender *link = sender_new(SENDER_LEAF, &ops, NULL);
    log_in_denied(link, "a");
    struct sender *channel = sender_new_channel(link, &ops, NULL);
    const struct message held = {.account = &home, .from = sender_ref(channel)};
    assert_true(!may(held, "a") && may(held, "b"));
    log_in_denied(link, "b");
    sender_close(channel);
    sender_close(link);
    assert_true(may(held, "a") && !may(held, "b"));
    sender_release(held.from);
}

static void rights_hold_only_in_the_account_of_the_login(void **state)
{
    (void)state;
    struct sender *s = sender_new(SENDER_CLIENT, &ops, NULL);
    sender_login(s, &home, NULL);
    assert_true(may((struct message){.account = &home, .from = s}, "a"));
    assert_false(may((struct message){.account = &other, .from = s}, "a"));
    assert_false(may((struct message){.account = &home, .from = s, .imported = true}, "a"));
    assert_false(may((struct message){.account = &home}, "a"));
    sender_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pauses_add_up_and_may_outlast_the_connection),
        cmocka_unit_test(a_channel_has_the_last_rights_of_its_link),
        cmocka_unit_test(rights_hold_only_in_the_account_of_the_login),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
