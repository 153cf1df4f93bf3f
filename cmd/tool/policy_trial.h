/* policy_trial.h - `gannet policy --try FILE`: what the rules of a config file would change and
 * delete if they replaced those in effect. It changes nothing. */
#pragma once

#include <jansson.h>

#include "store/state/config/policy.h"

/* The ages by which the rules delete messages, for the parameter `ages` of /policyz. */
struct policy_trial {
    struct policy_set set;
    int64_t ages_ns[16];
    size_t age_count;
    char ages[16 * 24];
};

/* Returns false after it has printed an error. */
bool policy_trial_read(const char *file, struct policy_trial *out);
/* Prints the report. `assets` is the list of /policyz with `all` and the trial's ages. */
void policy_trial_print(const struct policy_trial *t, const json_t *assets);
