/* conf_value.h - one config value into one field, and the reports that all parsers share. */
#pragma once

#include "cmd/conf/conf.h"
#include "cmd/conf/conf_keys.h"
#include "cmd/conf/conf_text.h"

/* Reports an error at the node: file:line:col: text. Loading goes on, so that all errors are seen
 * at once. */
void conf_value_error(struct conf *c, const struct conf_node *n, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
void conf_value_warn(struct conf *c, const struct conf_node *n, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
/* Adds a line that is logged as information. */
void conf_value_note(struct conf *c, const char *text);
/* `unknown field "x"`, unless the key is a variable's definition. */
void conf_value_unknown(struct conf *c, const char *section, const struct conf_node *n);
/* The node is a map whose keys are those of a section; base is the section's struct. */
void conf_value_section(struct conf *c, const struct conf_node *n, const char *section, void *base);
/* Sets the defaults of a section's keys, and those of the sections inside it. */
void conf_value_defaults(struct conf *c, const char *section, void *base);
/* One member of a section's map. */
void conf_value_member(struct conf *c, const char *section, const struct conf_node *n, void *base);
/* All sections that wait, and those that they bring. */
void conf_value_walk(struct conf *c);
/* Warns of the members without effect in a map that is kept as parsed. map may be NULL. */
void conf_value_check_members(struct conf *c, const char *section, const struct conf_node *map);

/* Parts. Each reports what is wrong and returns false. */
bool conf_value_expect(struct conf *c, const struct conf_node *n, enum conf_kind kind);
bool conf_value_text(struct conf *c, const struct conf_node *n, const char **out);
bool conf_value_bool(struct conf *c, const struct conf_node *n, bool *out);
bool conf_value_i64(struct conf *c, const struct conf_node *n, int64_t *out);
bool conf_value_size(struct conf *c, const struct conf_node *n, int64_t *out);
bool conf_value_ns(struct conf *c, const struct conf_node *n, int64_t *out);
bool conf_value_texts(struct conf *c, const struct conf_node *n, struct conf_texts *out);
/* host:port, [v6]:port, :port, port; *host stays as it was when there is none. */
bool conf_value_host_port(struct arena *a, const char *text, const char **host, int64_t *port);
/* Go's syntax: "1m30s". */
bool conf_value_duration(const char *text, int64_t *ns);

/* Returns whether the text is a public nkey of this kind, such as 'U' for a user. */
bool conf_value_is_nkey(const char *text, char kind);
/* Returns whether the file or one of its JWTs defines an account of this name. */
bool conf_value_is_account(const struct conf *c, const char *name);

/* These return what an error may quote: no nkey seed, and no login of a URL. */
const char *conf_value_shown(const char *key);
const char *conf_value_shown_address(const char *address);
