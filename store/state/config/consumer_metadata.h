/* consumer_metadata.h - checks the `gannet.` keys in a client's request for a consumer. */
#pragma once

#include "store/state/config/setting_keys.h"

static inline int consumer_metadata_check(const struct consumer_config *c, struct config_error *e)
{
    return setting_keys_check(SETTING_OF_CONSUMER, c, e);
}
