#include "cmd/tool/policy_text.h"

#include <stdio.h>

#include "store/base/duration.h"

#define HOUR_NS ((int64_t)NS_PER_S * 3600)

struct text policy_text_in(const json_t *object, const char *key)
{
    return text_of(json_string_value(json_object_get(object, key)));
}

const struct setting_key *policy_text_key(const json_t *asset, const char *name)
{
    bool stream = json_object_get(asset, "consumer") == NULL;
    return setting_keys_find(stream ? SETTING_OF_STREAM : SETTING_OF_CONSUMER, text_of(name));
}

void policy_text_print(struct text text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        (void)putchar(text.at[i] == '\n' ? '?' : text.at[i]);
    }
}

void policy_text_asset(const json_t *asset)
{
    if (json_object_get(asset, "consumer") != NULL) {
        printf("consumer ");
        policy_text_print(policy_text_in(asset, "consumer"));
        printf(" of ");
    }
    printf("stream ");
    policy_text_print(policy_text_in(asset, "stream"));
    printf(" (account ");
    policy_text_print(policy_text_in(asset, "account"));
    printf(")\n");
}

void policy_text_value(const struct setting_key *k, const json_t *value)
{
    char duration[DURATION_BYTES];
    int64_t number = json_integer_value(value);
    bool timed = k != NULL && (k->kind == SETTING_DURATION || k->kind == SETTING_TIMEOUT);
    if (json_is_boolean(value)) {
        printf("%s", json_is_true(value) ? "true" : "false");
    } else if (json_string_length(value) != 0) {
        policy_text_print(text_of(json_string_value(value)));
    } else if (number <= 0) {
        printf("none");
    } else if (timed && number % HOUR_NS == 0) {
        printf("%lldh", (long long)(number / HOUR_NS));
    } else if (timed) {
        printf("%s", duration_format(number, duration));
    } else {
        printf("%lld", (long long)number);
    }
}
