/* restore_limits.c - see restore_limits.h. */
#include "cmd/tool/backup/restore_limits.h"

#include <inttypes.h>

#include "cmd/tool/backup/backup_folder.h"
#include "store/state/config/stream_rules.h"
#include "store/state/consumer/consumer.h"

/* A value below 1 is no limit. */
static bool is_lower(int64_t limit, int64_t former)
{
    return limit > 0 && (former <= 0 || limit < former);
}

static const char *limit_text(struct arena *a, const struct setting_key *k, int64_t limit)
{
    if (limit <= 0) return "no limit";
    if (k->kind != SETTING_TIMEOUT) return arena_print(a, "%" PRId64, limit);
    return arena_print(a, "%.9gs", (double)limit / NS_PER_S);
}

static int64_t limit_in(const void *config, const struct setting_key *k)
{
    int64_t limit = 0;
    CHECK_EQ(k->bytes, sizeof limit);
    memcpy(&limit, (const char *)config + k->at, sizeof limit);
    return limit;
}

/* Returns the limit that holds in the target for a config that a client gave. */
static int64_t
limit_under(const struct policy_choice *choice, const void *own, const struct setting_key *k)
{
    const struct policy_setting *setting = choice->keys[k - setting_keys].setting;
    return setting != NULL ? setting->parsed.number : limit_in(own, k);
}

static void print_lower(const struct stream *s,
                        struct text consumer,
                        const struct setting_key *k,
                        int64_t limit,
                        int64_t former)
{
    struct arena a = {0};
    (void)backup_fail(
        0, "%s%s%sstream %s of account %s has %s %s in the target, and %s in the backup",
        consumer.bytes != 0 ? "consumer " : "", arena_string(&a, consumer),
        consumer.bytes != 0 ? " of " : "", arena_string(&a, s->config.name),
        arena_string(&a, s->account), k->name, limit_text(&a, k, limit), limit_text(&a, k, former));
    arena_free(&a);
}

static int64_t oldest_age_ns(const struct stream *s, int64_t now_ns)
{
    struct store_counts counts = store_stream_counts(s->store);
    return counts.msgs == 0 ? 0 : now_ns - counts.first_ns;
}

bool restore_limits_lowered(const struct stream *s, const struct policy_set *target, int64_t now_ns)
{
    struct store_counts counts = stream_counts(s);
    const struct {
        const char *key;
        int64_t used;
    } limits[] = {
        {"max_age", oldest_age_ns(s, now_ns)},
        {"max_bytes", (int64_t)counts.bytes},
        {"max_msgs", (int64_t)counts.msgs},
        {"max_msgs_per_subject", (int64_t)counts.msgs}, /* All may have the same subject. */
    };
    const struct stream_config own = stream_config_own(&s->config);
    struct policy_choice choice;
    bool lowered = false;
    if (stream_rules_no_input(&own)) return false;
    policy_choose(target, s->account, &own, NULL, &choice);
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++) {
        const struct setting_key *k = setting_keys_find(SETTING_OF_STREAM, text_of(limits[i].key));
        int64_t limit = limit_under(&choice, &own, k);
        int64_t former = limit_in(&s->config, k);
        if (!is_lower(limit, former) || limits[i].used <= limit) continue;
        print_lower(s, TEXT(""), k, limit, former);
        lowered = true;
    }
    return lowered;
}

static void warn_of_consumer(const struct consumer *c, const struct policy_set *target)
{
    static const char *const keys[] = {"inactive_threshold", "max_deliver"};
    const struct consumer_config own = consumer_config_own(&c->config);
    struct policy_choice choice;
    policy_choose(target, c->stream->account, &c->stream->config, &own, &choice);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        const struct setting_key *k = setting_keys_find(SETTING_OF_CONSUMER, text_of(keys[i]));
        int64_t limit = limit_under(&choice, &own, k);
        int64_t former = limit_in(&c->config, k);
        if (is_lower(limit, former)) print_lower(c->stream, c->name, k, limit, former);
    }
}

void restore_limits_warn(const struct stream *s, const struct policy_set *target, int64_t now_ns)
{
    const struct setting_key *k = setting_keys_find(SETTING_OF_STREAM, TEXT("max_age"));
    const struct stream_config own = stream_config_own(&s->config);
    struct policy_choice choice;
    policy_choose(target, s->account, &own, NULL, &choice);
    int64_t age_ns = limit_under(&choice, &own, k);
    if (age_ns > 0 && !is_lower(age_ns, s->config.max_age_ns) &&
        oldest_age_ns(s, now_ns) > age_ns) {
        (void)backup_fail(0,
                          "stream %.*s of account %.*s has messages past its max_age, which expire "
                          "at once. A restore with --stream and --as keeps them",
                          (int)s->config.name.bytes, s->config.name.at, (int)s->account.bytes,
                          s->account.at);
    }
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        warn_of_consumer(c, target);
    }
}
