/* fields_test.c - a setting that no release knows must have a feature level. Otherwise a node of an
 * earlier version skips the setting while the other nodes obey it, and the replicas diverge. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "store/base/levels.h"
#include "store/state/config/fields.h"
#include "store/state/config/stream_rules.h"
#include "store/state/consumer/consumer.h"

/* The members and words that the latest release decodes, by struct. Extend this list only when a
 * release is made, and raise RELEASED_LEVEL with it. */
#define RELEASED_LEVEL 6
static const char *const released[][2] = {
    {"stream_transform", " src dest "},
    {"stream_republish", " src dest headers_only "},
    {"stream_external", " api deliver "},
    {"stream_source",
     " name opt_start_seq opt_start_time filter_subject subject_transforms external consumer "},
    {"stream_config",
     " name description subjects retention retention=limits retention=interest"
     " retention=workqueue max_consumers max_msgs max_bytes max_age max_msgs_per_subject"
     " max_msg_size discard discard=old discard=new storage storage=file storage=memory"
     " num_replicas no_ack duplicate_window placement mirror sources compression first_seq"
     " subject_transform republish allow_direct mirror_direct discard_new_per_subject sealed"
     " deny_delete deny_purge allow_rollup_hdrs consumer_limits allow_msg_ttl"
     " subject_delete_marker_ttl allow_msg_counter allow_atomic allow_msg_schedules"
     " persist_mode persist_mode=default persist_mode=async allow_batched metadata pedantic"
     " inactive_threshold max_ack_pending "},
    {"consumer_config",
     " durable_name name description deliver_policy deliver_policy=all deliver_policy=last"
     " deliver_policy=new deliver_policy=by_start_sequence deliver_policy=by_start_time"
     " deliver_policy=last_per_subject opt_start_seq opt_start_time ack_policy ack_policy=none"
     " ack_policy=all ack_policy=explicit ack_policy=flow_control ack_wait max_deliver backoff"
     " filter_subject filter_subjects replay_policy replay_policy=instant"
     " replay_policy=original rate_limit_bps sample_freq max_waiting max_ack_pending"
     " flow_control headers_only max_batch max_expires max_bytes deliver_subject deliver_group"
     " idle_heartbeat inactive_threshold num_replicas mem_storage direct metadata"
     " pause_until priority_groups priority_policy priority_policy=none"
     " priority_policy=overflow priority_policy=pinned_client priority_policy=prioritized"
     " priority_timeout sourcing "},
};

static bool is_released(const struct json_in_table *t, const char *name, const char *word)
{
    char wanted[128];
    (void)snprintf(wanted, sizeof wanted, " %s%s%s ", name, word[0] == 0 ? "" : "=", word);
    for (size_t i = 0; i < ARRAY_COUNT(released); i++) {
        if (strcmp(released[i][0], t->name) == 0) return strstr(released[i][1], wanted) != NULL;
    }
    return false;
}

/* Returns the level of a config that has only this word; 0 for a nested table. */
static uint8_t level_of_word(const struct json_in_table *t, const struct json_in_field *f, int word)
{
    union {
        struct stream_config stream;
        struct consumer_config consumer;
    } c;
    memset(&c, 0, sizeof c);
    memcpy((char *)&c + f->at, &word, sizeof word);
    if (t == &fields_of_stream) return stream_rules_level(&c.stream);
    return t == &fields_of_consumer ? consumer_config_level(&c.consumer) : 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): it is as deep as the tables nest. */
static void check_table(const struct json_in_table *t)
{
    for (const struct json_in_field *f = t->fields; f < t->fields + t->count; f++) {
        if (!is_released(t, f->name, "")) {
            if (f->level <= RELEASED_LEVEL || f->level > LEVEL_NEWEST || !f->omit)
                fail_msg("%s is new: its row needs .omit and a .level above %d from levels.h",
                         f->name, RELEASED_LEVEL);
            continue;
        }
        for (int i = 0; f->words != NULL && f->words[i] != NULL; i++) {
            if (!is_released(t, f->name, f->words[i]) && level_of_word(t, f, i) <= RELEASED_LEVEL)
                fail_msg("%s: %s is new: stream_rules_level or consumer_config_level must return "
                         "a level above %d for it",
                         f->name, f->words[i], RELEASED_LEVEL);
        }
        if (f->table != NULL) check_table(f->table);
    }
}

static void each_new_setting_names_its_feature(void **test)
{
    (void)test;
    check_table(&fields_of_stream);
    check_table(&fields_of_consumer);
}

/* A new setting whose default is not zero would stop all creation during an upgrade. */
static void default_configs_need_no_feature(void **test)
{
    (void)test;
    struct stream_config s;
    struct consumer_config c;
    struct config_error error;
    assert_int_equal(stream_config_decode(TEXT("{\"name\":\"s\"}"), &s, &error), 0);
    assert_int_equal(consumer_config_decode(TEXT("{\"name\":\"c\"}"), &s, &c, &error), 0);
    assert_int_equal(stream_rules_level(&s), LEVEL_FIRST);
    assert_int_equal(consumer_config_level(&c), LEVEL_FIRST);
    consumer_config_free(&c);
    stream_config_free(&s);
}

static void the_level_of_a_nested_row_reaches_the_config(void **test)
{
    (void)test;
    struct stream_config s;
    struct text json = TEXT("{\"name\":\"s\",\"sources\":[{\"name\":\"a\"},"
                            "{\"name\":\"b\",\"external\":{\"api\":\"$JS.x.API\"}}]}");
    assert_int_equal(stream_config_read(json, &s), 0);
    assert_int_equal(stream_rules_level(&s), LEVEL_EXTERNAL);
    stream_config_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_new_setting_names_its_feature),
        cmocka_unit_test(default_configs_need_no_feature),
        cmocka_unit_test(the_level_of_a_nested_row_reaches_the_config),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
