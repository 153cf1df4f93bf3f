/* command_line.h - reads a tool's command line and prints its help, both from the tool's one table
 * of options. The man page and the shell completion are made from that help. */
#pragma once

#include <stdint.h>

#include "cmd/tool/tool_options.h"
#include "store/base/text.h"

#define COMMAND_LINE_KEY_HELP                                                                      \
    "the key of encrypted data (GANNET_STORE_KEY_FILE, or GANNET_STORE_KEY)"

/* The values of an option that may be repeated. They stay in memory until the tool exits. */
struct command_line_list {
    const char **at;
    size_t count;
};

/* Returns true if the list has this value, or is empty. */
bool command_line_selects(const struct command_line_list *l, struct text value);

/* At most one of the pointers is set. Without one, the option is in the help but is refused. */
struct command_line_option {
    const char *flag;  /* Without a dash, it names the one word that follows no flag. */
    const char *value; /* The value's name in the help; NULL if there is no value. */
    const char *help;
    bool *on;
    const char **text; /* The last value wins, unless `once` refuses a second one. */
    bool once;
    uint64_t *number, least, most;
    struct command_line_list *list;
    struct tool_login
        *login; /* Takes the options of tool_options.h, with `flag` as their prefix. */
};

struct command_line {
    const char *tool;  /* As in "gannet backup". */
    const char *usage; /* The lines of the help above the options. */
    const struct command_line_option *options;
    size_t count;
    const char *example; /* The words after the tool's name. */
};

/* Takes --flag=value too, and -s for --server. Returns false after it has printed an error. For
 * --help it prints the help and exits. */
bool command_line_read(const struct command_line *c, int argc, char **argv);
/* Prints the reason and the help to standard error. Returns false. */
bool command_line_refuse(const struct command_line *c, const char *why);
