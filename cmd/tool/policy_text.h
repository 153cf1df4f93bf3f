/* policy_text.h - prints the names and values in an answer of /policyz. */
#pragma once

#include <jansson.h>

#include "store/state/config/setting_keys.h"

/* Returns the member's text, or an empty one. */
struct text policy_text_in(const json_t *object, const char *key);
/* Returns the row of an asset's key; NULL if only a newer version knows it. */
const struct setting_key *policy_text_key(const json_t *asset, const char *name);
/* Prints a text without line ends, with which a name could forge a line. */
void policy_text_print(struct text text);
/* Prints the line that names a stream or consumer. */
void policy_text_asset(const json_t *asset);
/* Prints a value in the unit of its key, which may be NULL. */
void policy_text_value(const struct setting_key *k, const json_t *value);
