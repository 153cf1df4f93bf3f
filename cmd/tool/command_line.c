/* command_line.c - see command_line.h. */
#include "cmd/tool/command_line.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/conf/conf_keys.h"
#include "store/base/check.h"

#define HELP_COLUMN 22
#define COLUMNS 100
#define FLAG_BYTES 64 /* More than any flag has. */

static void print_option(FILE *to, const struct command_line_option *o)
{
    int column = fprintf(to, "  %s %s", o->flag, o->value != NULL ? o->value : "");
    for (const char *word = o->help; *word != '\0'; word += strspn(word, " ")) {
        int bytes = (int)strcspn(word, " ");
        if (column + bytes >= COLUMNS) column = fprintf(to, "\n") - 1;
        column += fprintf(to, "%*s %.*s", column < HELP_COLUMN ? HELP_COLUMN - column : 0, "",
                          bytes, word);
        word += bytes;
    }
    (void)fputc('\n', to);
}

static void print_help(FILE *to, const struct command_line *c)
{
    bool connects = false;
    (void)fputs(c->usage, to);
    for (const struct command_line_option *o = c->options; o < c->options + c->count; o++) {
        if (o->help != NULL) print_option(to, o);
        connects |= o->login != NULL;
    }
    if (connects) tool_options_help(to);
    (void)fprintf(to, "Example: %s %s\n", c->tool, c->example);
}

static bool store(const struct command_line_option *o, const char *value)
{
    if (o->number != NULL) {
        return text_to_u64(text_of(value), o->number) && *o->number >= o->least &&
               *o->number <= o->most;
    }
    if (o->list != NULL) {
        o->list->at = check_realloc((void *)o->list->at, (o->list->count + 1) * sizeof value);
        o->list->at[o->list->count++] = value;
        return true;
    }
    if (o->text == NULL || (o->once && *o->text != NULL)) return false;
    *o->text = value;
    return true;
}

/* Returns the number of words that the option takes from the start of `words`. */
static int take(const struct command_line_option *o, int count, char **words)
{
    if (o->login != NULL) return tool_options_take(o->login, o->flag, count, words);
    if (o->flag[0] != '-') return words[0][0] != '-' && store(o, words[0]);
    if (strcmp(words[0], o->flag) != 0) return 0;
    if (o->on != NULL) return *o->on = true;
    return count > 1 && store(o, words[1]) ? 2 : 0;
}

/* Returns the number of words that the first option takes, or 0 if there is an error. */
static int take_next(const struct command_line *c, int count, char **words)
{
    char flag[FLAG_BYTES];
    char *pair[] = {words[0], count > 1 ? words[1] : NULL};
    char *equals = words[0][0] == '-' ? strchr(words[0], '=') : NULL;
    int taken = 0;
    if (words[0][0] == '-') {
        (void)snprintf(flag, sizeof flag, "%.*s", (int)strcspn(words[0], "="), words[0]);
        if (strcmp(flag, "-s") == 0) (void)snprintf(flag, sizeof flag, "--server");
        pair[0] = flag;
    }
    if (equals != NULL) pair[1] = equals + 1;
    for (size_t i = 0; i < c->count && taken == 0; i++)
        taken = take(&c->options[i], pair[1] == NULL ? 1 : 2, pair);
    return equals == NULL ? taken : taken == 2;
}

/* Prints the option that the word may be a misspelling of. */
static void suggest(const struct command_line *c, struct text word)
{
    char meant[FLAG_BYTES];
    struct text best = {0};
    for (const struct command_line_option *o = c->options; o < c->options + c->count; o++) {
        struct text flag = text_of(o->flag);
        if (o->login == NULL && o->flag[0] == '-')
            conf_keys_suggest(text_trim(word, "-"), text_trim(flag, "-"), &best);
    }
    (void)snprintf(meant, sizeof meant, "--%.*s", (int)best.bytes, best.bytes != 0 ? best.at : "");
    for (size_t i = 0; i < c->count && best.bytes == 0; i++) {
        struct text prefix = text_of(c->options[i].flag);
        if (c->options[i].login == NULL || !text_starts(word, prefix)) continue;
        tool_options_suggest((struct text){word.at + prefix.bytes, word.bytes - prefix.bytes},
                             &best);
        if (best.bytes != 0) (void)snprintf(meant, sizeof meant, "%s%s", prefix.at, best.at);
    }
    if (best.bytes != 0 && !text_equal(word, text_of(meant)))
        (void)fprintf(stderr, "Did you mean %s?\n", meant);
}

bool command_line_read(const struct command_line *c, int argc, char **argv)
{
    for (int at = 0, taken = 0; at < argc; at += taken) {
        if (strcmp(argv[at], "--help") == 0 || strcmp(argv[at], "-h") == 0) {
            print_help(stdout, c);
            exit(0);
        }
        taken = take_next(c, argc - at, argv + at);
        if (taken != 0) continue;
        /* What follows = or : may be a password. */
        const struct text word = {argv[at], strcspn(argv[at], "=:")};
        (void)fprintf(stderr,
                      "%s: \"%.*s\" is unknown, repeated or lacks a value that fits; see --help\n",
                      c->tool, (int)word.bytes, word.at);
        if (argv[at][0] == '-') suggest(c, word);
        return false;
    }
    return true;
}

bool command_line_refuse(const struct command_line *c, const char *why)
{
    (void)fprintf(stderr, "%s: %s\n", c->tool, why);
    print_help(stderr, c);
    return false;
}

bool command_line_selects(const struct command_line_list *l, struct text value)
{
    for (size_t i = 0; i < l->count; i++) {
        if (text_equal(text_of(l->at[i]), value)) return true;
    }
    return l->count == 0;
}
